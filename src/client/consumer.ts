/**
 * A consumer of assigned partitions, with ListOffsets and Fetch. Each poll sends one Fetch to every leader. A partition's records come in
 * offset order, without control batches and without records below the requested offset.
 */

import { Trouble } from "../base/trouble.ts";
import { DecodeError } from "../protocol/codec-error.ts";
import type { BlockCodecs } from "../protocol/compression.ts";
import { decompress } from "../protocol/compression.ts";
import { ErrorCodes } from "../protocol/error-codes.ts";
import { fetchApi, newFetchPartition, newFetchRequest, newFetchTopic, type PartitionData } from "../protocol/messages/fetch.ts";
import {
  type ListOffsetsRequest,
  listOffsetsApi,
  newListOffsetsPartition,
  newListOffsetsRequest,
} from "../protocol/messages/list-offsets.ts";
import {
  BATCH_LOG_OVERHEAD,
  batchAttributes,
  batchBaseOffset,
  batchLastOffsetDelta,
  batchProducerId,
  batchSizeBytes,
  CONTROL_BIT,
  TRANSACTIONAL_BIT,
} from "../protocol/record-batch.ts";
import { type DecodedRecord, iterateRecords } from "../protocol/records.ts";
import { expectNone, kafkaTrouble } from "./client-troubles.ts";
import type { KafkaClient, TopicInfo } from "./kafka-client.ts";
import { reading } from "./plain-errors.ts";

/** The special timestamps of ListOffsets. */
export const LATEST = -1n;
export const EARLIEST = -2n;

const FETCH_MAX_VERSION = 12;
export const MAX_FETCH_BYTES = 8 * 1024 * 1024;
const MAX_PARTITION_BYTES = 1024 * 1024;
/** The maximum decompressed size of a batch. Kafka's default limit for a record is far lower. */
const MAX_BATCH_CONTENT_BYTES = 256 * 1024 * 1024;

/** Groups the `wanted` partitions of a topic by the node id of their leader. Throws a retryable error if one of them has no leader. */
export function byLeader(topic: TopicInfo, wanted: (partition: number) => boolean = () => true): ReadonlyMap<number, readonly number[]> {
  const leaders = new Map<number, number[]>();
  for (const { partition, leaderId } of topic.partitions) {
    if (!wanted(partition)) continue;
    if (leaderId < 0) throw kafkaTrouble(ErrorCodes.LEADER_NOT_AVAILABLE, `partition ${topic.name}-${partition}`);
    leaders.getOrInsert(leaderId, []).push(partition);
  }
  return leaders;
}

/** One ListOffsets request to one broker. The partitions' error codes are left to the caller. */
export async function listOffsets(
  client: KafkaClient,
  nodeId: number,
  wanted: readonly { readonly topic: string; readonly partition: number; readonly leaderEpoch?: number }[],
  timestamp: bigint,
  fields: Partial<Pick<ListOffsetsRequest, "isolationLevel" | "timeoutMs">> = {},
) {
  const topics = [...Map.groupBy(wanted, ({ topic }) => topic)].map(([name, ofTopic]) => ({
    name,
    partitions: ofTopic.map(({ partition, leaderEpoch = -1 }) =>
      newListOffsetsPartition({ partitionIndex: partition, currentLeaderEpoch: leaderEpoch, timestamp }),
    ),
  }));
  const response = await (await client.broker(nodeId)).request(listOffsetsApi, newListOffsetsRequest({ replicaId: -1, topics, ...fields }));
  const rows = response.topics.flatMap(({ name, partitions }) =>
    partitions.map(({ partitionIndex, errorCode, offset }) => ({ topic: name, partition: partitionIndex, errorCode, offset })),
  );
  return { rows, throttleTimeMs: response.throttleTimeMs };
}

/**
 * Returns, for each partition, the first offset whose record is not older than `timestamp`, or -1. On failure it rejects with an
 * operational error (`Trouble`).
 */
export async function readOffsets(
  client: KafkaClient,
  topic: TopicInfo,
  timestamp: bigint,
  isCommitted = false,
): Promise<Map<number, bigint>> {
  const requests = [...byLeader(topic)].map(async ([leaderId, partitions]) => {
    const wanted = partitions.map((partition) => ({ topic: topic.name, partition }));
    const { rows } = await listOffsets(client, leaderId, wanted, timestamp, { isolationLevel: isCommitted ? 1 : 0 });
    for (const { partition, errorCode } of rows) expectNone(errorCode, `offsets of ${topic.name}-${partition}`);
    return rows.map(({ partition, offset }) => [partition, offset] as const);
  });
  return new Map((await Promise.all(requests)).flat());
}

export interface FetchAsk {
  readonly topic: string;
  readonly offsets: readonly (readonly [partition: number, offset: bigint])[];
  readonly maxWaitMs: number;
  readonly maxBytes: number;
  readonly partitionMaxBytes: number;
  /** Whether the isolation level is read_committed. */
  readonly isCommitted: boolean;
}

export interface Fetched {
  readonly partitions: readonly PartitionData[];
  readonly throttleTimeMs: number;
}

/** One Fetch without a session. The partitions' error codes are left to the caller. */
export async function fetchFrom(client: KafkaClient, nodeId: number, ask: FetchAsk): Promise<Fetched> {
  const { topic, maxWaitMs, maxBytes, partitionMaxBytes } = ask;
  const partitions = ask.offsets.map(([partition, fetchOffset]) => newFetchPartition({ partition, fetchOffset, partitionMaxBytes }));
  const request = newFetchRequest({
    replicaId: -1,
    maxWaitMs,
    minBytes: 1,
    maxBytes,
    isolationLevel: ask.isCommitted ? 1 : 0,
    sessionEpoch: -1,
    topics: [newFetchTopic({ topic, partitions })],
  });
  const answer = await (await client.broker(nodeId)).request(fetchApi, request, { max: FETCH_MAX_VERSION }, maxWaitMs);
  expectNone(answer.errorCode, `fetch of ${topic}`);
  return { partitions: answer.responses[0]?.partitions ?? [], throttleTimeMs: answer.throttleTimeMs };
}

export interface FetchedBatch {
  readonly bytes: Uint8Array;
  readonly baseOffset: bigint;
  readonly nextOffset: bigint;
  /** Whether it is a control batch, or belongs to a transaction that the response lists as aborted. */
  readonly isHidden: boolean;
}

/** Splits one partition of a Fetch response into its complete batches, without decompressing them. */
export function listBatches({ records, abortedTransactions }: Pick<PartitionData, "records" | "abortedTransactions">): FetchedBatch[] {
  if (!(records instanceof Uint8Array)) return [];
  const ahead = (abortedTransactions ?? []).toSorted((left, right) => Number(right.firstOffset - left.firstOffset));
  const aborting = new Set<bigint>();
  const batches: FetchedBatch[] = [];
  for (let at = 0; records.length - at > BATCH_LOG_OVERHEAD && at + batchSizeBytes(records, at) <= records.length;) {
    const bytes = records.subarray(at, at + batchSizeBytes(records, at));
    const baseOffset = batchBaseOffset(bytes, 0);
    const nextOffset = baseOffset + BigInt(batchLastOffsetDelta(bytes, 0)) + 1n;
    while (ahead.length > 0 && ahead.at(-1)!.firstOffset < nextOffset) aborting.add(ahead.pop()!.producerId);
    const attributes = batchAttributes(bytes, 0);
    const isControl = (attributes & CONTROL_BIT) !== 0;
    // A producer has one transaction at a time, so its next control batch is the marker that ends the aborted transaction. Its later
    // batches are visible again.
    if (isControl) aborting.delete(batchProducerId(bytes, 0));
    const isAborted = (attributes & TRANSACTIONAL_BIT) !== 0 && aborting.has(batchProducerId(bytes, 0));
    batches.push({ bytes, baseOffset, nextOffset, isHidden: isControl || isAborted });
    at += bytes.length;
  }
  return batches;
}

export interface ConsumedRecord extends DecodedRecord {
  readonly partition: number;
}

export class Consumer {
  readonly #client: KafkaClient;
  readonly #blocks: BlockCodecs;
  readonly #isCommitted: boolean;
  readonly #heldAt = new Map<number, bigint>();
  #topic: TopicInfo;
  /** Maps each partition to the next offset to fetch. */
  readonly #positions: Map<number, bigint>;
  /** The preferred read replica of each partition (KIP-392). After a failure, fetches go to the leaders again. */
  readonly #replicas = new Map<number, number>();
  /** The partitions whose position stands for the oldest record, because nothing was read there yet (`followStarts`). */
  #atStart = new Set<number>();

  /** `isCommitted` selects the isolation level read_committed. */
  constructor(client: KafkaClient, topic: TopicInfo, positions: ReadonlyMap<number, bigint>, blocks: BlockCodecs, isCommitted = false) {
    this.#isCommitted = isCommitted;
    this.#client = client;
    this.#topic = topic;
    this.#positions = new Map(positions);
    this.#blocks = blocks;
  }

  get positions(): ReadonlyMap<number, bigint> {
    return this.#positions;
  }

  /** With read_committed, maps each partition that is blocked by an open transaction to that transaction's first offset. */
  get heldAt(): ReadonlyMap<number, bigint> {
    return this.#heldAt;
  }

  /**
   * Says that the positions are the partitions' start offsets. If retention moves a start before the first Fetch, the consumer begins at
   * the new one. Later it still fails, because it would skip records.
   */
  followStarts(): void {
    this.#atStart = new Set(this.#positions.keys());
  }

  /** Stops reading the partition. */
  drop(partition: number): void {
    this.#heldAt.delete(partition);
    this.#positions.delete(partition);
  }

  /**
   * Fetches once and advances the positions. The result is empty if nothing arrived within `maxWaitMs`. Rejects with an operational error
   * (`Trouble`) when the retries are exhausted.
   */
  async poll(maxWaitMs: number, partitionMaxBytes = MAX_PARTITION_BYTES): Promise<readonly ConsumedRecord[]> {
    let isFirst = true;
    return this.#client.retrying(async () => {
      if (!isFirst) {
        this.#replicas.clear();
        this.#topic = (await this.#client.topics([this.#topic.name]))[0] ?? this.#topic;
      }
      isFirst = false;
      const sources = this.#topic.partitions.map((each) => ({ ...each, leaderId: this.#replicas.get(each.partition) ?? each.leaderId }));
      const leaders = byLeader({ ...this.#topic, partitions: sources }, (partition) => this.#positions.has(partition));
      const answers = await Promise.all(
        [...leaders].map(([leaderId, partitions]) => this.#fetch(leaderId, partitions, maxWaitMs, partitionMaxBytes)),
      );
      const data = answers.flat();
      if (await this.#tryMoveStarts(data)) return [];
      for (const { partitionIndex, errorCode } of data) expectNone(errorCode, reading(this.#topic.name, partitionIndex));
      for (const { partitionIndex, preferredReadReplica } of data)
        if (preferredReadReplica >= 0) this.#replicas.set(partitionIndex, preferredReadReplica);
      return data.flatMap((each) => this.#takeRecords(each));
    });
  }

  async #tryMoveStarts(data: readonly PartitionData[]): Promise<boolean> {
    const missed = data.filter((each) => each.errorCode === ErrorCodes.OFFSET_OUT_OF_RANGE && this.#atStart.has(each.partitionIndex));
    if (missed.length === 0) return false;
    const starts = await readOffsets(this.#client, this.#topic, EARLIEST);
    const moved = missed.map(({ partitionIndex }) => partitionIndex).filter((each) => starts.get(each)! > this.#positions.get(each)!);
    for (const partition of moved) this.#positions.set(partition, starts.get(partition)!);
    return moved.length > 0;
  }

  async #fetch(
    leaderId: number,
    partitions: readonly number[],
    maxWaitMs: number,
    partitionMaxBytes: number,
  ): Promise<readonly PartitionData[]> {
    const offsets = partitions.map((partition) => [partition, this.#positions.get(partition) ?? 0n] as const);
    const ask = {
      topic: this.#topic.name,
      offsets,
      maxWaitMs,
      maxBytes: MAX_FETCH_BYTES,
      partitionMaxBytes,
      isCommitted: this.#isCommitted,
    };
    return (await fetchFrom(this.#client, leaderId, ask)).partitions;
  }

  #takeRecords(data: PartitionData): readonly ConsumedRecord[] {
    const { partitionIndex: partition, records: bytes, lastStableOffset, highWatermark } = data;
    const position = this.#positions.get(partition) ?? 0n;
    const aborted = this.#isCommitted ? data.abortedTransactions : null;
    const { records, next, damage } = decodeRecords(bytes instanceof Uint8Array ? bytes : new Uint8Array(), this.#blocks, aborted);
    // The records before a damaged batch are delivered first. The next poll then begins with that batch.
    if (damage !== undefined && next <= position) throw describeDamage(damage, `partition ${partition} of ${this.#topic.name}`);
    const reached = next > position ? next : position;
    this.#positions.set(partition, reached);
    this.#atStart.delete(partition);
    const isHeld = this.#isCommitted && lastStableOffset >= 0n && reached >= lastStableOffset && lastStableOffset < highWatermark;
    if (isHeld) this.#heldAt.set(partition, lastStableOffset);
    else this.#heldAt.delete(partition);
    return records.filter(({ offset }) => offset >= position).map((record) => ({ ...record, partition }));
  }
}

/** A batch that cannot be decoded. */
export interface BatchDamage {
  readonly batch: FetchedBatch;
  readonly cause: DecodeError;
}

/** `place` names the partition. */
export function describeDamage({ batch, cause }: BatchDamage, place: string): Trouble {
  return new Trouble({
    code: "batch-damaged",
    message: `the batch at offset ${batch.baseOffset} in ${place} cannot be decoded: ${cause.message}`,
    remedy: `Read that partition from offset ${batch.nextOffset} to skip the batch.`,
    retryable: false,
    cause,
  });
}

/**
 * Decodes the records, except those of control batches. A fetch may end within a batch, which the next fetch then returns whole. Decoding
 * also ends before a batch that cannot be decoded, which `damage` then names. `next` is the offset after the last decoded batch, or 0.
 */
export function decodeRecords(
  bytes: Uint8Array,
  blocks: BlockCodecs,
  abortedTransactions: PartitionData["abortedTransactions"] = null,
): { readonly records: DecodedRecord[]; readonly next: bigint; readonly damage: BatchDamage | undefined } {
  const expand = (codec: number, payload: Uint8Array) => decompress(codec, payload, MAX_BATCH_CONTENT_BYTES, blocks);
  const decoded: DecodedRecord[][] = [];
  let next = 0n;
  for (const batch of listBatches({ records: bytes, abortedTransactions })) {
    try {
      if (!batch.isHidden) decoded.push([...iterateRecords(batch.bytes, 0, expand)]);
    } catch (cause) {
      if (!(cause instanceof DecodeError)) throw cause;
      return { records: decoded.flat(), next, damage: { batch, cause } };
    }
    next = batch.nextOffset;
  }
  return { records: decoded.flat(), next, damage: undefined };
}
