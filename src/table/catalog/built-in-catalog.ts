/**
 * Weir's own Iceberg catalog. For each table it stores a pointer to the current Iceberg metadata file in the cluster's metadata log. An
 * Iceberg commit writes a new metadata file with a random name, and then replaces the pointer by compare-and-swap. If that swap fails, or
 * its outcome is unknown, the file is left for the periodic deletion of unused files.
 *
 * A table whose topic was deleted is treated as absent. The controller removes its pointer (`folder-sweep.ts`) once the topic can no longer
 * be undeleted.
 */
import { assert } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import type { Random } from "../../base/random.ts";
import { ignoreTrouble, keepTrouble } from "../../base/trouble.ts";
import { BUILT_IN_IDENTITY, TABLE_POINTERS, type TablePointer } from "../../metadata/maps/table-pointers.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import type { OpenTableFiles, StorageAccess } from "../files/table-files.ts";
import { applyUpdates, createMetadata } from "../iceberg/metadata-file.ts";
import type { NewTable, TableUpdate } from "../iceberg/table-metadata.ts";
import { damaged } from "../iceberg/troubles.ts";
import { type Catalog, type LoadedTable, makeTableUuid } from "./catalog.ts";
import { type CatalogLog, readToEnd, swapEntry, unavailable } from "./catalog-log.ts";
import { DROPPED_TABLES } from "./dropped-tables.ts";
import { type MetadataFile, MetadataFiles, toMetadataLocation } from "./metadata-files.ts";
import type { ReaderAccess } from "./reader-access.ts";
import type { HomedFolder, TableHome } from "./table-home.ts";

export interface BuiltInCatalogOptions {
  readonly metadata: CatalogLog;
  readonly home: TableHome;
  readonly openFiles: OpenTableFiles;
  readonly readerAccess: ReaderAccess;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/**
 * A folder that is reserved for a table which is being created. It is recorded in the metadata log as "unfinished" (`dropped-tables.ts`),
 * so that its files are deleted if the creation never completes.
 */
interface Reservation {
  readonly uuid: string;
  /** When the reservation was recorded in the metadata log, by the monotonic clock. */
  readonly notedMs: number;
}

/**
 * If the creation of a table fails, further attempts may reuse its reserved folder for this long. This must stay far below one day, after
 * which the controller empties the folder of an unfinished table.
 */
export const RESERVED_MS = 3_600_000;
const MAX_RESERVATIONS = 10_000;
/** The maximum number of attempts to load or to drop a table. An attempt is repeated only if the table was changed concurrently. */
const MAX_ATTEMPTS = 8;

export class BuiltInCatalog implements Catalog {
  readonly identity = BUILT_IN_IDENTITY;
  readonly maintains = false;
  readonly #options: BuiltInCatalogOptions;
  readonly #files: MetadataFiles;
  /**
   * Maps a table's name to the folder that is reserved for it. An entry is added when the write of the table's first metadata file fails,
   * and the next attempt reuses that folder. Otherwise each attempt during an outage of the object store would record another folder in the
   * metadata log.
   */
  readonly #reservations = new BoundedMap<string, Reservation>(MAX_RESERVATIONS);

  constructor(options: BuiltInCatalogOptions) {
    this.#options = options;
    this.#files = new MetadataFiles(options);
  }

  /**
   * Loads an Iceberg table, or returns undefined if it does not exist. The version may be outdated, if this broker has not yet read another
   * broker's commit from the metadata log. An Iceberg commit that is based on an outdated version returns "conflict".
   */
  async load(name: string): Promise<LoadedTable | undefined> {
    const { metadata } = this.#options;
    if (this.#getLive(name) === undefined) await readToEnd(metadata);
    for (let attempt = 1; ; attempt++) {
      const pointer = this.#getLive(name);
      if (pointer === undefined) return undefined;
      try {
        return toLoaded(name, await this.#read(pointer));
      } catch (error) {
        // The table's metadata file is missing. This broker may have an outdated pointer to an old file, which the periodic cleanup has
        // deleted.
        if (keepTrouble(error).code !== "table-file-missing" || attempt === MAX_ATTEMPTS) throw error;
        await readToEnd(metadata);
        if (this.#getLive(name)?.metadataFile === pointer.metadataFile) throw error;
      }
    }
  }

  async create(name: string, topicId: string, table: NewTable): Promise<LoadedTable | "exists"> {
    const { metadata, home, clock } = this.#options;
    const former = this.#get(name);
    if (former !== undefined && !this.#isLive(former)) await this.dropOrphan(name);
    if (this.#get(name) !== undefined) return "exists";
    const { uuid, notedMs } = await this.#reserve(name);
    const location = home.makeLocation(name, uuid);
    const file = await this.#files
      .write(createMetadata(table, { uuid, location, nowMs: clock.earliestWallMs() }), 0)
      .catch((error: unknown) => {
        this.#reservations.set(name, { uuid, notedMs });
        throw error;
      });
    if (clock.monotonicMs() - notedMs > 2 * RESERVED_MS) throw unavailable("the creation of the table was interrupted for too long");
    if (this.#get(name) !== undefined) return "exists";
    if (!(await this.#swap(name, { topicId, location, metadataFile: file.name, home: home.home }))) return "exists";
    this.#files.keep(file);
    const isNoted = DROPPED_TABLES.get(metadata.image, location)?.cause === "unfinished";
    if (isNoted && this.#get(name)?.location === location)
      await swapEntry(metadata, DROPPED_TABLES, location, undefined).catch(ignoreTrouble);
    return toLoaded(name, file);
  }

  async commit(base: LoadedTable, updates: readonly TableUpdate[]): Promise<LoadedTable | "conflict"> {
    const { name, metadataLocation: baseFile } = base;
    if (baseFile === undefined || this.isStale(base)) return "conflict";
    const changed = applyUpdates(base.metadata, updates, { nowMs: this.#options.clock.earliestWallMs(), baseFile });
    const file = await this.#files.write(changed, base.metadata["last-sequence-number"]);
    if (this.isStale(base) || !(await this.#swap(name, { ...this.#get(name)!, metadataFile: file.name }))) return "conflict";
    this.#files.keep(file);
    return toLoaded(name, file);
  }

  isStale({ name, metadataLocation }: LoadedTable): boolean {
    const pointer = TABLE_POINTERS.get(this.#options.metadata.image, name);
    return pointer === undefined || !this.#isLive(pointer) || toMetadataLocation(pointer) !== metadataLocation;
  }

  /**
   * Returns the text of the Iceberg metadata file that the pointer names. The text is known to be valid JSON, so the caller may embed it in
   * other JSON. Rejects with a Trouble.
   */
  async readMetadataText(pointer: TablePointer): Promise<string> {
    return (await this.#read(pointer)).text;
  }

  /**
   * Returns the storage settings and credentials with which `principal` can read the table at `location`. They become the `config` member
   * of a response of Iceberg's REST API. The caller must have authorized the principal. Rejects with a Trouble.
   */
  async vendAccess(location: string, principal: string): Promise<StorageAccess> {
    const { home, readerAccess } = this.#options;
    const folder = home.findFolder(location);
    if (folder === undefined) throw home.findTrouble({ location });
    return readerAccess.vend(folder, principal);
  }

  /**
   * Drops an Iceberg table, or returns false if it does not exist. Its files are deleted a day later. If the promise rejects with a
   * Trouble, the table may or may not have been dropped.
   */
  async drop(name: string): Promise<boolean> {
    const { metadata } = this.#options;
    if (TABLE_POINTERS.getText(metadata.image, name) === undefined) await readToEnd(metadata);
    if (TABLE_POINTERS.getText(metadata.image, name) === undefined) return false;
    await this.#drop(name, "a command");
    return true;
  }

  /** Whether the location is inside the folder of an existing table, or inside the folder of a dropped or unfinished table. */
  hasFolderOf(location: string): boolean {
    const { image } = this.#options.metadata;
    const holds = (folder: string | undefined): boolean => folder !== undefined && `${location}/`.startsWith(`${folder}/`);
    const ofTables = TABLE_POINTERS.resources(image).map((name) => TABLE_POINTERS.get(image, name)?.location);
    return ofTables.some(holds) || DROPPED_TABLES.resources(image).some(holds);
  }

  /** Drops the table if its topic is deleted. */
  async dropOrphan(name: string): Promise<void> {
    const pointer = TABLE_POINTERS.get(this.#options.metadata.image, name);
    if (pointer !== undefined && !this.#isLive(pointer)) await this.#drop(name, "the deletion of its topic");
  }

  /**
   * Removes a table's pointer from the catalog, and records its folder so that the files are deleted later. A pointer that this release
   * cannot parse is removed too, but its files stay, because its folder is unknown.
   */
  async #drop(name: string, cause: string): Promise<void> {
    const { metadata, logger } = this.#options;
    const folder = TABLE_POINTERS.get(metadata.image, name);
    const isThere = (): boolean =>
      TABLE_POINTERS.getText(metadata.image, name) !== undefined && TABLE_POINTERS.get(metadata.image, name)?.location === folder?.location;
    let isNoted = false;
    for (let attempt = 0; isThere(); attempt++) {
      if (attempt === MAX_ATTEMPTS) throw unavailable(`the table ${name} changes too often to be dropped`);
      if (folder !== undefined && !isNoted) {
        isNoted = await this.#note(folder, "dropped");
      } else if (await this.#swap(name, undefined)) {
        logger.info("table.dropped", `the Iceberg table ${name} was dropped by ${cause}`, { table: name, location: folder?.location });
      }
    }
  }

  /** Reserves a folder for a new table. No other caller gets the same reservation. */
  async #reserve(name: string): Promise<Reservation> {
    const { home, clock, random } = this.#options;
    const held = this.#reservations.get(name);
    this.#reservations.delete(name);
    const notedMs = clock.monotonicMs();
    if (held !== undefined && notedMs - held.notedMs < RESERVED_MS) return held;
    const uuid = makeTableUuid(random);
    const isNoted = await this.#note({ location: home.makeLocation(name, uuid), home: home.home }, "unfinished");
    assert(isNoted, "a random folder is new");
    return { uuid, notedMs };
  }

  #note({ location, home }: HomedFolder, cause: "dropped" | "unfinished"): Promise<boolean> {
    const { metadata, clock } = this.#options;
    return swapEntry(metadata, DROPPED_TABLES, location, { cause, notedAtMs: clock.latestWallMs(), home });
  }

  #swap(name: string, pointer: TablePointer | undefined): Promise<boolean> {
    return swapEntry(this.#options.metadata, TABLE_POINTERS, name, pointer);
  }

  async #read(pointer: TablePointer): Promise<MetadataFile> {
    const trouble = this.#options.home.findTrouble(pointer);
    if (trouble !== undefined) throw trouble;
    return this.#files.read(pointer);
  }

  #get(name: string): TablePointer | undefined {
    const { image } = this.#options.metadata;
    const pointer = TABLE_POINTERS.get(image, name);
    if (pointer !== undefined || TABLE_POINTERS.getText(image, name) === undefined) return pointer;
    throw damaged(`the pointer of the table ${name}`, "this release does not know its format");
  }

  #getLive(name: string): TablePointer | undefined {
    const pointer = this.#get(name);
    return pointer !== undefined && this.#isLive(pointer) ? pointer : undefined;
  }

  /**
   * Whether the table's topic still exists. A topic is created before its table. So if the metadata image has the table's pointer and lacks
   * the topic, the topic was deleted.
   */
  #isLive({ topicId }: TablePointer): boolean {
    return this.#options.metadata.image.getTopicById(topicId) !== undefined;
  }
}

function toLoaded(name: string, { name: metadataFile, metadata }: MetadataFile): LoadedTable {
  const metadataLocation = toMetadataLocation({ location: metadata.location, metadataFile });
  return { name, metadata, metadataLocation, access: {}, renewAtMs: undefined };
}
