/** The memory of a connection's current socket chunk. It belongs to the transport, or to the `ChunkPool` if the chunk was copied. */
import type { TransportConnection } from "../base/transport.ts";
import type { ChunkPool } from "./chunk-pool.ts";
import type { MemoryLease } from "./memory-gate.ts";

export class ChunkMemory {
  /** True if a request in the chunk may still be referenced after its response, so the memory must not be reused. */
  isKept = false;
  readonly #transport: TransportConnection;
  readonly #pool: ChunkPool;
  #pooled: Uint8Array | undefined;

  constructor(transport: TransportConnection, pool: ChunkPool) {
    this.#transport = transport;
    this.#pool = pool;
  }

  copyToPool(chunk: Uint8Array): Uint8Array {
    this.#pooled = this.#pool.copy(chunk);
    const copy = this.#pooled.subarray(0, chunk.length);
    this.#recycle(chunk);
    return copy;
  }

  /** The memory is reused when `lease` has ended. If it is kept, it is left to the garbage collector. */
  release(chunk: Uint8Array | undefined, lease: MemoryLease | undefined): void {
    if (chunk !== undefined && !this.isKept) {
      const recycle = this.#pooled === undefined ? this.#recycle : this.#pool.give;
      if (lease === undefined) recycle(this.#pooled ?? chunk);
      else lease.recycleAfterwards(this.#pooled ?? chunk, recycle);
    }
    this.#pooled = undefined;
    this.isKept = false;
  }

  readonly #recycle = (chunk: Uint8Array): void => this.#transport.recycle?.(chunk);
}
