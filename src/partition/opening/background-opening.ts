/**
 * Opens this broker's partitions before a client asks for them, after a start or a leader change. An open partition accepts records even
 * while the bucket is unavailable, and its first request waits for no read (decision 0067).
 *
 * - A *busy* partition was written a moment before it moved here. Its clients are on their way, so it is opened at once.
 * - The others are opened in small rounds, the most recently written first, until their memory reaches a limit. A round waits while
 *   partitions are being opened for requests, and while the network is saturated. After a round in which the bucket has failed, the pause
 *   doubles.
 *
 * Three kinds of partition are opened only by their first request:
 * - A partition without uploaded records, because opening it needs no read.
 * - A partition of a topic that is being restored, because it has no clients.
 * - A partition of a forked topic without records of its own. It may never get any, and opening it can append transaction markers.
 */
import { type Backoff, drawPauseMs } from "../../base/backoff.ts";
import { forEachInSlices, sortInSlices } from "../../base/collections/in-slices.ts";
import { type PeriodicOptions, type PeriodicTask, PeriodicTasks } from "../../base/periodic.ts";
import type { Random } from "../../base/random.ts";
import { TimeSlices } from "../../base/time-slices.ts";
import { ignoreTrouble, keepTrouble } from "../../base/trouble.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import { isRestoring } from "../../metadata/topics/restoring-topics.ts";
import type { CommittedRangesPort } from "../../storage/ports.ts";
import { type StreamId, streamKey } from "../../storage/types.ts";
import type { Logger, Metrics } from "../../telemetry/telemetry.ts";
import type { Ownership } from "../ownership.ts";
import type { PartitionLog } from "../partition-log.ts";
import type { PartitionRegistry } from "../partition-registry.ts";
import { OPENING } from "./log-loader.ts";

export interface BackgroundOpeningOptions extends PeriodicOptions {
  readonly partitions: Pick<PartitionRegistry, "find" | "getOpen" | "isFrozen" | "open" | "openingCount">;
  readonly ownership: Pick<Ownership, "list" | "onChange">;
  readonly metadata: Pick<ClusterMetadata, "image">;
  readonly ranges: CommittedRangesPort;
  readonly bandwidth: { readonly wasFull: boolean };
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** The memory limit for logs that are opened in the background. The default is `MEMORY_BYTES`. */
  readonly memoryBytes?: number;
}

interface Candidate extends StreamId {
  /** The timestamp of the partition's newest record, or 0 if it has only a checkpoint. */
  readonly writtenMs: number;
}

const BUSY_MS = 10_000;
/**
 * The number of partitions that are opened together in the background. A broker thus opens at most 100 partitions a second, so that a whole
 * cluster that starts at once stays within the bucket's request rate.
 */
export const ROUND_SIZE = 10;
const ROUND_PAUSE_MS = 100;
/**
 * The pause before background opening begins, and after failures. The first pause is about a second, so that partitions which clients ask
 * for are opened first.
 */
const BACKOFF: Backoff = { firstPauseMs: 1_500, maxPauseMs: 30_000, shares: [0.5, 1] };
/** The estimated memory of an open log without its producer state, and of each producer in it. */
export const LOG_BYTES = 6 * 1024;
export const ENTRY_BYTES = 256;
/** The memory limit for logs that are opened in the background. It is enough for about 5,000 partitions with a few producers each. */
const MEMORY_BYTES = 32 * 1024 * 1024;
const LOG_EVERY_MS = 30_000;

export class BackgroundOpening {
  readonly #options: BackgroundOpeningOptions;
  readonly #tasks: PeriodicTasks;
  readonly #rounds: PeriodicTask;
  /** The partitions whose leader this broker has become since the last round of background opening. */
  #arrived: Iterable<StreamId>[] = [];
  /** The partitions that are still to be opened in the background. The last one is opened next. */
  #queue: Candidate[] = [];
  /** The estimated memory of each log that was opened in the background. An entry is removed when the log is closed. */
  readonly #charged = new Map<string, number>();
  #freeBytes: number;
  #failedRounds = 0;
  /**
   * When the current run of background opening began, and how many partitions it has opened, for the log lines. It is undefined while there
   * is nothing to open.
   */
  #pass: { readonly startedMs: number; loggedMs: number; openedCount: number } | undefined;

  constructor(options: BackgroundOpeningOptions) {
    this.#options = options;
    this.#freeBytes = options.memoryBytes ?? MEMORY_BYTES;
    this.#tasks = new PeriodicTasks(options, OPENING);
    this.#rounds = this.#tasks.every(
      () => this.#getPauseMs(),
      () => this.#runRound(),
    );
    options.ownership.onChange(({ gained, lost, newLeaderEpoch }) => {
      if (this.#tasks.isClosed) return;
      for (const id of [...lost, ...newLeaderEpoch]) this.#release(id);
      if (gained.length > 0) this.#openAtOnceIfBusy(gained).catch(options.onBug);
      // The partitions of a new topic have no uploaded records to read, so they are not opened in the background.
      for (const ids of [gained, newLeaderEpoch]) if (ids.some((id) => options.ranges.getCommittedEnd(id) > 0)) this.#arrived.push(ids);
      this.#rounds.wake();
    });
    options.metrics.observedGauge(
      "weir_partitions_waiting_to_open",
      "Partitions that this broker is still going to open in the background, after a start or a move.",
      () => this.#waitingCount,
    );
  }

  start(): void {
    this.#arrived.push(this.#options.ownership.list());
    this.#rounds.wake();
  }

  close(): void {
    this.#tasks.close();
  }

  get #waitingCount(): number {
    return Math.min(this.#queue.length, Math.max(0, Math.ceil(this.#freeBytes / LOG_BYTES)));
  }

  #release(id: StreamId): void {
    const key = streamKey(id);
    this.#freeBytes += this.#charged.get(key) ?? 0;
    this.#charged.delete(key);
  }

  /**
   * Immediately opens each of these partitions that was written in the last 10 s, without waiting for a background round. Its producer
   * state is then read while the former leader is still redirecting the clients. If opening fails, a later round retries.
   */
  #openAtOnceIfBusy(ids: readonly StreamId[]): Promise<void> {
    const { partitions, clock } = this.#options;
    const sinceMs = clock.earliestWallMs() - BUSY_MS;
    return forEachInSlices(new TimeSlices(clock, OPENING), ids, (id) => {
      const isBusy = !this.#tasks.isClosed && (this.#findCandidate(id)?.writtenMs ?? 0) >= sinceMs;
      if (isBusy) partitions.open(id.topicId, id.partition).catch(ignoreTrouble);
    });
  }

  /**
   * Returns the partition with the time of its last write, if it should be opened in the background. Returns undefined if it is already
   * open, is not led by this broker, or should be opened only by a request.
   */
  #findCandidate(id: StreamId): Candidate | undefined {
    const { partitions, metadata, ranges } = this.#options;
    const { topicId, partition } = id;
    const committedEnd = ranges.getCommittedEnd(id);
    if (committedEnd === 0 || partitions.find(topicId, partition) !== undefined) return undefined;
    if (ranges.getForkedEnd(id) === committedEnd || isRestoring(metadata.image.getTopicById(topicId))) return undefined;
    const newest = ranges.findRange(id, committedEnd - 1);
    if (newest === undefined && ranges.getCheckpoint(id) === undefined) return undefined;
    return { topicId, partition, writtenMs: Math.max(0, newest?.maxTimestampMs ?? 0) };
  }

  #getPauseMs(): number | undefined {
    if (this.#arrived.length === 0 && this.#waitingCount === 0) return undefined;
    if (this.#pass !== undefined && this.#failedRounds === 0) return ROUND_PAUSE_MS;
    return drawPauseMs(BACKOFF, Math.max(1, this.#failedRounds), this.#options.random);
  }

  async #runRound(): Promise<void> {
    const { partitions, bandwidth, clock } = this.#options;
    this.#pass ??= { startedMs: clock.monotonicMs(), loggedMs: clock.monotonicMs(), openedCount: 0 };
    if (this.#arrived.length > 0) await this.#enqueueArrived();
    if (this.#tasks.isClosed) return;
    if (partitions.openingCount === 0 && !bandwidth.wasFull) {
      // While requests to the bucket fail, only one partition is tried in each round. That is enough to notice when the bucket works again.
      const round = this.#takeRound(Math.min(this.#failedRounds === 0 ? ROUND_SIZE : 1, this.#waitingCount));
      const ended = await Promise.all(round.map((candidate) => this.#open(candidate)));
      this.#failedRounds = round.length === 0 || ended.includes(true) ? 0 : this.#failedRounds + 1;
    }
    if (!this.#tasks.isClosed) this.#report(this.#pass);
  }

  /**
   * Adds the partitions that this broker has newly begun to lead to the queue for background opening. The queue keeps only the most
   * recently written ones, as many as could ever fit into the memory limit.
   */
  async #enqueueArrived(): Promise<void> {
    const { clock, memoryBytes = MEMORY_BYTES } = this.#options;
    const slices = new TimeSlices(clock, OPENING);
    const found = new Map<string, Candidate>();
    for (const ids of [this.#queue, ...this.#arrived.splice(0)]) {
      await forEachInSlices(slices, ids, (id) => {
        const candidate = this.#findCandidate(id);
        if (candidate !== undefined) found.set(streamKey(id), candidate);
      });
    }
    const sorted = await sortInSlices(slices, [...found.values()], (left, right) => left.writtenMs - right.writtenMs);
    this.#queue = sorted.slice(-Math.ceil(memoryBytes / LOG_BYTES));
  }

  #takeRound(size: number): readonly Candidate[] {
    const round: Candidate[] = [];
    while (round.length < size && this.#queue.length > 0) {
      const next = this.#queue.pop()!;
      if (this.#options.partitions.find(next.topicId, next.partition) === undefined) round.push(next);
    }
    return round;
  }

  /** Opens one partition in the background. Returns false if that has failed, and the partition was queued again behind all others. */
  async #open(candidate: Candidate): Promise<boolean> {
    const { partitions } = this.#options;
    const { topicId, partition } = candidate;
    try {
      const log = await partitions.open(topicId, partition);
      if (typeof log !== "string") this.#charge(log);
      // A partition that is frozen for a move to another broker cannot be opened now. It is retried, because the move may still be
      // abandoned.
      if (typeof log !== "string" || !partitions.isFrozen(candidate)) return true;
    } catch (error) {
      const { code, message } = keepTrouble(error);
      if (this.#tasks.isClosed) return true;
      const topic = this.#options.metadata.image.getTopicById(topicId)?.name ?? topicId;
      this.#options.logger.warn("partition.open-failed", `a partition log could not be opened: ${message}`, { topic, partition, code });
      // Only failures of the object store and lack of memory are retried. Corruption is not transient. `partition-faults.ts` reports it,
      // and notices a repair.
      if (!code.startsWith("store-") && code !== "catch-up-busy") return true;
    }
    this.#queue.unshift(candidate);
    return false;
  }

  #charge(log: PartitionLog): void {
    if (this.#options.partitions.getOpen(log.topicId, log.partition) !== log) return;
    const bytes = LOG_BYTES + ENTRY_BYTES * log.producerCount + log.aborted.memoryBytes;
    this.#release(log);
    this.#charged.set(streamKey(log), bytes);
    this.#freeBytes -= bytes;
    this.#pass!.openedCount += 1;
  }

  #report(pass: { readonly startedMs: number; loggedMs: number; readonly openedCount: number }): void {
    const { clock, logger } = this.#options;
    const nowMs = clock.monotonicMs();
    const fields = { opened: pass.openedCount, waiting: this.#waitingCount, elapsedMs: Math.round(nowMs - pass.startedMs) };
    if (fields.waiting === 0) {
      this.#pass = undefined;
      const message =
        this.#freeBytes > 0
          ? "partitions were opened in the background"
          : "partitions were opened in the background up to the memory limit; any others are opened by their first request";
      if (fields.opened > 0) logger.info("partition.opened-in-background", message, fields);
    } else if (nowMs - pass.loggedMs >= LOG_EVERY_MS) {
      pass.loggedMs = nowMs;
      logger.info("partition.opening-in-background", "partitions are still being opened in the background", fields);
    }
  }
}
