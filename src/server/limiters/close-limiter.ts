/** Spreads the closing of connections over event-loop iterations, for the case that thousands of clients leave at once. */
import type { Clock } from "../../base/clock.ts";
import { descriptorOf } from "../../base/socket-connection.ts";
import { readTcpMovement } from "../../base/system/tcp-counts.ts";
import { TaskQueue } from "../../base/work/task-queue.ts";

const PERIOD_MS = 10;
/**
 * The number of disconnects in a period that counts as a burst, and the maximum delay of closing during one. Just noticing these
 * disconnects takes a good part of the period.
 */
const BURST = { fromCount: 50, maxMs: 500 } as const;
/**
 * The number of connections that are closed without delay in each period. If such a client reconnects, its former connection no longer
 * counts against the limits.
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
  /** The sockets that are moved to `#later` at the end of a period. */
  readonly #left: Closable[] = [];
  /** The number of disconnects in this period. */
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
    // After `close`, a TLS socket with unsent bytes would stay open until its client reads them.
    if (this.#isTls && readTcpMovement(descriptorOf(socket))?.isSending === true) socket.terminate();
    else socket.close();
  }
}
