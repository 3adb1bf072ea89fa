/**
 * Produce (key 0), versions 3-13. Versions 0-2 are advertised because librdkafka needs that (KAFKA-18659), but they close the connection as
 * in Kafka.
 *
 * - Acks: -1 and 1 get their response when the batch is durable in the WAL. 0 has no response, and an error closes the connection. Any
 *   other value is INVALID_REQUIRED_ACKS.
 * - Order: the next request of the connection starts as soon as this one is appended. If all partitions are open and the WAL's write buffer
 *   has space, the append happens before `begin` returns.
 * - Error codes: if a batch was certainly not appended because of the broker, the code is NOT_LEADER_OR_FOLLOWER. Every client then
 *   refreshes its metadata and retries. If the batch may have been appended, it is REQUEST_TIMED_OUT, which is retriable and "possibly
 *   persisted" for librdkafka. UNKNOWN_SERVER_ERROR is never returned.
 * - Sequences: a batch that may be ahead of its predecessor only because of a temporary rejection or a leader change gets
 *   NOT_LEADER_OR_FOLLOWER (`produce/batch-order.ts`).
 * - Memory: if the memory for producer state is full, a new producer may get NOT_ENOUGH_REPLICAS (`produce/new-producers.ts`).
 * - Transactions: the transaction coordinator is asked before a transaction's first batch in a partition
 *   (`produce/produce-verification.ts`). A transactional batch without a transactional id gets TRANSACTIONAL_ID_AUTHORIZATION_FAILED, as in
 *   Kafka. Bytes that are not a batch are rejected before the coordinator is asked. A batch with invalid content is rejected afterwards.
 * - Bytes that are not a batch: the whole request is rejected, as in Kafka.
 * - Internal topics accept records only from the admin client (INVALID_TOPIC_EXCEPTION).
 * - Schemas: the registry's `_schemas` accepts no records (POLICY_VIOLATION). A topic may demand registered schema ids, or values that
 *   match their schema (`produce/schema-demands.ts`).
 * - Cluster links: a batch for a topic that is copied from another cluster is forwarded to that cluster, or gets POLICY_VIOLATION
 *   (`produce/linked-produce.ts`, which wraps this handler).
 * - ACLs are checked before the topic's existence. A partition that fails these checks takes no part in the transaction.
 * - Failover: a duplicate batch, and an error about a producer's sequence, epoch or transaction, are decided from memory without a write.
 *   So the broker first proves that no failover has fenced it. A broker whose lease has expired appends nothing.
 * - Overload: a request waits until it can be durable soon (`flow/admission.ts`). Its response then carries a throttle time.
 * - Cost: batches with much content are validated in turn with other work, and rewritten ones have a budget (`produce/costly-batches.ts`).
 * - Quotas: a request above its client's quota is served. Its response carries the throttle time, and the connection is paused.
 *
 * A function that contains a closure allocates at every call. So the rare paths that need a closure are in separate functions.
 */

import { UNKNOWN_OWNER } from "../../flow/state/state-owners.ts";
import type { ImageView, TopicView } from "../../metadata/cluster-metadata.ts";
import { findTopicRefusal } from "../../metadata/topics/topic-refusals.ts";
import {
  type BatchProducer,
  type BatchRefusal,
  type CheckedBatch,
  findFramingRefusal,
  inspectFirstBatch,
  readBatchProducer,
  TOO_COSTLY,
  type ValidationContext,
  validateFramedBatch,
} from "../../partition/batch/batch-validation.ts";
import type { AppendOutcome } from "../../partition/partition-log.ts";
import { NO_GUARD } from "../../partition/verification.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { Records } from "../../protocol/field-types.ts";
import {
  newProduceResponse,
  newTopicProduceResponse,
  type PartitionProduceResponse,
  type ProduceRequest,
  produceApi,
  type TopicProduceResponse,
} from "../../protocol/messages/produce.ts";
import { ITEM_BYTES } from "../../protocol/reader.ts";
import type { Reservation } from "../../storage/types.ts";
import { beginAfter, type RequestContext } from "../handler.ts";
import { isAllowed, mayUseRecords, PERMISSIONS } from "../permissions.ts";
import { BatchOrder, type BatchOrderServices } from "../produce/batch-order.ts";
import { makeContentCodecs } from "../produce/content-codecs.ts";
import { CostlyBatches, findContentAllowance } from "../produce/costly-batches.ts";
import { NewProducers } from "../produce/new-producers.ts";
import {
  answerNotAppended,
  type CopyWrites,
  describeRefusal,
  type FramedBatch,
  finishProduce,
  newAnswer,
  type PendingAppend,
  type Produce,
  refuseSeveralProducers,
  refuseUnavailable,
} from "../produce/produce-answers.ts";
import { hasSeveralProducers, needsVerification, type VerifiedAppend } from "../produce/produce-verification.ts";
import {
  hasLease,
  hasUnverifiedIds,
  listAsked,
  type ProduceWaitServices,
  ProduceWaits,
  type SchemaChecks,
} from "../produce/produce-waits.ts";
import type { Begun, ProduceServer } from "../produce/produce-wrapper.ts";
import { RecreatedWriters } from "../produce/recreated-writers.ts";
import { codeOfUnavailable, findProducedTopic } from "../served-log.ts";
import type { ApiServices } from "../services.ts";
import { type RecordCountServices, RecordCounts } from "../topics/record-counts.ts";

type Services = BatchOrderServices &
  ProduceWaitServices &
  RecordCountServices &
  Pick<ApiServices, "authorizer" | "blockCodecs" | "clientState" | "crc32c" | "decompress" | "quotas" | "topicRules">;

const NOT_OWNER: AppendOutcome = { kind: "not-owner" };

/** The only client id that Kafka allows to write to internal topics, which hold the coordinators' state. */
const ADMIN_CLIENT_ID = "__admin_client";

export class ProduceHandler implements ProduceServer {
  readonly kind = "pipelined";
  /**
   * The request's buffer can be reused after the response, because its batches have been copied into the WAL's write buffer by then. The
   * decoded strings and ids are copies too.
   */
  readonly isFrameFreeAfterAnswer = true;
  readonly api = produceApi;
  readonly minVersion = 3;
  readonly maxVersion = 13;
  readonly order: BatchOrder;
  readonly counts: RecordCounts;
  readonly #services: Services;
  readonly #content: Pick<ValidationContext, "scanRecords" | "compress" | "makePortable">;
  readonly #costly: CostlyBatches;
  readonly #newProducers: NewProducers;
  readonly #recreated: RecreatedWriters;
  readonly #schemas: SchemaChecks;
  readonly #waits: ProduceWaits;

  constructor(services: Services, schemas: SchemaChecks) {
    this.#services = services;
    this.#content = makeContentCodecs(services.blockCodecs);
    this.order = new BatchOrder(services);
    this.#costly = new CostlyBatches(services, this.order);
    this.#newProducers = new NewProducers(services);
    this.#recreated = new RecreatedWriters(services);
    this.#schemas = schemas;
    this.counts = new RecordCounts(services);
    this.#waits = new ProduceWaits(services, this.order, schemas, this.#appendAll.bind(this));
  }

  /** Checks the request, appends its batches at once or after a wait, and responds when they are durable. */
  begin(request: ProduceRequest, context: RequestContext, copies?: CopyWrites): Begun {
    const produce = this.#prepare(request, context, copies);
    const begun = produce.postponed === undefined ? this.#beginValidated(produce) : this.#beginLater(produce, produce.postponed);
    if (produce.postponed !== undefined || produce.heldBytes > 0) this.#costly.releaseAfter(produce, begun.answer);
    return begun;
  }

  #beginLater(produce: Produce, postponed: readonly FramedBatch[]): Begun {
    const validated = this.#costly.finish(produce, postponed, (batch) => this.#tryValidate(produce, batch));
    return beginAfter(validated, () => {
      // The partitions are looked up again, because one may have begun to move. Its batch must then wait, or a later one could overtake it.
      for (const append of listAsked(produce)) append.log = undefined;
      return this.#beginValidated(produce);
    });
  }

  #beginValidated(produce: Produce): Begun {
    const asked = listAsked(produce);
    const isTransactional = asked.some(isTransactionalAppend);
    if (isTransactional && hasSeveralProducers(asked)) refuseSeveralProducers(produce);
    else if (asked.length > 0) {
      const reservation = this.#tryReserve(produce, isTransactional);
      if (reservation === undefined) return this.#waits.appendWhenPossible(produce);
      this.#appendAll(produce, reservation, produce.arrivedMs);
    }
    return { admitted: undefined, answer: finishProduce(this.#services, produce) };
  }

  // --- checks ---

  #prepare(request: ProduceRequest, context: RequestContext, copies: CopyWrites | undefined): Produce {
    const { metadata, quotas } = this.#services;
    const { image } = metadata;
    const topics: TopicProduceResponse[] = [];
    const response = newProduceResponse({ responses: topics, throttleTimeMs: quotas.countProduced(context, context.requestBytes) });
    const { acks, transactionalId } = request;
    const produce: Produce = {
      request,
      context,
      copies,
      arrivedMs: this.#services.clock.latestWallMs(),
      acks,
      timeoutMs: request.timeoutMs,
      transactionalId,
      response,
      appends: [],
      refused: [],
      bytes: 0,
      contentBytesLeft: findContentAllowance(context.requestBytes),
      madeBytes: 0,
      heldBytes: 0,
      postponed: undefined,
      memoryWait: undefined,
      needsDurability: false,
      fromMemory: undefined,
      deciding: undefined,
    };
    const firstCheck = inspectBatches(request);
    const refusedTransaction = firstCheck === "transactional" && !this.#mayUseTransaction(transactionalId, context);
    for (const topicData of request.topicData) {
      const topic = findProducedTopic(image, topicData, context.apiVersion);
      const mayWrite = this.#mayWrite(topic, topicData.name, context);
      if (mayWrite && topic !== undefined) this.#recreated.note(image, topic, context.connection);
      const partitions: PartitionProduceResponse[] = [];
      topics.push(newTopicProduceResponse({ name: topicData.name, topicId: topicData.topicId, partitionResponses: partitions }));
      for (const { index, records } of topicData.partitionData) {
        const answer = newAnswer(index);
        partitions.push(answer);
        if (typeof firstCheck === "object") describeRefusal(answer, firstCheck, -1);
        else if (refusedTransaction) answer.errorCode = ErrorCodes.TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
        else if (!mayWrite) answer.errorCode = PERMISSIONS[0].topic.refusal;
        else if (topic === undefined) answer.errorCode = unknownTopicCode(context.apiVersion);
        else if (topic.isInternal && context.clientId !== ADMIN_CLIENT_ID) answer.errorCode = ErrorCodes.INVALID_TOPIC_EXCEPTION;
        else this.#preparePartition(produce, topic, answer, records, image);
        if (answer.errorCode !== ErrorCodes.NONE) this.order.noteEarly(topicData, answer, records);
      }
    }
    return produce;
  }

  #mayUseTransaction(transactionalId: string | null, context: RequestContext): boolean {
    return transactionalId !== null && isAllowed(this.#services, context, PERMISSIONS[0].transaction, transactionalId);
  }

  /**
   * Returns whether ACLs let the client write to the topic. `name` is empty if the request has a topic id. For an unknown id the result is
   * true, so that the client gets UNKNOWN_TOPIC_ID and not an authorization error.
   */
  #mayWrite(topic: TopicView | undefined, name: string, context: RequestContext): boolean {
    if (topic !== undefined) return mayUseRecords(this.#services, context, PERMISSIONS[0], topic.name, topic.isInternal);
    return name === "" || isAllowed(this.#services, context, PERMISSIONS[0].topic, name);
  }

  #preparePartition(produce: Produce, topic: TopicView, answer: PartitionProduceResponse, records: Records | null, image: ImageView): void {
    const { partitions, topicRules } = this.#services;
    const refusal = findTopicRefusal(topic, "write");
    if (refusal !== undefined) {
      answer.errorCode = ErrorCodes.POLICY_VIOLATION;
      answer.errorMessage = refusal;
      return;
    }
    const found = partitions.findForAppend(topic.topicId, answer.index);
    if (found === "unknown-partition" || found === "not-owner") {
      refuseUnavailable(produce, topic, answer, codeOfUnavailable(found), image);
      return;
    }
    const context = this.#makeContext(produce, topic, answer);
    const framing = findFramingRefusal(records as Uint8Array | null, context);
    if (framing !== undefined) {
      describeRefusal(answer, framing, -1);
      return;
    }
    if (produce.acks !== -1 && produce.acks !== 1 && produce.acks !== 0) {
      answer.errorCode = ErrorCodes.INVALID_REQUIRED_ACKS;
      return;
    }
    const rules = topicRules.get(topic);
    const copies = produce.copies?.wasLinked(topic, answer.index, found) === true ? produce.copies : undefined;
    const batchRules = copies === undefined ? rules : copies.chooseRules(produce, topic, answer, records as Uint8Array, rules);
    if (batchRules === undefined) return;
    const batch: FramedBatch = { topic, answer, records: records as Uint8Array, log: found, rules: batchRules, copies };
    if (produce.postponed !== undefined) produce.postponed.push(batch);
    else if (!this.#tryValidate(produce, batch, context)) produce.postponed = [batch];
  }

  #makeContext(produce: Produce, topic: TopicView, answer: PartitionProduceResponse): ValidationContext {
    const { crc32c, decompress } = this.#services;
    const { scanRecords, compress, makePortable } = this.#content;
    return {
      topicName: topic.name,
      partition: answer.index,
      isZstdAllowed: produce.context.apiVersion >= 7,
      crc32c,
      decompress,
      scanRecords,
      compress,
      makePortable,
      allowance: produce,
      nowMs: produce.arrivedMs,
    };
  }

  /** Adds a batch to the request's appends, or rejects it. Returns false if it must be postponed. */
  #tryValidate(produce: Produce, framed: FramedBatch, context = this.#makeContext(produce, framed.topic, framed.answer)): boolean {
    const { topic, answer, records, log, copies } = framed;
    const valid = this.#costly.findRefusal(produce) ?? validateFramedBatch(records, framed.rules, context);
    if (valid === TOO_COSTLY) return false;
    const { schemas, valueCheck } = this.#services.topicRules.get(topic);
    let checked = schemas === undefined || valid.kind === "refused" ? valid : this.#schemas.check(valid, schemas, valueCheck);
    const madeBytes = measureMade(checked);
    if (madeBytes > 0 && !this.#costly.tryCharge(produce, madeBytes)) return false;
    checked = this.#costly.findRefusal(produce) ?? checked;
    if (checked.kind === "refused") {
      const batch = readBatchProducer(records);
      const { image } = this.#services.metadata;
      if (isOfTransaction(batch)) produce.refused.push({ topic, answer, batch, refusal: checked, log, guard: NO_GUARD });
      else describeRefusal(answer, checked, log?.logStartOffset ?? image.getPartition(topic.topicId, answer.index)?.logStartOffset ?? -1);
      return true;
    }
    produce.appends.push({ topic, answer, batch: copies?.adopt(topic, checked) ?? checked, log, guard: NO_GUARD });
    produce.bytes += checked.bytes.length;
    return true;
  }

  // --- append ---

  /** Reserves space in the WAL, if the request has nothing else to wait for. */
  #tryReserve({ appends, refused, bytes, context }: Produce, isTransactional: boolean): Reservation | undefined {
    if (refused.length > 0 || !appends.every(isReady) || !hasLease(this.#services)) return undefined;
    if (isTransactional && needsVerification(appends)) return undefined;
    return this.#services.storage.tryReserve(bytes, appends.length, context.connection);
  }

  /**
   * Appends all batches of the request to their partitions, and releases the space that was reserved for them in the WAL. It is
   * synchronous, so no other request runs between the first append and the last.
   */
  #appendAll(produce: Produce, reservation: Reservation, nowMs: number): void {
    produce.copies?.send(produce);
    for (const append of produce.appends) {
      const { log, batch, answer, guard } = append;
      if (log === undefined || answer.errorCode !== ErrorCodes.NONE) continue;
      if (batch.linked === "forward") continue;
      const owner = log.isNewProducer(batch.producerId) ? this.#newProducers.admit(produce, append) : UNKNOWN_OWNER;
      if (owner === undefined) {
        this.order.noteRefused([append]);
        continue;
      }
      const outcome = this.order.holdsBack(append, log) ? NOT_OWNER : log.append(batch, reservation, nowMs, guard, owner);
      if (outcome.kind === "appended") {
        produce.needsDurability = true;
        this.order.noteAppended(append);
        if (owner !== UNKNOWN_OWNER) this.#newProducers.noteAppended(produce, append);
        answer.baseOffset = BigInt(outcome.baseOffset);
        answer.logAppendTimeMs = batch.logAppendTimeMs === -1 ? -1n : BigInt(batch.logAppendTimeMs);
        answer.logStartOffset = BigInt(log.logStartOffset);
        this.counts.countProduced(produce.context, append.topic, batch.bytes.length, batch.hasKeys);
      } else {
        const isEarly = outcome.kind === "out-of-order" && this.order.isEarly(append, log);
        answerNotAppended(produce, append, log, isEarly ? NOT_OWNER : outcome, this.#services.metadata.image);
      }
    }
    reservation.release();
  }
}

const isReady = (append: PendingAppend): boolean => append.log !== undefined && !hasUnverifiedIds(append);
const isTransactionalAppend = ({ batch }: VerifiedAppend): boolean => batch.isTransactional;

/** Returns the memory that the validation of a batch has left behind. A batch that is stored as it came stays in the request's buffer. */
function measureMade(checked: CheckedBatch | BatchRefusal): number {
  if (checked.kind === "refused") return checked.recordErrors.length * ITEM_BYTES;
  return checked.isRewritten === true ? checked.bytes.length : 0;
}

function unknownTopicCode(apiVersion: number): number {
  return apiVersion >= 13 ? ErrorCodes.UNKNOWN_TOPIC_ID : ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION;
}

/**
 * Looks at the first batch of each partition, as Kafka does before any other check. Returns "transactional" at the first transactional
 * batch, or an error at the first bytes that are not a valid batch. Otherwise it returns "plain".
 */
function inspectBatches(request: ProduceRequest): "transactional" | "plain" | BatchRefusal {
  for (const topic of request.topicData) {
    for (const { records } of topic.partitionData) {
      const verdict = inspectFirstBatch(records as Uint8Array | null);
      if (verdict !== "plain") return verdict;
    }
  }
  return "plain";
}

function isOfTransaction({ producerId, isTransactional }: BatchProducer): boolean {
  return isTransactional && producerId >= 0 && Number.isSafeInteger(producerId);
}
