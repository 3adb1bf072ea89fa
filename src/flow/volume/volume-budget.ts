/**
 * Keeps a WAL below the IOPS and throughput limits of its volume. A cloud volume applies these limits to reads and writes together, and
 * beyond them it delays requests by tens of milliseconds. docs/decisions/0016 has the reasons for these rules:
 *
 * - A small commit waits for a rate limiter, and collects more requests meanwhile (`write-rate.ts`). The first commits after a quiet time
 *   never wait.
 * - If collecting more requests would not save a disk operation, the commit waits only for limits that the operator has configured.
 * - Writes for other brokers' WAL replicas never wait, because those brokers limit their own rate. Such writes leave less capacity for this
 *   WAL.
 * - Reads get the capacity that writes leave (`read-queue.ts`). While no limit is known, the limit of an AWS gp3 volume is assumed, and is
 *   raised as the load needs.
 * - If the volume throttles anyway, the rate that it delivered may be its limit (`stall-watch.ts`, `throttle-detector.ts`). A trial of a
 *   few seconds confirms or rejects that (`volume-limit.ts`, `limit-trial.ts`).
 * - Brokers whose WAL files share a volume divide its assumed limits among them. With four files, each WAL usually makes 375 small commits
 *   a second.
 *
 * The budget only delays operations. Ordering and durability do not depend on it.
 */
import type { Clock } from "../../base/clock.ts";
import type { Logger, Metrics } from "../../telemetry/telemetry.ts";
import { Allowance, countOperations, GP3_BASELINE, NO_LIMIT, OPERATION_BYTES, type Rates } from "./allowance.ts";
import { type ReadPurpose, ReadQueue } from "./read-queue.ts";
import { StallWatch, type WatchedWrite } from "./stall-watch.ts";
import { ThrottleDetector, type Throttling } from "./throttle-detector.ts";
import { VolumeLimit } from "./volume-limit.ts";
import { VolumeReport } from "./volume-report.ts";
import { WriteRate } from "./write-rate.ts";

const LOWEST: Rates = { operations: 200, bytes: 10_000_000 };
/** Throttling below both of these rates is not reported. The smallest cloud volumes allow 100 IOPS. */
const LEAST_REPORTED: Rates = { operations: 80, bytes: 5_000_000 };
/**
 * The default limit on the WAL's small commits a second. It fits a volume of 1,000 IOPS, and delays a commit by 0.6 ms on average (decision
 * 0016 in docs/decisions).
 */
export const USUAL_WRITES_PER_SECOND = 800;
/** The WAL may always make at least this many small commits a second, however few IOPS the volume has. */
const FEWEST_WRITES_PER_SECOND = 150;
/**
 * The fraction of the volume's IOPS that writes may use while they compete with reads. Writes can manage with fewer operations by being
 * merged, but reads cannot.
 */
const WRITE_SHARE = 0.5;
/**
 * The fraction of the write IOPS that is always left for this broker's own WAL. The volume may also hold the replicas of up to three other
 * WALs, which cannot take that fraction away.
 */
const OWN_WRITE_SHARE = 0.25;
/**
 * This broker's disk also stores replicas of other brokers' WALs. Writes to those replicas count against the disk's configured rate limit,
 * and so delay this broker's own WAL commits. Once the delay reaches this value, replica writes no longer count. Otherwise replicas that
 * use up the whole limit would block this broker's own commits for ever.
 */
const COPY_DELAY_MS = 10;
/** The share of the volume's limits that is reserved for reads, so that writes cannot stop them completely. */
const READ_RESERVE_SHARE = 0.025;
/**
 * Uploads to the bucket must be able to read the WAL faster than it is written. So uploads are guaranteed this multiple of the write
 * throughput, and enough IOPS to reach that rate with reads of 16 KiB (UPLOAD_READ_BYTES). The guarantee does not apply if a limit is
 * configured for the volume.
 */
const UPLOAD_FACTOR = 2;
const UPLOAD_READ_BYTES = 16 * 1024;
/**
 * When a volume throttles, the average size of its operations hints at which limit was hit. Up to this size it was the IOPS limit. From 192
 * KiB (LARGE_OPERATION_BYTES) on it was the throughput limit. In between it may be either.
 */
const SMALL_OPERATION_BYTES = 32 * 1024;
const LARGE_OPERATION_BYTES = 192 * 1024;
/**
 * If a volume throttles by queueing requests, the broker slows itself down only if at least this share of the volume's operations are
 * reads. Queued writes already merge into fewer, larger ones.
 */
const LEAST_READ_SHARE = 0.1;
/** The length of one measurement of the volume's load. */
const REVIEW_MS = 250;
/**
 * The operator is warned when the load has reached a known limit of the volume in this many consecutive measurements of 250 ms (REVIEW_MS).
 */
const EXHAUSTED_REVIEWS = 4;
/**
 * The WAL counts as idle after this long without a write. Reads then cannot delay any acknowledgement. So they obey only the limits that
 * are configured for the volume, and not measured or assumed ones.
 */
const IDLE_MS = 200;
/** The longest time for which one read should occupy the volume. A read that would take longer is split if possible. */
const READ_MS = 2;

/** The limits that the operator has configured for the WAL's volume. A limit that is undefined is measured instead. */
export interface StatedVolumeLimits {
  readonly iops?: number | undefined;
  readonly bytesPerSecond?: number | undefined;
  /**
   * The number of brokers whose WAL files are on the volume. The default is 1. Until the volume's limits are configured or measured, each
   * broker assumes that it gets an equal share of the limits of an AWS gp3 volume.
   */
  readonly walCount?: number | undefined;
}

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
  readonly #rate: WriteRate;
  readonly #stalls: StallWatch;
  readonly #throttles = new ThrottleDetector();
  readonly #reads: ReadQueue;
  readonly #report: VolumeReport;
  /**
   * Limits how many small commits a second the WAL sends to its disk. A commit that waits collects more appends meanwhile, which saves
   * IOPS. Large commits count against the limit too but never wait for it. They can delay a small commit by at most about 7 ms.
   */
  readonly #smallWrites = new Allowance(1000 / FEWEST_WRITES_PER_SECOND);
  /** The rate limiter that enforces the IOPS and throughput that the operator configured for the volume. Every WAL commit waits for it. */
  readonly #statedWrites = new Allowance(Number.POSITIVE_INFINITY);
  /**
   * Two rate limiters that keep disk reads within the volume's IOPS and throughput. Reads and writes both count against them, but only
   * reads wait.
   * - `#stated` applies while the WAL is idle. It enforces only the limits that the operator has configured.
   * - `#whole` applies while the WAL is being written. If a limit is not configured, it uses a measured limit or that of an AWS gp3 volume.
   */
  readonly #stated = new Allowance(1_000);
  readonly #whole = new Allowance(100);
  /**
   * Set while the WAL's next commit is delayed to stay within the volume's limits. It says when the delay began, when an append last joined
   * the commit, and how large the commit is now.
   */
  #held: { readonly sinceMs: number; grownMs: number; bytes: number } | undefined;
  #lastWriteMs = Number.NEGATIVE_INFINITY;
  #window = { startMs: 0, operations: 0, bytes: 0, writtenBytes: 0, copyOperations: 0, hasReads: false };
  #writeShare = 1;
  #copyOperationsPerSecond = 0;
  #exhaustedReviews = 0;

  constructor(options: VolumeBudgetOptions) {
    const { stated, clock, logger, metrics } = options;
    this.#clock = clock;
    const { iops, bytesPerSecond, walCount = 1 } = stated;
    const [assumedIops, assumedBytes] = [GP3_BASELINE.operations / walCount, GP3_BASELINE.bytes / walCount];
    this.#operations = new VolumeLimit({ stated: iops, assumed: assumedIops, lowest: LOWEST.operations / walCount });
    this.#bytes = new VolumeLimit({ stated: bytesPerSecond, assumed: assumedBytes, lowest: LOWEST.bytes / walCount });
    const usualPerSecond = Math.min(USUAL_WRITES_PER_SECOND, Math.max(FEWEST_WRITES_PER_SECOND, assumedIops * WRITE_SHARE));
    this.#rate = new WriteRate(Math.max(usualPerSecond, (iops ?? 0) * WRITE_SHARE));
    this.#stalls = new StallWatch(clock);
    this.#report = new VolumeReport({ clock, logger, metrics, operations: this.#operations, bytes: this.#bytes });
    this.#reads = new ReadQueue({
      clock,
      getWaitMs: (nowMs) => (this.#isIdle(nowMs) ? this.#stated : this.#whole).getWaitMs(nowMs),
      onAdmitted: (nowMs, bytes, waitedMs) => this.#countRead(nowMs, bytes, waitedMs),
    });
    this.#setRates();
    this.#setReserves(0);
  }

  /**
   * True if the WAL's disk volume was a bottleneck in the last few seconds. Either it throttled requests, or the load reached its known
   * IOPS or throughput limit.
   */
  get isLimiting(): boolean {
    return this.#report.isLimiting;
  }

  /**
   * Returns how long the WAL's next commit must wait to stay within the volume's limits. `bytes` is the commit's current size. Appends may
   * join the commit while it waits, so call this again whenever it has grown.
   */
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

  /**
   * Counts a WAL commit that begins now against the volume's limits. `usedBytes` is its size without padding, and `writtenBytes` its size
   * with padding.
   */
  beginWrite(nowMs: number, usedBytes: number, writtenBytes: number): WatchedWrite {
    const held = this.#held;
    this.#held = undefined;
    this.#lastWriteMs = nowMs;
    this.#smallWrites.charge(nowMs, writtenBytes);
    this.#statedWrites.charge(nowMs, writtenBytes);
    this.#charge(nowMs, writtenBytes);
    this.#window.writtenBytes += writtenBytes;
    this.#report.writes.count(writtenBytes, nowMs - (held?.sinceMs ?? nowMs));
    if (this.#rate.noteWrite(nowMs, usedBytes, nowMs - (held?.grownMs ?? nowMs))) this.#setRates();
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

  /**
   * Charges the volume's IOPS and throughput budget for a write that is not a commit, such as zeros that initialize the blocks of a new WAL
   * file. Such a write is never delayed.
   */
  countOtherWrite(bytes: number): void {
    const nowMs = this.#clock.monotonicMs();
    this.#statedWrites.charge(nowMs, bytes);
    this.#charge(nowMs, bytes);
    this.#throttles.countWrite(bytes);
    this.#report.writes.count(bytes, 0);
  }

  /**
   * Charges a write to another broker's WAL replica against this volume's IOPS and throughput limits. The write is never delayed here,
   * because the other broker limits its own write rate.
   */
  countReplicaWrite(bytes: number): void {
    const nowMs = this.#clock.monotonicMs();
    this.#lastWriteMs = nowMs;
    if (this.#statedWrites.getWaitMs(nowMs) < COPY_DELAY_MS) this.#statedWrites.charge(nowMs, bytes);
    this.#charge(nowMs, bytes);
    this.#window.copyOperations += countOperations(bytes);
    this.#throttles.countRequest(bytes);
    this.#report.writes.count(bytes, 0);
  }

  /**
   * Whether a single read of `bytes` is so short that it does not noticeably delay the WAL's writes. Such a delay would also delay
   * acknowledgements.
   */
  isShortRead(bytes: number): boolean {
    const isUnlimited = this.#bytes.known === undefined && this.#isIdle(this.#clock.monotonicMs());
    return isUnlimited || bytes <= (this.#bytes.allowed * READ_MS) / 1000;
  }

  /** Resolves when the disk volume's rate limits allow a read of `bytes` to begin. */
  admitRead(bytes: number, purpose: ReadPurpose): Promise<void> {
    return this.#reads.admit(bytes, purpose);
  }

  close(): void {
    this.#reads.close();
    this.#stalls.stopTimer();
    this.#report.close();
  }

  #isIdle(nowMs: number): boolean {
    return nowMs - this.#lastWriteMs >= IDLE_MS;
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
    // Do not report throttling at rates below LEAST_REPORTED, because no volume has such a low limit. If so few writes all seem slow, this
    // process is usually short of CPU, and notices their completion late.
    if (delivered.operations >= LEAST_REPORTED.operations || delivered.bytes >= LEAST_REPORTED.bytes)
      this.#report.noteThrottled(throttling);
    // Some disk volumes throttle by queueing requests. The broker normally reacts by limiting itself to the rate that it measured. With few
    // reads that would not help. There are hardly any reads to slow down, and WAL appends already merge into fewer, larger writes while the
    // volume's queue is full.
    if (kind === "queued" && readShare < LEAST_READ_SHARE) return;
    // The volume has throttled, and this decides whether its IOPS limit or its throughput limit was hit. The broker compares the measured
    // IOPS and throughput with its own rate limits. If exactly one of the two is near its limit, that one was hit. Otherwise small
    // operations point to IOPS, and large ones to throughput.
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
    this.#rate.ceiling = Math.max(allowed - this.#copyOperationsPerSecond, allowed * OWN_WRITE_SHARE, FEWEST_WRITES_PER_SECOND);
    this.#smallWrites.rates = { ...NO_LIMIT, operations: this.#rate.perSecond };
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
