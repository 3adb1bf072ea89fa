/** The context of a REST Proxy request, and the function that produces its records. */
import type { KafkaClient, TopicInfo } from "../../client/kafka-client.ts";
import { describeMissingPartition } from "../../client/records/record-lines.ts";
import { partitionOfKey } from "../../protocol/partitioner.ts";
import type { RecordHeader } from "../../protocol/records.ts";
import { waitBeforeStep } from "../access/long-steps.ts";
import type { RecordLimits } from "../api/records/record-limits.ts";
import { MAX_RECORDS } from "../api/records/record-schemas.ts";
import { RecordWriter } from "../api/records/write-records.ts";
import type { ConsoleServices } from "../console-services.ts";
import type { HttpUser } from "../users/http-user.ts";
import type { UserFacts } from "../users/user-facts.ts";
import { ProxyCodes, ProxyError, toProxyError } from "./proxy-errors.ts";

export interface ProxyCall {
  readonly services: ConsoleServices;
  readonly limits: RecordLimits;
  readonly facts: UserFacts;
  readonly user: HttpUser;
  /** A Kafka client that acts as the user. */
  readonly kafka: KafkaClient;
}

export interface NewRecord {
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly partition: number | undefined;
  readonly headers?: readonly RecordHeader[];
  readonly timestamp?: bigint | undefined;
}

export interface Stored {
  readonly partition: number;
  readonly offset: number;
  readonly timestampMs: number;
}

/**
 * The maximum number of records in one REST Proxy request that is not streamed. It is higher than the limit of Weir's own HTTP API, because
 * Confluent's REST Proxy has no such limit.
 */
export const MAX_BODY_RECORDS = 100_000;
/** The estimated memory of the JavaScript objects for one record and its delivery report. */
const BYTES_OF_A_RECORD = 400;

/**
 * Counts the JavaScript objects of a request's records against the memory limit, because small records take far more memory than their JSON
 * text. Those of the first MAX_RECORDS records are not counted. Each record's delivery report repeats some names, and `reportBytes` is their size.
 */
export function chargeRecords(call: ProxyCall, count: number, reportBytes = 0): void {
  call.user.memory.addBody(Math.max(0, count - MAX_RECORDS) * BYTES_OF_A_RECORD + count * reportBytes);
}

/**
 * Await this before a synchronous loop over all `count` records of a request. If there are many, the request waits in a queue, so that the
 * event loop can run between such loops.
 */
export const waitBeforeRecords = ({ services }: ProxyCall, count: number) => waitBeforeStep(services.clock, count * BYTES_OF_A_RECORD);

const NOT_SENT = new ProxyError(ProxyCodes.RETRIABLE, "the record was not sent, because an earlier record of its partition has failed");

/**
 * Returns the metadata of the topic to produce to. A missing topic is created if `auto.create.topics.enable` and the ACLs allow that, as
 * for a Kafka producer.
 */
export function openTopic({ kafka, facts, user }: ProxyCall, name: string): Promise<TopicInfo> {
  return facts.recall(user, `topic ${name}`, async () => (await kafka.retrying(() => kafka.topics([name], true)))[0]!);
}

export function findPartitionError({ name, partitions }: TopicInfo, partition: number | undefined): ProxyError | undefined {
  if (partition === undefined || partition < partitions.length) return undefined;
  return new ProxyError(ProxyCodes.PARTITION_NOT_FOUND, describeMissingPartition(name, partitions.length, partition));
}

/**
 * Produces the records, whose partitions the caller has checked. Keys always follow Java's partitioner, because Confluent's REST Proxy is a
 * Java producer.
 */
export async function writeRecords(call: ProxyCall, topic: TopicInfo, records: readonly NewRecord[]): Promise<(Stored | ProxyError)[]> {
  const { services, limits, kafka, user } = call;
  await waitBeforeRecords(call, records.length);
  const count = topic.partitions.length;
  const anyPartition = services.random.nextInt(count);
  const nowMs = BigInt(services.clock.latestWallMs());
  const placed = records.map(({ key, value, partition, headers = [], timestamp = nowMs }, index) => ({
    index,
    partition: partition ?? (key === null ? anyPartition : partitionOfKey(key, count)),
    key,
    value,
    headers,
    timestamp,
  }));
  const writer = new RecordWriter({
    services,
    limits,
    kafka,
    principal: user.principal,
    topic,
    sequence: undefined,
    skipsRejected: true,
  });
  await writer.write(placed);
  await waitBeforeRecords(call, records.length);
  const errors = new Map([...new Set(writer.failures.values())].map((failure) => [failure, toProxyError(failure, services)]));
  return placed.map(({ index, partition, timestamp }) => {
    const [{ offset }, failure] = [writer.outcomes[index]!, writer.failures.get(index)];
    if (offset === undefined) return failure === undefined ? NOT_SENT : errors.get(failure)!;
    return { partition, offset: Number(offset), timestampMs: Number(writer.logAppendTimes.get(index) ?? timestamp) };
  });
}
