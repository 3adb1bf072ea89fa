/**
 * The interface of an object store. It is implemented for the clouds, a directory and memory. Decorators add retries, metrics and faults.
 *
 * Keys are relative to the configured prefix. They are ASCII, have parts separated by `/`, and have no empty part. No key is another key's
 * folder, because some S3 servers reject that.
 *
 * Outcomes that callers expect are returned as values. Every other outcome is a Trouble, such as "store-unavailable" (retryable) or
 * "store-access-denied" (see `troubles.ts`). An unreadable object is never reported as absent. Only a definite 404 gives `undefined`.
 */

import type { Trouble } from "../base/trouble.ts";
import type { Progress } from "../base/waits/progress.ts";
import type { Priority } from "../flow/network/bandwidth.ts";
import { assertFolder } from "./keys.ts";

/**
 * Saving one GET is worth downloading this many bytes that nobody needs. At the 4 CPU s/GB of a cold read, they take 130 µs, which is in
 * the order of a request's own CPU time.
 */
export const GET_WORTH_BYTES = 32 * 1024;

export interface PutResult {
  /**
   * The result of a create-if-absent PUT. "created" means that this call's bytes are stored. "exists" means that the key already has an
   * object, which may be the caller's own from an earlier attempt. If the outcome is unknown, `createOnce` rejects instead.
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
  /** The key to pass as `after` to get the next page, or undefined on the last page. */
  readonly next: string | undefined;
  /** True if the store returned the keys out of order and they were sorted here. That is possible only if the page is the whole listing. */
  readonly wasUnordered?: boolean;
}

export interface FolderPage {
  /** The objects of this page, in any order. A page may be empty although more pages follow. */
  readonly objects: readonly ObjectInfo[];
  /** The opaque token to pass to the next `listFolder` call for the same folder, or undefined on the last page. */
  readonly token: string | undefined;
}

/** An object that a delete request failed to delete, with the reason. */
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
  /**
   * The request's priority when requests compete for a saturated network. The default is the priority that the store client was opened with
   * (`open-store.ts`).
   */
  readonly priority?: Priority;
  /**
   * Tracks whether the request's bytes are still being transferred. A caller that needs to know passes a tracker from `Bandwidth.watch`.
   */
  readonly progress?: Progress | undefined;
  /** If this is true, a failed request is not retried, because the caller retries by its own rules. */
  readonly isSingleAttempt?: boolean;
  /**
   * Some stores allow only one write a second to a key, and reject further ones with HTTP 429. By default, `createOnce` then checks whether
   * the object exists, and returns "exists" if so. With this option, it sends the request again after about a second instead. Weir sets it
   * when it tests a store's conditional PUT, where the store itself must reject the write.
   */
  readonly waitsForKey?: boolean;
  /**
   * Whether the request is latency-critical, because a producer's acknowledgement or the metadata log waits for it. Such a request is sent
   * from the event loop, as are the requests of a WAL replica. So it does not queue behind the large transfers on the worker thread.
   */
  readonly isAwaited?: boolean;
  /**
   * If this is true, a write carries a wrong checksum, so that `weir doctor` can test whether the store rejects it. Stores without a server
   * ignore it.
   */
  readonly hasWrongChecksum?: boolean;
}

export interface GetOptions extends StoreCallOptions {
  /**
   * A buffer with the length of the requested byte range. The store may read into it and return it, or return a buffer of its own. Nothing
   * is written to it once the call has resolved or rejected.
   */
  readonly into?: Uint8Array;
}

export interface TailOptions extends StoreCallOptions {
  /** The expected size of the object. It saves a request if the store does not support `Range: bytes=-N`. The result has the real size. */
  readonly objectBytes?: number | undefined;
}

export interface ListOptions extends StoreCallOptions {
  /** The preferred number of keys in a page. A store may ignore it. */
  readonly pageLength?: number;
}

export interface ObjectTail {
  readonly bytes: Uint8Array;
  /** The size of the whole object. */
  readonly sizeBytes: number;
}

export interface ObjectStore {
  /** Names the store in logs, for example as "s3://bucket/prefix (endpoint)" or "file:DIR". It contains no credentials. */
  readonly description: string;

  /**
   * Creates the object if no object has the key (PUT with `If-None-Match: *`), and otherwise returns "exists". A request whose outcome is
   * unknown is not retried. The call rejects with the retryable Trouble "store-outcome-unknown", and callers read the key to find out
   * whether it was written.
   *
   * The runtime may repeat the request once (`http/send-request.ts`). So "exists" may refer to this call's own object, and a rejection
   * never proves that the key is free. A caller that must know whose object it is compares the bytes.
   *
   * Once this method or `put` has resolved or rejected, nothing reads `bytes`. The caller may then reuse that memory.
   */
  createOnce(key: string, bytes: Uint8Array, options?: StoreCallOptions): Promise<PutResult>;

  /**
   * Writes an object unconditionally, and replaces any existing one. Use it only if every writer writes the same content to the key, or if
   * the stored value only increases. An example is `meta/floor`, which has the number of the oldest retained entry of the metadata log.
   */
  put(key: string, bytes: Uint8Array, options?: StoreCallOptions): Promise<void>;

  /** Reads the whole object, or its bytes [start, end). Returns undefined if the object does not exist. Rejects if it is too short. */
  get(key: string, range?: { start: number; end: number }, options?: GetOptions): Promise<Uint8Array | undefined>;

  /** The last `lengthBytes` bytes (fewer when the object is shorter) and the object's size. */
  getTail(key: string, lengthBytes: number, options?: TailOptions): Promise<ObjectTail | undefined>;

  head(key: string, options?: StoreCallOptions): Promise<ObjectInfo | undefined>;

  /**
   * Lists one page of the keys that begin with `prefix` and come after the key `after`, in byte order. A page has at most 1,000 keys. S3
   * Express directory buckets do not support this.
   */
  list(prefix: string, after?: string, options?: ListOptions): Promise<ListPage>;

  /**
   * Lists one page of the keys below `folder`, which ends with "/". The keys come in any order, at most 1,000 a page. Unlike `list`, this
   * also works on S3 directory buckets, so a WAL's objects are always listed with it. The caller may delete keys between two pages.
   * `listWholeFolder` yields all pages.
   */
  listFolder(folder: string, token?: string, options?: StoreCallOptions): Promise<FolderPage>;

  /**
   * Deletes objects, and resolves with those that could not be deleted, each with its reason. All others are certainly deleted, and a
   * missing object counts as deleted. Rejects if the store gave no result for the individual keys. Then any of the objects may have been
   * deleted. `deleteAll` is the variant that rejects for any failure.
   */
  delete(keys: readonly string[], options?: StoreCallOptions): Promise<readonly KeptObject[]>;

  /**
   * The server's wall clock (the Date header of the newest response) minus ours, in ms. It is undefined if the store has no clock of its
   * own.
   */
  readonly clockSkewMs: number | undefined;

  /** Whether the store rejected the latest bulk deletion, so that each key was deleted by its own request. */
  readonly deletesSingly?: boolean;

  /** Whether the response to the latest write showed encryption with an AWS KMS key, but without an S3 Bucket Key. */
  readonly lacksBucketKey?: boolean;

  /** Whether the store allows only one write a second to a key. A slow write must then not be duplicated (hedged). */
  readonly limitsKeyWrites?: boolean;

  /**
   * Whether the bucket has versioning, as shown by a version id in the response to the latest write. Some stores ignore the condition of a
   * create-if-absent PUT while versioning is on.
   */
  readonly isVersioned?: boolean;

  /** Names the source of the credentials and their identity, without secrets. It is undefined until the store has credentials. */
  readonly credentialSource?: string | undefined;

  /** Scheme, host and port of the server that answered last. Undefined before its first response, and for a store without a server. */
  readonly serverUrl?: string | undefined;

  /** The reason why the whole store is unavailable, if `store-watch.ts` monitors it. It is undefined while the store responds. */
  readonly outage?: Trouble | undefined;

  /**
   * Keeps an idle store client ready, so that its next request is not slower: it renews its session credentials and keeps a connection
   * open. That lasts until the returned function is called. The method is absent if idle time does not slow the next request.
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

/** Yields every non-empty page of a folder's listing. `options` apply to the request for each page. */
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
 * Implements `listFolder`, which promises no order, on top of the ordered `list`. Each page is reversed on purpose, so that a caller that
 * wrongly relies on the order fails in tests.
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
