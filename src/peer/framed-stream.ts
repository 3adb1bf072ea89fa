/**
 * Sends and receives frames on a connection between brokers. Both ends use this code. A frame is a 4-byte length followed by that many
 * bytes. The connection is closed if the other broker sends an invalid message, or stops reading.
 */
import type { ConnectionEvents, TransportConnection } from "../base/transport.ts";
import { messageOf } from "../base/trouble.ts";
import { FrameSender } from "./frame-sender.ts";
import { FRAME_HEADER_BYTES } from "./messages.ts";

export interface FramedProtocol<Message> {
  /**
   * The byte that the connecting broker sends before its first frame. It tells the accepting broker which protocol the connection speaks
   * (`peer-arrival.ts`).
   */
  readonly firstByte?: number;
  readonly maxFrameBytes: number;
  /** Returns whether the send queue is long enough for the peer to count as not reading. */
  isOverfull(waiting: Pick<FrameSender, "waitingFrames" | "waitingBytes">): boolean;
  /** Decodes a frame without its length prefix. Throws if it is not a valid message. */
  decode(frame: Uint8Array): Message;
}

export interface StreamEvents<Message> {
  message(message: Message): void;
  /** Called once when the stream closes. No event follows it. */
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

  /** Attaches the connection. Frames that were sent earlier are queued until this call. */
  attach(connection: TransportConnection): void {
    this.#sender.attach(connection);
  }

  /** Sends one or more frames with their length prefixes. They are not copied. */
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

/**
 * Splits the chunks of a connection into frames (`messages.ts`). Memory use depends on the bytes that have arrived, not on the announced
 * length.
 */
export class FrameReader {
  /** The maximum frame size. It is raised after the first message, so that an unknown process can send only a small frame. */
  maxFrameBytes: number;
  private chunks: Uint8Array[] = [];
  private heldBytes = 0;
  /** The size of the next frame, including its header. While its length is unknown, it is the size of the header. */
  private neededBytes = FRAME_HEADER_BYTES;

  constructor(maxFrameBytes: number) {
    this.maxFrameBytes = maxFrameBytes;
  }

  push(chunk: Uint8Array): void {
    this.chunks.push(chunk);
    this.heldBytes += chunk.length;
  }

  /** Returns the next complete message, or undefined if more bytes are needed. Throws if the frame is larger than allowed. */
  next(): Uint8Array | undefined {
    if (this.heldBytes < this.neededBytes) return undefined;
    const held = this.join();
    const frameBytes = held.readUInt32BE(0);
    if (frameBytes > this.maxFrameBytes) throw new RangeError(`a frame of ${frameBytes} bytes; the limit is ${this.maxFrameBytes}`);
    const end = FRAME_HEADER_BYTES + frameBytes;
    if (held.length < end) {
      this.neededBytes = end;
      return undefined;
    }
    this.neededBytes = FRAME_HEADER_BYTES;
    this.chunks = held.length === end ? [] : [held.subarray(end)];
    this.heldBytes -= end;
    return held.subarray(FRAME_HEADER_BYTES, end);
  }

  private join(): Buffer {
    const [first] = this.chunks;
    const joined =
      this.chunks.length === 1 && first !== undefined
        ? Buffer.from(first.buffer, first.byteOffset, first.byteLength)
        : Buffer.concat(this.chunks, this.heldBytes);
    this.chunks = [joined];
    return joined;
  }
}
