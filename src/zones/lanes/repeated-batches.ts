/**
 * Sends a record batch over a lane once, however many consumers fetch it there. Both ends keep a *window* with the last 4 MiB of sent
 * batches. The owner replaces a batch that is in its window by a reference, a *repeat*.
 *
 * Invariants:
 * - Both ends add the same bytes to their windows, in the order of the lane. So the relay has everything that a repeat can name.
 * - The owner compares every byte before it sends a repeat. So a repeat is right after any move, truncation or compaction.
 * - A repeat names only a batch that was sent to the same tenant.
 */
import { allocateUnfilled } from "../../base/buffer-pool.ts";
import { batchSizeBytes } from "../../protocol/record-batch.ts";
import type { LaneMessage } from "./lane-messages.ts";

export const WINDOW_BYTES = 4 * 1024 * 1024;

const INDEX_BITS = 14;
/** Where a batch has its CRC, and the low half of its base offset. */
const CRC_AT = 17;
const LOW_OFFSET_AT = 4;

/** Both ends add the bytes of each `records` message. The relay must do that also for a connection that has ended. */
export class BatchWindow {
  /** The number of bytes that were ever added. */
  end = 0;
  readonly #ring = Buffer.from(allocateUnfilled(WINDOW_BYTES).buffer);

  has(position: number, length: number): boolean {
    return position >= Math.max(0, this.end - WINDOW_BYTES) && position + length <= this.end;
  }

  add(bytes: Uint8Array): void {
    const kept = bytes.subarray(Math.max(0, bytes.length - WINDOW_BYTES));
    this.end += bytes.length;
    const at = (this.end - kept.length) % WINDOW_BYTES;
    this.#ring.set(kept.subarray(0, WINDOW_BYTES - at), at);
    this.#ring.set(kept.subarray(WINDOW_BYTES - at));
  }

  equals(position: number, bytes: Uint8Array, start: number, length: number): boolean {
    if (!this.has(position, length)) return false;
    const at = position % WINDOW_BYTES;
    const first = Math.min(length, WINDOW_BYTES - at);
    if (this.#ring.compare(bytes, start, start + first, at, at + first) !== 0) return false;
    return first === length || this.#ring.compare(bytes, start + first, start + length, 0, length - first) === 0;
  }

  /** Returns a copy of the bytes that a repeat names, or undefined if they were never sent. */
  tryCopy(distance: number, length: number): Uint8Array | undefined {
    if (!this.has(this.end - distance, length)) return undefined;
    const bytes = allocateUnfilled(length);
    const at = (this.end - distance) % WINDOW_BYTES;
    const first = Math.min(length, WINDOW_BYTES - at);
    this.#ring.copy(bytes, 0, at, at + first);
    if (first < length) this.#ring.copy(bytes, first, 0, length - first);
    return bytes;
  }
}

/** The owner's end. */
export class SentBatches {
  readonly #window = new BatchWindow();
  /** Where the last batch with a given hash begins in the window, and whose it was. It is only a hint. */
  readonly #positions = new Float64Array(2 ** INDEX_BITS);
  readonly #tenants = new Array<string | undefined>(2 ** INDEX_BITS);

  /** Turns whole batches into `records` and `repeat` messages. All of them must be sent, in their order. */
  pack(batches: Uint8Array, tenant: string | undefined): LaneMessage[] {
    const window = this.#window;
    const view = new DataView(batches.buffer, batches.byteOffset, batches.byteLength);
    const messages: LaneMessage[] = [];
    let repeat: { readonly type: "repeat"; readonly distance: number; sizeBytes: number } | undefined;
    /** The batches from here to the current one are new, and not in the window yet. */
    let newAt = 0;
    const sendNew = (end: number): void => {
      if (end === newAt) return;
      messages.push({ type: "records", bytes: batches.subarray(newAt, end) });
      window.add(batches.subarray(newAt, end));
      repeat = undefined;
    };
    for (let at = 0, length = 0; at < batches.length; at += length) {
      length = batchSizeBytes(batches, at);
      const slot = Math.imul(view.getInt32(at + CRC_AT) ^ view.getInt32(at + LOW_OFFSET_AT), 0x9e3779b1) >>> (32 - INDEX_BITS);
      const position = this.#positions[slot]!;
      const staysInWindow = position >= window.end + at - newAt - WINDOW_BYTES;
      if (this.#tenants[slot] !== tenant || !staysInWindow || !window.equals(position, batches, at, length)) {
        this.#positions[slot] = window.end + at - newAt;
        this.#tenants[slot] = tenant;
        continue;
      }
      sendNew(at);
      newAt = at + length;
      if (repeat !== undefined && window.end - repeat.distance + repeat.sizeBytes === position) repeat.sizeBytes += length;
      else {
        repeat = { type: "repeat", distance: window.end - position, sizeBytes: length };
        messages.push(repeat);
      }
    }
    sendNew(batches.length);
    return messages;
  }
}
