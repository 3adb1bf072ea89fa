/**
 * An object store client on `fetch`, for Google Cloud Storage, Azure Blob Storage and Alibaba OSS. A `Dialect` describes each API.
 *
 * - Every write carries a checksum. Where a response names the object's checksum, it is verified here.
 * - A status of 200 proves nothing by itself, because a proxy may have sent it.
 * - Objects are deleted one by one, unless the dialect can delete many. One that is missing counts as deleted.
 *
 * Neighbours: `exchange.ts` sends and classifies, and `store-calls.ts` has the limits and deadlines.
 */
import { Trouble } from "../../base/trouble.ts";
import { assertKey, MAX_LIST_PAGE } from "../keys.ts";
import type { FolderPage, KeptObject, ObjectInfo, ObjectTail, PutResult, StoreCallOptions } from "../object-store.ts";
import type { Checksum } from "./checksums.ts";
import type { Dialect, HttpOperation } from "./dialect.ts";
import { Exchange, type ExchangeParts, type Payload, type Reply } from "./exchange.ts";
import { type Expiring, RenewedCredentials } from "./renewed-credentials.ts";
import type { HttpRequest } from "./send-request.ts";
import { type CallOptions, type ObjectRead, type ReadResult, type ServerCall, ServerStore } from "./server-store.ts";
import { findObjectSize, type StoreCallsOptions } from "./store-calls.ts";

/**
 * The options of an object store client for GCS, Azure or OSS. The general dependencies of a store (`BodyParts`) can be passed as these
 * options. Only the key prefix must be added.
 */
export interface HttpStoreOptions extends StoreCallsOptions {
  /** The trusted certificate authorities as PEM, or undefined for those that the runtime trusts. */
  readonly ca?: string | undefined;
}

interface Call extends ServerCall {
  /** The key, including the store's prefix. */
  readonly wholeKey: string;
  /** Sends one HTTP request. Rejects with a `Throttled` error if the response has status 429. */
  send(operation: HttpOperation, request: HttpRequest, payload?: Payload): Promise<Reply>;
  toTrouble(reply: Reply): Error;
}

/** Thrown for an HTTP 429 response. Its `cause` is the Trouble that describes the response. */
class Throttled extends Error {}

export class HttpStore<Held extends Expiring> extends ServerStore<Call> {
  readonly limitsKeyWrites: boolean;
  protected readonly checksum: Checksum;
  readonly #parts: ExchangeParts<Held>;
  readonly #dialect: Dialect<Held>;

  constructor(dialect: Dialect<Held>, options: HttpStoreOptions) {
    super({ ...options, remedies: dialect.remedies }, (prefix) => dialect.describe(prefix));
    const { clock, ca } = options;
    const getSkewMs = () => this.clockSkewMs ?? 0;
    const source = {
      id: `${this.description.split(":")[0]} ${dialect.describeSource()}`,
      describe: () => dialect.describeSource(),
      ask: async () => dialect.askCredentials(),
    };
    const credentials = new RenewedCredentials(source, clock, { getSkewMs, watch: options.credentialWatch });
    this.#parts = { dialect, calls: this.calls, credentials, clock, ca };
    this.#dialect = dialect;
    this.checksum = dialect.checksum;
    this.limitsKeyWrites = dialect.limitsKeyWrites === true;
  }

  get credentialSource(): string | undefined {
    return this.#parts.credentials.description;
  }

  async delete(keys: readonly string[], options?: StoreCallOptions): Promise<readonly KeptObject[]> {
    for (const key of keys) assertKey(key);
    const rest = this.#dialect.toDeleteMany === undefined ? keys : await this.#deleteInBulk(keys, options);
    const kept = await this.deleteEach(rest, options, async (key, left) =>
      this.call("delete", key, await this.#awaitDeletion(left), async (call) => {
        const reply = await call.send("delete", this.#dialect.toDelete(call.wholeKey));
        if (!this.#isSuccess(reply) && !(await this.#isMissing(call, reply))) throw call.toTrouble(reply);
      }),
    );
    // If no key was deleted and all errors are retryable, the whole call throws, so that the caller retries all keys. A call for a single
    // key throws for any error.
    if (kept.length > 0 && kept.length === keys.length && (keys.length === 1 || kept.every(({ trouble }) => trouble.retryable)))
      throw kept[0]!.trouble;
    return kept;
  }

  protected warmUp(): Promise<unknown> {
    return this.#parts.credentials.provide();
  }

  protected isThrottled(error: unknown): boolean {
    return error instanceof Throttled;
  }

  protected async write(call: Call, bytes: Uint8Array, sum: string, isCreate: boolean): Promise<PutResult> {
    const operation = isCreate ? "createOnce" : "put";
    const request = withHeader(this.#dialect.toWrite(call.wholeKey, sum, isCreate), "content-length", String(bytes.length));
    const reply = await call.send(operation, request, { content: bytes });
    if (isCreate && reply.verdict?.meaning === "exists") return { outcome: "exists" };
    if (!this.#isSuccess(reply)) throw call.toTrouble(reply);
    const stored = this.#dialect.findChecksum(reply) ?? sum;
    if (stored === sum) return { outcome: "created" };
    // The store reports another checksum than was sent, so the object now exists with wrong bytes. A create-if-absent then reports an
    // unknown outcome. That makes its caller read the object instead of retrying.
    const detail = `${this.checksum.name} is ${sum}, the store has stored ${stored}`;
    throw this.calls.makeTrouble(isCreate ? "store-outcome-unknown" : "store-checksum-mismatch", operation, call.key, detail);
  }

  protected async read(call: Call, read: ObjectRead): Promise<ReadResult | undefined> {
    return this.#readObject(call, await this.#sendGet(call, read), read);
  }

  protected async readTail(call: Call, lengthBytes: number, objectBytes: number): Promise<ObjectTail | undefined> {
    const toRange = (sizeBytes: number) => `bytes=${Math.max(0, sizeBytes - lengthBytes)}-${sizeBytes - 1}`;
    const guess = this.#dialect.hasSuffixRanges ? `bytes=-${lengthBytes}` : objectBytes > 0 ? toRange(objectBytes) : undefined;
    const guessed = guess === undefined ? "other-bytes" : await this.#tryTail(call, guess, lengthBytes);
    if (guessed !== "other-bytes") return guessed;
    const info = await this.readInfo(call);
    if (info === undefined) return undefined;
    if (info.sizeBytes === 0) return { bytes: new Uint8Array(0), sizeBytes: 0 };
    const tail = await this.#tryTail(call, toRange(info.sizeBytes), lengthBytes);
    if (tail !== "other-bytes") return tail;
    throw this.calls.makeTrouble("store-unavailable", "getTail", call.key, `the response is not the end of its ${info.sizeBytes} bytes`);
  }

  /**
   * Deletes keys with bulk requests, and returns those that the store has not reported as deleted. The caller then deletes those one by
   * one, which reveals why each has failed.
   */
  async #deleteInBulk(keys: readonly string[], options: CallOptions): Promise<readonly string[]> {
    const { keyPrefix } = this.calls;
    const deleted = new Set<string>();
    for (let start = 0; start + 1 < keys.length; start += MAX_LIST_PAGE) {
      const bulk = this.#dialect.toDeleteMany!(keys.slice(start, start + MAX_LIST_PAGE).map((key) => keyPrefix + key));
      const left = await this.#awaitDeletion({ ...options, deadlineMs: this.calls.getDeadlineMs(options) });
      await this.call("delete", keys[start]!, left, async (call) => {
        const reply = await call.send("delete", withHeader(bulk.request, "content-length", String(bulk.content.length)), {
          content: bulk.content,
        });
        const trouble = this.#isSuccess(reply) ? undefined : call.toTrouble(reply);
        this.deletesSingly = trouble instanceof Trouble && trouble.code === "store-refused";
        if (trouble === undefined) for (const key of bulk.listDeleted(reply)) deleted.add(key);
        else if (!this.deletesSingly) throw trouble;
      });
    }
    return keys.filter((key) => !deleted.has(keyPrefix + key));
  }

  /** Waits for the deletion rate limiter, without holding a slot for concurrent requests. Returns `options` with the remaining deadline. */
  async #awaitDeletion(options: StoreCallOptions): Promise<StoreCallOptions> {
    const { signal, deadlineMs = 0 } = options;
    const waitMs = Math.min(this.#dialect.delayDeletion?.() ?? 0, deadlineMs);
    if (waitMs <= 0) return options;
    await this.clock.sleep(waitMs, signal);
    return { ...options, deadlineMs: Math.max(1, deadlineMs - waitMs) };
  }

  #sendGet(call: Call, read: ObjectRead): Promise<Reply> {
    const request = this.#dialect.toGet(call.wholeKey);
    return call.send("get", read.range === undefined ? request : withHeader(request, "range", read.range), { read });
  }

  async #readObject(call: Call, reply: Reply, { range, into }: ObjectRead): Promise<ReadResult | undefined> {
    if (await this.#isMissing(call, reply)) return undefined;
    if (!this.#isSuccess(reply)) {
      reply.body?.cancel().catch(() => undefined);
      throw call.toTrouble(reply);
    }
    const bytes = await this.calls.readBody(call.key, reply.body, into, call.signal);
    const checksum = range === undefined ? this.#dialect.findChecksum(reply) : undefined;
    return { bytes, checksum, contentRange: reply.headers.get("content-range") ?? undefined };
  }

  /**
   * Reads the byte range `range`, which should be the end of the object. Returns "other-bytes" if the response is not the object's end, or
   * if the object is empty.
   */
  async #tryTail(call: Call, range: string, lengthBytes: number): Promise<ObjectTail | undefined | "other-bytes"> {
    const reply = await this.#sendGet(call, { range, lengthBytes });
    if (reply.status === 416) return "other-bytes";
    const found = await this.#readObject(call, reply, { range, lengthBytes });
    if (found === undefined) return undefined;
    const { bytes, contentRange } = found;
    const sizeBytes = findObjectSize(contentRange, bytes.length);
    const isEnd = contentRange === undefined || contentRange.endsWith(` ${sizeBytes - bytes.length}-${sizeBytes - 1}/${sizeBytes}`);
    return isEnd && bytes.length >= Math.min(lengthBytes, sizeBytes) ? { bytes: bytes.subarray(-lengthBytes), sizeBytes } : "other-bytes";
  }

  protected async readInfo(call: Call): Promise<ObjectInfo | undefined> {
    const reply = await call.send("head", this.#dialect.toHead(call.wholeKey));
    if (await this.#isMissing(call, reply)) return undefined;
    const info = reply.verdict === undefined ? this.#dialect.parseHead(reply) : undefined;
    if (info === undefined) throw call.toTrouble(reply);
    return { ...info, key: call.key };
  }

  protected async readPage(call: Call, from: string | undefined, token: string | undefined): Promise<FolderPage> {
    const { keyPrefix } = this.calls;
    const reply = await call.send("list", this.#dialect.toList(call.wholeKey, from === undefined ? undefined : keyPrefix + from, token));
    const page = reply.verdict === undefined ? this.#dialect.parseListing(reply) : undefined;
    if (page === undefined) throw call.toTrouble(reply);
    const foreign = page.objects.find(({ key }) => !key.startsWith(call.wholeKey));
    if (foreign !== undefined) throw this.calls.makeTrouble("store-refused", "list", call.key, `${foreign.key} does not have this prefix`);
    return { objects: page.objects.map((object) => ({ ...object, key: object.key.slice(keyPrefix.length) })), token: page.token };
  }

  #isSuccess(reply: Reply): boolean {
    return reply.verdict === undefined && this.#dialect.isFromStore(reply);
  }

  /**
   * Returns whether the reply means that the object does not exist. An ambiguous reply is checked with a listing. The call then rejects if
   * the bucket is missing, or if the listing shows the object.
   */
  async #isMissing(call: Call, reply: Reply): Promise<boolean> {
    if (reply.verdict?.meaning !== "perhaps-missing") return reply.verdict?.meaning === "missing";
    if (!(await this.listAfter(call, undefined)).objects.some(({ key }) => key === call.key)) return true;
    throw this.calls.makeTrouble("store-unavailable", reply.operation, call.key, `HTTP ${reply.status}, but the object is listed`);
  }

  protected run<Result>(operation: string, key: string, options: CallOptions, act: (call: Call) => Promise<Result>): Promise<Result> {
    const exchange = new Exchange(this.#parts, operation, key);
    const begin = (signal: AbortSignal) =>
      act({
        key,
        wholeKey: this.calls.keyPrefix + key,
        signal,
        send: async (asked, request, payload) => {
          const reply = await exchange.send(asked, request, signal, payload);
          if (reply.status === 429) throw new Throttled("HTTP 429", { cause: exchange.toTrouble(reply) });
          return reply;
        },
        toTrouble: (reply) => exchange.toTrouble(reply),
      });
    return this.calls.run(operation, key, options, begin, (failure) =>
      failure.error instanceof Throttled ? failure.error.cause : exchange.classify(failure),
    );
  }
}

function withHeader(request: HttpRequest, name: string, value: string): HttpRequest {
  return { ...request, headers: { ...request.headers, [name]: value } };
}
