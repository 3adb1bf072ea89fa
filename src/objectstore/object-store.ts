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
  /** The request's priority on a saturated network. The default is the store's priority (`open-store.ts`). */
  readonly priority?: Priority;
  /** Tracks whether the request's bytes are still being transferred. A caller that wants to know gets it from `Bandwidth.watch`. */
  readonly progress?: Progress | undefined;
  /** If this is true, a failed request is not retried, because the caller retries by its own rules. */
  readonly isSingleAttempt?: boolean;
  /**
   * If this is true, the request is sent again one second after HTTP 429. By default, a throttled create instead reads its key, and returns
   * "exists" if it finds the object. The probes of conditional writes set this option, because that read would not show whether the store
   * honours the condition.
   */
  readonly waitsForKey?: boolean;
  /**
   * Whether a producer's acknowledgement or the metadata log waits for the request. Such a request is sent from the event loop, like those
   * of a WAL replica, so that it does not wait for the job thread.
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
   * A buffer of the range's length that the store may read into, and then returns. Nothing is written to it once the call has settled. An
   * implementation may return its own buffer instead.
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

  /**
   * Writes an object unconditionally. Use it only if every writer writes the same content to the key, or if the stored value only increases
   * (`meta/floor`).
   */
  put(key: string, bytes: Uint8Array, options?: StoreCallOptions): Promise<void>;

  /** Reads the whole object, or its bytes [start, end). Returns undefined if the object does not exist. Rejects if it is too short. */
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
   * Deletes objects, and resolves with those that could not be deleted, each with its reason. All others are certainly gone. A missing
   * object counts as deleted. Rejects if the store gave no result for the individual keys, and then any of them may be gone. See
   * `deleteAll`.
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

  /** Whether the store allows only one write a second to a key. A write must then not be hedged. */
  readonly limitsKeyWrites?: boolean;

  /** Whether the response to the latest write had a version id. Some stores ignore the condition of a create while versioning is on. */
  readonly isVersioned?: boolean;

  /** Names the source of the credentials and their identity, without secrets. It is undefined until the store has credentials. */
  readonly credentialSource?: string | undefined;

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
