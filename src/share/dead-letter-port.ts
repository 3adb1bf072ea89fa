/** The interface through which a share-partition writes to its dead-letter topic. It stores ARCHIVING before, and ARCHIVED after. */
import type { SharePartitionKey, StateRange } from "../coordinator/share-state-port.ts";

/** "unknown": the state ARCHIVING was loaded, and does not say why. */
export type DeadLetterCause = "rejected" | "delivery-limit" | "unknown";

export interface DeadLetterPort {
  /** `share.version` is 2, and the group names a topic. Otherwise records are archived at once. */
  isEnabled(groupId: string): boolean;
  /**
   * Resolves when the letters are durable. Passing troubles are retried until `signal` aborts, which gives "aborted". "dropped": a setting is
   * wrong, which has been logged and counted, and the records are archived all the same. Never rejects.
   */
  send(key: SharePartitionKey, range: StateRange, cause: DeadLetterCause, signal: AbortSignal): Promise<"sent" | "dropped" | "aborted">;
}
