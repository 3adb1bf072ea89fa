/**
 * An accepted connection from another broker, until it is known which broker that is and which protocol it speaks. The first byte decides
 * the protocol. Ordinary messages begin with a zero, the top byte of the first frame's length. A stream (`PeerNetwork.openStream`) begins
 * with any other byte. No data is delivered before `admit`.
 */
import type { Clock, TimerHandle } from "../base/clock.ts";
import type { ConnectionEvents, TransportConnection } from "../base/transport.ts";

const FIRST_BYTE_MS = 5000;

export class PeerArrival implements ConnectionEvents {
  readonly #connection: TransportConnection;
  readonly #clock: Clock;
  readonly #onEnded: () => void;
  readonly #early: Uint8Array[] = [];
  #route: ((firstByte: number) => ConnectionEvents) | undefined;
  #receiver: ConnectionEvents | undefined;
  #timer: TimerHandle | undefined;
  #isPaused = false;
  #hasEnded = false;

  constructor(connection: TransportConnection, clock: Clock, onEnded: () => void) {
    this.#connection = connection;
    this.#clock = clock;
    this.#onEnded = onEnded;
  }

  /** Stops reading from the connection until `admit` is called. */
  hold(): void {
    this.#isPaused = true;
    this.#connection.pause();
  }

  /** Admits the connection. `route` is called once, when the first byte has arrived. Its result receives all data of the connection. */
  admit(route: (firstByte: number) => ConnectionEvents): void {
    this.#route = route;
    this.#timer = this.#clock.schedule(FIRST_BYTE_MS, () => this.close());
    if (this.#isPaused) this.#connection.resume();
    for (const chunk of this.#early.splice(0)) this.data(chunk);
  }

  close(): void {
    this.#connection.terminate();
    this.ended();
  }

  data(chunk: Uint8Array): void {
    if (this.#hasEnded || chunk.length === 0) return;
    if (this.#route === undefined) {
      this.#early.push(chunk);
      return;
    }
    if (this.#receiver === undefined) {
      this.#timer?.cancel();
      this.#receiver = this.#route(chunk[0]!);
    }
    this.#receiver.data(chunk);
  }

  drained(): void {
    if (!this.#hasEnded) this.#receiver?.drained();
  }

  ended(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#timer?.cancel();
    this.#onEnded();
    this.#receiver?.ended();
  }
}
