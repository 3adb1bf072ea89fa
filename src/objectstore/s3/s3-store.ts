/**
 * Stores objects in an S3 bucket, through the AWS SDK and the runtime's fetch.
 *
 * - Payloads are sent unsigned, because hashing them costs more than sending them. But they always have a checksum, which the server
 *   verifies. The GET of a whole object is verified here (`s3-checksums.ts`).
 * - The SDK does not retry. Retries are left to `retrying-store.ts`, which knows which requests may be repeated.
 * - Credentials of the default chain are renewed without a restart (`http/renewed-credentials.ts`), and so is the session of a directory
 *   bucket (`s3-sessions.ts`).
 * - Where possible, Weir's own HTTP client replaces the SDK when a broker creates or reads an object, or a backup copies one
 *   (`direct/s3-direct.ts`). `sdkOnly=true` in the URL turns that off.
 * - Only `s3-errors.ts` converts S3's errors to Weir's error type, `Trouble`.
 * - `http/server-store.ts` has the rules that all clouds share.
 */
import {
  DeleteObjectCommand,
  DeleteObjectsCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  type S3Client,
  type _Error as S3KeyError,
} from "@aws-sdk/client-s3";
import type { Crc32c } from "../../base/crc32c.ts";
import { Trouble } from "../../base/trouble.ts";
import type { Checksum } from "../http/checksums.ts";
import { WARM_EVERY_MS } from "../http/keep-warm.ts";
import { RenewedCredentials } from "../http/renewed-credentials.ts";
import { type CallOptions, type ObjectRead, type ReadResult, type ServerCall, ServerStore } from "../http/server-store.ts";
import { findObjectSize, type StoreCallsOptions } from "../http/store-calls.ts";
import { assertKey, MAX_LIST_PAGE } from "../keys.ts";
import type { FolderPage, KeptObject, ObjectInfo, ObjectTail, PutResult } from "../object-store.ts";
import { storeTrouble } from "../troubles.ts";
import { AwsChain } from "./aws-chain.ts";
import { type DirectRead, S3Direct, type S3DirectOptions } from "./direct/s3-direct.ts";
import { isDirectoryBucket } from "./s3-bucket.ts";
import { S3Checksums } from "./s3-checksums.ts";
import { type ClientOptions, makeS3Client, type S3Place } from "./s3-client.ts";
import { adviseOnConditions } from "./s3-conditions.ts";
import { createSession } from "./s3-create-session.ts";
import type { Credentials } from "./s3-credentials.ts";
import {
  adviseOnDirectFailure,
  areCredentialsRefused,
  classifyKeyError,
  classifyS3Error,
  isDenied,
  isMissingObject,
  isPreconditionFailed,
  isRangeUnsatisfiable,
  isTooManyRequests,
} from "./s3-errors.ts";
import type { SdkCallOptions } from "./s3-http.ts";
import { S3Sessions } from "./s3-sessions.ts";

export interface S3StoreOptions extends S3Place, StoreCallsOptions, Pick<S3DirectOptions, "onDeclined"> {
  readonly bucket: string;
  /** Fixed credentials. By default, the AWS default credential chain is used. */
  readonly credentials?: Credentials | undefined;
  readonly crc32c: Crc32c;
  /** The checksum that writes carry. The default is CRC32C. */
  readonly checksum?: "crc32c" | "md5" | undefined;
  /** Whether the store allows only one write a second to a key. */
  readonly limitsKeyWrites?: boolean;
  /** Whether creates and reads use Weir's own S3 client (`direct/s3-direct.ts`) where that works. The default is false. */
  readonly isDirect?: boolean;
  /**
   * Whether `isDirect` also applies to `put`. Weir's own S3 client then sends the body, without the copy that `fetch` makes. The default is
   * false.
   */
  readonly isForCopies?: boolean;
}

interface S3Call extends ServerCall {
  /** Whether the call's latest request bypassed the SDK. */
  isDirect?: boolean;
}

interface Found extends ReadResult {
  readonly lastModified: string | undefined;
}

/**
 * Matches the ARN of a real AWS KMS key, which has a region and an account. The check for a missing S3 Bucket Key applies only to such
 * keys. Other S3-compatible stores also report `aws:kms` encryption, but have no Bucket Keys and no fee for KMS requests.
 */
const AWS_KMS_KEY = /^arn:aws[\w-]*:kms:[\w-]+:\d{12}:/;

export class S3Store extends ServerStore<S3Call> {
  readonly limitsKeyWrites: boolean;
  isVersioned = false;
  lacksBucketKey = false;
  protected readonly checksum: Checksum;
  readonly #options: S3StoreOptions;
  readonly #client: S3Client;
  readonly #credentials: RenewedCredentials<Credentials>;
  readonly #sessions: S3Sessions | undefined;
  readonly #checksums: S3Checksums;
  readonly #direct: S3Direct | undefined;

  constructor(options: S3StoreOptions) {
    const server = `${options.endpoint ?? "AWS"}, region ${options.region ?? "by default"}`;
    super(options, (prefix) => `s3://${options.bucket}/${prefix} (${server})`);
    const { keyPrefix, bulk, onSent, getProgress } = this.calls;
    this.#options = options;
    this.limitsKeyWrites = options.limitsKeyWrites === true;
    const isMd5 = options.checksum === "md5";
    this.#checksums = new S3Checksums(isMd5, options.crc32c);
    this.checksum = this.#checksums.kind;
    const getSkewMs = (): number => this.clockSkewMs ?? 0;
    const source = new AwsChain(options.credentials, options.access);
    this.#credentials = new RenewedCredentials(source, options.clock, { getSkewMs, watch: options.credentialWatch });
    const request = { place: options, description: this.description, credentials: this.#credentials, clock: options.clock };
    this.#sessions = isDirectoryBucket(options.bucket) ? new S3Sessions(() => createSession(request), options.clock) : undefined;
    const clientOptions: ClientOptions = { sessions: this.#sessions, onSent, isMd5 };
    const access = options.access ?? {};
    this.#client = makeS3Client({ ...options, access }, this.#credentials.provide, clientOptions);
    const place = { client: this.#client, bucket: options.bucket, keyPrefix, ca: access.authorities, headerOptions: options.headerOptions };
    const parts = { ...clientOptions, credentials: this.#credentials, clock: options.clock, wantsSpare: () => this.warmth.isHeld };
    const { isDirect = false, onDeclined } = options;
    this.#direct = isDirect ? new S3Direct({ ...place, ...parts, bulk, getProgress, onDeclined }) : undefined;
  }

  get credentialSource(): string | undefined {
    return this.#credentials.description;
  }

  async delete(keys: readonly string[], options?: CallOptions): Promise<readonly KeptObject[]> {
    for (const key of keys) assertKey(key);
    const kept: KeptObject[] = [];
    for (let start = 0; start < keys.length; start += MAX_LIST_PAGE) {
      kept.push(...(await this.#deletePage(keys.slice(start, start + MAX_LIST_PAGE), options)));
    }
    return kept;
  }

  override close(): Promise<void> {
    this.#direct?.close();
    this.#client.destroy();
    return super.close();
  }

  protected warmUp(): Promise<unknown> {
    return Promise.all([this.#client.config.credentials(), this.#sessions?.provide(), this.#direct?.warmUp(WARM_EVERY_MS)]);
  }

  protected readonly isThrottled = isTooManyRequests;

  protected async write(call: S3Call, body: Uint8Array, sum: string, isCreate: boolean): Promise<PutResult> {
    const { key, signal } = call;
    const isBulk = this.calls.isBulkWrite(body, signal);
    try {
      const request = { body, checksum: sum, isBulk: isBulk && isCreate, replaces: !isCreate };
      call.isDirect = this.#direct !== undefined && (isCreate || this.#options.isForCopies === true);
      const direct = call.isDirect ? await this.#direct?.trySend(key, request, signal) : undefined;
      if (direct !== undefined) return this.#noteWritten(sum, direct.etag, direct.versionId);
      call.isDirect = false;
      const object = { ...this.#locate(key), Body: body, ContentLength: body.length };
      const command = new PutObjectCommand({ ...object, ...this.#checksums.toInput(sum), ...(isCreate ? { IfNoneMatch: "*" } : {}) });
      const sending: SdkCallOptions = { abortSignal: signal, send: this.calls.getSend(isBulk) };
      const { ETag, VersionId, ServerSideEncryption, SSEKMSKeyId = "", BucketKeyEnabled } = await this.#client.send(command, sending);
      this.lacksBucketKey = ServerSideEncryption === "aws:kms" && AWS_KMS_KEY.test(SSEKMSKeyId) && BucketKeyEnabled !== true;
      return this.#noteWritten(sum, ETag, VersionId);
    } catch (error) {
      if (isCreate && isPreconditionFailed(error)) return { outcome: "exists" };
      throw error;
    }
  }

  protected read(call: ServerCall, read: ObjectRead): Promise<Found | undefined> {
    return this.#get(call, { ...read, isBulk: this.calls.isBulkRead(read.lengthBytes, call.signal) });
  }

  protected async readTail(call: ServerCall, lengthBytes: number): Promise<ObjectTail | undefined> {
    const isBulk = this.calls.isBulkRead(lengthBytes, call.signal);
    const found = await this.#getEdge(call, { range: `bytes=-${lengthBytes}`, lengthBytes, isBulk });
    if (found === undefined) return undefined;
    const { bytes, contentRange } = found;
    const sizeBytes = findObjectSize(contentRange, bytes.length);
    if (bytes.length > 0) this.calls.verifyStart(call.key, sizeBytes - bytes.length, contentRange);
    this.calls.verifyLength(call.key, Math.min(lengthBytes, sizeBytes), bytes.length);
    return { bytes, sizeBytes };
  }

  /**
   * Gets an object's size and time by reading its first byte. A HEAD response has no body, so it could not tell a missing object from a
   * missing bucket.
   */
  protected async readInfo(call: ServerCall): Promise<ObjectInfo | undefined> {
    const found = await this.#getEdge(call, { range: "bytes=0-0", lengthBytes: 1, isBulk: false });
    if (found === undefined) return undefined;
    const { bytes, contentRange, lastModified = "" } = found;
    return { key: call.key, sizeBytes: findObjectSize(contentRange, bytes.length), lastModifiedMs: Date.parse(lastModified) || 0 };
  }

  protected async readPage(
    { key: prefix, signal: abortSignal }: ServerCall,
    after?: string,
    token?: string,
    length = MAX_LIST_PAGE,
  ): Promise<FolderPage> {
    const { Bucket, Key: Prefix } = this.#locate(prefix);
    const from = token !== undefined ? { ContinuationToken: token } : after === undefined ? {} : { StartAfter: this.#locate(after).Key };
    const command = new ListObjectsV2Command({ Bucket, Prefix, MaxKeys: length, ...from });
    const output = await this.#client.send(command, { abortSignal });
    // The AWS SDK parses any document with status 200, such as a proxy's page, as an empty listing. So a response that has none of a
    // listing's fields is rejected.
    if ((output.IsTruncated ?? output.KeyCount ?? output.Name ?? output.Contents) === undefined)
      throw storeTrouble("store-unavailable", this.calls.getContext("list", prefix, "the response is not a listing"));
    const objects = (output.Contents ?? []).map(({ Key = "", Size = 0, LastModified }) => ({
      key: Key.slice(this.calls.keyPrefix.length),
      sizeBytes: Size,
      lastModifiedMs: LastModified?.getTime() ?? 0,
    }));
    return { objects, token: output.IsTruncated === true ? (output.NextContinuationToken ?? "") : undefined };
  }

  async #deletePage(keys: readonly string[], options: CallOptions): Promise<readonly KeptObject[]> {
    if (keys.length === 1) {
      await this.#deleteOne(keys[0]!, options);
      return [];
    }
    const objects = keys.map((key) => ({ Key: this.calls.keyPrefix + key }));
    const command = new DeleteObjectsCommand({ Bucket: this.#options.bucket, Delete: { Objects: objects, Quiet: true } });
    try {
      const answer = await this.call("delete", keys[0]!, options, ({ signal }) => this.#client.send(command, { abortSignal: signal }));
      const kept = this.#keptOf(new Set(keys), answer.Errors ?? []);
      this.deletesSingly = false;
      return kept;
    } catch (error) {
      // A store may lack DeleteObjects, or allow fewer keys in it. Stores report that in many ways, so after any rejection the objects are
      // deleted one by one.
      if (!(error instanceof Trouble) || error.code !== "store-refused") throw error;
      this.deletesSingly = true;
      return this.deleteEach(keys, options, (key, left) => this.#deleteOne(key, left));
    }
  }

  async #deleteOne(key: string, options: CallOptions): Promise<void> {
    const command = new DeleteObjectCommand(this.#locate(key));
    await this.call("delete", key, options, ({ signal }) => this.#client.send(command, { abortSignal: signal }));
  }

  /**
   * Returns the objects that DeleteObjects failed to delete. Throws if an error names none of the requested keys, because it is then
   * unknown which objects are gone.
   */
  #keptOf(asked: ReadonlySet<string>, errors: readonly S3KeyError[]): readonly KeptObject[] {
    const kept: KeptObject[] = [];
    for (const { Key = "", Code = "", Message = "" } of errors) {
      const key = Key.slice(this.calls.keyPrefix.length);
      const context = this.calls.getContext("delete", key, `${Code}: ${Message}`);
      if (!asked.has(key)) throw storeTrouble("store-refused", context);
      if (Code !== "NoSuchKey") kept.push({ key, trouble: classifyKeyError(Code, context) });
    }
    return kept;
  }

  #locate(key: string): { readonly Bucket: string; readonly Key: string } {
    return { Bucket: this.#options.bucket, Key: this.calls.keyPrefix + key };
  }

  #noteWritten(sum: string, etag: string | undefined, versionId: string | undefined): PutResult {
    this.#checksums.noteWritten(sum, etag);
    this.isVersioned = versionId !== undefined && versionId !== "";
    return { outcome: "created" };
  }

  async #get(call: S3Call, read: DirectRead): Promise<Found | undefined> {
    const { key, signal } = call;
    const { range, into, isBulk } = read;
    // Weir's own S3 client (`#direct`) can read whole objects only up to 8 MiB. So it is used only for range reads, and for
    // latency-critical reads of the WAL or the metadata log, whose objects are small.
    call.isDirect = this.#direct !== undefined && (range !== undefined || this.calls.isAwaited(signal));
    try {
      const direct = call.isDirect ? await this.#direct?.trySend(key, read, signal) : undefined;
      if (direct?.status === 404) return undefined;
      if (direct !== undefined) {
        const { body: bytes, contentRange, lastModified } = direct;
        return { bytes, contentRange, lastModified, checksum: this.#checksums.findExpected(direct) };
      }
      call.isDirect = false;
      const command = new GetObjectCommand({ ...this.#locate(key), ...(range === undefined ? {} : { Range: range }) });
      const sending: SdkCallOptions = { abortSignal: signal, send: this.calls.getSend(isBulk, into) };
      const output = await this.#client.send(command, sending);
      const bytes = await this.calls.readBody(key, output.Body?.transformToWebStream(), into, signal);
      const encryption = output.ServerSideEncryption ?? output.SSECustomerAlgorithm;
      const checksum = this.#checksums.findExpected({ checksum: output.ChecksumCRC32C, etag: output.ETag, encryption });
      return { bytes, checksum, contentRange: output.ContentRange, lastModified: output.LastModified?.toISOString() };
    } catch (error) {
      if (isMissingObject(error)) return undefined;
      throw error;
    }
  }

  /**
   * Reads the first or last bytes of an object. If S3 answers that the range is invalid, the object is empty, and is read without a range.
   */
  #getEdge(call: ServerCall, read: DirectRead): Promise<Found | undefined> {
    return this.#get(call, read).catch((error: unknown) => {
      if (!isRangeUnsatisfiable(error)) throw error;
      return this.#get(call, { range: undefined, lengthBytes: undefined, isBulk: false });
    });
  }

  /**
   * Runs one store call, and converts its failure to a Trouble. It also records whether the server has accepted the credentials. A denied
   * request was not applied, so it is sent once more if there are newer credentials or a new session.
   */
  protected async run<T>(operation: string, key: string, options: CallOptions, act: (call: S3Call) => Promise<T>): Promise<T> {
    const credentials = this.#credentials;
    let { generation } = credentials;
    let call: S3Call | undefined;
    let awaitsSource = false;
    const begin = async (signal: AbortSignal): Promise<T> => {
      if (this.#sessions === undefined && credentials.tryGetFresh() === undefined) {
        awaitsSource = true;
        await this.#client.config.credentials();
        // The store call may have timed out or been aborted while it waited for credentials. Its caller was then told that nothing was
        // written, so the request must not be sent now.
        signal.throwIfAborted();
        awaitsSource = false;
      }
      ({ generation } = credentials);
      call = { key, signal };
      try {
        return await act(call);
      } catch (error) {
        if (!isDenied(error) || !(this.#sessions?.areSupported === true || (await credentials.replace(generation)))) throw error;
        signal.throwIfAborted();
        ({ generation } = credentials);
        return act(call);
      }
    };
    const answer = await this.calls.run(operation, key, options, begin, (failure) => {
      const error = failure.timedOut && awaitsSource ? credentials.describeSilence() : failure.error;
      if (areCredentialsRefused(error)) credentials.noteRefused(generation);
      const { region } = this.#options;
      const trouble = classifyS3Error({
        ...failure,
        error,
        region,
        isMd5: this.#checksums.isMd5,
        credentialsWorked: credentials.hasWorked,
      });
      // An error that Weir's own code has already classified, such as a denied CreateSession, has its own advice for the operator. Do not
      // add any.
      if (trouble === failure.error && call?.isDirect !== true) return trouble;
      return call?.isDirect === true ? adviseOnDirectFailure(trouble) : adviseOnConditions(trouble, operation, this.#options);
    });
    credentials.noteAccepted();
    return answer;
  }
}
