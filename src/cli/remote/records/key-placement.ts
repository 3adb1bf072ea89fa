/** Samples the oldest and the newest keys of a topic. From them `weir produce` learns which partitioner the topic's other producers use. */

import { stepBack } from "../../../base/collections/offset-gaps.ts";
import { ignoreTrouble } from "../../../base/trouble.ts";
import { withDeadline } from "../../../base/waits/deadline.ts";
import { laterOf } from "../../../client/admin/groups/partition-bounds.ts";
import { readGaps } from "../../../client/admin/topics/read-gaps.ts";
import { Consumer, EARLIEST, LATEST, readOffsets } from "../../../client/consumer.ts";
import { KafkaClient } from "../../../client/kafka-client.ts";
import type { SampledKey } from "../../../client/records/key-partitions.ts";
import { loadAddon } from "../../../native/load-addon.ts";

const SAMPLED_PARTITIONS = 16;
const SAMPLE_BYTES = 16 * 1024;
/** The number of records that are sampled at each end of a partition. */
const SAMPLE_RECORDS = 50;
const FETCH_WAIT_MS = 500;
/**
 * How long `weir produce` may spend reading sample keys from the topic before it writes. Old records come from the object store, and a slow
 * store must not hold up the write.
 */
const SAMPLE_WITHIN_MS = 3000;

/** Returns sampled keys with their partitions, or undefined if the sampling has failed or timed out. */
export function sampleKeys({ options }: KafkaClient, topic: string): Promise<readonly SampledKey[] | undefined> {
  // The sampling has its own connections, because a waiting fetch would delay the Produce requests behind it.
  const ended = new AbortController();
  const client = new KafkaClient({ ...options, signal: ended.signal });
  return withDeadline(options.clock, SAMPLE_WITHIN_MS, readSample(client, topic).catch(ignoreTrouble)).finally(() => ended.abort());
}

async function readSample(client: KafkaClient, name: string): Promise<readonly SampledKey[]> {
  const { topic, starts, ends } = await client.retrying(async () => {
    const topic = (await client.topics([name]))[0]!;
    return { topic, starts: await readOffsets(client, topic, EARLIEST), ends: await readOffsets(client, topic, LATEST) };
  });
  const oldest = [...starts].filter(([partition, start]) => start < (ends.get(partition) ?? start)).slice(0, SAMPLED_PARTITIONS);
  const gaps = await readGaps(client, topic, (partition) => ends.get(partition));
  const newest = oldest.map(
    ([partition, start]) =>
      [partition, laterOf(start, stepBack(ends.get(partition)!, BigInt(SAMPLE_RECORDS), gaps.get(partition)))] as const,
  );
  const sample: SampledKey[] = [];
  for (const places of [oldest, newest]) {
    const consumer = new Consumer(client, topic, new Map(places), loadAddon());
    // Poll until each partition has been read once. One poll may not be enough, because a Fetch response has a size limit, which only a
    // single batch may exceed.
    while (consumer.positions.size > 0 && !client.options.signal?.aborted) {
      const before = new Map(consumer.positions);
      for (const records of Map.groupBy(await consumer.poll(FETCH_WAIT_MS, SAMPLE_BYTES), ({ partition }) => partition).values())
        for (const { key, partition } of records.slice(0, SAMPLE_RECORDS)) if (key !== null) sample.push({ key, partition });
      for (const [partition, offset] of before) if (consumer.positions.get(partition) !== offset) consumer.drop(partition);
    }
  }
  return sample;
}
