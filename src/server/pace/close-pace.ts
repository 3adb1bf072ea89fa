/** Spreads the closing of connections over turns of the event loop, for the case that thousands of clients leave at once. */
import type { Clock } from "../../base/clock.ts";
import { descriptorOf } from "../../base/socket-connection.ts";
import { readTcpMovement } from "../../base/system/tcp-counts.ts";
import { TaskQueue } from "../../base/work/task-queue.ts";

/** So many are closed at once in each turn. A client that reconnects then finds its former connection gone from the limits. */
const CLOSED_AT_ONCE = 8;

interface Closable {
  close(): void;
  terminate(): void;
}

export class ClosePace {
  readonly #clock: Clock;
  readonly #isTls: boolean;
  readonly #later: TaskQueue<Closable>;
  /** In this turn. */
  #count = 0;

  constructor(clock: Clock, isTls: boolean) {
    this.#isTls = isTls;
    this.#clock = clock;
    this.#later = new TaskQueue(clock, "closing connections", (socket) => this.#closeNow(socket));
  }

  /** The client has closed its side. */
  close(socket: Closable): void {
    if (this.#count++ === 0) this.#clock.defer(() => (this.#count = 0));
    if (this.#count <= CLOSED_AT_ONCE) this.#closeNow(socket);
    else this.#later.addForLater(socket);
  }

  #closeNow(socket: Closable): void {
    // After `close`, a TLS socket with unsent bytes would stay open until its client reads them.
    if (this.#isTls && readTcpMovement(descriptorOf(socket))?.isSending === true) socket.terminate();
    else socket.close();
  }
}
