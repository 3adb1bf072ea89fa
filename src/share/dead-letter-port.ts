/**
 * The interface through which a share-partition writes to its dead-letter topic. The share-partition stores the state ARCHIVING before the
 * write, and ARCHIVED after it.
 */
import type { SharePartitionKey, StateRange } from "../coordinator/share-state-port.ts";

/**
 * Why a record goes to the dead-letter topic. The cause is "unknown" if its state ARCHIVING was loaded from the share coordinator, which
 * stores no cause.
 */
export type DeadLetterCause = "rejected" | "delivery-limit" | "unknown";

export interface DeadLetterPort {
  /**
   * Returns true if the feature `share.version` is at level 2 and the group has a dead-letter topic. Otherwise failed records are archived
   * at once.
   */
  isEnabled(groupId: string): boolean;
  /**
   * Writes a range of records to the group's dead-letter topic. The promise never rejects. It resolves with "sent" when the records are
   * durable there. Transient errors are retried until `signal` aborts, which gives "aborted". "dropped" means that the records cannot be
   * written because of a wrong setting. That has been logged and counted, and the caller archives the records anyway.
   */
  send(key: SharePartitionKey, range: StateRange, cause: DeadLetterCause, signal: AbortSignal): Promise<"sent" | "dropped" | "aborted">;
}
