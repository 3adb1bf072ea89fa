/** Fills the bucket of a cluster whose format has no pages. */
import { isMergedKey } from "../../../src/storage/upload/object-keys.ts";
import { BATCH_RECORDS, type KnownLog } from "./known-log.ts";
import { LARGE_BATCH_BYTES, NODE_IDS, type Stage } from "./stage.ts";

/** Of the ranges. They are written while merging is on. */
const MERGED_SHARE = 0.05;
const RANGES_PER_WIDE_PARTITION = 1000;

/** `ranges`: at least so many are in the image afterwards. */
export async function writeHistory(stage: Stage, executable: string, ranges: number): Promise<void> {
  const merging = { "merge.interval.ms": "1000" };
  for (const nodeId of NODE_IDS) await stage.start(nodeId, executable, merging);
  await stage.create("orders", 3, "plain", executable);
  for (const topic of ["source", "trimmed", "spare"]) await stage.create(topic, 1, "plain", executable);
  await stage.create("wide", Math.ceil(ranges / RANGES_PER_WIDE_PARTITION), "plain", executable);
  await stage.create("table", 2, "compacted", executable);
  await stage.create("payments", 1, "transactional", executable);
  await writeUntil(stage, MERGED_SHARE * ranges);
  await stage.restart(NODE_IDS, executable);
  await writeUntil(stage, 0.3 * ranges);

  const offsetAt = (topic: string, share: number): number =>
    BATCH_RECORDS * Math.floor((share * stage.logsOf(topic)[0]!.endOffset) / BATCH_RECORDS);
  await stage.fork("orders", "orders-cut", offsetAt("orders", 0.8), executable);
  await stage.fork("source", "survivor", "latest", executable);
  await stage.fork("table", "table-copy", "latest", executable);
  await writeUntil(stage, 0.7 * ranges);
  await stage.fork("orders-cut", "orders-cut-again", offsetAt("orders-cut", 0.7), executable);
  await stage.run("topic delete source", executable);
  stage.forget("source");
  await stage.logsOf("trimmed")[0]!.deleteBelow(stage.client, offsetAt("trimmed", 0.1) + 1);
  await writeUntil(stage, ranges);

  const victim = stage.random.pick(NODE_IDS);
  await Promise.all([writeRound(stage, stage.logs), stage.get(victim).kill()]);
  await stage.start(victim, executable);
  const objects = [...(await stage.readCluster()).log.image.objects()];
  const count = (isSuch: (entry: (typeof objects)[number]) => boolean): number => objects.filter(isSuch).length;
  const kinds = `${count(({ references }) => references > 1)} with several references, ${count(({ object }) => isMergedKey(object.key))} merged`;
  stage.say(`written: ${objects.length} objects, ${kinds}, ${count(({ references }) => references === 0)} replaced`);
}

/** One batch for each log. Some are too small for a range that merging is done with. */
export async function writeRound(stage: Stage, logs: readonly KnownLog[]): Promise<void> {
  await Promise.all(logs.map((log) => log.write(stage.client, stage.random.chance(10) ? 1000 : LARGE_BATCH_BYTES)));
}

/** A round waits for its uploads, so that each batch becomes a range. */
async function writeUntil(stage: Stage, ranges: number): Promise<void> {
  for (;;) {
    await writeRound(stage, stage.logs);
    let { image } = (await stage.readCluster()).log;
    const isUploaded = ({ topic, partition, endOffset }: KnownLog): boolean =>
      image.getPartitionState(image.getTopic(topic)?.topicId ?? "", partition)?.ranges.find(endOffset - 1) !== undefined;
    for (const endMs = performance.now() + 60_000; !stage.logs.every(isUploaded); await Bun.sleep(15)) {
      if (performance.now() > endMs) throw new Error("records were not uploaded within a minute");
      image = (await stage.readCluster()).log.image;
    }
    if (image.countRanges() >= ranges) return stage.say(`${image.countRanges()} ranges`);
  }
}
