/**
 * Decides which partitions stay offline after a part of the WAL is found unreadable (a *gap*). A partition is unharmed only if it has an
 * entry after the last gap, and its offsets have no hole. Any other partition may have lost acknowledged records without a trace, and is
 * not opened. While such a partition is offline, the WAL's uploaded position does not advance, so that a restart finds the gap again.
 *
 * A partition that was created after the broker started cannot have entries in a gap.
 */
import { nonRetryable } from "../../base/trouble.ts";
import { type StreamId, type StreamKey, streamKey } from "../types.ts";
import type { RecoveredRun } from "../wal/recovered-runs.ts";
import type { DamageReport } from "../wal/wal.ts";

export class DamageHold {
  readonly #held = new Map<StreamKey, StreamId>();
  readonly #gaps: string;

  /**
   * `own` has the recovered WAL entries of the partitions' current leader epochs (`findOwnRuns`). `streams` lists all partitions that
   * this broker led when the WAL was opened.
   */
  constructor(damage: DamageReport | undefined, own: readonly RecoveredRun[], streams: Iterable<StreamId>) {
    this.#gaps = damage?.gaps.map(({ fromLsn, toLsn }) => `${fromLsn}-${toLsn}`).join(", ") ?? "";
    const lastGapEnd = damage?.gaps.at(-1)?.toLsn;
    if (lastGapEnd === undefined) return;
    const unharmed = findUnharmed(own, lastGapEnd);
    for (const id of streams) {
      const key = streamKey(id);
      if (!unharmed.has(key)) this.#held.set(key, id);
    }
  }

  /**
   * The number of partitions that are kept offline. It is 0 if the WAL is undamaged, or if all affected partitions were deleted or have
   * moved.
   */
  get size(): number {
    return this.#held.size;
  }

  has(key: StreamKey): boolean {
    return this.#held.has(key);
  }

  getStreams(): readonly StreamId[] {
    return [...this.#held.values()];
  }

  /**
   * Stops keeping a partition offline. It is called when the partition was deleted or has moved, so that its lost records no longer matter.
   */
  drop(key: StreamKey): void {
    this.#held.delete(key);
  }

  /** Throws an error with the code "stream-damaged" if the partition is kept offline because a damaged WAL may have lost its records. */
  refuse(key: StreamKey): void {
    if (!this.#held.has(key)) return;
    const message = `partition ${key} is offline: the WAL cannot be read at LSN ${this.#gaps}, and acknowledged records of the partition may be lost there`;
    const remedy = "restore the WAL's volume from a snapshot, or delete the topic; see docs/alerts.md#held-partitions";
    throw nonRetryable("stream-damaged", message, remedy);
  }
}

/** A partition has several runs of one leader epoch only if its offsets have a hole. */
function findUnharmed(own: readonly RecoveredRun[], lastGapEnd: number): ReadonlySet<StreamKey> {
  const unharmed = new Set<StreamKey>();
  for (const [key, runs] of Map.groupBy(own, ({ stream }) => streamKey(stream))) {
    const { index } = runs[0]!;
    if (runs.length === 1 && index.lsn(index.endSequence - 1) >= lastGapEnd) unharmed.add(key);
  }
  return unharmed;
}
