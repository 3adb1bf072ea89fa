/**
 * The metadata for failovers (takeovers) between machines: the remote replicas (sides) of WALs, suspected brokers, and node ids that are
 * not assigned again. All of it exists from cluster format 6 on. The rules are in
 * `docs/decisions/0017-sides-and-takeovers-between-machines.md`.
 */
import type { SideListing } from "../../storage/wal/sides/wal-side.ts";
import { DamagedBytes } from "../byte-codec.ts";
import { type Layout, list, optional, STRING, struct, VARINT, type ValueOf } from "../layout.ts";

const SIDE_KIND = { bucket: 1, peer: 2 } as const;

/** Number varint, kind u8, then for a bucket the store as a string, and for a peer the holder's node id as a varint. */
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

/** A varint, in which 0 stands for no slot. */
const SLOT_OR_NONE: Layout<number | undefined> = {
  minBytes: 1,
  write: (w, slot) => w.varint(slot ?? 0),
  read: (r) => r.varint() || undefined,
};

export const RECOVERING_BROKER = struct({ nodeId: VARINT, brokerEpoch: VARINT });
export type RecoveringBroker = ValueOf<typeof RECOVERING_BROKER>;

const ATTEMPT = struct({
  /** 1 for the first. */
  count: VARINT,
  /** The evacuator has registered under it, in the name of the WAL's broker. */
  brokerEpoch: VARINT,
  /** Undefined: a starting broker or a command. */
  recoveringBroker: optional(RECOVERING_BROKER),
});
export type TakeoverAttempt = ValueOf<typeof ATTEMPT>;

/** The state of a WAL that has a remote side. A device-only WAL has none. */
export const REMOTE_WAL = struct({
  walId: STRING,
  /** It has every released commit above the WAL's committed position. */
  side: SIDE,
  listedSlot: VARINT,
  /** The buckets other than the cluster's own in which a side of this WAL was ever listed. */
  stores: list(STRING),
  /** The newest attempt to take the WAL over. From the first one on, the committed position does not move. */
  attempt: optional(ATTEMPT),
  /** From this slot on all its records are in segment objects, and nobody reads or writes the WAL. */
  retiredSlot: SLOT_OR_NONE,
});
export type RemoteWal = ValueOf<typeof REMOTE_WAL>;

export const ACCUSATION = {
  /** The suspect. */
  nodeId: VARINT,
  brokerEpoch: VARINT,
  /** The suspect's own node id if the sender has no registration. */
  senderNodeId: VARINT,
  /** How many brokers the sender reaches, itself included. */
  reachedCount: VARINT,
};

/** It is open from its slot until the suspect answers, or its registration ends. */
export const SUSPICION = struct({ ...ACCUSATION, slot: VARINT });
export type Suspicion = ValueOf<typeof SUSPICION>;
export type Accusation = Omit<Suspicion, "slot">;

export interface TakeoverState {
  /** By WAL id. */
  readonly remoteWals: ReadonlyMap<string, RemoteWal>;
  /** By the suspect's node id. */
  readonly suspicions: ReadonlyMap<number, Suspicion>;
  /** The highest node id whose registration was removed, or 0. */
  readonly removedNodeId: number;
}

export const NO_TAKEOVERS: TakeoverState = { remoteWals: new Map(), suspicions: new Map(), removedNodeId: 0 };
