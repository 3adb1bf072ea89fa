/**
 * Closes a connection's socket once its last response is written.
 *
 * | Way    | What the client sees                                                              |
 * | ------ | --------------------------------------------------------------------------------- |
 * | close  | The end of the stream. If it is still sending, a reset can drop unread responses. |
 * | reset  | The same, and its next write fails.                                               |
 * | linger | All responses, and then the end of the stream. What it still sends is discarded.  |
 */
import type { Clock, TimerHandle } from "../base/clock.ts";
import type { TransportConnection } from "../base/transport.ts";

/** How long a lingering socket waits for its client's close. It is Java's `request.timeout.ms`. */
const LINGER_MS = 30_000;

export class SocketEnding {
  way: "close" | "reset" | "linger" = "close";
  readonly #transport: TransportConnection;
  readonly #clock: Clock;
  #limit: TimerHandle | undefined;

  constructor(transport: TransportConnection, clock: Clock) {
    this.#transport = transport;
    this.#clock = clock;
  }

  /** True while only the client's close is awaited. */
  get isLingering(): boolean {
    return this.#limit !== undefined;
  }

  /** May be called repeatedly. */
  end(): void {
    const transport = this.#transport;
    if (this.way === "reset" && transport.closeAndReset !== undefined) transport.closeAndReset();
    else if (this.way !== "linger" || transport.halfClose === undefined) transport.close();
    else if (!this.isLingering) {
      this.#limit = this.#clock.schedule(LINGER_MS, () => transport.terminate());
      transport.halfClose();
    }
  }

  noteClosed(): void {
    this.#limit?.cancel();
  }
}
