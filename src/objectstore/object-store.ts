/**
 * The bucket as the code sees it. Keys are relative to the configured prefix, `/`-separated, ASCII, no empty part, and no key is another
 * key's folder (some S3 servers reject that). Implementations: s3, directory, memory; decorators: retry, meter, faults.
 *
 * Outcomes that callers expect are values; everything else is a Trouble with code "store-unavailable" (retryable), "store-access-denied",
 * "store-no-bucket", "store-wrong-region", "store-clock-skew", "store-checksum-mismatch", ... "Unreadable is not absent": only a definite
 * 404 is `undefined`.
 */

import type { Trouble } from "../base/trouble.ts";
import type { Progress } from "../base/waits/progress.ts";
import type { Priority } from "../flow/network/bandwidth.ts";
import { assertFolder } from "./keys.ts";

export interface PutResult {
  /**
   * "created" means that this call's bytes are stored. "exists" means that the key already has bytes, perhaps the caller's. An unknown
   * outcome is never returned as a value (see `createOnce`).
   */
  readonly outcome: "created" | "exists";
}

export interface ObjectInfo {
  readonly key: string;
  readonly sizeBytes: number;
  readonly lastModifiedMs: number;
}

export interface ListPage {
  readonly objects: readonly ObjectInfo[];
  /** Pass as `after` to go on; undefined at the end. */
  readonly next: string | undefined;
  /** True if the store returned the keys out of order and they were sorted here. That is possible only if the page is the whole listing. */
  readonly wasUnordered?: boolean;
}

export interface FolderPage {
  /** In any order. A page may be empty although more pages follow. */
  readonly objects: readonly ObjectInfo[];
  /** Pass it to the next call for the same folder. It is no key. Undefined at the end. */
  readonly token: string | undefined;
}

/** An object that a store did not delete although it answered. */
export interface KeptObject {
  readonly key: string;
  readonly trouble: Trouble;
}

export interface StoreCallOptions {
  readonly signal?: AbortSignal;
  /**
   * The timeout of the whole call, including retries. After it, the call fails with the retryable Trouble "store-timeout". A request that
   * still transfers bytes is not aborted.
   */
  readonly deadlineMs?: number;
  /** The request's priority on a saturated network. The default is the store's priority (`open-store.ts`). */
  readonly priority?: Priority;
  /** From `Bandwidth.watch`, for a caller that wants to know whether the bytes move. */
  readonly progress?: Progress | undefined;
  /** True: a failed request is not repeated, because the caller does that by its own rules. */
  readonly isSingleAttempt?: boolean;
  /**
   * This option is for probes. If it is true, the request is sent again one second after a 429. Otherwise a throttled create is answered by
   * reading its key, which does not show whether the store honours the condition.
   */
  readonly waitsForKey?: boolean;
  /**
   * Whether an acknowledgement or the metadata log waits for the request. Like a WAL replica's requests, it then does not wait for a job.
   */
  readonly isAwaited?: boolean;
  /** For `weir doctor`. True: a write carries the checksum of other bytes. Only a store with a server sends one. */
  readonly hasWrongChecksum?: boolean;
}

export interface GetOptions extends StoreCallOptions {
  /**
   * A buffer of the range's length that the store may read into, and then returns. Nothing is written to it once the call has settled. An
   * implementation may return its own buffer instead.
   */
  readonly into?: Uint8Array;
}

export interface TailOptions extends StoreCallOptions {
  /** The size that the caller expects. It saves a request to a store without suffix ranges. The result still has the real size. */
  readonly objectBytes?: number | undefined;
}

export interface ListOptions extends StoreCallOptions {
  /** Asks for short pages. A store may ignore it. */
  readonly pageLength?: number;
}

export interface ObjectTail {
  readonly bytes: Uint8Array;
  /** The size of the whole object. */
  readonly sizeBytes: number;
}

export interface ObjectStore {
  /** For logs: "s3://bucket/prefix (endpoint)", "file:DIR". No credentials. */
  readonly description: string;

  /**
   * Creates the object if no object has the key (PUT If-None-Match: *), else answers "exists". One attempt: a request whose outcome is not
   * known rejects with Trouble code "store-outcome-unknown" (retryable). Callers read the key to find out whether it was written.
   *
   * The runtime may repeat the request once (`http/send-request.ts`). So "exists" may be this call's own object, and no rejection proves
   * that the key is free. A caller that must know whose object it is compares the bytes.
   *
   * Once this or `put` has settled, however it ended, nothing reads `bytes`. The caller may use their memory again.
   */
  createOnce(key: string, bytes: Uint8Array, options?: StoreCallOptions): Promise<PutResult>;

  /** Unconditional PUT: only for keys whose content is the same whoever writes them, or that only rise (meta/floor). */
  put(key: string, bytes: Uint8Array, options?: StoreCallOptions): Promise<void>;

  /** Whole object, or bytes [start, end) of it. undefined when there is no such object. Rejects when shorter than asked. */
  get(key: string, range?: { start: number; end: number }, options?: GetOptions): Promise<Uint8Array | undefined>;

  /** The last `lengthBytes` bytes (fewer when the object is shorter) and the object's size. */
  getTail(key: string, lengthBytes: number, options?: TailOptions): Promise<ObjectTail | undefined>;

  head(key: string, options?: StoreCallOptions): Promise<ObjectInfo | undefined>;

  /** Keys that begin with `prefix`, in byte order, after `after`. At most 1,000 a page. Directory buckets cannot do this. */
  list(prefix: string, after?: string, options?: ListOptions): Promise<ListPage>;

  /**
   * All keys below `folder`, which ends with "/", in any order and at most 1,000 a page. This also works on directory buckets, so it is the
   * only listing for a WAL's objects. Keys may be deleted between two pages. See `listWholeFolder`.
   */
  listFolder(folder: string, token?: string, options?: StoreCallOptions): Promise<FolderPage>;

  /**
   * Resolves with the objects that are still there, each with its reason; all others are gone for certain. Deleting what is not there is
   * fine. Rejects when the store did not answer for single keys, and then any of them may be gone. See `deleteAll`.
   */
  delete(keys: readonly string[], options?: StoreCallOptions): Promise<readonly KeptObject[]>;

  /**
   * The server's wall clock (the Date header of the newest response) minus ours, in ms. It is undefined if the store has no clock of its
   * own.
   */
  readonly clockSkewMs: number | undefined;

  /** True: the store rejected the newest request to delete several keys, and each was deleted by a request of its own. */
  readonly deletesSingly?: boolean;

  /** True: the response to the newest `put` showed a key of AWS KMS, and no S3 Bucket Key. */
  readonly lacksBucketKey?: boolean;

  /** True: the store allows one write a second to a key, so a write must not be hedged. */
  readonly limitsKeyWrites?: boolean;

  /** True: the response to the newest write had a version id. Some stores ignore the condition of a create while they keep versions. */
  readonly isVersioned?: boolean;

  /** Scheme, host and port of the server that answered last. Undefined before its first response, and for a store without a server. */
  readonly serverUrl?: string | undefined;

  /** The reason why the whole store is unavailable, if `store-watch.ts` monitors it. It is undefined while the store responds. */
  readonly outage?: Trouble | undefined;

  /**
   * Until the returned function is called, the store stays ready for a request while it is idle. It renews its session and keeps a
   * connection open. The method is absent if idle time does not slow the next request.
   */
  keepWarm?(): () => void;

  close(): Promise<void>;
}

/** All pages of `list`, in the order of the keys. */
export async function* listPages(
  store: Pick<ObjectStore, "list">,
  prefix: string,
  after?: string,
  options?: ListOptions,
): AsyncGenerator<readonly ObjectInfo[]> {
  do {
    const page = await store.list(prefix, after, options);
    yield page.objects;
    after = page.next;
  } while (after !== undefined);
}

/** The pages of `listFolder` that are not empty. `options` hold for each page. */
export async function* listWholeFolder(
  store: Pick<ObjectStore, "listFolder">,
  folder: string,
  options?: StoreCallOptions,
): AsyncGenerator<readonly ObjectInfo[]> {
  let token: string | undefined;
  do {
    const page = await store.listFolder(folder, token, options);
    if (page.objects.length > 0) yield page.objects;
    token = page.token;
  } while (token !== undefined);
}

/**
 * Implements `listFolder` for a store that lists in order. The page is reversed, so that a caller that relies on the order fails in tests.
 */
export async function listFolderByKeys(
  store: Pick<ObjectStore, "list">,
  folder: string,
  token?: string,
  options?: StoreCallOptions,
): Promise<FolderPage> {
  assertFolder(folder);
  const { objects, next } = await store.list(folder, token, options);
  return { objects: objects.toReversed(), token: next };
}

/** Like `ObjectStore.delete`, but also rejects with the error of the first object that the store did not delete. */
export async function deleteAll(store: ObjectStore, keys: readonly string[], options?: StoreCallOptions): Promise<void> {
  const [kept] = await store.delete(keys, options);
  if (kept !== undefined) throw kept.trouble;
}
