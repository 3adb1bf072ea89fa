/**
 * Wraps the Produce handler, for topics that a cluster link copies, or has copied, from a source cluster. A batch for such a copy is
 * validated, and then forwarded to the source.
 *
 * - Waiting: while a topic is being promoted to a writable topic, or its partition is moving to another broker, the whole request waits
 *   before it is validated. Later requests of the same connection wait behind it, so the batches stay in order.
 * - Rejection: POLICY_VIOLATION is returned only after catching up with the metadata log (`topics/copy-check.ts`).
 * - Error codes: NOT_ENOUGH_REPLICAS if the batch was not written, and REQUEST_TIMED_OUT if it may have been. All clients retry both at
 *   this broker. The source's own error code is returned only if it is about the batch.
 * - Order: after a batch has failed with one of these codes, the client's connection may write nothing more to that partition, and is
 *   closed. If the batch was never forwarded, closing waits until the partition is writable again, because other topics share the
 *   connection. Later batches that have already reached the source cannot be stopped. If they have no producer id, the client is made to
 *   retry them too. They are then duplicated, but the retried batches are in order.
 * - Producer ids: a batch's producer id is replaced if the source cluster may have assigned the same id
 *   (`metadata/links/early-producer-ids.ts`).
 */

import { withDeadline } from "../../base/waits/deadline.ts";
import type { Forward, Forwarder } from "../../link/forward/forwarder.ts";
import { type ForwardOutcome, isFailure, notWritten, unknown } from "../../link/forward/source-answers.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import { mayNameLink } from "../../metadata/links/copy-refusals.ts";
import { findSubstituteId } from "../../metadata/links/early-producer-ids.ts";
import { LINKS } from "../../metadata/links/link-maps.ts";
import { findCopy, LEADER_EPOCH_DISTANCE, type LinkedTopic } from "../../metadata/topics/copied-topics.ts";
import { patchProducerId } from "../../partition/batch/batch-layout.ts";
import { type BatchRules, readBatchProducer } from "../../partition/batch/batch-validation.ts";
import type { PartitionLog } from "../../partition/partition-log.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { PartitionProduceData, PartitionProduceResponse, ProduceRequest } from "../../protocol/messages/produce.ts";
import { BATCH_HEADER_BYTES } from "../../protocol/record-batch.ts";
import { type StreamId, type StreamKey, streamKey } from "../../storage/types.ts";
import { clampDeadline } from "../answers.ts";
import type { ConnectionView, RequestContext } from "../handler.ts";
import type { ProduceHandler } from "../handlers/00-produce.ts";
import { findProducedTopic } from "../served-log.ts";
import type { ApiServices } from "../services.ts";
import { CopyChecks } from "../topics/copy-check.ts";
import type { CopyWrites, PendingAppend, Produce, ProducedBatch } from "./produce-answers.ts";
import { type Begun, ProduceWrapper } from "./produce-wrapper.ts";

type Services = Pick<ApiServices, "clock" | "crc32c" | "links" | "metadata" | "partitions">;

/** The maximum time for which a Produce request waits for a linked topic to become writable. Promoting the topic takes at most 10 s. */
const HOLD_MS = 12_000;
/**
 * A batch is forwarded to a link's source cluster only while the local copy of its partition is at most a few seconds behind
 * (`isFollowing`). This is the maximum time for which batches wait for that. The wait is needed because the lag of a newly opened partition
 * is unknown until its first fetch.
 */
const FOLLOWING_WAIT_MS = 1_000;
const POLL_MS = 20;
/**
 * After a batch for a linked topic has failed, the same connection's batches for that partition are rejected for this long. The batches
 * that were in flight behind the failed one arrive within this time.
 */
const FAILURE_REMEMBERED_MS = 30_000;
/**
 * The timeout for forwarding a Produce request with acks=0 to a link's source cluster. The client waits for no response, so the request's
 * own timeout is meaningless.
 */
const UNACKNOWLEDGED_MS = 30_000;
/**
 * The value of `logStartOffset` in an UNKNOWN_PRODUCER_ID response that makes Java's transactional producer abort its transaction. With any
 * real offset, and with -1, it retries the batch instead.
 */
const NO_RETRY_LOG_START = -2n;
const EARLIER_FAILED = "an earlier batch of this connection has failed";

/** The state of the batches that one client connection has sent to one partition of a linked topic. */
interface Queue {
  unanswered: number;
  /** How many of the unanswered batches were not forwarded, and wait for their rejection to be confirmed. */
  unconfirmed: number;
  /** Resolves when all batches so far have their outcome. */
  last: Promise<unknown>;
  /** The monotonic time at which a batch last failed. */
  failedMs: number;
  hasWritten: boolean;
  /** Whether a forwarded batch has failed with a retriable error. */
  isBroken: boolean;
}

export class LinkedProduce extends ProduceWrapper<ProduceHandler> implements CopyWrites {
  readonly #services: Services;
  readonly #forwarder: Forwarder;
  readonly #checks: CopyChecks;
  readonly #queues = new WeakMap<ConnectionView, Map<StreamKey, Queue>>();
  readonly #behindSinceMs = new WeakMap<PartitionLog, number>();

  constructor(services: Services, inner: ProduceHandler) {
    super(inner);
    this.#services = services;
    this.#forwarder = services.links.forwarder;
    this.#checks = new CopyChecks(services);
  }

  begin(request: ProduceRequest, context: RequestContext): Begun {
    if (!this.#forwarder.isInUse) return this.inner.begin(request, context);
    const wait = this.#findWait(request, context);
    return wait === undefined ? this.inner.begin(request, context, this) : toBegun(this.#hold(request, context, wait));
  }

  /**
   * Returns whether a cluster link has ever copied records into the partition. That shows in the leader epoch, which a link raises to at
   * least LEADER_EPOCH_DISTANCE. The epoch stays that high after the link is deleted.
   */
  wasLinked({ topicId }: TopicView, partition: number, log: PartitionLog | undefined): boolean {
    return ((log ?? this.#services.metadata.image.getPartition(topicId, partition))?.leaderEpoch ?? 0) >= LEADER_EPOCH_DISTANCE;
  }

  // --- delaying requests ---

  /**
   * Delays a Produce request for a linked topic, for example until the topic's promotion has ended. It waits for `first`, a result of
   * `#findWait`, and then for whatever else that returns. The request begins when there is nothing more to wait for, or after a timeout.
   */
  async #hold(request: ProduceRequest, context: RequestContext, first: Promise<unknown>): Promise<Begun> {
    const { clock } = this.#services;
    const untilMs = clock.monotonicMs() + Math.min(timeoutOf(request), HOLD_MS);
    for (let wait: Promise<unknown> | undefined = first; wait !== undefined; wait = this.#findWait(request, context)) {
      await withDeadline(clock, Math.max(0, untilMs - clock.monotonicMs()), wait);
      if (clock.monotonicMs() >= untilMs || isAbandoned(request, context)) break;
    }
    return this.inner.begin(request, context, this);
  }

  /** Returns what the request must wait for, such as the end of a promotion. Returns undefined if it can begin now. */
  #findWait({ topicData }: ProduceRequest, context: RequestContext): Promise<unknown> | undefined {
    for (const data of topicData) {
      const topic = findProducedTopic(this.#services.metadata.image, data, context.apiVersion);
      if (topic === undefined) continue;
      for (const partition of data.partitionData) {
        const wait = this.#findPartitionWait(topic, partition, context);
        if (wait !== undefined) return wait;
      }
    }
    return undefined;
  }

  #findPartitionWait(topic: TopicView, { index, records }: PartitionProduceData, context: RequestContext): Promise<unknown> | undefined {
    const { metadata, partitions, clock } = this.#services;
    const log = partitions.find(topic.topicId, index);
    if (typeof log === "string" || !this.wasLinked(topic, index, log)) return undefined;
    const id = { topicId: topic.topicId, partition: index };
    const entry = findCopy(metadata.image, topic.topicId);
    const queue = this.#queues.get(context.connection)?.get(streamKey(id));
    const earlier = queue !== undefined && queue.unanswered > 0 ? queue.last : undefined;
    if (entry === undefined) return earlier;
    if (entry.state === "promoting" || this.#forwarder.isMoving(id)) return this.#forwarder.awaitChange();
    const producer = records instanceof Uint8Array && records.length >= BATCH_HEADER_BYTES ? readBatchProducer(records) : undefined;
    if (!isForwarding(this.#services, entry) || producer?.isTransactional) return this.#checks.findWait(context);
    // The partition's log is not open yet. The cluster link opens the logs that it copies into, so this request only polls until that has
    // happened.
    if (log === undefined) return clock.sleep(POLL_MS);
    if (!this.#forwarder.isFollowing(id)) {
      const sinceMs = this.#behindSinceMs.getOrInsert(log, clock.monotonicMs());
      return clock.monotonicMs() - sinceMs < FOLLOWING_WAIT_MS ? clock.sleep(POLL_MS) : undefined;
    }
    this.#behindSinceMs.delete(log);
    if (this.#forwarder.isFull) return clock.sleep(POLL_MS);
    if (earlier === undefined || producer === undefined) return undefined;
    if (queue?.unconfirmed !== 0) return earlier;
    // Do not forward a new producer's second batch until its first has an outcome. Otherwise the two could be reordered. A newly elected
    // leader at the source cluster may reject the first batch. It would then accept the second, because an unknown producer may start at
    // any sequence number.
    const { producerId } = producer;
    const isPipelined = producerId < 0 ? queue?.hasWritten : log.knowsProducer(findSubstituteId(metadata.image, producerId) ?? producerId);
    return isPipelined ? undefined : earlier;
  }

  // --- checks ---

  /** A batch that will be forwarded is neither recompressed nor given an append time here, because the source cluster does that. */
  chooseRules(
    produce: Produce,
    topic: TopicView,
    answer: PartitionProduceResponse,
    records: Uint8Array,
    rules: BatchRules,
  ): BatchRules | undefined {
    const { image } = this.#services.metadata;
    const { producerId, isTransactional } = readBatchProducer(records);
    const refusal = findLinkRefusal(this.#services, topic, isTransactional);
    if (refusal !== undefined) {
      refuse(answer, ErrorCodes.POLICY_VIOLATION, refusal);
      this.#confirmRejection(produce, topic, answer, isTransactional);
      return undefined;
    }
    if (isTransactional && findSubstituteId(image, producerId) !== undefined) {
      answer.logStartOffset = NO_RETRY_LOG_START;
      const message = `The producer id is older than the link of ${topic.name}. Abort the transaction, and the producer gets a new id.`;
      return refuse(answer, ErrorCodes.UNKNOWN_PRODUCER_ID, message);
    }
    if (findCopy(image, topic.topicId) === undefined) return rules;
    const anyTime = { timestampBeforeMaxMs: Number.MAX_SAFE_INTEGER, timestampAfterMaxMs: Number.MAX_SAFE_INTEGER };
    return { ...rules, targetCodec: undefined, isLogAppendTime: false, ...(rules.isLogAppendTime && anyTime) };
  }

  /**
   * Replaces a batch's POLICY_VIOLATION by a retriable error, unless current metadata confirms it. Until that is known, the batch counts as
   * unanswered, so that no later batch of the connection overtakes its retry.
   */
  #confirmRejection(produce: Produce, topic: TopicView, answer: PartitionProduceResponse, isTransactional: boolean): void {
    const read = this.#checks.confirm(produce.context);
    if (read === true) return;
    const queue = this.#getQueue(produce.context.connection, { topicId: topic.topicId, partition: answer.index });
    const decide = (isRead: boolean): void => {
      if (isRead && findLinkRefusal(this.#services, topic, isTransactional) !== undefined) return;
      queue.failedMs = this.#services.clock.monotonicMs();
      const reason = isRead ? "it has just become writable" : "the metadata log cannot be read";
      refuse(answer, ErrorCodes.NOT_ENOUGH_REPLICAS, describeFailure(this.#services, topic, reason));
    };
    if (read === false) {
      decide(false);
      return;
    }
    queue.unanswered++;
    queue.unconfirmed++;
    queue.last = Promise.all([read, queue.last]).then(([isRead]) => {
      queue.unanswered--;
      queue.unconfirmed--;
      decide(isRead);
    });
    produce.deciding = Promise.all([produce.deciding, queue.last]);
  }

  /** The batch is forwarded if a cluster link copies the topic. Its producer id is replaced if a link's source may have assigned the same id. */
  adopt(topic: TopicView, batch: ProducedBatch): ProducedBatch {
    const { metadata, crc32c } = this.#services;
    const producerId = findSubstituteId(metadata.image, batch.producerId) ?? batch.producerId;
    if (producerId !== batch.producerId) patchProducerId(batch.bytes, producerId, crc32c);
    return { ...batch, producerId, linked: findCopy(metadata.image, topic.topicId) === undefined ? "append" : "forward" };
  }

  // --- forwarding ---

  send(produce: Produce): void {
    if (produce.appends.some(isLinked)) this.#send(produce);
  }

  #send(produce: Produce): void {
    const { context } = produce;
    const sent: { append: PendingAppend; queue: Queue; forward: Forward }[] = [];
    for (const append of produce.appends) {
      const { batch, log, answer } = append;
      if (batch.linked === undefined || log === undefined || answer.errorCode !== ErrorCodes.NONE) continue;
      const forward = this.#decide(produce, append, log);
      if (forward !== undefined) sent.push({ append, queue: this.#getQueue(context.connection, log), forward });
    }
    if (sent.length === 0) return;
    const forwards = sent.map(({ forward }) => forward);
    const outcomes = this.#forwarder.forward(forwards, context.connection.closed, timeoutOf(produce));
    const answers = sent.map(({ append, queue, forward }, index) => {
      queue.unanswered++;
      queue.last = Promise.all([outcomes[index]!, queue.last]).then(([outcome]) => {
        const hasOvertaken = queue.isBroken && outcome.kind === "written" && append.batch.producerId < 0;
        this.#answer(produce, append, forward.log, hasOvertaken ? unknown(EARLIER_FAILED) : outcome);
        queue.hasWritten ||= outcome.kind === "written";
        queue.isBroken ||= isFailure(outcome);
        queue.unanswered--;
      });
      return queue.last;
    });
    produce.deciding = Promise.all([produce.deciding, ...answers]);
  }

  #decide(produce: Produce, append: PendingAppend, log: PartitionLog): Forward | undefined {
    const { metadata, clock, partitions } = this.#services;
    const { topic, batch, answer } = append;
    const { context } = produce;
    const entry = findCopy(metadata.image, topic.topicId);
    const link = entry && LINKS.get(metadata.image, entry.link);
    if (batch.linked === "append" && this.#queues.get(context.connection)?.has(streamKey(log)) !== true) return undefined;
    const queue = this.#getQueue(context.connection, log);
    const hasFailed = (): boolean => clock.monotonicMs() - queue.failedMs < FAILURE_REMEMBERED_MS;
    const onFailure = (): void => {
      queue.failedMs = clock.monotonicMs();
    };
    const retry = (reason: string): undefined => {
      onFailure();
      if (entry !== undefined) this.#forwarder.countRefusal(entry.link, topic.name, notWritten(reason));
      return refuse(answer, ErrorCodes.NOT_ENOUGH_REPLICAS, describeFailure(this.#services, topic, reason));
    };
    if (!partitions.isCurrent(log) || log.isFrozen) return refuse(answer, ErrorCodes.NOT_LEADER_OR_FOLLOWER, null);
    if (batch.linked === "forward") {
      if (entry?.state !== "copying" || link?.forwards !== true || this.#forwarder.isMoving(log))
        return retry("it is being switched or moved");
      if (!this.#forwarder.isFollowing(log)) return retry(`the copy is behind its source. \`weir link status ${link.name}\` shows why`);
      if (this.#forwarder.isFull) return retry("too many batches wait for the source");
    } else if (queue.unanswered > 0) return retry("an earlier batch waits for the source");
    if (hasFailed()) {
      produce.context.connection.endAfter(0);
      return retry(EARLIER_FAILED);
    }
    if (entry === undefined || link === undefined) return undefined;
    if (this.inner.order.holdsBack(append, log)) return refuse(answer, ErrorCodes.NOT_LEADER_OR_FOLLOWER, null);
    return { link, entry, topicName: topic.name, log, batch, isWanted: () => !hasFailed() && !isAbandoned(produce, context), onFailure };
  }

  #getQueue(connection: ConnectionView, id: StreamId): Queue {
    const queues = this.#queues.getOrInsertComputed(connection, () => new Map());
    return queues.getOrInsertComputed(streamKey(id), newQueue);
  }

  #answer(produce: Produce, append: PendingAppend, log: PartitionLog, outcome: ForwardOutcome): void {
    const { topic, batch, answer } = append;
    if (isFailure(outcome)) {
      const code = outcome.kind === "unknown" ? ErrorCodes.REQUEST_TIMED_OUT : ErrorCodes.NOT_ENOUGH_REPLICAS;
      refuse(answer, code, describeFailure(this.#services, topic, outcome.message));
      this.inner.order.noteRefused([append]);
      produce.context.connection.endAfter(0);
    } else if (outcome.kind === "refused") {
      const { errorCode, errorMessage, recordErrors, logStartOffset } = outcome.answer;
      Object.assign(answer, { errorCode, errorMessage, recordErrors, logStartOffset });
      this.inner.order.noteRejected(append);
    } else if (outcome.kind === "duplicate") answer.errorCode = ErrorCodes.DUPLICATE_SEQUENCE_NUMBER;
    else {
      answer.baseOffset = BigInt(outcome.baseOffset);
      answer.logAppendTimeMs = outcome.logAppendTimeMs;
      answer.logStartOffset = BigInt(log.logStartOffset);
      this.inner.order.noteAppended(append);
      this.inner.counts.countProduced(produce.context, topic, batch.bytes.length, batch.hasKeys);
    }
  }
}

/**
 * Returns the reason why a client may not write to a topic that a link copies. Returns undefined if the topic is not a copy, or if the
 * batch can be forwarded to the source.
 */
function findLinkRefusal(services: Services, { name, topicId }: TopicView, isTransactional: boolean): string | undefined {
  const { metadata } = services;
  const entry = findCopy(metadata.image, topicId);
  if (entry === undefined) return undefined;
  const { link, state } = entry;
  const [copy, promote] = [`The topic ${name} is a copy that the link ${link} writes`, `\`weir link promote ${link} --topic ${name}\``];
  const isForwarded = isForwarding(services, entry);
  if (isForwarded && !isTransactional) return undefined;
  if (!mayNameLink(metadata.image, name)) {
    return `The topic ${name} is a copy, and takes no ${isForwarded ? "transactions" : "writes"}. Produce to its source, or ask an operator to promote it.`;
  }
  if (state === "stopped") return `${copy}, and the copy has stopped. \`weir link status ${link}\` shows the reason and the remedy.`;
  if (isTransactional) return `${copy}, and transactions are not forwarded. Stop this application, run ${promote}, and start it again.`;
  return `${copy}. Produce to its source, or run \`weir link update ${link} --forward\` or ${promote}.`;
}

function isForwarding({ metadata }: Services, { state, link }: LinkedTopic): boolean {
  return state !== "stopped" && LINKS.get(metadata.image, link)?.forwards === true;
}

function toBegun(begun: Promise<Begun>): Begun {
  return { admitted: begun.then(({ admitted }) => admitted), answer: begun.then(({ answer }) => answer) };
}

function refuse(answer: PartitionProduceResponse, errorCode: number, message: string | null): undefined {
  answer.errorCode = errorCode;
  answer.errorMessage = message;
  return undefined;
}

const newQueue = (): Queue => ({
  unanswered: 0,
  unconfirmed: 0,
  last: Promise.resolve(),
  failedMs: Number.NEGATIVE_INFINITY,
  hasWritten: false,
  isBroken: false,
});

const isLinked = ({ batch }: PendingAppend): boolean => batch.linked !== undefined;

/**
 * Builds the error message for a batch that could not be forwarded. The reason may name the link or the source's addresses, so it is hidden
 * from clients that must not learn them.
 */
function describeFailure({ metadata }: Services, { name }: TopicView, reason: string): string {
  const shown = mayNameLink(metadata.image, name) ? reason : "operators see why with `weir link status`";
  return `The linked topic ${name} cannot take the batch now: ${shown}.`;
}

const timeoutOf = ({ acks, timeoutMs }: Pick<Produce, "acks" | "timeoutMs">): number =>
  acks === 0 ? UNACKNOWLEDGED_MS : clampDeadline(timeoutMs);

/** Returns whether the client has disconnected and will retry on another connection. A producer with acks=0 does not retry. */
const isAbandoned = ({ acks }: { readonly acks: number }, { connection }: RequestContext): boolean =>
  acks !== 0 && (connection.isGone ?? connection.closed.aborted);
