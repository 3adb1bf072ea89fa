/**
 * Decides which tables of the built-in Iceberg catalog belong to this cluster. A cluster that was started from a copy of another cluster's
 * bucket has that original cluster's catalog entries. It must not commit to the original's tables, or delete their files.
 *
 * A table belongs to this cluster only if it is inside `table.store`. That check suffices if `table.store` lies within `object.store`,
 * because a copy then reaches only its own files, even under the same bucket name. Otherwise a copy may have the same `table.store` as the
 * original. In that case each table records the URI of its cluster's `object.store` as its *home*, and that must match too.
 */
import { mistake, type Trouble } from "../../base/trouble.ts";
import type { StorePlace } from "../../objectstore/kinds/store-kind.ts";
import { toFolderName } from "./catalog.ts";

/**
 * The folder of an existing or dropped Iceberg table. `home` identifies the cluster that created the table, by the URI of its
 * `object.store`. It is undefined if that was not recorded.
 */
export interface HomedFolder {
  readonly location: string;
  readonly home?: string | undefined;
}

const TABLE_FOLDER = /^\w+-[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

export class TableHome {
  /** The location of this cluster's `object.store`, which is recorded with a new table. It is undefined if `table.store` is inside it. */
  readonly home: string | undefined;
  readonly #start: string;
  readonly #isDirectory: boolean;

  constructor(objectStore: StorePlace, tableStore: StorePlace) {
    this.#start = `${tableStore.uri}/`;
    this.#isDirectory = tableStore.keptIn === "directory";
    // `home` includes the endpoint of `object.store` only if `table.store` uses a different endpoint. Otherwise it is left out, because an
    // endpoint may change, and may differ between brokers.
    if (objectStore.server !== tableStore.server) this.home = `${objectStore.uri} at ${objectStore.server ?? "its default endpoint"}`;
    else this.home = this.#start.startsWith(`${objectStore.uri}/`) ? undefined : objectStore.uri;
  }

  makeLocation(name: string, uuid: string): string {
    return this.#start + toFolderName(name, uuid);
  }

  /** Returns the location's key prefix in `table.store`, or undefined if the location is not a table's folder there. */
  findFolder(location: string): string | undefined {
    const folder = location.slice(this.#start.length);
    return location.startsWith(this.#start) && TABLE_FOLDER.test(folder) ? folder : undefined;
  }

  /** Returns why the folder does not belong to this cluster, or undefined if it does. */
  findTrouble({ location, home }: HomedFolder): Trouble | undefined {
    const rebuild =
      "run `weir table drop`. That leaves those files alone, and builds a new table from the records that the topic still has.";
    if (this.findFolder(location) === undefined) {
      const undo = this.#isDirectory
        ? "If the data directory was moved, move it back, or make its former path a symbolic link and give that path in object.store."
        : "If object.store or table.store was changed, undo that.";
      const message = `the table is at ${location}, outside table.store (${this.#start}). Its metadata names each file by its full path`;
      return mistake("table-outside-store", message, `${undo} Otherwise ${rebuild}`);
    }
    if (home === this.home) return undefined;
    const message = `the table at ${location} belongs to the cluster ${home === undefined ? "beside it" : `in ${home}`}, and this may be a copy`;
    const remedy = `If object.store was changed by mistake, undo that. Otherwise ${rebuild}`;
    return mistake("table-outside-store", message, remedy);
  }
}
