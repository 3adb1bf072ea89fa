/**
 * Splits the chunks from a socket into Kafka's frames, each a 4-byte big-endian length and that number of bytes. A frame that lies within
 * one chunk is a view of it. A frame that spans chunks is gathered in its own buffer, after the caller has reserved memory for the frame.
 * The buffer grows with the bytes that arrive, so the announced size alone allocates little. These buffers come from a pool, and the caller
 * may return one when its frame is no longer needed.
 */
import { assert } from "../base/assert.ts";
import type { BufferPool } from "../base/buffer-pool.ts";
import { findForeignProtocol } from "./foreign-protocol.ts";

/**
 * A request that spans several socket reads gets a buffer of its full size at once if it is at most this large. For a larger request, the
 * buffer starts at this size and grows as bytes arrive.
 */
const WHOLE_BUFFER_BYTES = 1024 * 1024;
const GROWTH_FACTOR = 4;

export type CutStep =
  /** A complete frame. `gatheredIn` is the pooled buffer that contains it, or undefined if the frame is a view of the chunk. */
  | { readonly kind: "frame"; readonly frame: Uint8Array; readonly gatheredIn: Uint8Array | undefined }
  /** The chunk from the socket is used up, and the next one is needed. */
  | { readonly kind: "more" }
  /**
   * The frame spans several chunks. The caller must reserve `bytes` of request memory, call `beginGathering`, and then call `step` again.
   */
  | { readonly kind: "claim"; readonly bytes: number }
  /** The frame length is invalid, so the stream cannot be parsed any further. */
  | { readonly kind: "bad"; readonly sizeBytes: number };

const MORE: CutStep = { kind: "more" };

export class FrameCutter {
  /** The byte position in the current socket chunk at which the next call of `step` continues. */
  position = 0;
  maxFrameBytes: number;
  readonly #buffers: BufferPool;
  #isFirstFrame = true;
  #headerBytes = 0;
  #header = 0;
  /** The size of the current frame; -1 when its length is not known yet. */
  #frameBytes = -1;
  #gathered: Uint8Array | undefined;
  #gatheredBytes = 0;

  constructor(maxFrameBytes: number, buffers: BufferPool) {
    this.maxFrameBytes = maxFrameBytes;
    this.#buffers = buffers;
  }

  /** True if a frame has begun and is not complete. */
  get isInsideFrame(): boolean {
    return this.#headerBytes > 0 || this.#frameBytes >= 0;
  }

  /** The size of the current frame; 0 when its length is not known yet. */
  get expectedBytes(): number {
    return Math.max(this.#frameBytes, 0);
  }

  /**
   * Parses `chunk` from `position` until a frame is complete or the caller must act. With `gathersAll`, every frame is copied into its own
   * buffer, even one that lies within the chunk. The caller is then asked to reserve memory ("claim") only once the first byte after the
   * frame's length has arrived.
   */
  step(chunk: Uint8Array, gathersAll = false): CutStep {
    if (this.#gathered !== undefined) return this.#gather(chunk);
    if (this.#frameBytes < 0) {
      if (!this.#readHeader(chunk)) return MORE;
      if (this.#frameBytes < 0 || this.#frameBytes > this.maxFrameBytes) return { kind: "bad", sizeBytes: this.#frameBytes };
      if (this.#isFirstFrame) {
        this.#isFirstFrame = false;
        // Another protocol can look like a valid size. A PROXY header of version 2 reads as 219 MB, which a limit of 256 MiB allows.
        if (findForeignProtocol(this.#frameBytes) !== undefined) return { kind: "bad", sizeBytes: this.#frameBytes };
      }
    }
    const size = this.#frameBytes;
    if (gathersAll && size > 0) return this.position < chunk.length ? { kind: "claim", bytes: size } : MORE;
    if (chunk.length - this.position < size) return { kind: "claim", bytes: size };
    const start = this.position;
    this.position += size;
    this.#frameBytes = -1;
    return { kind: "frame", frame: chunk.subarray(start, start + size), gatheredIn: undefined };
  }

  /** Starts to copy the current frame into its own buffer. Call it after `step` has returned "claim" and the memory is reserved. */
  beginGathering(): void {
    assert(this.#frameBytes >= 0 && this.#gathered === undefined, "no frame waits to be gathered");
    this.#gathered = this.#buffers.take(Math.min(this.#frameBytes, WHOLE_BUFFER_BYTES));
    this.#gatheredBytes = 0;
  }

  #readHeader(chunk: Uint8Array): boolean {
    while (this.#headerBytes < 4) {
      if (this.position >= chunk.length) return false;
      this.#header = (this.#header << 8) | (chunk[this.position++] ?? 0);
      this.#headerBytes++;
    }
    this.#frameBytes = this.#header;
    this.#header = 0;
    this.#headerBytes = 0;
    return true;
  }

  #gather(chunk: Uint8Array): CutStep {
    let buffer = this.#gathered;
    assert(buffer !== undefined, "gather without a buffer");
    const taken = Math.min(this.#frameBytes - this.#gatheredBytes, chunk.length - this.position);
    const filledBytes = this.#gatheredBytes + taken;
    if (filledBytes > buffer.length) {
      const grown = this.#buffers.take(Math.min(this.#frameBytes, Math.max(filledBytes, buffer.length * GROWTH_FACTOR)));
      grown.set(buffer.subarray(0, this.#gatheredBytes));
      this.#buffers.give(buffer);
      buffer = grown;
      this.#gathered = grown;
    }
    buffer.set(chunk.subarray(this.position, this.position + taken), this.#gatheredBytes);
    this.position += taken;
    this.#gatheredBytes = filledBytes;
    if (filledBytes < this.#frameBytes) return MORE;
    const frame = buffer.subarray(0, this.#frameBytes);
    this.#gathered = undefined;
    this.#frameBytes = -1;
    return { kind: "frame", frame, gatheredIn: buffer };
  }
}
