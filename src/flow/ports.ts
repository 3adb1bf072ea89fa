/** What flow control needs to know of storage. `storage/local-storage.ts` supplies it. */

/** `storage/wal/wal.ts` describes these members. */
export interface MeteredWal {
  readonly pendingBytes: number;
  readonly usedShare: number;
  readonly isVolumeLimiting: boolean;
  onDelivered(listener: (bytes: number, tookMs: number, isSideLast: boolean) => void): void;
}

/** The remote side of the WAL. `storage/wal/sides/wal-side.ts` describes these members. */
export interface MeteredSide {
  readonly intervalMs?: number;
  isSendingSince?(ageMs: number): boolean;
}

export interface StoragePort {
  readonly wal: MeteredWal;
  /** Undefined: the WAL has only its device. */
  readonly getSide: () => MeteredSide | undefined;
  /** What uploads have yet to send. */
  readonly getBacklogBytes: () => number;
  /** A hand-over or a drain waits for uploads. */
  readonly isUploadAwaited: () => boolean;
}
