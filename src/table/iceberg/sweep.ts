/**
 * The *sweep* deletes the files of an Iceberg table that no snapshot uses. Nothing else deletes a table's files. It deletes only files that
 * Weir wrote. Each such file has a sequence number in its name, which must be below the table's *floor* (`history.ts`). The sweep may work
 * from an outdated version of the table, because no later commit adds a file below that version's floor.
 *
 * In a small table it checks all files. In a large table, to keep the work proportional to the changes, it checks only these files in
 * `data/`:
 *
 * - The files from where the last sweep ended up to the floor. That start is the sequence number of the oldest unused manifest list.
 * - The files that are listed as removed, in manifests below the floor that have the label `removed`.
 * - The next portion of the older files. This finds late uploads, and files that other engines have removed.
 *
 * A file is also kept if the snapshot that removed it has expired but is above the floor. A query may still be reading the snapshot before
 * the removal.
 *
 * Files are checked in rounds of about 10,000. A round deletes nothing until it has read all manifest lists, and all manifests that may
 * name one of its files. Unused metadata files are deleted last, so that if a sweep fails, the next one repeats its work.
 */
import { findFirstIndex, forEachAtOnce } from "../../base/collections/lists.ts";
import { keepTrouble } from "../../base/trouble.ts";
import { getMetadataPrefix, getNamePrefix, getTableTag, parseFileName, type TableFolder } from "../files/file-names.ts";
import { countLiveFiles, type Manifest, type ManifestEntry } from "./manifests/manifest-format.ts";
import { findLabel, getBaseName, isOwnList } from "./manifests/manifest-names.ts";
import { READS_AT_ONCE } from "./manifests/open-files.ts";
import { findStat } from "./snapshot-summary.ts";
import type { TableWork } from "./snapshot-writer.ts";
import { damaged } from "./troubles.ts";

/**
 * How many files are checked at a time, and deleted if they are unused. If a table has fewer data files than this, every cleanup checks all
 * of its files.
 */
export const ROUND_FILES = 10_000;
/** The maximum number of manifests in all snapshots together. */
const MAX_MANIFESTS = 500_000;

interface OwnFile {
  readonly path: string;
  readonly sequenceNumber: number;
}

export interface SweepResult {
  readonly deletedFiles: number;
  /** The sequence number at which the next sweep continues to check the older files. */
  readonly cursor: number;
}

export class Sweep {
  readonly #work: TableWork;
  readonly #floor: number;
  /** The file names, without their folder, of the metadata files, manifest lists and manifests that are still in use. */
  readonly #used = new Set<string>();
  /** The manifests with live files, by URI. */
  readonly #manifests = new Map<string, Manifest>();
  /**
   * The URIs of the manifests in which recently expired snapshots recorded the removal of files. A running query may still read the removed
   * files, so they must not be deleted yet.
   */
  readonly #removals: string[] = [];
  /** The files that will be deleted next, unless a manifest turns out to list them. The key is the file name without its folder. */
  readonly #candidates = new Map<string, OwnFile>();
  #deletedFiles = 0;

  constructor(work: TableWork) {
    this.#work = work;
    this.#floor = work.state.progress.floor;
  }

  /**
   * Deletes the table's unused files. In a large table, each run checks only a portion of the older files. `cursor` is the sequence number
   * at which that portion begins. If it is undefined, a random one is chosen.
   */
  async run(cursor: number | undefined): Promise<SweepResult> {
    await this.#readLists();
    await this.#findRemovals();
    const isSmall = (findStat(this.#work.state.head, "total-data-files") ?? Infinity) < ROUND_FILES;
    const next = await (isSmall ? this.#collectListed(0, this.#floor, Infinity) : this.#collectChanges(cursor));
    await this.#endRound();
    await this.#deleteMetadata();
    return { deletedFiles: this.#deletedFiles, cursor: next };
  }

  async #readLists(): Promise<void> {
    const { state, reader } = this.#work;
    const { metadata, progress, loaded } = state;
    const lists = [
      ...metadata.snapshots.map((snapshot) => ({ path: snapshot["manifest-list"], files: findStat(snapshot, "total-data-files") ?? 0 })),
      ...progress.kept.map(({ manifestList }) => ({ path: manifestList, files: 0 })),
    ];
    const metadataFiles = [loaded.metadataLocation ?? "", ...metadata["metadata-log"].map((entry) => entry["metadata-file"])];
    for (const path of [...metadataFiles, ...lists.map((list) => list.path)]) this.#used.add(getBaseName(path));
    await forEachAtOnce(lists, READS_AT_ONCE, async ({ path, files }) => {
      const manifests = await reader.readList(path);
      // This detects a truncated manifest list, which would make files in use look unused. The lists of other engines have no checksum, and
      // an Avro file that is cut at the end of a block is still valid.
      if (manifests.reduce((sum, manifest) => sum + countLiveFiles(manifest), 0) < files) throw damaged(path, "It has too few files.");
      for (const manifest of manifests) {
        this.#used.add(getBaseName(manifest.manifest_path));
        if (countLiveFiles(manifest) > 0) this.#manifests.set(manifest.manifest_path, manifest);
      }
      if (Math.max(this.#used.size, this.#manifests.size) > MAX_MANIFESTS)
        throw damaged("the table's history", `It has more than ${MAX_MANIFESTS} manifests.`);
    });
  }

  /**
   * Protects the files that recently expired snapshots have removed from the table, by finding the manifests that record those removals. A
   * running query may still read such a file. The table property `weir.kept` is not enough, because it protects only some of those
   * snapshots. A file that was added and removed between two protected snapshots is in no remaining manifest list.
   */
  async #findRemovals(): Promise<void> {
    const { state } = this.#work;
    if (state.progress.kept.length === 0) return;
    for await (const page of this.#list("metadata", this.#floor, state.ancestors[0]?.["sequence-number"] ?? 0)) {
      for (const { path } of page) {
        const label = findLabel(state, path);
        if (label?.kind === "removed" && label.first < this.#floor) this.#removals.push(path);
      }
      if (this.#removals.length > MAX_MANIFESTS) throw damaged("the table's history", `It has more than ${MAX_MANIFESTS} manifests.`);
    }
  }

  /**
   * Collects the candidates for deletion in a large table. These are the files affected by changes since the last cleanup, and one portion
   * of the older files. Returns the sequence number at which the next portion begins.
   */
  async #collectChanges(cursor: number | undefined): Promise<number> {
    const { state, random } = this.#work;
    let from = this.#floor;
    for await (const page of this.#list("metadata", 0, this.#floor)) {
      for (const { path, sequenceNumber } of page) {
        if (isOwnList(state, path) && !this.#used.has(getBaseName(path))) from = Math.min(from, sequenceNumber);
        const label = findLabel(state, path);
        if (label?.kind === "removed" && label.first < from) await this.#collectRemoved(path);
      }
    }
    await this.#collectListed(from, this.#floor, Infinity);
    return this.#collectListed(cursor ?? Math.floor(random.nextFloat() * from), from, ROUND_FILES);
  }

  /**
   * Adds data files with a sequence number in [from, to) to the candidates for deletion, about `limit` at most. Returns the sequence number
   * at which to continue, or 0 if it has reached `to`.
   */
  async #collectListed(from: number, to: number, limit: number): Promise<number> {
    let [count, last] = [0, from];
    for await (const page of this.#list("data", from, to)) {
      for (const file of page) {
        if (count++ >= limit && file.sequenceNumber > last) return file.sequenceNumber;
        last = file.sequenceNumber;
        this.#candidates.set(getBaseName(file.path), file);
      }
      if (this.#candidates.size >= ROUND_FILES) await this.#endRound();
    }
    return 0;
  }

  async #collectRemoved(manifestPath: string): Promise<void> {
    const { state, reader } = this.#work;
    const paths: string[] = [];
    try {
      await reader.readEntries(manifestPath, (entry) => paths.push(entry.data_file.file_path));
    } catch (error) {
      // Skip the manifest if it is missing or damaged. That is safe, because it lists only files that were removed from the table. A later
      // listing of the data folder will find those files.
      if (["table-file-missing", "table-metadata-damaged"].includes(keepTrouble(error).code)) return;
      throw error;
    }
    for (const file of paths.filter((path) => path.startsWith(getNamePrefix(state.location, "data"))).flatMap(this.#toOwnFile)) {
      if (file.sequenceNumber < this.#floor) this.#candidates.set(getBaseName(file.path), file);
    }
    if (this.#candidates.size >= ROUND_FILES) await this.#endRound();
  }

  async #endRound(): Promise<void> {
    const { state, reader } = this.#work;
    if (this.#candidates.size === 0) return;
    const numbers = Float64Array.from(this.#candidates.values(), (file) => file.sequenceNumber).sort();
    const mayNameOne = (path: string): boolean => {
      const label = findLabel(state, path);
      if (label === undefined) return true;
      return (numbers[findFirstIndex(0, numbers.length, (index) => numbers[index]! >= label.first)] ?? Infinity) <= label.last;
    };
    const spare = (entry: ManifestEntry) => this.#candidates.delete(getBaseName(entry.data_file.file_path));
    const manifests = [...this.#manifests.values()].filter((manifest) => mayNameOne(manifest.manifest_path));
    await forEachAtOnce(manifests, READS_AT_ONCE, async (manifest) => {
      if (this.#candidates.size > 0) await reader.readLiveEntries(manifest, spare);
    });
    await forEachAtOnce(this.#removals.filter(mayNameOne), READS_AT_ONCE, async (path) => {
      if (this.#candidates.size > 0) await reader.readEntries(path, spare);
    });
    await this.#delete([...this.#candidates.values()]);
    this.#candidates.clear();
  }

  async #deleteMetadata(): Promise<void> {
    const knowsCurrent = this.#work.state.loaded.metadataLocation !== undefined;
    const isUnused = ({ path }: OwnFile) => !this.#used.has(getBaseName(path)) && (knowsCurrent || path.endsWith(".avro"));
    for await (const page of this.#list("metadata", 0, this.#floor)) await this.#delete(page.filter(isUnused));
    const { location, loaded } = this.#work.state;
    // Stop here if Weir did not write the table's current metadata file. An external catalog names and deletes such files itself.
    if (parseFileName(location, loaded.metadataLocation ?? "") === undefined) return;
    for await (const page of this.#listBelow(this.#floor, getMetadataPrefix(location))) await this.#delete(page.filter(isUnused));
  }

  readonly #toOwnFile = (path: string): OwnFile[] => {
    const { location, uuid } = this.#work.state;
    const name = parseFileName(location, path);
    const isOfOtherTable = name?.tag !== undefined && name.tag !== getTableTag(uuid);
    return name === undefined || isOfOtherTable ? [] : [{ path, sequenceNumber: name.sequenceNumber }];
  };

  async #delete(doomed: readonly OwnFile[]): Promise<void> {
    if (doomed.length === 0) return;
    this.#work.signal?.throwIfAborted();
    await this.#work.files.delete(doomed.map((file) => file.path));
    this.#deletedFiles += doomed.length;
  }

  /** Lists Weir's files with a sequence number in [from, to). */
  async *#list(folder: TableFolder, from: number, to: number): AsyncIterable<OwnFile[]> {
    const { location } = this.#work.state;
    if (from < to) yield* this.#listBelow(to, getNamePrefix(location, folder), getNamePrefix(location, folder, from));
  }

  async *#listBelow(to: number, prefix: string, after?: string): AsyncIterable<OwnFile[]> {
    const { files, signal } = this.#work;
    for await (const listed of files.list(prefix, after)) {
      signal?.throwIfAborted();
      const own = listed.flatMap(({ path }) => this.#toOwnFile(path));
      yield own.filter(({ sequenceNumber }) => sequenceNumber < to);
      if (own.some(({ sequenceNumber }) => sequenceNumber >= to)) return;
    }
  }
}
