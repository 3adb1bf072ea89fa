/**
 * The base class of the stores for S3 and the other clouds. It handles HTTP 429, verifies reads, checks listings, and deletes keys one by
 * one. A subclass sends the requests. Failed calls are not retried here, because only `retrying-store.ts` knows which may be repeated.
 */
import { assert } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import { forEachAtOnce } from "../../base/collections/lists.ts";
import { Trouble } from "../../base/trouble.ts";
import { assertFolder, assertKey, assertListPrefix, compareKeys } from "../keys.ts";
import type * as Store from "../object-store.ts";
import type { Checksum } from "./checksums.ts";
import { KeepWarm } from "./keep-warm.ts";
import { StoreCalls, type StoreCallsOptions } from "./store-calls.ts";

/** One call of the store, which may take several requests. */
export interface ServerCall {
  /** The key of the object, without the store's configured prefix. */
  readonly key: string;
  readonly signal: AbortSignal;
}

export interface ObjectRead {
  /** The value of the Range header, and the maximum number of bytes that it requests. Both are undefined for the whole object. */
  readonly range: string | undefined;
  readonly lengthBytes: number | undefined;
  /** The caller's buffer that receives the bytes. See `GetOptions.into`. */
  readonly into?: Uint8Array | undefined;
}

export interface ReadResult {
  readonly bytes: Uint8Array;
  readonly contentRange: string | undefined;
  /** The object's checksum as the store has reported it. It is undefined for a range read, and if the response has none. */
  readonly checksum: string | undefined;
}

export type CallOptions = Store.StoreCallOptions | undefined;

const SINGLE_DELETES_AT_ONCE = 16;
/**
 * The pause before a request that got HTTP 429 is repeated. Some stores allow only one write a second to the same key, so the pause is a
 * little longer than a second.
 */
const KEY_PAUSE_MS = 1_100;

export abstract class ServerStore<Call extends ServerCall> implements Store.ObjectStore {
  readonly description: string;
  deletesSingly = false;
  protected readonly calls: StoreCalls;
  protected readonly clock: Clock;
  protected readonly warmth: KeepWarm;
  protected abstract readonly checksum: Checksum;

  /** Creates the store without sending a request. Throws an error with the code "store-bad-prefix" if the key prefix is invalid. */
  constructor(options: StoreCallsOptions, describe: (prefix: string) => string) {
    this.calls = new StoreCalls(options, describe);
    this.description = this.calls.description;
    this.clock = options.clock;
    this.warmth = new KeepWarm(options.clock, () => this.warmUp());
  }

  /** Runs one object store call (`act`) within the concurrency limit and the deadline. A failure is converted to a `Trouble` error. */
  protected abstract run<Result>(
    operation: string,
    key: string,
    options: CallOptions,
    act: (call: Call) => Promise<Result>,
  ): Promise<Result>;
  /** Returns whether the error of a request stands for an HTTP 429 response. */
  protected abstract isThrottled(error: unknown): boolean;
  protected abstract write(call: Call, bytes: Uint8Array, sum: string, isCreate: boolean): Promise<Store.PutResult>;
  /** `read`, `readTail` and `readInfo` return undefined only if the object is certainly missing. */
  protected abstract read(call: Call, read: ObjectRead): Promise<ReadResult | undefined>;
  protected abstract readTail(call: Call, lengthBytes: number, objectBytes: number): Promise<Store.ObjectTail | undefined>;
  protected abstract readInfo(call: Call): Promise<Store.ObjectInfo | undefined>;
  /** Reads one page of a listing, which may begin with the key `after`. The returned keys do not include the store's prefix. */
  protected abstract readPage(call: Call, after: string | undefined, token: string | undefined, length?: number): Promise<Store.FolderPage>;
  protected abstract warmUp(): Promise<unknown>;
  abstract delete(keys: readonly string[], options?: CallOptions): Promise<readonly Store.KeptObject[]>;

  get clockSkewMs(): number | undefined {
    return this.calls.clockSkewMs;
  }

  get serverUrl(): string | undefined {
    return this.calls.serverUrl;
  }

  async createOnce(key: string, bytes: Uint8Array, options?: CallOptions): Promise<Store.PutResult> {
    assertKey(key);
    const summing = this.calls.sum(bytes, this.checksum, options);
    const sum = typeof summing === "string" ? summing : await summing;
    return this.call("createOnce", key, options, async (call) => {
      try {
        return await this.write(call, bytes, sum, true);
      } catch (error) {
        if (!this.isThrottled(error) || options?.waitsForKey === true) throw error;
        // The create-if-absent PUT got HTTP 429. Some stores allow one write a second to a key, and return 429 before they check whether
        // the key exists. So the object's metadata is read to find out whether it exists.
        if ((await this.readInfo(call).catch(() => undefined)) === undefined) throw error;
        return { outcome: "exists" };
      }
    });
  }

  async put(key: string, bytes: Uint8Array, options?: CallOptions): Promise<void> {
    assertKey(key);
    const sum = await this.calls.sum(bytes, this.checksum, options);
    await this.call("put", key, options, (call) => this.write(call, bytes, sum, false));
  }

  async get(key: string, range?: { start: number; end: number }, options?: Store.GetOptions): Promise<Uint8Array | undefined> {
    assertKey(key);
    assert(range === undefined || (range.start >= 0 && range.start < range.end), `empty range of ${key}`);
    return this.call("get", key, options, async (call) => {
      const lengthBytes = range && range.end - range.start;
      const found = await this.read(call, { range: range && `bytes=${range.start}-${range.end - 1}`, lengthBytes, into: options?.into });
      if (found === undefined) return undefined;
      if (range === undefined) await this.calls.verifyChecksum(key, found.bytes, this.checksum, found.checksum);
      else {
        this.calls.verifyStart(key, range.start, found.contentRange);
        this.calls.verifyLength(key, range.end - range.start, found.bytes.length);
      }
      return found.bytes;
    });
  }

  async getTail(key: string, lengthBytes: number, options?: Store.TailOptions): Promise<Store.ObjectTail | undefined> {
    assertKey(key);
    assert(lengthBytes > 0, `empty tail of ${key}`);
    return this.call("getTail", key, options, (call) => this.readTail(call, lengthBytes, options?.objectBytes ?? 0));
  }

  async head(key: string, options?: CallOptions): Promise<Store.ObjectInfo | undefined> {
    assertKey(key);
    return this.call("head", key, options, (call) => this.readInfo(call));
  }

  async list(prefix: string, after?: string, options?: Store.ListOptions): Promise<Store.ListPage> {
    assertListPrefix(prefix);
    return this.call("list", prefix, options, (call) => this.listAfter(call, after, options?.pageLength));
  }

  async listFolder(folder: string, token?: string, options?: CallOptions): Promise<Store.FolderPage> {
    assertFolder(folder);
    return this.call("list", folder, options, async (call) => this.#checkToken(call, token, await this.readPage(call, undefined, token)));
  }

  keepWarm(): () => void {
    return this.warmth.hold();
  }

  async close(): Promise<void> {
    this.warmth.close();
    this.calls.bulk?.close();
  }

  /** Runs one store call, like `run`. With the option `waitsForKey`, a call that gets HTTP 429 is repeated once after a pause. */
  protected call<Result>(operation: string, key: string, options: CallOptions, act: (call: Call) => Promise<Result>): Promise<Result> {
    if (options?.waitsForKey !== true) return this.run(operation, key, options, act);
    return this.run(operation, key, options, (call) =>
      act(call).catch(async (error: unknown) => {
        if (!this.isThrottled(error)) throw error;
        await this.clock.sleep(KEY_PAUSE_MS, call.signal);
        return act(call);
      }),
    );
  }

  /**
   * Lists one page of the keys after `after`. The server may send an empty page although more keys follow, so only a missing continuation
   * token ends a listing.
   */
  protected async listAfter(call: Call, after: string | undefined, pageLength?: number): Promise<Store.ListPage> {
    for (let token: string | undefined; ;) {
      const page = await this.readPage(call, after, token, pageLength);
      const objects = page.objects.slice(after !== undefined && page.objects[0]?.key === after ? 1 : 0);
      // In a versioned bucket, a page of a listing may be empty because it covers only delete markers. The caller would have no last key to
      // continue from, so the next page is fetched here with the continuation token.
      if (objects.length === 0 && page.token !== undefined) {
        ({ token } = this.#checkToken(call, token, page));
        continue;
      }
      const next = page.token === undefined ? undefined : objects.at(-1)?.key;
      const misplaced = objects.findIndex(({ key }, index) => key <= (objects[index - 1]?.key ?? after ?? ""));
      if (misplaced < 0) return { objects, next };
      if (after === undefined && next === undefined) {
        return { objects: objects.sort((left, right) => compareKeys(left.key, right.key)), next, wasUnordered: true };
      }
      const detail = `${objects[misplaced]?.key} came after ${objects[misplaced - 1]?.key ?? after}`;
      throw this.calls.makeTrouble("store-unordered-listing", "list", call.key, detail);
    }
  }

  /** Deletes each key with its own request, several at a time. A failure affects only its key, so earlier deletions still count. */
  protected async deleteEach(
    keys: readonly string[],
    options: CallOptions,
    deleteOne: (key: string, options: Store.StoreCallOptions) => Promise<void>,
  ): Promise<readonly Store.KeptObject[]> {
    const endMs = this.clock.monotonicMs() + this.calls.getDeadlineMs(options);
    const kept: Store.KeptObject[] = [];
    await forEachAtOnce(keys, SINGLE_DELETES_AT_ONCE, async (key) => {
      const leftMs = endMs - this.clock.monotonicMs();
      try {
        if (leftMs <= 0) throw this.calls.makeTrouble("store-timeout", "delete", key, "the keys before it took all the time");
        await deleteOne(key, { ...options, deadlineMs: leftMs });
      } catch (error) {
        if (!(error instanceof Trouble)) throw error;
        kept.push({ key, trouble: error });
      }
    });
    return kept;
  }

  #checkToken(call: Call, sent: string | undefined, page: Store.FolderPage): Store.FolderPage {
    if (page.token === undefined || (page.token !== "" && page.token !== sent)) return page;
    throw this.calls.makeTrouble("store-refused", "list", call.key, "a truncated listing came without a new continuation token");
  }
}
