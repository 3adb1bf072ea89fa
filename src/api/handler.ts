/** The interface between the server's dispatcher and the handler of a Kafka API. One file per API key implements it. */

import type { Signal } from "../base/waits/plain-signal.ts";
import type { Reader } from "../flow/catch-up-share.ts";
import type { ApiDefinition } from "../protocol/api-definition.ts";
import type { ErrorCause } from "../protocol/causes/error-causes.ts";
import type { Who } from "../security/authorizer.ts";
import type { Quotas } from "../security/quotas.ts";
import type { Arrival } from "../storage/wal/confirmations.ts";
import type { RelayedSocket } from "../zones/relayed-clients.ts";
import type { ApiError } from "./answers.ts";
import type { ClientActivity } from "./applications/client-activity.ts";
import type { LargeResponses } from "./listings/large-responses.ts";
import type { RequestWork } from "./work-memory.ts";

/**
 * The result of one step of SASL authentication. `illegal` means that the step came in the wrong state. After `illegal` and `failed` the
 * connection is closed.
 */
export type LoginAnswer =
  | { readonly kind: "continue"; readonly message: Uint8Array }
  /** The client must re-authenticate within `sessionMs`. The value 0 means never. */
  | { readonly kind: "done"; readonly message: Uint8Array; readonly sessionMs: number }
  | { readonly kind: "failed"; readonly answer: string; readonly cause?: ErrorCause; readonly message?: Uint8Array }
  | { readonly kind: "illegal" };

/** The SASL authentication of a connection. */
export interface LoginPort {
  /** The mechanisms that the listener allows. */
  readonly mechanisms: readonly string[];
  /** The client has logged in with a delegation token. */
  readonly isByToken: boolean;
  /** Selects the mechanism. With `takesBareTokens`, the following SASL messages have no request header (SaslHandshake v0). */
  choose(mechanism: string, takesBareTokens?: boolean): "chosen" | "unsupported" | "illegal";
  answer(message: Uint8Array): Promise<LoginAnswer>;
}

export interface ConnectionView extends Who, Reader {
  readonly id: number;
  readonly listenerName: string;
  /** The client's address and port, such as "127.0.0.1:51234". */
  readonly remoteAddress: string;
  /** The name of the client's library, from ApiVersions v3 or later. Until then it is "unknown". */
  clientSoftwareName: string;
  clientSoftwareVersion: string;
  /** The consumer's `client.rack`. It is known from its first Fetch request on. */
  rack?: string | undefined;
  /**
   * The tenant's prefix, such as "shop.", if the client is a tenant member that uses names without the prefix. For example, it sends
   * "orders" for the topic "shop.orders". Handlers always see the full names. If the prefix is empty or missing, the client uses full
   * names. That client may still be a member, so permissions never depend on this field.
   */
  readonly namePrefix?: string;
  /**
   * True if the client names topics and groups with their tenant's prefix, such as "shop.orders" instead of "orders". The `weir` command
   * asks for that in ApiVersions, and users of the HTTP API always do it.
   */
  usesStoredNames?: boolean;
  /** Missing if the listener requires no SASL authentication. */
  readonly login?: LoginPort | undefined;
  /** Records what the client does, for diagnostics. */
  readonly activity?: ClientActivity | undefined;
  /**
   * Aborts when the connection closes, which ends the waits of its requests. It is created on first use, so frequent requests call
   * `hasClosed` instead.
   */
  readonly closed: AbortSignal;
  readonly isClosed?: boolean;
  /** True once the socket has closed. `closed` aborts later if requests that had arrived are still being finished. */
  readonly isGone?: boolean;
  /**
   * True while a request has arrived and has not begun. The next requests may then have been sent long ago. A wait for a quota or for a
   * tenant's rate does not count, because a client at its limit always has one.
   */
  readonly hasBacklog?: boolean;
  /** Stops reading from the connection for `delayMs`. Requests that still arrive are served. */
  pauseReading(delayMs: number): void;
  /** Closes the connection gracefully. After `delayMs` it accepts no more requests, and it closes when the earlier ones are complete. */
  endAfter(delayMs: number): void;
  /** Set if a relay copies the client's bytes. */
  readonly relayed?: Pick<RelayedSocket, "noteProduced" | "planFetched"> | undefined;
  /** Set if the client must leave for this broker's new address. It names the step of `TURN_AWAY_MS`. */
  readonly turnAway?: "pause" | "reject" | undefined;
}

export function hasClosed(connection: ConnectionView): boolean {
  return connection.isClosed ?? connection.closed.aborted;
}

export interface RequestContext {
  /** The API's name, such as "Fetch". */
  readonly apiName: string;
  readonly apiVersion: number;
  readonly correlationId: number;
  readonly clientId: string | null;
  /** Size of the request with its header. */
  readonly requestBytes: number;
  readonly connection: ConnectionView;
  /**
   * The moment at which the request was read from the socket, as returned by the handler's `noteArrival`. A check that this broker has not
   * been fenced counts for this request only if it began after that moment.
   */
  readonly arrival?: Arrival | undefined;
  /**
   * A signal that ends the request's wait for records. For a Fetch, it fires when a FindCoordinator request is queued behind the Fetch, or
   * when the connection closes.
   */
  readonly stopWaiting?: Signal | undefined;
  /**
   * Lets the connection's next request begin before this one has its response. A handler with `mayOverlap` calls it once the request's
   * changes are applied in memory, and only need to become durable. The next request never begins synchronously within the call.
   */
  readonly onApplied?: (() => void) | undefined;
  /**
   * The processing time of this request that the request quota has not counted yet. It comes from work that was spread over several
   * event-loop iterations (`listings/split-work.ts`).
   */
  splitMs?: number;
  /** Limits the large responses that are built at the same time. */
  readonly largeResponses?: LargeResponses;
  /** The memory for the request's items and its response. */
  readonly work?: RequestWork;
  /**
   * The quotas that are charged for `splitMs`, the time that the request uses in later event-loop iterations. `request-time.ts` sets this
   * field if any client has a `request_percentage` quota.
   */
  quotas?: Pick<Quotas, "countRequestTime">;
}

/**
 * A handler whose requests run one after another on a connection. If it returns undefined, no response is sent. If it throws a Trouble or
 * anything else, the error is logged and the connection is closed.
 */
export interface SerialHandler<Request, Response> {
  readonly kind: "serial";
  readonly api: ApiDefinition<Request, Response>;
  /** The range of versions that the broker serves. It lies within the range that `api` defines. */
  readonly minVersion: number;
  readonly maxVersion: number;
  /** Whether the request may delete the user who sends it. The connection is then closed only after the response. */
  readonly mayEndOwnLogin?: boolean;
  /**
   * Whether the buffer with the request's bytes can be reused once the response is ready. Nothing may refer to the buffer then, not even
   * the response.
   */
  readonly isFrameFreeAfterAnswer?: boolean;
  /**
   * Whether the request may begin before the connection's previous request is durable, so that both can share one WAL write. It begins as
   * soon as the previous request has had its effects in memory, and so it sees state that is not durable yet. An API that must read what an
   * earlier request has made durable does not set this.
   */
  readonly mayOverlap?: boolean;
  /**
   * Called when the request is read from the socket, to mark that moment. A later check that no failover has fenced this broker then counts
   * for all requests that arrived before the check began (`fencing/answer-rules.ts`).
   */
  noteArrival?(): Arrival;
  /** Handles one request. Without `mayOverlap`, it is called only when every earlier request of the connection has been answered. */
  handle(request: Request, context: RequestContext): Response | undefined | Promise<Response | undefined>;
  /** Builds the response for a client that is not authorized for the whole API. See `permissions.ts`. */
  refuse?(request: Request, error: ApiError, context: RequestContext): Response;
}

/** The base class of the serial handlers in `handlers/`. `Services` is the subset of `ApiServices` that the handler and its helpers use. */
export abstract class BaseHandler<Services, Request, Response> implements SerialHandler<Request, Response> {
  readonly kind = "serial";
  abstract readonly api: ApiDefinition<Request, Response>;
  abstract readonly minVersion: number;
  abstract readonly maxVersion: number;
  protected readonly services: Services;

  constructor(services: Services) {
    this.services = services;
  }

  abstract handle(request: Request, context: RequestContext): Response | undefined | Promise<Response | undefined>;
  refuse?(request: Request, error: ApiError, context: RequestContext): Response;
}

/**
 * A handler whose requests overlap on a connection. The next request may begin when `admitted` resolves, or at once if it is undefined.
 * Responses are still sent in request order.
 */
export interface PipelinedHandler<Request, Response> {
  readonly kind: "pipelined";
  readonly api: ApiDefinition<Request, Response>;
  readonly minVersion: number;
  readonly maxVersion: number;
  /**
   * Whether the buffer with the request's bytes (its frame) can be reused as soon as `answer` resolves or rejects. Nothing may refer to the
   * buffer then, not even the response. Set it only if a test proves that by overwriting the frame.
   */
  readonly isFrameFreeAfterAnswer?: boolean;
  /**
   * Starts a request. The buffer with its bytes belongs to the handler until `answer` resolves or rejects, so records may be modified in
   * place.
   */
  begin(
    request: Request,
    context: RequestContext,
  ): { readonly admitted: Promise<void> | undefined; readonly answer: Promise<Response | undefined> };
}

/** Returns all properties of a handler except its methods. Code that wraps a handler copies these into the wrapper. */
export function factsOf<Request, Response>(handler: SerialHandler<Request, Response>) {
  const { kind, api, minVersion, maxVersion, mayEndOwnLogin = false, isFrameFreeAfterAnswer = false, mayOverlap = false } = handler;
  return { kind, api, minVersion, maxVersion, mayEndOwnLogin, isFrameFreeAfterAnswer, mayOverlap };
}

// biome-ignore lint/suspicious/noExplicitAny: a registry holds handlers of every message type; each is checked where it is made.
export type ApiHandler = SerialHandler<any, any> | PipelinedHandler<any, any>;

/**
 * Delays the start of a pipelined request, such as Produce, until `wait` resolves. The next request of the same connection is delayed too.
 */
export function beginAfter<Admitted, Answer>(
  wait: Promise<unknown>,
  begin: () => { readonly admitted: Promise<Admitted> | undefined; readonly answer: Promise<Answer> },
): { readonly admitted: Promise<Admitted | undefined>; readonly answer: Promise<Answer> } {
  const begun = wait.then(begin);
  return { admitted: begun.then(({ admitted }) => admitted), answer: begun.then(({ answer }) => answer) };
}
