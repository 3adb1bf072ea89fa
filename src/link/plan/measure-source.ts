/** Estimates how much a cluster link has to copy, and how long that takes. */
import { forEachAtOnce } from "../../base/collections/lists.ts";
import { countBigRecords } from "../../base/collections/offset-gaps.ts";
import { keyOf } from "../../client/admin/groups/group-view.ts";
import type { Bounds } from "../../client/admin/groups/partition-bounds.ts";
import { readGaps } from "../../client/admin/topics/read-gaps.ts";
import { expectNone } from "../../client/client-troubles.ts";
import { fetchFrom } from "../../client/consumer.ts";
import type { KafkaClient, TopicInfo } from "../../client/kafka-client.ts";
import type { PlannedTopic } from "../../protocol/links/link-reports.ts";
import { describeLogDirsApi, newDescribableLogDirTopic, newDescribeLogDirsRequest } from "../../protocol/messages/describe-log-dirs.ts";

export interface ReadSample {
  readonly bytes: number;
  readonly elapsedMs: number;
}

export interface BackfillLimit {
  readonly brokerCount: number;
  /** The limit for the rate at which each broker copies the source's existing records, in bytes a second, or 0 if there is none. */
  readonly bytesPerSecond: number;
}

const TOPICS_AT_ONCE = 16;
const SAMPLE_MS = 1_000;
const SAMPLE_FETCHES = 8;
const FETCH_BYTES = 8 * 1024 ** 2;

/**
 * Returns each topic's size in bytes at its leaders. A topic is missing if one of its leaders does not report it. Rejects with a Trouble.
 */
export async function readSizes(source: KafkaClient, topics: readonly TopicInfo[]): Promise<ReadonlyMap<string, number>> {
  const all = topics.flatMap(({ name, partitions }) => partitions.map(({ partition, leaderId }) => ({ topic: name, partition, leaderId })));
  const sizes = new Map<string, number>();
  for (const [leaderId, led] of Map.groupBy(all, (each) => each.leaderId)) {
    if (leaderId < 0) continue;
    const wanted = Array.from(
      Map.groupBy(led, ({ topic }) => topic),
      ([topic, ofTopic]) => newDescribableLogDirTopic({ topic, partitions: ofTopic.map(({ partition }) => partition) }),
    );
    const { results } = await (await source.broker(leaderId)).request(describeLogDirsApi, newDescribeLogDirsRequest({ topics: wanted }));
    for (const { name: topic, partitions } of results.flatMap((result) => result.topics)) {
      for (const { partitionIndex: partition, partitionSize, isFutureKey } of partitions)
        if (!isFutureKey && partitionSize >= 0n) sizes.set(keyOf({ topic, partition }), Number(partitionSize));
    }
  }
  const totals = topics.map(({ name: topic, partitions }) => {
    return [topic, partitions.reduce((sum, { partition }) => sum + (sizes.get(keyOf({ topic, partition })) ?? Number.NaN), 0)] as const;
  });
  return new Map(totals.filter(([, bytes]) => !Number.isNaN(bytes)));
}

/** Counts the records of each topic. A partition whose offsets are not known counts as empty. */
export async function countTopics(source: KafkaClient, { topics, starts, ends }: Bounds): Promise<ReadonlyMap<string, number>> {
  const counts = new Map<string, number>();
  await forEachAtOnce(topics.values(), TOPICS_AT_ONCE, async (topic) => {
    const get = (offsets: Bounds["ends"], partition: number): bigint => offsets.get(keyOf({ topic: topic.name, partition })) ?? 0n;
    const gaps = await readGaps(source, topic, (partition) => get(ends, partition));
    const records = topic.partitions.map(({ partition }) =>
      countBigRecords(get(starts, partition), get(ends, partition), gaps.get(partition)),
    );
    counts.set(topic.name, Number(records.reduce((sum, count) => sum + count, 0n)));
  });
  return counts;
}

/**
 * Measures how fast the source cluster can be read, for estimating the duration of the copy. It fetches the oldest records of the longest
 * partitions for about a second. Rejects with a Trouble.
 */
export async function measureRead(source: KafkaClient, { topics, starts, ends }: Bounds): Promise<ReadSample> {
  const { clock } = source.options;
  const all = [...topics.values()].flatMap(({ name: topic, partitions }) =>
    partitions.map(({ partition, leaderId }) => {
      const key = keyOf({ topic, partition });
      const start = starts.get(key) ?? 0n;
      return { topic, partition, leaderId, start, records: Number((ends.get(key) ?? 0n) - start) };
    }),
  );
  const longest = all.filter(({ records }) => records > 0).sort((left, right) => right.records - left.records);
  const startedMs = clock.monotonicMs();
  let bytes = 0;
  for (const { topic, partition, leaderId, start } of longest.slice(0, SAMPLE_FETCHES)) {
    if (clock.monotonicMs() - startedMs >= SAMPLE_MS) break;
    const limits = { maxWaitMs: SAMPLE_MS, maxBytes: FETCH_BYTES, partitionMaxBytes: FETCH_BYTES };
    const { partitions } = await fetchFrom(source, leaderId, { topic, offsets: [[partition, start]], isCommitted: false, ...limits });
    for (const { errorCode, records } of partitions) {
      expectNone(errorCode, `a read of ${topic}`);
      if (records instanceof Uint8Array) bytes += records.length;
    }
  }
  return { bytes, elapsedMs: clock.monotonicMs() - startedMs };
}

/**
 * Estimates how long the initial copy takes. It uses the speed of one connection, so several brokers may need less time. Returns null if a
 * size or the speed is unknown.
 */
export function estimateSeconds(topics: readonly PlannedTopic[], sample: ReadSample | undefined, limit: BackfillLimit): number | null {
  const filled = topics.filter(({ records }) => records > 0);
  if (filled.length === 0) return 0;
  if (sample === undefined || sample.bytes === 0 || filled.some(({ sizeBytes }) => sizeBytes === null)) return null;
  const bytes = filled.reduce((sum, { sizeBytes }) => sum + (sizeBytes ?? 0), 0);
  const readSeconds = (bytes * Math.max(1, sample.elapsedMs)) / (1000 * sample.bytes);
  if (limit.bytesPerSecond === 0) return Math.ceil(readSeconds);
  // The rate limit applies to each broker. The busiest broker copies at least an equal share of all bytes, and at least one whole
  // partition.
  const brokerBytes = filled.reduce((most, topic) => Math.max(most, (topic.sizeBytes ?? 0) / topic.partitions), bytes / limit.brokerCount);
  return Math.ceil(Math.max(readSeconds, brokerBytes / limit.bytesPerSecond));
}
