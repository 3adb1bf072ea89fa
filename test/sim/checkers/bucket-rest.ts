/**
 * When nobody writes any more, maintenance comes to rest, and nothing dead is left in the bucket. It needs a scenario in which all times are
 * short. The anomalies:
 *
 *   dead-object     no log leads to the object
 *   deleted-record  an object, or a member of a page, holds a record that no topic has any more
 *   expired-record  retention has not deleted a range that is past it
 *   hidden-fork     a hidden fork is still there
 *   settled-count   an epoch that has ended still has its count
 */
import type { TopicState } from "../../../src/metadata/entities.ts";
import type { ClusterImage } from "../../../src/metadata/image.ts";
import { hasEnded } from "../../../src/metadata/maps/ended-epochs.ts";
import { SETTLED_COUNTS } from "../../../src/metadata/maps/settled-counts.ts";
import { SegmentIndex } from "../../../src/storage/segment/segment-index.ts";
import type { StreamId } from "../../../src/storage/types.ts";
import type { Scenario } from "../scenarios.ts";
import { simCrc } from "../workloads/sim-batch.ts";
import type { ClientPlace } from "../workloads/sim-clients.ts";
import type { WatchedBucket } from "../world/watched-bucket.ts";
import type { Finding } from "./history.ts";
import type { ObjectWatch } from "./object-watch.ts";
import { describeLog, listLogs } from "./page-tree.ts";

/** The longest retention, a hidden fork's time, `deleted.records.removal.ms`, and the collector's way through a deep page. Without slowness. */
const REST_BOUND_MS = 240_000;
const CHECK_INTERVAL_MS = 3_000;

export function getBucketRestBoundMs({ pages }: Scenario): number {
  return REST_BOUND_MS * (pages?.slowness ?? 0);
}

export async function checkBucketRest(
  bucket: WatchedBucket,
  objects: ObjectWatch,
  { history, process }: ClientPlace,
  boundMs: number,
): Promise<void> {
  const endMs = history.nowMs + boundMs;
  for (;;) {
    const left = await listLeft(bucket, objects, process.clock.wallMs());
    if (left.length === 0) return;
    if (history.nowMs >= endMs) {
      for (const { anomaly, detail } of left) history.find(anomaly, `${detail}, ${boundMs} ms after the last client has ended`);
      return;
    }
    await process.clock.sleep(CHECK_INTERVAL_MS);
  }
}

/** Takes no time. */
async function listLeft(bucket: WatchedBucket, objects: ObjectWatch, nowMs: number): Promise<readonly Finding[]> {
  const image = bucket.image!;
  const left = [...listExpired(image, objects, nowMs)];
  for (const { name } of image.parts.hiddenById.values()) left.push({ anomaly: "hidden-fork", detail: `${name} is still kept` });
  for (const epoch of SETTLED_COUNTS.getTexts(image, "").keys())
    if (hasEnded(Number(epoch), image)) left.push({ anomaly: "settled-count", detail: `epoch ${epoch} has ended and has a count` });
  const named = objects.pages.findNamed(image);
  for (const key of objects.stored) {
    const isLate = image.getObject(key) === undefined && (objects.revivedKeys.has(key) || objects.zombieKeys.has(key));
    if (!named.has(key) && !isLate) left.push({ anomaly: "dead-object", detail: `${key} is in the bucket, and no log leads to it` });
  }
  if (left.length > 0) return left;
  for (const [key, log] of named) {
    const bytes = objects.pages.getMembers(key) === undefined ? await bucket.get(`${image.clusterId}/${key}`) : undefined;
    const deleted = bytes && findDeletedRecord(image, SegmentIndex.open(key, bytes, bytes.length, simCrc));
    const place = image.getObject(key) === undefined ? "a page" : "the image";
    if (deleted !== undefined)
      left.push({ anomaly: "deleted-record", detail: `${key}, of ${describeLog(log)} in ${place}, holds ${deleted}` });
  }
  return left;
}

function* listExpired(image: ClusterImage, { pages }: ObjectWatch, nowMs: number): Generator<Finding> {
  for (const log of listLogs(image)) {
    const { configs, partitions } = log.topic;
    if (configs.get("cleanup.policy") === "compact") continue;
    const { ranges, logStartOffset } = partitions[log.partition]!;
    // A gap in the offsets has no size and no age.
    const [first, ...rest] = pages.listLeaves(ranges).filter(({ endOffset, sizeBytes }) => endOffset > logStartOffset && sizeBytes > 0);
    if (first === undefined) continue;
    const [retentionMs, retentionBytes] = [Number(configs.get("retention.ms") ?? -1), Number(configs.get("retention.bytes") ?? -1)];
    const isExpired = retentionMs >= 0 && nowMs - first.maxTimestampMs > retentionMs;
    // The size of a range that a fork has cut is an estimate.
    const isSurplus = retentionBytes >= 0 && rest.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) > 2 * retentionBytes;
    if (isExpired || isSurplus) yield { anomaly: "expired-record", detail: `${describeLog(log)} still has offset ${first.endOffset - 1}` };
  }
}

/** Old copies of records that a topic still has are allowed. They only take room. */
function findDeletedRecord(image: ClusterImage, index: SegmentIndex): string | undefined {
  for (let at = 0; at < index.streamCount; at++) {
    const { stream, firstBlock, blockCount } = index.getStream(at);
    const spans = [...image.topics()].map((topic) => findSpan(topic, stream));
    for (let number = firstBlock; number < firstBlock + blockCount; number++) {
      const { baseOffset, endOffset } = index.getBlock(number);
      for (let offset = baseOffset; offset < endOffset; offset++) {
        if (spans.some(({ from, end }) => offset >= from && offset < end)) continue;
        return `offset ${offset} of ${image.getTopicById(stream.topicId)?.name ?? `the deleted ${stream.topicId}`}-${stream.partition}`;
      }
    }
  }
  return undefined;
}

/** The offsets that the topic has in common with `stream`, which is its own partition or one that it was forked from. */
function findSpan({ topicId, fork, partitions }: TopicState, stream: StreamId): { readonly from: number; readonly end: number } {
  const from = partitions[stream.partition]?.logStartOffset ?? Number.POSITIVE_INFINITY;
  if (topicId === stream.topicId) return { from, end: Number.POSITIVE_INFINITY };
  const sources = fork?.sources ?? [];
  const at = sources.findIndex((source) => source.topicId === stream.topicId);
  return { from, end: at < 0 ? 0 : Math.min(...sources.slice(at).map(({ endOffsets }) => endOffsets[stream.partition] ?? 0)) };
}
