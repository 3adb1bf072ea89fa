/**
 * Fetch (key 1), versions 4-18.
 *
 * - Long poll: a waiting fetch is woken by changes of its partitions' logs. There is no polling, and no timer for each fetch. Unlike in
 *   Kafka, a FindCoordinator on the same connection also ends the wait (`server/request-queue.ts`).
 * - Supported: incremental sessions (KIP-227), topic ids from v13, leader epochs (KIP-320), and size limits that the first batch may exceed
 *   (KIP-74).
 * - Visibility: only durable records are returned. read_committed sees up to the last stable offset, with the aborted transactions that
 *   overlap the returned records (KIP-98).
 * - Errors: a partition that cannot be read gets KAFKA_STORAGE_ERROR, without affecting the others. A partition that cannot be opened gets
 *   that error too, but does not end the long poll.
 * - Equal requests without a session share one encoded response (`repeated-fetches.ts`).
 * - Stored batches without records are left out (`fetch-gaps.ts`). In the coordinators' internal topics, an offset below the log start
 *   offset does not count as out of range.
 * - zstd batches are sent with every Fetch version, as in Kafka from 4.4. A client that cannot read a codec reports that itself.
 * - ACLs are checked for every topic of a session, and again each time that a waiting fetch reads.
 * - Quotas: a client above its quota gets an empty response with the throttle time, before anything is read.
 * - Overload: on a saturated network, a lagging consumer gets a share of the bandwidth (`flow/catch-up-share.ts`). Only bytes that are sent
 *   count towards it. While the event loop is busy, a consumer that is up to date gets fewer and larger responses
 *   (`flow/fetch-interval.ts`).
 * - Zones: no preferred read replica is named (KIP-392). A relay changes only the leader's address, and takes its records by their own way.
 * - Followers: Weir has none. A client that sends a replica id is served like a consumer. The fields for followers (log start offset,
 *   directory id, high watermark) are ignored.
 */

import { deriveFetchPartitionLimit } from "../../config/limits.ts";
import { toOwnerName } from "../../flow/state/state-owners.ts";
import type { PartitionLog } from "../../partition/partition-log.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type FetchRequest,
  type FetchResponse,
  type fetchApi,
  newFetchResponse,
  type PartitionData,
} from "../../protocol/messages/fetch.ts";
import { CLOSING_EPOCH, OPENING_EPOCH } from "../../protocol/session-epoch.ts";
import type { Counter } from "../../telemetry/telemetry.ts";
import { listNodeEndpoints } from "../answers.ts";
import { describePartition, groupByTopic } from "../fetch/fetch-answer.ts";
import { type FetchRead, type FetchTarget, isBehind, releaseRead, type TargetRead, UNKNOWN_ENDS } from "../fetch/fetch-read.ts";
import { FetchSessions, NO_SESSION, type OpenFetch } from "../fetch/fetch-sessions.ts";
import { countTargets, listForgotten, listTargets } from "../fetch/fetch-targets.ts";
import { type FetchWaitServices, readWhenEnough } from "../fetch/fetch-wait.ts";
import { RepeatedFetches } from "../fetch/repeated-fetches.ts";
import type { PartitionResult } from "../fetch/session-partitions.ts";
import { BaseHandler, hasClosed, type RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import { measureRead, type RecordCountServices, RecordCounts } from "../topics/record-counts.ts";

type Services = FetchWaitServices &
  RecordCountServices &
  Pick<ApiServices, "addresses" | "clientState" | "fetchInterval" | "quotas" | "random" | "storage">;

export class FetchHandler extends BaseHandler<Services, FetchRequest, FetchResponse> {
  readonly api: typeof fetchApi;
  readonly minVersion = 4;
  readonly maxVersion = 18;
  /** The request's buffer can be reused after the response. Only unknown tagged fields refer to it, and nothing reads them. */
  readonly isFrameFreeAfterAnswer = true;
  readonly #counts: RecordCounts;
  readonly #sessions: FetchSessions;
  readonly #repeated: RepeatedFetches;
  readonly #maxBytes: number;
  readonly #bytesOut: Counter;

  constructor(services: Services) {
    super(services);
    const { config, clock, random, metrics, waiters } = services;
    this.#counts = new RecordCounts(services);
    const limitItems = config.getNumber("max.incremental.fetch.session.cache.slots");
    const limit = deriveFetchPartitionLimit(config.memoryBytes * config.getNumber("memory.overcommit.factor"));
    const budget = services.clientState.count("fetch_partitions", limit);
    this.#sessions = new FetchSessions(clock, random, limitItems, budget);
    services.clientState.observe("fetch_sessions", {
      read: () => ({ items: this.#sessions.size, limitItems }),
      listOwners: () => this.#sessions.listOpeners(),
    });
    this.#maxBytes = config.getNumber("fetch.max.bytes");
    this.#bytesOut = metrics.counter("weir_fetched_bytes_total", "Bytes of record batches returned to fetches.");
    this.#repeated = new RepeatedFetches({ services, counts: this.#counts, bytesOut: this.#bytesOut, serve: this.#serve.bind(this) });
    this.api = this.#repeated.api;
    metrics.observedGauge("weir_fetch_sessions", "Incremental fetch sessions held.", () => this.#sessions.size);
    metrics.observedGauge("weir_waiting_fetches", "Fetches that wait for records.", () => waiters.size);
  }

  handle(request: FetchRequest, context: RequestContext): FetchResponse | Promise<FetchResponse | undefined> {
    const repeated = this.#repeated.requests.find(request);
    if (repeated === undefined || !this.#mayShare(request, context)) return this.#serve(request, context, listTargets(request), 0);
    const room = this.services.quotas.getFetchRoom(context);
    if (room.throttleMs > 0) return newFetchResponse({ throttleTimeMs: room.throttleMs });
    return this.#repeated.serve(repeated, context, Math.min(request.maxBytes, this.#maxBytes, room.maxBytes));
  }

  /**
   * Returns whether equal requests can share one response. They cannot if it depends on a fetch session, or on the client's share of a
   * saturated network. A relayed client needs its own too, because its records may take another way than the other bytes.
   */
  #mayShare(request: FetchRequest, context: RequestContext): boolean {
    const { storage } = this.services;
    const { sessionId, sessionEpoch } = request;
    if (sessionId !== NO_SESSION || context.connection.relayed !== undefined) return false;
    if (storage.admission.catchUp.findLimit(context.connection) !== undefined) return false;
    return sessionEpoch === CLOSING_EPOCH || (sessionEpoch === OPENING_EPOCH && !this.#sessions.hasRoom(countTargets(request)));
  }

  async #serve(
    request: FetchRequest,
    context: RequestContext,
    targets: FetchTarget[],
    waitedMs: number,
  ): Promise<FetchResponse | undefined> {
    const usesTopicIds = context.apiVersion >= 13;
    const fetch = this.#sessions.open({
      principal: context.connection.principal,
      sessionId: request.sessionId,
      sessionEpoch: context.apiVersion >= 7 ? request.sessionEpoch : -1,
      usesTopicIds,
      targets,
      forgotten: listForgotten(request),
    });
    if (!("targets" in fetch || "session" in fetch)) return newFetchResponse({ errorCode: sessionErrorCode(fetch.kind) });
    const room = this.services.quotas.getFetchRoom(context);
    if (room.throttleMs > 0) {
      const sessionId = fetch.kind === "incremental" ? fetch.session.id : NO_SESSION;
      return newFetchResponse({ throttleTimeMs: room.throttleMs, sessionId });
    }
    const { fetchInterval, storage, waiters } = this.services;
    const { catchUp } = storage.admission;
    const paceMs = request.minBytes > 0 ? Math.min(fetchInterval.getPauseMs(context.connection), request.maxWaitMs - waitedMs) : 0;
    const share = catchUp.findLimit(context.connection);
    const shareBytes = Math.max(share?.maxBytes ?? Number.POSITIVE_INFINITY, request.minBytes);
    const maxBytes = Math.min(request.maxBytes, this.#maxBytes, room.maxBytes, shareBytes);
    const isReadCommitted = request.isolationLevel === 1;
    const options = {
      context,
      usesTopicIds,
      isReadCommitted,
      minBytes: request.minBytes,
      maxBytes,
      maxWaitMs: request.maxWaitMs,
      waitedMs: waitedMs + Math.max(paceMs, 0),
      stopWaiting: context.stopWaiting ?? context.connection.closed,
    };
    const pauseMs = Math.max(Math.ceil(share?.pauseMs ?? 0), paceMs);
    if (pauseMs > 0) await waiters.wait([], 1, pauseMs, options.stopWaiting);
    const read = await readWhenEnough(this.services, fetch.kind === "incremental" ? fetch : fetch.targets, options);
    if (hasClosed(context.connection)) {
      releaseRead(read);
      return undefined;
    }
    const behind = listBehind(read);
    catchUp.noteResponse(context.connection, read.bytes, behind);
    if (read.bytes > 0 && behind === undefined) fetchInterval.noteUpToDate(context.connection);
    return this.#answer(fetch, read, context, isReadCommitted);
  }

  #answer(fetch: OpenFetch, read: FetchRead, context: RequestContext, isReadCommitted: boolean): FetchResponse {
    const response = newFetchResponse({ throttleTimeMs: this.services.quotas.countFetched(context, read.bytes) });
    let selected: boolean[] | undefined;
    if (fetch.kind === "full") {
      const { principal } = context.connection;
      const owner = this.services.clientState.identify(context.connection, context.clientId);
      response.sessionId = this.#sessions.create(
        { principal, owner, usesTopicIds: context.apiVersion >= 13, opener: toOwnerName(context.connection, context.clientId) },
        fetch.targets,
        read.reads.map(toResult),
      );
    } else if (fetch.kind === "incremental") {
      selected = this.#sessions.select(fetch.session, fetch.epoch, read.reads.map(toResult));
      response.sessionId = fetch.session.id;
      if (selected === undefined) {
        releaseRead(read);
        response.errorCode = ErrorCodes.INVALID_FETCH_SESSION_EPOCH;
        return response;
      }
    } else response.sessionId = NO_SESSION;
    const told = selected === undefined ? read.reads : read.reads.filter((_, index) => selected[index]);
    const partitions = told.map((one) => describePartition(one, context.apiVersion, isReadCommitted));
    response.responses = groupByTopic(told, partitions);
    if (context.apiVersion >= 16) this.#addLeaders(response, told, partitions, context);
    this.#bytesOut.add(read.bytes);
    const ways = context.connection.relayed?.planFetched(read.reads);
    read.reads.forEach(({ log, slice, topic }, index) => {
      if (slice !== undefined) this.#counts.countFetched(context, topic, log, measureRead(slice), ways?.[index]);
    });
    return response;
  }

  /** Adds the current leader (KIP-951) for partitions that this broker does not lead, or leads in another epoch. */
  #addLeaders(response: FetchResponse, reads: readonly TargetRead[], partitions: readonly PartitionData[], context: RequestContext): void {
    const { image } = this.services.metadata;
    const leaders: number[] = [];
    reads.forEach((one, index) => {
      const { errorCode, topic, target } = one;
      if (one.isUnverified || (errorCode !== ErrorCodes.NOT_LEADER_OR_FOLLOWER && errorCode !== ErrorCodes.FENCED_LEADER_EPOCH)) return;
      const view = topic === undefined ? undefined : image.getPartition(topic.topicId, target.partition);
      if (view === undefined) return;
      (partitions[index] as PartitionData).currentLeader = { leaderId: view.ownerNodeId, leaderEpoch: view.leaderEpoch };
      leaders.push(view.ownerNodeId);
    });
    if (leaders.length > 0) response.nodeEndpoints = listNodeEndpoints(this.services, leaders, context);
  }
}

/** Lists the logs in which the consumer still lags, because the response does not reach their end. Returns undefined if there are none. */
function listBehind({ reads }: FetchRead): PartitionLog[] | undefined {
  let logs: PartitionLog[] | undefined;
  for (const one of reads) {
    if (!isBehind(one)) continue;
    logs ??= [];
    logs.push(one.log!);
  }
  return logs;
}

function sessionErrorCode(kind: "unknown-session" | "wrong-epoch" | "topic-id-mismatch"): number {
  if (kind === "unknown-session") return ErrorCodes.FETCH_SESSION_ID_NOT_FOUND;
  return kind === "wrong-epoch" ? ErrorCodes.INVALID_FETCH_SESSION_EPOCH : ErrorCodes.FETCH_SESSION_TOPIC_ID_ERROR;
}

function toResult(one: TargetRead): PartitionResult {
  const ends = (one.errorCode === ErrorCodes.NONE ? one.log : undefined) ?? UNKNOWN_ENDS;
  return {
    errorCode: one.errorCode,
    highWatermark: ends.highWatermark,
    logStartOffset: ends.logStartOffset,
    recordsBytes: one.slice?.sizeBytes ?? 0,
    isDiverging: one.divergingEpoch !== undefined,
  };
}
