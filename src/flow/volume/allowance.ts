/**
 * A rate limiter for device operations, with one limit for operations a second and one for bytes a second. After a quiet time, a small
 * burst passes without waiting.
 */
import { payUntilMs } from "../../base/rates/paid-until.ts";

/** The largest request that EBS counts as one I/O operation. A larger request counts as several. */
export const OPERATION_BYTES = 256 * 1024;

/** The rate limiter allows a burst of this many milliseconds' worth of bytes, so that a timer that fires late costs no throughput. */
const BYTES_BURST_MS = 5;
/** The rate limiter allows a burst of at least this many milliseconds' worth of operations. */
const OPERATIONS_BURST_MS = 10;
/**
 * The rate limiter lets a burst of this many device operations pass without delay. That covers the WAL commits of one Kafka transaction,
 * which follow each other closely.
 */
const BURST_OPERATIONS = 8;

/** A volume's rates, in operations a second and bytes a second. Infinity means no limit. */
export interface Rates {
  readonly operations: number;
  readonly bytes: number;
}

export const NO_LIMIT: Rates = { operations: Number.POSITIVE_INFINITY, bytes: Number.POSITIVE_INFINITY };
/** The IOPS and throughput that every EBS gp3 volume has without extra provisioning. */
export const GP3_BASELINE: Rates = { operations: 3_000, bytes: 125_000_000 };

export function countOperations(bytes: number): number {
  return Math.ceil(bytes / OPERATION_BYTES);
}

export class Allowance {
  rates = NO_LIMIT;
  readonly #longestWaitMs: number;
  #operationsPaidMs = 0;
  #bytesPaidMs = 0;

  /**
   * `longestWaitMs` caps the wait that this rate limiter imposes. Some disk operations count against the rate, but are never delayed
   * themselves. Without the cap, they could build up an unlimited wait for the operations that are delayed.
   */
  constructor(longestWaitMs: number) {
    this.#longestWaitMs = longestWaitMs;
  }

  /** Returns how long the next operation must wait to keep within the rates, or 0 if it may begin now. */
  getWaitMs(nowMs: number): number {
    return Math.max(0, this.#operationsPaidMs - this.#operationsBurstMs - nowMs, this.#bytesPaidMs - BYTES_BURST_MS - nowMs);
  }

  charge(nowMs: number, bytes: number): void {
    const latestMs = nowMs + this.#longestWaitMs;
    const operationsMs = (countOperations(bytes) * 1000) / this.rates.operations;
    this.#operationsPaidMs = payUntilMs(this.#operationsPaidMs, operationsMs, nowMs, latestMs + this.#operationsBurstMs);
    this.#bytesPaidMs = payUntilMs(this.#bytesPaidMs, (bytes * 1000) / this.rates.bytes, nowMs, latestMs + BYTES_BURST_MS);
  }

  get #operationsBurstMs(): number {
    return Math.max(OPERATIONS_BURST_MS, (BURST_OPERATIONS * 1000) / this.rates.operations);
  }
}
