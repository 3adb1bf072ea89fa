/**
 * Limits the request memory of all connections. Memory for a request is reserved before the request is decoded. Received bytes that wait
 * for such a reservation take memory too. If they exceed half of the budget, connections stop reading, except to complete a request whose
 * memory is already reserved.
 */
import { ByteBudget } from "../base/byte-budget.ts";
import type { Clock } from "../base/clock.ts";
import { LastingCondition } from "../base/waits/lasting-condition.ts";
import { LARGE_BATCH_BYTES } from "../config/limits.ts";
import type { Logger } from "../telemetry/telemetry.ts";

/**
 * The share of the request memory that large requests may use together. The rest is kept for small requests, which complete in milliseconds
 * and so always find room.
 */
const LARGE_FRAMES_SHARE = 3 / 4;
const REPORTED_AFTER_MS = 5_000;

export const MEMORY_WARNING = "requests wait for memory, because request.memory.bytes is used up";

/**
 * A connection that is told when too many received bytes wait for request memory. It must stop reading new requests while `isPressing` is
 * true.
 */
export interface PressureListener {
  setPressure(isPressing: boolean): void;
}

export class MemoryGate {
  readonly budget: ByteBudget;
  readonly connections = new Set<PressureListener>();
  #heldChunkBytes = 0;
  #pressing = false;

  constructor(capacityBytes: number) {
    this.budget = new ByteBudget(capacityBytes, {
      aboveBytes: LARGE_BATCH_BYTES,
      shareBytes: Math.ceil(capacityBytes * LARGE_FRAMES_SHARE),
    });
  }

  get heldBytes(): number {
    return this.#heldChunkBytes;
  }

  get isPressing(): boolean {
    return this.#pressing;
  }

  hold(bytes: number): void {
    this.#heldChunkBytes += bytes;
    if (!this.#pressing && this.#heldChunkBytes > this.budget.capacityBytes / 2) this.#setPressing(true);
  }

  unhold(bytes: number): void {
    this.#heldChunkBytes -= bytes;
    if (this.#pressing && this.#heldChunkBytes < this.budget.capacityBytes / 4) this.#setPressing(false);
  }

  #setPressing(isPressing: boolean): void {
    this.#pressing = isPressing;
    for (const connection of [...this.connections]) connection.setPressure(isPressing);
  }
}

/** Logs a warning when connections have been waiting for request memory for 5 s, and another line when that ends. */
export function watchMemoryWaits({ budget }: MemoryGate, clock: Clock, logger: Logger): LastingCondition {
  const message = `${MEMORY_WARNING}; if the WAL and the bucket keep up, raise it`;
  return new LastingCondition({
    clock,
    isPresent: () => budget.waitingCount > 0,
    afterMs: REPORTED_AFTER_MS,
    onBegun: () => logger.warn("server.memory-full", message, { connections: budget.waitingCount, limitBytes: budget.capacityBytes }),
    onEnded: () => logger.info("server.memory-sufficient", "requests no longer wait for memory"),
  });
}

/**
 * A reference-counted reservation of request memory. The requests in one socket read share it, and it is released when the last of them is
 * done.
 */
export class MemoryLease {
  readonly #budget: ByteBudget;
  readonly #bytes: number;
  #references = 1;
  #memory: Uint8Array | undefined;
  #recycle: ((memory: Uint8Array) => void) | undefined;

  /** Takes over a reservation. The caller must already have reserved `bytes` in `budget`. */
  constructor(budget: ByteBudget, bytes: number) {
    this.#budget = budget;
    this.#bytes = bytes;
  }

  /** Arranges that `recycle` is called with `memory` once the last request that uses this reservation is done. */
  recycleAfterwards(memory: Uint8Array, recycle: (memory: Uint8Array) => void): void {
    this.#memory = memory;
    this.#recycle = recycle;
  }

  retain(): this {
    this.#references++;
    return this;
  }

  release(): void {
    this.#references--;
    if (this.#references > 0) return;
    if (this.#memory !== undefined) this.#recycle?.(this.#memory);
    this.#budget.release(this.#bytes);
  }
}
