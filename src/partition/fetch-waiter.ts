/** What a `PartitionLog` knows of a fetch that waits for its records. `fetch-waiters.ts` implements it. */

export interface FetchWaiter {
  /** It waits for what lies below the last stable offset. */
  readonly isReadCommitted: boolean;
  /** `sizeBytes` became readable in a partition it waits on. */
  addBytes(sizeBytes: number): void;
  /** Something else changed: look again. */
  wake(): void;
}
