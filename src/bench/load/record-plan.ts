/**
 * The schedule of one producer: when its records are due, and to which partitions they go. It does not depend on the cluster's speed.
 * Overdue records are only counted and not built, so a long stall takes no memory. Times are milliseconds since the start of the run.
 */
import { partitionOfKey } from "../../protocol/partitioner.ts";
import type { BenchLoad } from "../bench-options.ts";

export interface PlannedKey {
  readonly bytes: Uint8Array;
  readonly partition: number;
}

export class RecordPlan {
  readonly #load: BenchLoad;
  readonly #producer: number;
  #takenCount = 0;
  #partition: number;
  #endMs: number;

  /** `producer` counts from 0. Records are assigned to the producers round-robin. */
  constructor(load: BenchLoad, producer: number) {
    this.#load = load;
    this.#producer = producer;
    this.#partition = Math.floor((producer * load.partitions) / load.producers);
    this.#endMs = load.durationMs;
  }

  get endMs(): number {
    return this.#endMs;
  }

  /** The partition for records without a key. */
  get partition(): number {
    return this.#partition;
  }

  /** The planned time of the next record. It is infinite after the last one. */
  getNextMs(nowMs: number): number {
    const { rate } = this.#load;
    const plannedMs = rate === "max" ? nowMs : (1000 * this.#getNumber()) / rate;
    return plannedMs < this.#endMs ? plannedMs : Number.POSITIVE_INFINITY;
  }

  /** Returns the key of the record that is due next, and advances the schedule past that record. */
  take(): PlannedKey | undefined {
    const { keys, partitions } = this.#load;
    const number = keys === 0 ? undefined : this.#getNumber() % keys;
    this.#takenCount++;
    if (number === undefined) return undefined;
    const bytes = encodeAscii(`key-${number}`);
    return { bytes, partition: partitionOfKey(bytes, partitions) };
  }

  nextPartition(): void {
    this.#partition = (this.#partition + 1) % this.#load.partitions;
  }

  endEarly(nowMs: number): void {
    this.#endMs = Math.min(this.#endMs, nowMs);
  }

  countUntaken(untilMs: number): number {
    const { rate, producers } = this.#load;
    return rate === "max"
      ? 0
      : Math.max(0, Math.ceil(((Math.min(this.#endMs, untilMs) * rate) / 1000 - this.#getNumber()) / producers - 1e-6));
  }

  #getNumber(): number {
    return this.#takenCount * this.#load.producers + this.#producer;
  }
}

/** For a short text, this loop takes a fraction of the time of `Buffer.from`. */
function encodeAscii(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < bytes.length; at++) bytes[at] = text.charCodeAt(at);
  return bytes;
}
