/** Starts replicas of this broker's WAL on other brokers. It also tells those brokers which replicas this broker has discarded. */
import { ignoreTrouble } from "../../base/trouble.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { type SideListing, tryHolderId } from "../../storage/wal/sides/wal-side.ts";
import { encodeReplicaMessage, type ReplicaMessage } from "./replica-frames.ts";
import { StreamSide, type StreamSideOptions } from "./stream-side.ts";

export interface StreamSidesOptions extends Pick<StreamSideOptions, "peers" | "bandwidth" | "clock" | "crc32c" | "logger"> {
  readonly walId: string;
  readonly metadata: { readonly image: Pick<ClusterImage, "getRemoteWal"> };
}

/** How long a connection stays open after it has sent the list of discarded replicas. Closing it at once could lose that message. */
const DISCARD_MS = 2_000;
/**
 * The maximum number of discarded WAL replicas that are remembered for each broker that stored them. That broker receives the list with
 * every request to start a new replica. So an older entry can be forgotten: the broker has already been told of that replica, or has never
 * created it.
 */
const DISCARDS_KEPT = 64;

export class StreamSides {
  readonly #options: StreamSidesOptions;
  #sides: readonly StreamSide[] = [];
  /**
   * The numbers of the discarded WAL replicas, by the node id of the broker that stores them. They are kept so that the broker can be told
   * again. A replica is usually discarded after a lost connection, so the first notice may not have arrived.
   */
  readonly #discarded = new Map<number, readonly number[]>();

  constructor(options: StreamSidesOptions) {
    this.#options = options;
  }

  /**
   * The latest monotonic time at which this broker knew that its WAL replica on another broker was not fenced (sealed). Each response from
   * that other broker advances the time, and an idle replica is checked once a second. It is -Infinity if the metadata log lists no open
   * replica on another broker.
   */
  get confirmedAtMs(): number {
    const listed = this.#getListedNumber();
    return this.#sides.find((side) => side.isOpen && side.listing.number === listed)?.confirmedAtMs ?? Number.NEGATIVE_INFINITY;
  }

  /**
   * Creates the object that sends this broker's WAL to a new replica. `listing.place` must name another broker. Nothing is sent until
   * `begin` is called on the result.
   */
  open(listing: SideListing): StreamSide {
    const holderId = tryHolderId(listing.place) ?? -1;
    this.#forgetSuperseded();
    const onDiscarded = (): void => this.#discard(holderId, listing.number);
    const side = new StreamSide({ ...this.#options, listing, discarded: this.#listDiscarded(holderId), onDiscarded });
    this.#sides = [...this.#sides.filter(({ isOpen }) => isOpen), side];
    return side;
  }

  #getListedNumber(): number {
    const { metadata, walId } = this.#options;
    return metadata.image.getRemoteWal(walId)?.side.number ?? 0;
  }

  /**
   * Forgets the discarded replicas that have a lower number than the WAL's current replica in the metadata log. A broker that stores such
   * an outdated replica erases it without being told.
   */
  #forgetSuperseded(): void {
    const listed = this.#getListedNumber();
    for (const [holderId, numbers] of this.#discarded) if (numbers.every((number) => number < listed)) this.#discarded.delete(holderId);
  }

  #listDiscarded(holderId: number): ReplicaMessage | undefined {
    const numbers = this.#discarded.get(holderId);
    return numbers && { type: "discard", walId: this.#options.walId, numbers };
  }

  #discard(holderId: number, number: number): void {
    const { peers, clock, walId } = this.#options;
    const numbers = [...(this.#discarded.get(holderId) ?? []), number].slice(-DISCARDS_KEPT);
    this.#discarded.set(holderId, numbers);
    peers.openStream(holderId, { data: () => {}, drained: () => {}, ended: () => {} }).then((connection) => {
      connection.write(encodeReplicaMessage({ type: "discard", walId, numbers }));
      clock.schedule(DISCARD_MS, () => connection.terminate());
    }, ignoreTrouble);
  }
}
