/** The metadata files of the built-in Iceberg catalog. A file never changes, so the newest one of each table is cached. */
import { LruCache } from "../../base/collections/lru-cache.ts";
import type { Random } from "../../base/random.ts";
import type { TablePointer } from "../../metadata/maps/table-pointers.ts";
import { findMetadataVersion, makeMetadataName } from "../files/file-names.ts";
import type { OpenTableFiles } from "../files/table-files.ts";
import { MAX_METADATA_BYTES, parseMetadata, printMetadata } from "../iceberg/metadata-file.ts";
import type { TableMetadata } from "../iceberg/table-metadata.ts";
import { damaged } from "../iceberg/troubles.ts";

export interface MetadataFile {
  /** The path of the file relative to the table's location, as in `TablePointer.metadataFile`. */
  readonly name: string;
  readonly text: string;
  readonly metadata: TableMetadata;
}

type FilePointer = Pick<TablePointer, "location" | "metadataFile">;

/**
 * The size limit of the cache of Iceberg metadata files, counted in their JSON text. The parsed objects take about twice that amount in
 * addition.
 */
const CACHE_BYTES = 16 * 1024 ** 2;

export const toMetadataLocation = ({ location, metadataFile }: FilePointer): string => `${location}/${metadataFile}`;

/**
 * Returns the path for a table's next Iceberg metadata file. The name has a version number, which rises with each Iceberg commit, even one
 * that adds no snapshot. `sequenceNumber` is the table's last sequence number before this commit.
 */
export function nameMetadata(metadata: TableMetadata, sequenceNumber: number, random: Random): string {
  const { location, "table-uuid": uuid, "metadata-log": log } = metadata;
  const version = Math.max(0, ...log.map((entry) => (findMetadataVersion(location, entry["metadata-file"]) ?? sequenceNumber) + 1));
  return makeMetadataName({ location, uuid }, version, sequenceNumber, random);
}

export class MetadataFiles {
  readonly #openFiles: OpenTableFiles;
  readonly #random: Random;
  /** The newest metadata file of each table, by the table's location. */
  readonly #cache = new LruCache<MetadataFile>(CACHE_BYTES);
  /** The reads in flight, by the file's URI. */
  readonly #reads = new Map<string, Promise<MetadataFile>>();

  constructor({ openFiles, random }: { readonly openFiles: OpenTableFiles; readonly random: Random }) {
    this.#openFiles = openFiles;
    this.#random = random;
  }

  async read(pointer: FilePointer): Promise<MetadataFile> {
    const cached = this.#cache.get(pointer.location);
    if (cached?.name === pointer.metadataFile) return cached;
    const path = toMetadataLocation(pointer);
    return this.#reads.getOrInsertComputed(path, () => this.#fetch(pointer).finally(() => this.#reads.delete(path)));
  }

  /** Writes a new Iceberg metadata file. `sequenceNumber` is the table's last sequence number before the commit that this file is for. */
  async write(metadata: TableMetadata, sequenceNumber: number): Promise<MetadataFile> {
    const { location } = metadata;
    const path = nameMetadata(metadata, sequenceNumber, this.#random);
    const text = printMetadata(metadata);
    if (text.length > MAX_METADATA_BYTES) throw damaged("the table's next metadata", `it would have more than ${MAX_METADATA_BYTES} bytes`);
    await (await this.#openFiles({ location, access: {} })).write(path, new TextEncoder().encode(text));
    return { name: path.slice(location.length + 1), text, metadata };
  }

  keep(file: MetadataFile): void {
    this.#cache.set(file.metadata.location, file, file.text.length);
  }

  async #fetch(pointer: FilePointer): Promise<MetadataFile> {
    const { location, metadataFile: name } = pointer;
    const path = toMetadataLocation(pointer);
    const bytes = await (await this.#openFiles({ location, access: {} })).read(path);
    if (bytes.length > 3 * MAX_METADATA_BYTES) throw damaged(path, `it has ${bytes.length} bytes`);
    const text = new TextDecoder().decode(bytes);
    const metadata = parseMetadata(text);
    // The location inside the metadata file decides where the table's files are written and deleted. So it must match the catalog's
    // pointer.
    if (metadata.location !== location || !location.endsWith(`-${metadata["table-uuid"]}`)) {
      throw damaged(path, `it describes the table ${metadata["table-uuid"]} at ${metadata.location}`);
    }
    const file = { name, text, metadata };
    this.keep(file);
    return file;
  }
}
