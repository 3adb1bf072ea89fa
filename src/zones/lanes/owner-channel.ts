/** A relay's connection to one leader, which carries the requests of many clients. After a failure a new channel replaces it. */
import type { Clock } from "../../base/clock.ts";
import { messageOf } from "../../base/trouble.ts";
import { DamagedBytes } from "../../metadata/byte-codec.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import type { LaneClient, LaneMessage } from "./lane-messages.ts";
import { LaneStream } from "./lane-stream.ts";
import { type LaneEnd, RelayLane } from "./relay-lane.ts";
import { type PackedAnswer, ReceivedBatches } from "./repeated-batches.ts";

export interface OwnerChannelOptions {
  readonly peers: Pick<PeerNetwork, "openStream">;
  readonly clock: Clock;
  readonly onLaneEnded: (why: LaneEnd) => void;
}

/** How long records are sent directly to a leader after it has failed to read a parcel, a temporary object that carries relayed records. */
const DIRECT_MS = 5_000;
/** A channel without lanes is closed after this long, because both of its ends hold memory for compression and for repeated batches. */
const UNUSED_MS = 10_000;

export class OwnerChannel {
  readonly #options: OwnerChannelOptions;
  readonly #stream: LaneStream;
  readonly #whenSettled: Promise<void>;
  readonly #lanes = new Map<number, RelayLane>();
  #received: ReceivedBatches | undefined;
  #nextLane = 0;
  #laneEndedMs = Number.POSITIVE_INFINITY;
  #directUntilMs = Number.NEGATIVE_INFINITY;

  constructor(owner: number, options: OwnerChannelOptions) {
    this.#options = options;
    this.#stream = new LaneStream("relay", options.clock, {
      message: (message) => this.#receive(message),
      closed: (reason) => this.#endLanes(reason),
    });
    this.#whenSettled = options.peers.openStream(owner, this.#stream).then(
      (connection) => this.#stream.attach(connection),
      (error: unknown) => this.close(messageOf(error)),
    );
  }

  get isClosed(): boolean {
    return this.#stream.isClosed;
  }

  get laneCount(): number {
    return this.#lanes.size;
  }

  get isUnused(): boolean {
    return this.#lanes.size === 0 && this.#options.clock.monotonicMs() - this.#laneEndedMs >= UNUSED_MS;
  }

  /**
   * True if records are sent to this leader directly and not through the object store, because it has recently failed to read them there.
   */
  get sendsDirectly(): boolean {
    return this.#options.clock.monotonicMs() < this.#directUntilMs;
  }

  openLane(client: LaneClient): RelayLane {
    const id = this.#nextLane++;
    const ended = (why: LaneEnd, overdueSinceMs = Number.NEGATIVE_INFINITY): void => {
      this.#lanes.delete(id);
      this.#laneEndedMs = this.#options.clock.monotonicMs();
      this.#options.onLaneEnded(why);
      if (this.#stream.heardMs <= overdueSinceMs) this.close("it has not responded on this connection");
    };
    const lane = new RelayLane(
      { whenSettled: this.#whenSettled, send: (content) => this.#stream.send({ ...content, lane: id }), ended },
      this.#options.clock,
    );
    this.#lanes.set(id, lane);
    this.#stream.send({ type: "open", lane: id, ...client });
    return lane;
  }

  close(reason: string): void {
    this.#stream.close(reason);
  }

  #receive(message: LaneMessage): void {
    const lane = this.#lanes.get(message.lane);
    if (message.type === "answer") lane?.answered(message.number, message.bytes);
    else if (message.type === "packed") {
      const bytes = this.#tryUnpack(message);
      if (bytes !== undefined) lane?.answered(message.number, bytes);
    } else if (message.type === "end") lane?.end("owner", message.reason);
    else if (message.type === "want") {
      this.#directUntilMs = this.#options.clock.monotonicMs() + DIRECT_MS;
      lane?.sendBody(message.number);
    } else this.close(`it sent the message ${message.type}`);
  }

  #tryUnpack(packed: PackedAnswer): Uint8Array | undefined {
    this.#received ??= new ReceivedBatches();
    try {
      return this.#received.unpack(packed);
    } catch (error) {
      if (!(error instanceof DamagedBytes)) throw error;
      this.close(`it sent ${error.message}`);
      return undefined;
    }
  }

  #endLanes(reason: string): void {
    for (const lane of [...this.#lanes.values()]) lane.end("link", reason);
  }
}
