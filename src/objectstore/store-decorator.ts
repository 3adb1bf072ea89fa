/**
 * The base class of wrappers around an object store. It forwards every member to the wrapped store. `EveryMember` makes the optional
 * members required too, so that the compiler reports a new member that is not forwarded.
 */
import type { Trouble } from "../base/trouble.ts";
import type {
  FolderPage,
  GetOptions,
  KeptObject,
  ListOptions,
  ListPage,
  ObjectInfo,
  ObjectStore,
  ObjectTail,
  PutResult,
  StoreCallOptions,
  TailOptions,
} from "./object-store.ts";
import type { StoreOperation } from "./store-usage.ts";

type EveryMember = { readonly [Name in keyof Required<ObjectStore>]: ObjectStore[Name] };

/** One request, as a decorator sees it. */
export interface StoreCall {
  /** The name of the store's method. `listFolder` counts as "list". */
  readonly operation: StoreOperation;
  /** The key, the prefix of a listing, or the first key of a deletion. */
  readonly key: string;
  /** The number of bytes that are sent or requested, or 0 if it is not known. */
  readonly bytes: number;
  readonly options: StoreCallOptions | undefined;
}

/** Forwards the call to the wrapped store. The options in `changed` override those of the caller. */
export type SendCall<Answer> = (changed?: StoreCallOptions) => Promise<Answer>;

export abstract class StoreDecorator implements EveryMember {
  protected readonly inner: ObjectStore;

  constructor(inner: ObjectStore) {
    this.inner = inner;
  }

  get description(): string {
    return this.inner.description;
  }

  get clockSkewMs(): number | undefined {
    return this.inner.clockSkewMs;
  }

  get lacksBucketKey(): boolean {
    return this.inner.lacksBucketKey === true;
  }

  get deletesSingly(): boolean {
    return this.inner.deletesSingly === true;
  }

  get limitsKeyWrites(): boolean {
    return this.inner.limitsKeyWrites === true;
  }

  get isVersioned(): boolean {
    return this.inner.isVersioned === true;
  }

  get credentialSource(): string | undefined {
    return this.inner.credentialSource;
  }

  get serverUrl(): string | undefined {
    return this.inner.serverUrl;
  }

  get outage(): Trouble | undefined {
    return this.inner.outage;
  }

  keepWarm(): () => void {
    return this.inner.keepWarm?.() ?? (() => {});
  }

  close(): Promise<void> {
    return this.inner.close();
  }

  createOnce(key: string, bytes: Uint8Array, options?: StoreCallOptions): Promise<PutResult> {
    return this.#call("createOnce", key, bytes.length, options, (sent) => this.inner.createOnce(key, bytes, sent));
  }

  put(key: string, bytes: Uint8Array, options?: StoreCallOptions): Promise<void> {
    return this.#call("put", key, bytes.length, options, (sent) => this.inner.put(key, bytes, sent));
  }

  get(key: string, range?: { start: number; end: number }, options?: GetOptions): Promise<Uint8Array | undefined> {
    return this.#call("get", key, range ? range.end - range.start : 0, options, (sent) => this.inner.get(key, range, sent));
  }

  getTail(key: string, lengthBytes: number, options?: TailOptions): Promise<ObjectTail | undefined> {
    return this.#call("getTail", key, lengthBytes, options, (sent) => this.inner.getTail(key, lengthBytes, sent));
  }

  head(key: string, options?: StoreCallOptions): Promise<ObjectInfo | undefined> {
    return this.#call("head", key, 0, options, (sent) => this.inner.head(key, sent));
  }

  list(prefix: string, after?: string, options?: ListOptions): Promise<ListPage> {
    return this.#call("list", prefix, 0, options, (sent) => this.inner.list(prefix, after, sent));
  }

  listFolder(folder: string, token?: string, options?: StoreCallOptions): Promise<FolderPage> {
    return this.#call("list", folder, 0, options, (sent) => this.inner.listFolder(folder, token, sent));
  }

  delete(keys: readonly string[], options?: StoreCallOptions): Promise<readonly KeptObject[]> {
    return this.#call("delete", keys[0] ?? "", 0, options, (sent) => this.inner.delete(keys, sent));
  }

  /**
   * The hook that a wrapper overrides to intercept all requests. `send` forwards the request to the wrapped store. A request bypasses this
   * hook if the wrapper overrides its method, such as `get`, and calls the wrapped store directly.
   */
  protected pass<Answer>(_call: StoreCall, send: SendCall<Answer>): Promise<Answer> {
    return send();
  }

  #call<Answer>(
    operation: StoreOperation,
    key: string,
    bytes: number,
    options: StoreCall["options"],
    send: SendCall<Answer>,
  ): Promise<Answer> {
    return this.pass({ operation, key, bytes, options }, (changed) => send(changed === undefined ? options : { ...options, ...changed }));
  }
}
