/**
 * One consumer group of a run. It reads all partitions with read_committed, and commits its offsets every five seconds. It does not join
 * the group, as with `assign()`, so it never rebalances and must read each record exactly once. Each leader has one fetch at a time.
 */
import { ignoreTrouble, keepTrouble, nonRetryable, Trouble } from "../../base/trouble.ts";
import { commitOffsets } from "../../client/admin/groups/committed-offsets.ts";
import { freeAnswer } from "../../client/client-connection.ts";
import { kafkaTrouble } from "../../client/client-troubles.ts";
import { EARLIEST, LATEST, listBatches } from "../../client/consumer.ts";
import { reading } from "../../client/plain-errors.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { fetchApi, newFetchPartition, newFetchRequest, newFetchTopic, type PartitionData } from "../../protocol/messages/fetch.ts";
import { listOffsetsApi, newListOffsetsPartition, newListOffsetsRequest } from "../../protocol/messages/list-offsets.ts";
import type { BenchLoad } from "../bench-options.ts";
import { type GroupCheck, MISSING_MS } from "../check/group-check.ts";
import type { Measurements } from "../measure/measurements.ts";
import { findTopicNumber } from "../topic-numbers.ts";
import { toThrottling } from "./batch-sender.ts";
import { ABANDON_MS, type LeaderConnection, LeaderConnections, RETRY_MS } from "./leader-connections.ts";
import type { Leaders } from "./leaders.ts";
import { PatientClient } from "./patient-client.ts";

const MAX_WAIT_MS = 250;
/** A connection keeps the memory of a response of this size. */
const MAX_FETCH_BYTES = 2 * 1024 * 1024;
const MAX_PARTITION_BYTES = 1024 * 1024;
/** Versions that name topics and know transactions. */
const FETCH_VERSIONS = { min: 4, max: 12 };
const READ_COMMITTED = 1;
const COMMIT_EVERY_MS = 5_000;
/** A new leader of Apache Kafka shows acknowledged records only when its followers have fetched, or have left the ISR after 30 s. */
const NEW_LEADER_MS = 45_000;

export interface GroupReaderOptions {
  readonly leaders: Leaders;
  readonly load: BenchLoad;
  readonly measurements: Measurements;
  readonly signal: AbortSignal;
  /** It has read records. */
  onProgress(): void;
  /** It cannot go on. */
  onFailure(trouble: Trouble): void;
}

/** Times are since the start of the run. */
class PartitionPosition {
  readonly partition: number;
  offset = 0;
  /** A fetch at this offset has brought earlier batches. They are reported once, however often it is repeated. */
  repeatedAt = -1;
  askedAt: LeaderConnection | undefined;
  askedMs = 0;
  retryMs = 0;
  /** When it last had read all that was there. */
  caughtUpMs = 0;
  /** Since when its leader has answered, after the producers' end, that there is nothing more. */
  emptySinceMs: number | undefined;
  isFinished = false;

  constructor(partition: number) {
    this.partition = partition;
  }
}

export class GroupReader {
  readonly check: GroupCheck;
  readonly #options: GroupReaderOptions;
  readonly #connections: LeaderConnections;
  readonly #client: PatientClient;
  /** Those that were read last come last, so that a full response does not always leave out the same ones. */
  readonly #positions = new Map<number, PartitionPosition>();
  #hasBegun = false;
  /** When the producers had ended. */
  #finishMs = Number.POSITIVE_INFINITY;
  /** It is infinite during a commit. */
  #commitMs = COMMIT_EVERY_MS;

  constructor(options: GroupReaderOptions, check: GroupCheck) {
    const { leaders, signal, measurements, load } = options;
    const onError = (trouble: Trouble): void => measurements.noteError(trouble);
    this.#options = options;
    this.check = check;
    this.#connections = new LeaderConnections(leaders, () => this.#hasBegun && this.#fetchAll(), onError);
    this.#client = new PatientClient(leaders, signal, onError);
    for (let partition = 0; partition < load.partitions; partition++) this.#positions.set(partition, new PartitionPosition(partition));
    signal.addEventListener("abort", () => this.#connections.close(), { once: true });
  }

  /** It has read every partition to its end. */
  get isFinished(): boolean {
    return this.#positions.values().every(({ isFinished }) => isFinished);
  }

  /** Returns whether all leaders are connected. */
  connect(): boolean {
    const nodeIds = new Set(Array.from(this.#positions.keys(), (partition) => this.#options.leaders.get(partition).nodeId));
    return [...nodeIds].filter((nodeId) => this.#connections.tryGet(nodeId) === undefined).length === 0;
  }

  /** No more records will be written. */
  finish(): void {
    this.#finishMs = this.#options.measurements.nowMs;
  }

  /** Creates the group. Rejects with a Trouble. */
  prepare(): Promise<void> {
    return this.#commit();
  }

  #commit(): Promise<void> {
    const { topic } = this.#options.leaders;
    const list = () => Array.from(this.#positions.values(), ({ partition, offset }) => ({ topic, partition, offset: BigInt(offset) }));
    return this.#client.call((client) =>
      commitOffsets(client, this.check.group, list(), `group ${this.check.group} was not committed`).catch((error: unknown) => {
        const { code, message } = keepTrouble(error);
        // A coordinator of Apache Kafka can learn of the topic later than its leaders.
        throw code === "unknown-topic-or-partition" ? new Trouble({ code, message, retryable: true }) : error;
      }),
    );
  }

  tick(): void {
    const { leaders, measurements } = this.#options;
    const { nowMs } = measurements;
    this.#hasBegun = true;
    this.#connections.tick();
    for (const { partition, askedAt, askedMs } of this.#positions.values()) {
      if (askedAt === undefined || nowMs - askedMs < MAX_WAIT_MS + ABANDON_MS) continue;
      if (askedAt.nodeId === leaders.get(partition).nodeId) leaders.refreshSoon();
      else askedAt.connection.close();
    }
    this.check.reportMissing(nowMs - MISSING_MS);
    if (nowMs >= this.#commitMs) void this.#commitInBackground();
    this.#fetchAll();
  }

  async #commitInBackground(): Promise<void> {
    const { measurements, signal } = this.#options;
    this.#commitMs = Number.POSITIVE_INFINITY;
    await this.#commit().catch((error: unknown) => signal.aborted || measurements.noteError(keepTrouble(error)));
    this.#commitMs = measurements.nowMs + COMMIT_EVERY_MS;
  }

  #fetchAll(): void {
    const { leaders, measurements } = this.#options;
    const { nowMs } = measurements;
    const fetches = new Map<LeaderConnection, PartitionPosition[]>();
    for (const position of this.#positions.values()) {
      if (position.askedAt !== undefined || position.isFinished || position.retryMs > nowMs) continue;
      const leader = this.#connections.tryGet(leaders.get(position.partition).nodeId);
      if (leader === undefined || leader.openRequests > 0) continue;
      position.askedAt = leader;
      position.askedMs = nowMs;
      fetches.getOrInsertComputed(leader, () => []).push(position);
    }
    for (const [leader, positions] of fetches) void this.#fetch(leader, positions);
  }

  async #fetch(leader: LeaderConnection, positions: readonly PartitionPosition[]): Promise<void> {
    const { leaders, measurements, signal, onProgress } = this.#options;
    const partitions = positions.map(({ partition, offset }) =>
      newFetchPartition({
        partition,
        fetchOffset: BigInt(offset),
        currentLeaderEpoch: leaders.get(partition).epoch,
        partitionMaxBytes: MAX_PARTITION_BYTES,
      }),
    );
    const topics = [newFetchTopic({ topic: leaders.topic, partitions })];
    const limits = { maxWaitMs: MAX_WAIT_MS, minBytes: 1, maxBytes: MAX_FETCH_BYTES };
    const request = newFetchRequest({ replicaId: -1, isolationLevel: READ_COMMITTED, sessionEpoch: -1, topics, ...limits });
    leader.openRequests++;
    try {
      const { errorCode, throttleTimeMs, responses } = await leader.connection.request(fetchApi, request, FETCH_VERSIONS, MAX_WAIT_MS);
      if (errorCode !== ErrorCodes.NONE) throw kafkaTrouble(errorCode, `fetch of ${leaders.topic}`);
      if (throttleTimeMs > 0) measurements.noteError(toThrottling(leader.nodeId, throttleTimeMs));
      const answered = responses[0]?.partitions ?? [];
      const first = answered.find(({ records }) => records instanceof Uint8Array && records.length > 0);
      for (const data of answered) {
        const position = this.#positions.get(data.partitionIndex);
        if (position?.askedAt !== leader || signal.aborted) continue;
        const mayBeCut = throttleTimeMs > 0 || (first !== undefined && first !== data);
        if (data.errorCode === ErrorCodes.NONE) this.#take(position, data, mayBeCut);
        else if (data.errorCode === ErrorCodes.OFFSET_OUT_OF_RANGE) await this.#findRange(leader, position);
        else this.#noteTrouble([position], kafkaTrouble(data.errorCode, reading(leaders.topic, position.partition), undefined, true));
      }
      if (first?.records instanceof Uint8Array) freeAnswer(first.records);
    } catch (error) {
      this.#noteTrouble(positions, keepTrouble(error));
    }
    leader.openRequests--;
    for (const position of positions) position.askedAt = undefined;
    if (signal.aborted) return;
    this.#fetchAll();
    onProgress();
  }

  /**
   * A server that joins batches can begin with one that contains the asked offset. Only its earlier records are skipped, so a batch that a
   * leader sends twice is a violation. `mayBeCut`: a quota or the records of other partitions may have left no room for this one.
   */
  #take(position: PartitionPosition, data: PartitionData, mayBeCut: boolean): void {
    const { partition, offset: askedOffset } = position;
    const wasRepeated = position.repeatedAt === askedOffset;
    for (const { bytes, nextOffset, isHidden } of listBatches(data)) {
      if (nextOffset <= askedOffset) position.repeatedAt = askedOffset;
      if (nextOffset <= askedOffset && wasRepeated) continue;
      if (!isHidden) this.check.checkBatch(partition, bytes, nextOffset > askedOffset ? askedOffset : 0);
      position.offset = Math.max(position.offset, Number(nextOffset));
    }
    if (position.offset > askedOffset) {
      this.#positions.delete(partition);
      this.#positions.set(partition, position);
    }
    if (position.offset > askedOffset || (mayBeCut && position.offset < data.highWatermark)) position.emptySinceMs = undefined;
    if (position.offset >= data.lastStableOffset) position.caughtUpMs = position.askedMs;
    if (position.askedMs >= this.#finishMs) this.#judgeEnd(position, data);
  }

  #judgeEnd(position: PartitionPosition, { highWatermark, lastStableOffset }: PartitionData): void {
    const { leaders, measurements } = this.#options;
    const [{ partition }, { nowMs }] = [position, measurements];
    if (lastStableOffset < highWatermark) return;
    position.emptySinceMs ??= nowMs;
    const hasNewLeader = leaders.options.clock.monotonicMs() - leaders.get(partition).sinceMs < Math.min(NEW_LEADER_MS, nowMs);
    const isComplete = position.offset >= highWatermark && !this.check.awaits(partition);
    if (!isComplete && (nowMs - position.emptySinceMs < MISSING_MS || hasNewLeader)) return;
    position.isFinished = true;
    this.check.endPartition(partition, position.offset);
  }

  /** The records that it skips are reported as lost when later ones are read. */
  async #findRange({ connection }: LeaderConnection, position: PartitionPosition): Promise<void> {
    const { leaders, measurements, onFailure } = this.#options;
    const { partition } = position;
    const ask = async (timestamp: bigint): Promise<number | undefined> => {
      const partitions = [
        newListOffsetsPartition({ partitionIndex: partition, currentLeaderEpoch: leaders.get(partition).epoch, timestamp }),
      ];
      const request = newListOffsetsRequest({ replicaId: -1, topics: [{ name: leaders.topic, partitions }] });
      const result = (await connection.request(listOffsetsApi, request, { min: 1 }).catch(ignoreTrouble))?.topics[0]?.partitions[0];
      return result?.errorCode === ErrorCodes.NONE ? Number(result.offset) : undefined;
    };
    const [start, end] = [await ask(EARLIEST), await ask(LATEST)];
    position.retryMs = measurements.nowMs + RETRY_MS;
    if (start !== undefined && start > position.offset) {
      if (!this.#mayHaveExpired(position)) position.offset = start;
      else
        onFailure(
          nonRetryable(
            "bench-behind",
            `retention has deleted records of partition ${partition} before group ${this.check.group} had read them`,
          ),
        );
    } else if (end !== undefined && end < position.offset) {
      this.check.report("truncated", partition, end, position.offset - end);
      position.offset = end;
    }
  }

  #mayHaveExpired({ caughtUpMs }: PartitionPosition): boolean {
    const { load, measurements } = this.#options;
    if (new Map(load.topicConfigs).has("retention.bytes")) return true;
    const retentionMs = findTopicNumber(load, "retention.ms") ?? -1;
    return retentionMs >= 0 && measurements.nowMs - caughtUpMs >= retentionMs / 2;
  }

  #noteTrouble(positions: readonly PartitionPosition[], trouble: Trouble): void {
    const { leaders, measurements, signal, onFailure } = this.#options;
    if (signal.aborted) return;
    for (const position of positions) {
      position.retryMs = measurements.nowMs + RETRY_MS;
      position.emptySinceMs = undefined;
    }
    leaders.refreshSoon();
    if (trouble.retryable || trouble.code === "unknown-server-error") measurements.noteError(trouble);
    else onFailure(trouble);
  }
}
