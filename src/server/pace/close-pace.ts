/** Spreads the closing of connections over turns of the event loop, for the case that thousands of clients leave at once. */
import type { Clock } from "../../base/clock.ts";
import { descriptorOf } from "../../base/socket-connection.ts";
import { readTcpMovement } from "../../base/system/tcp-counts.ts";
import { TaskQueue } from "../../base/work/task-queue.ts";

const PERIOD_MS = 10;
/** Just to notice that so many clients leave in a period takes a good part of it. Closing them then waits, for `maxMs` at most. */
const BURST = { fromCount: 50, maxMs: 500 } as const;
/** So many are closed at once in each period. A client that reconnects then finds its former connection gone from the limits. */
const CLOSED_AT_ONCE = 8;

interface Closable {
  close(): void;
  terminate(): void;
}

export class ClosePace {
  readonly #clock: Clock;
  readonly #isTls: boolean;
  readonly #later: TaskQueue<Closable>;
  /** They go to `#later` at the end of a period. */
  readonly #left: Closable[] = [];
  /** In this period. */
  #count = 0;
  #isInPeriod = false;

  constructor(clock: Clock, isTls: boolean) {
    this.#isTls = isTls;
    this.#clock = clock;
    this.#later = new TaskQueue(clock, "closing connections", (socket) => this.#closeNow(socket));
  }

  /** The client has closed its side. */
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
