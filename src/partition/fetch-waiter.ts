/**
 * The interface through which a `PartitionLog` wakes a waiting fetch. `fetch-waiters.ts` and the partitions of fetch sessions implement it.
 */

export interface FetchWaiter {
  /** It waits for what lies below the last stable offset. */
  readonly isReadCommitted: boolean;
  /** `sizeBytes` became readable in a partition it waits on. */
  addBytes(sizeBytes: number): void;
  /** A change that ends no wait: only the high watermark has risen, or the log is being handed over. */
  noteChange?(): void;
  /** Something else changed: look again. */
  wake(): void;
}
