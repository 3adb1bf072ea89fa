/**
 * An in-memory connection between an HTTP user's Kafka client and this broker. Written bytes are copied, and delivered in a later
 * event-loop iteration.
 *
 * A write is accepted in full, unless the pipe is opened with a window. So the writer must limit what it sends before it gets a response.
 */
import { BufferPool } from "../../base/buffer-pool.ts";
import type { Clock } from "../../base/clock.ts";
import { copyBytes } from "../../base/copy-bytes.ts";
import type { ConnectionEvents, TransportConnection } from "../../base/transport.ts";

/**
 * The maximum bytes that the pipe delivers in one event-loop iteration. The receiver copies what it gets, which blocks the event loop and
 * delays Kafka producers.
 */
const ITERATION_BYTES = 128 * 1024;
/** The window for a broker's responses. The broker keeps the rest of a response, as it does for a slow client. */
export const RESPONSE_WINDOW_BYTES = ITERATION_BYTES;
const MIN_POOLED_BYTES = 16 * 1024;
/** The settings of the buffer pool for the pipe's chunks. It retains enough memory for one Fetch response. */
const POOL = { retainedBytes: 2 * 1024 * 1024, idleMs: 500 };

class PipeEnd implements TransportConnection {
  readonly remoteAddress: string;
  other!: PipeEnd;
  events!: ConnectionEvents;
  readonly #clock: Clock;
  readonly #arrived: Uint8Array[] = [];
  /** Each end of the pipe has its own buffer pool, so that a buffer with one user's data is never reused for another user. */
  readonly #pool: BufferPool;
  /** Maps each chunk to its pooled buffer. */
  readonly #pooled = new WeakMap<Uint8Array, Uint8Array>();
  #state: "open" | "closing" | "ended" = "open";
  #isPaused = false;
  #isScheduled = false;
  #arrivedBytes = 0;
  /** This end takes no writes while the other has so many undelivered bytes. */
  readonly #windowBytes: number;
  #isFull = false;

  constructor(clock: Clock, remoteAddress: string, windowBytes = Number.POSITIVE_INFINITY) {
    this.#windowBytes = windowBytes;
    this.#clock = clock;
    this.#pool = new BufferPool({ clock, ...POOL });
    this.remoteAddress = remoteAddress;
  }

  write(bytes: Uint8Array): number {
    if (this.#state !== "open") return 0;
    const { other } = this;
    let at = 0;
    for (; at < bytes.length && other.#arrivedBytes < this.#windowBytes; at += ITERATION_BYTES) {
      const chunk = other.#copy(bytes.subarray(at, at + ITERATION_BYTES));
      other.#arrived.push(chunk);
      other.#arrivedBytes += chunk.length;
    }
    other.#schedule();
    this.#isFull ||= at < bytes.length;
    return Math.min(at, bytes.length);
  }

  recycle(chunk: Uint8Array): void {
    const memory = this.#pooled.get(chunk);
    if (memory === undefined) return;
    this.#pooled.delete(chunk);
    this.#pool.give(memory);
    if (this.#state === "ended") this.#pool.clear();
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#schedule();
  }

  close(): void {
    this.#arrived.length = 0;
    this.#beginClosing();
    this.other.#beginClosing();
  }

  terminate(): void {
    this.other.#arrived.length = 0;
    this.close();
  }

  #copy(bytes: Uint8Array): Uint8Array {
    if (bytes.length < MIN_POOLED_BYTES) return copyBytes(bytes);
    const memory = this.#pool.take(bytes.length);
    const chunk = memory.subarray(0, bytes.length);
    chunk.set(bytes);
    this.#pooled.set(chunk, memory);
    return chunk;
  }

  #beginClosing(): void {
    if (this.#state === "open") this.#state = "closing";
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled || this.#state === "ended") return;
    this.#isScheduled = true;
    this.#clock.defer(() => this.#deliver());
  }

  #deliver(): void {
    this.#isScheduled = false;
    for (let roomBytes = ITERATION_BYTES; !this.#isPaused && this.#arrived.length > 0;) {
      if (roomBytes <= 0) {
        this.#schedule();
        break;
      }
      const chunk = this.#arrived.shift()!;
      roomBytes -= chunk.length;
      this.#arrivedBytes -= chunk.length;
      this.events.data(chunk);
    }
    if (this.other.#isFull && this.#state === "open" && !this.#isPaused) {
      this.other.#isFull = false;
      this.other.events.drained();
    }
    if (this.#state !== "closing" || this.#arrived.length > 0) return;
    this.#state = "ended";
    this.#pool.clear();
    this.events.ended();
  }
}

/**
 * Opens an in-memory connection, and returns the client's end, which reports to `events`. `accept` receives the server's end, on which the
 * client's address appears as `fromAddress`. With `windowBytes`, that end behaves like a socket with a buffer of this size.
 */
export function openPipe(
  clock: Clock,
  fromAddress: string,
  events: ConnectionEvents,
  accept: (connection: TransportConnection) => ConnectionEvents,
  windowBytes?: number,
): TransportConnection {
  const near = new PipeEnd(clock, "memory");
  const far = new PipeEnd(clock, fromAddress, windowBytes);
  near.other = far;
  far.other = near;
  near.events = events;
  far.events = accept(far);
  return near;
}
