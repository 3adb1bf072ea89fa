/**
 * Multiplexes the Kafka connections of HTTP users over one stream to another broker. The broker with the HTTP request opens it with
 * USER_STREAM_BYTE. That broker has authenticated the user, and the other checks the ACLs. A frame has these fields, sizes in bytes:
 *
 *   4  length of the rest, big-endian
 *   1  type: 0 open, 1 data, 2 end, 3 offer, 4 take
 *   4  number of the connection
 *      open: JSON of [principal, remote address, groups if any]; data: bytes of Kafka's protocol; offer: a size, 4 bytes; others: nothing
 *
 * A large response is first offered with its size, and is sent when the HTTP request has the memory to take it. Brokers of 0.7.0 know
 * neither frame. So offers are made only on a connection that has begun with empty data, which those brokers ignore.
 */
import type { Clock } from "../../base/clock.ts";
import type { ConnectionEvents, TransportConnection } from "../../base/transport.ts";
import { type FramedProtocol, FramedStream } from "../../peer/framed-stream.ts";
import { type AcceptHttpUser, type HttpUser, USER_STREAM_BYTE } from "./http-user.ts";
import { openPipe, RESPONSE_WINDOW_BYTES } from "./memory-pipe.ts";
import { type AdmitResponse, gateResponses } from "./response-gate.ts";

const OPEN = 0;
const DATA = 1;
const END = 2;
const OFFER = 3;
const TAKE = 4;
const HEADER_BYTES = 5;
const DATA_BYTES_MAX = 256 * 1024;
/** The most frames that a peer may leave unread before its stream is closed. */
const WAITING_FRAMES_MAX = 4_000;
const NOTHING = new Uint8Array();

type UserName = Omit<HttpUser, "isValid" | "memory">;
type UserStreamMessage =
  | ({ readonly type: typeof OPEN; readonly number: number } & UserName)
  | { readonly type: typeof DATA | typeof END | typeof OFFER | typeof TAKE; readonly number: number; readonly bytes: Uint8Array };

const PROTOCOL: FramedProtocol<UserStreamMessage> = {
  firstByte: USER_STREAM_BYTE,
  maxFrameBytes: HEADER_BYTES + DATA_BYTES_MAX,
  isOverfull: ({ waitingFrames }) => waitingFrames > WAITING_FRAMES_MAX,
  decode(bytes) {
    const frame = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    const [type, number] = [frame[0], frame.readUInt32BE(1)];
    if (type === OFFER && frame.length !== HEADER_BYTES + 4) throw new RangeError("an offer has no size");
    if (type === DATA || type === END || type === OFFER || type === TAKE) return { type, number, bytes: frame.subarray(HEADER_BYTES) };
    if (type !== OPEN) throw new RangeError(`a frame of type ${type}`);
    const [principal, remoteAddress, groups]: unknown[] = JSON.parse(frame.toString("utf8", HEADER_BYTES));
    if (typeof principal !== "string" || typeof remoteAddress !== "string") throw new TypeError("a user has no name");
    if (groups !== undefined && !Array.isArray(groups)) throw new TypeError("the groups of a user are not a list");
    return { type, number, principal, remoteAddress, groups: groups?.map(String) };
  },
};

interface Channel {
  readonly pipe: TransportConnection;
  /** At the opening broker, decides when an offered response is taken. */
  readonly admit?: AdmitResponse;
  /** At the accepting broker, whether the other one understands offers. */
  takesOffers?: boolean;
  /** At the accepting broker, sends the response that was offered. */
  sendOffered?: () => void;
}

export class UserStream extends FramedStream<UserStreamMessage> {
  readonly #clock: Clock;
  readonly #accept: AcceptHttpUser | undefined;
  /**
   * Each multiplexed Kafka connection is attached to this stream by an in-memory pipe. This maps the connection's number to the stream's
   * end of that pipe.
   */
  readonly #pipes = new Map<number, Channel>();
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

  open({ principal, remoteAddress, groups }: UserName, events: ConnectionEvents, admit: AdmitResponse): TransportConnection {
    this.#lastNumber = (this.#lastNumber + 1) >>> 0;
    const number = this.#lastNumber;
    this.#send(OPEN, number, Buffer.from(JSON.stringify([principal, remoteAddress, ...(groups === undefined ? [] : [groups])])));
    this.#send(DATA, number, NOTHING);
    return openPipe(this.#clock, remoteAddress, events, (pipe) => {
      if (this.isClosed) pipe.terminate();
      else this.#pipes.set(number, { pipe, admit });
      return this.#forward(number);
    });
  }

  #endPipes(): void {
    for (const { pipe } of this.#pipes.values()) pipe.terminate();
    this.#pipes.clear();
  }

  #receive(message: UserStreamMessage): void {
    const { number } = message;
    const channel = this.#pipes.get(number);
    if (message.type === OPEN) this.#acceptUser(number, message);
    else if (channel === undefined) return;
    else if (message.type === END) channel.pipe.close();
    else if (message.type === TAKE) channel.sendOffered?.();
    else if (message.type === OFFER) {
      Promise.resolve(channel.admit?.(Buffer.from(message.bytes).readUInt32BE())).then(
        () => this.#send(TAKE, number, NOTHING),
        () => channel.pipe.terminate(),
      );
    } else if (message.bytes.length === 0) channel.takesOffers = true;
    else channel.pipe.write(message.bytes);
  }

  #acceptUser(number: number, { principal, remoteAddress, groups }: UserName): void {
    const accept = this.#accept;
    if (accept === undefined || this.#pipes.has(number)) {
      this.close(`the peer may not open user connection ${number}`);
      return;
    }
    const offer: AdmitResponse = (sizeBytes) => {
      const channel = this.#pipes.get(number);
      if (channel?.takesOffers !== true || sizeBytes <= RESPONSE_WINDOW_BYTES) return undefined;
      const size = Buffer.alloc(4);
      size.writeUInt32BE(sizeBytes);
      this.#send(OFFER, number, size);
      return new Promise((resolve) => (channel.sendOffered = resolve));
    };
    const pipe = gateResponses(this.#forward(number), offer, (events) =>
      openPipe(this.#clock, remoteAddress, events, (connection) => accept(connection, principal, groups), RESPONSE_WINDOW_BYTES),
    );
    this.#pipes.set(number, { pipe });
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
