/** Decides when a snapshot of the cluster's metadata is due. Pure. */

export const DEFAULT_SNAPSHOT_EVERY_SLOTS = 1_000;
/**
 * A snapshot is due when the log since the last one has as many bytes as that, between these limits. Whoever starts, or takes over, reads both and applies every record
 * of the log, which takes some hundred milliseconds for 1 MiB.
 */
const MIN_LOG_BYTES = 1_048_576;
const MAX_LOG_BYTES = 33_554_432;
/**
 * Among several brokers, processes start beside brokers that serve, and each slot costs them a request. So a snapshot is due after fewer slots, if they have a fair
 * part of its bytes.
 */
const SHARED_SNAPSHOT = { slots: 48, share: 1 / 16 };

export interface SnapshotRules {
  readonly isShared: boolean;
  readonly everySlots: number;
  /** The size of the newest snapshot. */
  readonly snapshotBytes: number;
}

/** `since` is the log since the newest snapshot. */
export function isSnapshotDue(since: { readonly slots: number; readonly bytes: number }, rules: SnapshotRules): boolean {
  const { isShared, everySlots, snapshotBytes } = rules;
  if (isShared && since.slots >= SHARED_SNAPSHOT.slots && since.bytes >= snapshotBytes * SHARED_SNAPSHOT.share) return true;
  return since.slots >= everySlots || since.bytes >= Math.min(MAX_LOG_BYTES, Math.max(MIN_LOG_BYTES, snapshotBytes));
}
