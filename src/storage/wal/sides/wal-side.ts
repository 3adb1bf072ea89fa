/**
 * The interface of a remote WAL replica (*side*): a bucket or another broker that stores the same bytes as the local device.
 * `docs/decisions/0017-sides-and-takeovers-between-machines.md` has the rules.
 */
import { Trouble } from "../../../base/trouble.ts";
import type { Lsn } from "../../types.ts";
import type { WalHeader } from "../wal-format.ts";

/** The value of `SidePlace.store` for a WAL replica in the cluster's main bucket, which the setting `object.store` names. */
export const CLUSTER_STORE = "";

export type SidePlace =
  /**
   * The replica is in a bucket. `store` is CLUSTER_STORE for the cluster's own bucket, or names another one in the syntax of
   * `object.store`.
   */
  | { readonly kind: "bucket"; readonly store: string }
  /** The replica is on the disk of another broker, whose id is `nodeId`. */
  | { readonly kind: "peer"; readonly nodeId: number };

/**
 * Identifies a WAL's remote replica (side) in the metadata log, by a number and the place where it is stored. A WAL's replica can be
 * replaced. Each new one gets a higher number, so no number is used twice.
 */
export interface SideListing {
  readonly number: number;
  readonly place: SidePlace;
}

export interface SideCommit {
  readonly lsn: Lsn;
  /**
   * The log sequence number at which the next WAL commit begins. It cannot be derived from the length of `bytes`. When the circular WAL
   * wraps around, a filler commit writes only one block but takes up all the space up to the wrap.
   */
  readonly endLsn: Lsn;
  /** The bytes of this commit, as they go to the device. They stay unchanged until the replica has stored them, or is closed. */
  readonly bytes: Uint8Array;
}

/** The error code for a write to a WAL replica that a failover has fenced. That replica never accepts a write from the old broker again. */
export const SIDE_SEALED = "wal-side-sealed";

/**
 * Builds the error for a broker whose WAL replica in a bucket was fenced by a failover. `key` is where the failover has created the empty
 * object that blocks the broker's writes.
 */
export function sealedTrouble(description: string, key: string): Trouble {
  const message = `another broker has taken this WAL over: ${description} is sealed at ${key}`;
  return new Trouble({ code: SIDE_SEALED, message, retryable: false, exitCode: 70 });
}

/**
 * The time that tells a slow network from a slow WAL replica. If the network has taken bytes of a write to the replica within this time,
 * the write counts as still being sent. After a longer pause, it counts as waiting for the replica.
 */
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
   * The time since any byte of the oldest unfinished write to this remote WAL replica was transmitted. It is Infinity if no write is
   * unfinished. The field is absent if the replica cannot measure this.
   */
  readonly silentMs?: number;
  /**
   * Whether a write that began at least `ageMs` ago is still sending its bytes from this machine. The method is absent if the replica
   * cannot measure this.
   */
  isSendingSince?(ageMs: number): boolean;
  /**
   * Writes the WAL replica's header durably. It is called once, before any records are written. `header.side.first` is the WAL position at
   * which the replica's data begins.
   */
  begin(header: WalHeader): Promise<void>;
  /**
   * Returns how many milliseconds the WAL should keep adding records to a commit that has `usedBytes` so far. The wait costs nothing,
   * because this remote replica would not send the commit earlier anyway. 0 means that the commit should be written now.
   */
  getWaitMs(usedBytes: number): number;
  /**
   * Writes a commit to the replica, and resolves when it is durable there. Commits are passed in LSN order, without gaps. Temporary
   * failures are retried until the replica is closed. Rejects with a Trouble if the replica can never store the commit. The code is
   * SIDE_SEALED if a failover has fenced the replica.
   */
  write(commit: SideCommit): Promise<void>;
  /**
   * Tells the remote WAL replica that an upload of the WAL's records will end at the position `lsn`. A later recovery may then start
   * reading the replica there. `lsn` must be the end of the newest commit that has been written.
   */
  noteCut(lsn: Lsn): void;
  /**
   * Lets the WAL replica discard everything below the log sequence number `lsn`. The caller must be sure that those records are uploaded to
   * the bucket, and that the upload is committed in the metadata log.
   */
  trim(lsn: Lsn): void;
  /** Checks that no failover had blocked this broker's writes to the WAL replica when the call began. Rejects if one had. */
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

/**
 * Returns whether a WAL replica is in a bucket other than the cluster's main one. Such a replica may keep working while the main bucket is
 * unavailable.
 */
export const isInOtherBucket = (place?: SidePlace): boolean => place?.kind === "bucket" && place.store !== CLUSTER_STORE;

export function describeSide({ number, place }: SideListing): string {
  if (place.kind === "peer") return `WAL replica ${number} on broker ${place.nodeId}`;
  return `WAL replica ${number} in ${place.store === CLUSTER_STORE ? "the cluster's bucket" : place.store}`;
}
