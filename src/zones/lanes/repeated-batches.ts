/**
 * Sends a record batch to a relay once, however many consumers fetch it there. Both ends of a stream keep a *window* with the last 4 MiB of
 * the responses that had records. The owner replaces a batch that is in its window by a reference, a *repeat*.
 *
 * Invariants:
 * - Both ends add the same bytes to their windows, in the order of the stream. So the relay has everything that a repeat can name.
 * - The owner compares every byte before it sends a repeat. So a repeat is right after any move, truncation or compaction.
 */
import { allocateUnfilled } from "../../base/buffer-pool.ts";
import { DamagedBytes } from "../../metadata/byte-codec.ts";
import { BATCH_HEADER_BYTES, batchSizeBytes } from "../../protocol/record-batch.ts";

export const WINDOW_BYTES = 4 * 1024 * 1024;

/** A part of a response that consists of whole record batches. */
export interface BatchSpan {
  readonly start: number;
  readonly end: number;
}

/** `length` bytes that begin `distance` bytes before the end of the window. They belong at position `at` of the sent bytes. */
export interface Repeat {
  readonly at: number;
  readonly distance: number;
  length: number;
}

/** A response without its repeated batches. The repeats are sorted by `at`, and name at most WINDOW_BYTES together. */
export interface PackedAnswer {
  readonly bytes: Uint8Array;
  readonly repeats: readonly Repeat[];
}

const INDEX_BITS = 14;
/** Where a batch has its CRC, and the low half of its base offset. */
const CRC_AT = 17;
const LOW_OFFSET_AT = 4;

class Window {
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

  copy(position: number, length: number, target: Uint8Array, targetAt: number): void {
    const at = position % WINDOW_BYTES;
    const first = Math.min(length, WINDOW_BYTES - at);
    this.#ring.copy(target, targetAt, at, at + first);
    if (first < length) this.#ring.copy(target, targetAt + first, 0, length - first);
  }
}

/** The owner's end. Every result of `pack` must be sent, in the order of the calls. */
export class SentBatches {
  readonly #window = new Window();
  /** Where the last batch with a given hash begins in the window. It is only a hint. */
  readonly #positions = new Float64Array(2 ** INDEX_BITS);

  /** `spans` must be sorted. */
  pack(answer: Uint8Array, spans: readonly BatchSpan[]): PackedAnswer {
    const window = this.#window;
    const view = new DataView(answer.buffer, answer.byteOffset, answer.byteLength);
    const repeats: Repeat[] = [];
    let repeatedBytes = 0;
    for (const { start, end } of spans) {
      for (let at = start, length = 0; at + BATCH_HEADER_BYTES <= end; at += length) {
        length = batchSizeBytes(answer, at);
        if (length < BATCH_HEADER_BYTES || at + length > end || repeatedBytes + length > WINDOW_BYTES) break;
        const [sentAt, last] = [at - repeatedBytes, repeats.at(-1)];
        const slot = Math.imul(view.getInt32(at + CRC_AT) ^ view.getInt32(at + LOW_OFFSET_AT), 0x9e3779b1) >>> (32 - INDEX_BITS);
        const position = this.#positions[slot]!;
        if (last?.at === sentAt && window.equals(window.end - last.distance + last.length, answer, at, length)) last.length += length;
        else if (window.equals(position, answer, at, length)) repeats.push({ at: sentAt, distance: window.end - position, length });
        else {
          this.#positions[slot] = window.end + sentAt;
          continue;
        }
        repeatedBytes += length;
      }
    }
    const bytes = repeats.length === 0 ? answer : leaveOut(answer, repeats, repeatedBytes);
    window.add(bytes);
    return { bytes, repeats };
  }
}

function leaveOut(answer: Uint8Array, repeats: readonly Repeat[], repeatedBytes: number): Uint8Array {
  const bytes = allocateUnfilled(answer.length - repeatedBytes);
  let [from, filled] = [0, 0];
  for (const { at, length } of repeats) {
    bytes.set(answer.subarray(from, from + at - filled), filled);
    from += at - filled + length;
    filled = at;
  }
  bytes.set(answer.subarray(from), filled);
  return bytes;
}

/** The relay's end. It must see every packed response of its stream, also those that no client waits for any more. */
export class ReceivedBatches {
  readonly #window = new Window();

  /** Returns the whole response. Throws DamagedBytes. */
  unpack(packed: PackedAnswer): Uint8Array {
    const answer = packed.repeats.length === 0 ? packed.bytes : this.#fillIn(packed);
    this.#window.add(packed.bytes);
    return answer;
  }

  #fillIn({ bytes, repeats }: PackedAnswer): Uint8Array {
    const window = this.#window;
    const repeatedBytes = repeats.reduce((sum, { length }) => sum + length, 0);
    if (repeatedBytes > WINDOW_BYTES) throw new DamagedBytes(`repeats of ${repeatedBytes} bytes`);
    const answer = allocateUnfilled(bytes.length + repeatedBytes);
    let [from, filled] = [0, 0];
    for (const { at, distance, length } of repeats) {
      if (at < from || at > bytes.length || !window.has(window.end - distance, length))
        throw new DamagedBytes("a repeat of bytes that were not sent");
      answer.set(bytes.subarray(from, at), filled);
      filled += at - from;
      window.copy(window.end - distance, length, answer, filled);
      filled += length;
      from = at;
    }
    answer.set(bytes.subarray(from), filled);
    return answer;
  }
}
