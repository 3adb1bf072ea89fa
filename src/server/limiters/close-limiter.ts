/** Spreads the closing of connections over event-loop iterations, for the case that thousands of clients leave at once. */
import type { Clock } from "../../base/clock.ts";
import { descriptorOf } from "../../base/socket-connection.ts";
import { readTcpMovement } from "../../base/system/tcp-counts.ts";
import { TaskQueue } from "../../base/work/task-queue.ts";

const PERIOD_MS = 10;
/**
 * At least `fromCount` disconnects within `PERIOD_MS` are a burst. During a burst, closing the sockets is postponed for up to `maxMs`,
 * because just noticing the disconnects takes much of the event loop's time.
 */
const BURST = { fromCount: 50, maxMs: 500 } as const;
/**
 * In each `PERIOD_MS`, this many sockets of disconnected clients are closed without delay. So if such a client reconnects at once, its old
 * connection does not count against the connection limits.
 */
const CLOSED_AT_ONCE = 8;

interface Closable {
  close(): void;
  terminate(): void;
}

export class CloseLimiter {
  readonly #clock: Clock;
  readonly #isTls: boolean;
  readonly #later: TaskQueue<Closable>;
  /**
   * The sockets whose closing is postponed. They are moved to the task queue `#later` when a period ends without a burst of disconnects, or
   * after `BURST.maxMs`.
   */
  readonly #left: Closable[] = [];
  /** The number of clients that have disconnected in the current period of `PERIOD_MS`. */
  #count = 0;
  #isInPeriod = false;

  constructor(clock: Clock, isTls: boolean) {
    this.#isTls = isTls;
    this.#clock = clock;
    this.#later = new TaskQueue(clock, "closing connections", (socket) => this.#closeNow(socket));
  }

  /** Closes a socket whose client has closed its side. */
  close(socket: Closable): void {
    if (!this.#isInPeriod) this.#beginPeriod(this.#clock.monotonicMs() + BURST.maxMs);
    if (this.#count++ < CLOSED_AT_ONCE && this.#left.length === 0) this.#closeNow(socket);
    else this.#left.push(socket);
  }

  #beginPeriod(latestMs: number): void {
    this.#isInPeriod = true;
    this.#count = 0;
    this.#clock.schedule(PERIOD_MS, () => {
      this.#isInPeriod = false;
      if (this.#count >= BURST.fromCount && this.#clock.monotonicMs() < latestMs) this.#beginPeriod(latestMs);
      else for (const socket of this.#left.splice(0)) this.#later.add(socket);
    });
  }

  #closeNow(socket: Closable): void {
    // A TLS socket with unsent bytes is terminated. After a normal `close`, it would stay open until its client reads them.
    if (this.#isTls && readTcpMovement(descriptorOf(socket))?.isSending === true) socket.terminate();
    else socket.close();
  }
}
