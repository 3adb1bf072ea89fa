/**
 * The metadata for failovers (takeovers) between machines: the remote replicas (sides) of WALs, suspected brokers, and node ids that are
 * not assigned again. The rules are in
 * `docs/decisions/0017-sides-and-takeovers-between-machines.md`.
 */
import type { SideListing } from "../../storage/wal/sides/wal-side.ts";
import { DamagedBytes } from "../byte-codec.ts";
import { type Layout, list, optional, STRING, struct, VARINT, type ValueOf } from "../layout.ts";

const SIDE_KIND = { bucket: 1, peer: 2 } as const;

/**
 * The encoding of a WAL replica's location. It begins with the replica's number as a varint and its kind as a u8. A replica in a bucket
 * then has the store as a string. A replica on another broker has that broker's node id as a varint.
 */
export const SIDE: Layout<SideListing> = {
  minBytes: 3,
  write(w, { number, place }) {
    w.varint(number);
    w.u8(SIDE_KIND[place.kind]);
    if (place.kind === "bucket") w.string(place.store);
    else w.varint(place.nodeId);
  },
  read(r) {
    const [number, kind] = [r.varint(), r.u8()];
    if (kind === SIDE_KIND.bucket) return { number, place: { kind: "bucket", store: r.string() } };
    if (kind === SIDE_KIND.peer) return { number, place: { kind: "peer", nodeId: r.varint() } };
    throw new DamagedBytes(`side of kind ${kind}`);
  },
};

/** Encodes an optional log entry number as a varint. Entries are numbered from 1, so 0 means none. */
const SLOT_OR_NONE: Layout<number | undefined> = {
  minBytes: 1,
  write: (w, slot) => w.varint(slot ?? 0),
  read: (r) => r.varint() || undefined,
};

export const RECOVERING_BROKER = struct({ nodeId: VARINT, brokerEpoch: VARINT });
export type RecoveringBroker = ValueOf<typeof RECOVERING_BROKER>;

const ATTEMPT = struct({
  /** The number of this attempt to recover the WAL. The first attempt has the number 1. */
  count: VARINT,
  /** The broker epoch under which the recovering process has registered in the name of the failed broker. */
  brokerEpoch: VARINT,
  /** The running broker that recovers the WAL. It is undefined if a starting broker or a command does the recovery. */
  recoveringBroker: optional(RECOVERING_BROKER),
});
export type TakeoverAttempt = ValueOf<typeof ATTEMPT>;

/** The state of a WAL that has a remote replica (side). A WAL that exists only on a local device has no such state. */
export const REMOTE_WAL = struct({
  walId: STRING,
  /** The WAL's current remote replica. It has every acknowledged write that is not uploaded yet. */
  side: SIDE,
  listedSlot: VARINT,
  /** All buckets that have ever held a replica of this WAL, except the cluster's own bucket. */
  stores: list(STRING),
  /**
   * The newest attempt to recover this WAL after its broker has failed. It is undefined until a failover begins. From then on, the position
   * up to which the metadata counts this WAL as uploaded no longer advances.
   */
  attempt: optional(ATTEMPT),
  /**
   * The number of the metadata log entry that took this WAL out of use (retired it), or undefined while it is in use. All records of a
   * retired WAL are in segment objects, and nobody reads or writes it.
   */
  retiredSlot: SLOT_OR_NONE,
});
export type RemoteWal = ValueOf<typeof REMOTE_WAL>;

export const ACCUSATION = {
  /** The node id of the broker that is reported as unresponsive. */
  nodeId: VARINT,
  brokerEpoch: VARINT,
  /**
   * The node id of the broker that reports another broker as unresponsive. If the reporting process is not a registered broker, this holds
   * the node id of the unresponsive broker instead.
   */
  senderNodeId: VARINT,
  /** When a broker reports another one as unresponsive, this is how many brokers the reporter can reach, including itself. */
  reachedCount: VARINT,
};

/**
 * A suspicion is a report in the metadata log that a broker is unresponsive. It stays open until that broker responds, or until its
 * registration ends.
 */
export const SUSPICION = struct({ ...ACCUSATION, slot: VARINT });
export type Suspicion = ValueOf<typeof SUSPICION>;
export type Accusation = Omit<Suspicion, "slot">;

export interface TakeoverState {
  /** Maps a WAL id to its state, for each WAL that has a remote replica. */
  readonly remoteWals: ReadonlyMap<string, RemoteWal>;
  /** Maps a node id to the open report that this broker is unresponsive. */
  readonly suspicions: ReadonlyMap<number, Suspicion>;
  /** The highest node id whose broker registration was removed, or 0. It is kept so that such ids are not assigned again. */
  readonly removedNodeId: number;
}

export const NO_TAKEOVERS: TakeoverState = { remoteWals: new Map(), suspicions: new Map(), removedNodeId: 0 };
