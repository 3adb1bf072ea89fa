/**
 * A producer with one batch in flight for each partition. Batches of different partitions share their requests (`leader-requests.ts`). With
 * acks=all it is idempotent by default (KIP-98). A batch then keeps its sequence number through every retry, so a lost response causes no
 * duplicate.
 */

import { groupBySize } from "../base/collections/lists.ts";
import type { Crc32c } from "../base/crc32c.ts";
import { Trouble } from "../base/trouble.ts";
import { type BlockCodecs, compress } from "../protocol/compression.ts";
import { ErrorCodes } from "../protocol/error-codes.ts";
import { initProducerIdApi, newInitProducerIdRequest } from "../protocol/messages/init-producer-id.ts";
import { type BatchOptions, buildBatch, type RecordInput } from "../protocol/records.ts";
import { denialTrouble, expectNone, expectSuccess } from "./client-troubles.ts";
import type { KafkaClient } from "./kafka-client.ts";
import { LeaderRequests, type LeaderRequestsOptions } from "./leader-requests.ts";
import { writing } from "./plain-errors.ts";

export interface ProducerOptions extends LeaderRequestsOptions {
  /** Whether batches carry a producer id and sequence numbers. Set it only with acks=-1. */
  readonly isIdempotent: boolean;
  /** Kafka's codec number, 0 for none. */
  readonly codec: number;
  readonly blocks: BlockCodecs;
  readonly crc32c: Crc32c;
}

export interface ProducerIdentity {
  readonly producerId: bigint;
  readonly producerEpoch: number;
}

/** The maximum batch size. It is well under Kafka's default max.message.bytes of 1,048,588. */
const MAX_BATCH_BYTES = 512 * 1024;
const RECORD_OVERHEAD_BYTES = 32;
const SEQUENCE_MASK = 0x7fffffff;

export const isTooLarge = (error: unknown): boolean => error instanceof Trouble && error.code === "message-too-large";

/** A sequence number wraps around to 0 after 2^31 - 1. */
export const advanceSequence = (sequence: number, count: number): number => (sequence + count) & SEQUENCE_MASK;

export class Producer {
  readonly #options: ProducerOptions;
  readonly #requests: LeaderRequests;
  readonly #sequences = new Map<number, number>();
  #initialising: Promise<ProducerIdentity> | undefined;
  #identity: ProducerIdentity | undefined;

  constructor(options: ProducerOptions) {
    this.#options = options;
    this.#requests = new LeaderRequests(options);
  }

  /** Resolves when all records are acknowledged as `acks` requires. If it rejects with a Trouble, some records may have been written. */
  async send(partition: number, records: readonly RecordInput[]): Promise<void> {
    if (this.#options.isIdempotent) {
      // Concurrent sends must use the same producer id, because sequence numbers are counted per producer id.
      this.#initialising ??= this.#options.client.retrying(() => requestProducerId(this.#options.client));
      this.#identity = await this.#initialising;
    }
    for (const group of splitBySize(records)) {
      const sequence = this.#sequences.get(partition) ?? 0;
      const batch = this.#makeBatch(partition, group);
      try {
        await this.#options.client.retrying(() => this.#sendBatch(partition, batch));
      } catch (error) {
        // After MESSAGE_TOO_LARGE, the partition's sequence number is reset to that of the rejected batch. The caller may resend its
        // records in smaller batches, which must continue from there.
        if (isTooLarge(error)) this.#sequences.set(partition, sequence);
        throw error;
      }
    }
  }

  #makeBatch(partition: number, records: readonly RecordInput[]): Uint8Array {
    const { codec, blocks, crc32c } = this.#options;
    const sequence = this.#sequences.get(partition) ?? 0;
    const options: BatchOptions = {
      records,
      ...(codec === 0 ? {} : { codec: { id: codec, compress: (payload: Uint8Array) => compress(codec, payload, blocks) } }),
      ...(this.#identity === undefined ? {} : { ...this.#identity, baseSequence: sequence }),
    };
    this.#sequences.set(partition, advanceSequence(sequence, records.length));
    return buildBatch(options, crc32c);
  }

  async #sendBatch(partition: number, bytes: Uint8Array): Promise<void> {
    const result = await this.#requests.send(partition, bytes);
    if (result instanceof Trouble) throw result;
    // DUPLICATE_SEQUENCE_NUMBER counts as success. An earlier attempt has written this batch, and only its response was lost.
    if (result !== undefined && result.errorCode !== ErrorCodes.DUPLICATE_SEQUENCE_NUMBER)
      expectSuccess(result, writing(this.#options.topic, partition));
  }
}

export async function requestProducerId(client: KafkaClient): Promise<ProducerIdentity> {
  const request = newInitProducerIdRequest({ transactionalId: null, transactionTimeoutMs: 60_000 });
  const answer = await (await client.any()).request(initProducerIdApi, request, { max: 5 });
  // Kafka denies InitProducerId with CLUSTER_AUTHORIZATION_FAILED, but the client needs no permission on the cluster. WRITE on any topic is
  // enough, so the error message asks for that.
  if (answer.errorCode === ErrorCodes.CLUSTER_AUTHORIZATION_FAILED) {
    const facts = { code: "cluster-authorization-failed", message: "you may not write to any topic", retryable: false };
    throw denialTrouble(facts, { grant: "WRITE on the topic, which the role producer includes", area: "topic" });
  }
  expectNone(answer.errorCode, "no producer id was assigned");
  return { producerId: answer.producerId, producerEpoch: answer.producerEpoch };
}

export function estimateBytes(record: Omit<RecordInput, "timestamp">): number {
  let bytes = (record.key?.length ?? 0) + (record.value?.length ?? 0) + RECORD_OVERHEAD_BYTES;
  for (const { key, value } of record.headers ?? []) bytes += key.length + (value?.length ?? 0);
  return bytes;
}

/**
 * Splits records into groups that each fit into a batch of `MAX_BATCH_BYTES`. A larger record gets a batch of its own, and the broker
 * decides whether that is too large.
 */
export function splitBySize<Input extends RecordInput>(records: readonly Input[]): Generator<readonly Input[]> {
  return groupBySize(records, MAX_BATCH_BYTES, estimateBytes);
}
