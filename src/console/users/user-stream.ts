/**
 * Multiplexes the Kafka connections of HTTP users over one stream to another broker. The broker with the HTTP request opens it with
 * USER_STREAM_BYTE. That broker has authenticated the user, and the other checks the ACLs. A frame has these fields, sizes in bytes:
 *
 *   4  length of the rest, big-endian
 *   1  type: 0 open, 1 data, 2 end
 *   4  number of the connection
 *      open: JSON of [principal, remote address, groups if any]; data: bytes of Kafka's protocol; end: nothing
 */
import type { Clock } from "../../base/clock.ts";
import type { ConnectionEvents, TransportConnection } from "../../base/transport.ts";
import { type FramedProtocol, FramedStream } from "../../peer/framed-stream.ts";
import { type AcceptHttpUser, type HttpUser, USER_STREAM_BYTE } from "./http-user.ts";
import { openPipe } from "./memory-pipe.ts";

const OPEN = 0;
const DATA = 1;
const END = 2;
const HEADER_BYTES = 5;
const DATA_BYTES_MAX = 256 * 1024;
/** The most frames that a peer may leave unread before its stream is closed. */
const WAITING_FRAMES_MAX = 4_000;
const NOTHING = new Uint8Array();

type UserStreamMessage =
  | ({ readonly type: typeof OPEN; readonly number: number } & Omit<HttpUser, "isValid">)
  | { readonly type: typeof DATA | typeof END; readonly number: number; readonly bytes: Uint8Array };

const PROTOCOL: FramedProtocol<UserStreamMessage> = {
  firstByte: USER_STREAM_BYTE,
  maxFrameBytes: HEADER_BYTES + DATA_BYTES_MAX,
  isOverfull: ({ waitingFrames }) => waitingFrames > WAITING_FRAMES_MAX,
  decode(bytes) {
    const frame = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    const [type, number] = [frame[0], frame.readUInt32BE(1)];
    if (type === DATA || type === END) return { type, number, bytes: frame.subarray(HEADER_BYTES) };
    if (type !== OPEN) throw new RangeError(`a frame of type ${type}`);
    const [principal, remoteAddress, groups]: unknown[] = JSON.parse(frame.toString("utf8", HEADER_BYTES));
    if (typeof principal !== "string" || typeof remoteAddress !== "string") throw new TypeError("a user has no name");
    if (groups !== undefined && !Array.isArray(groups)) throw new TypeError("the groups of a user are not a list");
    return { type, number, principal, remoteAddress, groups: groups?.map(String) };
  },
};

export class UserStream extends FramedStream<UserStreamMessage> {
  readonly #clock: Clock;
  readonly #accept: AcceptHttpUser | undefined;
  /**
   * Each multiplexed Kafka connection is attached to this stream by an in-memory pipe. This maps the connection's number to the stream's
   * end of that pipe.
   */
  readonly #pipes = new Map<number, TransportConnection>();
  #lastNumber = 0;

  /**
   * Only the broker that opened the stream opens Kafka connections over it. The broker at the receiving end passes `accept`, which is
   * called for each such connection.
   */
  constructor(clock: Clock, accept?: AcceptHttpUser) {
    super(PROTOCOL, { message: (message) => this.#receive(message), closed: () => this.#endPipes() }, accept ? "accepting" : "opening");
    this.#clock = clock;
    this.#accept = accept;
  }

  open({ principal, remoteAddress, groups }: HttpUser, events: ConnectionEvents): TransportConnection {
    this.#lastNumber = (this.#lastNumber + 1) >>> 0;
    const number = this.#lastNumber;
    this.#send(OPEN, number, Buffer.from(JSON.stringify([principal, remoteAddress, ...(groups === undefined ? [] : [groups])])));
    return openPipe(this.#clock, remoteAddress, events, (pipe) => {
      if (this.isClosed) pipe.terminate();
      else this.#pipes.set(number, pipe);
      return this.#forward(number);
    });
  }

  #endPipes(): void {
    for (const pipe of this.#pipes.values()) pipe.terminate();
    this.#pipes.clear();
  }

  #receive(message: UserStreamMessage): void {
    const { number } = message;
    const accept = this.#accept;
    if (message.type === DATA) this.#pipes.get(number)?.write(message.bytes);
    else if (message.type !== OPEN) this.#pipes.get(number)?.close();
    else if (accept === undefined || this.#pipes.has(number)) this.close(`the peer may not open user connection ${number}`);
    else {
      const pipe = openPipe(this.#clock, message.remoteAddress, this.#forward(number), (connection) =>
        accept(connection, message.principal, message.groups),
      );
      this.#pipes.set(number, pipe);
    }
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
    this.sendFrames(frame);
  }
}
