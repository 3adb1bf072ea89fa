/** Begins replicas of this broker's WAL on other brokers, and tells those brokers which replicas were discarded. */
import { ignoreTrouble } from "../../base/trouble.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { type SideListing, tryHolderId } from "../../storage/wal/sides/wal-side.ts";
import { encodeReplicaMessage, type ReplicaMessage } from "./replica-frames.ts";
import { StreamSide, type StreamSideOptions } from "./stream-side.ts";

export interface StreamSidesOptions extends Pick<StreamSideOptions, "peers" | "bandwidth" | "clock" | "crc32c" | "logger"> {
  readonly walId: string;
  readonly metadata: { readonly image: Pick<ClusterImage, "getRemoteWal"> };
}

/** For how long the stream that brings a discard stays open. Closing it at once could lose the frame. */
const DISCARD_MS = 2_000;
/**
 * The number of discarded replicas that are remembered for each holder. The holder knows of older ones, or has never begun them, because
 * every `begin` repeats the list.
 */
const DISCARDS_KEPT = 64;

export class StreamSides {
  readonly #options: StreamSidesOptions;
  #sides: readonly StreamSide[] = [];
  /** Side numbers by the holder's node id. A discard is mostly due to a lost connection, so the first notice may well be lost too. */
  readonly #discarded = new Map<number, readonly number[]>();

  constructor(options: StreamSidesOptions) {
    this.#options = options;
  }

  /**
   * The latest time, by the monotonic clock, at which the listed peer side was certainly not sealed. Each answer of the holder raises it,
   * and an idle side asks once a second. -Infinity: the metadata log lists no peer side that is open.
   */
  get confirmedAtMs(): number {
    const listed = this.#getListedNumber();
    return this.#sides.find((side) => side.isOpen && side.listing.number === listed)?.confirmedAtMs ?? Number.NEGATIVE_INFINITY;
  }

  /** `listing.place` is a peer. Nothing is sent before `begin`. */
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

  /** A holder frees a side by itself when the log lists a higher one. */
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
