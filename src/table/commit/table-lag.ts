/**
 * The lag of an Iceberg table: how many uploaded offsets it lacks, and since when. The table's committer notes when it first sees an
 * offset, so the clocks of producers do not matter.
 *
 * A newly started committer has not seen the existing offsets arrive. For those, the lag counts from the later of two times: their record
 * timestamps, and the time up to which the table is known to be complete. A time in the future is wrong, and is ignored.
 */
import { countRecords } from "../../base/collections/offset-gaps.ts";
import type { PartitionView } from "../../metadata/cluster-metadata.ts";
import { CLOCK_TOLERANCE_MS } from "../../objectstore/checked-clock.ts";
import { type CommitPorts, NEVER, readPartitions } from "./commit-ports.ts";

const MAX_ARRIVALS = 32;

interface Arrival {
  /** The monotonic time at which the Iceberg table's committer first saw the offsets in `ends`. */
  readonly atMs: number;
  /** The new end offset of each partition that had grown at `atMs`. */
  readonly ends: Map<number, number>;
  readonly isInherited: boolean;
}

export type GetOffset = (partition: number) => number | undefined;

export class TableLag {
  readonly #ports: Pick<CommitPorts, "metadata" | "clock">;
  readonly #topicId: string;
  #views: readonly PartitionView[] | undefined;
  /** When each group of new offsets was first seen, oldest first. It has only offsets that the Iceberg table still lacks. */
  #arrivals: Arrival[] = [];

  constructor(ports: Pick<CommitPorts, "metadata" | "clock">, topicId: string) {
    this.#ports = ports;
    this.#topicId = topicId;
  }

  /** Checks the metadata image for new offsets. */
  observe(): void {
    const before = this.#views;
    this.#views = readPartitions(this.#ports.metadata.image, this.#topicId);
    const ends = new Map<number, number>();
    for (const [partition, { committedEndOffset }] of this.#views.entries()) {
      if (committedEndOffset > (before?.[partition]?.committedEndOffset ?? 0)) ends.set(partition, committedEndOffset);
    }
    if (ends.size > 0) this.#arrivals.push({ atMs: this.#ports.clock.monotonicMs(), ends, isInherited: before === undefined });
    if (this.#arrivals.length > MAX_ARRIVALS) this.#joinClosest();
  }

  /** Forgets the arrival times of the offsets that the table now contains. */
  forgetBelow(getOffset: GetOffset): void {
    const first = this.#findFirstMissing(getOffset);
    this.#arrivals = first === undefined ? [] : this.#arrivals.slice(this.#arrivals.indexOf(first));
  }

  countOffsets(getOffset: GetOffset): number {
    return countLag(this.#views ?? [], getOffset);
  }

  /**
   * Returns since when the oldest offset that the table lacks has been waiting, by the monotonic clock. Returns undefined if the table
   * lacks none. `completeAtMs` is the wall time up to which the table is known to have all records.
   */
  findSinceMs(getOffset: GetOffset, completeAtMs: number | undefined): number | undefined {
    const first = this.#findFirstMissing(getOffset);
    if (!first?.isInherited) return first?.atMs;
    const { clock, metadata } = this.#ports;
    const nowMs = clock.wallMs();
    const isPlausible = (timeMs: number | undefined): timeMs is number =>
      timeMs !== undefined && timeMs > 0 && timeMs <= nowMs + CLOCK_TOLERANCE_MS;
    let oldestMs = NEVER;
    for (const [partition, end] of first.ends) {
      const offset = getOffset(partition) ?? 0;
      if (offset >= end) continue;
      const stampMs = metadata.image.getPartitionState(this.#topicId, partition)?.ranges.find(offset)?.maxTimestampMs;
      const timesMs = [stampMs, completeAtMs].filter(isPlausible);
      if (timesMs.length > 0) oldestMs = Math.min(oldestMs, Math.max(...timesMs));
    }
    return Math.min(first.atMs, clock.monotonicMs() - (nowMs - oldestMs));
  }

  #findFirstMissing(getOffset: GetOffset): Arrival | undefined {
    return this.#arrivals.find(({ ends }) => ends.entries().some(([partition, end]) => end > (getOffset(partition) ?? 0)));
  }

  /**
   * Limits the number of stored arrival times by merging two consecutive entries, which get the earlier time. That overstates the lag, so
   * it chooses the pair with the smallest relative error.
   */
  #joinClosest(): void {
    const arrivals = this.#arrivals;
    const nowMs = this.#ports.clock.monotonicMs();
    const getError = (index: number) => (nowMs - arrivals[index]!.atMs + 1) / (nowMs - arrivals[index + 1]!.atMs + 1);
    let best = 1;
    for (let index = 2; index < arrivals.length - 1; index++) if (getError(index) < getError(best)) best = index;
    for (const [partition, end] of arrivals.splice(best + 1, 1)[0]!.ends) arrivals[best]!.ends.set(partition, end);
  }
}

/** Counts the uploaded offsets that the table lacks. Offsets that the topic has deleted or skipped do not count. */
export function countLag(views: readonly PartitionView[], getOffset: GetOffset): number {
  const countMissing = ({ committedEndOffset, logStartOffset, gaps }: PartitionView, partition: number): number =>
    countRecords(Math.max(getOffset(partition) ?? 0, logStartOffset), committedEndOffset, gaps);
  return views.reduce((sum, view, partition) => sum + countMissing(view, partition), 0);
}
