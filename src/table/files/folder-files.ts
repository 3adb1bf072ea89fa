/**
 * Reads and writes the files of an Iceberg table in an object store (`TableFiles`). Paths come from catalogs and manifests, so each is
 * checked here. Nothing outside the table's folder is read. A file is written or deleted only if its name has a form that `file-names.ts`
 * defines. The cluster's other objects never have such names, so they are safe.
 */
import { mistake, Trouble } from "../../base/trouble.ts";
import { isKey, isListPrefix, MAX_LIST_PAGE } from "../../objectstore/keys.ts";
import { normalizeUri } from "../../objectstore/kinds/uri-kinds.ts";
import type { StoreCallOptions } from "../../objectstore/object-store.ts";
import { deleteAll, type ListPage, type ObjectStore } from "../../objectstore/object-store.ts";
import { parseFileName } from "./file-names.ts";
import type { LimiterOptions } from "./request-limiter.ts";
import type { ListedFile, TableFiles } from "./table-files.ts";

export interface FolderFilesOptions {
  readonly location: string;
  /**
   * The cluster's id. The cluster stores its own objects in a folder of that name, which may lie inside the table's folder. Any path
   * through that folder is refused.
   */
  readonly clusterId: string;
  /** The key prefix of the table's folder in its object store, as in `LocatedFolder`. */
  readonly folder: string;
  /** Runs `request` with the table's object store, within the limit on concurrent requests. */
  readonly use: <Result>(request: (store: ObjectStore) => Promise<Result>, options: LimiterOptions) => Promise<Result>;
}

/** The base timeout of an object store call, including all its retries. One second is added for each 512 KiB of data. */
const DEADLINE_MS = 60_000;
const SLOWEST_BYTES_PER_MS = 524.288;
/**
 * The maximum size of an Iceberg manifest list that is read. A limit is needed because the list's size is not known in advance, and another
 * query engine may have written it.
 */
const MAX_LIST_BYTES = 64 * 1024 ** 2;

export class FolderFiles implements TableFiles {
  readonly #location: string;
  readonly #clusterId: string;
  /** The prefix of the table's files, as a URI and as an object key. Each ends with "/" or is empty. */
  readonly #uriStart: string;
  readonly #keyStart: string;
  readonly #use: FolderFilesOptions["use"];

  constructor({ location, clusterId, folder, use }: FolderFilesOptions) {
    this.#clusterId = clusterId;
    this.#location = location;
    this.#uriStart = `${normalizeUri(location)}/`;
    this.#keyStart = folder === "" ? "" : `${folder}/`;
    this.#use = use;
  }

  async write(path: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void> {
    const key = this.#toOwnKey(path);
    await this.#use((store) => store.put(key, bytes, toCallOptions(path, bytes.length, signal)), { isData: isData(path), signal });
  }

  async read(path: string, range?: { start: number; end: number }, signal?: AbortSignal): Promise<Uint8Array> {
    const key = this.#toKey(path, isKey);
    const { start = 0, end = 0 } = range ?? {};
    if (!Number.isSafeInteger(start) || !Number.isSafeInteger(end) || start < 0 || end < start) {
      throw refuse(path, `has no bytes from ${start} to ${end}`);
    }
    if (range !== undefined && start === end) return new Uint8Array(0);
    const options = toCallOptions(path, end - start, signal);
    const read = async (store: ObjectStore) => {
      if (range !== undefined || !path.endsWith(".avro")) return store.get(key, range, options);
      const tail = await store.getTail(key, MAX_LIST_BYTES, options);
      if (tail !== undefined && tail.sizeBytes > MAX_LIST_BYTES) throw refuse(path, `has more than ${MAX_LIST_BYTES} bytes`);
      return tail?.bytes;
    };
    const bytes = await this.#use(read, { isData: isData(path), signal });
    if (bytes !== undefined) return bytes;
    // The error is retryable. The file may have been deleted because its Iceberg snapshot has expired, and a retry with a newer version of
    // the table will then not need it.
    throw new Trouble({
      code: "table-file-missing",
      message: `the file ${path} of a table is missing`,
      remedy: "If this persists, stop what deletes files there, such as a lifecycle rule. Then restore the file, or drop the table.",
      retryable: true,
    });
  }

  async *list(prefix: string, after?: string): AsyncIterable<readonly ListedFile[]> {
    const keyPrefix = this.#toKey(prefix, isListPrefix);
    let next = after === undefined ? undefined : this.#toKey(after, () => true);
    do {
      const page: ListPage = await this.#use((store) => store.list(keyPrefix, next), {});
      const files = page.objects
        .filter(({ key }) => key.startsWith(keyPrefix))
        .map(({ key, sizeBytes }) => ({ path: `${this.#location}/${key.slice(this.#keyStart.length)}`, sizeBytes }));
      if (files.length > 0) yield files;
      next = page.next;
    } while (next !== undefined);
  }

  async delete(paths: readonly string[]): Promise<void> {
    const keys = paths.map((path) => this.#toOwnKey(path));
    for (let start = 0; start < keys.length; start += MAX_LIST_PAGE) {
      await this.#use((store) => deleteAll(store, keys.slice(start, start + MAX_LIST_PAGE)), {});
    }
  }

  #toKey(path: string, isUsable: (key: string) => boolean): string {
    const uri = normalizeUri(path);
    if (!uri.startsWith(this.#uriStart)) throw refuse(path, `is outside the table's folder ${this.#location}`);
    const key = this.#keyStart + uri.slice(this.#uriStart.length);
    if (key.split("/").includes(this.#clusterId)) throw refuse(path, "is in the cluster's own folder");
    if (!isUsable(key)) throw refuse(path, "has a name that Weir cannot use. It may have letters, digits and ._=+@-");
    return key;
  }

  #toOwnKey(path: string): string {
    const key = this.#toKey(path, isKey);
    if (parseFileName("", `/${key.slice(this.#keyStart.length)}`) === undefined) throw refuse(path, "is not one of Weir's");
    return key;
  }
}

const isData = (path: string): boolean => path.endsWith(".parquet");

/**
 * Returns the priority and the timeout for reading or writing a table's file. Iceberg metadata files get a higher priority than Parquet
 * files, because an Iceberg commit waits for them.
 */
function toCallOptions(path: string, sizeBytes: number, signal: AbortSignal | undefined): StoreCallOptions {
  const priority = isData(path) ? "background" : "metadata";
  return { priority, deadlineMs: DEADLINE_MS + Math.ceil(sizeBytes / SLOWEST_BYTES_PER_MS), ...(signal === undefined ? {} : { signal }) };
}

function refuse(path: string, fault: string): Trouble {
  const remedy = "Undo the change that another engine has made to the table, or drop the table.";
  return mistake("table-file-refused", `the file ${JSON.stringify(path.slice(0, 1_100))} ${fault}`, remedy);
}
