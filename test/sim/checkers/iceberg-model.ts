/**
 * Reads each version of a table when it is committed, and compares it in the end with what a `read_committed` consumer gets.
 *
 *   unreadable-table  a version names a file that is missing or damaged
 *   duplicate-row     a version has an offset twice, or an upsert table has a key twice
 *   wrong-row         a version has a row that the consumer does not get below the table's offset, or that a later record has replaced
 *   lost-row          a version lacks a row that the consumer gets below the table's offset
 *
 * The launcher reports `table-stopped` and `table-gap`.
 */
import { keepTrouble } from "../../../src/base/trouble.ts";
import { TABLE_POINTERS } from "../../../src/metadata/maps/table-pointers.ts";
import { isTombstone, type ReadChangelogRecord } from "../workloads/changelogs/changelog-batch.ts";
import type { BucketWatcher, Slot, WatchedBucket } from "../world/watched-bucket.ts";
import type { History } from "./history.ts";
import { IcebergReader, type IcebergRow, type IcebergVersion } from "./iceberg-reader.ts";

export const IcebergTally = {
  COMMIT: "table commit",
  MERGE: "table merge",
  COMPARED: "table version compared",
} as const;

/** A key is this times its partition, and a number below it. So a row needs only two columns. */
export const KEYS_PER_PARTITION = 1_000;
/** Of the versions of one table. */
const MAX_COMPARED = 100;

export interface IcebergTopic {
  readonly name: string;
  readonly mode: "append" | "upsert";
  /** The consumer then no longer gets what earlier versions had, so only the last one is compared. */
  readonly isCompacted: boolean;
}

const getPartition = ({ key }: IcebergRow): number => Math.floor(key / KEYS_PER_PARTITION);
const describe = (row: IcebergRow): string => `offset ${row.offset} of partition ${getPartition(row)} with the key ${row.key}`;

export class IcebergModel implements BucketWatcher {
  readonly topic: IcebergTopic;
  readonly #history: History;
  readonly #reader: IcebergReader;
  readonly #versions: IcebergVersion[] = [];

  constructor(topic: IcebergTopic, history: History, bucket: WatchedBucket) {
    this.topic = topic;
    this.#history = history;
    this.#reader = new IcebergReader(bucket);
    bucket.watchers.push(this);
  }

  getOffset(partition: number): number {
    return this.#versions.at(-1)?.offsets.get(partition) ?? 0;
  }

  onSlot({ before, after }: Slot): void {
    const pointer = TABLE_POINTERS.get(after, this.topic.name);
    if (pointer === undefined || pointer.metadataFile === TABLE_POINTERS.get(before, this.topic.name)?.metadataFile) return;
    void this.#reader.read(pointer).then(
      (version) => this.#note(version),
      (error: unknown) => this.#find("unreadable-table", keepTrouble(error).message),
    );
  }

  /** `records`: of all partitions, each in the order of its offsets. */
  compare(records: readonly ReadChangelogRecord[]): void {
    const stride = Math.ceil(this.#versions.length / MAX_COMPARED);
    const earlier = this.topic.isCompacted ? [] : this.#versions.filter((_, index) => index % stride === 0);
    for (const { sequenceNumber, offsets, rows } of [...earlier, ...this.#versions.slice(-1)]) {
      const below = records.filter((record) => record.offset < (offsets.get(getPartition(record)) ?? 0));
      const newest = () => [...new Map(below.map((record) => [record.key, record])).values()].filter((record) => !isTombstone(record));
      const [expected, found] = [new Set((this.topic.mode === "append" ? below : newest()).map(describe)), new Set(rows.map(describe))];
      const [[wrong], [lost]] = [found.difference(expected), expected.difference(found)];
      this.#history.tally(IcebergTally.COMPARED);
      if (wrong !== undefined) this.#find("wrong-row", `version ${sequenceNumber} has ${wrong}`);
      if (lost !== undefined) this.#find("lost-row", `version ${sequenceNumber} lacks ${lost}`);
      if ((wrong ?? lost) !== undefined) return;
    }
  }

  #note(version: IcebergVersion): void {
    this.#versions.push(version);
    this.#history.tally(version.isMerge ? IcebergTally.MERGE : IcebergTally.COMMIT);
    const seen = new Set<number>();
    const identify = (row: IcebergRow): number =>
      this.topic.mode === "append" ? row.offset * KEYS_PER_PARTITION + getPartition(row) : row.key;
    const twice = version.rows.find((row) => seen.size === seen.add(identify(row)).size);
    if (twice !== undefined) this.#find("duplicate-row", `version ${version.sequenceNumber} has ${describe(twice)} twice`);
  }

  #find(anomaly: string, detail: string): void {
    this.#history.find(anomaly, `table ${this.topic.name}: ${detail}`);
  }
}
