/**
 * Checks a whole WAL for `weir wal verify`, without the metadata log. It reads every commit on the device, and joins consecutive commits
 * into runs. The newest run is the one with the highest epoch and, within that epoch, the highest log sequence number (LSN).
 *
 * A gap between two runs is damage if a commit records that the WAL was already durable there. Otherwise the log ends at the gap, and the
 * later commits are leftovers of writes that a crash interrupted. A run is also a leftover if it lies more than the device's capacity
 * behind the newest run.
 *
 * In a WAL replica, only the commits between the replica's first position and its end are counted. The same space may still hold commits of
 * an earlier replica.
 */
import { type ScanOptions, WalScanner } from "./scan.ts";
import type { CommitHeader, WalHeader } from "./wal-format.ts";

export interface VerifiedGap {
  readonly fromLsn: number;
  readonly toLsn: number;
}

export interface VerifyReport {
  /** A summary of the valid commits in the WAL. It is undefined if the device holds no commit. */
  readonly log:
    | {
        /**
         * The LSN of the WAL's oldest commit that is still on the device. There may be damaged blocks between that commit and the newest
         * one.
         */
        readonly firstLsn: number;
        readonly endLsn: number;
        readonly firstEpoch: number;
        readonly lastEpoch: number;
        readonly commits: number;
        readonly entries: number;
        readonly checksumAtEnd: number;
        readonly durableLsnStated: number;
      }
    | undefined;
  readonly damage: readonly VerifiedGap[];
  readonly leftoverCommits: number;
}

interface Run {
  readonly firstLsn: number;
  readonly firstEpoch: number;
  readonly predecessorChecksum: number;
  endLsn: number;
  lastEpoch: number;
  checksum: number;
  commits: number;
  entries: number;
  durableLsn: number;
}

export async function verifyWal(options: ScanOptions): Promise<VerifyReport> {
  const runs = await collectRuns(options);
  const newest = runs.reduce<Run | undefined>((best, run) => (best === undefined || isNewer(run, best) ? run : best), undefined);
  if (newest === undefined) return { log: undefined, damage: findMissingEnd(options.header, undefined), leftoverCommits: 0 };
  const oldestHeld = newest.endLsn - options.header.capacityBlocks;
  const inLap = runs.filter((run) => run.endLsn <= newest.endLsn && run.firstLsn >= oldestHeld).sort((a, b) => a.firstLsn - b.firstLsn);
  const durableLsnStated = Math.max(...inLap.map((run) => run.durableLsn));
  const log: Run[] = [];
  const damage: VerifiedGap[] = [];
  for (const run of inLap) {
    const before = log.at(-1);
    const isJoined = before === undefined || (before.endLsn === run.firstLsn && before.checksum === run.predecessorChecksum);
    if (!isJoined && before.endLsn >= durableLsnStated) break;
    if (!isJoined) damage.push({ fromLsn: before.endLsn, toLsn: run.firstLsn });
    log.push(run);
  }
  const first = log[0] ?? newest;
  const last = log.at(-1) ?? newest;
  return {
    log: {
      firstLsn: first.firstLsn,
      endLsn: last.endLsn,
      firstEpoch: first.firstEpoch,
      lastEpoch: last.lastEpoch,
      commits: sum(log, (run) => run.commits),
      entries: sum(log, (run) => run.entries),
      checksumAtEnd: last.checksum,
      durableLsnStated,
    },
    damage: [...damage, ...findMissingEnd(options.header, last)],
    leftoverCommits: sum(runs, (run) => run.commits) - sum(log, (run) => run.commits),
  };
}

/**
 * When a WAL replica is closed, its header records the log sequence number at which its data ends. If the data that was found ends earlier,
 * this returns the missing range.
 */
function findMissingEnd({ side }: WalHeader, last: Run | undefined): VerifiedGap[] {
  if (side?.endLsn === undefined) return [];
  const fromLsn = last?.endLsn ?? side.first.lsn;
  return fromLsn < side.endLsn ? [{ fromLsn, toLsn: side.endLsn }] : [];
}

function isInside({ side }: WalHeader, { lsn }: CommitHeader): boolean {
  return side === undefined || (lsn >= side.first.lsn && lsn < (side.endLsn ?? Number.POSITIVE_INFINITY));
}

function isNewer(run: Run, other: Run): boolean {
  return run.lastEpoch > other.lastEpoch || (run.lastEpoch === other.lastEpoch && run.endLsn > other.endLsn);
}

/**
 * Reads all commits on the device, and groups them into unbroken sequences (runs). Only a summary of each sequence is kept, so a large WAL
 * needs little memory.
 */
async function collectRuns(options: ScanOptions): Promise<Run[]> {
  const scanner = new WalScanner(options);
  const runs: Run[] = [];
  let run: Run | undefined;
  for (let place = 0; place < options.header.capacityBlocks;) {
    const commit = await scanner.readCommitAtPlace(place);
    if (commit === undefined || !isInside(options.header, commit)) {
      place += 1;
      continue;
    }
    if (run !== undefined && continues(run, commit)) extend(run, commit);
    else {
      run = startRun(commit);
      runs.push(run);
    }
    place += commit.blockCount;
  }
  scanner.close();
  return runs;
}

function continues(run: Run, commit: CommitHeader): boolean {
  return commit.lsn === run.endLsn && commit.predecessorChecksum === run.checksum && commit.walEpoch >= run.lastEpoch;
}

function startRun(commit: CommitHeader): Run {
  return {
    firstLsn: commit.lsn,
    firstEpoch: commit.walEpoch,
    predecessorChecksum: commit.predecessorChecksum,
    endLsn: commit.lsn + commit.blockCount,
    lastEpoch: commit.walEpoch,
    checksum: commit.checksum,
    commits: 1,
    entries: commit.entryCount,
    durableLsn: commit.durableLsn,
  };
}

function extend(run: Run, commit: CommitHeader): void {
  run.endLsn = commit.lsn + commit.blockCount;
  run.lastEpoch = commit.walEpoch;
  run.checksum = commit.checksum;
  run.commits += 1;
  run.entries += commit.entryCount;
  run.durableLsn = Math.max(run.durableLsn, commit.durableLsn);
}

function sum(runs: readonly Run[], of: (run: Run) => number): number {
  return runs.reduce((total, run) => total + of(run), 0);
}
