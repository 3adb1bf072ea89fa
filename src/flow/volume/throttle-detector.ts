/**
 * Distinguishes a volume at its IOPS or throughput limit from a busy machine, on which writes are also slow now and then. A limit shows in
 * one of two patterns:
 *
 * - Periodic: the volume gets a budget for each period, and stalls when that is spent. The stalls end at regular intervals.
 * - Queued: the volume serves requests at a fixed rate, and most writes wait in its queue.
 *
 * In both patterns, the rate between the end of one stall and the end of a later one is the volume's limit.
 */
import { countOperations, type Rates } from "./allowance.ts";

/** Write stalls are remembered for this long. That is enough to see the pattern of a volume whose budget is refilled once a second. */
const KEPT_MS = 3_500;
/** Write stalls count as periodic throttling only if they span at least this time. */
const PERIODIC_SPAN_MS = 150;
/** Write stalls count as periodic throttling only if writes were stalled for at least this share of the measured time. */
const PERIODIC_STALLED_SHARE = 0.05;
/**
 * For write stalls to count as periodic, each must end within a time window around its expected time. This is the width of that window, as
 * a share of the period.
 */
const PERIOD_TOLERANCE = 0.1;
/**
 * A write stall of at least this duration counts as long. Three long stalls at regular intervals show that the volume throttles. Shorter
 * stalls can also come from the CPU scheduler, so four of them are needed.
 */
const LONG_STALL_MS = 15;
/** Write stalls must go on for at least this long to count as "queued" throttling, in which the volume serves requests at a fixed rate. */
const QUEUED_SPAN_MS = 500;
/**
 * Write stalls count as "queued" throttling only if they cover at least this fraction of the measured time, or of the writes during that
 * time.
 */
const QUEUED_SHARE = 0.5;
/** The fewest stalls that form a pattern. Three stalls have two intervals, which can be compared. */
const FEWEST_STALLS = 3;

export interface Throttling {
  readonly kind: "periodic" | "queued";
  /**
   * The length of the period in which the volume's throttling was measured. It runs from the end of one write stall to the end of a later
   * one.
   */
  readonly spanMs: number;
  /** The IOPS and throughput that the volume delivered while it throttled, for reads and writes together. */
  readonly delivered: Rates;
  /** The share of the measured time in which writes were stalled, from 0 to 1. */
  readonly stalledShare: number;
  /** The share of the volume's operations that were reads, from 0 to 1. */
  readonly readShare: number;
}

interface Totals {
  operations: number;
  readOperations: number;
  writes: number;
  bytes: number;
  stalledMs: number;
}

/** The volume's counters of operations, bytes and stall time, as they were at the end of one write stall. */
interface Mark extends Readonly<Totals> {
  readonly atMs: number;
  readonly lengthMs: number;
}

export class ThrottleDetector {
  readonly #totals: Totals = { operations: 0, readOperations: 0, writes: 0, bytes: 0, stalledMs: 0 };
  /** For each recent write stall, the volume's operation and byte counters as they were when the stall ended. The oldest is first. */
  #marks: Mark[] = [];

  countWrite(bytes: number): void {
    this.#totals.writes += 1;
    this.countRequest(bytes);
  }

  /**
   * Counts one operation on the volume. For a write whose duration is not measured, call this instead of `countWrite`. Such a write then
   * does not affect the fraction of writes that have stalled.
   */
  countRequest(bytes: number): void {
    this.#totals.operations += countOperations(bytes);
    this.#totals.bytes += bytes;
  }

  countRead(bytes: number): void {
    this.#totals.readOperations += countOperations(bytes);
    this.countRequest(bytes);
  }

  /**
   * Records a write stall that has just ended. If the recent stalls show that the volume throttles, it returns the measurement and forgets
   * those stalls.
   */
  noteStall(nowMs: number, lengthMs: number): Throttling | undefined {
    this.#totals.stalledMs += lengthMs;
    const last = { ...this.#totals, atMs: nowMs, lengthMs };
    this.#marks = [...this.#marks.filter(({ atMs }) => nowMs - atMs <= KEPT_MS), last];
    const throttling = findPeriodic(this.#marks, last) ?? findQueued(this.#marks, last);
    if (throttling !== undefined) this.#marks = [];
    return throttling;
  }
}

function findPeriodic(marks: readonly Mark[], last: Mark): Throttling | undefined {
  // Periodic throttling of a volume causes write stalls of similar length. So ignore the stalls that are shorter than a third of the latest
  // one.
  const alike = marks.filter(({ lengthMs }) => lengthMs >= last.lengthMs / 3);
  const stalls = takeNewest(alike, last, last.lengthMs >= LONG_STALL_MS ? FEWEST_STALLS : FEWEST_STALLS + 1, PERIODIC_SPAN_MS);
  const [first] = stalls;
  if (first === undefined) return undefined;
  const periodMs = (last.atMs - first.atMs) / (stalls.length - 1);
  const isRegular = stalls.every(({ atMs }, index) => Math.abs(atMs - first.atMs - index * periodMs) <= (PERIOD_TOLERANCE * periodMs) / 2);
  const throttling = measure("periodic", first, last);
  return isRegular && throttling.stalledShare >= PERIODIC_STALLED_SHARE ? throttling : undefined;
}

function findQueued(marks: readonly Mark[], last: Mark): Throttling | undefined {
  const stalls = takeNewest(marks, last, FEWEST_STALLS + 1, QUEUED_SPAN_MS);
  const [first] = stalls;
  if (first === undefined) return undefined;
  const throttling = measure("queued", first, last);
  const stalledWrites = (stalls.length - 1) / (last.writes - first.writes);
  return Math.max(throttling.stalledShare, stalledWrites) >= QUEUED_SHARE ? throttling : undefined;
}

/**
 * Returns the most recent write stalls: as few as possible, but at least `count`, and with at least `spanMs` between the first and the
 * last. The result is empty if the recorded stalls are not enough.
 */
function takeNewest(marks: readonly Mark[], last: Mark, count: number, spanMs: number): readonly Mark[] {
  const start = marks.findLastIndex(({ atMs }, index) => marks.length - index >= count && last.atMs - atMs >= spanMs);
  return start < 0 ? [] : marks.slice(start);
}

function measure(kind: Throttling["kind"], first: Mark, last: Mark): Throttling {
  const spanMs = last.atMs - first.atMs;
  const operations = last.operations - first.operations;
  return {
    kind,
    spanMs,
    delivered: { operations: (operations * 1000) / spanMs, bytes: ((last.bytes - first.bytes) * 1000) / spanMs },
    stalledShare: Math.min(1, (last.stalledMs - first.stalledMs) / spanMs),
    readShare: (last.readOperations - first.readOperations) / operations,
  };
}
