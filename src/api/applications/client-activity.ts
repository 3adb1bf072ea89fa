/**
 * Records the requests and errors of one connection in the statistics of its application, which is all connections with the same user and
 * client id. It sees only requests and responses. So a client is recorded at the broker that it is connected to, even if that broker
 * forwards its requests to another.
 *
 * A response without errors costs a few comparisons and additions, and allocates nothing.
 */

import { readBatchProducer } from "../../partition/batch/batch-validation.ts";
import { getInt32, getInt64Number } from "../../protocol/big-endian.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { Records } from "../../protocol/field-types.ts";
import { type FetchRequest, type FetchResponse, fetchApi } from "../../protocol/messages/fetch.ts";
import type { FindCoordinatorRequest } from "../../protocol/messages/find-coordinator.ts";
import { type InitProducerIdRequest, type InitProducerIdResponse, initProducerIdApi } from "../../protocol/messages/init-producer-id.ts";
import { type ListOffsetsRequest, listOffsetsApi } from "../../protocol/messages/list-offsets.ts";
import {
  type PartitionProduceResponse,
  type ProduceRequest,
  type ProduceResponse,
  produceApi,
  type TopicProduceData,
} from "../../protocol/messages/produce.ts";
import { type ShareFetchResponse, shareFetchApi } from "../../protocol/messages/share-fetch.ts";
import { BASE_SEQUENCE_AT, BATCH_HEADER_BYTES, PRODUCER_ID_AT, RECORD_COUNT_AT } from "../../protocol/record-batch.ts";
import { ONLY_TRANSACTION } from "../../protocol/transaction-abort.ts";
import type { WrittenError } from "../../protocol/writer.ts";
import { AclResource, type Denial } from "../../security/authorizer.ts";
import type { Throttling } from "../../security/quotas.ts";
import { type Application, cutText, type TopicUse } from "./application.ts";
import { type Applications, type ConnectionName, getErrorName, toConnectionError } from "./applications.ts";
import { type ConnectionFailure, explainConnectionFailure, explainThrottling } from "./connection-reasons.ts";
import { getErrorKind } from "./error-kinds.ts";
import { explainError } from "./error-reasons.ts";
import { type FoundError, findErrorSubjects } from "./error-subjects.ts";
import type { Explanation } from "./explanation.ts";
import { ConnectionPositions } from "./fetch-positions.ts";
import { MAX_IN_FLIGHT, SHORT_WAIT_MS } from "./hints.ts";
import { isBootstrapRequest } from "./metadata-requests.ts";
import type { TransactionFacts } from "./transaction-reasons.ts";
import { LastName } from "./used-names.ts";
import { WrittenRecords } from "./written-records.ts";

/** The maximum number of errors that are recorded for one response. Further errors are only counted. */
const MAX_ERRORS_OF_RESPONSE = 10;

/**
 * When the table of applications is full, new clients are counted together in one shared entry. A connection in that entry waits this long
 * before it tries again to get an entry of its own.
 */
const SHARED_MS = 1_000;

/** The value of `keyType` in a FindCoordinator request that asks for a group coordinator. */
const GROUP_KEY = 0;

/** What is known so far about the client of a connection. */
export interface ObservedClient {
  readonly principal: string;
  readonly host: string;
  readonly listenerName: string;
  readonly clientId: string | null;
  readonly clientSoftwareName: string;
  readonly clientSoftwareVersion: string;
  readonly rack?: string | undefined;
  readonly login?: { readonly isDone: boolean; readonly hasOldPassword?: boolean } | undefined;
}

/** A request whose response is ready. */
export interface AnsweredRequest {
  readonly handler: { readonly api: { readonly name: string } };
  readonly clientId: string | null;
  /** True for a raw SASL token, which has no request header and so no client id. */
  readonly isBare?: boolean;
  readonly frame: Uint8Array;
  readonly receivedMs: number;
  /** The decoded request. */
  readonly message: unknown;
  readonly errors: readonly WrittenError[] | undefined;
}

export class ClientActivity {
  readonly #applications: Applications;
  readonly #client: ObservedClient;
  #application: Application | undefined;
  /** The connection's principal and client id at the time when it was assigned to `#application`. */
  #principal = "";
  #clientId: string | null = null;
  #joinsAgainMs = Number.POSITIVE_INFINITY;
  #rack: string | undefined;
  #softwareName = "";
  #denial: Denial | undefined;
  #produceCount = 0;
  #hasAskedForProducerId = false;
  /**
   * The producer id from the last batch with sequence number 0 that was sampled on this connection, or -1. It is kept to count how often
   * the client gets a new producer id.
   */
  #producerId = -1;
  readonly #group = new LastName();
  readonly #transactionalId = new LastName();
  #positions: ConnectionPositions | undefined;
  #hasBeenMember = false;
  #isEnded = false;

  constructor(applications: Applications, client: ObservedClient) {
    this.#applications = applications;
    this.#client = client;
    applications.countConnection();
  }

  /**
   * Records a completed request in the application's statistics. The buffer `request.frame` must not have been returned to its pool yet.
   * `openCount` is the number of the connection's requests whose response has not been sent, including this one.
   */
  noteAnswered(request: AnsweredRequest, response: unknown, openCount: number, nowMs: number): void {
    const { errors, message, handler } = request;
    if (errors !== undefined) this.#applications.countErrors(handler.api.name, errors);
    const application = this.#findApplication(request.isBare === true ? this.#client.clientId : request.clientId, nowMs);
    if (application === undefined) {
      this.#applications.requestsWithoutRecords++;
      return;
    }
    application.countRequest(nowMs);
    if (application.metadataRequests !== undefined) this.#noteBeforeWork(application, request, nowMs);
    let fetchedBytes = 0;
    switch (handler.api.name) {
      case produceApi.name:
        this.#noteProduce(application, request, response as ProduceResponse | undefined, openCount, nowMs);
        break;
      case fetchApi.name:
        application.hasConsumed = true;
        if (response === undefined) break;
        this.#getPositions()?.noteFetch(message as FetchRequest, request.frame.length, response as FetchResponse, nowMs);
        fetchedBytes = this.#noteFetch(application, message as FetchRequest, response as FetchResponse);
        break;
      case listOffsetsApi.name:
        if (errors === undefined) this.#getPositions()?.noteListOffsets(message as ListOffsetsRequest, nowMs);
        break;
      case shareFetchApi.name:
        this.#noteGroup(application, request, nowMs);
        for (const { topicId, partitions } of (response as ShareFetchResponse | undefined)?.responses ?? [])
          fetchedBytes += countFetched(application, topicId, partitions);
        break;
      case "OffsetCommit":
        this.#noteGroup(application, request, nowMs);
        break;
      case "Heartbeat":
      case "ConsumerGroupHeartbeat":
      case "ShareGroupHeartbeat":
      case "StreamsGroupHeartbeat":
      case "JoinGroup":
      case "SyncGroup":
        this.#hasBeenMember = true;
        this.#noteGroup(application, request, nowMs);
        break;
      case "TxnOffsetCommit":
        this.#noteGroup(application, request, nowMs);
        this.#noteTransactionalId(application, request, nowMs);
        break;
      case "AddPartitionsToTxn":
      case "AddOffsetsToTxn":
      case "EndTxn":
        this.#noteTransactionalId(application, request, nowMs);
        break;
      case "FindCoordinator":
        if ((message as FindCoordinatorRequest).keyType === GROUP_KEY) application.hasConsumed = true;
        break;
      case initProducerIdApi.name:
        if (isAbort(message as InitProducerIdRequest)) break;
        application.hasProduced = this.#hasAskedForProducerId = true;
        this.#noteTransactionalId(application, request, nowMs);
        if (errors === undefined && startsProducer(message as InitProducerIdRequest)) application.newProducers.add(nowMs, 1);
        this.#noteClaim(message as InitProducerIdRequest, response as InitProducerIdResponse, nowMs);
        break;
      default:
        if (this.#softwareName !== this.#client.clientSoftwareName) this.#describeClient(application);
    }
    if (fetchedBytes === 0 && handler.api.name !== produceApi.name) this.#applications.requestsWithoutRecords++;
    if (errors !== undefined) this.#noteErrors(application, handler.api.name, message, response, errors, nowMs);
    this.#leaveIfEnded();
  }

  /** Records the errors of a Produce request with acks=0. The client receives no response, so they appear nowhere else. */
  noteUnsent(request: ProduceRequest, response: ProduceResponse): void {
    const parts = response.responses.flatMap(({ partitionResponses }) => partitionResponses);
    const errors = parts.filter(({ errorCode }) => errorCode !== ErrorCodes.NONE).map((part) => ({ code: part.errorCode, part }));
    this.#applications.countErrors(produceApi.name, errors);
    const nowMs = this.#now();
    const application = this.#findApplication(this.#client.clientId, nowMs);
    if (application !== undefined) this.#noteErrors(application, produceApi.name, request, response, errors, nowMs);
    this.#leaveIfEnded();
  }

  /** Remembers an ACL denial, so that the explanation of the response's error can name the missing permission. */
  noteDenial(denial: Denial): void {
    this.#denial = denial;
  }

  /** Records a topic that the broker has created automatically for a Metadata request of this client. */
  noteCreatedTopic(name: string): void {
    const nowMs = this.#now();
    this.#findApplication(this.#client.clientId, nowMs)?.createdTopics.note(name, nowMs);
    this.#leaveIfEnded();
  }

  /** Records that the client was throttled. If `throttling` is undefined, the cause is broker overload and not a quota. */
  noteThrottled(throttleMs: number, throttling?: Throttling): void {
    const nowMs = this.#now();
    const application = this.#findApplication(this.#client.clientId, nowMs);
    if (application === undefined) return;
    application.countThrottle(throttleMs, nowMs);
    this.#applications.noteError(application, toConnectionError("THROTTLED"), 1, nowMs, () => explainThrottling(throttling));
    this.#leaveIfEnded();
  }

  /**
   * Records a failed authentication. `user` is set only if that user exists, because any other name may be a password in the wrong field.
   */
  noteFailedLogin(failure: ConnectionFailure, user: string | undefined): void {
    const principal = this.#client.login?.isDone === true ? this.#client.principal : user === undefined ? null : `User:${user}`;
    this.#noteFailure(principal, "SASL_AUTHENTICATION_FAILED", failure);
  }

  /** Records that the broker closes the connection because of something that the client did. */
  noteClosedByBroker(failure: ConnectionFailure): void {
    const { principal, login, clientId } = this.#client;
    const isKnown = login === undefined ? clientId !== null : login.isDone;
    this.#noteFailure(isKnown ? principal : null, "CONNECTION_CLOSED", failure);
  }

  /** Notes whether the connection's password is out of date. It is called after each authentication, and when users have changed. */
  checkPassword(): void {
    const { withOldPassword } = this.#applications;
    if (!this.#isEnded && this.#client.login?.hasOldPassword === true) withOldPassword.add(this);
    else withOldPassword.delete(this);
  }

  /** The connection's user and host, with the client id under which its application is listed. */
  get name(): ConnectionName {
    const { principal, host, clientId } = this.#client;
    return { principal: cutText(principal), host, clientId: this.#application === undefined ? clientId : this.#application.clientId };
  }

  end(): void {
    this.#isEnded = true;
    this.checkPassword();
    this.#positions?.end();
    const application = this.#application;
    if (application !== undefined && this.#produceCount > 0 && this.#produceCount <= 2) {
      application.advance(this.#now());
      application.habits.shortConnectionCount++;
      application.habits.shortConnectionRequests += this.#produceCount;
      if (this.#producerId >= 0) application.habits.shortProducerCount++;
    }
    this.#leaveIfEnded();
  }

  #now(): number {
    return this.#applications.options.clock.monotonicMs();
  }

  /** Returns the tracker of the offsets from which this connection fetches, or undefined after the connection has closed. */
  #getPositions(): ConnectionPositions | undefined {
    if (this.#isEnded) return undefined;
    this.#positions ??= new ConnectionPositions(this.#applications.fetchPositions, this.#client);
    return this.#positions;
  }

  /**
   * Returns the connection's application, and switches to another if the principal or client id has changed. Returns undefined until the
   * client has authenticated.
   */
  #findApplication(clientId: string | null, nowMs: number): Application | undefined {
    const { principal, login } = this.#client;
    const isSame = this.#application !== undefined && clientId === this.#clientId && principal === this.#principal;
    if (isSame && nowMs < this.#joinsAgainMs) return this.#application;
    if (login?.isDone === false) return undefined;
    if (this.#application !== undefined) this.#applications.leave(this.#application, this.#client.host);
    this.#principal = principal;
    this.#clientId = clientId;
    this.#application = this.#applications.join(principal, clientId, this.#client.host, nowMs, isSame);
    this.#joinsAgainMs = this.#applications.isShared(this.#application) ? nowMs + SHARED_MS : Number.POSITIVE_INFINITY;
    this.#describeClient(this.#application);
    this.#group.forget();
    this.#transactionalId.forget();
    return this.#application;
  }

  /**
   * If the connection has closed, removes it from its application's connection count. A request that completes after the close adds the
   * connection to that count again, so this is also called after each request.
   */
  #leaveIfEnded(): void {
    if (!this.#isEnded || this.#application === undefined) return;
    this.#applications.leave(this.#application, this.#client.host);
    this.#application = undefined;
  }

  #describeClient(application: Application): void {
    const client = this.#client;
    const { clientSoftwareName, clientSoftwareVersion, clientId, rack } = client;
    this.#softwareName = clientSoftwareName;
    this.#rack = rack;
    if (clientSoftwareName !== "unknown") application.remember(application.software, `${clientSoftwareName} ${clientSoftwareVersion}`);
    application.remember(application.listeners, client.listenerName);
    application.remember(application.zones, this.#applications.options.zones?.find({ clientId, connection: client }, rack));
  }

  #noteFailure(principal: string | null, error: string, failure: ConnectionFailure): void {
    const { clientId, host, listenerName } = this.#client;
    const nowMs = this.#now();
    const application = this.#applications.join(principal, clientId, host, nowMs);
    this.#describeClient(application);
    const explain = (): Explanation => explainConnectionFailure(failure, listenerName);
    this.#applications.noteError(application, toConnectionError(error), 1, nowMs, explain);
    this.#applications.leave(application, host);
  }

  #noteBeforeWork(application: Application, { handler, message, errors }: AnsweredRequest, nowMs: number): void {
    if (!isBootstrapRequest(handler.api.name, message)) application.metadataRequests = undefined;
    if (handler.api.name !== "Metadata") return;
    const { host, listenerName } = this.#client;
    application.metadataRequests?.note(host, () => this.#applications.getAddresses(listenerName), errors !== undefined, nowMs);
  }

  /**
   * Records the accepted batches of one topic of a Produce request. `answers` has the partition responses, and is undefined if no partition
   * has an error.
   */
  #noteWritten(
    use: TopicUse,
    topicKey: string,
    partitions: TopicProduceData["partitionData"],
    answers: readonly PartitionProduceResponse[] | undefined,
    nowMs: number,
  ): void {
    use.written ??= new WrittenRecords();
    const { written } = use;
    if (nowMs >= written.renewMs) this.#applications.renewWritten(written, topicKey, nowMs);
    for (let at = 0; at < partitions.length; at++) {
      const { index, records } = partitions[at]!;
      const isAccepted = answers === undefined || answers[at]?.errorCode === ErrorCodes.NONE;
      if (isAccepted && records instanceof Uint8Array && records.length >= BATCH_HEADER_BYTES) written.note(index, records, nowMs);
    }
  }

  #noteGroup(application: Application, { message, errors }: AnsweredRequest, nowMs: number): void {
    application.hasConsumed = true;
    const name = (message as { readonly groupId: string | null }).groupId ?? "";
    if (this.#group.isNews(name, errors, nowMs)) application.groups.note(cutText(name), nowMs);
  }

  #noteTransactionalId(application: Application, { message, errors }: AnsweredRequest, nowMs: number): void {
    const named = message as { readonly transactionalId?: string | null; readonly v3AndBelowTransactionalId?: string };
    const name = named.transactionalId ?? named.v3AndBelowTransactionalId ?? "";
    if (this.#transactionalId.isNews(name, errors, nowMs)) application.transactionalIds.note(cutText(name), nowMs);
  }

  #noteProduce(
    application: Application,
    request: AnsweredRequest,
    response: ProduceResponse | undefined,
    openCount: number,
    nowMs: number,
  ): void {
    const { topicData, transactionalId } = request.message as ProduceRequest;
    if (transactionalId !== null) this.#noteTransactionalId(application, request, nowMs);
    for (let topicAt = 0; topicAt < topicData.length; topicAt++) {
      const { name, topicId, partitionData } = topicData[topicAt]!;
      const answers = request.errors === undefined ? undefined : response?.responses[topicAt]?.partitionResponses;
      let bytes = 0;
      for (let at = 0; at < partitionData.length; at++) {
        if (answers === undefined || answers[at]?.errorCode === ErrorCodes.NONE) bytes += measure(partitionData[at]!.records);
      }
      if (bytes === 0) continue;
      const key = name === "" ? topicId : name;
      this.#noteWritten(application.countRecords(key, bytes, true), key, partitionData, answers, nowMs);
    }
    const { habits } = application;
    application.hasProduced = true;
    this.#produceCount++;
    habits.produceCount++;
    habits.produceMs += nowMs - request.receivedMs;
    if (openCount >= MAX_IN_FLIGHT) habits.crowdedCount++;
    // Only the first batch is examined, as a sample of the request.
    const batch = topicData[0]?.partitionData[0]?.records;
    if (!(batch instanceof Uint8Array) || batch.length < BATCH_HEADER_BYTES) return;
    habits.noteBatch(batch.length, getInt32(batch, RECORD_COUNT_AT), request.frame.length);
    if (getInt32(batch, BASE_SEQUENCE_AT) !== 0 || transactionalId !== null) return;
    const producerId = getInt64Number(batch, PRODUCER_ID_AT);
    if (this.#producerId >= 0 && producerId !== this.#producerId) habits.producerChangeCount++;
    this.#producerId = producerId;
  }

  /** Records a Fetch request and its response. Returns the number of record bytes in the response. */
  #noteFetch(application: Application, { maxWaitMs, minBytes }: FetchRequest, { responses, throttleTimeMs }: FetchResponse): number {
    let bytes = 0;
    for (const { topic, topicId, partitions } of responses) bytes += countFetched(application, topic === "" ? topicId : topic, partitions);
    if (bytes === 0 && throttleTimeMs === 0 && (maxWaitMs < SHORT_WAIT_MS || minBytes <= 0)) application.habits.emptyFetchCount++;
    if (this.#rack !== this.#client.rack) this.#describeClient(application);
    return bytes;
  }

  /**
   * Records which client has taken over a transactional id with InitProducerId. A request that has a producer id is ignored, because that
   * producer only bumps its own epoch.
   */
  #noteClaim({ transactionalId, producerId }: InitProducerIdRequest, response: InitProducerIdResponse, nowMs: number): void {
    if (transactionalId === null || producerId !== -1n) return;
    // CONCURRENT_TRANSACTIONS counts as success here. The earlier producer is already fenced, although the new one must retry.
    if (response.errorCode !== ErrorCodes.NONE && response.errorCode !== ErrorCodes.CONCURRENT_TRANSACTIONS) return;
    const { principal, clientId } = this.#application!;
    const producerEpoch = response.errorCode === ErrorCodes.NONE ? response.producerEpoch : Number.POSITIVE_INFINITY;
    const claim = { principal: principal ?? "", clientId, host: this.#client.host, producerEpoch, atMs: nowMs };
    this.#applications.claims.set(cutText(transactionalId), claim);
  }

  #noteErrors(
    application: Application,
    apiName: string,
    request: unknown,
    response: unknown,
    errors: readonly WrittenError[],
    nowMs: number,
  ): void {
    const applications = this.#applications;
    for (const error of findErrorSubjects(request, response, errors, MAX_ERRORS_OF_RESPONSE)) {
      const { subject, code } = error;
      // Skip a failed authentication, because `noteFailedLogin` has already recorded it with its reason.
      if (code === ErrorCodes.SASL_AUTHENTICATION_FAILED) continue;
      const image = applications.topics?.metadata.image;
      const view = subject.topic === undefined ? image?.getTopicById(subject.topicId ?? "") : image?.getTopic(subject.topic);
      const isTopicDenied = code === ErrorCodes.TOPIC_AUTHORIZATION_FAILED && this.#denial?.type === AclResource.TOPIC;
      const topicName = view?.name ?? subject.topic ?? (isTopicDenied ? this.#denial?.name : undefined);
      const key = {
        api: apiName,
        error: getErrorName(code),
        topic: topicName ?? null,
        group: subject.group ?? null,
        transactionalId: subject.transactionalId ?? null,
        isRoutine: getErrorKind(apiName, error) === "routine",
      };
      applications.noteError(application, key, error.count, nowMs, () =>
        explainError({
          ...{ apiName, request, error, topicName, nowMs },
          principal: this.#client.principal,
          topic: view && { ...applications.topics!.topicRules.get(view), ...view },
          denial: this.#denial,
          hasBeenMember: this.#hasBeenMember,
          findDeparture: applications.findDeparture,
          transaction: this.#findTransaction(apiName, request, error),
          isProducer: (this.#produceCount > 0 || this.#hasAskedForProducerId) && !application.hasConsumed,
        }),
      );
    }
  }

  #findTransaction(apiName: string, request: unknown, { subject: { transactionalId } }: FoundError): TransactionFacts | undefined {
    if (transactionalId === undefined) return undefined;
    const batch = apiName === produceApi.name ? (request as ProduceRequest).topicData[0]?.partitionData[0]?.records : undefined;
    const isBatch = batch instanceof Uint8Array && batch.length >= BATCH_HEADER_BYTES;
    const named = request as { readonly producerEpoch?: number; readonly v3AndBelowProducerEpoch?: number };
    const producerEpoch = isBatch ? readBatchProducer(batch).producerEpoch : (named.producerEpoch ?? named.v3AndBelowProducerEpoch);
    if (producerEpoch === undefined || producerEpoch < 0) return undefined;
    const { claims, forcedAborts } = this.#applications;
    return { transactionalId, producerEpoch, claim: claims.get(cutText(transactionalId)), abort: forcedAborts.get(transactionalId) };
  }
}

/** Returns whether an operator's command has sent this InitProducerId only to abort a transaction. Such a request starts no producer. */
function isAbort(request: InitProducerIdRequest): boolean {
  return ONLY_TRANSACTION.read(request) !== undefined;
}

/** Returns whether the request starts a new producer. It does not if a transactional producer sends its producer id to bump its epoch. */
function startsProducer({ transactionalId, producerId }: InitProducerIdRequest): boolean {
  return transactionalId === null || producerId === -1n;
}

function measure(records: Records | null): number {
  return records === null ? 0 : records instanceof Uint8Array ? records.length : records.sizeBytes;
}

/**
 * Adds the fetched bytes of one topic to the application, and returns them. The topic counts as read even without records, unless all its
 * partitions have errors.
 */
function countFetched(
  application: Application,
  topicKey: string,
  partitions: readonly { readonly errorCode: number; readonly records: Records | null }[],
): number {
  let bytes = 0;
  let isRead = false;
  for (const { errorCode, records } of partitions) {
    isRead ||= errorCode === ErrorCodes.NONE;
    bytes += measure(records);
  }
  if (isRead) application.countRecords(topicKey, bytes, false);
  return bytes;
}
