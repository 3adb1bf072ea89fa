/** The interfaces through which flow control observes the WAL and the uploads. `storage/local-storage.ts` implements them. */

/**
 * What flow control reads from the WAL: its bytes that cannot be acknowledged yet, how full it is, whether its volume limits it, and the
 * times of finished writes. `storage/wal/wal.ts` has the details.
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
  /** Returns undefined if the WAL has no remote side. */
  readonly getSide: () => MeteredSide | undefined;
  /** Returns the bytes that are yet to be uploaded. */
  readonly getBacklogBytes: () => number;
  /** Returns whether a hand-over or a drain waits for uploads. */
  readonly isUploadAwaited: () => boolean;
}
