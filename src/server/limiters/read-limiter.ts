/**
 * Keeps event-loop iterations short while new TLS connections wait for a saturated broker (decision 0059). The runtime completes about two
 * handshakes in an iteration, however long it is. With iterations of 100 ms, the 2,000 clients of a stopped broker would need 100 s to
 * connect here, and their consumer groups would expire them.
 *
 * While such connections wait, small chunks from the sockets are queued. They are handled in their order of arrival, for a few milliseconds
 * in each iteration. A connection has at most one queued chunk. If a second one arrives or the connection ends, the first is delivered at
 * once. So its bytes stay in order, and none are lost.
 *
 * The first chunks of a TLS connection are always queued. They carry its authentication, and a busy client sends those of hundreds of
 * connections at once.
 */
import type { Clock } from "../../base/clock.ts";

/**
 * The time that each event-loop iteration spends on queued socket reads while TLS connections wait to be accepted. It is about twice the
 * time that the iteration spends on TLS handshakes.
 */
const SLICE_MS = 4;
/**
 * The time that each event-loop iteration spends on queued socket reads while only authentication messages are queued. An iteration accepts
 * one connection, and authenticating it takes about half of this time.
 */
const LOGINS_SLICE_MS = 1;
/** The size of the largest socket read that may be queued. A larger read carries records, and is not delayed. */
const MAX_CHUNK_BYTES = 1024;

export class ReadLimiter<Connection> {
  readonly #clock: Clock;
  readonly #deliver: (connection: Connection, chunk: Uint8Array) => void;
  /** The queued chunk of each connection, the oldest first. */
  readonly #waiting = new Map<Connection, Uint8Array>();
  #isScheduled = false;
  /** True if new TLS connections wait to be accepted, and the last event-loop iteration could not handle all queued socket reads. */
  isSaturated = false;
  /** Whether new TLS connections were waiting to be accepted when the newest socket read was queued. */
  #isBacklogged = false;

  constructor(clock: Clock, deliver: (connection: Connection, chunk: Uint8Array) => void) {
    this.#clock = clock;
    this.#deliver = deliver;
  }

  take(connection: Connection, chunk: Uint8Array, isBacklogged: boolean, isLogin = false): void {
    if (this.flush(connection) || !(isBacklogged || isLogin) || chunk.length > MAX_CHUNK_BYTES) {
      this.#deliver(connection, chunk);
      return;
    }
    this.#isBacklogged = isBacklogged;
    this.#waiting.set(connection, chunk);
    this.#schedule();
  }

  /** Delivers the connection's queued chunk now. Returns false if it has none. */
  flush(connection: Connection): boolean {
    const chunk = this.#waiting.size === 0 ? undefined : this.#waiting.get(connection);
    if (chunk === undefined) return false;
    this.#waiting.delete(connection);
    this.#deliver(connection, chunk);
    return true;
  }

  #schedule(): void {
    if (this.#isScheduled || this.#waiting.size === 0) return;
    this.#isScheduled = true;
    this.#clock.defer(() => void this.#runSlice());
  }

  async #runSlice(): Promise<void> {
    const endMs = this.#clock.monotonicMs() + (this.#isBacklogged ? SLICE_MS : LOGINS_SLICE_MS);
    for (const connection of this.#waiting.keys()) {
      this.flush(connection);
      // This await lets the request handler run its microtasks now. Their time then counts towards the time limit that the next line
      // checks.
      await undefined;
      if (this.#clock.monotonicMs() >= endMs) break;
    }
    this.#isScheduled = false;
    this.isSaturated = this.#isBacklogged && this.#waiting.size > 0;
    this.#schedule();
  }
}
