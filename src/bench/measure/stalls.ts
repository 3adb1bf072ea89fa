/**
 * Finds the stalls of a bench run, which are periods in which records waited too long. Overlapping waits are merged into one stall. Only
 * the `MAX_STALLS` longest stalls are kept.
 */
import type { Stall } from "../bench-result.ts";

export const MAX_STALLS = 200;

export type WaitKind = "acknowledgementMs" | "deliveryMs";

interface OpenStall extends Record<WaitKind, number> {
  startMs: number;
  endMs: number;
  ownPauseMs: number;
  readonly partitions: Set<number>;
  readonly brokers: Set<number>;
}

export class Stalls {
  count = 0;
  /** The stalls in chronological order. They do not overlap. */
  readonly #stalls: OpenStall[] = [];
  #lastPause = { startMs: 0, endMs: 0 };

  /**
   * Notes a period in which the bench's own event loop did not run, so that a stall is not blamed on the cluster. `noteWait` may be called
   * for that period before or after this.
   */
  noteOwnPause(startMs: number, endMs: number): void {
    this.#lastPause = { startMs, endMs };
    const last = this.#stalls.at(-1);
    if (last !== undefined) this.#addPause(last);
  }

  /**
   * Notes that a record of the partition has waited too long, from `startMs` to `endMs`. Calls must come in the order of `endMs`. `broker`
   * is the node id of the partition's leader, or -1 if that is unknown.
   */
  noteWait(kind: WaitKind, startMs: number, endMs: number, partition: number, broker: number): void {
    let stall = this.#stalls.at(-1);
    if (stall === undefined || stall.endMs < startMs) {
      if (this.#stalls.length === MAX_STALLS) this.#dropShortest();
      stall = { startMs, endMs, acknowledgementMs: 0, deliveryMs: 0, ownPauseMs: 0, partitions: new Set(), brokers: new Set() };
      this.#stalls.push(stall);
      this.count++;
    }
    stall.startMs = Math.min(stall.startMs, startMs);
    stall.endMs = endMs;
    stall[kind] = Math.max(stall[kind], endMs - startMs);
    if (!stall.partitions.has(partition) && broker >= 0) stall.brokers.add(broker);
    stall.partitions.add(partition);
    this.#addPause(stall);
    while ((this.#stalls.at(-2)?.endMs ?? -1) >= stall.startMs) this.#absorb(stall, this.#stalls.splice(-2, 1)[0]!);
  }

  list(): Stall[] {
    return this.#stalls.map(({ startMs, endMs, acknowledgementMs, deliveryMs, ownPauseMs, partitions, brokers }) => ({
      startMs: Math.round(startMs),
      lengthMs: Math.round(endMs - startMs),
      acknowledgementMs: Math.round(acknowledgementMs),
      deliveryMs: Math.round(deliveryMs),
      partitions: partitions.size,
      brokers: [...brokers].sort((left, right) => left - right),
      isOwnPause: 2 * ownPauseMs >= endMs - startMs,
    }));
  }

  #addPause(stall: OpenStall): void {
    const { startMs, endMs } = this.#lastPause;
    stall.ownPauseMs = Math.max(stall.ownPauseMs, Math.min(endMs, stall.endMs) - Math.max(startMs, stall.startMs));
  }

  #absorb(stall: OpenStall, earlier: OpenStall): void {
    stall.startMs = Math.min(stall.startMs, earlier.startMs);
    for (const field of ["acknowledgementMs", "deliveryMs", "ownPauseMs"] as const) stall[field] = Math.max(stall[field], earlier[field]);
    for (const partition of earlier.partitions) stall.partitions.add(partition);
    for (const broker of earlier.brokers) stall.brokers.add(broker);
    this.count--;
  }

  #dropShortest(): void {
    const lengths = this.#stalls.map(({ startMs, endMs }) => endMs - startMs);
    this.#stalls.splice(lengths.indexOf(Math.min(...lengths)), 1);
  }
}
