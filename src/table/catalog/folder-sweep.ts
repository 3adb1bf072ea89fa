/**
 * The controller's cleanup for the built-in Iceberg catalog. It drops the tables of deleted topics that can no longer be undeleted. It also
 * deletes the files of dropped and unfinished tables, a day after their folders were recorded in the metadata log (`dropped-tables.ts`).
 *
 * A folder is never reused for another table, so a wrong clock changes only how long the files stay. A broker whose clock is ahead records
 * a time in the future. To bound that delay, a folder is also emptied once this process has seen its entry for a whole day.
 */
import type { Clock } from "../../base/clock.ts";
import { PeriodicTasks } from "../../base/periodic.ts";
import { ignoreTrouble } from "../../base/trouble.ts";
import {
  type DeletionResult,
  deleteAtLimitedRate,
  logDeletionTrouble,
  MAX_KEYS_PER_REQUEST,
} from "../../controller/gc/limited-deletion.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import { TABLE_BINDINGS } from "../../metadata/maps/table-bindings.ts";
import { TABLE_POINTERS } from "../../metadata/maps/table-pointers.ts";
import { listOrphanedTables } from "../../metadata/undelete/kept-tables.ts";
import { isKey } from "../../objectstore/keys.ts";
import type { ListPage } from "../../objectstore/object-store.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import type { TableStores } from "../files/table-stores.ts";
import type { BuiltInCatalog } from "./built-in-catalog.ts";
import { type CatalogLog, swapEntry } from "./catalog-log.ts";
import { DROPPED_KEPT_MS, DROPPED_TABLES, type DroppedTable } from "./dropped-tables.ts";
import type { TableHome } from "./table-home.ts";

export interface FolderSweepOptions {
  readonly metadata: CatalogLog & Pick<ClusterMetadata, "onChange"> & { readonly isController: boolean };
  readonly catalog: Pick<BuiltInCatalog, "dropOrphan">;
  readonly stores: Pick<TableStores, "useOwn">;
  readonly home: TableHome;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly onBug: (error: unknown) => void;
}

export const DROP_EVERY_MS = 1_000;
export const EMPTY_EVERY_MS = 60_000;

export class FolderSweep {
  readonly #options: FolderSweepOptions;
  readonly #tasks: PeriodicTasks;
  /**
   * For each dropped table, by location: `notedAtMs` is the timestamp of its entry in the metadata log, and `seenMs` is the monotonic time
   * at which this broker first saw that entry.
   */
  #firstSeen = new Map<string, { readonly notedAtMs: number; readonly seenMs: number }>();
  /**
   * Whether a deleted topic may still have a table in the catalog. A check that finds no such table sets it to false. It becomes true again
   * when a topic is deleted, or a table's entries in the cluster metadata change.
   */
  #mayHaveOrphans = true;

  /** The constructor schedules the periodic cleanup. */
  constructor(options: FolderSweepOptions) {
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    const { metadata } = options;
    const drops = this.#tasks.every(
      () => (this.#mayHaveOrphans ? DROP_EVERY_MS : undefined),
      () => this.#dropOrphans(),
    );
    const passes = this.#tasks.every(
      () => (DROPPED_TABLES.resources(metadata.image).next().done ? undefined : EMPTY_EVERY_MS),
      (signal) => this.#emptyDue(signal),
    );
    const lookForOrphans = (): void => {
      this.#mayHaveOrphans = true;
      drops.wake();
    };
    metadata.onChange((topicIds) => {
      if (topicIds.values().some((topicId) => metadata.image.getTopicById(topicId) === undefined)) lookForOrphans();
    });
    // A change to the catalog triggers a check for tables of deleted topics, because a broker may create a table before it learns that the
    // topic was deleted.
    TABLE_POINTERS.onChange(metadata, lookForOrphans);
    // A table can be dropped only once its deleted topic can no longer be undeleted. At that time the topic's binding, the metadata entry
    // that names its table, is removed. So a change of the bindings triggers a check too.
    TABLE_BINDINGS.onChange(metadata, lookForOrphans);
    DROPPED_TABLES.onChange(metadata, () => passes.wake());
  }

  close(): void {
    this.#tasks.close();
  }

  get #isInCharge(): boolean {
    return this.#options.metadata.isController && !this.#tasks.isClosed;
  }

  async #dropOrphans(): Promise<void> {
    const { metadata, catalog } = this.#options;
    const names = listOrphanedTables(metadata.image);
    // The tables of deleted topics are dropped only by the controller. But every broker keeps polling while such tables exist, because it
    // may become the controller.
    this.#mayHaveOrphans = names.length > 0;
    if (this.#isInCharge) await Promise.all(names.map((name) => catalog.dropOrphan(name).catch(ignoreTrouble)));
  }

  async #emptyDue(signal: AbortSignal): Promise<void> {
    const { metadata, clock } = this.#options;
    const before = this.#firstSeen;
    this.#firstSeen = new Map();
    for (const location of DROPPED_TABLES.resources(metadata.image)) {
      const [note, seen] = [DROPPED_TABLES.get(metadata.image, location), before.get(location)];
      if (note === undefined) continue;
      this.#firstSeen.set(location, seen?.notedAtMs === note.notedAtMs ? seen : { notedAtMs: note.notedAtMs, seenMs: clock.monotonicMs() });
    }
    for (const [location, { notedAtMs, seenMs }] of this.#firstSeen) {
      const note = DROPPED_TABLES.get(metadata.image, location);
      const ageMs = Math.max(clock.earliestWallMs() - notedAtMs, clock.monotonicMs() - seenMs);
      if (!this.#isInCharge) return;
      if (note?.notedAtMs !== notedAtMs || ageMs < DROPPED_KEPT_MS) continue;
      if (!(await this.#clear(location, note, signal))) continue;
      // The folder's entry in the metadata log is removed only if it is unchanged. If the table was dropped meanwhile, a newer entry has
      // replaced it, and that one must stay.
      if (DROPPED_TABLES.get(metadata.image, location)?.notedAtMs !== notedAtMs) continue;
      await swapEntry(metadata, DROPPED_TABLES, location, undefined).catch(ignoreTrouble);
    }
  }

  /**
   * Deletes the files in the folder of a dropped or unfinished table. Returns true if the folder's entry in `DROPPED_TABLES` can now be
   * removed.
   */
  async #clear(location: string, note: DroppedTable, signal: AbortSignal): Promise<boolean> {
    const { metadata, home, clock, logger } = this.#options;
    const { image } = metadata;
    // A folder is not emptied while an entry of the built-in catalog (a table pointer) still refers to it. The search uses the entries' raw
    // text, so that it also covers entries that this release cannot parse.
    const folder = location.slice(location.lastIndexOf("/") + 1);
    if (TABLE_POINTERS.resources(image).some((name) => TABLE_POINTERS.getText(image, name)?.includes(folder) === true)) return true;
    const foreign = home.findTrouble({ location, home: note.home });
    if (foreign !== undefined) {
      logger.warn("table.folder-left", `the files of a dropped Iceberg table are not deleted: ${foreign.message}`, { location });
      return true;
    }
    const result = await this.#empty(folder, signal);
    if (!this.#isInCharge) return false;
    logDeletionTrouble(logger, result, `files of the dropped Iceberg table at ${location}`);
    const count = result.deletedCount;
    if (result.trouble === undefined && note.cause === "dropped")
      logger.info("table.folder-emptied", "the files of a dropped Iceberg table were deleted", { location, count });
    // This sleeps for up to a second, in proportion to the number of deleted files. So the rate limit for deletions holds across folders
    // too, and not only within one.
    await clock.sleep(Math.min(1, count / MAX_KEYS_PER_REQUEST) * 1_000, signal);
    return result.trouble === undefined;
  }

  #empty(folder: string, signal: AbortSignal): Promise<DeletionResult> {
    const { stores, clock } = this.#options;
    async function* listKeys(): AsyncGenerator<readonly string[]> {
      let after: string | undefined;
      do {
        const page: ListPage = await stores.useOwn((store) => store.list(`${folder}/`, after, { signal }), signal);
        // Other programs may have left files whose names are not valid keys.
        const keys = page.objects.map(({ key }) => key).filter((key) => key.startsWith(`${folder}/`) && isKey(key));
        if (keys.length > 0) yield keys;
        after = page.next;
      } while (after !== undefined);
    }
    const store = { delete: (keys: readonly string[]) => stores.useOwn((own) => own.delete(keys, { signal }), signal) };
    return deleteAtLimitedRate(listKeys(), { store, clock, signal, mayGoOn: () => this.#isInCharge });
  }
}
