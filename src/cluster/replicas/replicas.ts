/**
 * The interfaces of both ends of WAL replication between brokers. `README.md` has the rules, and `broker/wal/wire-replicas.ts` constructs
 * both.
 */
import type { Trouble } from "../../base/trouble.ts";
import type { SealedReplica } from "../../machine/evacuation-order.ts";
import type { SideListing, WalSide } from "../../storage/wal/sides/wal-side.ts";

/** The codes of the Troubles with which a peer side fails. There is also SIDE_SEALED, when the holder has seen the owner's fence. */
export const REPLICA_FAILURES = {
  /** The connection could not be made, or is lost, or the holder has been silent for 10 s. */
  unreachable: "wal-copy-unreachable",
  /** That broker does not have `peer:` in its `wal`. */
  noHolder: "wal-copy-no-holder",
  tooLarge: "wal-copy-too-large",
  noFreeRegion: "wal-copy-no-region",
  draining: "wal-copy-draining",
  /** The holder takes nothing more for this replica. It may have sealed it for a takeover, with which a change of sides then competes. */
  closed: "wal-copy-closed",
} as const;

/**
 * A replica of this broker's WAL on another broker. It lives as long as one connection. After the first failure, every open and later call
 * rejects with the same Trouble. Writes must be single commits, from `header.side.first` on, and may follow `begin` only when it has resolved.
 */
export interface PeerSide extends WalSide {
  /** Called once at the first failure, also while nothing is written. Not called after `close`. */
  onFailed(listener: (trouble: Trouble) => void): void;
  /** Called once when the holder drains. The side goes on working meanwhile. */
  onAskedToMove(listener: () => void): void;
  /** Closes the side, and frees its region. Only for a side that was never proposed, or whose `set-side` was certainly refused. */
  discard(): void;
}

export interface PeerSides {
  /** `listing.place` is a peer. Nothing is sent before `begin`. */
  open(listing: SideListing): PeerSide;
  /**
   * The latest time, by the monotonic clock, at which the listed peer side was certainly not sealed. Each answer of the holder raises it,
   * and an idle side asks once a second. -Infinity: the metadata log lists no peer side that is open.
   */
  readonly confirmedAtMs: number;
}

export interface ReplicaHolder {
  /**
   * Refuses the owner of that WAL from now on, and resolves when its writes in flight have ended. Undefined: this broker does not have the
   * replica that the metadata log lists. It may be called again, and never rejects.
   */
  sealReplica(walId: string): Promise<SealedReplica | undefined>;
  /**
   * For a drain. Refuses new replicas, and asks the owners of the present ones to move. Resolves when no replica here is listed or being
   * filled, or when `signal` is aborted. It never rejects.
   */
  releaseHolder(signal: AbortSignal): Promise<void>;
}
