/**
 * Objects at a server whose API a `Dialect` describes, through the runtime's `fetch`.
 *
 * - Every write carries a checksum. Where an answer names the object's checksum, it is verified here.
 * - A status of 200 proves nothing by itself, because a proxy may have sent it.
 * - Objects are deleted one by one, unless the dialect can delete many. One that is missing counts as deleted.
 *
 * Neighbours: `exchange.ts` sends and classifies, and `store-calls.ts` has the limits and deadlines.
 */
import { assert } from "../../base/assert.ts";
import { Trouble } from "../../base/trouble.ts";
import { assertFolder, assertKey, assertListPrefix, MAX_LIST_PAGE } from "../keys.ts";
import type {
  FolderPage,
  GetOptions,
  KeptObject,
  ListPage,
  ObjectInfo,
  ObjectStore,
  ObjectTail,
  PutResult,
  StoreCallOptions,
  TailOptions,
} from "../object-store.ts";
import type { Dialect, HttpOperation } from "./dialect.ts";
import { Exchange, type ExchangeParts, type Payload, type Reply } from "./exchange.ts";
import { KeepWarm } from "./keep-warm.ts";
import { listByToken, listFromKey } from "./listings.ts";
import { type Expiring, RenewedCredentials } from "./renewed-credentials.ts";
import type { HttpRequest } from "./send-request.ts";
import { findObjectSize, StoreCalls, type StoreCallsOptions } from "./store-calls.ts";

/** The `BodyParts` of `StorePlace.open` fit, with the prefix added. */
export interface HttpStoreOptions extends StoreCallsOptions {
  /** As in `SendOptions`. */
  readonly ca?: string | undefined;
}

/** One call of the store. */
interface Call {
  readonly key: string;
  /** With the store's prefix. */
  readonly wholeKey: string;
  readonly signal: AbortSignal;
  send(operation: HttpOperation, request: HttpRequest, payload?: Payload): Promise<Reply>;
  toTrouble(reply: Reply): Error;
}

export class HttpStore<Held extends Expiring> implements ObjectStore {
  readonly description: string;
  readonly limitsKeyWrites: boolean;
  readonly #parts: ExchangeParts<Held>;
  readonly #dialect: Dialect<Held>;
  readonly #calls: StoreCalls;
  #deletesSingly = false;
  readonly #warmth: KeepWarm;

  /** It makes no request. Throws the Trouble "store-bad-prefix". */
  constructor(dialect: Dialect<Held>, options: HttpStoreOptions) {
    const { clock, ca } = options;
    const calls = new StoreCalls({ ...options, remedies: dialect.remedies }, (prefix) => dialect.describe(prefix));
    const getSkewMs = () => calls.clockSkewMs ?? 0;
    const credentials = new RenewedCredentials(async () => dialect.askCredentials(), clock, getSkewMs);
    this.#parts = { dialect, calls, credentials, clock, ca };
    this.#dialect = dialect;
    this.#calls = calls;
    this.#warmth = new KeepWarm(clock, () => credentials.provide());
    this.description = calls.description;
    this.limitsKeyWrites = dialect.limitsKeyWrites === true;
  }

  get clockSkewMs(): number | undefined {
    return this.#calls.clockSkewMs;
  }

  get deletesSingly(): boolean {
    return this.#deletesSingly;
  }

  get serverUrl(): string | undefined {
    return this.#calls.serverUrl;
  }

  createOnce(key: string, bytes: Uint8Array, options?: StoreCallOptions): Promise<PutResult> {
    return this.#write("createOnce", key, bytes, options);
  }

  async put(key: string, bytes: Uint8Array, options?: StoreCallOptions): Promise<void> {
    await this.#write("put", key, bytes, options);
  }

  async get(key: string, range?: { start: number; end: number }, options?: GetOptions): Promise<Uint8Array | undefined> {
    assertKey(key);
    assert(range === undefined || (range.start >= 0 && range.start < range.end), `empty range of ${key}`);
    return this.#call("get", key, options, async (call) => {
      const read = { lengthBytes: range && range.end - range.start, into: options?.into };
      const reply = await this.#sendGet(call, range && `bytes=${range.start}-${range.end - 1}`, read);
      if (await this.#isMissing(call, reply)) return undefined;
      const bytes = await this.#readObject(call, reply, options?.into);
      if (range === undefined) await this.#calls.verifyChecksum(key, bytes, this.#dialect.checksum, this.#dialect.findChecksum(reply));
      else {
        this.#calls.verifyStart(key, range.start, getContentRange(reply));
        this.#calls.verifyLength(key, range.end - range.start, bytes.length);
      }
      return bytes;
    });
  }

  async getTail(key: string, lengthBytes: number, options?: TailOptions): Promise<ObjectTail | undefined> {
    assertKey(key);
    assert(lengthBytes > 0, `empty tail of ${key}`);
    const toRange = (sizeBytes: number) => `bytes=${Math.max(0, sizeBytes - lengthBytes)}-${sizeBytes - 1}`;
    const expectedBytes = options?.objectBytes ?? 0;
    const guess = this.#dialect.hasSuffixRanges ? `bytes=-${lengthBytes}` : expectedBytes > 0 ? toRange(expectedBytes) : undefined;
    return this.#call("getTail", key, options, async (call) => {
      const guessed = guess === undefined ? "other-bytes" : await this.#tryTail(call, guess, lengthBytes);
      if (guessed !== "other-bytes") return guessed;
      const info = await this.#head(call);
      if (info === undefined) return undefined;
      if (info.sizeBytes === 0) return { bytes: new Uint8Array(0), sizeBytes: 0 };
      const tail = await this.#tryTail(call, toRange(info.sizeBytes), lengthBytes);
      if (tail !== "other-bytes") return tail;
      throw this.#calls.makeTrouble("store-unavailable", "getTail", key, `the answer is not the end of its ${info.sizeBytes} bytes`);
    });
  }

  async head(key: string, options?: StoreCallOptions): Promise<ObjectInfo | undefined> {
    assertKey(key);
    return this.#call("head", key, options, (call) => this.#head(call));
  }

  async list(prefix: string, after?: string, options?: StoreCallOptions): Promise<ListPage> {
    assertListPrefix(prefix);
    return this.#call("list", prefix, options, (call) => this.#list(call, after));
  }

  async listFolder(folder: string, token?: string, options?: StoreCallOptions): Promise<FolderPage> {
    assertFolder(folder);
    return this.#call("list", folder, options, (call) =>
      listByToken(this.#calls, folder, token, () => this.#readPage(call, undefined, token)),
    );
  }

  async delete(keys: readonly string[], options?: StoreCallOptions): Promise<readonly KeptObject[]> {
    for (const key of keys) assertKey(key);
    const rest = this.#dialect.toDeleteMany === undefined ? keys : await this.#deleteInBulk(keys, options);
    const kept = await this.#calls.deleteEach(rest, options, async (key, left) =>
      this.#call("delete", key, await this.#awaitDeletion(left), async (call) => {
        const reply = await call.send("delete", this.#dialect.toDelete(call.wholeKey));
        if (!this.#isSuccess(reply) && !(await this.#isMissing(call, reply))) throw call.toTrouble(reply);
      }),
    );
    // As after a failed request for many keys, the caller may then try all of them again.
    if (kept.length > 0 && kept.length === keys.length && (keys.length === 1 || kept.every(({ trouble }) => trouble.retryable)))
      throw kept[0]!.trouble;
    return kept;
  }

  keepWarm(): () => void {
    return this.#warmth.hold();
  }

  async close(): Promise<void> {
    this.#warmth.close();
    this.#calls.bulk?.close();
  }

  async #write(operation: "createOnce" | "put", key: string, bytes: Uint8Array, options?: StoreCallOptions): Promise<PutResult> {
    assertKey(key);
    const isCreate = operation === "createOnce";
    const checksum = await this.#calls.sum(bytes, this.#dialect.checksum, options);
    return this.#call(operation, key, options, async (call) => {
      const request = withHeader(this.#dialect.toWrite(call.wholeKey, checksum, isCreate), "content-length", String(bytes.length));
      const reply = await call.send(operation, request, { content: bytes });
      if (isCreate && reply.verdict?.meaning === "exists") return { outcome: "exists" };
      // Some stores allow one write a second to a key, and say so before they look at the condition.
      const isThrottled = isCreate && reply.status === 429 && options?.waitsForKey !== true;
      if (isThrottled && (await this.#head(call).catch(() => undefined)) !== undefined) return { outcome: "exists" };
      if (!this.#isSuccess(reply)) throw call.toTrouble(reply);
      const stored = this.#dialect.findChecksum(reply) ?? checksum;
      if (stored === checksum) return { outcome: "created" };
      // The key is taken now, so the caller of a create must read it and may not just try again.
      const detail = `${this.#dialect.checksum.name} is ${checksum}, the store has stored ${stored}`;
      throw this.#calls.makeTrouble(isCreate ? "store-outcome-unknown" : "store-checksum-mismatch", operation, key, detail);
    });
  }

  /** Returns the keys that the store has not named as deleted. A request for each of them then finds the reason. */
  async #deleteInBulk(keys: readonly string[], options: StoreCallOptions | undefined): Promise<readonly string[]> {
    const { keyPrefix } = this.#calls;
    const deleted = new Set<string>();
    for (let start = 0; start + 1 < keys.length; start += MAX_LIST_PAGE) {
      const bulk = this.#dialect.toDeleteMany!(keys.slice(start, start + MAX_LIST_PAGE).map((key) => keyPrefix + key));
      const left = await this.#awaitDeletion({ ...options, deadlineMs: this.#calls.getDeadlineMs(options) });
      await this.#call("delete", keys[start]!, left, async (call) => {
        const reply = await call.send("delete", withHeader(bulk.request, "content-length", String(bulk.content.length)), {
          content: bulk.content,
        });
        const trouble = this.#isSuccess(reply) ? undefined : call.toTrouble(reply);
        this.#deletesSingly = trouble instanceof Trouble && trouble.code === "store-refused";
        if (trouble === undefined) for (const key of bulk.listDeleted(reply)) deleted.add(key);
        else if (!this.#deletesSingly) throw trouble;
      });
    }
    return keys.filter((key) => !deleted.has(keyPrefix + key));
  }

  /** It holds no place among the concurrent requests meanwhile. Returns `options` with the time that is left. */
  async #awaitDeletion(options: StoreCallOptions): Promise<StoreCallOptions> {
    const { signal, deadlineMs = 0 } = options;
    const waitMs = Math.min(this.#dialect.delayDeletion?.() ?? 0, deadlineMs);
    if (waitMs <= 0) return options;
    await this.#parts.clock.sleep(waitMs, signal);
    return { ...options, deadlineMs: Math.max(1, deadlineMs - waitMs) };
  }

  #sendGet(call: Call, range: string | undefined, read: NonNullable<Payload["read"]>): Promise<Reply> {
    const request = this.#dialect.toGet(call.wholeKey);
    return call.send("get", range === undefined ? request : withHeader(request, "range", range), { read });
  }

  #readObject(call: Call, reply: Reply, into?: Uint8Array): Promise<Uint8Array> {
    if (this.#isSuccess(reply)) return this.#calls.readBody(call.key, reply.body, into, call.signal);
    reply.body?.cancel().catch(() => undefined);
    throw call.toTrouble(reply);
  }

  /** "other-bytes": `range` is not the object's tail, or the object is empty. */
  async #tryTail(call: Call, range: string, lengthBytes: number): Promise<ObjectTail | undefined | "other-bytes"> {
    const reply = await this.#sendGet(call, range, { lengthBytes });
    if (reply.status === 416) return "other-bytes";
    if (await this.#isMissing(call, reply)) return undefined;
    const bytes = await this.#readObject(call, reply);
    const contentRange = getContentRange(reply);
    const sizeBytes = findObjectSize(contentRange, bytes.length);
    const isEnd = contentRange === undefined || contentRange.endsWith(` ${sizeBytes - bytes.length}-${sizeBytes - 1}/${sizeBytes}`);
    return isEnd && bytes.length >= Math.min(lengthBytes, sizeBytes) ? { bytes: bytes.subarray(-lengthBytes), sizeBytes } : "other-bytes";
  }

  async #head(call: Call): Promise<ObjectInfo | undefined> {
    const reply = await call.send("head", this.#dialect.toHead(call.wholeKey));
    if (await this.#isMissing(call, reply)) return undefined;
    const info = reply.verdict === undefined ? this.#dialect.parseHead(reply) : undefined;
    if (info === undefined) throw call.toTrouble(reply);
    return { ...info, key: call.key };
  }

  #list(call: Call, after: string | undefined): Promise<ListPage> {
    return listFromKey(this.#calls, call.key, after, (token) => this.#readPage(call, after, token));
  }

  async #readPage(call: Call, from: string | undefined, token: string | undefined): Promise<FolderPage> {
    const { keyPrefix } = this.#calls;
    const reply = await call.send("list", this.#dialect.toList(call.wholeKey, from === undefined ? undefined : keyPrefix + from, token));
    const page = reply.verdict === undefined ? this.#dialect.parseListing(reply) : undefined;
    if (page === undefined) throw call.toTrouble(reply);
    const stray = page.objects.find(({ key }) => !key.startsWith(call.wholeKey));
    if (stray !== undefined) throw this.#calls.makeTrouble("store-refused", "list", call.key, `${stray.key} does not have this prefix`);
    return { objects: page.objects.map((object) => ({ ...object, key: object.key.slice(keyPrefix.length) })), token: page.token };
  }

  #isSuccess(reply: Reply): boolean {
    return reply.verdict === undefined && this.#dialect.isFromStore(reply);
  }

  /** Rejects if the bucket is missing, or if the object is there after all. */
  async #isMissing(call: Call, reply: Reply): Promise<boolean> {
    if (reply.verdict?.meaning !== "perhaps-missing") return reply.verdict?.meaning === "missing";
    if (!(await this.#list(call, undefined)).objects.some(({ key }) => key === call.key)) return true;
    throw this.#calls.makeTrouble("store-unavailable", reply.operation, call.key, `HTTP ${reply.status}, but the object is listed`);
  }

  #call<Answer>(
    operation: string,
    key: string,
    options: StoreCallOptions | undefined,
    act: (call: Call) => Promise<Answer>,
  ): Promise<Answer> {
    const exchange = new Exchange(this.#parts, operation, key);
    const begin = (signal: AbortSignal) =>
      act({
        key,
        wholeKey: this.#calls.keyPrefix + key,
        signal,
        send: async (asked, request, payload) => {
          const reply = await exchange.send(asked, request, signal, payload);
          if (reply.status !== 429 || options?.waitsForKey !== true) return reply;
          await this.#calls.awaitKey(signal);
          return exchange.send(asked, request, signal, payload);
        },
        toTrouble: (reply) => exchange.toTrouble(reply),
      });
    return this.#calls.run(operation, key, options, begin, exchange.classify);
  }
}

function withHeader(request: HttpRequest, name: string, value: string): HttpRequest {
  return { ...request, headers: { ...request.headers, [name]: value } };
}

function getContentRange({ headers }: Reply): string | undefined {
  return headers.get("content-range") ?? undefined;
}
