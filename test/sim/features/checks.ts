/**
 * Compares a region with the model. A copy and a table may be behind, so their checks wait first. The run is `stuck` if they never catch up.
 *
 *   lost-write        a committed record is missing
 *   unexpected-record a `read_committed` consumer gets a record that nobody has committed at that offset
 *   wrong-offset      a group's offset is not its last commit
 *   lost-row, wrong-row, unreadable-table  as in `checkers/iceberg-model.ts`
 */
import { flattenCommitted, readCommitted } from "../../../src/client/admin/groups/committed-offsets.ts";
import { TABLE_POINTERS } from "../../../src/metadata/maps/table-pointers.ts";
import { IcebergReader } from "../checkers/iceberg-reader.ts";
import { readLog } from "../links/link-reads.ts";
import type { Region } from "../links/two-regions.ts";
import { notYet, type Stage } from "./stage.ts";
import { checkBoundary } from "./tenants.ts";
import { getEnd, keepNewest, listRequired, type TopicModel, toStoredName } from "./topic-model.ts";

export const GROUPS = ["billing", "search"];

/** `name`: of a fork, or of the topic itself. */
export function checkRecords(stage: Stage, region: Region, topic: TopicModel, name = topic.name): void {
  for (const model of topic.partitions) {
    const where = `${name}-${model.partition} in ${region.name}`;
    const { batches } = stage.insist(region, `${where} is read`, async (client) => {
      const log = await readLog(client, { topic: name, partition: model.partition }, 0, true);
      return log.endOffset >= getEnd(model) ? log : notYet(`it ends at ${log.endOffset}, before ${getEnd(model)}`);
    });
    const found = new Map(batches.flatMap(({ records, isAborted }) => (isAborted ? [] : records)).map((each) => [each.offset, each.value]));
    const written = new Map(model.records.map(({ offset, value }) => [offset, value]));
    const lost = listRequired(topic, model).find(({ offset }) => !found.has(offset));
    const wrong = found.entries().find(([offset, value]) => written.get(offset) !== value);
    if (lost !== undefined) stage.history.find("lost-write", `"${lost.value}" at ${lost.offset} of ${where}`);
    if (wrong !== undefined) stage.history.find("unexpected-record", `"${wrong[1]}" at ${wrong[0]} of ${where}`);
  }
}

export function checkOffsets(stage: Stage, region: Region, topic: TopicModel): void {
  for (const group of GROUPS) {
    const difference = stage.insist(region, `${group} has its offsets of ${topic.name}`, async (client) => {
      const found = flattenCommitted(await readCommitted(client, toStoredName(topic, group))).filter((each) => each.topic === topic.name);
      const offsets = topic.partitions.map(({ partition }) => Number(found.find((each) => each.partition === partition)?.offset ?? -1));
      const wanted = topic.partitions.map(({ committed }) => committed.get(group) ?? -1);
      if (offsets.join() === wanted.join()) return undefined;
      const text = `${group} has ${offsets} of ${topic.name} in ${region.name}, and has committed ${wanted}`;
      return region === topic.home ? text : notYet(text);
    });
    if (difference !== undefined) stage.history.find("wrong-offset", difference);
  }
}

/** A table keeps the rows of deleted records. */
export function checkTable(stage: Stage, region: Region, topic: TopicModel): void {
  if (topic.table === undefined || topic.partitions.every(({ records }) => records.length === 0)) return;
  const where = `the table of ${topic.name} in ${region.name}`;
  const rows = stage.insist(region, `${where} is current`, async () => {
    const pointer = TABLE_POINTERS.get(region.image, topic.name.replace(".", "_")) ?? notYet("there is none");
    if (pointer.topicId !== region.image.getTopic(topic.name)?.topicId) notYet("it belongs to a former topic");
    const version = await new IcebergReader(region.brokers.bucket).read(pointer).catch((error: Error) => {
      stage.history.find("unreadable-table", `${where}: ${error.message}`);
    });
    const isBehind = topic.partitions.some((model) => (version?.offsets.get(model.partition) ?? 0) < getEnd(model));
    return version !== undefined && isBehind ? notYet(`it is at ${[...version.offsets].join(" ")}`) : version?.rows;
  });
  if (rows === undefined) return;
  const describe = ({ key, offset }: { key: string | number; offset: number }): string => `the key ${key} of offset ${offset}`;
  const wanted = new Set(
    topic.partitions.flatMap(({ records }) => (topic.table === "append" ? records : keepNewest(records))).map(describe),
  );
  const found = new Set(rows.map(describe));
  const [[lost], [wrong]] = [wanted.difference(found), found.difference(wanted)];
  if (lost !== undefined) stage.history.find("lost-row", `${where} lacks ${lost}`);
  if (wrong !== undefined || found.size < rows.length) stage.history.find("wrong-row", `${where} has ${wrong ?? "a row twice"}`);
}

/** Afterwards its copy and its tables have caught up. */
export function checkTopic(stage: Stage, topic: TopicModel): void {
  for (const region of topic.away === "copy" ? [topic.home, stage.getOther(topic.home)] : [topic.home]) {
    checkRecords(stage, region, topic);
    checkOffsets(stage, region, topic);
    checkTable(stage, region, topic);
  }
  if (topic.tenant !== undefined) checkBoundary(stage, topic);
}
