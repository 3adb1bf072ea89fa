/**
 * Pooled buffers for records that are relayed between zones. Each relayed byte is copied several times, and allocating new memory for each
 * copy would cost more CPU than the copy itself.
 */
import { allocateUnfilled, BufferPool, POISON_BYTE } from "../base/buffer-pool.ts";
import type { Clock } from "../base/clock.ts";

export interface LentBytes {
  /** The buffer, whose initial content is arbitrary. */
  readonly bytes: Uint8Array;
  /** Returns the buffer to the pool. Call it once, when no view of it is in use any more. */
  giveBack(): void;
}

const POOLED_FROM_BYTES = 32 * 1024;
const RETAINED_BYTES = 32 * 1024 * 1024;
const IDLE_MS = 2_000;

export class RelayBuffers {
  readonly #pool: BufferPool;
  readonly #poisonReleased: boolean;

  constructor(clock: Clock, poisonReleased = false) {
    this.#poisonReleased = poisonReleased;
    this.#pool = new BufferPool({ clock, retainedBytes: RETAINED_BYTES, idleMs: IDLE_MS, poisonReleased });
  }

  take(sizeBytes: number): LentBytes {
    if (sizeBytes < POOLED_FROM_BYTES) {
      const bytes = allocateUnfilled(sizeBytes);
      return { bytes, giveBack: () => void (this.#poisonReleased && bytes.fill(POISON_BYTE)) };
    }
    const buffer = this.#pool.take(sizeBytes);
    return { bytes: buffer.subarray(0, sizeBytes), giveBack: () => this.#pool.give(buffer) };
  }
}
