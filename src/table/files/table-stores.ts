/**
 * Keeps the object store clients of all Iceberg tables: the one for `table.store`, and those for locations that an external catalog has
 * chosen. A client is opened at its first request. `folder-files.ts` decides which keys may be accessed.
 */
import { LruCache } from "../../base/collections/lru-cache.ts";
import { escapeControls, ignoreTrouble, mistake, Trouble } from "../../base/trouble.ts";
import { isKey } from "../../objectstore/keys.ts";
import type { StorePlace } from "../../objectstore/kinds/store-kind.ts";
import type { LocatedFolder } from "../../objectstore/kinds/uri-kind.ts";
import { locateFolder, normalizeUri } from "../../objectstore/kinds/uri-kinds.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { FolderFiles } from "./folder-files.ts";
import type { LimiterOptions, RequestLimiter } from "./request-limiter.ts";
import type { OpenTableFiles } from "./table-files.ts";

export interface TableStoresOptions {
  /** The object store that the setting `table.store` names. */
  readonly store: StorePlace;
  readonly clusterId: string;
  readonly permits: RequestLimiter;
  readonly openTableStore: (place: StorePlace) => Promise<ObjectStore>;
}

interface OpenStore {
  opening: Promise<ObjectStore> | undefined;
  users: number;
  isDropped: boolean;
}

/** The maximum number of open stores. An external catalog may give each table its own credentials, and new ones at each load. */
export const MAX_OPEN_STORES = 128;
/** The maximum length of the key of a table's folder. It leaves room for the file names. */
const MAX_FOLDER_LENGTH = 300;

export class TableStores {
  readonly #options: TableStoresOptions;
  /** The store of `table.store`. It is never replaced, because an in-memory store would lose its files. */
  readonly #own: OpenStore = { opening: undefined, users: 0, isDropped: false };
  readonly #others = new LruCache<OpenStore>(MAX_OPEN_STORES, { onDropped: drop });

  constructor(options: TableStoresOptions) {
    this.#options = options;
  }

  readonly openFiles: OpenTableFiles = async ({ location, access }) => {
    const { store, clusterId } = this.#options;
    const uri = normalizeUri(location);
    const folder = Object.keys(access).length === 0 ? this.findFolder(uri) : undefined;
    const located = folder === undefined ? locateFolder(uri, access, store) : { place: store, folder, login: "" };
    // In each bucket that the cluster uses, its own objects are in a folder that is named by the cluster id. A table must not be in there.
    if (uri.split("/").includes(clusterId)) {
      const message = `the catalog has put a table at ${uri}, inside the cluster's own folder`;
      throw mistake("table-location-unusable", message, "Correct the location of the table in its catalog.");
    }
    return new FolderFiles({
      location,
      clusterId,
      folder: located.folder,
      use: (request, options) => this.#use(located, request, options),
    });
  };

  /** Returns the location's key prefix in `table.store`, or undefined if the location is elsewhere. */
  findFolder(location: string): string | undefined {
    const start = `${this.#options.store.uri}/`;
    const folder = location.slice(start.length);
    return location.startsWith(start) && isKey(folder) && folder.length <= MAX_FOLDER_LENGTH ? folder : undefined;
  }

  /** Makes one request to the object store that `table.store` names. */
  useOwn<Result>(request: (store: ObjectStore) => Promise<Result>, signal: AbortSignal): Promise<Result> {
    return this.#use({ place: this.#options.store, folder: "", login: "" }, request, { signal });
  }

  /** Closes the stores. Requests in flight continue. */
  close(): void {
    drop(this.#own);
    this.#others.clear();
  }

  #use<Result>(located: LocatedFolder, request: (store: ObjectStore) => Promise<Result>, options: LimiterOptions): Promise<Result> {
    const { permits, store, openTableStore } = this.#options;
    return permits.run(async () => {
      if (this.#own.isDropped) throw new Trouble({ code: "table-store-closed", message: "the broker stops", retryable: true });
      const open = located.place === store ? this.#own : this.#getOther(located);
      open.users++;
      try {
        open.opening ??= openTableStore(located.place).catch((error: unknown) => {
          open.opening = undefined;
          throw error;
        });
        return await request(await open.opening);
      } catch (error) {
        options.signal?.throwIfAborted();
        throw error instanceof Trouble ? toTableTrouble(error, located.place === store) : error;
      } finally {
        open.users--;
        if (open.isDropped) drop(open);
      }
    }, options);
  }

  #getOther({ place, login }: LocatedFolder): OpenStore {
    const key = `${place.uri}\n${login}`;
    const open = this.#others.get(key) ?? { opening: undefined, users: 0, isDropped: false };
    if (!this.#others.has(key)) this.#others.set(key, open, 1);
    return open;
  }
}

function drop(open: OpenStore): void {
  open.isDropped = true;
  if (open.users > 0) return;
  open.opening?.then((store) => store.close()).catch(ignoreTrouble);
  open.opening = undefined;
}

/**
 * Converts an error of the object store into an error of the table. Nearly all become retryable, even a missing permission or bucket, so
 * that the table continues when an operator has fixed the cause. Only a truncated file stops the table.
 */
function toTableTrouble({ code, message, remedy }: Trouble, isOwn: boolean): Trouble {
  const setting = isOwn ? "table.store" : "the catalog's settings";
  const isShort = code === "store-object-short";
  return new Trouble({
    code,
    message: escapeControls(message.replace(/^object\.store/, isOwn ? setting : "the table's store").replace("metadata log", "manifest")),
    remedy: isShort ? "Restore the file, or drop the table." : (remedy?.replaceAll("object.store", setting) ?? `Check ${setting}.`),
    retryable: !isShort,
  });
}
