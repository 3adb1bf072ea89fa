/**
 * Reads what the check of a write must know about a topic (`protocol/writes/write-facts.ts`). If the server does not know that request, as
 * Apache Kafka does not, the facts are read with Kafka's own requests, as far as the user may.
 */
import { ignoreTrouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import { findDescribedValue } from "../../config/topic-settings.ts";
import { WRITE_SETTINGS, type WriteSettings } from "../../config/topics/write-settings.ts";
import type { BlockCodecs } from "../../protocol/compression.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { addFits, countFits } from "../../protocol/writes/key-fits.ts";
import { SAMPLE_SIZE, type TopicSample, WRITE_FACTS_CALL } from "../../protocol/writes/write-facts.ts";
import { listForms } from "../../schema/record-forms.ts";
import { readConfigs, topicResource } from "../admin/configs.ts";
import { laterOf } from "../admin/groups/partition-bounds.ts";
import { kafkaTrouble } from "../client-troubles.ts";
import { byLeader, type ConsumedRecord, Consumer, EARLIEST, LATEST, readOffsets } from "../consumer.ts";
import type { KafkaClient, TopicInfo } from "../kafka-client.ts";
import { askBroker } from "../own-calls.ts";

const FETCH_WAIT_MS = 500;
/** The time limit of a sample, with its retries. A slow object store must not hold up a write for longer. */
export const SAMPLE_WITHIN_MS = 10_000;
const LEADER_WITHIN_MS = 7000;

export async function readWriteSettings(client: KafkaClient, { name, topicId }: TopicInfo): Promise<WriteSettings> {
  const ask = async () => askBroker(await client.any(), WRITE_FACTS_CALL, { topicId, partitions: [] });
  const facts = await client.retrying(ask).catch(ignoreTrouble);
  if (facts !== undefined) return facts.settings;
  const described = await readConfigs(client, topicResource(name)).catch(ignoreTrouble);
  return Object.fromEntries(WRITE_SETTINGS.map((setting) => [setting, findDescribedValue(described, setting)]));
}

/** Summarizes some of the topic's oldest and newest records. Returns undefined if the topic may have records, but none could be read. */
export function readTopicSample(
  openClient: (signal: AbortSignal) => KafkaClient,
  name: string,
  blocks: BlockCodecs,
): Promise<TopicSample | undefined> {
  // The sample has its own connections, because a waiting request would delay the Produce requests behind it.
  const ended = new AbortController();
  const client = openClient(ended.signal);
  const reading = client.retrying(() => askLeaders(client, name, blocks)).catch(ignoreTrouble);
  return withDeadline(client.options.clock, SAMPLE_WITHIN_MS, reading).finally(() => ended.abort());
}

/** The leaders that respond are enough, unless their partitions are empty. */
async function askLeaders(client: KafkaClient, name: string, blocks: BlockCodecs): Promise<TopicSample> {
  const topic = (await client.owners([name]))[0]!;
  const ask = async (leaderId: number, partitions: readonly number[]) => {
    const facts = await askBroker(await client.broker(leaderId), WRITE_FACTS_CALL, { topicId: topic.topicId, partitions });
    return facts === undefined ? fetchSample(client, topic, partitions, blocks) : (facts.sample ?? undefined);
  };
  const isLed = (partition: number): boolean => topic.partitions[partition]!.leaderId >= 0;
  const answers = await Promise.all(
    [...byLeader(topic, isLed)].map(([id, led]) => withDeadline(client.options.clock, LEADER_WITHIN_MS, ask(id, led).catch(ignoreTrouble))),
  );
  const samples = answers.filter((sample) => sample !== undefined);
  const join = (part: "key" | "value") => [...new Set(samples.flatMap(({ forms }) => forms[part]))];
  const forms = { key: join("key"), value: join("value") };
  const isWhole = samples.length === answers.length && topic.partitions.every(({ partition }) => isLed(partition));
  if (!isWhole && forms.key.length + forms.value.length === 0) throw kafkaTrouble(ErrorCodes.LEADER_NOT_AVAILABLE, `topic ${name}`);
  return { fits: addFits(samples.map(({ fits }) => fits)), forms };
}

async function fetchSample(client: KafkaClient, whole: TopicInfo, led: readonly number[], blocks: BlockCodecs): Promise<TopicSample> {
  const topic = { ...whole, partitions: whole.partitions.filter(({ partition }) => led.includes(partition)) };
  const [starts, ends] = [await readOffsets(client, topic, EARLIEST), await readOffsets(client, topic, LATEST)];
  const oldest = [...starts].filter(([partition, start]) => start < ends.get(partition)!).slice(0, SAMPLE_SIZE.partitions);
  const newest = oldest.map(
    ([partition, start]) => [partition, laterOf(start, ends.get(partition)! - BigInt(SAMPLE_SIZE.records))] as const,
  );
  const records: ConsumedRecord[] = [];
  for (const places of [oldest, newest]) {
    const consumer = new Consumer(client, topic, new Map(places), blocks);
    // Poll until each partition has been read once. One poll may not be enough, because a Fetch response has a size limit, which only a
    // single batch may exceed.
    while (consumer.positions.size > 0 && !client.options.signal?.aborted) {
      const before = new Map(consumer.positions);
      for (const some of Map.groupBy(await consumer.poll(FETCH_WAIT_MS, SAMPLE_SIZE.bytes), ({ partition }) => partition).values())
        records.push(...some.slice(0, SAMPLE_SIZE.records));
      for (const [partition, offset] of before) if (consumer.positions.get(partition) !== offset) consumer.drop(partition);
    }
  }
  const keys = records.flatMap(({ key, partition }) => (key === null ? [] : [{ key, partition }]));
  return { fits: countFits(keys, whole.partitions.length), forms: listForms(records) };
}
