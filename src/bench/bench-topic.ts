/**
 * Creates the topic of a `weir bench` run, and afterwards deletes it and the run's consumer groups. A run touches no other topic or group.
 */
import { keepTrouble, nonRetryable, type Trouble, unlessTrouble } from "../base/trouble.ts";
import { deleteGroup } from "../client/admin/groups/group-listing.ts";
import { deleteTopic, requestTopic } from "../client/admin/topic-changes.ts";
import type { KafkaClient } from "../client/kafka-client.ts";
import { BATCH_HEADER_BYTES } from "../protocol/record-batch.ts";
import { BENCH_PREFIX, type BenchLoad } from "./bench-options.ts";
import { findMaxBatchBytes } from "./load/outgoing-batch.ts";
import type { PatientClient } from "./load/patient-client.ts";
import type { BenchNames } from "./permissions.ts";
import { findTopicNumber } from "./topic-numbers.ts";

/** The default retention of the topic. A run of days must not fill a disk. */
const RETENTION_MS = 3_600_000;
const SEGMENT_MS = 600_000;
const REPLICAS = 3;
const SIZE_LIMIT = "max.message.bytes";

/** Returns the names of a bench run's topic, consumer groups and transactional ids. `run` is a random id that makes them unique. */
export function nameRun(run: string, { groups, producers, transactions }: BenchLoad): BenchNames {
  const topic = `${BENCH_PREFIX}${run}`;
  const list = (count: number, noun: string): string[] => Array.from({ length: count }, (_, at) => `${topic}-${noun}-${at + 1}`);
  return { topic, groups: list(groups, "group"), transactionalIds: transactions ? list(producers, "producer") : [] };
}

/**
 * Fills in the defaults that depend on the cluster: the replication factor and the topic's settings. With three replicas it sets
 * `min.insync.replicas=2`, which Apache Kafka needs to lose nothing in a failover.
 */
export function completeLoad(load: BenchLoad, brokerCount: number): BenchLoad & { readonly replicationFactor: number } {
  const { replicationFactor = Math.min(REPLICAS, brokerCount) } = load;
  const defaults: (readonly [string, string])[] = [
    ["cleanup.policy", "delete"],
    ["retention.ms", String(RETENTION_MS)],
    ["segment.ms", String(SEGMENT_MS)],
    ...(replicationFactor >= REPLICAS ? [["min.insync.replicas", "2"] as const] : []),
  ];
  return { ...load, replicationFactor, topicConfigs: [...new Map([...defaults, ...load.topicConfigs])] };
}

/**
 * Creates the run's topic, or rejects with a `Trouble` error. "Already exists" counts as success. The name is random, so the topic must
 * come from an earlier attempt whose response was lost.
 *
 * Resolves with `load`. If the topic's `max.message.bytes` is too small for the planned batches or records, that limit is added to the
 * topic settings in the result.
 */
export async function createBenchTopic(client: KafkaClient, name: string, load: BenchLoad): Promise<BenchLoad> {
  const wanted = { name, partitions: load.partitions, replicationFactor: load.replicationFactor, settings: load.topicConfigs };
  const creating = requestTopic(await client.controller(), wanted, `topic ${name} was not created`);
  const limit = (await unlessTrouble(creating, "topic-already-exists"))?.configs?.find((config) => config.name === SIZE_LIMIT)?.value;
  if (typeof limit !== "string" || load.topicConfigs.some(([key]) => key === SIZE_LIMIT)) return load;
  const limited: BenchLoad = { ...load, topicConfigs: [...load.topicConfigs, [SIZE_LIMIT, limit]] };
  return findMaxBatchBytes(limited) < findMaxBatchBytes(load) || !fitsRecord(limited) ? limited : load;
}

/**
 * Throws a `Trouble` error if a single record exceeds the topic's `max.message.bytes`. With compression it never throws, because the
 * compressed record may fit.
 */
export function expectRecordsFit(load: BenchLoad): void {
  if (load.compression !== "none" || fitsRecord(load)) return;
  throw nonRetryable(
    "message-too-large",
    `a record of ${load.recordBytes} bytes does not fit into the topic's ${SIZE_LIMIT} of ${new Map(load.topicConfigs).get(SIZE_LIMIT)}`,
    `lower --record-size, or add --topic-config ${SIZE_LIMIT}=${load.recordBytes + 2 * BATCH_HEADER_BYTES}`,
  );
}

function fitsRecord(load: BenchLoad): boolean {
  const limit = findTopicNumber(load, SIZE_LIMIT);
  return limit === undefined || BATCH_HEADER_BYTES + load.recordBytes < limit;
}

/**
 * Deletes the run's topic and consumer groups. Resolves with a `Trouble` error for each that could not be deleted. The topic is deleted
 * without an undo, because Weir would otherwise keep its records for a day.
 */
export async function removeNames(patient: PatientClient, { topic, groups }: BenchNames): Promise<Trouble[]> {
  const remove = async (isGone: string, body: (client: KafkaClient) => Promise<void>): Promise<Trouble[]> => {
    const trouble = await patient.call(body).then(() => undefined, keepTrouble);
    return trouble === undefined || trouble.code === isGone ? [] : [trouble];
  };
  const left: Trouble[] = [];
  left.push(...(await remove("unknown-topic-or-partition", (client) => deleteTopic(client, topic, true))));
  for (const group of groups) left.push(...(await remove("group-id-not-found", (client) => deleteGroup(client, group))));
  return left;
}
