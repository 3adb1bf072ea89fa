/** Reads both sides with kcat and with every library of `gap-readers.ts`. A record is the text OFFSET:KEY:VALUE. */
import { gapReaders } from "../../conformance/support/gap-readers.ts";
import { mustRunTool } from "../../support/tools.ts";
import { expectEqual, type Side, type Sides, say } from "./sides.ts";
import { isCompacted, type Load, TOPICS } from "./topics.ts";

type Isolation = "read_committed" | "read_uncommitted";

const FETCH_BYTES = 1 << 20;
/** It expects aborted transactions in the order of their first offsets. Where two overlap, it delivers aborted records, from Kafka too. */
const LEAKING_READER = "kafkajs";

export const offsetOf = (record: string): number => Number.parseInt(record, 10);
export const contentOf = (record: string): string => record.slice(record.indexOf(":") + 1);

/** By partition. */
export async function readTopic({ cluster, view }: Side, topic: string, isolation: Isolation = "read_committed"): Promise<string[][]> {
  const partitions = (await view.readBounds(topic)).map((): string[] => []);
  const settings = ["-X", `isolation.level=${isolation}`, "-X", "fetch.wait.max.ms=10", "-X", "check.crcs=true"];
  const text = await mustRunTool(["kcat", "-C", "-q", "-e", "-b", cluster.bootstrap, "-t", topic, ...settings, "-f", "%p %o:%k:%s\\n"]);
  for (const [, partition, record] of text.matchAll(/^(\d+) (.*)$/gm)) partitions[Number(partition)]!.push(record!);
  return partitions;
}

/** The sides compact at different times. Each must have the newest record of each key. */
function toComparable(topic: string, records: readonly string[]): readonly string[] {
  if (!isCompacted(topic)) return records;
  const newest = new Set(new Map(records.map((record) => [record.split(":")[1], record])).values());
  return records.filter((record) => newest.has(record));
}

/** The copy has what the source has acknowledged, at the acknowledged offset, and no aborted record. */
export async function checkAcknowledged(sides: Sides, { acknowledged }: Load): Promise<void> {
  for (const topic of TOPICS) {
    const bounds = await sides.kafka.view.readBounds(topic);
    const [source, copy] = [await readTopic(sides.kafka, topic), await readTopic(sides.weir, topic)];
    for (const [partition, records] of copy.entries()) {
      const held = new Set(records);
      const newest = new Map(records.map((record) => [record.split(":")[1], offsetOf(record)]));
      const isGone = (record: string): boolean =>
        offsetOf(record) < bounds[partition]!.start || (isCompacted(topic) && newest.get(record.split(":")[1])! > offsetOf(record));
      const lost = acknowledged.get(`${topic} ${partition}`)!.filter((record) => !held.has(record) && !isGone(record));
      expectEqual(sides, `acknowledged records that the copy of ${topic}-${partition} lacks`, lost, []);
      const aborted = records.filter((record) => record.includes(":aborted-"));
      expectEqual(sides, `aborted records of ${topic}-${partition}`, aborted, []);
    }
    const offsets = bounds.reduce((sum, { end }) => sum + end, 0);
    say(`${topic}: ${offsets} offsets, ${source.flat().length} committed records at the source, ${copy.flat().length} in the copy`);
  }
}

/** Every library must read on both sides what kcat reads at the source. `names`: the libraries that speak to this release of Kafka. */
export async function checkReaders(sides: Sides, names?: readonly string[]): Promise<void> {
  const { kafka, weir, findings } = sides;
  const wanted = new Map<string, readonly string[]>();
  for (const topic of TOPICS) {
    const bounds = await kafka.view.readBounds(topic);
    for (const isolation of topic === "transactional" ? (["read_committed", "read_uncommitted"] as const) : (["read_committed"] as const)) {
      const copy = await readTopic(weir, topic, isolation);
      for (const [partition, records] of (await readTopic(kafka, topic, isolation)).entries()) {
        const { start, end } = bounds[partition]!;
        const read = [topic, isolation, "offset", start, FETCH_BYTES, offsetOf(records.at(-1) ?? "-1"), end, partition].join(",");
        wanted.set(read, toComparable(topic, records));
        expectEqual(sides, `kcat at Weir, ${read}`, toComparable(topic, copy[partition]!), wanted.get(read));
      }
    }
  }
  const listRecords = (prefix: string) => new Set([...wanted].flatMap(([read, records]) => (read.startsWith(prefix) ? records : [])));
  // A kill also aborts transactions that were meant to commit.
  const aborted = listRecords("transactional,read_uncommitted").difference(listRecords("transactional,read_committed"));
  for (const reader of gapReaders.filter(({ name }) => names?.includes(name) ?? true)) {
    if (reader.missing !== undefined) throw new Error(`${reader.name}: ${reader.missing}`);
    const leaks = reader.name === LEAKING_READER;
    const isLeftOut = (read: string): boolean =>
      read.includes("transactional,read_committed") && (reader.showsAborted === true || (leaks && isCompacted(read)));
    const reads = [...wanted.keys()].filter((read) => !isLeftOut(read));
    const before = findings.length;
    for (const side of [kafka, weir]) {
      const lines = await reader.read([side.firstAddress, ...reads]).catch((error) => [`${reader.name} at ${side.name}: ${error}`]);
      const found = new Map(lines.map((line) => line.split("=") as [string, string]));
      if (!reads.every((read) => found.has(read))) findings.push(lines.join("\n").slice(-3000));
      let leaked = 0;
      for (const read of reads.filter((each) => found.has(each))) {
        const all = found.get(read)!.split(",").filter(Boolean);
        const records = leaks && read.includes("read_committed") ? all.filter((record) => !aborted.has(record)) : all;
        leaked += all.length - records.length;
        expectEqual(sides, `${reader.name} at ${side.name}, ${read}`, toComparable(read.split(",")[0]!, records), wanted.get(read));
      }
      if (leaked > 0) say(`${reader.name} at ${side.name}: ${leaked} aborted records were delivered`);
    }
    const count = reads.reduce((sum, read) => sum + wanted.get(read)!.length, 0);
    say(`${reader.name}: ${count} records on each side, ${findings.length === before ? "equal" : "NOT EQUAL"}`);
  }
}
