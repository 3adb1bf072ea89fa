/**
 * A link's short requests to its source cluster, such as ListOffsets. They use their own connections, so that none waits behind a long
 * Fetch.
 */

import type { Clock } from "../../base/clock.ts";
import { GAP_STEP } from "../../base/collections/offset-gaps.ts";
import { Trouble } from "../../base/trouble.ts";
import { readGaps } from "../../client/admin/topics/read-gaps.ts";
import { kafkaTrouble } from "../../client/client-troubles.ts";
import { fetchFrom, listOffsets } from "../../client/consumer.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { newOffsetForLeaderEpochRequest, offsetForLeaderEpochApi } from "../../protocol/messages/offset-for-leader-epoch.ts";
import { ZERO_UUID } from "../../protocol/reader.ts";
import type { CopiedPartition } from "./copied-partition.ts";
import { invalidAnswer, toOffset } from "./copy-context.ts";
import { MISSING_AT_SOURCE } from "./stops.ts";

/** The result of a request to the source cluster for each requested partition: either a value, or that partition's error. */
export type Answers<Value> = Map<CopiedPartition, Value | Trouble>;

export interface SourceLeader {
  readonly nodeId: number;
  readonly epoch: number;
  /** The topic id is null if the source has no topic ids. */
  readonly topicId: string | null;
}

/** The longest `throttleTimeMs` from the source cluster that is honoured. A longer one is taken for a fault of the source, and capped. */
export const MAX_THROTTLE_MS = 300_000;
/**
 * The limits of a single extra Fetch that inspects some batches of the source. `maxWaitMs` is not 0, because the source may have to load
 * the records from an object store first.
 */
const SMALL_FETCH = { maxWaitMs: 500, maxBytes: 256 * 1024, partitionMaxBytes: 256 * 1024, isCommitted: false };

export function sourceTrouble(errorCode: number, copy: CopiedPartition): Trouble {
  if (errorCode !== ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION && errorCode !== ErrorCodes.UNKNOWN_TOPIC_ID) {
    return kafkaTrouble(errorCode, `${copy.name} at the source`);
  }
  const remedy = "If the topic was deleted there, the link stops its copy, and keeps it.";
  return new Trouble({ code: MISSING_AT_SOURCE, message: `the source has no partition ${copy.name}`, remedy, retryable: true });
}

/**
 * Sends Metadata, ListOffsets and similar short requests to a cluster link's source cluster. A method rejects with a `Trouble` error if its
 * whole request fails. An error of one partition is returned in the result instead.
 */
export class SourceQuestions {
  readonly #client: KafkaClient;
  readonly #clock: Clock;
  readonly #closing = new AbortController();
  #quietUntilMs = 0;

  constructor(client: KafkaClient, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
  }

  /**
   * Asks a Weir source which large ranges of offsets it has skipped, for example in a failover, and stores them in `sourceGaps`. Only
   * statistics such as the lag need them, so a failure is ignored. A new range always comes with a new leader epoch, which makes the link
   * call this again.
   */
  async noteGaps(nodeId: number, ends: ReadonlyMap<CopiedPartition, number | Trouble>): Promise<void> {
    const long = [...ends].flatMap(([copy, end]) => (typeof end === "number" && end >= GAP_STEP ? [copy] : []));
    for (const [topicId, copies] of Map.groupBy(long, ({ entry }) => entry.sourceTopicId)) {
      const partitions = copies.map(({ partition }) => ({ partition, leaderId: nodeId }));
      const gaps = await readGaps(this.#client, { topicId, partitions }, () => GAP_STEP);
      for (const copy of copies) copy.sourceGaps = gaps.get(copy.partition) ?? copy.sourceGaps;
    }
  }

  close(): void {
    this.#closing.abort(new Trouble({ code: "source-closed", message: "the connection to the source was closed", retryable: true }));
    this.#client.close();
  }

  async findLeaders(copies: readonly CopiedPartition[]): Promise<Answers<SourceLeader>> {
    const names = [...new Set(copies.map(({ topic }) => topic))];
    const answer = await this.#ask(() => this.#client.metadata(names, false, true));
    const topics = new Map(answer.topics.map((topic) => [topic.name, topic]));
    const partitions = indexRows(answer.topics.map(({ name, partitions }) => [name, partitions.map((row) => [row.partitionIndex, row])]));
    const find = (copy: CopiedPartition): SourceLeader | Trouble => {
      const [topic, row] = [topics.get(copy.topic), partitions.get(copy.name)];
      if (topic === undefined || row === undefined) return sourceTrouble(topic?.errorCode || ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, copy);
      if (row.leaderId < 0) return sourceTrouble(ErrorCodes.LEADER_NOT_AVAILABLE, copy);
      return { nodeId: row.leaderId, epoch: row.leaderEpoch, topicId: topic.topicId === ZERO_UUID ? null : topic.topicId };
    };
    return new Map(copies.map((copy) => [copy, find(copy)]));
  }

  /**
   * Sends ListOffsets to a source broker. Its end offsets are reliable after a leader change. Unlike a Fetch, ListOffsets is rejected while
   * the new leader's high watermark is below the former leader's (KIP-207).
   */
  async listOffsets(nodeId: number, copies: readonly CopiedPartition[], timestamp: bigint): Promise<Answers<number>> {
    const wanted = copies.map(({ topic, partition, leader }) => ({ topic, partition, leaderEpoch: leader.epoch }));
    const response = await this.#ask(() => listOffsets(this.#client, nodeId, wanted, timestamp, { timeoutMs: 10_000 }));
    const rows = new Map(response.rows.map((row) => [`${row.topic}-${row.partition}`, row]));
    return collect(copies, rows, ({ offset }) => toOffset(offset) ?? invalidAnswer(`the offset ${offset}`));
  }

  /** Returns where each leader epoch ends at the source, or -1 if the source does not know. */
  async findEpochEnds(nodeId: number, epochs: ReadonlyMap<CopiedPartition, number>): Promise<Answers<number>> {
    const copies = [...epochs.keys()];
    if (copies.length === 0) return new Map();
    const topics = [...Map.groupBy(copies, ({ topic }) => topic)].map(([topic, ofTopic]) => ({
      topic,
      partitions: ofTopic.map((copy) => ({
        partition: copy.partition,
        currentLeaderEpoch: copy.leader.epoch,
        leaderEpoch: epochs.get(copy)!,
      })),
    }));
    const request = newOffsetForLeaderEpochRequest({ replicaId: -1, topics });
    const answer = await this.#ask(async () => (await this.#client.broker(nodeId)).request(offsetForLeaderEpochApi, request));
    const rows = indexRows(answer.topics.map(({ topic, partitions }) => [topic, partitions.map((row) => [row.partition, row])]));
    return collect(copies, rows, ({ endOffset }) => toOffset(endOffset) ?? -1);
  }

  /** Fetches some batches from `offset` on, without validating them. */
  async fetchAt(copy: CopiedPartition, offset: number): Promise<Uint8Array> {
    const ask = { ...SMALL_FETCH, topic: copy.topic, offsets: [[copy.partition, BigInt(offset)] as const] };
    const [row] = (await this.#ask(() => fetchFrom(this.#client, copy.leader.nodeId, ask))).partitions;
    if (row !== undefined && row.errorCode !== ErrorCodes.NONE) throw sourceTrouble(row.errorCode, copy);
    return row?.records instanceof Uint8Array ? row.records : new Uint8Array(0);
  }

  async #ask<Answer extends { readonly throttleTimeMs: number }>(send: () => Promise<Answer>): Promise<Answer> {
    const { signal } = this.#closing;
    const waitMs = this.#quietUntilMs - this.#clock.monotonicMs();
    if (waitMs > 0 && !signal.aborted) await this.#clock.sleep(waitMs, signal);
    signal.throwIfAborted();
    try {
      const answer = await send();
      this.#quietUntilMs = this.#clock.monotonicMs() + Math.min(answer.throttleTimeMs, MAX_THROTTLE_MS);
      return answer;
    } finally {
      // If `close` was called during the request, the Kafka client is closed a second time, because the request may have reconnected it.
      if (signal.aborted) this.#client.close();
    }
  }
}

/** Builds a map from "TOPIC-PARTITION" to that partition's entry in a response. */
function indexRows<Row>(topics: readonly (readonly [string | null, readonly (readonly [number, Row])[]])[]): Map<string, Row> {
  return new Map(topics.flatMap(([name, rows]) => rows.map(([partition, row]) => [`${name}-${partition}`, row] as const)));
}

function collect<Row extends { readonly errorCode: number }>(
  copies: readonly CopiedPartition[],
  rows: ReadonlyMap<string, Row>,
  read: (row: Row) => number | Trouble,
): Answers<number> {
  const find = (copy: CopiedPartition): number | Trouble => {
    const row = rows.get(copy.name);
    if (row === undefined) return invalidAnswer(`nothing for ${copy.name}`);
    return row.errorCode === ErrorCodes.NONE ? read(row) : sourceTrouble(row.errorCode, copy);
  };
  return new Map(copies.map((copy) => [copy, find(copy)]));
}
