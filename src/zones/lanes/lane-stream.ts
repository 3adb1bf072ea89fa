/**
 * Frames the messages between a relay and a leader (`lane-messages.ts`) on a connection. The messages of one event-loop iteration
 * share a write.
 */
import type { Clock } from "../../base/clock.ts";
import { type FramedProtocol, FramedStream, type StreamEvents } from "../../peer/framed-stream.ts";
import { decodeLaneMessage, encodeLaneMessage, type LaneMessage, STREAM_BYTE } from "./lane-messages.ts";

/**
 * The maximum number of writes that the other broker may leave unread before the connection is closed. Their bytes need no limit here,
 * because both brokers have memory budgets for relaying.
 */
const WAITING_WRITES_MAX = 10_000;

const PROTOCOL: FramedProtocol<LaneMessage> = {
  firstByte: STREAM_BYTE,
  // A frame holds at most one Kafka request, whose size is an int32.
  maxFrameBytes: 2 ** 31,
  isOverfull: ({ waitingFrames }) => waitingFrames > WAITING_WRITES_MAX,
  decode: decodeLaneMessage,
};

export class LaneStream extends FramedStream<LaneMessage> {
  /** When bytes last arrived, by the monotonic clock. */
  heardMs: number;
  readonly #clock: Clock;
  readonly #sentListeners: (() => void)[] = [];
  #ofThisIteration: Uint8Array[] = [];

  constructor(end: "relay" | "owner", clock: Clock, events: StreamEvents<LaneMessage>) {
    super(PROTOCOL, events, end === "relay" ? "opening" : "accepting");
    this.#clock = clock;
    this.heardMs = clock.monotonicMs();
  }

  send(message: LaneMessage): void {
    if (this.isClosed) return;
    if (this.#ofThisIteration.push(encodeLaneMessage(message)) === 1) this.#clock.defer(() => this.#write());
  }

  /** Calls `listener` when the socket has taken all messages that were sent. It may never be called if the stream closes. */
  afterSent(listener: () => void): void {
    this.#sentListeners.push(listener);
    this.#tellIfSent();
  }

  override drained(): void {
    super.drained();
    this.#tellIfSent();
  }

  override data(chunk: Uint8Array): void {
    this.heardMs = this.#clock.monotonicMs();
    super.data(chunk);
  }

  #write(): void {
    const frames = this.#ofThisIteration;
    this.#ofThisIteration = [];
    this.sendFrames(frames.length === 1 ? frames[0]! : Buffer.concat(frames));
    this.#tellIfSent();
  }

  #tellIfSent(): void {
    if (this.#sentListeners.length === 0 || this.#ofThisIteration.length > 0 || this.waitingBytes > 0) return;
    for (const listener of this.#sentListeners.splice(0)) listener();
  }
}
