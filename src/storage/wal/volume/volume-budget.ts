/**
 * Keeps a WAL below the limits of its volume. A cloud volume allows so many operations and bytes a second, for reads and writes together.
 * Beyond that it holds requests back for tens of milliseconds. The reasons for the rules are in docs/decisions/0016.
 *
 * - A small commit waits for its turn and gathers more requests meanwhile (`write-pace.ts`). The first writes after a quiet time never
 *   wait.
 * - A commit that cannot save an operation by growing waits only for limits that a setting states.
 * - Writes for other brokers' replicas never wait, because their owners pace them. They leave less for this WAL's commits and reads.
 * - Reads get what the writes leave (`read-queue.ts`). While no limit is known, that of a gp3 volume is assumed, and rises as the load
 *   needs.
 * - When the volume throttles all the same, what it delivered may be its limit (`stall-watch.ts`, `throttle-detector.ts`). A trial of some
 *   seconds confirms that or ends it (`volume-limit.ts`, `limit-trial.ts`).
 *
 * The budget only delays. It has no part in order or durability.
 */
import type { Clock } from "../../../base/clock.ts";
import type { StatedVolumeLimits } from "../../../config/volume-settings.ts";
import type { Logger, Metrics } from "../../../telemetry/telemetry.ts";
import type { ReadPurpose } from "../wal.ts";
import { Allowance, countOperations, GP3_BASELINE, NO_LIMIT, OPERATION_BYTES, type Rates } from "./allowance.ts";
import { ReadQueue } from "./read-queue.ts";
import { StallWatch, type WatchedWrite } from "./stall-watch.ts";
import { ThrottleDetector, type Throttling } from "./throttle-detector.ts";
import { VolumeLimit } from "./volume-limit.ts";
import { VolumeReport } from "./volume-report.ts";
import { WritePace } from "./write-pace.ts";

const LOWEST: Rates = { operations: 200, bytes: 10_000_000 };
export const USUAL_WRITES_PER_SECOND = 800;
const FEWEST_WRITES_PER_SECOND = 150;
/** The writes' share of the operations, while reads need some too. Writes can gather, and reads cannot. */
const WRITE_SHARE = 0.5;
/** This WAL keeps its quarter of the write operations, whatever the replicas in the other three regions use. */
const OWN_WRITE_SHARE = 0.25;
/** Copies that exceed a stated limit by themselves would otherwise delay this WAL's commits without end. */
const COPY_DELAY_MS = 10;
const READ_RESERVE_SHARE = 0.025;
/** Uploads read what was written. Unless a setting forbids it, they may always read so much faster, and in pieces so small. */
const UPLOAD_FACTOR = 2;
const UPLOAD_READ_BYTES = 16 * 1024;
/** Throttled operations below the first size say nothing about throughput, and those above the second nothing about IOPS. */
const SMALL_OPERATION_BYTES = 32 * 1024;
const LARGE_OPERATION_BYTES = 192 * 1024;
const LEAST_READ_SHARE = 0.1;
const REVIEW_MS = 250;
/** A known limit that is used up in so many reviews in a row is reported. */
const EXHAUSTED_REVIEWS = 4;
/** Without a write for so long there is no acknowledgement to protect, and reads wait only for stated limits. */
const QUIET_MS = 200;
/** How long one read may occupy the volume, if it could also be split. */
const READ_MS = 2;

export interface VolumeBudgetOptions {
  readonly stated: StatedVolumeLimits;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

export class VolumeBudget {
  readonly #clock: Clock;
  readonly #operations: VolumeLimit;
  readonly #bytes: VolumeLimit;
  readonly #pace: WritePace;
  readonly #stalls: StallWatch;
  readonly #throttles = new ThrottleDetector();
  readonly #reads: ReadQueue;
  readonly #report: VolumeReport;
  /** Small commits wait for this one. Large commits are charged without waiting, and must not hold up the next small one for long. */
  readonly #smallWrites = new Allowance(1000 / FEWEST_WRITES_PER_SECOND);
  /** All commits wait for this one. */
  readonly #statedWrites = new Allowance(Number.POSITIVE_INFINITY);
  /** Everything is charged to these two, and reads wait for them. */
  readonly #stated = new Allowance(1_000);
  readonly #whole = new Allowance(100);
  /** The commit that waits: since when, and when it last grew to how many bytes. */
  #held: { readonly sinceMs: number; grownMs: number; bytes: number } | undefined;
  #lastWriteMs = Number.NEGATIVE_INFINITY;
  #window = { startMs: 0, operations: 0, bytes: 0, writtenBytes: 0, copyOperations: 0, hasReads: false };
  #writeShare = 1;
  #copyOperationsPerSecond = 0;
  #exhaustedReviews = 0;

  constructor(options: VolumeBudgetOptions) {
    const { stated, clock, logger, metrics } = options;
    this.#clock = clock;
    this.#operations = new VolumeLimit({ stated: stated.iops, assumed: GP3_BASELINE.operations, lowest: LOWEST.operations });
    this.#bytes = new VolumeLimit({ stated: stated.bytesPerSecond, assumed: GP3_BASELINE.bytes, lowest: LOWEST.bytes });
    this.#pace = new WritePace(Math.max(USUAL_WRITES_PER_SECOND, (stated.iops ?? 0) * WRITE_SHARE));
    this.#stalls = new StallWatch(clock);
    this.#report = new VolumeReport({ clock, logger, metrics, operations: this.#operations, bytes: this.#bytes });
    this.#reads = new ReadQueue({
      clock,
      getWaitMs: (nowMs) => (nowMs - this.#lastWriteMs < QUIET_MS ? this.#whole : this.#stated).getWaitMs(nowMs),
      onAdmitted: (nowMs, bytes, waitedMs) => this.#countRead(nowMs, bytes, waitedMs),
    });
    this.#setRates();
    this.#setReserves(0);
  }

  /** The volume has throttled in the last seconds, or commits and reads wait for its known limit. */
  get isLimiting(): boolean {
    return this.#report.isLimiting;
  }

  /** How long the next commit must wait, which has `bytes` so far. Ask again whenever it has grown. */
  getWriteWaitMs(nowMs: number, bytes: number, canGrow: boolean): number {
    const gathers = canGrow && bytes < OPERATION_BYTES;
    const waitMs = Math.max(this.#statedWrites.getWaitMs(nowMs), gathers ? this.#smallWrites.getWaitMs(nowMs) : 0);
    if (waitMs > 0) this.#held ??= { sinceMs: nowMs, grownMs: nowMs, bytes };
    if (this.#held !== undefined && bytes > this.#held.bytes) {
      this.#held.grownMs = nowMs;
      this.#held.bytes = bytes;
    }
    return waitMs;
  }

  /** The commit is submitted. It has `usedBytes`, which are padded to `writtenBytes`. */
  beginWrite(nowMs: number, usedBytes: number, writtenBytes: number): WatchedWrite {
    const held = this.#held;
    this.#held = undefined;
    this.#lastWriteMs = nowMs;
    this.#smallWrites.charge(nowMs, writtenBytes);
    this.#statedWrites.charge(nowMs, writtenBytes);
    this.#charge(nowMs, writtenBytes);
    this.#window.writtenBytes += writtenBytes;
    this.#report.writes.count(writtenBytes, nowMs - (held?.sinceMs ?? nowMs));
    if (this.#pace.noteWrite(nowMs, usedBytes, nowMs - (held?.grownMs ?? nowMs))) this.#setRates();
    return this.#stalls.begin(nowMs, writtenBytes);
  }

  endWrite(nowMs: number, write: WatchedWrite): void {
    this.#throttles.countWrite(write.bytes);
    const stalledMs = this.#stalls.end(nowMs, write);
    if (stalledMs === 0) return;
    this.#report.stalledSeconds.add(stalledMs / 1000);
    this.#operations.noteStall(stalledMs);
    this.#bytes.noteStall(stalledMs);
    const throttling = this.#throttles.noteStall(nowMs, stalledMs);
    if (throttling !== undefined) this.#learn(nowMs, throttling);
  }

  /** A write that is no commit. It does not wait. */
  countOtherWrite(bytes: number): void {
    const nowMs = this.#clock.monotonicMs();
    this.#statedWrites.charge(nowMs, bytes);
    this.#charge(nowMs, bytes);
    this.#throttles.countWrite(bytes);
    this.#report.writes.count(bytes, 0);
  }

  /** A write for another broker's WAL replica. It does not wait. */
  countReplicaWrite(bytes: number): void {
    const nowMs = this.#clock.monotonicMs();
    this.#lastWriteMs = nowMs;
    if (this.#statedWrites.getWaitMs(nowMs) < COPY_DELAY_MS) this.#statedWrites.charge(nowMs, bytes);
    this.#charge(nowMs, bytes);
    this.#window.copyOperations += countOperations(bytes);
    this.#throttles.countUnwatchedWrite(bytes);
    this.#report.writes.count(bytes, 0);
  }

  /** One read of `bytes` would not hold up an acknowledgement for long. */
  isShortRead(bytes: number): boolean {
    const isQuiet = this.#bytes.known === undefined && this.#clock.monotonicMs() - this.#lastWriteMs >= QUIET_MS;
    return isQuiet || bytes <= (this.#bytes.allowed * READ_MS) / 1000;
  }

  /** Resolves when a read of `bytes` may begin. */
  admitRead(bytes: number, purpose: ReadPurpose): Promise<void> {
    return this.#reads.admit(bytes, purpose);
  }

  close(): void {
    this.#reads.close();
    this.#stalls.close();
    this.#report.close();
  }

  #countRead(nowMs: number, bytes: number, waitedMs: number): void {
    this.#charge(nowMs, bytes);
    this.#window.hasReads = true;
    this.#throttles.countRead(bytes);
    this.#report.reads.count(bytes, waitedMs);
  }

  #charge(nowMs: number, bytes: number): void {
    if (nowMs - this.#window.startMs >= REVIEW_MS) this.#review(nowMs);
    this.#stated.charge(nowMs, bytes);
    this.#whole.charge(nowMs, bytes);
    this.#window.operations += countOperations(bytes);
    this.#window.bytes += bytes;
  }

  #review(nowMs: number): void {
    const { startMs, operations, bytes, writtenBytes, copyOperations, hasReads } = this.#window;
    this.#window = { startMs: nowMs, operations: 0, bytes: 0, writtenBytes: 0, copyOperations: 0, hasReads: false };
    const seconds = (nowMs - startMs) / 1000;
    const used = { operations: operations / seconds, bytes: bytes / seconds };
    const usesUp = (limit: VolumeLimit, rate: number): boolean => limit.known !== undefined && limit.isExhaustedBy(rate);
    this.#exhaustedReviews = usesUp(this.#operations, used.operations) || usesUp(this.#bytes, used.bytes) ? this.#exhaustedReviews + 1 : 0;
    if (this.#exhaustedReviews >= EXHAUSTED_REVIEWS) this.#report.noteExhausted(used);
    this.#operations.review(nowMs, nowMs - startMs, used.operations, writtenBytes > 0);
    this.#bytes.review(nowMs, nowMs - startMs, used.bytes, writtenBytes > 0);
    this.#writeShare = hasReads ? WRITE_SHARE : 1;
    this.#copyOperationsPerSecond = copyOperations / seconds;
    this.#setRates();
    this.#setReserves(writtenBytes / seconds);
  }

  #learn(nowMs: number, throttling: Throttling): void {
    const { kind, delivered, readShare } = throttling;
    this.#report.noteThrottled(throttling);
    // Writes that wait in a queue gather by themselves. A limit helps there only if it can hold reads back.
    if (kind === "queued" && readShare < LEAST_READ_SHARE) return;
    // Only one of the two limits was reached. A rate that is near what is allowed tells which. Otherwise the size of operations is a hint.
    const [nearOperations, nearBytes] = [this.#operations.isNear(delivered.operations), this.#bytes.isNear(delivered.bytes)];
    const operationBytes = delivered.bytes / delivered.operations;
    const isClear = nearOperations !== nearBytes;
    if (isClear ? nearOperations : operationBytes < LARGE_OPERATION_BYTES)
      this.#operations.measure(nowMs, delivered.operations, throttling);
    if (isClear ? nearBytes : operationBytes > SMALL_OPERATION_BYTES) this.#bytes.measure(nowMs, delivered.bytes, throttling);
    this.#setRates();
  }

  #setRates(): void {
    const ifStated = ({ stated, allowed }: VolumeLimit): number => (stated === undefined ? Number.POSITIVE_INFINITY : allowed);
    this.#whole.rates = { operations: this.#operations.allowed, bytes: this.#bytes.allowed };
    this.#stated.rates = { operations: ifStated(this.#operations), bytes: ifStated(this.#bytes) };
    this.#statedWrites.rates = this.#stated.rates;
    const allowed = this.#operations.known === undefined ? Number.POSITIVE_INFINITY : this.#operations.allowed * this.#writeShare;
    this.#pace.ceiling = Math.max(allowed - this.#copyOperationsPerSecond, allowed * OWN_WRITE_SHARE, FEWEST_WRITES_PER_SECOND);
    this.#smallWrites.rates = { ...NO_LIMIT, operations: this.#pace.perSecond };
  }

  #setReserves(writtenBytesPerSecond: number): void {
    const least = ({ allowed }: VolumeLimit): number => allowed * READ_RESERVE_SHARE;
    const forUploads = (limit: VolumeLimit, needed: number): number => Math.max(least(limit), limit.stated === undefined ? needed : 0);
    const uploadBytes = UPLOAD_FACTOR * writtenBytesPerSecond;
    this.#reads.setReserve("catch-up", { operations: least(this.#operations), bytes: least(this.#bytes) });
    this.#reads.setReserve("upload", {
      operations: forUploads(this.#operations, uploadBytes / UPLOAD_READ_BYTES),
      bytes: forUploads(this.#bytes, uploadBytes),
    });
  }
}
