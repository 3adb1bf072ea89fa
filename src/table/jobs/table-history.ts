/**
 * What a broker remembers between the jobs of one Iceberg table. Most of it concerns *poison records*, which make the worker process exceed
 * its time or memory limit. The history is kept only in memory, so a new partition leader has to find those records again.
 *
 * Each poison record takes seconds to find. So if several lie close together, a range of the following offsets (a *stretch*) is assumed to
 * be poisoned too. In that range, records with the same schema become error rows without being decoded. If another poison record follows
 * the stretch, the next stretch is twice as long. So the search time grows only with the logarithm of the number of poison records.
 */
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import type { Exclusions } from "../worker/messages.ts";

/**
 * If 4 records within 4,000 offsets exceed the worker's time or memory limit, more such records probably follow. For a range of the next
 * offsets, records with the same schema then become error rows without being decoded.
 */
export const DENSE = { records: 4, offsets: 4_000 } as const;
const MAX_PARTITIONS = 256;
const MAX_RECORDS = 64;
const MAX_STRETCHES = 16;
const MAX_LABELS = 32;
const SHRINKING = 4;
const MIN_SCALE = 1 / 64;
const SHRUNK_MS = 3_600_000;

export interface PoisonRecord {
  readonly offset: number;
  readonly label: string;
  readonly problem: string;
}

interface PartitionHistory {
  /** The records whose conversion made the worker process exceed its time or memory limit, with the newest last. */
  poisonRecords: PoisonRecord[];
  stretches: (Exclusions["stretches"][number] & { readonly length: number })[];
}

export class TableHistory {
  /**
   * The partition that a job has read last. The next job begins with the one after it, so that the partitions are read in round-robin
   * order.
   */
  lastPartition = -1;
  readonly #partitions = new BoundedMap<number, PartitionHistory>(MAX_PARTITIONS);
  #scale = 1;
  #shrunkUntilMs = 0;

  /**
   * Returns the factor by which a job scales down its size limits for row groups, for files and for the memory of keys. It is below 1 for
   * an hour after worker processes have repeatedly exceeded their limits without one record being the cause.
   */
  getScale(nowMs: number): number {
    if (nowMs >= this.#shrunkUntilMs) this.#scale = 1;
    return this.#scale;
  }

  /**
   * Reduces the sizes of row groups and files, after a worker process has exceeded a limit and no single record was the cause. The sizes
   * shrink only if the previous call was less than an hour ago. A single failure may be due to the worker's earlier jobs.
   */
  shrink(nowMs: number): void {
    this.#scale = nowMs < this.#shrunkUntilMs ? Math.max(MIN_SCALE, this.#scale / SHRINKING) : 1;
    this.#shrunkUntilMs = nowMs + SHRUNK_MS;
  }

  findExclusions(partition: number, from: number, to: number): Exclusions | undefined {
    const history = this.#partitions.get(partition);
    if (history === undefined) return undefined;
    const records = history.poisonRecords.flatMap(({ offset, problem }) =>
      offset >= from && offset < to ? [[offset, problem] as const] : [],
    );
    const stretches = history.stretches.filter((stretch) => stretch.from < to && stretch.to > from);
    return records.length + stretches.length === 0 ? undefined : { records, stretches };
  }

  /**
   * Remembers a record that exceeds the worker's limits. If several lie close together, a range of the following offsets is excluded from
   * decoding too. That range never passes `endOffset`, the partition's current end, so records that are written later are always decoded.
   */
  addPoisonRecord(partition: number, poisonRecord: PoisonRecord, endOffset: number): void {
    const history = this.#partitions.getOrInsertComputed(partition, () => ({ poisonRecords: [], stretches: [] }));
    history.poisonRecords = [...history.poisonRecords.slice(1 - MAX_RECORDS), poisonRecord];
    const from = poisonRecord.offset + 1;
    const recent = history.poisonRecords.slice(-DENSE.records);
    const distance = from - recent[0]!.offset;
    const last = history.stretches.at(-1);
    const follows = last !== undefined && from > last.from && from <= last.to + Math.min(last.length, DENSE.offsets);
    if (!follows && (recent.length < DENSE.records || distance <= 0 || distance > DENSE.offsets)) return;
    const length = follows ? 2 * last.length : distance;
    const labels = [...new Set([...(follows ? last.labels : recent.map(({ label }) => label)), poisonRecord.label])].slice(-MAX_LABELS);
    const to = Math.min(from + length, endOffset);
    history.stretches = [...history.stretches.slice(1 - MAX_STRETCHES), { from, to, length: Math.max(to - from, DENSE.records), labels }];
  }
}
