/** Decides when a snapshot of the cluster's metadata is due. */

export const DEFAULT_SNAPSHOT_EVERY_SLOTS = 1_000;
/**
 * A snapshot is due when the log since the last snapshot is as large as that snapshot, but the threshold stays between these limits.
 * A start or a failover must apply every record of that log, which takes a few hundred milliseconds for 1 MiB.
 */
const MIN_LOG_BYTES = 1_048_576;
const MAX_LOG_BYTES = 33_554_432;
/**
 * In a cluster of several brokers, processes start while others serve, and each log entry costs a starting process one request.
 * So a snapshot is already due after 48 entries there, if they add up to a sixteenth of the last snapshot's size.
 */
const SHARED_SNAPSHOT = { slots: 48, share: 1 / 16 };

export interface SnapshotRules {
  readonly isShared: boolean;
  readonly everySlots: number;
  /** The size of the newest metadata snapshot, in bytes. */
  readonly snapshotBytes: number;
}

/** Whether a new snapshot is due. `since` has the number of log entries after the newest snapshot, and their bytes. */
export function isSnapshotDue(since: { readonly slots: number; readonly bytes: number }, rules: SnapshotRules): boolean {
  const { isShared, everySlots, snapshotBytes } = rules;
  if (isShared && since.slots >= SHARED_SNAPSHOT.slots && since.bytes >= snapshotBytes * SHARED_SNAPSHOT.share) return true;
  return since.slots >= everySlots || since.bytes >= Math.min(MAX_LOG_BYTES, Math.max(MIN_LOG_BYTES, snapshotBytes));
}
