/**
 * Holds the records that WAL recovery found, until each partition is opened or dropped. While a partition waits here, the WAL's committed
 * position must not pass it. The same holds for partitions of which a damaged WAL may have lost entries (`damage-hold.ts`).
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
 * Returns the entries that this WAL has written in the current leader epoch of their streams. A stream gets another leader or leader epoch
 * only when all its batches are committed. So the entries of earlier epochs are in objects and are not needed here, even if the stream has
 * moved to another broker. Throws Trouble "bucket-behind" if an entry has a newer leader epoch than the metadata log knows.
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
  /** The streams that have entries above their committed end, with the size of those entries. */
  readonly #waiting = new Map<StreamKey, { readonly id: StreamId; bytes: number }>();

  readonly #damageHold: DamageHold;

  /** `own` is the result of `findOwnEntries`. */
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

  /** Returns whether the stream has uncommitted entries that wait for it to be opened, or may have lost some. */
  isWaiting(id: StreamId): boolean {
    const key = streamKey(id);
    return this.#waiting.has(key) || this.#damageHold.has(key);
  }

  /** The size of the stream's entries above its committed end. */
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
   * Returns the stream's log, with the recovered tail above its committed end. Entries below the committed end are kept for reads.
   *
   * Throws Trouble "stream-damaged" if offsets are missing before the tail or within it, or may be missing at its end. The entries then
   * stay here. Throws Trouble "stream-not-settled" if the leader epoch has changed since the recovery, which only a fenced process can see.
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

/** The error for a stream that cannot be opened, because this process still has a tail of it that does not fit `options`. */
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
