/**
 * Finds the handler for a request frame, and encodes its response. If the user belongs to a tenant, decoding adds the tenant's prefix to
 * names such as those of topics, and encoding removes it.
 *
 * An unsupported API key or version closes the connection, as in Kafka. ApiVersions is the exception: an unknown version of it is answered
 * in version 0, so that a newer client can retry with an older version (KIP-511).
 */

import type { ConnectionFault } from "../api/applications/connection-reasons.ts";
import type { ApiHandler, ConnectionView, RequestContext } from "../api/handler.ts";
import { EncodedResponse, encodeResponse, KEPT_WRITER_BYTES } from "../api/listings/encoded-response.ts";
import { LargeResponses } from "../api/listings/large-responses.ts";
import { runSplit } from "../api/listings/split-work.ts";
import type { WorkAccount, WorkMemory } from "../api/work-memory.ts";
import type { Clock } from "../base/clock.ts";
import { messageOf } from "../base/trouble.ts";
import type { Signal } from "../base/waits/plain-signal.ts";
import { noteWork } from "../base/work/loop-work.ts";
import type { Steps } from "../base/work/steps.ts";
import { DecodeError, TooLargeError } from "../protocol/codec-error.ts";
import { ErrorCodes } from "../protocol/error-codes.ts";
import { READ_IN_STEPS_FROM_BYTES } from "../protocol/lists/read-lists.ts";
import { ENTRIES_AT_ONCE } from "../protocol/lists/write-lists.ts";
import { newSaslAuthenticateRequest, type SaslAuthenticateResponse, saslAuthenticateApi } from "../protocol/messages/sasl-authenticate.ts";
import { Reader } from "../protocol/reader.ts";
import { ScratchWriter } from "../protocol/scratch-writer.ts";
import type { Output, WrittenError } from "../protocol/writer.ts";
import { NO_MESSAGE } from "../security/sasl/exchange.ts";
import type { Arrival } from "../storage/wal/confirmations.ts";
import type { Counter, Histogram, Metrics } from "../telemetry/telemetry.ts";
import { type RequestPrefix, readClientId, readRequestPrefix, tryReadClientId } from "./request-header.ts";

const API_VERSIONS_KEY = 18;
/** Produce and Fetch, which have the keys up to this one, make less of a partition than other APIs. Many of them wait at the same time. */
const LAST_DATA_KEY = 1;
const DATA_ITEM_BYTES = 512;
export const LATENCY_BUCKETS_SECONDS = [0.0005, 0.001, 0.002, 0.003, 0.005, 0.0075, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30];

/** A request is also the account of its work memory. */
export interface RoutedRequest extends WorkAccount {
  readonly kind: "routed";
  readonly handler: ApiHandler;
  readonly apiVersion: number;
  readonly correlationId: number;
  readonly clientId: string | null;
  readonly frame: Uint8Array;
  readonly bodyAt: number;
  /** The version in which the request and its response are encoded. It is `apiVersion`, or 0 for an unsupported version of ApiVersions. */
  readonly codedVersion: number;
  readonly receivedMs: number;
  readonly arrival?: Arrival | undefined;
  /** True for a raw SASL token, which has no header and gets a response without one. */
  readonly isBare?: boolean;
  /** The tenant prefix that `decode` has added to the request's names, and that `encode` removes. */
  namePrefix: string;
  /** The decoded request, set by `decode`. */
  message: unknown;
  /** The estimated memory of `message` and of the work on it, set by `decode`. */
  costBytes: number;
  /** The errors in the response, set by `encode` if there are any. */
  errors: readonly WrittenError[] | undefined;
}

/**
 * The reason why a request is not served and its connection must be closed. `message` names the API and the version, and `clientId` names
 * the client.
 */
export interface Rejection {
  readonly kind: "rejected";
  readonly reason: "unserved" | "malformed" | "too-large" | "login" | "application-limit";
  readonly message: string;
  readonly fault?: ConnectionFault | undefined;
  readonly clientId: string | null;
  readonly api?: string;
}

interface ApiMetrics {
  readonly requests: Counter;
  readonly seconds: Histogram;
}

export class Dispatcher {
  readonly work: WorkMemory;
  readonly #handlers = new Map<number, { readonly handler: ApiHandler; readonly metrics: ApiMetrics }>();
  readonly #clock: Clock;
  readonly #metrics: Metrics;
  readonly #largeResponses = new LargeResponses();
  readonly #scratch = new ScratchWriter(KEPT_WRITER_BYTES);

  constructor(clock: Clock, metrics: Metrics, work: WorkMemory) {
    this.work = work;
    this.#clock = clock;
    this.#metrics = metrics;
  }

  /** Registers the handlers. Until this call, every API is unsupported. */
  setHandlers(handlers: readonly ApiHandler[]): void {
    const metrics = this.#metrics;
    for (const handler of handlers) {
      const labels = { api: handler.api.name };
      this.#handlers.set(handler.api.key, {
        handler,
        metrics: {
          requests: metrics.counter("weir_requests_total", "Completed requests.", labels),
          seconds: metrics.histogram(
            "weir_request_seconds",
            "Time from the arrival of the complete request to the encoded response.",
            LATENCY_BUCKETS_SECONDS,
            labels,
          ),
        },
      });
    }
  }

  /** Returns the number of one API's requests in each bucket of its latency histogram, since the broker started. */
  countLatencies(apiKey: number): ArrayLike<number> {
    return this.#handlers.get(apiKey)?.metrics.seconds.counts ?? [];
  }

  route(frame: Uint8Array): RoutedRequest | Rejection {
    const reader = new Reader(frame);
    let prefix: RequestPrefix;
    try {
      prefix = readRequestPrefix(reader);
    } catch (error) {
      return malformed(`a request header cannot be read: ${messageOf(error)}`, null);
    }
    const { apiKey, apiVersion, correlationId } = prefix;
    const handler = this.#handlers.get(apiKey)?.handler;
    if (handler === undefined) return unserved(`API key ${apiKey} version ${apiVersion} is not served`, String(apiKey), frame);
    noteWork(handler.api.name);
    const isServed = apiVersion >= handler.minVersion && apiVersion <= handler.maxVersion;
    if (!isServed && apiKey !== API_VERSIONS_KEY) {
      const range = `${handler.minVersion} to ${handler.maxVersion}`;
      const message = `API key ${apiKey} (${handler.api.name}) version ${apiVersion} is not served, only ${range}`;
      return unserved(message, handler.api.name, frame);
    }
    try {
      const clientId = readClientId(reader, isServed ? handler.api.requestHeaderVersion(apiVersion) : 1);
      return {
        kind: "routed",
        handler,
        apiVersion,
        correlationId,
        clientId,
        frame,
        bodyAt: isServed ? reader.pos : frame.length,
        codedVersion: isServed ? apiVersion : 0,
        receivedMs: this.#clock.monotonicMs(),
        namePrefix: "",
        message: undefined,
        costBytes: 0,
        heldBytes: 0,
        errors: undefined,
        arrival: handler.kind === "serial" ? handler.noteArrival?.() : undefined,
      };
    } catch (error) {
      const { name } = handler.api;
      return malformed(`the header of ${name} version ${apiVersion} cannot be read: ${messageOf(error)}`, null, name);
    }
  }

  /** Routes a raw SASL token, which follows SaslHandshake version 0, to the handler of SaslAuthenticate. */
  routeToken(frame: Uint8Array): RoutedRequest | Rejection {
    const handler = this.#handlers.get(saslAuthenticateApi.key)?.handler;
    if (handler === undefined) return unserved("SASL authentication is not supported", saslAuthenticateApi.name, frame);
    const receivedMs = this.#clock.monotonicMs();
    return {
      kind: "routed",
      handler,
      apiVersion: 0,
      correlationId: 0,
      clientId: null,
      frame,
      bodyAt: 0,
      codedVersion: 0,
      receivedMs,
      isBare: true,
      namePrefix: "",
      message: undefined,
      costBytes: 0,
      heldBytes: 0,
      errors: undefined,
    };
  }

  /**
   * Decodes the request's body into `request.message`. Returns a rejection if the client has sent a malformed body, or one with too
   * many items. Any other error is thrown. The caller charges `request.costBytes`.
   */
  decode(request: RoutedRequest, connection: ConnectionView): Rejection | undefined {
    if (request.isBare === true) {
      request.message = newSaslAuthenticateRequest({ authBytes: request.frame });
      return undefined;
    }
    try {
      const reader = this.#openBody(request, connection);
      request.message = request.handler.api.readRequest(reader, request.codedVersion);
      request.costBytes = reader.costBytes;
      return undefined;
    } catch (error) {
      return rejectUnreadable(request, error);
    }
  }

  /** Returns whether the request is large enough to need `decodeInSlices` instead of `decode`. */
  isLarge({ frame, bodyAt, handler }: RoutedRequest): boolean {
    return frame.length - bodyAt >= READ_IN_STEPS_FROM_BYTES && handler.kind === "serial" && handler.api.readRequestInSteps !== undefined;
  }

  async decodeInSlices(request: RoutedRequest, context: RequestContext): Promise<Rejection | undefined> {
    try {
      request.message = await runSplit(this.#clock, context, this.#readCharging(request, this.#openBody(request, context.connection)));
      return undefined;
    } catch (error) {
      return rejectUnreadable(request, error);
    }
  }

  /** Decodes a request in steps, and waits for the memory of its items between them. */
  *#readCharging(request: RoutedRequest, reader: Reader): Steps<unknown> {
    const steps = request.handler.api.readRequestInSteps!(reader, request.codedVersion);
    for (let step = steps.next(); ; step = steps.next()) {
      yield this.work.grow(request, reader.costBytes);
      if (step.done === true) return step.value;
    }
  }

  #openBody(request: RoutedRequest, connection: ConnectionView): Reader {
    const reader = new Reader(request.frame, request.bodyAt);
    request.namePrefix = connection.namePrefix ?? "";
    reader.namePrefix = request.namePrefix;
    reader.maxCostBytes = this.work.limitBytes;
    if (request.handler.api.key <= LAST_DATA_KEY) reader.itemBytes = DATA_ITEM_BYTES;
    return reader;
  }

  contextOf(request: RoutedRequest, connection: ConnectionView, stopWaiting: Signal | undefined, onApplied?: () => void): RequestContext {
    const { handler, apiVersion, correlationId, clientId, frame, arrival } = request;
    return {
      apiName: handler.api.name,
      apiVersion,
      correlationId,
      clientId,
      requestBytes: frame.length,
      connection,
      arrival,
      stopWaiting,
      onApplied,
      largeResponses: this.#largeResponses,
      work: { memory: this.work, account: request },
    };
  }

  /**
   * Encodes a response with its length and header, or returns undefined if no response is sent. If encoding its lists takes several
   * event-loop iterations, it returns a promise instead. The caller must then call this again with the promise's result as `response`.
   */
  encode(request: RoutedRequest, response: unknown, context: RequestContext): Output | undefined | Promise<EncodedResponse> {
    const { api } = request.handler;
    const writer = this.#scratch.take();
    writer.namePrefix = request.namePrefix;
    writer.maxBytes = this.work.limitBytes;
    writer.reserveFrameLength();
    if (request.isBare === true) {
      const { errorCode, authBytes } = response as SaslAuthenticateResponse;
      if (errorCode !== ErrorCodes.NONE || authBytes === NO_MESSAGE) return undefined;
      writer.writeRaw(authBytes);
    } else {
      writer.writeInt32(request.correlationId);
      if (api.responseHeaderVersion(request.codedVersion) >= 1) writer.writeTagSection(undefined);
      if (response instanceof EncodedResponse) {
        for (const piece of response.pieces) writer.writePiece(piece);
        request.errors = response.errors;
      } else {
        writer.entriesLeft = ENTRIES_AT_ONCE;
        api.writeResponse(writer, response, request.codedVersion);
        request.errors = writer.errors;
      }
    }
    const isReused = this.#scratch.giveBack(writer);
    if (writer.deferred !== undefined) {
      const encoded = encodeResponse(this.#clock, api, response as object, context);
      return encoded instanceof Promise ? encoded : this.encode(request, encoded, context);
    }
    return isReused ? writer.finishCopy() : writer.finish();
  }

  /**
   * Records the metrics of a response. `openCount` is the number of the connection's requests without a sent response, including this one.
   */
  recordAnswered(request: RoutedRequest, response: unknown, connection: ConnectionView, openCount: number): void {
    const metrics = this.#handlers.get(request.handler.api.key)?.metrics;
    if (metrics === undefined) return;
    const nowMs = this.#clock.monotonicMs();
    metrics.requests.add(1);
    metrics.seconds.observe((nowMs - request.receivedMs) / 1000);
    connection.activity?.noteAnswered(request, response, openCount, nowMs);
  }
}

export function rejectTooLarge({ handler: { api }, apiVersion, clientId }: RoutedRequest, error: TooLargeError): Rejection {
  const message = `${api.name} version ${apiVersion} is too large: ${error.message}`;
  return { kind: "rejected", reason: "too-large", message, fault: "work-too-large", clientId, api: api.name };
}

function rejectUnreadable(request: RoutedRequest, error: unknown): Rejection {
  if (error instanceof TooLargeError) return rejectTooLarge(request, error);
  const { handler, apiVersion, clientId } = request;
  if (!(error instanceof DecodeError)) throw error;
  const { name } = handler.api;
  return malformed(`${name} version ${apiVersion} cannot be read: ${error.message}`, clientId, name);
}

function malformed(message: string, clientId: string | null, api = "unknown"): Rejection {
  return { kind: "rejected", reason: "malformed", message, clientId, api };
}

function unserved(message: string, api: string, frame: Uint8Array): Rejection {
  return { kind: "rejected", reason: "unserved", message, clientId: tryReadClientId(frame), api };
}

/** Returns true if the request's bytes can be reused once its response is ready, because nothing refers to them any more. */
export function leavesNothing(request: RoutedRequest | Rejection): boolean {
  return request.kind === "routed" && request.handler.isFrameFreeAfterAnswer === true;
}
