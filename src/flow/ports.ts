/** The interfaces through which flow control observes the WAL and the uploads. `storage/local-storage.ts` implements them. */

/**
 * What flow control reads from the WAL: how many bytes cannot be acknowledged yet, how full it is, whether its volume is the bottleneck,
 * and how long each commit took. `storage/wal/wal.ts` has the details.
 */
export interface MeteredWal {
  readonly pendingBytes: number;
  readonly usedShare: number;
  readonly isVolumeLimiting: boolean;
  onDelivered(listener: (bytes: number, tookMs: number, isSideLast: boolean) => void): void;
}

/** What flow control reads from the WAL's remote replica. `storage/wal/sides/wal-side.ts` describes these members. */
export interface MeteredSide {
  readonly intervalMs?: number;
  isSendingSince?(ageMs: number): boolean;
}

export interface StoragePort {
  readonly wal: MeteredWal;
  /** Returns the WAL's remote replica, or undefined if it has none. */
  readonly getSide: () => MeteredSide | undefined;
  /** Returns the bytes that are yet to be uploaded. */
  readonly getBacklogBytes: () => number;
  /** Returns whether a move of partitions to another broker, or this broker's shutdown, is waiting for uploads. */
  readonly isUploadAwaited: () => boolean;
}
