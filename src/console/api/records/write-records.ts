/**
 * Produces the records of one HTTP request, and reports for each whether it is durable.
 *
 * The broker does not allocate a producer id for each request, because those ids would fill each partition's producer state. So the write
 * is idempotent only if the caller supplies a producer id. Without one, a batch is resent only if it was certainly not appended. After a
 * failure, the later records for that partition are not sent.
 */

import { groupBySize } from "../../../base/collections/lists.ts";
import { TimeSlices } from "../../../base/time-slices.ts";
import { Trouble } from "../../../base/trouble.ts";
import { expectNone, kafkaTrouble } from "../../../client/client-troubles.ts";
import type { KafkaClient, TopicInfo } from "../../../client/kafka-client.ts";
import { LeaderRequests, REQUEST_BYTES } from "../../../client/leader-requests.ts";
import { writing } from "../../../client/plain-errors.ts";
import { splitBySize } from "../../../client/producer.ts";
import { ErrorCodes } from "../../../protocol/error-codes.ts";
import { buildBatch, type RecordInput } from "../../../protocol/records.ts";
import type { ConsoleServices } from "../../console-services.ts";
import type { ApiProblem } from "../problems.ts";
import type { RecordOutcome } from "./produce-schemas.ts";
import { type RecordLimits, throttled } from "./record-limits.ts";

/**
 * The `timeoutMs` of a Produce request. It is shorter than the Kafka client's own request deadline, so that the client receives the
 * broker's response even after a timeout.
 */
const TIMEOUT_MS = 10_000;
const MAX_THROTTLE_WAIT_MS = 2000;
/**
 * The maximum number of times that a rejected batch is resent without the records that the leader has named as invalid. The leader may name
 * only the first of thousands of invalid records each time.
 */
const MAX_RESENDS = 16;

export interface PlacedRecord extends RecordInput {
  /** The record's index in the request. */
  readonly index: number;
  readonly partition: number;
}

export interface Sequence {
  readonly producerId: bigint;
  readonly producerEpoch: number;
  readonly baseSequence: number;
}

export interface WriteOrder {
  readonly services: ConsoleServices;
  readonly limits: RecordLimits;
  readonly kafka: KafkaClient;
  readonly principal: string;
  readonly topic: TopicInfo;
  /** The caller's producer id and sequence number. If they are set, all records belong to one partition and form one batch. */
  readonly sequence: Sequence | undefined;
  /** If true, a record that is too large or invalid fails alone. The other records of its partition are still written. */
  readonly skipsRejected?: boolean;
}

interface Attempts {
  mayBeStored: boolean;
  /** The records that the leader has named as invalid, by their index in the batch. */
  readonly invalid: Map<number, Trouble>;
}

export class RecordWriter {
  readonly outcomes: RecordOutcome[] = [];
  /** The first failure. */
  failure: Trouble | ApiProblem | undefined;
  /** The errors by record index. A record that was never sent has no entry. */
  readonly failures = new Map<number, Trouble | ApiProblem>();
  /** The timestamps by record index, if the topic uses LogAppendTime. */
  readonly logAppendTimes = new Map<number, bigint>();
  readonly #order: WriteOrder;
  readonly #slices: TimeSlices;
  readonly #requests: LeaderRequests;

  constructor(order: WriteOrder) {
    this.#order = order;
    this.#slices = new TimeSlices(order.services.clock, "an import");
    const { kafka: client, topic: known, limits, principal } = order;
    const onThrottle = (throttleMs: number): void => limits.noteThrottle(principal, throttleMs);
    this.#requests = new LeaderRequests({ client, topic: known.name, known, acks: -1, timeoutMs: TIMEOUT_MS, onThrottle });
  }

  async write(records: readonly PlacedRecord[]): Promise<void> {
    for (const { index, partition } of records) this.outcomes[index] = { status: "not-stored", partition, code: "not-sent" };
    // The first batches of all partitions are built before one is sent, so that they share a request and a write of the WAL.
    const writes: { readonly bytes: number; run(): Promise<boolean> }[] = [];
    for (const group of Map.groupBy(records, ({ partition }) => partition).values()) {
      if (this.#slices.isOver) await this.#slices.next();
      const [first = [], ...rest] = this.#order.sequence === undefined ? splitBySize(group) : [group];
      const batch = this.#build(first);
      writes.push({ bytes: batch.length, run: async () => (await this.#writeBatch(first, 0, batch)) && this.#writeInOrder(rest) });
    }
    // A quota pauses the connection after the first request that exceeds it. Requests behind that one would time out, and end as "unknown".
    const { services, limits, principal } = this.#order;
    const isLimited = limits.limitsWrites(services.metadata.image, principal);
    for (const together of groupBySize(writes, isLimited ? REQUEST_BYTES : Number.POSITIVE_INFINITY, ({ bytes }) => bytes))
      await Promise.all(together.map(({ run }) => run()));
  }

  #build(records: readonly PlacedRecord[]): Uint8Array {
    return buildBatch({ records, ...this.#order.sequence }, this.#order.services.crc32c);
  }

  async #writeInOrder(batches: Iterable<readonly PlacedRecord[]>): Promise<boolean> {
    for (const batch of batches) if (!(await this.#writeBatch(batch))) return false;
    return true;
  }

  async #writeBatch(records: readonly PlacedRecord[], resends = 0, built?: Uint8Array): Promise<boolean> {
    const { services, limits, kafka, principal, sequence } = this.#order;
    const throttleMs = limits.getThrottleMs(principal);
    if (throttleMs > MAX_THROTTLE_WAIT_MS) return this.#fail(records, "not-stored", throttled(throttleMs));
    if (throttleMs > 0) await services.clock.sleep(throttleMs);
    if (built === undefined && this.#slices.isOver) await this.#slices.next();
    const { partition } = records[0]!;
    const batch = built ?? this.#build(records);
    const attempts: Attempts = { mayBeStored: false, invalid: new Map() };
    try {
      const { baseOffset, logAppendTimeMs } = await kafka.retrying(() => this.#send(partition, batch, attempts));
      for (const [at, { index }] of records.entries())
        this.outcomes[index] = { status: "stored", partition, offset: `${baseOffset + BigInt(at)}` };
      if (logAppendTimeMs >= 0n) for (const { index } of records) this.logAppendTimes.set(index, logAppendTimeMs);
      return true;
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      const others = records.filter((_, at) => !attempts.invalid.has(at));
      if (this.#order.skipsRejected === true && others.length < records.length) {
        for (const [at, failure] of attempts.invalid) this.#fail(records.slice(at, at + 1), "not-stored", failure);
        return others.length === 0 || (resends < MAX_RESENDS && this.#writeBatch(others, resends + 1));
      }
      const isTooLarge = error.code === "message-too-large";
      if (!isTooLarge || records.length === 1 || sequence !== undefined) {
        this.#fail(records, attempts.mayBeStored ? "unknown" : "not-stored", error);
        return isTooLarge && this.#order.skipsRejected === true;
      }
      const half = records.length >> 1;
      return this.#writeInOrder([records.slice(0, half), records.slice(half)]);
    }
  }

  async #send(partition: number, batch: Uint8Array, attempts: Attempts) {
    const { topic, sequence } = this.#order;
    const { name } = topic;
    const result = await this.#requests.send(partition, batch);
    if (result === undefined || result instanceof Trouble || result.errorCode === ErrorCodes.REQUEST_TIMED_OUT) {
      attempts.mayBeStored = true;
      const message = `the leader of ${name}-${partition} did not confirm the records, and may have stored them`;
      throw new Trouble({ code: "outcome-unknown", message, retryable: sequence !== undefined });
    }
    const task = writing(name, partition);
    for (const { batchIndex, batchIndexErrorMessage } of result.recordErrors)
      attempts.invalid.set(batchIndex, kafkaTrouble(result.errorCode, task, batchIndexErrorMessage));
    expectNone(result.errorCode, task, result.errorMessage);
    return result;
  }

  #fail(records: readonly PlacedRecord[], status: "not-stored" | "unknown", failure: Trouble | ApiProblem): false {
    this.failure ??= failure;
    for (const { index, partition } of records) {
      this.outcomes[index] = { status, partition, code: failure.code };
      this.failures.set(index, failure);
    }
    return false;
  }
}
