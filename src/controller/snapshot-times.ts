/** Decides when a snapshot of the cluster's metadata is due. */

export const DEFAULT_SNAPSHOT_EVERY_SLOTS = 1_000;
/**
 * A new metadata snapshot is due when the metadata log has grown by the size of the last snapshot, clamped to between 1 MiB and 32 MiB. A
 * start or a failover must replay the log since the last snapshot, which takes a few hundred milliseconds for 1 MiB.
 */
const MIN_LOG_BYTES = 1_048_576;
const MAX_LOG_BYTES = 33_554_432;
/**
 * A cluster with several brokers takes metadata snapshots more often. A snapshot is due after 48 metadata log entries, if their total size
 * is at least 1/16 of the last snapshot's size. In such a cluster, brokers and failover processes start while clients are being served, so
 * their start must be fast. A starting process needs one object store request for every log entry since the last snapshot.
 */
const SHARED_SNAPSHOT = { slots: 48, share: 1 / 16 };

export interface SnapshotRules {
  readonly isShared: boolean;
  readonly everySlots: number;
  /** The size of the newest metadata snapshot, in bytes. */
  readonly snapshotBytes: number;
}

/** Whether a new metadata snapshot is due. `since` counts the metadata log entries written after the newest snapshot, and their bytes. */
export function isSnapshotDue(since: { readonly slots: number; readonly bytes: number }, rules: SnapshotRules): boolean {
  const { isShared, everySlots, snapshotBytes } = rules;
  if (isShared && since.slots >= SHARED_SNAPSHOT.slots && since.bytes >= snapshotBytes * SHARED_SNAPSHOT.share) return true;
  return since.slots >= everySlots || since.bytes >= Math.min(MAX_LOG_BYTES, Math.max(MIN_LOG_BYTES, snapshotBytes));
}
