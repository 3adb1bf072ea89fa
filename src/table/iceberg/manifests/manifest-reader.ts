/** Reads the manifest lists and manifests of one Iceberg table. A damaged one causes the Trouble "table-metadata-damaged". */
import type { Clock } from "../../../base/clock.ts";
import type { LruCache } from "../../../base/collections/lru-cache.ts";
import { BadValue } from "../../../schema/avro/binary.ts";
import type { TableFiles } from "../../files/table-files.ts";
import { KAFKA_PARTITION } from "../../rows/kafka-columns.ts";
import type { OpenFile } from "../tables.ts";
import { damaged, hasEqualityDeletes } from "../troubles.ts";
import { MAX_FILE_BYTES, readAvroFile } from "./avro-file.ts";
import type { RecordShape } from "./avro-shapes.ts";
import { findAddedMs, findNewestRowMs, NEVER_MS } from "./file-times.ts";
import { Content, countLiveFiles, MANIFEST_SHAPE, type Manifest, type ManifestEntry, Status } from "./manifest-format.ts";
import { findLabel } from "./manifest-names.ts";
import { isOpenFile, type TableLayout } from "./table-layout.ts";

/** A manifest entry whose inherited fields are filled in. */
export interface WholeEntry extends ManifestEntry {
  readonly snapshot_id: bigint;
  readonly sequence_number: number;
}

export interface SequencedFile extends OpenFile {
  readonly sequenceNumber: number;
}

/**
 * The cached summary of an Iceberg manifest. It covers the files that are part of the table, and not the entries with the status "deleted".
 */
export interface ManifestDigest {
  readonly openFiles: readonly SequencedFile[];
  readonly lastSequenceNumber: number;
  /**
   * The time of the newest row in the manifest's oldest data file. Retention removes none of the manifest's files until its cutoff is later
   * than this time.
   */
  readonly oldestMs: number;
}

/**
 * The caches of parsed manifest lists and of manifest summaries, shared by all Iceberg tables and keyed by URI. They never get stale,
 * because the files are immutable.
 */
export interface ManifestCaches {
  readonly lists: LruCache<readonly Manifest[]>;
  readonly digests: LruCache<ManifestDigest>;
}

/** The maximum number of manifests in a list. A table of a petabyte has about 2,000. */
const MAX_MANIFESTS = 100_000;
/** The estimated memory that one manifest or file takes in a cache, without its URI. */
const ITEM_BYTES = 200;

export class ManifestReader {
  readonly #layout: TableLayout;
  readonly #files: TableFiles;
  readonly #caches: ManifestCaches;
  readonly #clock: Clock;
  readonly #signal: AbortSignal | undefined;

  constructor(layout: TableLayout, files: TableFiles, caches: ManifestCaches, clock: Clock, signal?: AbortSignal) {
    this.#layout = layout;
    this.#files = files;
    this.#caches = caches;
    this.#clock = clock;
    this.#signal = signal;
  }

  /** Reads a manifest list, bypassing the cache. */
  async readList(path: string): Promise<Manifest[]> {
    const manifests: Manifest[] = [];
    await this.#read<Manifest>(path, undefined, MANIFEST_SHAPE, (manifest) => {
      const counts = [manifest.added_files_count, manifest.existing_files_count, manifest.added_rows_count, manifest.existing_rows_count];
      if (manifest.manifest_length <= 0 || counts.some((count) => count < 0)) throw new BadValue("A length or a count is negative.");
      if (manifest.content !== Content.rows && manifest.content !== Content.deletes) throw new BadValue("A manifest has unknown content.");
      if (manifests.push(manifest) > MAX_MANIFESTS) throw new BadValue(`It has more than ${MAX_MANIFESTS} manifests.`);
    });
    return manifests;
  }

  /** Reads a manifest list, from the cache if possible. It leaves out the manifests whose entries all have the status "deleted". */
  async readLiveManifests(listPath: string): Promise<readonly Manifest[]> {
    return this.#caches.lists.get(listPath) ?? this.noteList(listPath, await this.readList(listPath));
  }

  noteList(path: string, manifests: readonly Manifest[]): readonly Manifest[] {
    const live = manifests.filter((manifest) => countLiveFiles(manifest) > 0);
    this.#caches.lists.set(path, live, measure([path, ...live.map((manifest) => manifest.manifest_path)]));
    return live;
  }

  /**
   * Reads all entries of a manifest when its record in a manifest list is not at hand. Fields that entries inherit from the list stay
   * undefined.
   */
  readEntries(path: string, visit: (entry: ManifestEntry) => void): Promise<void> {
    return this.#read(path, undefined, this.#layout.entryShape, visit);
  }

  async readLiveEntries(manifest: Manifest, visit: (entry: WholeEntry) => void): Promise<void> {
    const { manifest_path: path, manifest_length: length, sequence_number: inherited } = manifest;
    let count = 0;
    await this.#read<ManifestEntry>(path, length, this.#layout.entryShape, (entry) => {
      const { status, data_file: file } = entry;
      if (status === Status.deleted) return;
      if (status !== Status.added && (status !== Status.existing || entry.sequence_number === undefined))
        throw new BadValue("An entry has an unknown status or no sequence number.");
      if (file.content === Content.equalityDeletes) throw hasEqualityDeletes();
      if (file.content !== manifest.content || file.record_count < 0 || file.file_size_in_bytes < 0)
        throw new BadValue("A file has the wrong content or a negative size.");
      count++;
      visit({
        ...entry,
        snapshot_id: entry.snapshot_id ?? manifest.added_snapshot_id,
        sequence_number: entry.sequence_number ?? inherited,
        file_sequence_number: entry.file_sequence_number ?? (status === Status.added ? inherited : undefined),
      });
    });
    if (count !== countLiveFiles(manifest)) throw damaged(path, `It has ${count} files, and its list says ${countLiveFiles(manifest)}.`);
  }

  async readDigest(manifest: Manifest): Promise<ManifestDigest> {
    const cached = this.#caches.digests.get(manifest.manifest_path);
    if (cached !== undefined) return cached;
    const digest = new DigestBuilder(this.#layout);
    await this.readLiveEntries(manifest, (entry) => digest.add(entry));
    this.noteDigest(manifest.manifest_path, digest.finish());
    return digest.finish();
  }

  noteDigest(path: string, digest: ManifestDigest): void {
    this.#caches.digests.set(path, digest, measure([path, ...digest.openFiles.map((file) => file.path)]));
  }

  /** Evicts a manifest list or manifest from the caches, once the Iceberg table no longer has it. */
  forget(path: string): void {
    this.#caches.lists.delete(path);
    this.#caches.digests.delete(path);
  }

  /**
   * Returns the time of the newest row in the manifest's oldest data file, which tells whether the table's retention affects the manifest.
   * Weir's manifests have that time in their file name. Only a manifest of another engine must be read.
   */
  async findOldestMs(manifest: Manifest): Promise<number> {
    return (findLabel(this.#layout, manifest.manifest_path) ?? (await this.readDigest(manifest))).oldestMs;
  }

  async #read<Item>(path: string, length: number | undefined, shape: RecordShape, visit: (item: Item) => void): Promise<void> {
    this.#signal?.throwIfAborted();
    if ((length ?? 0) > MAX_FILE_BYTES) throw damaged(path, `It has more than ${MAX_FILE_BYTES} bytes.`);
    const bytes = await this.#files.read(path, length === undefined ? undefined : { start: 0, end: length }, this.#signal);
    try {
      await readAvroFile(bytes, shape, this.#clock, visit);
    } catch (error) {
      throw error instanceof BadValue ? damaged(path, error.problem) : error;
    }
  }
}

const measure = (paths: readonly string[]): number => paths.reduce((bytes, path) => bytes + ITEM_BYTES + path.length, 0);

export class DigestBuilder {
  readonly #layout: TableLayout;
  readonly #openFiles: SequencedFile[] = [];
  #lastSequenceNumber = 0;
  #oldestMs = NEVER_MS;

  constructor(layout: TableLayout) {
    this.#layout = layout;
  }

  add(entry: WholeEntry): void {
    const { location, timestampId } = this.#layout;
    const { data_file: file, sequence_number: sequenceNumber } = entry;
    this.#lastSequenceNumber = Math.max(this.#lastSequenceNumber, sequenceNumber);
    const newestRowMs = file.content === Content.rows ? findNewestRowMs(location, timestampId, entry) : undefined;
    this.#oldestMs = Math.min(this.#oldestMs, newestRowMs ?? NEVER_MS);
    if (!isOpenFile(this.#layout, file)) return;
    this.#openFiles.push({
      path: file.file_path,
      content: file.content === Content.rows ? "rows" : "deletes",
      partition: file.partition[KAFKA_PARTITION],
      rowCount: file.record_count,
      sizeBytes: file.file_size_in_bytes,
      addedAtMs: findAddedMs(location, entry) ?? 0,
      newestRowMs,
      sequenceNumber,
    });
  }

  finish(): ManifestDigest {
    return { openFiles: this.#openFiles, lastSequenceNumber: this.#lastSequenceNumber, oldestMs: this.#oldestMs };
  }
}
