/**
 * Creates, grows and deletes topics, and deletes their records. No function retries. Each rejects with an operational error (`Trouble`) if
 * it fails.
 */

import { Trouble } from "../../base/trouble.ts";
import { SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { createPartitionsApi, newCreatePartitionsRequest, newCreatePartitionsTopic } from "../../protocol/messages/create-partitions.ts";
import {
  type CreatableTopicResult,
  createTopicsApi,
  newCreatableTopic,
  newCreatableTopicConfig,
  newCreateTopicsRequest,
} from "../../protocol/messages/create-topics.ts";
import {
  deleteRecordsApi,
  newDeleteRecordsPartition,
  newDeleteRecordsRequest,
  newDeleteRecordsTopic,
} from "../../protocol/messages/delete-records.ts";
import { deleteTopicsApi, newDeleteTopicState, newDeleteTopicsRequest } from "../../protocol/messages/delete-topics.ts";
import { EVEN_COMPACTED, PURGE } from "../../protocol/topics/deleted-topics.ts";
import type { ClientConnection } from "../client-connection.ts";
import { expectNone, kafkaTrouble } from "../client-troubles.ts";
import { byLeader } from "../consumer.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { type Task, task } from "../plain-errors.ts";
import { toKafkaValue } from "./setting-values.ts";

const TIMEOUT_MS = 30_000;
const CREATE_TOPICS_MIN_VERSION = 2;
/** The first DeleteTopics version that lists topics as objects instead of names. */
const DELETE_TOPICS_NAMED_STATES = 6;
const DELETE_RECORDS_TAGS_FROM_VERSION = 2;
const PURGING = { unknownTaggedFields: PURGE.write(null) };

/**
 * The error for THROTTLING_QUOTA_EXCEEDED: the client has exceeded its quota for creating and deleting partitions. `waitMs` is the throttle
 * time.
 */
export class MutationsThrottled extends Trouble {
  readonly waitMs: number;

  constructor({ code, message, retryable }: Trouble, waitMs: number) {
    super({ code, message, retryable });
    this.waitMs = waitMs;
  }
}

interface Result {
  readonly errorCode: number;
  readonly errorMessage: string | null;
}

function findTrouble(result: Result | undefined, failure: string | Task, throttleTimeMs: number): Trouble | undefined {
  const code = result?.errorCode ?? ErrorCodes.UNKNOWN_SERVER_ERROR;
  if (code === ErrorCodes.NONE) return undefined;
  const trouble = kafkaTrouble(code, failure, result?.errorMessage);
  return code === ErrorCodes.THROTTLING_QUOTA_EXCEEDED ? new MutationsThrottled(trouble, throttleTimeMs) : trouble;
}

function expectDone(result: Result | undefined, failure: string | Task, throttleTimeMs: number): asserts result is Result {
  const trouble = findTrouble(result, failure, throttleTimeMs);
  if (trouble !== undefined) throw trouble;
}

export interface WantedTopic {
  readonly name: string;
  /** The number of partitions. Undefined selects the broker's default. */
  readonly partitions?: number | undefined;
  readonly replicationFactor?: number | undefined;
  readonly settings: readonly (readonly [string, string])[];
}

/** Sends a CreateTopics request for one topic, and returns its result. If that fails, the error's message begins with `failure`. */
export async function requestTopic(
  broker: ClientConnection,
  { name, partitions = -1, replicationFactor = -1, settings }: WantedTopic,
  failure: string | Task,
  validateOnly = false,
): Promise<CreatableTopicResult> {
  const configs = settings.map(([key, value]) => newCreatableTopicConfig({ name: key, value: toKafkaValue(key, value) }));
  const topics = [newCreatableTopic({ name, numPartitions: partitions, replicationFactor, configs })];
  const request = newCreateTopicsRequest({ topics, timeoutMs: TIMEOUT_MS, validateOnly });
  const answer = await broker.request(createTopicsApi, request, { min: CREATE_TOPICS_MIN_VERSION });
  const [result] = answer.topics;
  expectDone(result, failure, answer.throttleTimeMs);
  return result;
}

export interface CreatedTopic {
  readonly topicId: string;
  /**
   * The new topic's number of partitions. It is null if the broker's default was used, and the response hides it because this user lacks
   * DESCRIBE_CONFIGS.
   */
  readonly partitions: number | null;
}

export async function createTopic(client: KafkaClient, wanted: WantedTopic): Promise<CreatedTopic> {
  const { topicId, numPartitions } = await requestTopic(
    await client.controller(),
    wanted,
    task(`topic ${wanted.name} was not created`, `create topic ${wanted.name}`, ["CREATE", "topic", wanted.name]),
  );
  return { topicId, partitions: numPartitions > 0 ? numPartitions : (wanted.partitions ?? null) };
}

/**
 * Deletes each topic independently, and resolves with an error for each topic that was not deleted. With `isPurged`, nothing is kept
 * for an undeletion. A topic in `ids` is addressed by that id. Otherwise the retry of a purge could take an earlier topic of the same name.
 */
export async function deleteTopics(
  client: KafkaClient,
  names: readonly string[],
  isPurged = false,
  ids: ReadonlyMap<string, string> = new Map(),
): Promise<ReadonlyMap<string, Trouble>> {
  const toState = (name: string) => newDeleteTopicState(ids.has(name) ? { name: null, topicId: ids.get(name)! } : { name });
  const controller = await client.controller();
  const answer = await controller.request(deleteTopicsApi, (version) =>
    newDeleteTopicsRequest(
      version >= DELETE_TOPICS_NAMED_STATES
        ? { topics: names.map(toState), timeoutMs: TIMEOUT_MS, ...(isPurged && PURGING) }
        : { topicNames: [...names], timeoutMs: TIMEOUT_MS },
    ),
  );
  const results = new Map(answer.responses.map((each) => [each.name ?? each.topicId, each]));
  const failures = new Map<string, Trouble>();
  for (const name of names) {
    const result = results.get(name) ?? results.get(ids.get(name) ?? "");
    // An earlier attempt whose response was lost may have purged the topic.
    if (result?.errorCode === ErrorCodes.UNKNOWN_TOPIC_ID) continue;
    const trouble = findTrouble(
      result,
      task(`topic ${name} was not deleted`, `delete topic ${name}`, ["DELETE", "topic", name]),
      answer.throttleTimeMs,
    );
    if (trouble !== undefined) failures.set(name, trouble);
  }
  return failures;
}

export async function deleteTopic(client: KafkaClient, name: string, isPurged = false, ids?: ReadonlyMap<string, string>): Promise<void> {
  const [trouble] = (await deleteTopics(client, [name], isPurged, ids)).values();
  if (trouble !== undefined) throw trouble;
}

/** Permanently removes the deleted topic with this id. If that fails, the error's message begins with `failure`. */
export async function purgeById(client: KafkaClient, topicId: string, failure: string): Promise<void> {
  const request = newDeleteTopicsRequest({ topics: [newDeleteTopicState({ name: null, topicId })], timeoutMs: TIMEOUT_MS, ...PURGING });
  const answer = await (await client.controller()).request(deleteTopicsApi, request, { min: DELETE_TOPICS_NAMED_STATES });
  // UNKNOWN_TOPIC_ID counts as success, because an earlier attempt whose response was lost may have purged the topic.
  if (answer.responses[0]?.errorCode !== ErrorCodes.UNKNOWN_TOPIC_ID) expectDone(answer.responses[0], failure, answer.throttleTimeMs);
}

/** Adds partitions to a topic. As in kafka-topics.sh, `total` is the new number of partitions, and not the number to add. */
export async function growTopic(client: KafkaClient, name: string, total: number): Promise<void> {
  const controller = await client.controller();
  const topics = [newCreatePartitionsTopic({ name, count: total, assignments: null })];
  const answer = await controller.request(createPartitionsApi, newCreatePartitionsRequest({ topics, timeoutMs: TIMEOUT_MS }));
  expectDone(
    answer.results[0],
    task(`partitions were not added to topic ${name}`, `add partitions to topic ${name}`, ["ALTER", "topic", name]),
    answer.throttleTimeMs,
  );
}

/** Deletes the records below `offset`. Resolves with the partition's start offset. */
export async function deleteRecords(client: KafkaClient, name: string, partition: number, offset: bigint): Promise<bigint> {
  return (await deleteRecordsBefore(client, name, new Map([[partition, offset]]))).get(partition)!;
}

/**
 * Deletes the records below `offsets`, and resolves with the new start offsets, both by partition. Each leader gets one request. After a
 * failure, other partitions may already have lost their records.
 */
export async function deleteRecordsBefore(
  client: KafkaClient,
  name: string,
  offsets: ReadonlyMap<number, bigint>,
  evenCompacted = false,
): Promise<ReadonlyMap<number, bigint>> {
  const failureOf = (partition: number | undefined) =>
    task(`no records of ${name}-${partition} were deleted`, `delete records of topic ${name}`, ["DELETE", "topic", name]);
  const [topic] = await client.owners([name]);
  const absent = [...offsets.keys()].find((partition) => topic?.partitions[partition] === undefined);
  if (topic === undefined || absent !== undefined)
    throw kafkaTrouble(ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, failureOf(absent), "there is no such partition");
  const starts = new Map<number, bigint>();
  for (const [ownerId, indexes] of byLeader(topic, (partition) => offsets.has(partition))) {
    const partitions = indexes.map((partitionIndex) => newDeleteRecordsPartition({ partitionIndex, offset: offsets.get(partitionIndex)! }));
    const request = (version: number) =>
      newDeleteRecordsRequest({
        topics: [newDeleteRecordsTopic({ name, partitions })],
        timeoutMs: TIMEOUT_MS,
        unknownTaggedFields: evenCompacted && version >= DELETE_RECORDS_TAGS_FROM_VERSION ? EVEN_COMPACTED.write(null) : [],
      });
    const response = await (await client.broker(ownerId)).request(deleteRecordsApi, request);
    const results = new Map(response.topics[0]?.partitions.map((result) => [result.partitionIndex, result]));
    for (const partition of indexes) {
      const { errorCode = ErrorCodes.UNKNOWN_SERVER_ERROR, lowWatermark = -1n } = results.get(partition) ?? {};
      const ofPolicy = name === SCHEMAS_TOPIC ? SCHEMAS_ARE_COMPACTED : evenCompacted ? CANNOT_BE_EMPTIED : undefined;
      const reason = (errorCode === ErrorCodes.POLICY_VIOLATION ? ofPolicy : undefined) ?? DELETION_REFUSALS.get(errorCode);
      const others = starts.size === 0 ? "" : "other partitions have lost their records, so repeat this";
      expectNone(errorCode, failureOf(partition), [reason, others].filter(Boolean).join("; ") || undefined);
      starts.set(partition, lowWatermark);
    }
  }
  return starts;
}

const CANNOT_BE_EMPTIED =
  "the topic is the copy of a link, so empty its source; or this server needs delete in its cleanup.policy, as Apache Kafka does";
const SCHEMAS_ARE_COMPACTED = "the topic's cleanup.policy is compact; delete schemas with `weir schema delete` or the registry's API";

/** The messages for DeleteRecords errors, because that response has no error message. */
const DELETION_REFUSALS: ReadonlyMap<number, string> = new Map([
  [ErrorCodes.OFFSET_OUT_OF_RANGE, "the offset is above the partition's end offset"],
  [ErrorCodes.POLICY_VIOLATION, "the topic's cleanup.policy does not include delete"],
  [ErrorCodes.INVALID_TOPIC_EXCEPTION, "the topic is internal"],
]);
