/**
 * The interface through which a share-partition writes to its dead-letter topic. The share-partition stores the state ARCHIVING before the
 * write, and ARCHIVED after it.
 */
import type { SharePartitionKey, StateRange } from "../coordinator/share-state-port.ts";

/** The cause is "unknown" if the state ARCHIVING was loaded from the share coordinator, which stores no cause. */
export type DeadLetterCause = "rejected" | "delivery-limit" | "unknown";

export interface DeadLetterPort {
  /** Returns true if `share.version` is 2 and the group names a dead-letter topic. Otherwise records are archived at once. */
  isEnabled(groupId: string): boolean;
  /**
   * Writes a range of records to the group's dead-letter topic. Resolves when they are durable there, and never rejects. Transient errors
   * are retried until `signal` aborts, which gives "aborted". "dropped" means that a setting is wrong. That has been logged and counted,
   * and the records are archived anyway.
   */
  send(key: SharePartitionKey, range: StateRange, cause: DeadLetterCause, signal: AbortSignal): Promise<"sent" | "dropped" | "aborted">;
}
