/**
 * Reads a version of an Iceberg table from the bucket, as a query would. It takes no virtual time. Manifests and Parquet are decoded by the
 * server's own code, which other tests compare with real readers.
 */
import type { Clock } from "../../../src/base/clock.ts";
import { LruCache } from "../../../src/base/collections/lru-cache.ts";
import { Trouble } from "../../../src/base/trouble.ts";
import type { TablePointer } from "../../../src/metadata/maps/table-pointers.ts";
import { type Footer, loadParquetAddon, viewNumbers } from "../../../src/native/parquet-addon.ts";
import type { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import type { TableFiles } from "../../../src/table/files/table-files.ts";
import { Content, type ManifestEntry } from "../../../src/table/iceberg/manifests/manifest-format.ts";
import { ManifestReader } from "../../../src/table/iceberg/manifests/manifest-reader.ts";
import { parseMetadata } from "../../../src/table/iceberg/metadata-file.ts";
import { getState, readManifests, toVersion } from "../../../src/table/iceberg/table-state.ts";
import { getFooterBytes, OpenedFile, type StoredGroup, TRAILER_BYTES } from "../../../src/table/parquet/opened-file.ts";
import type { DeadRows, ReadableFile } from "../../../src/table/parquet/parquet-files.ts";
import { readDeletes } from "../../../src/table/parquet/position-deletes.ts";
import { FIRST_SCHEMA, KAFKA_KEY, KAFKA_OFFSET } from "../../../src/table/rows/kafka-columns.ts";
import { ManualClock } from "../../unit/support/manual-clock.ts";
import { TABLES_FOLDER } from "../world/sim-store.ts";

export interface IcebergRow {
  readonly key: number;
  readonly offset: number;
}

export interface IcebergVersion {
  readonly sequenceNumber: number;
  readonly offsets: ReadonlyMap<number, number>;
  /** Without the dead ones. */
  readonly rows: readonly IcebergRow[];
  readonly isMerge: boolean;
}

type StoredFile = ManifestEntry["data_file"];

const STANDING_CLOCK: Clock = new ManualClock();
const CACHE_BYTES = 1024 ** 2;

export class IcebergReader {
  readonly #bucket: MemoryStore;
  /** By URI. A file never changes, but each version looks whether it is still there. */
  readonly #rows = new Map<string, readonly IcebergRow[]>();
  readonly #entries = new Map<string, readonly StoredFile[]>();

  constructor(bucket: MemoryStore) {
    this.#bucket = bucket;
  }

  /** Rejects with a Trouble if a file is missing or damaged. */
  async read({ location, metadataFile }: TablePointer): Promise<IcebergVersion> {
    const metadata = parseMetadata(Buffer.from(await this.#get(`${location}/${metadataFile}`)).toString());
    const version = toVersion({ name: "", metadata, metadataLocation: undefined, access: {}, renewAtMs: undefined });
    const state = getState(version);
    const store = { read: (path: string) => this.#get(path) } as TableFiles;
    const reader = new ManifestReader(
      state,
      store,
      { lists: new LruCache(CACHE_BYTES), digests: new LruCache(CACHE_BYTES) },
      STANDING_CLOCK,
    );
    const files: StoredFile[] = [];
    for (const manifest of await readManifests(state, reader)) {
      await this.#get(manifest.manifest_path);
      if (!this.#entries.has(manifest.manifest_path)) {
        const entries: StoredFile[] = [];
        await reader.readLiveEntries(manifest, ({ data_file: file }) => entries.push(file));
        this.#entries.set(manifest.manifest_path, entries);
      }
      files.push(...this.#entries.get(manifest.manifest_path)!);
    }

    const dead: DeadRows[] = [];
    for (const file of files) if (file.content !== Content.rows) dead.push(readDeletes(loadParquetAddon(), await this.#open(file)));
    const rows: IcebergRow[] = [];
    for (const file of files.filter(({ content }) => content === Content.rows)) {
      const opened = await this.#open(file);
      const all = this.#rows.getOrInsertComputed(opened.path, () => readRows(opened));
      rows.push(...all.filter((_, position) => !dead.some((positions) => positions.get(opened.path)?.includes(position))));
    }
    return { sequenceNumber: version.sequenceNumber, offsets: version.offsets, rows, isMerge: state.head?.summary.operation === "replace" };
  }

  async #open({ file_path: path, file_size_in_bytes: sizeBytes, record_count: rowCount }: StoredFile): Promise<ReadableFile> {
    const bytes = await this.#get(path);
    return { path, sizeBytes, rowCount, read: (start, end) => bytes.subarray(start, end) };
  }

  async #get(path: string): Promise<Uint8Array> {
    const bytes = await this.#bucket.get(path.replace(/^memory:/, TABLES_FOLDER));
    if (bytes !== undefined) return bytes;
    throw new Trouble({ code: "table-file-missing", message: `${path} is missing`, retryable: false });
  }
}

/** The addon returns no rows. But it gives the numbers of one column for each text of another one, and the rows that have a key. */
function readRows(file: ReadableFile): IcebergRow[] {
  const addon = loadParquetAddon();
  const opened = new OpenedFile(addon, file);
  const findColumn = (name: string) => opened.findColumn(FIRST_SCHEMA.fields.find((field) => field.name === name)!.id);
  const [keyColumn, offsetColumn] = [findColumn(KAFKA_KEY), findColumn(KAFKA_OFFSET)];
  const rows: IcebergRow[] = [];
  for (const group of opened.groups) {
    if (Buffer.from(opened.footer.getStatistics(group.index, offsetColumn).max!).readBigInt64LE() >= 2n ** 32n) {
      const footer = splitRows(opened, group, file);
      for (let row = 0; row < group.rowCount; row++) {
        const [key, offset] = [keyColumn, offsetColumn].map((column) => footer.getStatistics(row, column).min!);
        rows[group.firstRow + row] = { key: Number(`${key}`), offset: Number(offset!.readBigInt64LE()) };
      }
      continue;
    }
    const [keys, offsets] = [opened.readChunk(group, keyColumn), opened.readChunk(group, offsetColumn)];
    for (const { path: key, positions } of opened.footer.groupPositions(group.index, keyColumn, keys, offsetColumn, offsets)) {
      const only = [Buffer.from(key), Uint32Array.of(key.length), new Uint32Array(4)] as const;
      addon.indexKeys(...only);
      const ofKey = viewNumbers(positions);
      for (const [index, row] of viewNumbers(opened.footer.findKeys(group.index, keyColumn, keys, ...only)).entries()) {
        rows[group.firstRow + row] = { key: Number(key), offset: ofKey[index]! };
      }
    }
  }
  return rows;
}

/** Those numbers have 32 bits, and offsets after a failover have more. In a copy with a group for each row, the statistics show them. */
function splitRows({ footer }: OpenedFile, group: StoredGroup, file: ReadableFile): Footer {
  const addon = loadParquetAddon();
  const writer = addon.Writer.withSchemaOf(footer);
  const all = Uint32Array.from({ length: group.rowCount }, (_, row) => row);
  for (const row of all) {
    writer.addPart(
      footer,
      group.index,
      file.read(0, file.sizeBytes),
      0,
      all.filter((other) => other !== row),
    );
    writer.endGroup(1);
  }
  const end = writer.finish();
  return new addon.Footer(end.subarray(end.length - getFooterBytes(end), -TRAILER_BYTES));
}
