/**
 * Weir's own S3 client, the fast path. It signs PUTs and GETs and sends them on its own connections, without the AWS SDK (decision 0033).
 * Large ones are sent from a worker thread. It may *decline* a request, which the caller then sends through the SDK instead.
 *
 * | What happens                                       | A PUT                          | A GET       |
 * |----------------------------------------------------|--------------------------------|-------------|
 * | a proxy is configured, or the connect fails        | is declined                    | is declined |
 * | a redirect, or a rejection such as 400 or 403      | is declined, it wrote nothing  | is declined |
 * | 408, 409, 412, 416, 429 or 5xx                     | throws what the SDK would      | the same    |
 * | a missing key                                      |                                | returns 404 |
 * | the connection breaks, or the response is not HTTP | throws, its outcome is unknown | is declined |
 *
 * Invariant: a PUT that may have been applied is never declined, so the SDK does not resend it silently. Only the store's caller repeats
 * it, and so knows that the first PUT may still take effect later.
 */
import type { S3Client } from "@aws-sdk/client-s3";
import type { Clock } from "../../../base/clock.ts";
import type { RunningJob } from "../../../base/jobs.ts";
import { readProcessEnvironment } from "../../../base/system/process-environment.ts";
import { tryFindProxy } from "../../../base/system/proxy.ts";
import type { Progress } from "../../../base/waits/progress.ts";
import type { BulkRequests } from "../../http/bulk-requests.ts";
import type { RenewedCredentials } from "../../http/renewed-credentials.ts";
import type { ObjectRead } from "../../http/server-store.ts";
import { describeError } from "../../troubles.ts";
import type { ClientOptions } from "../s3-client.ts";
import type { Credentials } from "../s3-credentials.ts";
import { toServiceError } from "../s3-errors.ts";
import { type HeaderList, type HeaderOptions, listOptionHeaders } from "../s3-header-options.ts";
import type { HttpAnswer } from "./answer-parser.ts";
import { CONNECTIONS_JOB, ConnectionPool } from "./connection-pool.ts";
import type { HttpRequest } from "./http-connection.ts";
import { findAddress, type S3Address } from "./s3-address.ts";
import { S3Signer } from "./s3-signer.ts";
import { readNotedSocket, SOCKET_NOTE_BYTES } from "./socket-note.ts";

export interface S3DirectOptions extends ClientOptions {
  readonly client: S3Client;
  readonly credentials: RenewedCredentials<Credentials>;
  readonly bucket: string;
  /** The prefix that the object store puts before each key. */
  readonly keyPrefix: string;
  /** The trusted certificate authorities as PEM, or undefined for those that the runtime trusts. */
  readonly ca: string | undefined;
  readonly headerOptions?: HeaderOptions | undefined;
  readonly clock: Clock;
  /** Returns whether an extra connection should be kept open, so that the next request waits for no handshake. */
  readonly wantsSpare: () => boolean;
  readonly bulk: BulkRequests | undefined;
  /** Returns the progress tracker of the store call that has this abort signal. */
  readonly getProgress?: (signal: AbortSignal) => Progress | undefined;
  /**
   * Called when requests fall back from Weir's own S3 client to the AWS SDK. `failure` describes the error that caused it. It is undefined
   * if nothing has failed, for example if the SDK is used because a proxy is configured.
   */
  readonly onDeclined?: ((failure: string | undefined) => void) | undefined;
}

interface Route extends S3Address {
  readonly origin: string;
  readonly signer: S3Signer;
  readonly pool: ConnectionPool;
  readonly bulkPool: RunningJob<ConnectionPool> | undefined;
}

export interface DirectRead extends ObjectRead {
  readonly isBulk: boolean;
}

interface DirectWrite {
  readonly body: Uint8Array;
  /** The CRC32C or the MD5 of the body, in base64. */
  readonly checksum: string;
  readonly isBulk: boolean;
  /** Whether the PUT may replace an existing object. Otherwise it has `If-None-Match: *`. Failures are handled alike in both cases. */
  readonly replaces: boolean;
}

/** The size limit for a GET of a whole object, whose size is not known in advance. The SDK reads a larger one. */
const MAX_WHOLE_BYTES = 8 * 1024 * 1024;
const MAX_ERROR_BYTES = 64 * 1024;
/**
 * After S3 has rejected a request from Weir's own client, all requests go through the AWS SDK for this long. Then the own client is tried
 * again, because the cause may be temporary, such as expired credentials.
 */
const REFUSED_FOR_MS = 60_000;
const UNREACHABLE_FOR_MS = 10_000;
/**
 * The 4xx statuses that are normal failures of a request, and are thrown to the caller. Other 4xx statuses may mean a fault of Weir's own
 * S3 client, and make requests fall back to the AWS SDK.
 */
const ORDINARY_FAILURES: ReadonlySet<number> = new Set([408, 409, 412, 416, 429]);
/** Matches keys that need no escaping in a URL. */
const PLAIN_KEY = /^[\w./-]+$/;
const HEADER_VALUE = /^[!-~]*$/;

export class S3Direct {
  readonly #options: S3DirectOptions;
  readonly #headers: Readonly<Record<"put" | "get", HeaderList>>;
  #route: Route | undefined;
  #declinesUntilMs = Number.NEGATIVE_INFINITY;
  #checkedCredentials: Credentials | undefined;
  #date = { text: "", ms: Number.NaN };

  constructor(options: S3DirectOptions) {
    this.#options = options;
    this.#headers = { put: listOptionHeaders(options.headerOptions, "put"), get: listOptionHeaders(options.headerOptions, "other") };
  }

  /**
   * Opens a connection to S3 in advance if `wantsSpare` asks for one, unless an idle connection will stay open for the next `forMs`.
   * Rejects if no region or no credentials are found.
   */
  async warmUp(forMs: number): Promise<void> {
    const route = this.#isDeclining() ? undefined : await this.#findRoute();
    if (this.#options.wantsSpare() && !this.#isDeclining()) route?.pool.keepSpare(forMs);
  }

  close(): void {
    this.#declineFor(Number.POSITIVE_INFINITY);
    this.#route?.pool.close();
    this.#route?.bulkPool?.close();
  }

  /** Sends a PUT if `request` has a body, and otherwise a GET. Returns undefined if the request must go through the SDK instead. */
  async trySend(key: string, request: Partial<DirectRead & DirectWrite>, signal: AbortSignal): Promise<HttpAnswer | undefined> {
    const { body, checksum, range, lengthBytes = MAX_WHOLE_BYTES, into, isBulk = false } = request;
    if (this.#isDeclining() || !PLAIN_KEY.test(key)) return undefined;
    const { client, sessions, clock, onSent, isMd5 = false } = this.#options;
    const route = this.#route ?? (await this.#findRoute());
    if (route === undefined) return undefined;
    const session = sessions && (await sessions.provide());
    // If the credentials need renewal, the AWS SDK's client is asked for them. It passes its region and its HTTP handler to the chain of
    // credential providers.
    const credentials = session ?? this.#options.credentials.tryGetFresh() ?? (await client.config.credentials());
    if (this.#isDeclining() || !this.#fitsHeaders(credentials)) return undefined;
    const isCreate = body !== undefined;
    const [method, path, wantsChecksum] = [isCreate ? "PUT" : "GET", route.path + key, !isCreate && range === undefined && !isMd5];
    // `systemClockOffset` is the SDK's correction of a wrong local clock, taken from the server's Date header.
    const wallMs = clock.wallMs() + client.config.systemClockOffset;
    const unsigned = {
      method,
      host: route.host,
      path,
      checksum: isMd5 ? undefined : checksum,
      md5: isMd5 ? checksum : undefined,
      isCreate: isCreate && request.replaces !== true,
      range,
      wantsChecksum,
      more: isCreate ? this.#headers.put : this.#headers.get,
    };
    const signed = route.signer.sign(unsigned, credentials, session !== undefined, wallMs);
    const content = isCreate ? `content-type: application/octet-stream\r\ncontent-length: ${body.length}\r\n` : "";
    const head = `${method} ${path} HTTP/1.1\r\n${signed}user-agent: weir\r\n${content}\r\n`;
    const maxAnswerBytes = isCreate ? MAX_ERROR_BYTES : Math.max(lengthBytes, MAX_ERROR_BYTES);
    const onAnswer = onSent?.();
    const socket = new Uint8Array(SOCKET_NOTE_BYTES);
    const endWatch = this.#options.getProgress?.(signal)?.watch(() => readNotedSocket(socket));
    let answer: HttpAnswer;
    try {
      answer = await this.#send(route, { head, body, maxAnswerBytes, into, socket }, isBulk, signal);
    } catch (error) {
      signal.throwIfAborted();
      // The error is identified by its name and not with `instanceof`, because an error from the worker thread has lost its class.
      const { name } = error as Error;
      if (name === "LongAnswer" && range === undefined && !isCreate) return undefined;
      if (name === "NotConnected") this.#declineFor(UNREACHABLE_FOR_MS);
      else if (name === "BadAnswer" || name === "LongAnswer") this.#declineFor(REFUSED_FOR_MS);
      if (isCreate && name !== "NotConnected") throw error;
      this.#options.onDeclined?.(describeError(error));
      return undefined;
    } finally {
      endWatch?.();
    }
    onAnswer?.({ serverUrl: route.origin, dateMs: this.#parseDate(answer.date ?? "") });
    return this.#judge(answer, isCreate, session?.sessionToken);
  }

  #send({ pool, bulkPool }: Route, request: HttpRequest, isBulk: boolean, signal: AbortSignal): Promise<HttpAnswer> {
    const { bulk, wantsSpare } = this.#options;
    if (isBulk && bulk !== undefined && bulkPool !== undefined) return bulk.track(signal, bulkPool.step("send", request, signal));
    const answered = pool.send(request, signal);
    if (wantsSpare()) pool.keepSpare();
    return answered;
  }

  #judge(answer: HttpAnswer, isCreate: boolean, sessionToken: string | undefined): HttpAnswer | undefined {
    const { status, body } = answer;
    // S3 may report a failure in the body of a response with status 200.
    if (status < 300 && !(isCreate && body.length > 0 && Buffer.from(body).includes("<Error"))) return answer;
    // Most polls of the metadata log end here, so no Error is made.
    if (!isCreate && status === 404 && Buffer.from(body).includes("<Code>NoSuchKey</Code>")) return answer;
    const error = toServiceError(answer);
    if (status < 300 || status >= 500 || ORDINARY_FAILURES.has(status)) throw error;
    // If the S3 Express session has expired, this request is left to the AWS SDK, which creates a new session. Later requests of this
    // client can use that session too.
    if (sessionToken !== undefined && error.name === "ExpiredToken") this.#options.sessions?.noteRefused(sessionToken);
    else {
      this.#declineFor(REFUSED_FOR_MS);
      this.#options.onDeclined?.(`HTTP ${status} ${describeError(error)}`);
    }
    return undefined;
  }

  #isDeclining(): boolean {
    return this.#options.clock.monotonicMs() < this.#declinesUntilMs;
  }

  #declineFor(ms: number): void {
    this.#declinesUntilMs = Math.max(this.#declinesUntilMs, this.#options.clock.monotonicMs() + ms);
  }

  /** Returns whether the credentials are safe in an HTTP header. A line break from a credentials file could otherwise inject a header. */
  #fitsHeaders(credentials: Credentials): boolean {
    if (credentials === this.#checkedCredentials) return true;
    if (!HEADER_VALUE.test(credentials.accessKeyId + (credentials.sessionToken ?? ""))) return false;
    this.#checkedCredentials = credentials;
    return true;
  }

  #parseDate(text: string): number | undefined {
    if (text !== this.#date.text) this.#date = { text, ms: Date.parse(text) };
    return Number.isNaN(this.#date.ms) ? undefined : this.#date.ms;
  }

  /**
   * Finds the bucket's address and creates the connection pools. Returns undefined if requests must use the AWS SDK instead. Concurrent
   * requests each run their own lookup. A shared lookup could wait for credentials for ever, and would then block all requests.
   */
  async #findRoute(): Promise<Route | undefined> {
    const { client, bucket, keyPrefix, ca, clock, bulk } = this.#options;
    const address = this.#route ?? (await findAddress(client, bucket, keyPrefix));
    if (this.#route !== undefined) return this.#route;
    if (address === undefined || tryFindProxy(readProcessEnvironment(), address.url) !== undefined) {
      this.#declineFor(Number.POSITIVE_INFINITY);
      this.#options.onDeclined?.(undefined);
      return undefined;
    }
    const { origin, protocol, hostname, port } = address.url;
    const isSecure = protocol === "https:";
    const server = { hostname: hostname.replace(/^\[(.*)\]$/, "$1"), port: Number(port || (isSecure ? 443 : 80)), isSecure, ca };
    const pools = { pool: new ConnectionPool(server, clock), bulkPool: bulk?.jobs.start(CONNECTIONS_JOB, server) };
    this.#route = { ...address, ...pools, origin, signer: new S3Signer(address) };
    return this.#route;
  }
}
