/**
 * Tells a volume that is at its limit from a busy machine, where writes are also slow now and then. A limit shows in one of two ways:
 *
 * - periodic: the volume gets a budget for each period, and stalls when it is spent. The stalls end at equal distances.
 * - queued: the volume serves requests at its rate, and most writes wait in its queue.
 *
 * In both cases it delivers exactly its limit between the end of one stall and the end of a later one.
 */
import { countOperations, type Rates } from "./allowance.ts";

/** Long enough for a volume that gets its budget once a second. */
const KEPT_MS = 3_500;
const PERIODIC_SPAN_MS = 150;
const PERIODIC_STALLED_SHARE = 0.05;
const PERIOD_TOLERANCE = 0.1;
/** The scheduler causes shorter stalls too, so one more of them is needed. */
const LONG_STALL_MS = 15;
const QUEUED_SPAN_MS = 500;
const QUEUED_SHARE = 0.5;
const FEWEST_STALLS = 3;

export interface Throttling {
  readonly kind: "periodic" | "queued";
  /** How long the measurement has taken. */
  readonly spanMs: number;
  /** Reads and writes together. */
  readonly delivered: Rates;
  /** A share of the time, between 0 and 1. */
  readonly stalledShare: number;
  /** A share of the operations, between 0 and 1. */
  readonly readShare: number;
}

interface Totals {
  operations: number;
  readOperations: number;
  writes: number;
  bytes: number;
  stalledMs: number;
}

/** The end of a stall. */
interface Mark extends Readonly<Totals> {
  readonly atMs: number;
  readonly lengthMs: number;
}

export class ThrottleDetector {
  readonly #totals: Totals = { operations: 0, readOperations: 0, writes: 0, bytes: 0, stalledMs: 0 };
  /** Oldest first. */
  #marks: Mark[] = [];

  countWrite(bytes: number): void {
    this.#totals.writes += 1;
    this.#totals.operations += countOperations(bytes);
    this.#totals.bytes += bytes;
  }

  /** It uses the volume, but is not watched for stalls. As one of `writes` it would lower the share of those that stall. */
  countUnwatchedWrite(bytes: number): void {
    this.#totals.operations += countOperations(bytes);
    this.#totals.bytes += bytes;
  }

  countRead(bytes: number): void {
    this.#totals.readOperations += countOperations(bytes);
    this.#totals.operations += countOperations(bytes);
    this.#totals.bytes += bytes;
  }

  /** A stall has ended. After a result, the stalls so far are forgotten. */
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
  // Much shorter stalls in between have another cause.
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

/** The fewest newest marks that are at least `count` and span `spanMs`. Empty if there are not enough. */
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
