/**
 * ShareFetch (key 78), versions 1-2.
 *
 * It supports share sessions, acknowledgements, and a long poll that acquires records (KIP-932). Version 2 adds the mode `record_limit`
 * (KIP-1206) and lock renewals (KIP-1222). The acknowledgements are stored before any record is acquired.
 *
 * ACLs, the quota and the broker's lease are checked whenever records are acquired, including after a wait. A throttled request still
 * applies its acknowledgements and advances its session epoch. A broker that was failed over can still redeliver records, until its lease
 * expires or one of its writes is rejected.
 *
 * Unlike in Kafka, transaction markers and empty batches are never acquired, and aborted batches are not sent.
 */

import { PartitionLog } from "../../partition/partition-log.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  newShareFetchResponse,
  type ShareFetchRequest,
  type ShareFetchResponse,
  shareFetchApi,
} from "../../protocol/messages/share-fetch.ts";
import { CLOSING_EPOCH, OPENING_EPOCH } from "../../protocol/session-epoch.ts";
import type { Delivery } from "../../share/delivery.ts";
import type { ShareFailure } from "../../share/share-partition.ts";
import type { SessionPartition, ShareSession } from "../../share/share-sessions.ts";
import type { ApiError } from "../answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { findServedLog } from "../served-log.ts";
import type { ApiServices } from "../services.ts";
import { ShareFetchAnswer } from "../share/share-fetch-answer.ts";
import {
  acknowledge,
  checkMember,
  checkPartition,
  errorOf,
  LeaderHints,
  NOT_LEADER,
  RECORD_LIMIT_MODE,
  SESSION_ERRORS,
  type ShareRequestServices,
} from "../share/share-requests.ts";
import { type RecordCountServices, RecordCounts } from "../topics/record-counts.ts";

type Services = RecordCountServices & ShareRequestServices & Pick<ApiServices, "clientState" | "clock" | "logger" | "quotas" | "waiters">;

/**
 * A share session may have at most this many partitions that are unknown in this broker's metadata. The session keeps such partitions,
 * because they may just have been created.
 */
const MAX_UNKNOWN_PARTITIONS = 1_000;

/**
 * The error that a partition gets in a ShareFetch response, for each kind of failure. The Java client treats none of these codes as fatal.
 */
const FAILURES: Readonly<Record<ShareFailure | "forbidden" | "loading", ApiError>> = {
  ended: NOT_LEADER,
  loading: { code: ErrorCodes.NOT_LEADER_OR_FOLLOWER, message: "The state of the share-partition is not available yet." },
  gone: errorOf(ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION),
  "not-initialized": errorOf(ErrorCodes.UNKNOWN_SERVER_ERROR),
  unreadable: errorOf(ErrorCodes.KAFKA_STORAGE_ERROR),
  forbidden: errorOf(ErrorCodes.TOPIC_AUTHORIZATION_FAILED),
};

const refuse = ({ code, message }: ApiError) => newShareFetchResponse({ errorCode: code, errorMessage: message });

interface Fetch {
  readonly request: ShareFetchRequest;
  readonly context: RequestContext;
  readonly session: ShareSession;
  readonly turn: number;
  readonly answer: ShareFetchAnswer;
  readonly deadlineMs: number;
  throttleMs: number;
}

export class ShareFetchHandler extends BaseHandler<Services, ShareFetchRequest, ShareFetchResponse> {
  readonly api = shareFetchApi;
  readonly minVersion = 1;
  readonly maxVersion = 2;
  readonly #counts = new RecordCounts(this.services);
  readonly #maxBytes = this.services.config.getNumber("fetch.max.bytes");
  readonly #bytesOut = this.services.metrics.counter("weir_share_fetched_bytes_total", "Bytes of record batches returned to share groups.");

  async handle(request: ShareFetchRequest, context: RequestContext): Promise<ShareFetchResponse> {
    const services = this.services;
    const { shares, clock } = services;
    const member = checkMember(services, context, request);
    if ("code" in member) return refuse(member);
    const epoch = request.shareSessionEpoch;
    const acknowledges = request.topics.some(({ partitions }) => partitions.some((one) => one.acknowledgementBatches.length > 0));
    if (isMalformedRenewal(request) || (epoch === OPENING_EPOCH && acknowledges)) return refuse(errorOf(ErrorCodes.INVALID_REQUEST));
    const owner = services.clientState.identify(context.connection, context.clientId);
    const session = shares.sessions.enter(member.groupId, member.memberId, epoch, context.connection, owner);
    // The broker has no room for another share session. As in Kafka, the error is delayed by the request's maximum wait, because an
    // immediate retry would not find room either.
    if (session === "too-many") await services.waiters.wait([], 1, Math.max(0, request.maxWaitMs), context.connection.closed);
    if (typeof session === "string") return refuse(SESSION_ERRORS[session]);
    if (epoch !== CLOSING_EPOCH && !this.#update(session, request)) {
      shares.sessions.end(session);
      return refuse({
        code: ErrorCodes.INVALID_REQUEST,
        message: `The share session has more than ${MAX_UNKNOWN_PARTITIONS} unknown partitions.`,
      });
    }
    const answer = new ShareFetchAnswer(new LeaderHints(services, context));
    const deadlineMs = clock.monotonicMs() + request.maxWaitMs;
    const fetch: Fetch = { request, context, session, turn: session.turn, answer, deadlineMs, throttleMs: 0 };
    const stored = acknowledges ? acknowledge(services, context, member, request) : undefined;
    if (epoch === CLOSING_EPOCH) shares.sessions.end(session);
    if (stored !== undefined) for (const acknowledged of await stored) answer.addAcknowledged(acknowledged);
    const onlyAcknowledges = request.isRenewAck || (acknowledges && request.maxRecords <= 0);
    if (!onlyAcknowledges && session.turn === fetch.turn) await this.#fetch(fetch);
    return answer.build(fetch.throttleMs, shares.getSettings(member.groupId).lockMs);
  }

  /** Adds and removes the session's partitions. Returns false if it has too many unknown partitions. */
  #update(session: ShareSession, { topics, forgottenTopicsData }: ShareFetchRequest): boolean {
    for (const { topicId, partitions } of topics) for (const { partitionIndex } of partitions) session.add(topicId, partitionIndex);
    for (const { topicId, partitions } of forgottenTopicsData) for (const partition of partitions) session.remove(topicId, partition);
    if (session.partitions.size <= MAX_UNKNOWN_PARTITIONS) return true;
    const { image } = this.services.metadata;
    const unknown = [...session.partitions.values()].filter(
      ({ topicId, partition }) => image.getPartition(topicId, partition) === undefined,
    );
    return unknown.length <= MAX_UNKNOWN_PARTITIONS;
  }

  async #fetch(fetch: Fetch): Promise<void> {
    const services = this.services;
    const { request, context, session, answer } = fetch;
    const listed = session.rotate();
    const errors = new Map<SessionPartition, ApiError>();
    const closed: SessionPartition[] = [];
    for (const one of listed) {
      const error = checkPartition(services, context, one);
      if (error !== undefined) errors.set(one, error);
      else if (one.shared === undefined || one.shared.failure !== undefined) closed.push(one);
    }
    if (closed.length > 0) await Promise.all(closed.map((one) => this.#open(fetch, one, errors)));
    if (session.turn !== fetch.turn) return;
    const served = listed.filter((one) => !errors.has(one));
    const isNoneServed = served.length === 0;
    // The request skips its long poll only if a partition's leader has changed, because the client can act on that at once. Other partition
    // errors do not end the wait for the remaining partitions.
    const isUrgent = answer.hasMoved || errors.values().some(({ code }) => code === ErrorCodes.NOT_LEADER_OR_FOLLOWER);
    if (served.length > 0 && this.#getMaxBytes(fetch) !== undefined) {
      const results = await services.shares.fetch(session, {
        memberId: session.memberId,
        partitions: served.map(({ shared }) => shared!),
        maxRecords: request.maxRecords,
        minBytes: Math.min(request.minBytes, request.maxBytes, this.#maxBytes),
        maxWaitMs: isUrgent ? 0 : fetch.deadlineMs - services.clock.monotonicMs(),
        isRecordLimit: request.shareAcquireMode === RECORD_LIMIT_MODE,
        batchSize: request.batchSize,
        getMaxBytes: () => this.#getMaxBytes(fetch),
        mayRead: ({ key }) => checkPartition(services, context, key) === undefined,
      });
      for (const [{ key, log }, result] of results) {
        if (typeof result !== "string") this.#deliver(fetch, log, result);
        else {
          const one = served.find(({ topicId, partition }) => topicId === key.topicId && partition === key.partition)!;
          errors.set(one, checkPartition(services, context, key) ?? FAILURES[result]);
        }
      }
      if (results.values().some((result) => typeof result !== "string")) served.length = 0;
    }
    // If no partition can be opened, delay the error response until the request's deadline. Otherwise the client would repeat its request
    // in a busy loop.
    if (isNoneServed && !isUrgent && errors.values().some(({ code }) => code === ErrorCodes.KAFKA_STORAGE_ERROR))
      await this.#waitOut(fetch);
    if (services.fencing?.hasLease() === false) for (const one of served) errors.set(one, NOT_LEADER);
    for (const one of listed) {
      const error = errors.get(one);
      if (error !== undefined) answer.addError(one, error);
      else if (one.isOwed) answer.add(one);
      one.isOwed = error !== undefined;
    }
  }

  #waitOut({ context, deadlineMs }: Fetch): Promise<void> | undefined {
    const { clock, waiters } = this.services;
    const leftMs = deadlineMs - clock.monotonicMs();
    return leftMs > 0 ? waiters.wait([], 1, leftMs, context.connection.closed) : undefined;
  }

  async #open({ session, turn }: Fetch, one: SessionPartition, errors: Map<SessionPartition, ApiError>): Promise<void> {
    const { metadata, shares } = this.services;
    const log = await findServedLog(this.services, metadata.image.getTopicById(one.topicId), one.partition);
    if (session.turn !== turn) return;
    one.shared?.release();
    one.shared = log instanceof PartitionLog && log.isServing ? shares.retain(session.groupId, log) : undefined;
    if (one.shared !== undefined) return;
    errors.set(one, log instanceof PartitionLog ? NOT_LEADER : errorOf(log.isTrouble ? ErrorCodes.KAFKA_STORAGE_ERROR : log.errorCode));
  }

  /**
   * Returns how many bytes of records the client may acquire now. Returns undefined if the client is above its quota, or if this broker's
   * lease has expired. A broker without a lease may have been fenced by a failover.
   */
  #getMaxBytes(fetch: Fetch): number | undefined {
    const { quotas, fencing } = this.services;
    const room = quotas.getFetchRoom(fetch.context);
    fetch.throttleMs = room.throttleMs;
    return room.throttleMs > 0 || fencing?.hasLease() === false
      ? undefined
      : Math.min(fetch.request.maxBytes, this.#maxBytes, room.maxBytes);
  }

  #deliver(fetch: Fetch, log: PartitionLog, delivery: Delivery): void {
    const { quotas, metadata } = this.services;
    const { sizeBytes } = delivery;
    fetch.answer.addDelivery(log, delivery);
    fetch.throttleMs = quotas.countFetched(fetch.context, sizeBytes);
    this.#bytesOut.add(sizeBytes);
    const records = delivery.acquired.reduce((sum, { firstOffset, lastOffset }) => sum + lastOffset - firstOffset + 1, 0);
    const fetched = { bytes: sizeBytes, records, isForShareGroup: true };
    this.#counts.countFetched(fetch.context, metadata.image.getTopicById(log.topicId), log, fetched);
  }
}

/** A fetch that renews locks must not ask for records. */
function isMalformedRenewal({ isRenewAck, maxBytes, minBytes, maxRecords, maxWaitMs }: ShareFetchRequest): boolean {
  return isRenewAck && (maxBytes !== 0 || minBytes !== 0 || maxRecords !== 0 || maxWaitMs !== 0);
}
