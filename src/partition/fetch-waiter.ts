/** What a `PartitionLog` knows of a fetch that waits for its records. `fetch-waiters.ts` and the partitions of fetch sessions implement it. */

export interface FetchWaiter {
  /** It waits for what lies below the last stable offset. */
  readonly isReadCommitted: boolean;
  /** `sizeBytes` became readable in a partition it waits on. */
  addBytes(sizeBytes: number): void;
  /** In place of `addBytes`: the high watermark has risen, and the last stable offset has not. */
  noteRelease?(): void;
  /** Something else changed: look again. */
  wake(): void;
}
