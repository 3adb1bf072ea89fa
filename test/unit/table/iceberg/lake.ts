/** One table on the fakes, with what committers, jobs and other engines do to it. */
import { LruCache } from "../../../../src/base/collections/lru-cache.ts";
import { keepTrouble, type Trouble } from "../../../../src/base/trouble.ts";
import type { TableMode } from "../../../../src/config/table-config.ts";
import { type DataFile, FULL_FILE_BYTES } from "../../../../src/table/files/data-file.ts";
import { DELETES_ENDING, getRowsEnding, makeTaggedName, parseFileName } from "../../../../src/table/files/file-names.ts";
import { IcebergTables } from "../../../../src/table/iceberg/iceberg-tables.ts";
import { AvroFileWriter } from "../../../../src/table/iceberg/manifests/avro-file.ts";
import {
  getEntryShape,
  MANIFEST_SHAPE,
  type Manifest,
  type ManifestEntry,
  Status,
} from "../../../../src/table/iceberg/manifests/manifest-format.ts";
import { ManifestReader, type WholeEntry } from "../../../../src/table/iceberg/manifests/manifest-reader.ts";
import type { TableLayout } from "../../../../src/table/iceberg/manifests/table-layout.ts";
import type { Snapshot, TableMetadata } from "../../../../src/table/iceberg/table-metadata.ts";
import type { Lifetimes, OpenFile, TableChange, TableVersion } from "../../../../src/table/iceberg/tables.ts";
import { FIRST_SCHEMA } from "../../../../src/table/rows/kafka-columns.ts";
import { FakeCatalog } from "../../support/fake-catalog.ts";
import { FakeTableFiles } from "../../support/fake-table-files.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { RecordingLogger } from "../../support/recording-telemetry.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

export const MINUTE = 60_000;
export const HOUR = 60 * MINUTE;
/** More than the history. Timestamps rise by a millisecond while the clock stands still. */
export const LATER = HOUR + MINUTE;
export const NAME = "orders";
export const FULL = { sizeBytes: FULL_FILE_BYTES };
export const NEVER_ABORTED = new AbortController().signal;

/** A checked clock whose second time differs by `doubtMs`. Its turns end by themselves. */
export class LakeClock extends ManualClock {
  doubtMs = 0;

  override earliestWallMs(): number {
    return this.wallMs() + Math.min(this.doubtMs, 0);
  }

  override latestWallMs(): number {
    return this.wallMs() + Math.max(this.doubtMs, 0);
  }

  override defer(callback: () => void): void {
    queueMicrotask(callback);
  }
}

export function troubleOf(work: Promise<unknown>): Promise<Trouble> {
  return work.then(() => Promise.reject(new Error("it has succeeded")), keepTrouble);
}

export function committed(outcome: TableVersion | "conflict" | "exists" | undefined): TableVersion {
  if (typeof outcome !== "object") throw new Error(`the outcome is ${outcome}`);
  return outcome;
}

/** The stats of `_kafka_timestamp`. */
export function withTimes(oldestMs: number, newestMs: number, nullCount = 0): Partial<DataFile> {
  const encode = (timeMs: number) => Buffer.from(BigInt64Array.of(BigInt(timeMs) * 1_000n).buffer).toString("base64");
  return { columns: [{ fieldId: 3, valueCount: 10, nullCount, lower: encode(oldestMs), upper: encode(newestMs) }] };
}

export class Lake {
  readonly clock = new LakeClock();
  readonly files = new FakeTableFiles();
  readonly logger = new RecordingLogger();
  readonly random: SeededRandom;
  readonly catalog: FakeCatalog;
  tables: IcebergTables;
  version!: TableVersion;
  lifetimes: Lifetimes = { historyMs: HOUR, retentionMs: -1 };

  constructor(seed = 1) {
    this.random = new SeededRandom(seed);
    this.catalog = new FakeCatalog(this.files, this.clock, this.random);
    this.tables = this.startCommitter();
  }

  static async create(mode: TableMode = "append", seed = 1): Promise<Lake> {
    const lake = new Lake(seed);
    lake.version = committed(await lake.tables.create(NAME, { topicId: "topic", mode }, FIRST_SCHEMA));
    return lake;
  }

  get metadata(): TableMetadata {
    return this.catalog.tables.get(NAME)!.metadata;
  }

  get head(): Snapshot {
    return this.metadata.snapshots.find((snapshot) => snapshot["snapshot-id"] === this.metadata["current-snapshot-id"])!;
  }

  get layout(): TableLayout {
    const { location, "table-uuid": uuid, "partition-specs": specs } = this.metadata;
    const fieldId = specs[0]!.fields[0]?.["field-id"];
    const entryShape = getEntryShape(fieldId);
    return { location, uuid, schema: FIRST_SCHEMA, spec: specs[0]!, isPartitioned: fieldId !== undefined, timestampId: 3, entryShape };
  }

  /** It has no cache, and its requests are neither counted nor disturbed. */
  get reader(): ManifestReader {
    const files = Object.assign(new FakeTableFiles(), { stored: this.files.stored });
    return new ManifestReader(this.layout, files, { lists: new LruCache(0), digests: new LruCache(0) }, this.clock);
  }

  startCommitter(): IcebergTables {
    const { catalog, clock, random, logger } = this;
    return new IcebergTables({ catalog, openFiles: this.files.open, clock, random, logger });
  }

  async reload(): Promise<TableVersion> {
    this.version = committed(await this.tables.load(NAME));
    return this.version;
  }

  /** What a job does. */
  upload(details: Partial<DataFile> = {}, version = this.version): DataFile {
    const path = makeTaggedName(
      version,
      "data",
      version.sequenceNumber,
      details.content === "deletes" ? DELETES_ENDING : getRowsEnding(0),
      this.random,
    );
    this.files.stored.set(path, new Uint8Array(0));
    return { path, content: "rows", rowCount: 10, sizeBytes: 1_000, splitOffsets: [4], columns: [], ...details };
  }

  async commit(change: Partial<TableChange>): Promise<TableVersion> {
    this.version = committed(await this.tables.commit(this.version, { added: [], removed: [], ...change }, this.lifetimes));
    return this.version;
  }

  async append(details: Partial<DataFile> = {}, afterMs = 0): Promise<DataFile> {
    this.clock.standStill(afterMs);
    const file = this.upload(details);
    await this.commit({ offsets: new Map([[0, (this.version.offsets.get(0) ?? 0) + file.rowCount]]), added: [file] });
    return file;
  }

  async merge(merged: readonly Omit<OpenFile, "addedAtMs">[]): Promise<DataFile> {
    const sum = (key: "rowCount" | "sizeBytes") => merged.reduce((total, file) => total + file[key], 0);
    const file = this.upload({ rowCount: sum("rowCount"), sizeBytes: sum("sizeBytes"), partition: merged[0]!.partition });
    await this.commit({ added: [file], removed: merged.map(({ path }) => path) });
    return file;
  }

  async maintain(afterMs = 0): Promise<number> {
    this.clock.standStill(afterMs);
    const { deletedFiles } = await this.tables.maintain(this.version, this.lifetimes, NEVER_ABORTED);
    await this.reload();
    return deletedFiles;
  }

  has(file: { readonly path: string }): boolean {
    return this.files.stored.has(file.path);
  }

  async listOpenPaths(): Promise<string[]> {
    return (await this.tables.listOpenFiles(this.version)).map((file) => file.path);
  }

  readManifests(snapshot = this.head): Promise<Manifest[]> {
    return this.reader.readList(snapshot["manifest-list"]);
  }

  async readEntries(snapshot = this.head): Promise<WholeEntry[]> {
    const entries: WholeEntry[] = [];
    for (const manifest of await this.readManifests(snapshot)) await this.reader.readLiveEntries(manifest, (entry) => entries.push(entry));
    return entries;
  }

  async readPaths(snapshot = this.head): Promise<string[]> {
    return (await this.readEntries(snapshot)).map((entry) => entry.data_file.file_path).sort();
  }

  /** Throws if a file of a snapshot is missing. The result is the files below the floor that nothing needs. */
  async audit(): Promise<string[]> {
    const { metadata, metadataLocation } = this.catalog.tables.get(NAME)!;
    const kept = (JSON.parse(metadata.properties["weir.kept"] ?? "[]") as string[][]).map((entry) => entry[2]!);
    const lists = [...metadata.snapshots.map((snapshot) => snapshot["manifest-list"]), ...kept];
    const used = new Set([metadataLocation!, ...metadata["metadata-log"].map((entry) => entry["metadata-file"]), ...lists]);
    const { reader } = this;
    for (const list of lists) {
      for (const manifest of await reader.readList(list)) {
        if (used.has(manifest.manifest_path)) continue;
        used.add(manifest.manifest_path);
        await reader.readLiveEntries(manifest, (entry) => used.add(entry.data_file.file_path));
      }
    }
    for (const path of used) if (!this.files.stored.has(path)) throw new Error(`${path} is missing`);
    const floor = Number(metadata.properties["weir.floor"] ?? 0);
    const isBelowFloor = (path: string) => (parseFileName(metadata.location, path)?.sequenceNumber ?? floor) < floor;
    return [...this.files.stored.keys()].filter((path) => !used.has(path) && isBelowFloor(path));
  }

  /** A commit of another engine, whose snapshot has these entries. */
  async commitOutside(operation: string, entries: readonly ManifestEntry[], ref = "main"): Promise<Snapshot> {
    const { location, "last-sequence-number": last, "current-snapshot-id": parent } = this.metadata;
    const id = 2n ** 62n + BigInt(last);
    const store = (name: string, writer: AvroFileWriter<never>) => {
      const [path, bytes] = [`${location}/metadata/${name}-${last}.avro`, writer.finish({})];
      this.files.stored.set(path, bytes);
      return { manifest_path: path, manifest_length: bytes.length };
    };
    const list = new AvroFileWriter<Manifest>(MANIFEST_SHAPE, this.random);
    const totals = [0, 0];
    for (const [content, group] of Map.groupBy(entries, (entry) => Math.min(entry.data_file.content, 1))) {
      const writer = new AvroFileWriter<ManifestEntry>(this.layout.entryShape, this.random);
      for (const entry of group) writer.add({ ...entry, status: Status.existing, sequence_number: entry.sequence_number ?? last + 1 });
      totals[content] = group.reduce((sum, entry) => sum + entry.data_file.record_count, 0);
      const files = { added_files_count: 0, existing_files_count: group.length, deleted_files_count: 0 };
      const rows = { added_rows_count: 0, existing_rows_count: totals[content], deleted_rows_count: 0 };
      const numbers = { partition_spec_id: 0, sequence_number: last + 1, min_sequence_number: 1, added_snapshot_id: id };
      list.add({ ...store(`m${content}`, writer), content, ...files, ...rows, ...numbers });
    }
    const snapshot: Snapshot = {
      "snapshot-id": id,
      ...(parent === undefined ? {} : { "parent-snapshot-id": parent }),
      "sequence-number": last + 1,
      "timestamp-ms": this.clock.wallMs(),
      "manifest-list": store("snap", list).manifest_path,
      summary: { operation, "total-records": String(totals[0]), "total-data-files": String(entries.filter(isRows).length) },
    };
    await this.edit(({ snapshots }) => ({ snapshots: [...snapshots, snapshot], "last-sequence-number": last + 1 }));
    await this.point(ref, "branch", snapshot);
    return snapshot;
  }

  /** A file of another engine, for `commitOutside`. */
  uploadOutside(details: Partial<ManifestEntry["data_file"]> = {}): ManifestEntry {
    const path = `${this.metadata.location}/data/${this.random.nextInt(2 ** 30)}.parquet`;
    this.files.stored.set(path, new Uint8Array(0));
    const file = { content: 0, file_path: path, file_format: "PARQUET", partition: {}, record_count: 10, file_size_in_bytes: 500 };
    return { status: Status.added, data_file: { ...file, ...details } };
  }

  edit(change: (metadata: TableMetadata) => Partial<TableMetadata>): Promise<void> {
    return this.catalog.change(NAME, (metadata) => ({ ...metadata, ...change(metadata) }));
  }

  point(ref: string, type: "branch" | "tag", { "snapshot-id": id }: Snapshot): Promise<void> {
    const current = ref === "main" ? { "current-snapshot-id": id } : {};
    return this.edit(({ refs }) => ({ refs: { ...refs, [ref]: { type, "snapshot-id": id } }, ...current }));
  }

  /** Another engine expires all snapshots that no branch or tag names. */
  expireOutside(): Promise<void> {
    const named = Object.values(this.metadata.refs).map((ref) => ref["snapshot-id"]);
    return this.edit(({ snapshots }) => ({
      snapshots: snapshots.filter((each) => named.includes(each["snapshot-id"])),
      "snapshot-log": [],
    }));
  }
}

const isRows = (entry: ManifestEntry): boolean => entry.data_file.content === 0;
