/**
 * Tracks the client applications of one broker, and counts the broker's error responses. An application is all connections with the same
 * user and client id.
 *
 * At most `MAX_APPLICATIONS` are remembered. To make room for a new one, an application without connections is evicted, preferably one
 * without errors or tuning hints. If all applications have connections, further clients are counted together in one shared entry. So a
 * program that invents a client id for each connection cannot evict a running application. It cannot evict one with errors either, as long
 * as there are others to evict.
 *
 * Evictions are rate-limited, because the garbage collector frees an old entry late. New clients above that rate also use the shared entry,
 * until their connection has lasted a second.
 */

import type { Clock } from "../../base/clock.ts";
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import { hostOf } from "../../base/ip-address.ts";
import { RateMeter } from "../../base/rates/rate-meter.ts";
import type { ImageView, TopicView } from "../../metadata/cluster-metadata.ts";
import type { BatchRules } from "../../partition/batch/batch-validation.ts";
import { WRITE_PERIOD_MS } from "../../protocol/clients/client-findings-report.ts";
import {
  type AbortFields,
  type ApplicationName,
  type ClientsReport,
  type ClientsRequest,
  isNamed,
  toIdFilter,
  toNameFilter,
} from "../../protocol/clients/clients-report.ts";
import { errorInfo } from "../../protocol/error-codes.ts";
import type { RebalanceCause } from "../../protocol/groups/group-history.ts";
import type { WrittenError } from "../../protocol/writer.ts";
import type { Logger, Metrics } from "../../telemetry/telemetry.ts";
import type { ForcedAbort } from "../../transaction/forced-aborts.ts";
import type { ClientZones } from "../../zones/client-zones.ts";
import { findEndpoint } from "../answers.ts";
import { Application, cutText, type ErrorKey, REMEMBERED_MS } from "./application.ts";
import { type ConnectionFailure, explainConnectionFailure } from "./connection-reasons.ts";
import { type ErrorKind, getErrorKind } from "./error-kinds.ts";
import type { Explanation } from "./explanation.ts";
import { FetchPositions } from "./fetch-positions.ts";
import type { ListenerAddresses } from "./metadata-requests.ts";
import { isInternalTopic, WrittenTopics } from "./topic-writes.ts";
import { explainAbort, type TransactionalClaim } from "./transaction-reasons.ts";
import { getExpiredBeforeMs, type TimeRules, type WrittenRecords } from "./written-records.ts";

export const MAX_APPLICATIONS = 2_000;
/** The client id under which clients are counted together when the table of applications has no room for them. */
export const OTHER_CLIENTS = "(further clients)";
const REPLACED_PER_S = 20;
const REPLACED_WINDOW_S = 10;
/** A new connection counts as this many requests in `requestsWithoutRecords`, because its handshakes also take time on the event loop. */
const CONNECTION_REQUESTS = 4;
const MAX_CLAIMS = 1_000;

export interface ApplicationsOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly zones?: Pick<ClientZones, "find"> | undefined;
  /** The port that a listener is bound to. */
  readonly findPort?: ((listenerName: string) => number | undefined) | undefined;
}

export interface TopicSource {
  readonly metadata: { readonly image: Pick<ImageView, "getTopic" | "getTopicById" | "getPartition" | "brokers"> };
  readonly topicRules: { get(topic: TopicView): Pick<BatchRules, "maxMessageBytes" | "brokerLimit"> & TimeRules };
}

export interface ConnectionName {
  readonly principal: string;
  readonly clientId: string | null;
  readonly host: string;
}

export const getErrorName = (code: number): string => errorInfo(code)?.name ?? String(code);

export class Applications {
  readonly options: ApplicationsOptions;
  /** Looks up topics and their configs. It is undefined until the broker has read the metadata log. */
  topics: TopicSource | undefined;
  /** The number of completed requests that carried no records, including those before authentication. New connections count too. */
  requestsWithoutRecords = 0;
  /** The producer that has last initialized each transactional id at this broker. */
  readonly claims = new BoundedMap<string, TransactionalClaim>(MAX_CLAIMS);
  /** The transactions that this broker's transaction coordinator has aborted by force, by transactional id. */
  forcedAborts: ReadonlyMap<string, ForcedAbort> = new Map();
  /**
   * Returns why a member left, or was removed from, a consumer group that this broker coordinates. Returns undefined if the group's
   * rebalance history does not have it.
   */
  findDeparture: (groupId: string, memberId: string) => RebalanceCause | undefined = () => undefined;
  /** The open connections whose user's password has been changed since they authenticated. */
  readonly withOldPassword = new Set<{ readonly name: ConnectionName }>();
  readonly fetchPositions = new FetchPositions();
  readonly writtenTopics: WrittenTopics;
  readonly #all = new Map<string, Application>();
  /**
   * The applications without connections, each with its key in `#all`, in the order in which they disconnected. `troubled` has those with
   * errors or hints, and `quiet` has the others.
   */
  readonly #gone = { quiet: new Map<Application, string>(), troubled: new Map<Application, string>() };
  #others: Application | undefined;
  readonly #replaced = new RateMeter(0);
  #forgotten = { count: 0, lastMs: 0 };
  /**
   * The number of errors in responses, by API name, error code and `ErrorKind`. Each key has a fixed set of values, so the map is bounded.
   */
  readonly #errorCounts = new Map<string, Map<number, Map<ErrorKind, number>>>();

  constructor(options: ApplicationsOptions) {
    this.options = options;
    this.writtenTopics = new WrittenTopics(options.clock.monotonicMs());
    options.metrics.observedSeries(
      "weir_request_errors_total",
      "Errors in responses, one for each partition or other part that has one. A series appears with its first error. `weir cluster clients` says who got them.",
      ["api", "error", "cause"],
      () =>
        [...this.#errorCounts].flatMap(([api, counts]) =>
          [...counts].flatMap(([code, kinds]) =>
            Array.from(kinds, ([cause, value]) => ({ labels: { api, error: getErrorName(code), cause }, value })),
          ),
        ),
    );
  }

  get size(): number {
    return this.#all.size;
  }

  countConnection(): void {
    this.requestsWithoutRecords += CONNECTION_REQUESTS;
  }

  countErrors(apiName: string, errors: readonly WrittenError[]): void {
    const counts = this.#errorCounts.getOrInsertComputed(apiName, () => new Map());
    for (const error of errors) {
      const kinds = counts.getOrInsertComputed(error.code, () => new Map());
      const kind = getErrorKind(apiName, error);
      kinds.set(kind, (kinds.get(kind) ?? 0) + 1 + (error.repeats ?? 0));
    }
  }

  /**
   * Counts a connection for the application with this principal and client id until `leave` is called, and returns that application. If the
   * table of applications has no room, it returns the entry that excess clients share. `isLasting` is true if the connection has been in
   * that shared entry for a second. It may then evict an idle application regardless of the rate limit on evictions.
   */
  join(principal: string | null, clientId: string | null, host: string, nowMs: number, isLasting = false): Application {
    const key = toKey(principal, clientId, host);
    const application = this.#all.get(key) ?? this.#add(key, principal, clientId, nowMs, isLasting);
    this.#gone.quiet.delete(application);
    this.#gone.troubled.delete(application);
    application.countConnection(1, nowMs);
    application.remember(application.addresses, host);
    return application;
  }

  isShared(application: Application): boolean {
    return application === this.#others;
  }

  leave(application: Application, host: string): void {
    application.countConnection(-1, this.options.clock.monotonicMs());
    if (application.connections > 0 || application === this.#others) return;
    const gone = application.hasProblems ? this.#gone.troubled : this.#gone.quiet;
    gone.set(application, toKey(application.principal, application.clientId, host));
  }

  /** Records an error of the application, and logs a sample of the errors at the level `debug`. */
  noteError(application: Application, key: ErrorKey, count: number, nowMs: number, explain: () => Explanation): void {
    const explanation = application.noteError(key, count, nowMs, explain);
    if (explanation === undefined || key.api === null) return;
    this.options.logger.debug("request.error", explanation.reason, {
      api: key.api,
      reason: key.error,
      principal: application.principal,
      client: application.clientId,
      topic: key.topic ?? undefined,
      group: key.group ?? undefined,
      transactionalId: key.transactionalId ?? undefined,
    });
  }

  /** Records a connection that was closed before the client identified itself. */
  noteRefused(error: "TLS_HANDSHAKE_FAILED" | "CONNECTION_CLOSED", failure: ConnectionFailure, listener: string, remote: string): void {
    this.countConnection();
    const [host, nowMs] = [hostOf(remote), this.options.clock.monotonicMs()];
    const application = this.join(null, null, host, nowMs);
    application.remember(application.listeners, listener);
    this.noteError(application, toConnectionError(error), 1, nowMs, () => explainConnectionFailure(failure, listener));
    this.leave(application, host);
  }

  /** Lists the tracked applications. The entry in which excess clients are counted together (`OTHER_CLIENTS`) is left out. */
  list(): IteratorObject<Application> {
    return this.#all.values();
  }

  find({ principal, clientId, addresses }: ApplicationName): Application | undefined {
    return this.#all.get(toKey(principal, clientId, addresses[0] ?? ""));
  }

  /**
   * Returns the addresses that Metadata advertises for a listener. They are read from the metadata image and not from the response, because
   * a large response is already encoded when it is recorded.
   */
  getAddresses(listenerName: string): ListenerAddresses {
    const brokers = [...(this.topics?.metadata.image.brokers() ?? [])].filter(({ isFenced }) => !isFenced);
    const advertised = brokers.flatMap((broker) => findEndpoint(broker, listenerName) ?? []);
    return { advertised, boundPort: this.options.findPort?.(listenerName) };
  }

  /**
   * Refreshes the two values that `written` caches about a topic. One is the topic's write counters for each partition. The other is the
   * cutoff timestamp: records older than it are already past retention. It also sets `written.renewMs` to the time of the next refresh.
   * `key` is the topic's name or id.
   */
  renewWritten(written: WrittenRecords, key: string, nowMs: number): void {
    const [topic, source] = [this.findTopic(key), this.topics];
    const isJudged = topic !== undefined && source !== undefined && !isInternalTopic(topic);
    written.writes = isJudged ? this.writtenTopics.open(topic, source.metadata.image, nowMs) : undefined;
    written.expiredBeforeMs = isJudged ? getExpiredBeforeMs(source.topicRules.get(topic), this.options.clock.wallMs()) : 0;
    written.renewMs = written.writes?.periodEndMs ?? nowMs + WRITE_PERIOD_MS;
  }

  /** `key` is a topic's name or id. */
  findTopic(key: string): TopicView | undefined {
    const image = this.topics?.metadata.image;
    return image?.getTopicById(key) ?? image?.getTopic(key);
  }

  /**
   * Builds the report of this broker's client applications, for `weir cluster clients`. The filters in `request` are applied here only to
   * save work. The caller must apply them again after it has removed what the requester's ACLs hide.
   */
  report(request: ClientsRequest = {}): ClientsReport {
    const { clock } = this.options;
    const [nowMs, wallMs] = [clock.monotonicMs(), clock.wallMs()];
    const isOver = ({ connections, lastMs }: Application): boolean => connections === 0 && nowMs - lastMs > REMEMBERED_MS;
    for (const gone of Object.values(this.#gone)) {
      for (const application of gone.keys()) if (isOver(application)) this.#forget(gone, application);
    }
    if (this.#others !== undefined && isOver(this.#others)) this.#others = undefined;
    const applications = [...this.#all.values(), ...(this.#others === undefined ? [] : [this.#others])].filter(this.#toFilter(request));
    const toWallMs = (atMs: number): number => Math.round(wallMs - (nowMs - atMs));
    return {
      applications: applications.map((each) => each.report(nowMs, toWallMs, (key) => this.findTopic(key)?.name, request.trends)),
      forgottenCount: nowMs - this.#forgotten.lastMs > REMEMBERED_MS ? 0 : this.#forgotten.count,
      aborts: this.#listAborts(nowMs),
    };
  }

  #listAborts(nowMs: number): AbortFields[] {
    const recent = [...this.forcedAborts.values()].filter(({ atMs }) => nowMs - atMs <= REMEMBERED_MS);
    return recent.reverse().map((abort) => {
      const transactionalId = cutText(abort.transactionalId);
      const { reason, remedy = null } = explainAbort({ ...abort, transactionalId });
      return { transactionalId, producerEpoch: abort.producerEpoch, reason, remedy };
    });
  }

  #toFilter(request: ClientsRequest): (application: Application) => boolean {
    const { topic } = request;
    const topicId = topic === undefined ? undefined : this.findTopic(topic)?.topicId;
    const hasName = toNameFilter(request);
    const hasId = toIdFilter(request);
    const ever = Number.NEGATIVE_INFINITY;
    return (application) =>
      (request.isFailing !== true || application.hasProblems) &&
      (topic === undefined || application.hasTopic(topic, topicId)) &&
      (hasName?.({ groups: application.groups.listSince(ever), transactionalIds: application.transactionalIds.listSince(ever) }) ?? true) &&
      isNamed(application, request) &&
      hasId(application);
  }

  #add(key: string, principal: string | null, clientId: string | null, nowMs: number, isLasting: boolean): Application {
    if (this.#all.size >= MAX_APPLICATIONS && !this.#tryMakeRoom(nowMs, isLasting)) {
      this.#others ??= new Application(null, OTHER_CLIENTS, nowMs);
      return this.#others;
    }
    const application = new Application(principal && cutText(principal), clientId && cutText(clientId), nowMs);
    this.#all.set(key, application);
    return application;
  }

  #tryMakeRoom(nowMs: number, isLasting: boolean): boolean {
    const { quiet, troubled } = this.#gone;
    // Choose which disconnected application to evict. Normally it is one without errors or tuning hints (`quiet`). But the others
    // (`troubled`) would then fill the table over time, so they go first once they take half of it.
    const gone = quiet.size === 0 || troubled.size > MAX_APPLICATIONS / 2 ? troubled : quiet;
    const mayReplace = isLasting || this.#replaced.waitMs(nowMs, REPLACED_PER_S, REPLACED_WINDOW_S) === 0;
    const oldest = mayReplace ? gone.keys().next().value : undefined;
    if (oldest !== undefined) {
      this.#replaced.count(nowMs);
      this.#forget(gone, oldest);
    }
    if (oldest === undefined ? !isLasting : nowMs - oldest.lastMs <= REMEMBERED_MS) {
      const before = nowMs - this.#forgotten.lastMs > REMEMBERED_MS ? 0 : this.#forgotten.count;
      this.#forgotten = { count: before + 1, lastMs: nowMs };
    }
    return oldest !== undefined;
  }

  #forget(gone: Map<Application, string>, application: Application): void {
    this.#all.delete(gone.get(application)!);
    gone.delete(application);
  }
}

export function toConnectionError(error: string): ErrorKey {
  return { api: null, error, topic: null, group: null, transactionalId: null, isRoutine: false };
}

/** Returns an application's key in the table of applications. Clients without a client id are told apart by their host address. */
export function toKey(principal: string | null, clientId: string | null, host: string): string {
  return JSON.stringify([principal && cutText(principal), clientId && cutText(clientId), clientId === null ? host : ""]);
}
