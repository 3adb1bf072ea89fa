/**
 * The connections of visitors to another broker, on one peer stream. The broker that has the HTTP request opens it with VISIT_STREAM_BYTE.
 * It has checked the login, and the other broker checks the rights. Each frame is:
 *
 *   4  length of the rest, big-endian
 *   1  type: 0 open, 1 data, 2 end
 *   4  number of the connection
 *      open: JSON of [principal, remote address]; data: bytes of Kafka's protocol; end: nothing
 */
import type { Clock } from "../../base/clock.ts";
import type { ConnectionEvents, TransportConnection } from "../../base/transport.ts";
import { FrameReader } from "../../peer/frame-reader.ts";
import { FrameSender } from "../../peer/frame-sender.ts";
import { openPipe } from "./memory-pipe.ts";
import type { AcceptVisitor, Visitor } from "./visitor.ts";

const OPEN = 0;
const DATA = 1;
const END = 2;
const HEADER_BYTES = 5;
const DATA_BYTES_MAX = 256 * 1024;
/** A peer that leaves so many frames unread loses its stream. */
const WAITING_FRAMES_MAX = 4_000;
const NOTHING = new Uint8Array();

export class VisitStream implements ConnectionEvents {
  readonly #clock: Clock;
  /** Undefined at the end that opens connections. */
  readonly #accept: AcceptVisitor | undefined;
  readonly #reader = new FrameReader(HEADER_BYTES + DATA_BYTES_MAX);
  readonly #sender = new FrameSender();
  /** This stream's end of each connection's pipe. */
  readonly #pipes = new Map<number, TransportConnection>();
  #lastNumber = 0;
  #skipsFirstByte: boolean;
  #isClosed = false;

  /** `end`: the first byte that the opening end sends, or what the other end does with new connections. */
  constructor(clock: Clock, end: { readonly firstByte: number } | { readonly accept: AcceptVisitor }) {
    this.#clock = clock;
    this.#accept = "accept" in end ? end.accept : undefined;
    this.#skipsFirstByte = "accept" in end;
    if ("firstByte" in end) this.#sender.send(Uint8Array.of(end.firstByte));
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  attach(connection: TransportConnection): void {
    this.#sender.attach(connection);
  }

  open({ principal, remoteAddress }: Visitor, events: ConnectionEvents): TransportConnection {
    this.#lastNumber = (this.#lastNumber + 1) >>> 0;
    const number = this.#lastNumber;
    this.#send(OPEN, number, Buffer.from(JSON.stringify([principal, remoteAddress])));
    return openPipe(this.#clock, remoteAddress, events, (pipe) => {
      if (this.#isClosed) pipe.terminate();
      else this.#pipes.set(number, pipe);
      return this.#forward(number);
    });
  }

  data(chunk: Uint8Array): void {
    this.#reader.push(this.#skipsFirstByte ? chunk.subarray(1) : chunk);
    this.#skipsFirstByte = false;
    try {
      for (let frame = this.#reader.next(); frame !== undefined && !this.#isClosed; frame = this.#reader.next()) this.#receive(frame);
    } catch (error) {
      // The peer has sent something that is no frame.
      if (!(error instanceof RangeError || error instanceof SyntaxError || error instanceof TypeError)) throw error;
      this.ended();
    }
  }

  drained(): void {
    this.#sender.flush();
  }

  /** Ends the stream and all its connections. */
  ended(): void {
    this.#isClosed = true;
    this.#sender.close();
    for (const pipe of this.#pipes.values()) pipe.terminate();
    this.#pipes.clear();
  }

  #receive(bytes: Uint8Array): void {
    const frame = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    const number = frame.readUInt32BE(1);
    const accept = this.#accept;
    if (frame[0] === DATA) this.#pipes.get(number)?.write(frame.subarray(HEADER_BYTES));
    else if (frame[0] === END) this.#pipes.get(number)?.close();
    else if (frame[0] === OPEN && accept !== undefined && !this.#pipes.has(number)) {
      const [principal, remoteAddress]: unknown[] = JSON.parse(frame.toString("utf8", HEADER_BYTES));
      if (typeof principal !== "string" || typeof remoteAddress !== "string") throw new TypeError("a visitor has no name");
      this.#pipes.set(
        number,
        openPipe(this.#clock, remoteAddress, this.#forward(number), (connection) => accept(connection, principal)),
      );
    } else throw new RangeError(`a frame of type ${frame[0]}`);
  }

  #forward(number: number): ConnectionEvents {
    return {
      data: (chunk) => {
        for (let at = 0; at < chunk.length; at += DATA_BYTES_MAX) this.#send(DATA, number, chunk.subarray(at, at + DATA_BYTES_MAX));
      },
      drained: () => {},
      ended: () => {
        this.#pipes.delete(number);
        this.#send(END, number, NOTHING);
      },
    };
  }

  #send(type: number, number: number, payload: Uint8Array): void {
    const frame = Buffer.allocUnsafe(4 + HEADER_BYTES + payload.length);
    frame.writeUInt32BE(HEADER_BYTES + payload.length);
    frame[4] = type;
    frame.writeUInt32BE(number, 5);
    frame.set(payload, 4 + HEADER_BYTES);
    this.#sender.send(frame);
    if (this.#sender.waitingFrames > WAITING_FRAMES_MAX) this.ended();
  }
}
