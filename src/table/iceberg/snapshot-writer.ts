/**
 * Writes the manifests and the manifest list of one new Iceberg snapshot, and returns the updates that commit it. The written files are not
 * deleted if the commit fails, because the outcome of a commit can be unknown. `sweep.ts` later finds the unused ones by the sequence
 * number in their names.
 */
import type { Clock } from "../../base/clock.ts";
import { forEachAtOnce } from "../../base/collections/lists.ts";
import type { Random } from "../../base/random.ts";
import { TimeSlices } from "../../base/time-slices.ts";
import type { DataFile } from "../files/data-file.ts";
import type { TableFiles } from "../files/table-files.ts";
import { checkAddedFile, checkChange } from "./check-change.ts";
import { type Expiry, LATEST_MS_KEY } from "./history.ts";
import { findNewestRowMs, makeSnapshotId } from "./manifests/file-times.ts";
import { Content, type Manifest, Status, toManifestFile } from "./manifests/manifest-format.ts";
import { pickJoined } from "./manifests/manifest-joins.ts";
import { findLabel } from "./manifests/manifest-names.ts";
import type { ManifestDigest, ManifestReader, WholeEntry } from "./manifests/manifest-reader.ts";
import { type BuiltManifest, ManifestWriter, type SnapshotIds } from "./manifests/manifest-writer.ts";
import { findOpenFiles } from "./manifests/open-files.ts";
import { FileTally, findStat, summarize } from "./snapshot-summary.ts";
import type { Snapshot, TableUpdate } from "./table-metadata.ts";
import { MAX_GAPS, printProgress, TOPIC_PROPERTY } from "./table-properties.ts";
import { readManifests, type TableState } from "./table-state.ts";
import type { TableChange } from "./tables.ts";
import { refusedChange } from "./troubles.ts";

/** What one operation, such as a commit or a deletion of unused files, needs for one version of a table. */
export interface TableWork {
  readonly state: TableState;
  readonly files: TableFiles;
  readonly reader: ManifestReader;
  readonly clock: Clock;
  readonly random: Random;
  readonly signal: AbortSignal | undefined;
}

/**
 * The data files that an Iceberg commit removes for the table's retention: those in `manifests` whose newest row is older than `beforeMs`.
 */
export interface Retention {
  readonly manifests: readonly Manifest[];
  readonly beforeMs: number;
}

const WRITES_AT_ONCE = 4;

export class SnapshotWriter {
  readonly added = new FileTally();
  readonly removed = new FileTally();
  readonly #work: TableWork;
  readonly #ids: SnapshotIds;
  readonly #writer: ManifestWriter;
  readonly #rewritten = new Set<Manifest>();
  readonly #written: Manifest[] = [];
  readonly #digests = new Map<string, ManifestDigest>();
  #list: { readonly path: string; readonly manifests: readonly Manifest[] } | undefined;

  constructor(work: TableWork) {
    const { state, clock, random } = work;
    const { metadata, progress } = state;
    const taken = new Set(metadata.snapshots.map((snapshot) => snapshot["snapshot-id"]));
    const id = makeSnapshotId(clock.latestWallMs(), progress.last?.id, taken, random);
    this.#work = work;
    this.#ids = { id, parentId: metadata["current-snapshot-id"], sequenceNumber: metadata["last-sequence-number"] + 1 };
    this.#writer = new ManifestWriter(state, this.#ids, random);
  }

  async write(change: TableChange, expiry: Expiry, retention?: Retention): Promise<TableUpdate[]> {
    const { state, reader, files, clock, signal } = this.#work;
    checkChange(state, change);
    await this.#add(change.added);
    const before = await readManifests(state, reader);
    await this.#pickRewritten(before, change, retention);
    const removedPaths = new Set(change.removed);
    for (const manifest of this.#rewritten) {
      const beforeMs = retention?.manifests.includes(manifest) ? retention.beforeMs : undefined;
      const isOld = (entry: WholeEntry) => beforeMs !== undefined && findNewestRowMs(state.location, state.timestampId, entry) < beforeMs;
      await reader.readLiveEntries(manifest, (entry) => this.#carry(entry, removedPaths.has(entry.data_file.file_path) || isOld(entry)));
      await this.#upload(this.#writer.takeFull());
    }
    const isReplace = change.offsets === undefined && retention === undefined;
    if (isReplace && !state.isPartitioned && this.added.rows !== this.removed.rows)
      throw refusedChange(`a merge would replace ${this.removed.rows} rows by ${this.added.rows}`);

    await this.#upload(this.#writer.takeAll());
    const manifests = [...this.#written, ...before.filter((manifest) => !this.#rewritten.has(manifest))];
    const { path, bytes } = await this.#writer.buildList(manifests, clock);
    await files.write(path, bytes, signal);
    this.#list = { path, manifests };
    const summary = summarize({ parent: state.head, isReplace, added: this.added, removed: this.removed, manifests });
    return this.#listUpdates(this.#describe(path, summary), change, expiry);
  }

  /** Updates the caches after the commit, so that the next commit needs no read. */
  noteCommitted(): void {
    const { reader, state } = this.#work;
    if (state.head !== undefined) reader.forget(state.head["manifest-list"]);
    for (const manifest of this.#rewritten) reader.forget(manifest.manifest_path);
    for (const [path, digest] of this.#digests) reader.noteDigest(path, digest);
    reader.noteList(this.#list!.path, this.#list!.manifests);
  }

  async #add(files: readonly DataFile[]): Promise<void> {
    const slices = new TimeSlices(this.#work.clock, "a table");
    for (const file of files.toSorted((a, b) => (a.partition ?? 0) - (b.partition ?? 0))) {
      checkAddedFile(this.#work.state, file);
      const entry = { status: Status.added, snapshot_id: this.#ids.id, sequence_number: this.#ids.sequenceNumber };
      const described = toManifestFile(file);
      this.added.add(described);
      this.#writer.add({ ...entry, data_file: described });
      if (slices.isOver) await slices.next();
    }
  }

  async #pickRewritten(manifests: readonly Manifest[], change: TableChange, retention: Retention | undefined): Promise<void> {
    const { state, reader } = this.#work;
    for (const manifest of retention?.manifests ?? []) this.#rewritten.add(manifest);
    // Read the delete manifests that other engines wrote, only to check them. The read throws if a manifest has equality deletes, which the
    // snapshot's summary does not always declare.
    for (const manifest of manifests) {
      if (manifest.content === Content.deletes && findLabel(state, manifest.manifest_path) === undefined) await reader.readDigest(manifest);
    }
    if (change.removed.length > 0) {
      const missing = new Set(change.removed);
      for (const [manifest, files] of await findOpenFiles(state, reader, manifests)) {
        for (const file of files) if (missing.delete(file.path)) this.#rewritten.add(manifest);
      }
      for (const path of missing) throw refusedChange(`${path} cannot be replaced, because it is not an open file of the table`);
    }
    const others = manifests.filter((manifest) => !this.#rewritten.has(manifest));
    for (const manifest of pickJoined(state, others)) this.#rewritten.add(manifest);
  }

  #carry(entry: WholeEntry, isRemoved: boolean): void {
    if (isRemoved) this.removed.add(entry.data_file);
    this.#writer.add(isRemoved ? { ...entry, status: Status.deleted, snapshot_id: this.#ids.id } : { ...entry, status: Status.existing });
  }

  async #upload(built: readonly BuiltManifest[]): Promise<void> {
    const { files, signal } = this.#work;
    for (const { path, manifest, digest } of built) {
      this.#written.push(manifest);
      if (digest !== undefined) this.#digests.set(path, digest);
    }
    await forEachAtOnce(built, WRITES_AT_ONCE, ({ path, bytes }) => files.write(path, bytes, signal));
  }

  /**
   * Builds the new snapshot's entry for the table's metadata. Snapshot timestamps must not decrease, so a clock that is ahead would push up
   * all later ones. For that reason the timestamp is the earliest possible wall time.
   */
  #describe(manifestList: string, summary: Snapshot["summary"]): Snapshot {
    const { state, clock } = this.#work;
    const { id, parentId, sequenceNumber } = this.#ids;
    const latestMs = clock.latestWallMs();
    const timestampMs = Math.max(clock.earliestWallMs(), state.metadata["last-updated-ms"], (state.head?.["timestamp-ms"] ?? 0) + 1);
    return {
      "snapshot-id": id,
      ...(parentId === undefined ? {} : { "parent-snapshot-id": parentId }),
      "sequence-number": sequenceNumber,
      "timestamp-ms": timestampMs,
      "manifest-list": manifestList,
      summary: Math.abs(timestampMs - latestMs) > 1_000 ? { ...summary, [LATEST_MS_KEY]: String(latestMs) } : summary,
      "schema-id": state.schema["schema-id"],
    };
  }

  #listUpdates(snapshot: Snapshot, change: TableChange, { expired, floor, kept }: Expiry): TableUpdate[] {
    const { progress, metadata } = this.#work.state;
    const { id, sequenceNumber } = this.#ids;
    const marks = [...[...(progress.marks ?? [])].filter(([partition]) => !change.offsets?.has(partition)), ...(change.marks ?? [])];
    const offsets = new Map(progress.offsets);
    for (const [partition, offset] of change.offsets ?? []) offsets.set(partition, offset);
    const properties = printProgress({
      offsets,
      committedAtMs: change.offsets === undefined ? progress.committedAtMs : this.#work.clock.wallMs(),
      completeAtMs: change.completeAtMs ?? progress.completeAtMs,
      marks: marks.length === 0 && progress.marks === undefined ? undefined : new Map(marks),
      gaps: [...progress.gaps, ...(change.gaps ?? []).map((gap) => ({ ...gap, atMs: Math.floor(this.#work.clock.wallMs()) }))].slice(
        -MAX_GAPS,
      ),
      errorRows: progress.errorRows + (change.errorRows ?? 0),
      unfitValues: (progress.unfitValues ?? 0) + (change.unfitValues ?? 0),
      keys: change.keys ?? progress.keys,
      floor,
      kept,
      last: { id, sequenceNumber, rows: findStat(snapshot, "total-records") },
    });
    return [
      { action: "add-snapshot", snapshot },
      { action: "set-snapshot-ref", "ref-name": "main", type: "branch", "snapshot-id": id },
      ...(expired.length === 0 ? [] : [{ action: "remove-snapshots", "snapshot-ids": expired } as const]),
      // Write the table's topic id property whenever its offsets are written, so that the stored offsets always belong to the stored topic.
      // After a topic is undeleted, `Tables.adopt` may change both properties concurrently, and an external catalog does not report that as
      // a conflict.
      { action: "set-properties", updates: { ...properties, [TOPIC_PROPERTY]: metadata.properties[TOPIC_PROPERTY]! } },
    ];
  }
}
