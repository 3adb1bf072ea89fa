/**
 * A consumer of `weir bench`. It reads all partitions of the run's topic with read_committed, and passes each batch to its `GroupCheck` for
 * verification exactly once. It has one fetch at a time in flight to each leader. Each consumer group has such a reader. `rereading.ts` has
 * two more, which read the records a second time.
 */
import { ignoreTrouble, keepTrouble, type Trouble } from "../../base/trouble.ts";
import { freeAnswer } from "../../client/client-connection.ts";
import { kafkaTrouble } from "../../client/client-troubles.ts";
import { EARLIEST, LATEST, listBatches } from "../../client/consumer.ts";
import { reading } from "../../client/plain-errors.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { fetchApi, newFetchPartition, newFetchRequest, newFetchTopic, type PartitionData } from "../../protocol/messages/fetch.ts";
import { listOffsetsApi, newListOffsetsPartition, newListOffsetsRequest } from "../../protocol/messages/list-offsets.ts";
import { BATCH_HEADER_BYTES, BATCH_LOG_OVERHEAD, batchSizeBytes } from "../../protocol/record-batch.ts";
import type { BenchLoad } from "../bench-options.ts";
import { type GroupCheck, MISSING_MS } from "../check/group-check.ts";
import type { Retention } from "../check/retention.ts";
import type { Measurements } from "../measure/measurements.ts";
import { toThrottling } from "./batch-sender.ts";
import { ABANDON_MS, type LeaderConnection, LeaderConnections, RETRY_MS } from "./leader-connections.ts";
import type { Leaders } from "./leaders.ts";
import type { SettingsWatch } from "./settings-watch.ts";

const MAX_WAIT_MS = 250;
/** The maximum size of a fetch. A connection keeps the memory of a response of this size. */
const MAX_FETCH_BYTES = 2 * 1024 * 1024;
const MAX_PARTITION_BYTES = 1024 * 1024;
/** The Fetch versions that identify topics by name and support transactions. */
const FETCH_VERSIONS = { min: 4, max: 12 };
const READ_COMMITTED = 1;
/**
 * One reader deliberately stays far behind the producers, and discards the batches that are still too recent. So it uses this small fetch
 * size, and this pause between fetches.
 */
const FAR_BEHIND = { partitionBytes: 64 * 1024, pauseMs: 1_000 };
/** With these errors, the leader has the partition but cannot read it. */
const STORAGE_ERRORS: ReadonlySet<number> = new Set([
  ErrorCodes.KAFKA_STORAGE_ERROR,
  ErrorCodes.CORRUPT_MESSAGE,
  ErrorCodes.UNKNOWN_SERVER_ERROR,
]);
/**
 * How long to wait for a new leader to show records. A new leader of Apache Kafka shows acknowledged records only when its followers have
 * fetched, or have left the ISR after 30 s.
 */
const NEW_LEADER_MS = 45_000;

export interface TopicReaderOptions {
  readonly leaders: Leaders;
  readonly load: BenchLoad;
  readonly measurements: Measurements;
  readonly retention: Retention;
  readonly settings: SettingsWatch;
  readonly signal: AbortSignal;
  /** Whether the batch at the offset may be read now. If absent, the reader reads each batch as soon as it can. */
  isDue?(partition: number, offset: number): boolean;
  /**
   * Whether the reader asks for each partition's log start offset before its first fetch. Without that it could fetch below the log start,
   * which Weir would report to its operator as a client error.
   */
  readonly asksForStarts?: boolean;
  /** Called when the reader has read records. */
  onProgress(): void;
  /** Called when the reader cannot continue. */
  onFailure(trouble: Trouble): void;
}

/** The read position of one partition, and the state of its fetches. Times are milliseconds since the start of the run. */
class PartitionPosition {
  readonly partition: number;
  offset = 0;
  /**
   * The fetch offset for which the leader has last returned batches that lie wholly before that offset. Such duplicates are reported only
   * once, however often the same fetch is repeated.
   */
  repeatedAt = -1;
  askedAt: LeaderConnection | undefined;
  askedMs = 0;
  retryMs = 0;
  maxBytes = MAX_PARTITION_BYTES;
  wasAsked = false;
  /** The time since which the partition's leader has returned storage errors for the current offset. */
  unreadableSinceMs: number | undefined;
  /** The time since which fetches of this partition have come back empty. It is tracked only after the producers have finished. */
  emptySinceMs: number | undefined;
  isFinished = false;

  constructor(partition: number) {
    this.partition = partition;
  }
}

/**
 * Cuts fetched records at the first batch with an invalid length, after which nothing can be parsed. The records that are cut off count as
 * missing.
 */
function cutAtDamage(records: PartitionData["records"]): PartitionData["records"] {
  if (!(records instanceof Uint8Array)) return records;
  for (let at = 0; records.length - at > BATCH_LOG_OVERHEAD; at += batchSizeBytes(records, at))
    if (batchSizeBytes(records, at) < BATCH_HEADER_BYTES) return records.subarray(0, at);
  return records;
}

export class TopicReader {
  readonly check: GroupCheck;
  readonly #options: TopicReaderOptions;
  readonly #connections: LeaderConnections;
  /**
   * The read position of each partition. A partition that has returned records moves to the end of this map, and so of the next Fetch
   * request. So a response that reaches its size limit does not always leave out the same partitions.
   */
  readonly #positions = new Map<number, PartitionPosition>();
  #hasBegun = false;
  /** When the producers finished, in milliseconds since the start of the run. It is infinite until then. */
  #finishMs = Number.POSITIVE_INFINITY;

  constructor(options: TopicReaderOptions, check: GroupCheck) {
    const { leaders, signal, measurements, load, retention } = options;
    const onError = (trouble: Trouble): void => measurements.noteError(trouble);
    this.#options = options;
    this.check = check;
    this.#connections = new LeaderConnections(leaders, () => this.#hasBegun && this.#fetchAll(), onError);
    for (let partition = 0; partition < load.partitions; partition++) {
      const position = new PartitionPosition(partition);
      this.#positions.set(partition, position);
      if (retention.getStart(partition) > 0) this.#skip(position, retention.getStart(partition));
    }
    signal.addEventListener("abort", () => this.#connections.close(), { once: true });
  }

  listPositions(): Readonly<Pick<PartitionPosition, "partition" | "offset" | "isFinished">>[] {
    return [...this.#positions.values()];
  }

  /** Whether the reader has read every partition to its end. */
  get isFinished(): boolean {
    return this.#positions.values().every(({ isFinished }) => isFinished);
  }

  /** Returns whether all leaders are connected. */
  connect(): boolean {
    return [...this.#options.leaders.listNodeIds()].filter((nodeId) => this.#connections.tryGet(nodeId) === undefined).length === 0;
  }

  /** Tells the reader that the producers have finished. From then on, a partition counts as done once it has been read to its end. */
  finish(): void {
    this.#finishMs = this.#options.measurements.nowMs;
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
    this.#fetchAll();
  }

  #fetchAll(): void {
    const { leaders, measurements, isDue } = this.#options;
    const { nowMs } = measurements;
    const fetches = new Map<LeaderConnection, PartitionPosition[]>();
    for (const position of this.#positions.values()) {
      if (position.askedAt !== undefined || position.isFinished || position.retryMs > nowMs) continue;
      if (isDue?.(position.partition, position.offset) === false) continue;
      const leader = this.#connections.tryGet(leaders.get(position.partition).nodeId);
      if (leader === undefined || leader.openRequests > 0) continue;
      position.askedAt = leader;
      position.askedMs = nowMs;
      fetches.getOrInsertComputed(leader, () => []).push(position);
    }
    for (const [leader, positions] of fetches) void this.#fetch(leader, positions);
  }

  async #fetch(leader: LeaderConnection, positions: readonly PartitionPosition[]): Promise<void> {
    const { leaders, measurements, signal, retention, settings, onProgress, asksForStarts } = this.#options;
    leader.openRequests++;
    const unasked = asksForStarts === true ? positions.filter(({ wasAsked }) => !wasAsked) : [];
    if (unasked.length > 0) await this.#skipDeleted(leader, unasked);
    const partitions = positions.map(({ partition, offset, maxBytes }) =>
      newFetchPartition({
        partition,
        fetchOffset: BigInt(offset),
        currentLeaderEpoch: leaders.get(partition).epoch,
        partitionMaxBytes: maxBytes,
      }),
    );
    const topics = [newFetchTopic({ topic: leaders.topic, partitions })];
    const limits = { maxWaitMs: MAX_WAIT_MS, minBytes: 1, maxBytes: MAX_FETCH_BYTES };
    const request = newFetchRequest({ replicaId: -1, isolationLevel: READ_COMMITTED, sessionEpoch: -1, topics, ...limits });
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
        else this.#noteRefusal(position, data.errorCode);
        if (data.errorCode === ErrorCodes.NONE && data.logStartOffset > retention.getStart(position.partition))
          await settings.judgeStart(leader, position.partition, Number(data.logStartOffset));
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
   * Checks the fetched batches of one partition, and advances its position. If the server merges batches, the first one may begin before
   * the fetch offset, and its earlier records are then skipped. But a batch that lies wholly before the fetch offset is a duplicate, and is
   * reported. `mayBeCut` is true if a quota or the records of other partitions may have left no room for this partition.
   */
  #take(position: PartitionPosition, data: PartitionData, mayBeCut: boolean): void {
    const { partition, offset: askedOffset } = position;
    const wasRepeated = position.repeatedAt === askedOffset;
    position.maxBytes = Math.min(MAX_PARTITION_BYTES, 2 * position.maxBytes);
    for (const { bytes, baseOffset, nextOffset, isHidden } of listBatches({ ...data, records: cutAtDamage(data.records) })) {
      if (this.#options.isDue?.(partition, position.offset) === false) {
        position.maxBytes = FAR_BEHIND.partitionBytes;
        position.retryMs = position.askedMs + FAR_BEHIND.pauseMs;
        break;
      }
      if (baseOffset > position.offset) this.check.noteHole(partition, position.offset, Number(baseOffset));
      if (nextOffset <= askedOffset) position.repeatedAt = askedOffset;
      if (nextOffset <= askedOffset && wasRepeated) continue;
      if (!isHidden) this.check.checkBatch(partition, bytes, nextOffset > askedOffset ? askedOffset : 0);
      position.offset = Math.max(position.offset, Number(nextOffset));
    }
    if (position.offset > askedOffset) {
      position.unreadableSinceMs = undefined;
      this.#positions.delete(partition);
      this.#positions.set(partition, position);
    }
    if (position.offset > askedOffset || (mayBeCut && position.offset < data.highWatermark)) position.emptySinceMs = undefined;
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

  async #findRange(leader: LeaderConnection, position: PartitionPosition): Promise<void> {
    const { partition, offset } = position;
    await this.#skipDeleted(leader, [position]);
    const end = (await this.#listOffsets(leader, [position], LATEST)).get(partition);
    position.retryMs = this.#options.measurements.nowMs + RETRY_MS;
    if (position.offset > offset || end === undefined || end >= offset) return;
    this.check.report("truncated", partition, end, offset - end);
    position.offset = end;
  }

  async #skipDeleted(leader: LeaderConnection, positions: readonly PartitionPosition[]): Promise<void> {
    const starts = await this.#listOffsets(leader, positions, EARLIEST);
    for (const position of positions) {
      const start = starts.get(position.partition) ?? 0;
      position.wasAsked = true;
      if (start > position.offset && (await this.#options.settings.judgeStart(leader, position.partition, start)))
        this.#skip(position, start);
    }
  }

  /** Returns the offsets by partition. Partitions with an error are absent. */
  async #listOffsets(leader: LeaderConnection, positions: readonly PartitionPosition[], timestamp: bigint): Promise<Map<number, number>> {
    const { leaders } = this.#options;
    const partitions = positions.map(({ partition }) =>
      newListOffsetsPartition({ partitionIndex: partition, currentLeaderEpoch: leaders.get(partition).epoch, timestamp }),
    );
    const request = newListOffsetsRequest({ replicaId: -1, topics: [{ name: leaders.topic, partitions }] });
    const results =
      (await leader.connection.request(listOffsetsApi, request, { min: 1 }).catch(ignoreTrouble))?.topics[0]?.partitions ?? [];
    return new Map(
      results.filter(({ errorCode }) => errorCode === ErrorCodes.NONE).map((each) => [each.partitionIndex, Number(each.offset)]),
    );
  }

  #skip(position: PartitionPosition, start: number): void {
    const { retention, measurements } = this.#options;
    if (measurements.nowMs - (position.unreadableSinceMs ?? Number.POSITIVE_INFINITY) >= MISSING_MS)
      retention.doubt ??= `partition ${position.partition} could not be read at offset ${position.offset} until those records were deleted`;
    this.check.skip(position.partition, position.offset, start);
    position.offset = start;
    position.unreadableSinceMs = undefined;
  }

  #noteRefusal(position: PartitionPosition, errorCode: number): void {
    const { leaders, measurements } = this.#options;
    if (STORAGE_ERRORS.has(errorCode)) position.unreadableSinceMs ??= measurements.nowMs;
    this.#noteTrouble([position], kafkaTrouble(errorCode, reading(leaders.topic, position.partition), undefined, true));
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
