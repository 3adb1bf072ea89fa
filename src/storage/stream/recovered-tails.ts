/**
 * Holds the records that WAL recovery has found, until each partition is opened or dropped. While a partition waits here, the position up
 * to which the WAL counts as uploaded must not advance. The same holds for partitions of which a damaged WAL may have lost entries
 * (`damage-hold.ts`).
 *
 * Only entries of a partition's current leader epoch count (`findOwnRuns`).
 */
import { mistake, nonRetryable, Trouble } from "../../base/trouble.ts";
import type { CommittedRangesPort } from "../ports.ts";
import type { OpenStreamOptions } from "../storage.ts";
import { type StreamId, type StreamKey, streamKey, type WalLocation } from "../types.ts";
import type { RecoveredRun } from "../wal/recovered-runs.ts";
import type { DamageHold } from "./damage-hold.ts";
import { StreamLog } from "./stream-log.ts";

/**
 * Filters the entries that WAL recovery has found. It keeps a run only if its partition is still assigned to this WAL, under the same
 * leader epoch. The other entries are already in the bucket, because a partition's leader or leader epoch changes only after all its
 * batches are uploaded. Throws the error "bucket-behind" if an entry has a newer leader epoch than the metadata log.
 */
export function findOwnRuns(
  recovered: readonly RecoveredRun[],
  ranges: Pick<CommittedRangesPort, "getOwner">,
  walId: string,
): readonly RecoveredRun[] {
  return recovered.filter(({ stream, leaderEpoch, index }) => {
    const owner = ranges.getOwner(stream);
    if (owner === undefined) return false;
    if (leaderEpoch > owner.leaderEpoch) throw logBehind(streamKey(stream), leaderEpoch, owner.leaderEpoch, index.lsn(0));
    return leaderEpoch === owner.leaderEpoch && owner.walId === walId;
  });
}

/** The recovered batches of one partition that are not uploaded yet. */
interface WaitingTail {
  readonly id: StreamId;
  readonly first: WalLocation;
  bytes: number;
}

export class RecoveredTails {
  /** The total size of the recovered batches that were not uploaded when the WAL was opened. */
  readonly totalBytes: number = 0;
  readonly #runs: Map<StreamKey, readonly RecoveredRun[]>;
  readonly #waiting = new Map<StreamKey, WaitingTail>();
  readonly #damageHold: DamageHold;

  /** `own` has the recovered WAL entries that were written under each partition's current leader epoch (`findOwnRuns`). */
  constructor(own: readonly RecoveredRun[], ranges: Pick<CommittedRangesPort, "getCommittedEnd">, damageHold: DamageHold) {
    this.#damageHold = damageHold;
    this.#runs = Map.groupBy(own, ({ stream }) => streamKey(stream));
    for (const { stream, index } of own) {
      const sequence = index.find(ranges.getCommittedEnd(stream));
      if (!index.holds(sequence)) continue;
      const bytes = index.sumBytes(sequence);
      this.#waiting.getOrInsert(streamKey(stream), { id: stream, first: index.location(sequence), bytes: 0 }).bytes += bytes;
      this.totalBytes += bytes;
    }
  }

  get isEmpty(): boolean {
    return this.#waiting.size === 0 && this.#damageHold.size === 0;
  }

  getStreams(): readonly StreamId[] {
    const held = this.#damageHold.getStreams().filter((id) => !this.#waiting.has(streamKey(id)));
    return [...[...this.#waiting.values()].map(({ id }) => id), ...held];
  }

  /**
   * Returns whether a partition that has not been opened yet has recovered WAL entries which are not uploaded, or may have lost entries in
   * a damaged WAL.
   */
  isWaiting(id: StreamId): boolean {
    const key = streamKey(id);
    return this.#waiting.has(key) || this.#damageHold.has(key);
  }

  /** Returns the size of the partition's recovered WAL entries that are not uploaded yet. */
  getWaitingBytes(id: StreamId): number {
    return this.#waiting.get(streamKey(id))?.bytes ?? 0;
  }

  /** Returns where the oldest of the partition's recovered WAL entries lies that is not uploaded yet. */
  findFirstWaiting(id: StreamId): WalLocation | undefined {
    return this.#waiting.get(streamKey(id))?.first;
  }

  drop(id: StreamId): void {
    const key = streamKey(id);
    this.#runs.delete(key);
    this.#waiting.delete(key);
    this.#damageHold.drop(key);
  }

  /**
   * Returns a partition's log, including the recovered records that are not uploaded yet. Recovered entries that are already uploaded are
   * indexed too, so that consumers can read them from the WAL.
   *
   * Throws the error "stream-damaged" if offsets are missing before or among the recovered records, or may be missing after them. This
   * object then keeps the entries. Throws the error "stream-not-settled" if the leader epoch has changed since the recovery. That can
   * happen only in a process that has been fenced.
   */
  open(id: StreamId, options: OpenStreamOptions): StreamLog {
    const key = streamKey(id);
    const { leaderEpoch, committedEndOffset, logStartOffset } = options;
    const startOffset = Math.max(committedEndOffset, logStartOffset);
    const runs = this.#runs.get(key) ?? [];
    const last = runs.at(-1);
    const endOffset = last === undefined ? 0 : findEndOffset(last);
    if (last !== undefined && last.leaderEpoch !== leaderEpoch) throw streamNotSettled(key, options, endOffset, last.leaderEpoch);
    const [run, afterHole] = endOffset >= startOffset ? runs : [];
    if (run !== undefined && run.index.baseOffset(0) > startOffset) throw streamDamaged(key, startOffset, run);
    if (run !== undefined && afterHole !== undefined) throw streamDamaged(key, findEndOffset(run), afterHole);
    this.#damageHold.refuse(key);
    const log = new StreamLog(id, leaderEpoch, committedEndOffset, logStartOffset, run?.index);
    if (run !== undefined) log.recoveredHeads = run.heads;
    log.nextOffset = Math.max(log.nextOffset, endOffset);
    log.durableEndOffset = log.nextOffset;
    log.cutSequence = log.index.find(committedEndOffset);
    log.committedSequence = log.cutSequence;
    log.recoveredUploadCount = log.cutSequence;
    log.dirtyBytes = log.index.sumBytes(log.cutSequence);
    this.drop(id);
    return log;
  }
}

function findEndOffset({ index }: RecoveredRun): number {
  return index.lastOffset(index.endSequence - 1) + 1;
}

/**
 * Creates the error for a partition that cannot be opened yet. This process is still uploading earlier records of the partition, and their
 * offsets or leader epoch conflict with `options`.
 */
export function streamNotSettled(key: StreamKey, options: OpenStreamOptions, tailEndOffset: number, tailLeaderEpoch: number): Trouble {
  const message = `stream ${key} is committed to ${options.committedEndOffset} under leader epoch ${options.leaderEpoch}, but an earlier tail of it (to ${tailEndOffset}, leader epoch ${tailLeaderEpoch}) is still being uploaded`;
  return new Trouble({ code: "stream-not-settled", message, retryable: true });
}

function logBehind(key: StreamKey, entryLeaderEpoch: number, knownLeaderEpoch: number, lsn: number): Trouble {
  const message = `the WAL holds records of stream ${key} under leader epoch ${entryLeaderEpoch} at LSN ${lsn}, but the metadata log has only reached leader epoch ${knownLeaderEpoch}`;
  const remedy = "the bucket is an older copy or another one: point object.store at the one that this WAL was used with";
  return mistake("bucket-behind", message, remedy);
}

function streamDamaged(key: StreamKey, expectedOffset: number, { index }: RecoveredRun): Trouble {
  const message = `stream ${key}: the WAL holds offsets ${index.baseOffset(0)}-${index.lastOffset(0)} at LSN ${index.lsn(0)} where ${expectedOffset} must follow; the records between are lost or damaged`;
  const remedy =
    "the partition is offline and nothing was changed: run `weir wal verify` on the device, and see docs/alerts.md#held-partitions";
  return nonRetryable("stream-damaged", message, remedy);
}
