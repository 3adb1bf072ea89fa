/** The producers and readers of one run, from their first connection until every acknowledged record is checked. */
import { BufferPool } from "../base/buffer-pool.ts";
import type { TimerHandle } from "../base/clock.ts";
import { showElapsed } from "../base/text/elapsed.ts";
import { keepTrouble, nonRetryable, type Trouble } from "../base/trouble.ts";
import type { BenchLoad, BenchWorld } from "./bench-options.ts";
import type { BenchResult, TimelinePoint, Violation } from "./bench-result.ts";
import { GroupCheck } from "./check/group-check.ts";
import { RecordValues } from "./check/record-values.ts";
import { Retention } from "./check/retention.ts";
import { Violations } from "./check/violations.ts";
import { WriteCounts } from "./check/write-counts.ts";
import { GroupCommits } from "./load/group-commits.ts";
import type { Leaders } from "./load/leaders.ts";
import { LoadProducer } from "./load/load-producer.ts";
import { findMaxBatchBytes, measureStoredBytes } from "./load/outgoing-batch.ts";
import { SettingsWatch } from "./load/settings-watch.ts";
import { TopicReader } from "./load/topic-reader.ts";
import { Measurements, TICK_MS } from "./measure/measurements.ts";
import type { BenchNames } from "./permissions.ts";
import { Rereading } from "./rereading.ts";
import { findAskedRetention } from "./topic-numbers.ts";

/**
 * How long the run waits without any progress before it fails, while it connects and after the planned end of the load. Kafka's producers
 * give up after the same time.
 */
const PATIENCE_MS = 120_000;
/** With `--rate max`, producers wait while a group's lag is above this number of bytes. */
const MAX_UNREAD_BYTES = 32 * 1024 * 1024;
const POOL = { retainedBytes: 32 * 1024 * 1024, idleMs: 5_000 };
const POLL_MS = 10;
const PARTITIONS_NAMED = 10;
/** Progress is reported every `oftenMs` at first, and every `laterMs` after `oftenUntilMs`, so that a run of days does not fill its log. */
const PROGRESS = { oftenMs: 5_000, oftenUntilMs: 600_000, laterMs: 60_000 };

export interface BenchProgress {
  /** The measurements since the last report. */
  readonly recent: TimelinePoint;
  /** For how long the oldest record that is not acknowledged has waited. */
  readonly waitingMs: number;
  /** Acknowledged records that the slowest group has not read. */
  readonly unread: number;
  readonly stallCount: number;
  readonly violationCount: number;
  /** Whether the producers have finished, and the consumer groups are reading the remaining records. */
  readonly isFinishing: boolean;
}

export interface ReadingProgress {
  readonly atMs: number;
  /**
   * After the load, the bench reads the whole topic again. This is how many acknowledged records that pass has read, skipped as deleted, or
   * reported missing.
   */
  readonly passed: number;
  readonly total: number;
  readonly violationCount: number;
  /** The message of the latest failed request since the previous progress report, if there was one. */
  readonly lastError: string | undefined;
}

export interface RunListener {
  onProgress(progress: BenchProgress): void;
  /** Called when the consumer groups have read everything. The whole topic is read again after it resolves. */
  onLoadEnd(): Promise<void>;
  onReadingProgress(progress: ReadingProgress): void;
  onViolation(violation: Violation): void;
}

export class BenchRun {
  readonly #world: BenchWorld;
  readonly #load: BenchLoad;
  readonly #leaders: Leaders;
  readonly #writes: WriteCounts;
  readonly #violations: Violations;
  readonly #measurements: Measurements;
  readonly #producers: readonly LoadProducer[];
  readonly #readers: readonly TopicReader[];
  readonly #commits: readonly GroupCommits[];
  readonly #retention: Retention;
  readonly #settings: SettingsWatch;
  readonly #rereading: Rereading;
  readonly #ending = new AbortController();
  #ticker: TimerHandle | undefined;
  #failure: Trouble | undefined;
  #isInterrupted = false;
  #producedMs: number | undefined;
  /** The latency and rate results. They are set when the load has ended, so that reading the topic again does not affect them. */
  #figures: ReturnType<Measurements["finish"]> | undefined;
  #progressMs = 0;

  constructor(world: BenchWorld, load: BenchLoad, names: BenchNames, leaders: Leaders, mayReadSettings: boolean) {
    const { clock, random } = world.client;
    this.#world = world;
    this.#load = load;
    this.#leaders = leaders;
    this.#writes = new WriteCounts(load.partitions);
    this.#violations = new Violations(names.topic);
    const findLeader = (partition: number, atMs: number): number => leaders.getNodeIdAt(partition, atMs);
    this.#measurements = new Measurements({ clock, stallMs: load.stallMs, readBusyMs: world.readBusyMs, findLeader });
    const shared = {
      ...{ load, leaders, codecs: world.codecs, signal: this.#ending.signal },
      ...{ writes: this.#writes, violations: this.#violations, measurements: this.#measurements },
      values: new RecordValues(load, random.nextInt(2 ** 31)),
    };
    const isAhead = (): boolean => this.#countUnread() * load.recordBytes > MAX_UNREAD_BYTES;
    const producing = { ...shared, pool: new BufferPool({ clock, ...POOL }), isAhead };
    this.#producers = Array.from({ length: load.producers }, (_, at) => new LoadProducer(producing, at, names.transactionalIds[at]));
    this.#retention = new Retention({ ...shared, clock, recordBytes: measureStoredBytes(load, 1), asked: findAskedRetention(load) });
    if (!mayReadSettings) this.#retention.unknownReason = "the user lacks DESCRIBE_CONFIGS on the topic";
    this.#settings = new SettingsWatch(leaders, this.#retention, shared.signal);
    const reading = {
      ...shared,
      retention: this.#retention,
      settings: this.#settings,
      onProgress: () => {
        if (load.rate === "max") for (const producer of this.#producers) producer.wake();
      },
      onFailure: (trouble: Trouble) => this.fail(trouble),
    };
    this.#readers = names.groups.map((group) => new TopicReader(reading, new GroupCheck(group, reading)));
    this.#commits = this.#readers.map((reader) => new GroupCommits(reading, reader));
    this.#rereading = new Rereading(reading);
  }

  /** Gets the producer ids, creates the groups and opens the connections. None of that counts as latency. Rejects with a Trouble. */
  async prepare(): Promise<void> {
    const { clock } = this.#world.client;
    const parts = [...this.#producers, ...this.#readers];
    const deadline = clock.schedule(PATIENCE_MS, () => this.fail(this.#explainSilence("the cluster was not ready for the run")));
    try {
      while (!this.#ending.signal.aborted && !this.#leaders.hasAll()) await this.#poll();
      await Promise.all([...this.#producers, ...this.#commits].map((part) => part.prepare()));
      while (!this.#ending.signal.aborted && parts.filter((part) => !part.connect()).length > 0) await this.#poll();
    } catch (error) {
      this.fail(keepTrouble(error));
    }
    deadline.cancel();
    if (this.#failure !== undefined) throw this.#failure;
  }

  async run(listener: RunListener): Promise<BenchResult> {
    const startedAtMs = this.#world.client.clock.wallMs();
    this.#measurements.start();
    this.#tick(listener);
    const producing = Promise.all(
      this.#producers.map((producer) => producer.run().catch((error: unknown) => this.fail(keepTrouble(error)))),
    );
    let isProducing = true;
    void producing.then(() => {
      isProducing = false;
    });
    await this.#awaitEnd(
      () => !isProducing,
      () => "records were not acknowledged",
    );
    this.#producedMs = this.#measurements.nowMs;
    for (const reader of this.#readers) reader.finish();
    await this.#awaitEnd(
      () => this.#readers.every((reader) => reader.isFinished),
      () => "acknowledged records could not be read",
    );
    for (const producer of this.#producers) producer.noteWaits();
    const figures = this.#measurements.finish();
    this.#figures = figures;
    for (const { check } of this.#readers) check.reportMissing(Number.POSITIVE_INFINITY);
    const isLoadComplete = this.#failure === undefined;
    if (isLoadComplete) await this.#readAgain(listener);
    this.close();
    await producing;
    const secondReading = this.#rereading.end();
    for (const violation of this.#violations.takeNew()) listener.onViolation(violation);
    return {
      ...this.#toResult(startedAtMs, this.#producedMs, isLoadComplete),
      secondReading,
      ...figures,
      errors: this.#measurements.listErrors(),
    };
  }

  /** Stops the producers now. What they have written is still checked. */
  interrupt(): void {
    if (this.#figures !== undefined) return;
    this.#isInterrupted = true;
    for (const { plan } of this.#producers) plan.endEarly(this.#measurements.nowMs);
  }

  /** Ends the run at once as failed. Records that are not checked yet stay unchecked. */
  fail(trouble: Trouble): void {
    if (!this.#ending.signal.aborted) this.#failure = trouble;
    this.close();
  }

  close(): void {
    this.#ticker?.cancel();
    this.#ending.abort(nonRetryable("bench-ended", "the run has ended"));
    for (const producer of this.#producers) producer.wake();
  }

  async #readAgain(listener: RunListener): Promise<void> {
    await listener.onLoadEnd();
    if (this.#ending.signal.aborted) return;
    this.#rereading.beginSecond();
    this.#reportReading(listener);
    const describeRest = (): string => {
      const rest = this.#rereading.listUnfinished();
      const named = `${rest.slice(0, PARTITIONS_NAMED).join(", ")}${rest.length > PARTITIONS_NAMED ? " and others" : ""}`;
      return `${rest.length === 1 ? "partition" : "partitions"} ${named} could not be read again`;
    };
    await this.#awaitEnd(() => this.#rereading.isFinished, describeRest);
  }

  #reportReading(listener: RunListener): void {
    const { nowMs: atMs, lastError: error } = this.#measurements;
    const total = this.#writes.acknowledgedCount;
    const lastError = error !== undefined && error.lastMs > Math.max(this.#progressMs, atMs - PROGRESS.oftenMs) ? error.message : undefined;
    const passed = Math.min(total, this.#rereading.passedCount ?? 0);
    this.#progressMs = atMs;
    listener.onReadingProgress({ atMs, passed, total, violationCount: this.#violations.count, lastError });
  }

  async #poll(): Promise<void> {
    this.#leaders.refreshSoon();
    await this.#world.client.clock.sleep(POLL_MS);
  }

  #tick(listener: RunListener): void {
    const measurements = this.#measurements;
    this.#ticker = this.#world.client.clock.schedule(TICK_MS, () => this.#tick(listener));
    if (this.#figures === undefined) measurements.tick();
    for (const part of [this.#leaders, this.#settings, this.#rereading, ...this.#readers, ...this.#commits, ...this.#producers])
      part.tick();
    for (const violation of this.#violations.takeNew()) listener.onViolation(violation);
    const { nowMs, stallCount } = measurements;
    if (this.#figures !== undefined) {
      if (this.#rereading.passedCount !== undefined && nowMs - this.#progressMs >= PROGRESS.oftenMs) this.#reportReading(listener);
      return;
    }
    const everyMs = nowMs <= PROGRESS.oftenUntilMs ? PROGRESS.oftenMs : PROGRESS.laterMs;
    if (Math.floor(nowMs / everyMs) === Math.floor(this.#progressMs / everyMs)) return;
    const recent = measurements.takeRecent();
    if (recent === undefined) return;
    this.#progressMs = nowMs;
    const waitingMs = Math.max(0, nowMs - Math.min(...this.#producers.map((producer) => producer.findOldestMs())));
    const [unread, violationCount, isFinishing] = [this.#countUnread(), this.#violations.count, this.#producedMs !== undefined];
    listener.onProgress({ recent, waitingMs, unread, stallCount, violationCount, isFinishing });
  }

  /**
   * Waits until `isOver` returns true, and fails the run after `PATIENCE_MS` without progress. That timeout starts at the planned end of
   * the load, and restarts with each record that is acknowledged or read.
   */
  async #awaitEnd(isOver: () => boolean, describeFailure: () => string): Promise<void> {
    let [count, sinceMs] = [-1, 0];
    while (!isOver() && !this.#ending.signal.aborted) {
      const { nowMs } = this.#measurements;
      const { endMs } = this.#producers[0]!.plan;
      const ofOthers = this.#writes.acknowledgedCount + (this.#rereading.passedCount ?? 0);
      const progress = this.#readers.reduce((sum, { check }) => sum + check.passedCount, ofOthers);
      if (progress !== count || nowMs < endMs) [count, sinceMs] = [progress, nowMs];
      if (nowMs - sinceMs > PATIENCE_MS) this.fail(this.#explainSilence(describeFailure()));
      await this.#world.client.clock.sleep(endMs - nowMs > TICK_MS ? TICK_MS : POLL_MS);
    }
  }

  #explainSilence(failure: string): Trouble {
    const cause = this.#measurements.lastError?.message;
    return nonRetryable(
      "bench-timeout",
      `${failure} for ${showElapsed(PATIENCE_MS)}${cause === undefined ? "" : `; the last error was: ${cause}`}`,
    );
  }

  #countUnread(): number {
    let unread = 0;
    for (const { check } of this.#readers) unread = Math.max(unread, this.#writes.acknowledgedCount - check.passedCount);
    return unread;
  }

  #toResult(startedAtMs: number, producedMs: number, isLoadComplete: boolean) {
    const { doubt, changes: settings, unknownReason = null } = this.#retention;
    const isUnread = this.#readers.some(({ check }) => check.readCount === 0 && check.skippedCount > 0);
    const failure = this.#failure?.message ?? doubt ?? (isUnread ? "all records were deleted before a group had read one" : null);
    const [load, { acknowledgedCount, abortedCount, batchCount }, violations] = [this.#load, this.#writes, this.#violations];
    // The elapsed time of a completed run is at least its planned duration. At a low rate, the last record is sent well before the planned
    // end.
    const elapsedMs = Math.round(isLoadComplete ? Math.max(producedMs, this.#producers[0]!.plan.endMs) : producedMs);
    const recordsPerSecond = (1000 * acknowledgedCount) / Math.max(1, elapsedMs);
    return {
      verdict: violations.count > 0 ? "violated" : failure === null ? "passed" : "incomplete",
      failure,
      isInterrupted: this.#isInterrupted,
      topic: this.#leaders.topic,
      load,
      startedAtMs,
      elapsedMs,
      records: {
        acknowledged: acknowledgedCount,
        read: this.#readers.map(({ check }) => check.readCount),
        deletedUnread: this.#readers.map(({ check }) => check.skippedCount),
        aborted: abortedCount,
        unacknowledged: this.#writes.countWritten() - acknowledgedCount,
        unsent: this.#producers.reduce((sum, { plan }) => sum + plan.countUntaken(producedMs), 0),
      },
      rate: { recordsPerSecond: Math.round(recordsPerSecond * 100) / 100, bytesPerSecond: Math.round(recordsPerSecond * load.recordBytes) },
      retention: { settings, unknownReason },
      batches: {
        maxBytes: findMaxBatchBytes(load),
        lingerMs: load.lingerMs ?? 0,
        meanRecords: Math.round((10 * acknowledgedCount) / Math.max(1, batchCount)) / 10,
      },
      violations: violations.list(),
      violationCount: violations.count,
    } satisfies Partial<BenchResult>;
  }
}
