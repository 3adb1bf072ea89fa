/**
 * Frames over one connection between brokers, for both of its ends. A frame is a 4-byte length and that many bytes. A peer loses its
 * connection if it sends something that is no message, or if it does not read.
 */
import type { ConnectionEvents, TransportConnection } from "../base/transport.ts";
import { messageOf } from "../base/trouble.ts";
import { FrameReader } from "./frame-reader.ts";
import { FrameSender } from "./frame-sender.ts";

export interface FramedProtocol<Message> {
  /** The end that opens a stream sends this byte before its frames, and the other end is chosen by it (`peer-arrival.ts`). */
  readonly firstByte?: number;
  readonly maxFrameBytes: number;
  /** Returns whether the send queue is long enough for the peer to count as not reading. */
  isOverfull(waiting: Pick<FrameSender, "waitingFrames" | "waitingBytes">): boolean;
  /** `frame`: without its length. Throws if it is no message. */
  decode(frame: Uint8Array): Message;
}

export interface StreamEvents<Message> {
  message(message: Message): void;
  /** Once. Nothing follows. */
  closed(reason: string): void;
}

export class FramedStream<Message> implements ConnectionEvents {
  protected readonly reader: FrameReader;
  readonly #protocol: FramedProtocol<Message>;
  readonly #events: StreamEvents<Message>;
  readonly #sender = new FrameSender();
  #skipsFirstByte = false;
  #isClosed = false;

  constructor(protocol: FramedProtocol<Message>, events: StreamEvents<Message>, end?: "opening" | "accepting") {
    this.#protocol = protocol;
    this.#events = events;
    this.reader = new FrameReader(protocol.maxFrameBytes);
    if (protocol.firstByte === undefined) return;
    if (end === "opening") this.#sender.send(Uint8Array.of(protocol.firstByte));
    else this.#skipsFirstByte = true;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  get waitingBytes(): number {
    return this.#sender.waitingBytes;
  }

  /** Frames that were sent before wait for this. */
  attach(connection: TransportConnection): void {
    this.#sender.attach(connection);
  }

  /** One or more frames with their lengths. They are not copied. */
  sendFrames(frames: Uint8Array): void {
    this.#sender.send(frames);
    if (this.#protocol.isOverfull(this.#sender)) this.close(`it does not read: ${this.#sender.waitingBytes} bytes wait`);
  }

  /** Ends the connection at once. */
  close(reason: string): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#sender.close();
    this.#events.closed(reason);
  }

  data(chunk: Uint8Array): void {
    if (this.#isClosed) return;
    this.reader.push(this.#skipsFirstByte ? chunk.subarray(1) : chunk);
    this.#skipsFirstByte = false;
    this.#deliver();
  }

  drained(): void {
    this.#sender.flush();
  }

  ended(): void {
    this.close("the connection was closed");
  }

  #deliver(): void {
    while (!this.#isClosed) {
      let message: Message;
      try {
        const frame = this.reader.next();
        if (frame === undefined) return;
        message = this.#protocol.decode(frame);
      } catch (error) {
        this.close(`it sent an invalid message: ${messageOf(error)}`);
        return;
      }
      this.#events.message(message);
    }
  }
}
