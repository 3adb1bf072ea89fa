/** The share session (KIP-932) of one share group member at one leader: ShareFetch and ShareAcknowledge. */
import { Trouble } from "../base/trouble.ts";
import type { BlockCodecs } from "../protocol/compression.ts";
import { ErrorCodes } from "../protocol/error-codes.ts";
import { type AcknowledgementBatch, newShareAcknowledgeRequest, shareAcknowledgeApi } from "../protocol/messages/share-acknowledge.ts";
import { type AcquiredRecords, newShareFetchRequest, type PartitionData, shareFetchApi } from "../protocol/messages/share-fetch.ts";
import { CLOSING_EPOCH, nextSessionEpoch, OPENING_EPOCH } from "../protocol/session-epoch.ts";
import type { ClientConnection } from "./client-connection.ts";
import { expectNone, kafkaTrouble } from "./client-troubles.ts";
import { type ConsumedRecord, decodeRecords, describeDamage, MAX_FETCH_BYTES } from "./consumer.ts";
import type { TopicInfo } from "./kafka-client.ts";

/** The acknowledge types, with Kafka's numeric ids. */
export const AcknowledgeType = { accept: 1, release: 2, reject: 3 } as const;
export type AcknowledgeType = (typeof AcknowledgeType)[keyof typeof AcknowledgeType];
/** The acknowledge type of an acquired offset that has no record. Log compaction has removed it, or it is a transaction marker. */
const GAP = 0;

const RECORD_LIMIT_MODE = 1;
const MODES_FROM_VERSION = 2;

export interface DeliveredRecord extends ConsumedRecord {
  /** How often the record has been delivered to the share group, including this time. It is 1 for the first delivery. */
  readonly deliveryCount: number;
}

/** The records that one ShareFetch request has acquired in one partition. */
export interface Acquired {
  readonly partition: number;
  readonly ranges: readonly AcquiredRecords[];
  readonly records: readonly DeliveredRecord[];
}

/** Returns the records that this member has acquired. The response has whole batches, which can also hold records of other members. */
export function findAcquired({ partitionIndex: partition, records, acquiredRecords }: PartitionData, blocks: BlockCodecs): Acquired {
  const ranges = acquiredRecords.toSorted((left, right) => Number(left.firstOffset - right.firstOffset));
  const decoded = decodeRecords(records instanceof Uint8Array ? records : new Uint8Array(), blocks);
  // An acquired offset without a record is acknowledged as a gap, so nothing of a response with a damaged batch may be delivered.
  if (decoded.damage !== undefined) throw describeDamage(decoded.damage, `partition ${partition}`);
  const delivered = decoded.records.flatMap((record) => {
    const range = ranges.find(({ firstOffset, lastOffset }) => firstOffset <= record.offset && record.offset <= lastOffset);
    return range === undefined ? [] : [{ ...record, partition, deliveryCount: range.deliveryCount }];
  });
  return { partition, ranges, records: delivered };
}

/** Builds the acknowledgements for all acquired offsets. Consecutive offsets with the same type share one acknowledgement batch. */
export function planAcknowledgements(
  { ranges, records }: Acquired,
  typeOf: (record: DeliveredRecord) => AcknowledgeType,
): AcknowledgementBatch[] {
  const batches: AcknowledgementBatch[] = [];
  const add = (firstOffset: bigint, lastOffset: bigint, type: number): void => {
    const last = batches.at(-1);
    if (last?.acknowledgeTypes[0] === type && last.lastOffset + 1n === firstOffset) last.lastOffset = lastOffset;
    else if (firstOffset <= lastOffset) batches.push({ firstOffset, lastOffset, acknowledgeTypes: [type] });
  };
  for (const { firstOffset, lastOffset } of ranges) {
    let next = firstOffset;
    for (const record of records.filter(({ offset }) => firstOffset <= offset && offset <= lastOffset)) {
      add(next, record.offset - 1n, GAP);
      add(record.offset, record.offset, typeOf(record));
      next = record.offset + 1n;
    }
    add(next, lastOffset, GAP);
  }
  return batches;
}

export class ShareSession {
  readonly connection: ClientConnection;
  readonly topic: TopicInfo;
  readonly #member: { readonly groupId: string; readonly memberId: string };
  readonly #blocks: BlockCodecs;
  #epoch = OPENING_EPOCH;
  #partitions: readonly number[] = [];
  #held: Acquired[] = [];

  constructor(
    connection: ClientConnection,
    member: { readonly groupId: string; readonly memberId: string },
    topic: TopicInfo,
    blocks: BlockCodecs,
  ) {
    this.connection = connection;
    this.#member = member;
    this.topic = topic;
    this.#blocks = blocks;
  }

  /**
   * Sends one ShareFetch request, and returns the acquired records. `troubles` has the errors of individual partitions. It rejects with a
   * Trouble if the whole request fails.
   */
  async fetch(
    partitions: readonly number[],
    maxWaitMs: number,
    maxRecords: number,
  ): Promise<{ records: DeliveredRecord[]; troubles: Trouble[] }> {
    const { topicId, name } = this.topic;
    const forgotten = this.#epoch === OPENING_EPOCH ? [] : this.#partitions.filter((partition) => !partitions.includes(partition));
    const request = (version: number) =>
      newShareFetchRequest({
        ...this.#member,
        shareSessionEpoch: this.#epoch,
        maxWaitMs,
        minBytes: 1,
        maxBytes: MAX_FETCH_BYTES,
        maxRecords,
        batchSize: maxRecords,
        shareAcquireMode: version >= MODES_FROM_VERSION ? RECORD_LIMIT_MODE : 0,
        topics: [{ topicId, partitions: partitions.map((partitionIndex) => ({ partitionIndex, acknowledgementBatches: [] })) }],
        forgottenTopicsData: forgotten.length === 0 ? [] : [{ topicId, partitions: forgotten }],
      });
    const answer = await this.connection.request(shareFetchApi, request, {}, maxWaitMs);
    this.#advance(answer.errorCode, `fetch of ${name}`, answer.errorMessage);
    this.#partitions = partitions;
    const answered = answer.responses.flatMap((topic) => topic.partitions);
    const acquired = answered.filter((each) => each.acquiredRecords.length > 0).map((each) => findAcquired(each, this.#blocks));
    this.#held.push(...acquired);
    return { records: acquired.flatMap(({ records }) => records), troubles: this.#listTroubles(answered) };
  }

  async acknowledge(typeOf: (record: DeliveredRecord) => AcknowledgeType): Promise<readonly Trouble[]> {
    const held = Map.groupBy(this.#held.splice(0), ({ partition }) => partition);
    if (held.size === 0) return [];
    const partitions = [...held].map(([partitionIndex, fetches]) => ({
      partitionIndex,
      acknowledgementBatches: fetches
        .flatMap((each) => planAcknowledgements(each, typeOf))
        .sort((left, right) => Number(left.firstOffset - right.firstOffset)),
    }));
    const topics = [{ topicId: this.topic.topicId, partitions }];
    try {
      const answer = await this.connection.request(
        shareAcknowledgeApi,
        newShareAcknowledgeRequest({ ...this.#member, shareSessionEpoch: this.#epoch, topics }),
      );
      this.#advance(answer.errorCode, `topic ${this.topic.name}`, answer.errorMessage);
      return this.#listTroubles(answer.responses.flatMap((topic) => topic.partitions));
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      return [error];
    }
  }

  async close(): Promise<void> {
    if (this.#epoch === OPENING_EPOCH) return;
    await this.connection.request(shareAcknowledgeApi, newShareAcknowledgeRequest({ ...this.#member, shareSessionEpoch: CLOSING_EPOCH }));
  }

  /**
   * Advances the share session's epoch after a response, and throws if the response has an error code. After an error, the epoch that the
   * broker expects is unknown, so the next fetch opens a new session.
   */
  #advance(errorCode: number, subject: string, said: string | null): void {
    this.#epoch = errorCode === ErrorCodes.NONE ? nextSessionEpoch(this.#epoch) : OPENING_EPOCH;
    expectNone(errorCode, subject, said);
  }

  #listTroubles(partitions: readonly Pick<PartitionData, "partitionIndex" | "errorCode" | "errorMessage">[]): Trouble[] {
    return partitions
      .filter(({ errorCode }) => errorCode !== ErrorCodes.NONE)
      .map(({ partitionIndex, errorCode, errorMessage }) => kafkaTrouble(errorCode, `${this.topic.name}-${partitionIndex}`, errorMessage));
  }
}
