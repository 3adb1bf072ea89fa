/**
 * Holds the records that WAL recovery has found, until each partition is opened or dropped. While a partition waits here, the position up
 * to which the WAL counts as uploaded must not advance. The same holds for partitions of which a damaged WAL may have lost entries
 * (`damage-hold.ts`).
 *
 * Only entries of a partition's current leader epoch count (`findOwnEntries`).
 */
import { mistake, nonRetryable, Trouble } from "../../base/trouble.ts";
import type { CommittedRangesPort } from "../ports.ts";
import type { OpenStreamOptions } from "../storage.ts";
import { type StreamId, type StreamKey, streamKey } from "../types.ts";
import type { RecoveredEntry } from "../wal/wal.ts";
import type { DamageHold } from "./damage-hold.ts";
import { StreamLog } from "./stream-log.ts";

/**
 * Filters the entries that WAL recovery has found. It keeps an entry only if its partition is still assigned to this WAL, under the same
 * leader epoch. The other entries are already in the bucket, because a partition's leader or leader epoch changes only after all its
 * batches are uploaded. Throws the error "bucket-behind" if an entry has a newer leader epoch than the metadata log.
 */
export function findOwnEntries(
  recovered: readonly RecoveredEntry[],
  ranges: Pick<CommittedRangesPort, "getOwner">,
  walId: string,
): readonly RecoveredEntry[] {
  return recovered.filter(({ stream, leaderEpoch, location }) => {
    const owner = ranges.getOwner(stream);
    if (owner === undefined) return false;
    if (leaderEpoch > owner.leaderEpoch) throw logBehind(streamKey(stream), leaderEpoch, owner.leaderEpoch, location.lsn);
    return leaderEpoch === owner.leaderEpoch && owner.walId === walId;
  });
}

export class RecoveredTails {
  readonly #entries = new Map<StreamKey, RecoveredEntry[]>();
  /** The partitions that have recovered WAL entries which are not uploaded yet, with the total size of those entries. */
  readonly #waiting = new Map<StreamKey, { readonly id: StreamId; bytes: number }>();

  readonly #damageHold: DamageHold;

  /** `own` has the recovered WAL entries that were written under each partition's current leader epoch (`findOwnEntries`). */
  constructor(own: readonly RecoveredEntry[], ranges: Pick<CommittedRangesPort, "getCommittedEnd">, damageHold: DamageHold) {
    this.#damageHold = damageHold;
    for (const entry of own) {
      const key = streamKey(entry.stream);
      this.#entries.getOrInsertComputed(key, () => []).push(entry);
      if (entry.lastOffset < ranges.getCommittedEnd(entry.stream)) continue;
      const waiting = this.#waiting.get(key) ?? { id: entry.stream, bytes: 0 };
      waiting.bytes += entry.location.length;
      this.#waiting.set(key, waiting);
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

  drop(id: StreamId): void {
    const key = streamKey(id);
    this.#entries.delete(key);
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
    const log = new StreamLog(id, options.leaderEpoch, options.committedEndOffset, options.logStartOffset);
    const entries = this.#entries.get(key) ?? [];
    const { lastOffset = -1, leaderEpoch = options.leaderEpoch } = entries.at(-1) ?? {};
    if (leaderEpoch !== options.leaderEpoch) throw streamNotSettled(key, options, lastOffset + 1, leaderEpoch);
    const startOffset = log.nextOffset;
    let expectedOffset: number | undefined;
    for (const entry of lastOffset + 1 >= startOffset ? entries : []) {
      if (expectedOffset === undefined ? entry.baseOffset > startOffset : entry.baseOffset !== expectedOffset) {
        throw streamDamaged(key, expectedOffset ?? startOffset, entry);
      }
      log.index.push(entry.baseOffset, entry.lastOffset, entry.maxTimestampMs, entry.leaderEpoch, entry.location);
      expectedOffset = entry.lastOffset + 1;
    }
    this.#damageHold.refuse(key);
    log.nextOffset = Math.max(startOffset, expectedOffset ?? startOffset);
    log.durableEndOffset = log.nextOffset;
    const firstUncommitted = log.index.find(options.committedEndOffset);
    log.cutSequence = firstUncommitted;
    log.committedSequence = firstUncommitted;
    for (let sequence = firstUncommitted; sequence < log.index.endSequence; sequence += 1)
      log.dirtyBytes += log.index.lengthBytes(sequence);
    this.drop(id);
    return log;
  }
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

function streamDamaged(key: StreamKey, expectedOffset: number, entry: RecoveredEntry): Trouble {
  const message = `stream ${key}: the WAL holds offsets ${entry.baseOffset}-${entry.lastOffset} at LSN ${entry.location.lsn} where ${expectedOffset} must follow; the records between are lost or damaged`;
  const remedy =
    "the partition is offline and nothing was changed: run `weir wal verify` on the device, and see docs/alerts.md#held-partitions";
  return nonRetryable("stream-damaged", message, remedy);
}
