/**
 * Queues frames for another broker while the socket is full. The frames are not copied, so their bytes must not change until they are sent
 * or `close` is called.
 */
import type { TransportConnection } from "../base/transport.ts";

export class FrameSender {
  readonly #frames: Uint8Array[] = [];
  #connection: TransportConnection | undefined;
  #waitingBytes = 0;
  #isClosed = false;

  get waitingFrames(): number {
    return this.#frames.length;
  }

  get waitingBytes(): number {
    return this.#waitingBytes;
  }

  attach(connection: TransportConnection): void {
    this.#connection = connection;
    if (this.#isClosed) connection.terminate();
    else this.flush();
  }

  send(frame: Uint8Array): void {
    if (this.#isClosed) return;
    this.#frames.push(frame);
    this.#waitingBytes += frame.length;
    // Write at once only if the queue was empty. Otherwise the socket is full, and will signal when it has room again.
    if (this.#frames.length === 1) this.flush();
  }

  flush(): void {
    if (this.#connection === undefined) return;
    for (let frame = this.#frames[0]; frame !== undefined; frame = this.#frames[0]) {
      const takenBytes = this.#connection.write(frame);
      if (this.#isClosed) return;
      this.#waitingBytes -= takenBytes;
      if (takenBytes < frame.length) {
        this.#frames[0] = frame.subarray(takenBytes);
        return;
      }
      this.#frames.shift();
    }
  }

  /** Ends the connection at once. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#frames.length = 0;
    this.#waitingBytes = 0;
    this.#connection?.terminate();
  }
}
