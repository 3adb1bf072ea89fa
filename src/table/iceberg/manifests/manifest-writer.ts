/** Builds the manifests and the manifest list of one new Iceberg snapshot, in memory. Entries are compressed as they arrive. */
import type { Clock } from "../../../base/clock.ts";
import type { Random } from "../../../base/random.ts";
import { TimeSlices } from "../../../base/time-slices.ts";
import { makeTaggedName } from "../../files/file-names.ts";
import { KAFKA_PARTITION } from "../../rows/kafka-columns.ts";
import { AvroFileWriter } from "./avro-file.ts";
import { Content, MANIFEST_SHAPE, type Manifest, type ManifestEntry, type PartitionSummary, Status } from "./manifest-format.ts";
import { findNamedSequence, getManifestEnding, LIST_ENDING, type ManifestKind } from "./manifest-names.ts";
import { DigestBuilder, type ManifestDigest, type WholeEntry } from "./manifest-reader.ts";
import { isOpenFile, type TableLayout } from "./table-layout.ts";

export interface SnapshotIds {
  readonly id: bigint;
  readonly parentId: bigint | undefined;
  /** The snapshot's sequence number. The file names of its new manifests and of its manifest list contain this number minus one. */
  readonly sequenceNumber: number;
}

export interface BuiltFile {
  readonly path: string;
  readonly bytes: Uint8Array;
}

export interface BuiltManifest extends BuiltFile {
  readonly manifest: Manifest;
  /**
   * A summary of the manifest's entries, for the cache. It is set only for an "open" manifest, which lists files that jobs may still
   * replace.
   */
  readonly digest: ManifestDigest | undefined;
}

const MAX_CONTENT_BYTES = 16 * 1024 ** 2;
/**
 * The maximum number of files in a manifest of each kind. An "open" manifest lists files that jobs may still replace. It is kept small,
 * because removing one file rewrites the whole manifest.
 */
const MAX_FILES: Readonly<Record<ManifestKind, number>> = { open: 1_000, full: 32_768, removed: 32_768 };

/** Returns how full a manifest is. At 1, it takes no more files. */
export function getFill(kind: ManifestKind, files: number, contentBytes: number): number {
  return Math.max(files / MAX_FILES[kind], contentBytes / MAX_CONTENT_BYTES);
}

function encodeInt(value: number): Uint8Array {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32LE(value);
  return bytes;
}

class ManifestBuilder {
  readonly #layout: TableLayout;
  readonly #snapshot: SnapshotIds;
  readonly #random: Random;
  readonly #kind: ManifestKind;
  readonly #content: number;
  readonly #writer: AvroFileWriter<ManifestEntry>;
  readonly #digest: DigestBuilder;
  /** The number of files and of rows in the manifest. Each array is indexed by the status of an entry: existing, added or deleted. */
  readonly #files = [0, 0, 0];
  readonly #rows = [0, 0, 0];
  readonly #partitions = new Set<number | undefined>();
  #count = 0;
  #firstName = Number.POSITIVE_INFINITY;
  #lastName = 0;
  #minSequenceNumber: number;

  constructor(layout: TableLayout, snapshot: SnapshotIds, random: Random, kind: ManifestKind, content: number) {
    this.#layout = layout;
    this.#snapshot = snapshot;
    this.#random = random;
    this.#kind = kind;
    this.#content = content;
    this.#writer = new AvroFileWriter(layout.entryShape, random);
    this.#digest = new DigestBuilder(layout);
    this.#minSequenceNumber = snapshot.sequenceNumber;
  }

  get isFull(): boolean {
    return getFill(this.#kind, this.#count, this.#writer.contentBytes) >= 1;
  }

  add(entry: WholeEntry): void {
    const { status, data_file: file } = entry;
    this.#writer.add(status === Status.added ? { ...entry, sequence_number: undefined, file_sequence_number: undefined } : entry);
    this.#count++;
    this.#files[status]!++;
    this.#rows[status]! += file.record_count;
    this.#partitions.add(file.partition[KAFKA_PARTITION]);
    const named = findNamedSequence(file.file_path);
    this.#firstName = Math.min(this.#firstName, named ?? this.#firstName);
    this.#lastName = Math.max(this.#lastName, named ?? 0);
    if (status === Status.deleted) return;
    this.#minSequenceNumber = Math.min(this.#minSequenceNumber, entry.sequence_number);
    this.#digest.add(entry);
  }

  finish(): BuiltManifest {
    const { schema, spec, isPartitioned } = this.#layout;
    const digest = this.#digest.finish();
    const range = { first: Math.min(this.#firstName, this.#lastName), last: this.#lastName };
    const ending = getManifestEnding({
      kind: this.#kind,
      ...range,
      oldestMs: digest.oldestMs,
      contentBytes: this.#writer.contentBytes,
    });
    const path = makeTaggedName(this.#layout, "metadata", this.#snapshot.sequenceNumber - 1, ending, this.#random);
    const bytes = this.#writer.finish({
      schema: JSON.stringify(schema),
      "schema-id": String(schema["schema-id"]),
      "partition-spec": JSON.stringify(spec.fields),
      "partition-spec-id": String(spec["spec-id"]),
      "format-version": "2",
      content: this.#content === Content.rows ? "data" : "deletes",
    });
    const manifest: Manifest = {
      manifest_path: path,
      manifest_length: bytes.length,
      partition_spec_id: spec["spec-id"],
      content: this.#content,
      sequence_number: this.#snapshot.sequenceNumber,
      min_sequence_number: this.#minSequenceNumber,
      added_snapshot_id: this.#snapshot.id,
      added_files_count: this.#files[Status.added]!,
      existing_files_count: this.#files[Status.existing]!,
      deleted_files_count: this.#files[Status.deleted]!,
      added_rows_count: this.#rows[Status.added]!,
      existing_rows_count: this.#rows[Status.existing]!,
      deleted_rows_count: this.#rows[Status.deleted]!,
      partitions: isPartitioned ? [this.#summarizePartitions()] : [],
    };
    return { path, bytes, manifest, digest: this.#kind === "open" ? digest : undefined };
  }

  #summarizePartitions(): PartitionSummary {
    const values = [...this.#partitions].filter((value) => value !== undefined).sort((a, b) => a - b);
    const bounds = values.length === 0 ? {} : { lower_bound: encodeInt(values[0]!), upper_bound: encodeInt(values.at(-1)!) };
    return { contains_null: this.#partitions.has(undefined), contains_nan: false, ...bounds };
  }
}

/**
 * Distributes the entries of a new snapshot among manifests. Newly added files get separate manifests, because they are the likeliest to be
 * replaced soon.
 */
export class ManifestWriter {
  readonly #layout: TableLayout;
  readonly #snapshot: SnapshotIds;
  readonly #random: Random;
  readonly #builders = new Map<string, ManifestBuilder>();
  readonly #built: BuiltManifest[] = [];

  constructor(layout: TableLayout, snapshot: SnapshotIds, random: Random) {
    this.#layout = layout;
    this.#snapshot = snapshot;
    this.#random = random;
  }

  add(entry: WholeEntry): void {
    const { status, data_file: file } = entry;
    const kind = status === Status.deleted ? "removed" : isOpenFile(this.#layout, file) ? "open" : "full";
    const key = `${status} ${kind} ${file.content}`;
    const create = () => new ManifestBuilder(this.#layout, this.#snapshot, this.#random, kind, file.content);
    const builder = this.#builders.getOrInsertComputed(key, create);
    builder.add(entry);
    if (!builder.isFull) return;
    this.#built.push(builder.finish());
    this.#builders.delete(key);
  }

  /** Returns the manifests that have filled up since the last call. */
  takeFull(): BuiltManifest[] {
    return this.#built.splice(0);
  }

  takeAll(): BuiltManifest[] {
    const rest = [...this.#builders.values()].map((builder) => builder.finish());
    this.#builders.clear();
    return [...this.takeFull(), ...rest];
  }

  async buildList(manifests: readonly Manifest[], clock: Clock): Promise<BuiltFile> {
    const { id, parentId, sequenceNumber } = this.#snapshot;
    const writer = new AvroFileWriter<Manifest>(MANIFEST_SHAPE, this.#random);
    const slices = new TimeSlices(clock, "a table");
    for (const manifest of manifests) {
      writer.add(manifest);
      if (slices.isOver) await slices.next();
    }
    const bytes = writer.finish({
      "snapshot-id": String(id),
      "parent-snapshot-id": String(parentId ?? null),
      "sequence-number": String(sequenceNumber),
      "format-version": "2",
    });
    return { path: makeTaggedName(this.#layout, "metadata", sequenceNumber - 1, LIST_ENDING, this.#random), bytes };
  }
}
