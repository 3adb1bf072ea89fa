/** One group write of the WAL (a *commit*) in memory, from its first append until it is acknowledged. `group-commit-wal.ts` advances it. */
import type { Lsn, WalPosition } from "../types.ts";
import { COMMIT_HEADER_BYTES, type CommitKind } from "./wal-format.ts";

export interface Commit {
  readonly kind: CommitKind;
  readonly lsn: Lsn;
  readonly ringBlock: number;
  /** Blocks it may grow to without wrapping ring or device. */
  readonly maxBlocks: number;
  /** When it was opened, by the monotonic clock, and how many bytes the WAL had released until then. */
  readonly openedMs: number;
  readonly releasedBeforeBytes: number;
  blockCount: number;
  usedBytes: number;
  entryCount: number;
  /** Ring position after it. */
  ringEnd: number;
  isOpen: boolean;
  isSubmitted: boolean;
  /** By the monotonic clock. */
  submittedMs: number;
  isDurable: boolean;
  checksum: number;
  waiting: PromiseWithResolvers<WalPosition> | undefined;
  released: Promise<void> | undefined;
}

export function openCommit(
  kind: CommitKind,
  lsn: Lsn,
  ringBlock: number,
  maxBlocks: number,
  openedMs: number,
  releasedBeforeBytes: number,
): Commit {
  return {
    kind,
    lsn,
    ringBlock,
    maxBlocks,
    openedMs,
    releasedBeforeBytes,
    blockCount: 0,
    usedBytes: COMMIT_HEADER_BYTES,
    entryCount: 0,
    ringEnd: ringBlock,
    isOpen: true,
    isSubmitted: false,
    submittedMs: 0,
    isDurable: false,
    checksum: 0,
    waiting: undefined,
    released: undefined,
  };
}

export function endOf(commit: Commit): Lsn {
  return (commit.lsn + commit.blockCount) as Lsn;
}

export function waitFor(commit: Commit): PromiseWithResolvers<WalPosition> {
  if (commit.waiting === undefined) {
    commit.waiting = Promise.withResolvers<WalPosition>();
    commit.waiting.promise.catch(() => undefined);
  }
  return commit.waiting;
}
