/**
 * The interface of a remote WAL replica (*side*): a bucket or another broker that stores the same bytes as the local device.
 * `docs/decisions/0017-sides-and-takeovers-between-machines.md` has the rules.
 */
import type { Trouble } from "../../../base/trouble.ts";
import type { Lsn } from "../../types.ts";
import type { WalHeader } from "../wal-format.ts";

/**
 * Where a WAL replica's location names a bucket, this value stands for the cluster's own bucket and prefix (the setting `object.store`).
 */
export const CLUSTER_STORE = "";

export type SidePlace =
  /**
   * The replica is in a bucket. `store` is CLUSTER_STORE for the cluster's own bucket, or names another one in the syntax of
   * `object.store`.
   */
  | { readonly kind: "bucket"; readonly store: string }
  /** The replica is on the disk of another broker, whose id is `nodeId`. */
  | { readonly kind: "peer"; readonly nodeId: number };

/** A WAL's remote replica as the metadata log lists it. Each new replica of a WAL gets a higher number, so no number is used twice. */
export interface SideListing {
  readonly number: number;
  readonly place: SidePlace;
}

export interface SideCommit {
  readonly lsn: Lsn;
  /**
   * The LSN after this commit. It cannot be derived from `bytes`, because a skip commit writes one block and covers the rest of the data
   * area.
   */
  readonly endLsn: Lsn;
  /** The encoded commit. These bytes stay unchanged until the write has finished or the replica is closed. */
  readonly bytes: Uint8Array;
}

/** The error code for a write to a WAL replica that a failover has fenced. That replica never accepts a write from the old broker again. */
export const SIDE_SEALED = "wal-side-sealed";

/** A write to a remote WAL replica counts as still being transmitted until none of its bytes has been sent for this long. */
export const SENDING_PAUSE_MS = 100;

export interface WalSide {
  readonly listing: SideListing;
  /** The name of the WAL replica in log messages, for example "WAL replica 2 on broker 3". */
  readonly description: string;
  /**
   * How long the remote WAL replica may delay a commit, to send it together with later ones. It is absent if commits are always sent at
   * once.
   */
  readonly intervalMs?: number;
  /**
   * For how long no byte of the oldest unfinished write has moved. It is Infinity if there is no such write, and absent if the replica
   * cannot measure this.
   */
  readonly silentMs?: number;
  /**
   * Whether a write that began at least `ageMs` ago is still sending its bytes from this machine. The method is absent if the replica
   * cannot measure this.
   */
  isSendingSince?(ageMs: number): boolean;
  /**
   * Writes the replica's header durably. It is called once, before any commit is written. `header.side` names the position of the first
   * commit.
   */
  begin(header: WalHeader): Promise<void>;
  /**
   * Returns how long a commit of this size should stay open for more appends, because the replica would not send it earlier anyway. 0 means
   * now.
   */
  getWaitMs(usedBytes: number): number;
  /**
   * Writes a commit to the replica, and resolves when it is durable there. Commits are passed in LSN order, without gaps. Temporary
   * failures are retried until the replica is closed. Rejects with a Trouble if the replica can never store the commit. The code is
   * SIDE_SEALED if a failover has fenced the replica.
   */
  write(commit: SideCommit): Promise<void>;
  /**
   * Announces that an upload will end at `lsn`, so that recovery may later start there. `lsn` is the end of a commit, and no later commit
   * has been written yet.
   */
  noteCut(lsn: Lsn): void;
  /** Lets the replica discard everything below `lsn`. The metadata log must certainly have committed those records to segment objects. */
  trim(lsn: Lsn): void;
  /** Resolves only if no failover had fenced this replica when the call began. Otherwise it rejects with a Trouble. */
  confirm(): Promise<void>;
  /** Sets a listener for the replica's failure. Only replicas that can notice a failure without a write have this method. */
  onFailed?(listener: (trouble: Trouble) => void): void;
  /**
   * Closes the replica. It sends nothing more, and no longer reads the buffers of earlier writes. The promises of unfinished writes may
   * never settle.
   */
  close(): void;
}

/** Returns the id of the broker that stores the WAL replica. Returns undefined if the replica is in a bucket, or if there is no replica. */
export const tryHolderId = (place?: SidePlace): number | undefined => (place?.kind === "peer" ? place.nodeId : undefined);
/** Returns the bucket that stores the WAL replica. Returns undefined if the replica is on a broker, or if there is no replica. */
export const trySideStore = (place?: SidePlace): string | undefined => (place?.kind === "bucket" ? place.store : undefined);

export function describeSide({ number, place }: SideListing): string {
  if (place.kind === "peer") return `WAL replica ${number} on broker ${place.nodeId}`;
  return `WAL replica ${number} in ${place.store === CLUSTER_STORE ? "the cluster's bucket" : place.store}`;
}
