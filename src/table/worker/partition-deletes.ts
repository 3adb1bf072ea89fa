/**
 * Collects the deleted rows of one partition of an Iceberg upsert table from its delete files, and writes new delete files to replace them.
 * Each data file has at most one delete file, and that delete file names no other data file. The query engine Polars 1 can read only this
 * arrangement.
 */
import type { JobFile } from "../jobs/table-job.ts";
import type { DeadRows, ParquetFiles, WrittenFile } from "../parquet/parquet-files.ts";
import { type Deletes, MAX_DELETE_FILES } from "./messages.ts";
import type { ParentChannel } from "./parent-channel.ts";
import { openFiles } from "./remote-files.ts";

const NONE = new Uint32Array(0);

export const listIndexes = (files: readonly JobFile[], content: JobFile["content"]): number[] =>
  files.flatMap((file, index) => (file.content === content ? [index] : []));

export class PartitionDeletes {
  readonly #parquet: ParquetFiles;
  /**
   * Maps the URI of a data file to its existing delete file, if that delete file lists no other data file and no row twice. Such a delete
   * file is kept unless the job deletes more rows of the data file.
   */
  readonly #earlier = new Map<string, { readonly index: number; readonly rowCount: number }>();
  /** The number of rows in each data file, by URI. */
  readonly #rowCounts: Map<string, number>;
  readonly #dead = new Map<string, Uint32Array>();

  /** Reads the partition's delete files. Their entries for data files that the table no longer has are dropped. */
  constructor(channel: ParentChannel, parquet: ParquetFiles, files: readonly JobFile[]) {
    this.#parquet = parquet;
    this.#rowCounts = new Map(files.flatMap(({ content, path, rowCount }) => (content === "rows" ? [[path, rowCount]] : [])));
    for (const [index, file] of openFiles(channel, files, listIndexes(files, "deletes"))) {
      for (const [path, positions] of parquet.readDeletes(file)) {
        this.add(path, positions);
        const isExact = positions.length === file.rowCount && positions.at(-1)! < (this.#rowCounts.get(path) ?? 0);
        if (isExact) this.#earlier.set(path, { index, rowCount: file.rowCount });
      }
    }
  }

  get dead(): DeadRows {
    return this.#dead;
  }

  count(path: string): number {
    return this.#dead.get(path)?.length ?? 0;
  }

  addFile(path: string, rowCount: number): void {
    this.#rowCounts.set(path, rowCount);
  }

  /** Marks rows of the data file `path` as deleted. `positions` must be in ascending order. */
  add(path: string, positions: Uint32Array): void {
    const united = unite(this.#dead.get(path) ?? NONE, positions, this.#rowCounts.get(path) ?? 0);
    if (united.length > this.count(path)) this.#dead.set(path, united);
  }

  /**
   * Writes the new delete files, and says which existing ones stay. Data files that leave the table get none. Those are the files in
   * `merged`, and files whose rows are all deleted.
   */
  write(merged: ReadonlySet<string> = new Set()): Deletes<WrittenFile> {
    const left = [...this.#dead].filter(([path, { length }]) => !merged.has(path) && length < this.#rowCounts.get(path)!);
    const { kept = [], changed = [] } = Object.groupBy(left, ([path, { length }]) =>
      this.#earlier.get(path)?.rowCount === length ? "kept" : "changed",
    );
    // Each data file gets its own delete file, up to `MAX_DELETE_FILES`. If there are more data files, the last delete file covers all the
    // remaining ones, and the next job splits it.
    const groups = Map.groupBy(changed, (_, index) => Math.min(index, MAX_DELETE_FILES - 1));
    return {
      kept: kept.map(([path]) => this.#earlier.get(path)!.index),
      added: Array.from(groups.values(), (entries) => this.#parquet.writeDeletes(new Map(entries))),
    };
  }
}

/** Returns the union of the two lists, without duplicates and without positions from `rowCount` on. */
function unite(left: Uint32Array, right: Uint32Array, rowCount: number): Uint32Array {
  if (right.length === 0) return left;
  const united = new Uint32Array(left.length + right.length);
  let count = 0;
  for (let l = 0, r = 0; l < left.length || r < right.length;) {
    const position = r === right.length || (l < left.length && left[l]! <= right[r]!) ? left[l++]! : right[r++]!;
    if (position < rowCount && (count === 0 || position > united[count - 1]!)) united[count++] = position;
  }
  return united.subarray(0, count);
}
