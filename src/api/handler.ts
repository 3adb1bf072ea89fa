/** The interface between the server's dispatcher and the handler of a Kafka API. One file per API key implements it. */

import type { Signal } from "../base/waits/plain-signal.ts";
import type { Reader } from "../flow/catch-up-share.ts";
import type { ApiDefinition } from "../protocol/api-definition.ts";
import type { ErrorCause } from "../protocol/causes/error-causes.ts";
import type { Who } from "../security/authorizer.ts";
import type { Quotas } from "../security/quotas.ts";
import type { Arrival } from "../storage/wal/confirmations.ts";
import type { ApiError } from "./answers.ts";
import type { ClientActivity } from "./applications/client-activity.ts";
import type { LargeResponses } from "./listings/large-responses.ts";

/** What a step of a login came to. `illegal`: it was not the time for it. After `illegal` and `failed` the connection ends. */
export type LoginAnswer =
  | { readonly kind: "continue"; readonly message: Uint8Array }
  /** `sessionMs`: the client must log in again within this time; 0: never. */
  | { readonly kind: "done"; readonly message: Uint8Array; readonly sessionMs: number }
  | { readonly kind: "failed"; readonly answer: string; readonly cause?: ErrorCause; readonly message?: Uint8Array }
  | { readonly kind: "illegal" };

/** The login of a connection by SASL. */
export interface LoginPort {
  /** Those that the listener allows. */
  readonly mechanisms: readonly string[];
  /** The client has logged in with a delegation token. */
  readonly isByToken: boolean;
  /** `takesBareTokens`: what follows comes without headers (SaslHandshake 0). */
  choose(mechanism: string, takesBareTokens?: boolean): "chosen" | "unsupported" | "illegal";
  answer(message: Uint8Array): Promise<LoginAnswer>;
}

export interface ConnectionView extends Who, Reader {
  readonly id: number;
  readonly listenerName: string;
  /** "127.0.0.1:51234" */
  readonly remoteAddress: string;
  /** From ApiVersions v3+, "unknown" before. */
  clientSoftwareName: string;
  clientSoftwareVersion: string;
  /** `client.rack`, from the first Fetch on. */
  rack?: string | undefined;
  /**
   * "shop." for a member's Kafka client, which uses short names. Handlers see stored names all the same. Empty or missing: the client uses
   * stored names. It may still be a member, so permissions never depend on this.
   */
  readonly namePrefix?: string;
  /** Set for `weir`, which asks for it in ApiVersions, and for users of the HTTP API. */
  usesStoredNames?: boolean;
  /** Missing where the listener asks for no login. */
  readonly login?: LoginPort | undefined;
  /** Missing where a relay has the connection. The relay records it. */
  readonly activity?: ClientActivity | undefined;
  /** Aborts when the connection closes; waits of its requests end with it. It is made on first use, so frequent requests ask `hasClosed`. */
  readonly closed: AbortSignal;
  readonly isClosed?: boolean;
  /** Stops reading from the connection for `delayMs`. Requests that still arrive are served. */
  pauseReading(delayMs: number): void;
  /** The connection then takes no more requests, and ends when those before are answered. Missing where a relay has it. */
  endAfter?(delayMs: number): void;
}

export function hasClosed(connection: ConnectionView): boolean {
  return connection.isClosed ?? connection.closed.aborted;
}

export interface RequestContext {
  /** "Fetch" */
  readonly apiName: string;
  readonly apiVersion: number;
  readonly correlationId: number;
  readonly clientId: string | null;
  /** Size of the request with its header. */
  readonly requestBytes: number;
  readonly connection: ConnectionView;
  /** What the handler's `noteArrival` gave. */
  readonly arrival?: Arrival | undefined;
  /** A relay has forwarded the request. `mayOvertake`: see `relay/forwarded-produce.ts`. */
  readonly relayed?: { readonly mayOvertake: boolean };
  /**
   * Aborts when the request should wait for records no longer. For a Fetch, a FindCoordinator is queued behind it or the connection has closed.
   * For a part of a ShareFetch, another part has news.
   */
  readonly stopWaiting?: Signal | undefined;
  /**
   * For a handler with `mayOverlap`. The handler calls it when the request has had all its effects, and only waits for them to be durable.
   * The connection's next request may then begin, but never within the call. Without the call, that request waits for the answer.
   */
  readonly onApplied?: (() => void) | undefined;
  /** The time of the request's work in turns that no quota has counted yet (`listings/split-work.ts`). */
  splitMs?: number;
  /** Missing if a relay has forwarded the request. */
  readonly largeResponses?: LargeResponses;
  /** Counts that time. `request-time.ts` sets it if anybody has such a quota. */
  quotas?: Pick<Quotas, "countRequestTime">;
}

/**
 * `undefined` as an answer: none is sent (Produce with acks=0). A handler that throws a Trouble or anything else closes the connection with a log line.
 */
export interface SerialHandler<Request, Response> {
  readonly kind: "serial";
  readonly api: ApiDefinition<Request, Response>;
  /** Versions we serve, within the definition's. */
  readonly minVersion: number;
  readonly maxVersion: number;
  /** True: it may delete the user who asks. The connection then ends after the answer, not before. */
  readonly mayEndOwnLogin?: boolean;
  /** As in `PipelinedHandler`. */
  readonly isFrameFreeAfterAnswer?: boolean;
  /**
   * True: the request begins as soon as the previous one is applied or admitted, so both can share a durable write. It then meets state
   * that is not durable yet. A request that must read what an earlier one has written leaves this out.
   */
  readonly mayOverlap?: boolean;
  /** Called when the request is read, so that requests which queue on one connection share a confirmation. */
  noteArrival?(): Arrival;
  /** Without `mayOverlap`, it begins when every earlier request of the connection has been answered. */
  handle(request: Request, context: RequestContext): Response | undefined | Promise<Response | undefined>;
  /** The answer to a client that lacks the permission to the whole API; see `permissions.ts`. */
  refuse?(request: Request, error: ApiError, context: RequestContext): Response;
}

/** The serial handlers in `handlers/` extend it. `Services`: the members of `ApiServices` that the handler and its helpers use. */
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

/** Requests of a connection that overlap: the next one may begin when `admitted` resolves (undefined: at once). Answers leave in request order all the same. */
export interface PipelinedHandler<Request, Response> {
  readonly kind: "pipelined";
  readonly api: ApiDefinition<Request, Response>;
  readonly minVersion: number;
  readonly maxVersion: number;
  /**
   * True: once the answer has settled nothing refers to the request's frame, also not the answer, so its memory is used again at once.
   * Only where a test poisons the frame.
   */
  readonly isFrameFreeAfterAnswer?: boolean;
  /** `request`'s frame belongs to the handler until the answer settles; records may be patched in place. */
  begin(
    request: Request,
    context: RequestContext,
  ): { readonly admitted: Promise<void> | undefined; readonly answer: Promise<Response | undefined> };
}

/** What a handler that stands before another one has in common with it: all but what it does. */
export function factsOf<Request, Response>(handler: SerialHandler<Request, Response>) {
  const { kind, api, minVersion, maxVersion, mayEndOwnLogin = false, isFrameFreeAfterAnswer = false, mayOverlap = false } = handler;
  return { kind, api, minVersion, maxVersion, mayEndOwnLogin, isFrameFreeAfterAnswer, mayOverlap };
}

// biome-ignore lint/suspicious/noExplicitAny: a registry holds handlers of every message type; each is checked where it is made.
export type ApiHandler = SerialHandler<any, any> | PipelinedHandler<any, any>;

/** For a pipelined request that can begin only after `wait`. The next request of its connection waits too. */
export function beginAfter<Admitted, Answer>(
  wait: Promise<unknown>,
  begin: () => { readonly admitted: Promise<Admitted> | undefined; readonly answer: Promise<Answer> },
): { readonly admitted: Promise<Admitted | undefined>; readonly answer: Promise<Answer> } {
  const begun = wait.then(begin);
  return { admitted: begun.then(({ admitted }) => admitted), answer: begun.then(({ answer }) => answer) };
}
