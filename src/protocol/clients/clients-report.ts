/**
 * What one broker knows about its clients, for `weir cluster clients` and the console. Both ask every broker, and add up the reports.
 *
 * An application is all connections with the same user and client id. Most texts in a report are chosen by clients, so code that displays
 * them must escape them.
 */
import { createHash } from "node:crypto";
import { checked, json, ownCall, pickStrings } from "../own-tags.ts";
import type { ClientError, ClientTopic } from "../report-schemas.ts";

/** Record bytes and requests per second. They are means over the last minute, or since the application first connected. */
export interface ClientRates {
  readonly producedBytes: number;
  readonly fetchedBytes: number;
  readonly requests: number;
}

/** An application's errors that have the same API, error code and resource. Names include the prefix of a tenant. */
export interface ClientErrorFields extends Omit<ClientError, "isProblem"> {
  /**
   * The epoch of a transactional producer whose request this broker has rejected without knowing the cause. The transaction coordinator's
   * report may explain it, in the entry of `ClientsReport.aborts` that has the same epoch.
   */
  readonly unexplainedEpoch?: number | undefined;
  /**
   * The number of these errors in each 30 s of the last hour (`base/rates/trend.ts`). Present if trends were requested, and the error is
   * not routine.
   */
  readonly steps?: readonly number[] | undefined;
}

export const TREND_NAMES = ["connections", "newProducers", "producedBytes", "fetchedBytes", "requests", "throttledShare"] as const;

/**
 * An application's time series, with a value for each 30 s of the last hour (`base/rates/trend.ts`). `connections` is the peak,
 * `newProducers` is a count, and the others are means.
 */
export type ClientTrendFields = Readonly<Record<(typeof TREND_NAMES)[number], readonly number[]>>;

/** Advice about a client setting that is expensive for the application or the cluster. */
export interface ClientHintFields {
  /** A fixed name, such as "connection-per-record". All brokers that see the same client behaviour use the same name. */
  readonly name: string;
  /** The advice as text: what the broker has measured, and what to change. The names of settings are in backticks. */
  readonly text: string;
}

export interface ApplicationFields {
  /**
   * The principal, such as "User:alice", or null if the client has not authenticated. After a wrong password it is the user that was tried,
   * if that user exists.
   */
  readonly principal: string | null;
  /** The client id, or null if no request has named one, as after a failed TLS handshake. Such clients are listed by address. */
  readonly clientId: string | null;
  /**
   * The client libraries from ApiVersions, such as "librdkafka 2.3.0". Like `addresses`, `listeners` and `zones`, this list has only the
   * latest few values.
   */
  readonly software: readonly string[];
  /** The hosts from which the application has connected, without ports. */
  readonly addresses: readonly string[];
  readonly listeners: readonly string[];
  readonly zones: readonly string[];
  /** The number of connections that are open now. */
  readonly connections: number;
  /** The wall times at which the broker has first and last seen the application. */
  readonly firstMs: number;
  readonly lastMs: number;
  readonly rates: ClientRates;
  /**
   * The fraction of the last minute for which the application's connections were throttled, from 0 to 1. The entry "THROTTLED" in `errors`
   * says why.
   */
  readonly throttledShare: number;
  readonly topics: readonly ClientTopic[];
  /** The application's errors, the latest first. */
  readonly errors: readonly ClientErrorFields[];
  readonly hints: readonly ClientHintFields[];
  /** The consumer groups that the application has joined or committed offsets for in the last hour. The names include a tenant's prefix. */
  readonly groups: readonly string[];
  /** The transactional ids that the application has used in the last hour. */
  readonly transactionalIds: readonly string[];
  /**
   * The "host:port" of the first five brokers in the application's last Metadata response. It is present only while the application has
   * done nothing but ask for metadata. Such an application may be idle, be a monitoring tool, or be unable to connect to those brokers. The
   * list is empty if it has not asked yet.
   */
  readonly givenAddresses?: readonly string[] | undefined;
  /**
   * The number of idempotent and transactional producers that the application has started in the last hour. This field and the next are
   * absent if the user sees only a part of the application.
   */
  readonly newProducers?: number | undefined;
  /** The latest topics that this application's requests have auto-created in the last hour. */
  readonly createdTopics?: readonly string[] | undefined;
  /** The application's time series of the last hour. Present if the request has `trends: "all"`. */
  readonly steps?: ClientTrendFields | undefined;
}

/** The fields that identify an application. */
export type ApplicationName = Pick<ApplicationFields, "principal" | "clientId" | "addresses">;

/** The client ids of Weir's own command line and console. */
export const TOOL_CLIENT_IDS: readonly (string | null)[] = ["weir-cli", "weir-http", "weir-doctor"];

/** The maximum length of a name. A broker truncates longer names, and ends them with "…". */
export const MAX_NAME_CHARS = 255;

export interface ClientsRequest {
  /** Only the applications that have used this topic, or got an error for it. */
  readonly topic?: string | undefined;
  readonly principal?: string | undefined;
  readonly clientId?: string | undefined;
  /** Selects only the applications that have used one of these consumer groups or transactional ids. */
  readonly groups?: readonly string[] | undefined;
  readonly transactionalIds?: readonly string[] | undefined;
  /** Selects only the application with this id, which comes from `toApplicationId`. */
  readonly id?: string | undefined;
  /** Selects only the applications with one of these ids. */
  readonly ids?: readonly string[] | undefined;
  /** Asks for time series of the last hour. "errors" selects only those of errors, and "all" adds those of connections and rates. */
  readonly trends?: "errors" | "all" | undefined;
  /** If true, selects only the applications that have a problem at this broker. */
  readonly isFailing?: boolean | undefined;
}

/**
 * A transaction that its coordinator has aborted without a request from the producer. The abort explains why the producer then gets errors
 * for this epoch, at any broker.
 */
export interface AbortFields extends Pick<ClientErrorFields, "reason" | "remedy"> {
  readonly transactionalId: string;
  readonly producerEpoch: number;
}

export interface ClientsReport {
  /**
   * The transactions that this broker's transaction coordinator has aborted on its own in the last hour, most recent first. The request's
   * filters do not apply to this list.
   */
  readonly aborts: readonly AbortFields[];
  readonly applications: readonly ApplicationFields[];
  /** The number of applications that the broker has forgotten in the last hour, because it had too many. */
  readonly forgottenCount: number;
}

/** A broker's report on its clients, reduced to the applications that match the request and that the requesting user may see. */
export interface ClientsAnswer extends ClientsReport {
  /** The number of applications that did not fit into the response. Those with problems are left out last. */
  readonly omittedCount: number;
  /** True if the user may see only some applications. */
  readonly isRestricted?: true | undefined;
}

const pickText = (value: unknown): string | undefined => (typeof value === "string" ? value : undefined);

export const CLIENTS_CALL = ownCall(
  10_190,
  checked<ClientsRequest>(({ topic, principal, clientId, groups, transactionalIds, id, ids, trends, isFailing }) => ({
    topic: pickText(topic),
    principal: pickText(principal),
    clientId: pickText(clientId),
    groups: groups === undefined ? undefined : pickStrings(groups),
    transactionalIds: transactionalIds === undefined ? undefined : pickStrings(transactionalIds),
    id: pickText(id),
    ids: ids === undefined ? undefined : pickStrings(ids),
    trends: trends === "errors" || trends === "all" ? trends : undefined,
    isFailing: isFailing === true,
  })),
  json<ClientsAnswer>(),
);

const PROBLEM_AGE_MAX_MS = 3_600_000;

/**
 * Returns whether a client's error counts as a problem. It does if it occurred in the last hour, and is not a routine error that clients
 * handle in normal operation.
 */
export function isProblem({ isRoutine, lastMs }: ClientErrorFields, nowMs: number): boolean {
  return !isRoutine && nowMs - lastMs <= PROBLEM_AGE_MAX_MS;
}

/** Returns an application's id. It is the same at every broker, and is safe in a URL whatever the client id is. */
export function toApplicationId({ principal, clientId, addresses }: ApplicationName): string {
  const key = JSON.stringify([principal, clientId, clientId === null ? addresses[0] : null]);
  return createHash("sha256").update(key).digest("hex").slice(0, 16);
}

export function isNamed(application: ApplicationName, { principal, clientId, id }: ClientsRequest): boolean {
  return (
    (principal === undefined || principal === application.principal) &&
    (clientId === undefined || clientId === application.clientId) &&
    (id === undefined || id === toApplicationId(application))
  );
}

/** Tests whether an application has one of the request's `ids`. */
export function toIdFilter({ ids }: ClientsRequest): (application: ApplicationName) => boolean {
  const wanted = ids && new Set(ids);
  return (application) => wanted?.has(toApplicationId(application)) ?? true;
}

type UsedNameFields = Pick<ApplicationFields, "groups" | "transactionalIds">;

/**
 * Returns a test of whether an application has used one of the request's groups or transactional ids. Returns undefined if the request has
 * neither list.
 */
export function toNameFilter(request: ClientsRequest): ((application: UsedNameFields) => boolean) | undefined {
  if (request.groups === undefined && request.transactionalIds === undefined) return undefined;
  const toStart = (name: string): string => name.slice(0, MAX_NAME_CHARS);
  const [groups, transactionalIds] = [new Set(request.groups?.map(toStart)), new Set(request.transactionalIds?.map(toStart))];
  const hasAny = (wanted: ReadonlySet<string>, names: readonly string[]): boolean => names.some((name) => wanted.has(toStart(name)));
  return (application) => hasAny(groups, application.groups) || hasAny(transactionalIds, application.transactionalIds);
}
