/**
 * One connection to a Kafka broker. It starts with ApiVersions, and sends each request in the highest common version. Responses arrive in
 * request order, so pending requests form a queue. A request timeout closes the connection, because later responses would be late too. A
 * SASL session that is about to expire is re-authenticated before the next request. `kafka-client.ts` chooses the broker, and
 * `base/transport.ts` is the network.
 */

import { BufferPool, freeIfLarge } from "../base/buffer-pool.ts";
import type { Clock } from "../base/clock.ts";
import { formatHostAndPort } from "../base/ip-address.ts";
import type { Random } from "../base/random.ts";
import { type ClientTls, ConnectTimeout, type Transport, type TransportConnection } from "../base/transport.ts";
import { keepTrouble, messageOf, nonRetryable, Trouble } from "../base/trouble.ts";
import { withDeadline } from "../base/waits/deadline.ts";
import { runSteps, type Steps, whenDone } from "../base/work/steps.ts";
import type { ApiDefinition } from "../protocol/api-definition.ts";
import { viewOf } from "../protocol/big-endian.ts";
import { ERROR_CAUSE, OWN_CLIENT_SOFTWARE } from "../protocol/causes/error-causes.ts";
import { ErrorCodes } from "../protocol/error-codes.ts";
import { READ_IN_STEPS_FROM_BYTES } from "../protocol/lists/read-lists.ts";
import { writeInSteps } from "../protocol/lists/write-lists.ts";
import { type ApiVersionsResponse, apiVersionsApi, newApiVersionsRequest } from "../protocol/messages/api-versions.ts";
import { readResponseHeader, writeRequestHeader } from "../protocol/messages/headers.ts";
import { STORED_NAMES } from "../protocol/name-prefix.ts";
import { logIn } from "./client-login.ts";
import type { ClientLogin } from "./client-mechanisms.ts";
import { ClosedEarly, CUT_OFF, CutOff, connectionTrouble, LateResponse, RequestTimeout, TlsFailure } from "./client-troubles.ts";
import { openReader, openWriter, prefixResponse, shortenRequest } from "./prefixed-names.ts";

export interface Place {
  readonly host: string;
  readonly port: number;
}

export interface ConnectionOptions {
  readonly transport: Pick<Transport, "connect">;
  readonly clock: Clock;
  readonly random: Random;
  /** The TLS settings, or undefined for an unencrypted connection. */
  readonly tls?: ClientTls | undefined;
  /** How to log in, or undefined for a connection without authentication. */
  readonly login?: ClientLogin | undefined;
  readonly clientId: string;
  readonly softwareVersion: string;
  readonly connectTimeoutMs: number;
  readonly requestTimeoutMs: number;
  /**
   * If true, a member of a tenant sees names without the tenant's prefix, as other Kafka clients do. Otherwise it sees them as they are
   * stored, such as "shop.orders".
   */
  readonly usesShortNames?: boolean;
  /**
   * A prefix that is added to the names of topics, groups and transactional ids in responses, and removed in requests
   * (`prefixed-names.ts`).
   */
  readonly namePrefix?: string;
  /**
   * Rewrites the error with which `request` rejects. The default messages mention command-line options, which make no sense when the client
   * runs inside a broker, for example for a cluster link.
   */
  readonly reword?: (trouble: Trouble) => Trouble;
  /** Called for each request. The result is disposed when the request ends. */
  readonly onRequest?: () => Disposable;
  /** Checks the server after the login. If it rejects, the connection is closed. */
  readonly checkServer?: ((connection: ClientConnection) => Promise<void>) | undefined;
}

/**
 * The lowest and highest API version that the caller of a request accepts. They further restrict the versions that the client and the
 * broker both support.
 */
export interface VersionBounds {
  readonly min?: number;
  readonly max?: number;
}

/** The share of a SASL session's lifetime after which the client re-authenticates. */
const RENEWAL_SHARE = 0.9;
/** The minimum time before a re-authentication. Brokers reject two authentications within a second. */
const LEAST_SESSION_MS = 1000;

/** A request that waits until re-authentication has finished. */
interface Held {
  readonly send: () => void;
  readonly reject: (error: Trouble) => void;
}

interface Waiting {
  readonly resolve: (frame: Uint8Array) => void;
  readonly reject: (error: Trouble) => void;
}

/** The maximum size of a response. Fetch requests ask for far less. */
const MAX_ANSWER_BYTES = 256 * 1024 * 1024;
/**
 * The ApiVersions versions to try. Version 4 is the first that lists features whose minimum level is 0. Version 3 is the first with
 * features. Every broker supports version 0.
 */
const API_VERSIONS_TRIES = [4, 3, 0];
const [TLS_ALERT, TLS_MAJOR_VERSION] = [21, 3];
const NO_BYTES = new Uint8Array(0);

export const formatPlace = ({ host, port }: Place): string => formatHostAndPort(host, port);

/**
 * The settings of a connection's pool of response buffers. It retains enough memory for one Fetch response of the size that a record search
 * requests.
 */
const FRAME_POOL = { retainedBytes: 3 * 1024 * 1024, idleMs: 500 };

/**
 * Maps the buffer of each response that arrived in several chunks to a function that returns the buffer to its connection's pool. No other
 * response shares that buffer.
 */
const assembledFrames = new WeakMap<ArrayBufferLike, () => void>();

/**
 * Returns a response's buffer to its connection's pool for reuse. `part` is any view of that response. After the call, nothing may use any
 * part of the response. Leaving large responses to the garbage collector would cause frequent pauses.
 */
export function freeAnswer(part: Uint8Array): void {
  const giveBack = assembledFrames.get(part.buffer);
  assembledFrames.delete(part.buffer);
  giveBack?.();
}

export class ClientConnection {
  readonly place: Place;
  /** The broker's ApiVersions response, including its features. */
  versions!: ApiVersionsResponse;
  readonly #options: ConnectionOptions;
  readonly #waiting: Waiting[] = [];
  /** The requests that the socket has not accepted completely. It has accepted `#sentBytes` of the first one. */
  readonly #unsent: Uint8Array[] = [];
  #sentBytes = 0;
  readonly #flushed: { readonly resolve: () => void; readonly reject: (error: Trouble) => void }[] = [];
  readonly #framePool: BufferPool;
  #socket: TransportConnection | undefined;
  /** Holds the first bytes of a response's 4-byte length prefix, if a network chunk ended in the middle of that prefix. */
  #head: Uint8Array = NO_BYTES;
  /** The response that is being received. */
  #frame: Uint8Array | undefined;
  #filledBytes = 0;
  #correlationId = 0;
  #answerCount = 0;
  #isClosed = false;
  /** Whether the broker has reported in ApiVersions that it reaches neither the object store nor another broker. */
  #isCutOff = false;
  /** When to re-authenticate, by the monotonic clock. */
  #renewAtMs = Number.POSITIVE_INFINITY;
  /** The requests that wait for re-authentication, in order. Undefined while none is in progress. */
  #held: Held[] | undefined;

  /**
   * Keeps requests in order while large ones are encoded over several event-loop iterations. The promise resolves or rejects when the
   * latest such request is encoded, and later requests wait for it. It is undefined if no encoding is in progress.
   */
  #encoding: Promise<unknown> | undefined;

  private constructor(place: Place, options: ConnectionOptions) {
    this.place = place;
    this.#options = options;
    this.#framePool = new BufferPool({ clock: options.clock, ...FRAME_POOL });
  }

  /** Connects and authenticates. Rejects with the retryable error "broker-unreachable", or with the error of `logIn`. */
  static async open(place: Place, options: ConnectionOptions): Promise<ClientConnection> {
    const connection = new ClientConnection(place, options);
    await connection.#connect();
    try {
      connection.versions = await connection.#negotiate();
      if (options.login !== undefined) await connection.#logIn(options.login);
      if (options.checkServer !== undefined) await options.checkServer(connection);
      return connection;
    } catch (error) {
      connection.close();
      throw error;
    }
  }

  get clock(): Clock {
    return this.#options.clock;
  }

  get isOpen(): boolean {
    return !this.#isClosed;
  }

  /**
   * Sends a request in the highest version that both sides support, and resolves with the response. `message` can be a function that builds
   * the request for that version. Rejects with a Trouble, whose code is "broker-too-old" if there is no common version.
   */
  async request<Request, Response>(
    api: ApiDefinition<Request, Response>,
    message: Request | ((version: number) => Request),
    bounds: VersionBounds = {},
    extraWaitMs = 0,
  ): Promise<Response> {
    const { reword } = this.#options;
    const answer = this.#request(api, message, bounds, extraWaitMs, (held) => this.#sendLoggedIn(held));
    return reword === undefined ? answer : answer.catch((error: unknown) => Promise.reject(reword(keepTrouble(error))));
  }

  async #request<Request, Response>(
    api: ApiDefinition<Request, Response>,
    message: Request | ((version: number) => Request),
    bounds: VersionBounds,
    extraWaitMs: number,
    sendInTurn: (held: Held) => void,
  ): Promise<Response> {
    const version = this.pickVersion(api, bounds);
    const body = typeof message === "function" ? (message as (version: number) => Request)(version) : message;
    const correlationId = this.#nextCorrelationId();
    const frame = await whenDone(this.#encode(api, version, body, correlationId), (sent) => this.#exchange(sent, extraWaitMs, sendInTurn));
    return this.#decode(api, version, frame, correlationId);
  }

  #encode<Request>(
    api: ApiDefinition<Request, unknown>,
    version: number,
    message: Request,
    correlationId: number,
  ): Uint8Array | Promise<Uint8Array> {
    const frame = runSteps(this.#options.clock, api.name, encode(api, version, message, correlationId, this.#options));
    if (this.#encoding === undefined && !(frame instanceof Promise)) return frame;
    const inOrder = Promise.allSettled([this.#encoding, frame]).then(() => frame);
    const forget = (): void => {
      if (this.#encoding === inOrder) this.#encoding = undefined;
    };
    this.#encoding = inOrder;
    inOrder.then(forget, forget);
    return inOrder;
  }

  /**
   * Sends a request that has no response (Produce with acks=0). Resolves when the socket has accepted all of it, and rejects if the
   * connection closes first.
   */
  async sendOnly<Request, Response>(api: ApiDefinition<Request, Response>, message: Request, bounds: VersionBounds = {}): Promise<void> {
    const version = this.pickVersion(api, bounds);
    const encoded = this.#encode(api, version, message, this.#nextCorrelationId());
    const frame = encoded instanceof Promise ? await encoded : encoded;
    if (this.#isClosed) throw connectionTrouble(formatPlace(this.place), "the connection is closed");
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const send = (): void => {
      this.#send(frame);
      if (this.#unsent.length === 0) resolve();
      else this.#flushed.push({ resolve, reject });
    };
    this.#sendLoggedIn({ send, reject });
    await promise;
  }

  /** Returns whether the broker and this client have a version of the API in common. */
  serves(api: { readonly key: number; readonly minVersion: number; readonly maxVersion: number }): boolean {
    const served = this.versions.apiKeys.find(({ apiKey }) => apiKey === api.key);
    return served !== undefined && served.minVersion <= api.maxVersion && api.minVersion <= served.maxVersion;
  }

  pickVersion(
    api: { readonly key: number; readonly name: string; readonly minVersion: number; readonly maxVersion: number },
    bounds: VersionBounds,
  ): number {
    const served = this.versions.apiKeys.find(({ apiKey }) => apiKey === api.key);
    const max = Math.min(bounds.max ?? api.maxVersion, api.maxVersion, served?.maxVersion ?? -1);
    if (served !== undefined && max >= Math.max(bounds.min ?? 0, api.minVersion, served.minVersion)) return max;
    const has = served === undefined ? "does not serve it" : `serves versions ${served.minVersion} to ${served.maxVersion}`;
    throw nonRetryable(
      "broker-too-old",
      `${formatPlace(this.place)} and this client have no common version of ${api.name}: the broker ${has}`,
      "use the client of the broker's release",
    );
  }

  close(): void {
    this.#end("the connection was closed");
    this.#socket?.close();
  }

  #nextCorrelationId(): number {
    this.#correlationId = (this.#correlationId + 1) & 0x7fffffff;
    return this.#correlationId;
  }

  async #logIn(login: ClientLogin): Promise<void> {
    const { clock, random } = this.#options;
    const request: ClientConnection["request"] = (api, message, bounds = {}) =>
      this.#request(api, message, bounds, 0, ({ send }) => send());
    const sessionMs = await logIn({ request, host: this.place.host }, login, random);
    this.#renewAtMs =
      sessionMs === 0 ? Number.POSITIVE_INFINITY : clock.monotonicMs() + Math.max(sessionMs * RENEWAL_SHARE, LEAST_SESSION_MS);
  }

  /**
   * Sends a request, unless a SASL re-authentication is in progress or due. In that case the request is queued until the re-authentication
   * has finished, because the broker accepts no other requests meanwhile.
   */
  #sendLoggedIn(request: Held): void {
    const { clock, login } = this.#options;
    if (this.#held === undefined && login !== undefined && clock.monotonicMs() >= this.#renewAtMs) void this.#renewLogin(login);
    if (this.#held === undefined) request.send();
    else this.#held.push(request);
  }

  async #renewLogin(login: ClientLogin): Promise<void> {
    this.#held = [];
    try {
      await this.#logIn(login);
    } catch (error) {
      // A failed re-authentication closes the connection, so pending requests get a retryable error. If the cause is permanent, such as a
      // changed password, the caller gets that error when it reconnects.
      this.#end(`re-authentication failed: ${messageOf(error)}`);
      this.#socket?.close();
    }
    const held = this.#held;
    this.#held = undefined;
    for (const { send } of held) send();
  }

  async #connect(): Promise<void> {
    const { transport, clock, connectTimeoutMs, tls } = this.#options;
    let isReached = false;
    const events = {
      reached: () => {
        isReached = true;
      },
      data: (chunk: Uint8Array) => this.#take(chunk),
      drained: () => this.#flush(),
      ended: () => this.#endByBroker(),
    };
    const connecting = transport.connect(this.place.host, this.place.port, events, tls);
    try {
      this.#socket = await withDeadline(clock, connectTimeoutMs, connecting, () => {
        throw new ConnectTimeout(connectTimeoutMs);
      });
    } catch (error) {
      connecting.then(
        (socket) => socket.terminate(),
        () => {},
      );
      if (error instanceof Trouble && error.code === "broker-unreachable") throw error;
      if (error instanceof ConnectTimeout) {
        if (!isReached) throw connectionTrouble(formatPlace(this.place), error.message);
        // The kernel accepts connections for a broker that hangs. Without TLS, the first request would time out instead.
        const detail = `no response to the TLS handshake within ${error.limitMs} ms`;
        throw connectionTrouble(formatPlace(this.place), detail, new RequestTimeout());
      }
      // A TLS failure is recognized by the text of the runtime's error message.
      const said = messageOf(error);
      throw connectionTrouble(
        formatPlace(this.place),
        `cannot connect: ${said}`,
        /TLS|SSL|cert|handshake/i.test(said) ? new TlsFailure() : undefined,
      );
    }
  }

  /**
   * Sends ApiVersions, and returns the broker's response. A broker that does not support the request's version answers UNSUPPORTED_VERSION
   * in the format of version 0. The request is then retried with a lower version.
   */
  async #negotiate(): Promise<ApiVersionsResponse> {
    const { softwareVersion, usesShortNames = false } = this.#options;
    for (const version of API_VERSIONS_TRIES) {
      const message = newApiVersionsRequest({ clientSoftwareName: OWN_CLIENT_SOFTWARE, clientSoftwareVersion: softwareVersion });
      if (!usesShortNames && version >= apiVersionsApi.flexibleFrom) message.unknownTaggedFields = STORED_NAMES.write(null);
      const correlationId = this.#nextCorrelationId();
      const frame = await whenDone(this.#encode(apiVersionsApi, version, message, correlationId), (sent) =>
        this.#exchange(sent, 0, ({ send }) => send()),
      );
      const isUnsupported = frame.length >= 6 && ((frame[4] ?? 0) << 8) + (frame[5] ?? 0) === ErrorCodes.UNSUPPORTED_VERSION;
      if (isUnsupported && version !== 0) continue;
      const answer = await this.#decode(apiVersionsApi, version, frame, correlationId);
      this.#isCutOff = ERROR_CAUSE.read(answer)?.kind === "cut-off";
      if (answer.errorCode === ErrorCodes.NONE) return answer;
      throw connectionTrouble(formatPlace(this.place), `the ApiVersions response has error code ${answer.errorCode}`);
    }
    throw connectionTrouble(formatPlace(this.place), "the broker does not support ApiVersions");
  }

  async #exchange(frame: Uint8Array, extraWaitMs: number, sendInTurn: (held: Held) => void): Promise<Uint8Array> {
    const { clock, requestTimeoutMs } = this.#options;
    const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>();
    if (this.#isClosed) throw connectionTrouble(formatPlace(this.place), "the connection is closed");
    const waitMs = requestTimeoutMs + extraWaitMs;
    const timer = clock.schedule(waitMs, () => {
      this.#end(`no response within ${waitMs} ms`, this.#answerCount === 0 ? new RequestTimeout() : new LateResponse());
      this.#socket?.terminate();
    });
    const send = (): void => {
      this.#waiting.push({ resolve, reject });
      this.#send(frame);
    };
    using _watch = this.#options.onRequest?.();
    sendInTurn({ send, reject });
    try {
      return await promise;
    } finally {
      timer.cancel();
    }
  }

  #decode<Response>(
    api: ApiDefinition<unknown, Response>,
    version: number,
    frame: Uint8Array,
    correlationId: number,
  ): Response | Promise<Response> {
    return runSteps(this.#options.clock, api.name, this.#read(api, version, frame, correlationId));
  }

  *#read<Response>(api: ApiDefinition<unknown, Response>, version: number, frame: Uint8Array, correlationId: number): Steps<Response> {
    try {
      const { namePrefix = "" } = this.#options;
      const reader = openReader(frame, namePrefix);
      const header = readResponseHeader(reader, api.responseHeaderVersion(version));
      if (header.correlationId !== correlationId)
        throw new Error(`expected correlation id ${correlationId}, received ${header.correlationId}`);
      const steps = frame.length < READ_IN_STEPS_FROM_BYTES ? undefined : api.readResponseInSteps?.(reader, version);
      return prefixResponse(api.key, steps === undefined ? api.readResponse(reader, version) : yield* steps, namePrefix);
    } catch (error) {
      const detail = messageOf(error);
      this.close();
      throw connectionTrouble(formatPlace(this.place), `the response is not from a Kafka broker: ${detail}`);
    }
  }

  #send(frame: Uint8Array): void {
    this.#unsent.push(frame);
    if (this.#unsent.length === 1) this.#flush();
  }

  #flush(): void {
    for (let first = this.#unsent[0]; first !== undefined && !this.#isClosed; first = this.#unsent[0]) {
      this.#sentBytes += this.#socket?.write(this.#sentBytes === 0 ? first : first.subarray(this.#sentBytes)) ?? 0;
      if (this.#sentBytes < first.length) return;
      this.#sentBytes = 0;
      this.#unsent.shift();
      freeIfLarge(first);
    }
    for (const { resolve } of this.#flushed.splice(0)) resolve();
  }

  #take(chunk: Uint8Array): void {
    let bytes = this.#head.length === 0 ? chunk : Buffer.concat([this.#head, chunk]);
    if (this.#frame !== undefined) {
      bytes = this.#fillFrame(this.#frame, bytes);
      if (bytes.length === 0) this.#socket?.recycle?.(chunk);
    }
    while (bytes.length >= 4) {
      // If the broker's listener expects TLS and gets plain text, it sends a TLS alert and closes the connection.
      const isTlsAlert = bytes[0] === TLS_ALERT && bytes[1] === TLS_MAJOR_VERSION;
      const end = 4 + frameLength(bytes);
      if (end < 4 || end > MAX_ANSWER_BYTES) {
        if (isTlsAlert) this.#endByBroker();
        else this.#end("the response is not from a Kafka broker");
        this.#socket?.terminate();
        return;
      }
      if (bytes.length < end) {
        this.#frame = this.#takeFrame(end - 4);
        this.#filledBytes = 0;
        bytes = this.#fillFrame(this.#frame, bytes.subarray(4));
      } else {
        this.#answer(bytes.subarray(4, end));
        bytes = bytes.subarray(end);
      }
    }
    this.#head = bytes.length === 0 ? NO_BYTES : bytes;
  }

  #takeFrame(lengthBytes: number): Uint8Array {
    const memory = this.#framePool.take(lengthBytes);
    assembledFrames.set(memory.buffer, () => {
      this.#framePool.give(memory);
      if (this.#isClosed) this.#framePool.clear();
    });
    return memory.subarray(0, lengthBytes);
  }

  /**
   * Copies received bytes into the buffer of the current response, and returns the bytes that belong to the next one. Each chunk is copied
   * as it arrives. Copying a large response at once would block the event loop, which matters because brokers use this client too.
   */
  #fillFrame(frame: Uint8Array, bytes: Uint8Array): Uint8Array {
    const part = bytes.subarray(0, frame.length - this.#filledBytes);
    frame.set(part, this.#filledBytes);
    this.#filledBytes += part.length;
    if (this.#filledBytes === frame.length) {
      this.#frame = undefined;
      this.#answer(frame);
    }
    return bytes.subarray(part.length);
  }

  #answer(frame: Uint8Array): void {
    this.#answerCount++;
    this.#waiting.shift()?.resolve(frame);
  }

  /**
   * Throws "broker-unreachable" if the broker has said that it serves no clients, because it reaches neither the object store nor another
   * broker.
   */
  expectNotCutOff(): void {
    if (this.#isCutOff) throw connectionTrouble(formatPlace(this.place), `the broker ${CUT_OFF}`, new CutOff());
  }

  /**
   * Ends a connection that the broker has closed, and adds a hint about the likely cause to the error. If no response has arrived, the
   * listener may need TLS. If only ApiVersions was answered, it may need a SASL login.
   */
  #endByBroker(): void {
    if (this.#isCutOff) {
      this.#end(`the broker closed the connection, because it ${CUT_OFF}`, new CutOff());
      return;
    }
    const { tls, login } = this.#options;
    const missing = [
      ...(tls === undefined && this.#answerCount === 0 ? ["TLS"] : []),
      ...(login === undefined && this.#answerCount <= 1 ? ["authentication"] : []),
    ].join(" or ");
    const hint = missing !== "" ? ` (if its listener needs ${missing}, set security.protocol in --command-config)` : "";
    this.#end(`the broker closed the connection${hint}`, missing === "" ? undefined : new ClosedEarly());
  }

  #end(reason: string, cause?: Error): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#framePool.clear();
    const trouble = connectionTrouble(formatPlace(this.place), reason, cause);
    const held = this.#held?.splice(0) ?? [];
    for (const { reject } of [...this.#waiting.splice(0), ...this.#flushed.splice(0), ...held]) reject(trouble);
  }
}

const frameLength = (bytes: Uint8Array): number =>
  ((bytes[0] ?? 0) << 24) | ((bytes[1] ?? 0) << 16) | ((bytes[2] ?? 0) << 8) | (bytes[3] ?? 0);

function* encode<Request, Response>(
  api: ApiDefinition<Request, Response>,
  version: number,
  message: Request,
  correlationId: number,
  { clientId, namePrefix = "" }: ConnectionOptions,
): Steps<Uint8Array> {
  const writer = openWriter(namePrefix);
  const header = { requestApiKey: api.key, requestApiVersion: version, correlationId, clientId };
  // The frame's length is filled in at the end, so that the records of a Produce are copied only once.
  writer.writeInt32(0);
  writeRequestHeader(writer, header, api.requestHeaderVersion(version));
  const frame = yield* writeInSteps(writer, api.writeRequest, shortenRequest(api.key, message, namePrefix), version);
  viewOf(frame).setInt32(0, frame.length - 4);
  return frame;
}
