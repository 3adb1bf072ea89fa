/** One commit in memory, from its first append until it is acknowledged. `group-commit-wal.ts` advances it. */
import type { Lsn, WalPosition } from "../types.ts";
import { COMMIT_HEADER_BYTES, type CommitKind } from "./wal-format.ts";

export interface Commit {
  readonly kind: CommitKind;
  readonly lsn: Lsn;
  readonly ringBlock: number;
  /**
   * The most 4 KiB blocks that this commit may grow to. The limit also keeps the commit from wrapping around the end of the WAL's memory
   * buffer or of its device.
   */
  readonly maxBlocks: number;
  /** When this WAL commit began to collect appends, by the monotonic clock. */
  readonly openedMs: number;
  /**
   * The WAL's total of acknowledged bytes when this commit began to collect appends. When this commit is acknowledged, the increase since
   * then gives a throughput sample.
   */
  readonly releasedBeforeBytes: number;
  blockCount: number;
  usedBytes: number;
  entryCount: number;
  /** The end position of this commit in the WAL's in-memory ring buffer, in blocks. */
  ringEnd: number;
  isOpen: boolean;
  isSubmitted: boolean;
  /** When the commit's write to the device began, by the monotonic clock. */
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
