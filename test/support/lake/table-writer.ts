/** Writes real Parquet files into a table through `Tables`, as jobs and a committer do, and knows which rows the table must have. */
import { SystemRandom } from "../../../src/base/system/system-random.ts";
import type { TableMode } from "../../../src/config/table-config.ts";
import type { DataFile } from "../../../src/table/files/data-file.ts";
import { DELETES_ENDING, getRowsEnding, makeTaggedName } from "../../../src/table/files/file-names.ts";
import type { TableFiles } from "../../../src/table/files/table-files.ts";
import type { Lifetimes, TableChange, Tables, TableVersion } from "../../../src/table/iceberg/tables.ts";
import { loadParquetFiles } from "../../../src/table/parquet/load-parquet.ts";
import type { WrittenFile } from "../../../src/table/parquet/parquet-files.ts";
import { FIRST_SCHEMA } from "../../../src/table/rows/kafka-columns.ts";
import { writeRows } from "./parquet-rows.ts";
import type { Row } from "./readers.ts";

interface RowsFile {
  readonly partition: number;
  readonly rows: readonly Row[];
  readonly dead: Set<number>;
}

function settle(outcome: TableVersion | string | undefined): TableVersion {
  if (typeof outcome !== "object") throw new Error(`the outcome is ${outcome}`);
  return outcome;
}

export class TableWriter {
  version: TableVersion;
  lifetimes: Lifetimes = { historyMs: 3_600_000, retentionMs: -1 };
  readonly #tables: Tables;
  readonly #files: TableFiles;
  readonly #live = new Map<string, RowsFile>();
  /** By partition. */
  readonly #deletes = new Map<number, string>();

  private constructor(tables: Tables, files: TableFiles, version: TableVersion) {
    this.#tables = tables;
    this.#files = files;
    this.version = version;
  }

  static async create(tables: Tables, files: TableFiles, name: string, mode: TableMode): Promise<TableWriter> {
    return new TableWriter(tables, files, settle(await tables.create(name, { topicId: name, mode }, FIRST_SCHEMA)));
  }

  /** "PARTITION/OFFSET" of each live row, sorted. */
  get expected(): string[] {
    return listPlaces([...this.#live.values()].flatMap(({ rows, dead }) => rows.filter((_, position) => !dead.has(position))));
  }

  async reload(): Promise<void> {
    this.version = settle(await this.#tables.load(this.version.name));
  }

  async addColumn(name: string): Promise<void> {
    const { schema } = this.version;
    const fields = [...schema.fields, { id: 1_000, name, required: false, type: "long" } as const];
    this.version = settle(await this.#tables.evolve(this.version, { ...schema, fields }));
  }

  /** One row for each key. In an upsert table it replaces the key's earlier row. */
  async produce(partition: number, keys: readonly number[], timestampMs: number): Promise<void> {
    const from = this.version.offsets.get(partition) ?? 0;
    const rows = keys.map((key, index) => ({
      _kafka_partition: partition,
      _kafka_offset: String(from + index),
      _kafka_timestamp: String(timestampMs * 1_000),
      _kafka_key: Buffer.from(String(key)).toString("hex"),
      amount: String(key),
    }));
    for (const file of this.#live.values()) {
      if (this.version.origin!.mode === "append" || file.partition !== partition) continue;
      for (const [position, old] of file.rows.entries()) if (rows.some((row) => row._kafka_key === old._kafka_key)) file.dead.add(position);
    }
    await this.#commit(partition, rows, [], new Map([[partition, from + keys.length]]));
  }

  /** The partition's newest open files. */
  async merge(partition: number, count: number): Promise<void> {
    const open = (await this.#tables.listOpenFiles(this.version)).filter(({ path }) => this.#live.get(path)?.partition === partition);
    const paths = open.slice(-count).map(({ path }) => path);
    const rows = paths.map((path) => this.#live.get(path)!).flatMap((file) => file.rows.filter((_, position) => !file.dead.has(position)));
    for (const path of paths) this.#live.delete(path);
    await this.#commit(partition, rows, paths, undefined);
  }

  async #commit(partition: number, rows: readonly Row[], merged: readonly string[], offsets: TableChange["offsets"]): Promise<void> {
    const { schema } = this.version;
    const added = [await this.#upload(writeRows(schema, rows), "rows", partition)];
    this.#live.set(added[0]!.path, { partition, rows, dead: new Set() });
    const removed = [...merged, ...(this.#deletes.has(partition) ? [this.#deletes.get(partition)!] : [])];
    this.#deletes.delete(partition);
    const withDead = [...this.#live].filter(([, file]) => file.partition === partition && file.dead.size > 0);
    if (withDead.length > 0) {
      const dead = new Map(withDead.map(([path, file]) => [path, Uint32Array.from(file.dead).sort()]));
      added.push(await this.#upload(loadParquetFiles().writeDeletes(dead), "deletes", partition));
      this.#deletes.set(partition, added[1]!.path);
    }
    this.version = settle(await this.#tables.commit(this.version, { offsets, added, removed }, this.lifetimes));
  }

  async #upload({ bytes, ...figures }: WrittenFile, content: DataFile["content"], partition: number): Promise<DataFile> {
    const { version } = this;
    const ending = content === "rows" ? getRowsEnding(version.schema["schema-id"]) : DELETES_ENDING;
    const path = makeTaggedName(version, "data", version.sequenceNumber, ending, new SystemRandom());
    await this.#files.write(path, bytes);
    return { ...figures, path, content, partition: version.origin!.mode === "append" ? undefined : partition };
  }
}

export const listPlaces = (rows: readonly Row[]): string[] => rows.map((row) => `${row._kafka_partition}/${row._kafka_offset}`).sort();
