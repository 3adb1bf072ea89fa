/**
 * The interface of a remote WAL replica (*side*): a bucket or another broker that stores the same bytes as the local device.
 * `docs/decisions/0017-sides-and-takeovers-between-machines.md` has the rules.
 */
import type { Trouble } from "../../../base/trouble.ts";
import type { Lsn } from "../../types.ts";
import type { WalHeader } from "../wal-format.ts";

/** As `SidePlace.store`: the bucket and prefix of `object.store`. */
export const CLUSTER_STORE = "";

export type SidePlace =
  /** `store`: CLUSTER_STORE, or a value in the syntax of `object.store`. */
  | { readonly kind: "bucket"; readonly store: string }
  /** `nodeId`: the holder. */
  | { readonly kind: "peer"; readonly nodeId: number };

/** What the metadata log says of a side. The numbers of a WAL's sides rise, and none is used twice. */
export interface SideListing {
  readonly number: number;
  readonly place: SidePlace;
}

export interface SideCommit {
  readonly lsn: Lsn;
  /** A skip commit covers more blocks than it has bytes for. */
  readonly endLsn: Lsn;
  /** They do not change until the write has settled or the side is closed. */
  readonly bytes: Uint8Array;
}

/** The code of the Trouble with which a side rejects its owner for ever. */
export const SIDE_SEALED = "wal-side-sealed";

/** Bytes that have not moved for longer do not count as being sent. */
export const SENDING_PAUSE_MS = 100;

export interface WalSide {
  readonly listing: SideListing;
  /** For logs. */
  readonly description: string;
  /** For how long it may hold a commit back. Absent: not at all. */
  readonly intervalMs?: number;
  /** For how long no byte of its oldest open write has moved. Infinity: none is open. Absent: it cannot tell. */
  readonly silentMs?: number;
  /** The bytes of a write that began at least `ageMs` ago are still leaving this machine. Absent: it cannot tell. */
  isSendingSince?(ageMs: number): boolean;
  /** Makes the side's header durable. `header.side` names the position of the first commit. It is called once, before any write. */
  begin(header: WalHeader): Promise<void>;
  /** For how long a commit with so many bytes should stay open, because the side would not send it earlier. 0: it is wanted now. */
  getWaitMs(usedBytes: number): number;
  /**
   * Called for consecutive commits in LSN order. Resolves when this commit is durable. Failures that may pass are retried until the side
   * is closed. Rejects with a Trouble when the side can never have the commit, with SIDE_SEALED if a takeover is the reason.
   */
  write(commit: SideCommit): Promise<void>;
  /** `lsn` may become the WAL's committed position. It is the end of a commit, and no later commit has been written yet. */
  noteCut(lsn: Lsn): void;
  /** Everything below is in segment objects, by a slot that is certain. */
  trim(lsn: Lsn): void;
  /** Resolves only if no takeover had sealed this side when the call began. Rejects with a Trouble. */
  confirm(): Promise<void>;
  /** For a side that can notice its failure while nothing is written. */
  onFailed?(listener: (trouble: Trouble) => void): void;
  /** Nothing is sent any more, and the bytes of earlier writes are not read again. Writes that are open may never settle. */
  close(): void;
}

/** Undefined: the side is in a bucket, or there is none. */
export const tryHolderId = (place?: SidePlace): number | undefined => (place?.kind === "peer" ? place.nodeId : undefined);
/** Undefined: the side is on a broker, or there is none. */
export const trySideStore = (place?: SidePlace): string | undefined => (place?.kind === "bucket" ? place.store : undefined);

export function describeSide({ number, place }: SideListing): string {
  if (place.kind === "peer") return `WAL replica ${number} on broker ${place.nodeId}`;
  return `WAL replica ${number} in ${place.store === CLUSTER_STORE ? "the cluster's bucket" : place.store}`;
}
