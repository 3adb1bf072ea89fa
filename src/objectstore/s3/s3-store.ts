/**
 * Objects in an S3 bucket, through the AWS SDK and the runtime's fetch.
 *
 * - Payloads are sent unsigned (hashing them costs more than sending them) but always with a checksum, which the server verifies. A whole
 *   GET is verified here (`s3-checksums.ts`).
 * - The SDK does not retry: retries belong to `retrying-store.ts`, which knows what may be repeated.
 * - Credentials of the default chain are renewed without a restart (`http/renewed-credentials.ts`), and so is the session of a directory
 *   bucket (`s3-sessions.ts`).
 * - A broker's creates and reads, and a backup's copies, are sent without the SDK where that works (`direct/s3-direct.ts`).
 * - Errors become troubles in `s3-errors.ts`, nowhere else.
 * - Limits, deadlines and the reading of bodies are in `http/store-calls.ts`.
 */
import {
  DeleteObjectCommand,
  DeleteObjectsCommand,
  GetObjectCommand,
  type GetObjectCommandOutput,
  ListObjectsV2Command,
  PutObjectCommand,
  type S3Client,
  type _Error as S3KeyError,
} from "@aws-sdk/client-s3";
import { assert } from "../../base/assert.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { Trouble } from "../../base/trouble.ts";
import { KeepWarm, WARM_EVERY_MS } from "../http/keep-warm.ts";
import { listByToken, listFromKey } from "../http/listings.ts";
import { RenewedCredentials } from "../http/renewed-credentials.ts";
import { findObjectSize, StoreCalls, type StoreCallsOptions } from "../http/store-calls.ts";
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
import { storeTrouble } from "../troubles.ts";
import type { HttpAnswer } from "./direct/answer-parser.ts";
import { type DirectRead, S3Direct } from "./direct/s3-direct.ts";
import { isDirectoryBucket } from "./s3-bucket.ts";
import { type ObjectMarks, S3Checksums } from "./s3-checksums.ts";
import { askChain, type ClientOptions, makeS3Client, type S3Place } from "./s3-client.ts";
import { createSession } from "./s3-create-session.ts";
import type { Credentials } from "./s3-credentials.ts";
import {
  areCredentialsRefused,
  classifyKeyError,
  classifyS3Error,
  isMissingObject,
  isPreconditionFailed,
  isRangeUnsatisfiable,
  isTooManyRequests,
  s3Trouble,
} from "./s3-errors.ts";
import type { SdkCallOptions } from "./s3-http.ts";
import { S3Sessions } from "./s3-sessions.ts";

export interface S3StoreOptions extends S3Place, StoreCallsOptions {
  readonly bucket: string;
  /** undefined: the AWS default chain. */
  readonly credentials?: Credentials | undefined;
  readonly crc32c: Crc32c;
  /** Default CRC32C. */
  readonly checksum?: "crc32c" | "md5" | undefined;
  /** As in `ObjectStore`. */
  readonly limitsKeyWrites?: boolean;
  /** Default false. True: creates and reads go through `direct/s3-direct.ts` where that works. */
  readonly isDirect?: boolean;
  /** Default false. True: so does `put`, because `fetch` copies a body. */
  readonly isForCopies?: boolean;
}

interface Found {
  readonly bytes: Uint8Array;
  readonly marks: ObjectMarks & Pick<HttpAnswer, "contentRange" | "lastModified">;
}

const FIRST_BYTE: DirectRead = { range: "bytes=0-0", lengthBytes: 1, isBulk: false };

export class S3Store implements ObjectStore {
  readonly description: string;
  readonly limitsKeyWrites: boolean;
  readonly #client: S3Client;
  readonly #credentials: RenewedCredentials<Credentials>;
  readonly #bucket: string;
  readonly #region: string | undefined;
  /** "" or ends with "/". */
  readonly #keyPrefix: string;
  readonly #calls: StoreCalls;
  readonly #checksums: S3Checksums;
  readonly #direct: S3Direct;
  readonly #isDirect: boolean;
  readonly #isForSides: boolean;
  readonly #isForCopies: boolean;
  readonly #warmth: KeepWarm;
  #deletesSingly = false;
  #isVersioned = false;

  constructor(options: S3StoreOptions) {
    const server = `${options.endpoint ?? "AWS"}, region ${options.region ?? "by default"}`;
    this.#calls = new StoreCalls(options, (prefix) => `s3://${options.bucket}/${prefix} (${server})`);
    const { description, keyPrefix, bulk, onSent } = this.#calls;
    this.description = description;
    this.#bucket = options.bucket;
    this.#region = options.region;
    this.#keyPrefix = keyPrefix;
    this.limitsKeyWrites = options.limitsKeyWrites === true;
    const isMd5 = options.checksum === "md5";
    this.#checksums = new S3Checksums(isMd5, options.crc32c);
    const getSkewMs = (): number => this.clockSkewMs ?? 0;
    const isValid = ({ expiration }: Credentials): boolean =>
      expiration === undefined || expiration.getTime() > options.clock.wallMs() + getSkewMs();
    this.#credentials = new RenewedCredentials(askChain(options.credentials, options.access, isValid), options.clock, getSkewMs);
    const request = { place: options, description: this.description, credentials: this.#credentials, clock: options.clock };
    const sessions = isDirectoryBucket(options.bucket) ? new S3Sessions(() => createSession(request), options.clock) : undefined;
    const clientOptions: ClientOptions = { sessions, onSent, isMd5 };
    const access = options.access ?? {};
    this.#client = makeS3Client({ ...options, access }, this.#credentials.provide, clientOptions);
    this.#isDirect = options.isDirect === true;
    this.#isForSides = options.isForSides === true;
    this.#isForCopies = options.isForCopies === true;
    const warmUp = () => (this.#isDirect ? this.#direct.warmUp(WARM_EVERY_MS) : undefined);
    this.#warmth = new KeepWarm(options.clock, () => Promise.all([sessions?.provide(), warmUp()]));
    const place = { client: this.#client, bucket: options.bucket, keyPrefix: this.#keyPrefix, ca: access.authorities };
    const parts = { ...clientOptions, credentials: this.#credentials, clock: options.clock, wantsSpare: () => this.#warmth.isHeld };
    this.#direct = new S3Direct({ ...place, ...parts, bulk, getProgress: this.#calls.getProgress });
  }

  get clockSkewMs(): number | undefined {
    return this.#calls.clockSkewMs;
  }

  get serverUrl(): string | undefined {
    return this.#calls.serverUrl;
  }

  get deletesSingly(): boolean {
    return this.#deletesSingly;
  }

  get isVersioned(): boolean {
    return this.#isVersioned;
  }

  async createOnce(key: string, bytes: Uint8Array, options?: StoreCallOptions): Promise<PutResult> {
    assertKey(key);
    const summing = this.#calls.sum(bytes, this.#checksums.kind, options);
    const sum = typeof summing === "string" ? summing : await summing;
    return this.#call("createOnce", key, options, async (abortSignal) => {
      try {
        const create = { body: bytes, checksum: sum, isBulk: this.#calls.isBulkWrite(bytes, abortSignal) };
        const direct = this.#isDirect ? await this.#direct.tryCreate(key, create, abortSignal) : undefined;
        if (direct === undefined) await this.#putObject(key, bytes, sum, true, abortSignal);
        else this.#noteWritten(sum, direct.etag, direct.versionId);
        return { outcome: "created" };
      } catch (error) {
        if (isPreconditionFailed(error)) return { outcome: "exists" };
        if (!isTooManyRequests(error) || options?.waitsForKey === true) throw error;
        // Some stores allow one write a second to a key, and say so before they look at the condition.
        if ((await this.#getFirstByte(key, abortSignal).catch(() => undefined)) === undefined) throw error;
        return { outcome: "exists" };
      }
    });
  }

  async put(key: string, bytes: Uint8Array, options?: StoreCallOptions): Promise<void> {
    assertKey(key);
    const sum = await this.#calls.sum(bytes, this.#checksums.kind, options);
    await this.#call("put", key, options, async (abortSignal) => {
      const write = { body: bytes, checksum: sum, isBulk: false };
      const direct = this.#isForCopies ? await this.#direct.tryPut(key, write, abortSignal) : undefined;
      if (direct === undefined) await this.#putObject(key, bytes, sum, false, abortSignal);
      else this.#noteWritten(sum, direct.etag, direct.versionId);
    });
  }

  async get(key: string, range?: { start: number; end: number }, options?: GetOptions): Promise<Uint8Array | undefined> {
    assertKey(key);
    assert(range === undefined || (range.start >= 0 && range.start < range.end), `empty range of ${key}`);
    return this.#call("get", key, options, async (abortSignal) => {
      const [wanted, lengthBytes] = range === undefined ? [] : [`bytes=${range.start}-${range.end - 1}`, range.end - range.start];
      const read = { range: wanted, lengthBytes, into: options?.into, isBulk: this.#calls.isBulkRead(lengthBytes, abortSignal) };
      const found = await this.#getCheaply(key, read, abortSignal);
      if (found === undefined) return undefined;
      if (range === undefined)
        await this.#calls.verifyChecksum(key, found.bytes, this.#checksums.kind, this.#checksums.findExpected(found.marks));
      else {
        this.#calls.verifyStart(key, range.start, found.marks.contentRange);
        this.#calls.verifyLength(key, range.end - range.start, found.bytes.length);
      }
      return found.bytes;
    });
  }

  async getTail(key: string, lengthBytes: number, options?: TailOptions): Promise<ObjectTail | undefined> {
    assertKey(key);
    assert(lengthBytes > 0, `empty tail of ${key}`);
    return this.#call("getTail", key, options, async (abortSignal) => {
      const read = { range: `bytes=-${lengthBytes}`, lengthBytes, isBulk: this.#calls.isBulkRead(lengthBytes, abortSignal) };
      const found = await orEmpty(read, (each) => this.#getCheaply(key, each, abortSignal));
      if (found === undefined) return undefined;
      const {
        bytes,
        marks: { contentRange },
      } = found;
      const sizeBytes = findObjectSize(contentRange, bytes.length);
      if (bytes.length > 0) this.#calls.verifyStart(key, sizeBytes - bytes.length, contentRange);
      this.#calls.verifyLength(key, Math.min(lengthBytes, sizeBytes), bytes.length);
      return { bytes, sizeBytes };
    });
  }

  /**
   * One byte is fetched instead of a HEAD: the answer to a HEAD has no body, so it could not tell a missing object from a missing bucket.
   */
  async head(key: string, options?: StoreCallOptions): Promise<ObjectInfo | undefined> {
    assertKey(key);
    return this.#call("head", key, options, async (abortSignal) => {
      const found = await this.#getFirstByte(key, abortSignal);
      if (found === undefined) return undefined;
      const { contentRange, lastModified = "" } = found.marks;
      return { key, sizeBytes: findObjectSize(contentRange, found.bytes.length), lastModifiedMs: Date.parse(lastModified) || 0 };
    });
  }

  async list(prefix: string, after?: string, options?: StoreCallOptions): Promise<ListPage> {
    assertListPrefix(prefix);
    const from = after === undefined ? {} : { StartAfter: this.#keyPrefix + after };
    return this.#call("list", prefix, options, (abortSignal) =>
      listFromKey(this.#calls, prefix, after, (token) =>
        this.#readPage(prefix, token === undefined ? from : { ContinuationToken: token }, abortSignal),
      ),
    );
  }

  async listFolder(folder: string, token?: string, options?: StoreCallOptions): Promise<FolderPage> {
    assertFolder(folder);
    const from = token === undefined ? {} : { ContinuationToken: token };
    return this.#call("list", folder, options, (abortSignal) =>
      listByToken(this.#calls, folder, token, () => this.#readPage(folder, from, abortSignal)),
    );
  }

  async delete(keys: readonly string[], options?: StoreCallOptions): Promise<readonly KeptObject[]> {
    for (const key of keys) assertKey(key);
    const kept: KeptObject[] = [];
    for (let start = 0; start < keys.length; start += MAX_LIST_PAGE) {
      kept.push(...(await this.#deletePage(keys.slice(start, start + MAX_LIST_PAGE), options)));
    }
    return kept;
  }

  keepWarm(): () => void {
    return this.#warmth.hold();
  }

  async close(): Promise<void> {
    this.#warmth.close();
    this.#direct.close();
    this.#calls.bulk?.close();
    this.#client.destroy();
  }

  async #readPage(
    prefix: string,
    from: { readonly StartAfter?: string; readonly ContinuationToken?: string },
    abortSignal: AbortSignal,
  ): Promise<FolderPage> {
    const command = new ListObjectsV2Command({ Bucket: this.#bucket, Prefix: this.#keyPrefix + prefix, MaxKeys: MAX_LIST_PAGE, ...from });
    const output = await this.#client.send(command, { abortSignal });
    // The SDK takes any document with status 200, such as a proxy's page, for an empty listing.
    if ((output.IsTruncated ?? output.KeyCount ?? output.Name ?? output.Contents) === undefined)
      throw storeTrouble("store-unavailable", this.#calls.getContext("list", prefix, "the answer is not a listing"));
    const objects = (output.Contents ?? []).map(({ Key = "", Size = 0, LastModified }) => ({
      key: Key.slice(this.#keyPrefix.length),
      sizeBytes: Size,
      lastModifiedMs: LastModified?.getTime() ?? 0,
    }));
    return { objects, token: output.IsTruncated === true ? (output.NextContinuationToken ?? "") : undefined };
  }

  async #deletePage(keys: readonly string[], options: StoreCallOptions | undefined): Promise<readonly KeptObject[]> {
    if (keys.length === 1) {
      await this.#deleteOne(keys[0]!, options);
      return [];
    }
    const objects = keys.map((key) => ({ Key: this.#keyPrefix + key }));
    const command = new DeleteObjectsCommand({ Bucket: this.#bucket, Delete: { Objects: objects, Quiet: true } });
    try {
      const answer = await this.#call("delete", keys[0]!, options, (abortSignal) => this.#client.send(command, { abortSignal }));
      const kept = this.#keptOf(new Set(keys), answer.Errors ?? []);
      this.#deletesSingly = false;
      return kept;
    } catch (error) {
      // Stores without DeleteObjects, or with a lower limit of keys, say so in many ways.
      if (!(error instanceof Trouble) || error.code !== "store-refused") throw error;
      this.#deletesSingly = true;
      return this.#calls.deleteEach(keys, options, (key, left) => this.#deleteOne(key, left));
    }
  }

  async #deleteOne(key: string, options: StoreCallOptions | undefined): Promise<void> {
    const command = new DeleteObjectCommand({ Bucket: this.#bucket, Key: this.#keyPrefix + key });
    await this.#call("delete", key, options, (abortSignal) => this.#client.send(command, { abortSignal }));
  }

  /** Throws when an error does not name one of the keys: then nobody knows which of them are gone. */
  #keptOf(asked: ReadonlySet<string>, errors: readonly S3KeyError[]): readonly KeptObject[] {
    const kept: KeptObject[] = [];
    for (const { Key = "", Code = "", Message = "" } of errors) {
      const key = Key.slice(this.#keyPrefix.length);
      const context = this.#calls.getContext("delete", key, `${Code}: ${Message}`);
      if (!asked.has(key)) throw storeTrouble("store-refused", context);
      if (Code !== "NoSuchKey") kept.push({ key, trouble: s3Trouble(classifyKeyError(Code), context) });
    }
    return kept;
  }

  async #putObject(key: string, bytes: Uint8Array, sum: string, isCreate: boolean, abortSignal: AbortSignal): Promise<void> {
    const object = { Bucket: this.#bucket, Key: this.#keyPrefix + key, Body: bytes, ContentLength: bytes.length };
    const command = new PutObjectCommand({ ...object, ...this.#checksums.toInput(sum), ...(isCreate ? { IfNoneMatch: "*" } : {}) });
    const sending: SdkCallOptions = { abortSignal, send: this.#calls.getSend(this.#calls.isBulkWrite(bytes, abortSignal)) };
    const { ETag, VersionId } = await this.#client.send(command, sending);
    this.#noteWritten(sum, ETag, VersionId);
  }

  #noteWritten(sum: string, etag: string | undefined, versionId: string | undefined): void {
    this.#checksums.noteWritten(sum, etag);
    this.#isVersioned = versionId !== undefined && versionId !== "";
  }

  /** By the cheapest way that does not decline. */
  async #getCheaply(key: string, read: DirectRead, abortSignal: AbortSignal): Promise<Found | undefined> {
    // Except at a side, a whole object may be longer than a direct answer.
    const isDirect = this.#isDirect && (read.range !== undefined || this.#isForSides);
    try {
      const direct = isDirect ? await this.#direct.tryGet(key, read, abortSignal) : undefined;
      if (direct !== undefined) return { bytes: direct.body, marks: direct };
    } catch (error) {
      if (isMissingObject(error)) return undefined;
      throw error;
    }
    const answer = await this.#getObject(key, read, abortSignal);
    if (answer === undefined) return undefined;
    const { ChecksumCRC32C: checksum, ETag: etag, ContentRange: contentRange, ServerSideEncryption, SSECustomerAlgorithm } = answer.output;
    const [encryption, lastModified] = [ServerSideEncryption ?? SSECustomerAlgorithm, answer.output.LastModified?.toISOString()];
    return { bytes: answer.bytes, marks: { checksum, etag, contentRange, encryption, lastModified } };
  }

  async #getObject(
    key: string,
    { range, into, isBulk }: DirectRead,
    abortSignal: AbortSignal,
  ): Promise<{ output: GetObjectCommandOutput; bytes: Uint8Array } | undefined> {
    try {
      const input = { Bucket: this.#bucket, Key: this.#keyPrefix + key, ...(range === undefined ? {} : { Range: range }) };
      const sending: SdkCallOptions = { abortSignal, send: this.#calls.getSend(isBulk, into) };
      const output = await this.#client.send(new GetObjectCommand(input), sending);
      return { output, bytes: await this.#calls.readBody(key, output.Body?.transformToWebStream(), into, abortSignal) };
    } catch (error) {
      if (isMissingObject(error)) return undefined;
      throw error;
    }
  }

  #getFirstByte(key: string, abortSignal: AbortSignal): Promise<Found | undefined> {
    return orEmpty(FIRST_BYTE, (read) => this.#getCheaply(key, read, abortSignal));
  }

  /** One request. Its answer tells whether the credentials hold. */
  async #call<T>(
    operation: string,
    key: string,
    options: StoreCallOptions | undefined,
    send: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const credentials = this.#credentials;
    let { generation } = credentials;
    const begin = (signal: AbortSignal): Promise<T> => {
      ({ generation } = credentials);
      return options?.waitsForKey === true ? this.#sendPatiently(send, signal) : send(signal);
    };
    const answer = await this.#calls.run(operation, key, options, begin, (failure) => {
      if (areCredentialsRefused(failure.error)) credentials.noteRefused(generation);
      return classifyS3Error({ ...failure, region: this.#region, isMd5: this.#checksums.isMd5, credentialsWorked: credentials.hasWorked });
    });
    credentials.noteAccepted();
    return answer;
  }

  /** As in `StoreCallOptions.waitsForKey`. */
  async #sendPatiently<T>(send: (signal: AbortSignal) => Promise<T>, signal: AbortSignal): Promise<T> {
    try {
      return await send(signal);
    } catch (error) {
      if (!isTooManyRequests(error)) throw error;
      await this.#calls.awaitKey(signal);
      return send(signal);
    }
  }
}

/** For ranges that only an empty object cannot satisfy. */
async function orEmpty<Answer>(read: DirectRead, get: (read: DirectRead) => Promise<Answer>): Promise<Answer> {
  try {
    return await get(read);
  } catch (error) {
    if (!isRangeUnsatisfiable(error)) throw error;
    return get({ range: undefined, lengthBytes: undefined, isBulk: false });
  }
}
