/**
 * Reads the partitions of a Fetch once, without waiting for new records. The slices of records refer to shared memory. So the caller must
 * either release a FetchRead or pass its slices to a response, exactly once.
 *
 * Partitions are read in the order of the request, up to `maxBytes` in total. The first batch is returned whole, even if it exceeds the
 * limits (KIP-74). Records in memory are read at once. The other partitions are called cold. Up to MAX_COLD_READS of them are read
 * concurrently, each with an equal share of the remaining bytes. More follow if those reads were small and fast. A long-running consumer
 * first gets the partitions whose records are cached (`cold-rotation.ts`).
 *
 * Batches without records, which log compaction or an abandoned WAL leaves behind, are left out, because several client libraries fail on
 * them. If no record follows them, the read notes where the gap ends, and `fetch-gaps.ts` moves the consumer there.
 */

import { forEachAtOnce } from "../../base/collections/lists.ts";
import { messageOf } from "../../base/trouble.ts";
import type { ImageView, TopicView } from "../../metadata/cluster-metadata.ts";
import { PartitionLog } from "../../partition/partition-log.ts";
import type { AbortedTransaction } from "../../partition/producers/aborted-transactions.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { MAX_PENDING_ENTRIES } from "../../protocol/lists/write-lists.ts";
import { ZERO_UUID } from "../../protocol/reader.ts";
import { BATCH_HEADER_BYTES } from "../../protocol/record-batch.ts";
import type { ReadLimits, RecordsSlice } from "../../storage/types.ts";
import type { RequestContext } from "../handler.ts";
import { isAllowed, mayUseRecords, PERMISSIONS } from "../permissions.ts";
import { codeForEpoch, codeOfUnavailable, findServedLog } from "../served-log.ts";
import type { ApiServices } from "../services.ts";
import { beginInRotation, findColdRotation, orderByAge } from "./cold-rotation.ts";

type Services = Pick<ApiServices, "authorizer" | "clock" | "config" | "logger" | "metadata" | "partitions">;

const NONE_ABORTED: readonly AbortedStart[] = [];
const MAX_COLD_READS = 16;
/**
 * Partitions whose records are not in memory are read in groups of up to 16. A fetch starts another group only if it has taken at most
 * `withinMs` so far, and has read less than `belowBytes`. `withinMs` is shorter than one request to the object store. `belowBytes` is a
 * small part of the memory for such reads.
 */
const MORE_COLD_READS = { withinMs: 10, belowBytes: 2 * 1024 * 1024 };

/** One partition of a Fetch request, with its fetch offset and size limit. */
export interface FetchTarget {
  /** The topic's name. In a request by topic id, it is the name that the id had at its last lookup, or "" before the first lookup. */
  topicName: string;
  readonly topicId: string;
  readonly partition: number;
  readonly fetchOffset: number;
  readonly maxBytes: number;
  /** The leader epoch that the client knows. The value -1 disables the check against the broker's leader epoch. */
  readonly currentLeaderEpoch: number;
  readonly lastFetchedEpoch: number;
}

type LogEnds = Pick<PartitionLog, "highWatermark" | "lastStableOffset" | "logStartOffset">;
export const UNKNOWN_ENDS: LogEnds = { highWatermark: -1, lastStableOffset: -1, logStartOffset: -1 };
export type AbortedStart = Pick<AbortedTransaction, "producerId" | "firstOffset">;

export interface TargetRead {
  readonly target: FetchTarget;
  errorCode: number;
  /** Whether this partition makes the fetch return at once. As in Kafka, a fetch with only an unknown topic waits like an empty one. */
  isUrgent: boolean;
  /**
   * True if this broker could not prove that it is still the leader, because a failover may have fenced it. The response then names no
   * leader for the partition.
   */
  isUnverified: boolean;
  log: PartitionLog | undefined;
  slice: RecordsSlice | undefined;
  /** True if the records were not in the WAL's memory. */
  isCold: boolean;
  /** The offset at which the read continues. It is the fetch offset, or a later offset if no record lies between them. */
  fromOffset: number;
  /** The aborted transactions that may have records in `slice`. They are listed only for read_committed. */
  aborted: readonly AbortedStart[];
  divergingEpoch: { readonly epoch: number; readonly endOffset: number } | undefined;
  topic: TopicView | undefined;
  /**
   * The high watermark, or the last stable offset for read_committed, at the time of this read. Before a long poll begins, it is compared
   * with the present value, because records that were appended in between would not wake the poll.
   */
  seenEnd: number;
}

export interface FetchRead {
  readonly reads: readonly TargetRead[];
  bytes: number;
  /** Whether some partition has a result that must be returned without waiting for `minBytes`. */
  isUrgent: boolean;
}

export interface FetchReadOptions {
  /** The context of the Fetch request: its connection, principal and API version. */
  readonly context: RequestContext;
  readonly usesTopicIds: boolean;
  readonly isReadCommitted: boolean;
  readonly maxBytes: number;
  /** The request's `minBytes`. With fewer bytes, the fetch would wait for more. */
  readonly minBytes?: number;
}

export function isSameTopic(left: FetchTarget, right: FetchTarget): boolean {
  return left.topicName === right.topicName && left.topicId === right.topicId;
}

export function releaseRead(read: FetchRead): void {
  for (const target of read.reads) {
    target.slice?.release();
    target.slice = undefined;
  }
}

/**
 * Returns true if the fetch offset is below the end of the log, but there are no records from that offset on. Log compaction can cause
 * that.
 */
export function isInLastGap({ errorCode, slice, target, fromOffset, seenEnd }: TargetRead): boolean {
  return errorCode === ErrorCodes.NONE && slice === undefined && fromOffset > target.fetchOffset && fromOffset >= seenEnd;
}

/** Returns whether the log has records behind those that were read. */
export function isBehind({ log, errorCode, slice, fromOffset, seenEnd }: TargetRead): boolean {
  return log !== undefined && errorCode === ErrorCodes.NONE && (slice?.nextOffset ?? fromOffset) < seenEnd;
}

/**
 * Returns whether the partition's log could not be opened. That error does not end the long poll, because the consumer would repeat its
 * request at once.
 */
export function hasFailedToOpen({ errorCode, log }: TargetRead): boolean {
  return errorCode === ErrorCodes.KAFKA_STORAGE_ERROR && log === undefined;
}

/** Returns whether a partition's visible end offset has changed since the read, or its log has stopped serving. */
export function isOutdated(read: FetchRead, isReadCommitted: boolean): boolean {
  return read.reads.some(({ log, errorCode, seenEnd }) => {
    if (log === undefined || errorCode !== ErrorCodes.NONE) return false;
    return !log.isServing || log.getVisibleEnd(isReadCommitted) !== seenEnd;
  });
}

/**
 * Reads the partitions once. It never rejects. A partition that cannot be read gets an error code, and the others still get their records.
 * It returns a promise only if it must wait.
 */
export function readTargets(
  services: Services,
  targets: readonly FetchTarget[],
  options: FetchReadOptions,
): FetchRead | Promise<FetchRead> {
  const read = startRead(services, targets, options);
  return read.reads.some(mayNeedWait) ? openAndRead(services, targets, read, options) : readLogs(services, read, options);
}

/** The synchronous form of `readTargets`. Returns undefined if the read would have to wait. */
export function tryReadTargets(services: Services, targets: readonly FetchTarget[], options: FetchReadOptions): FetchRead | undefined {
  const read = startRead(services, targets, options);
  if (read.reads.some(mayNeedWait)) return undefined;
  const isCold = (one: TargetRead): boolean =>
    isReadable(one) && checkPosition(one, options.isReadCommitted) && !tryReadOne(read, one, options);
  if (!read.reads.some(isCold)) return noteUrgency(read);
  releaseRead(read);
  return undefined;
}

async function openAndRead(
  services: Services,
  targets: readonly FetchTarget[],
  read: FetchRead,
  options: FetchReadOptions,
  isUpToDate = false,
): Promise<FetchRead> {
  const closed = read.reads.filter(isUnopened);
  if (closed.length > 0) await forEachAtOnce(closed, Math.min(closed.length, MAX_PENDING_ENTRIES), (one) => openLog(services, one));
  const reading = !isUpToDate && read.reads.some(mayBeBehind) ? services.metadata.readOn() : undefined;
  if (reading === undefined) return readLogs(services, read, options);
  await reading;
  return openAndRead(services, targets, startRead(services, targets, options), options, true);
}

/**
 * Reads the partitions again after a long poll, and reuses the topics and logs that the earlier `read` has looked up. Returns undefined if
 * a full read is needed instead. That is so if a partition had an error or was not at the end of its log, or if its leadership, topic or
 * ACLs have changed.
 */
export function tryReadAgain(services: Services, read: FetchRead, options: FetchReadOptions): FetchRead | Promise<FetchRead> | undefined {
  let checked: TopicView | undefined;
  for (const { log, topic, target, errorCode, seenEnd } of read.reads) {
    if (errorCode !== ErrorCodes.NONE || log?.isServing !== true || seenEnd !== target.fetchOffset) return undefined;
    if (topic === checked) continue;
    if (topic !== findTargetTopic(services.metadata.image, target, options.usesTopicIds)) return undefined;
    if (!mayRead(services, options.context, topic, target.topicName)) return undefined;
    checked = topic;
  }
  return readLogs(services, read, options);
}

/**
 * Reads the records of a Fetch whose partition logs were already looked up in `read`. It returns a promise only if some records are not in
 * memory.
 */
function readLogs(services: Services, read: FetchRead, options: FetchReadOptions): FetchRead | Promise<FetchRead> {
  const cold: TargetRead[] = [];
  /** The first partition of the request that has records to return, but only if those records are not in memory. */
  let first: TargetRead | undefined;
  for (const one of read.reads) {
    if (!isReadable(one) || !checkPosition(one, options.isReadCommitted)) continue;
    if (!tryReadOne(read, one, options) && cold.push(one) === 1 && read.bytes === 0) first = one;
  }
  return cold.length === 0 ? noteUrgency(read) : finishCold(services, read, cold, first, options);
}

async function finishCold(
  services: Services,
  read: FetchRead,
  cold: TargetRead[],
  first: TargetRead | undefined,
  options: FetchReadOptions,
): Promise<FetchRead> {
  await readCold(services, read, cold, first, options);
  if (first !== undefined) makeRoomFor(first, read, options.maxBytes);
  return noteUrgency(read);
}

function noteUrgency(read: FetchRead): FetchRead {
  for (const one of read.reads) if (one.isUrgent) read.isUrgent = true;
  return read;
}

function mayNeedWait(one: TargetRead): boolean {
  return isUnopened(one) || mayBeBehind(one);
}

function isUnopened({ log, errorCode }: TargetRead): boolean {
  return log === undefined && errorCode === ErrorCodes.NONE;
}

/**
 * Returns whether the client asks for a topic or an offset that does not exist here. It may have learned of it from a broker with newer
 * metadata.
 */
function mayBeBehind({ topic, log, target }: TargetRead): boolean {
  return topic === undefined || (log !== undefined && isBeyondEnd(log, target.fetchOffset));
}

/**
 * Returns whether a fetch offset is out of range because it lies after the log's end. A topic that a cluster link is still copying is an
 * exception. A consumer that is ahead of the copy waits for it, unless its offset is also after the end in the source cluster.
 */
function isBeyondEnd(log: PartitionLog, offset: number): boolean {
  return offset > log.logEndOffset && (log.copy?.readersAhead.isBeyondSource(offset) ?? true);
}

function startRead(services: Services, targets: readonly FetchTarget[], options: FetchReadOptions): FetchRead {
  const { image } = services.metadata;
  const reads: TargetRead[] = [];
  /** The topic of the previous partition, if the client may read it. Consecutive partitions share the lookup and the ACL check. */
  let topic: TopicView | undefined;
  for (const target of targets) {
    const one = newTargetRead(target);
    reads.push(one);
    const isKnown = options.usesTopicIds ? target.topicId === topic?.topicId : target.topicName === topic?.name;
    if (!isKnown) topic = findReadableTopic(services, image, one, options);
    if (topic !== undefined) findLog(services, image, one, topic);
  }
  return { reads, bytes: 0, isUrgent: false };
}

function newTargetRead(target: FetchTarget): TargetRead {
  return {
    target,
    errorCode: ErrorCodes.NONE,
    isUrgent: false,
    isUnverified: false,
    log: undefined,
    slice: undefined,
    isCold: false,
    fromOffset: target.fetchOffset,
    aborted: NONE_ABORTED,
    divergingEpoch: undefined,
    topic: undefined,
    seenEnd: -1,
  };
}

/**
 * Looks up the partition's topic. If the topic is unknown or the client may not read it, this sets the error code in `one` and returns
 * undefined.
 */
function findReadableTopic(services: Services, image: ImageView, one: TargetRead, options: FetchReadOptions): TopicView | undefined {
  const { target } = one;
  const topic = findTargetTopic(image, target, options.usesTopicIds);
  if (!mayRead(services, options.context, topic, target.topicName)) {
    one.topic = topic;
    one.errorCode = PERMISSIONS[1].topic.refusal;
    return undefined;
  }
  if (topic === undefined) {
    if (options.usesTopicIds) failUnknownId(image, one);
    else one.errorCode = ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION;
  }
  return topic;
}

function findLog(services: Services, image: ImageView, one: TargetRead, topic: TopicView): void {
  const { target } = one;
  one.topic = topic;
  target.topicName = topic.name;
  const found = services.partitions.findForClient(topic, target.partition);
  if (found instanceof PartitionLog) one.log = found;
  else if (found === "unknown-partition") one.errorCode = codeOfUnavailable(found);
  else if (found === "not-owner") {
    const view = image.getPartition(topic.topicId, target.partition);
    fail(one, codeForEpoch(codeOfUnavailable(found), target.currentLeaderEpoch, view));
  }
}

/**
 * Returns whether ACLs let the client read the topic. `name` is empty if the request has a topic id whose name was never found. The result
 * is then true, so that the client gets UNKNOWN_TOPIC_ID and not an authorization error.
 */
export function mayRead(
  services: Pick<ApiServices, "authorizer">,
  context: RequestContext,
  topic: TopicView | undefined,
  name: string,
): boolean {
  if (topic !== undefined) return mayUseRecords(services, context, PERMISSIONS[1], topic.name, topic.isInternal);
  return name === "" || isAllowed(services, context, PERMISSIONS[1].topic, name);
}

export function findTargetTopic(image: ImageView, { topicName, topicId }: FetchTarget, usesTopicIds: boolean): TopicView | undefined {
  if (!usesTopicIds) return image.getTopic(topicName);
  return topicId === ZERO_UUID ? undefined : image.getTopicById(topicId);
}

/**
 * Sets the error for a topic id that does not exist. Like Kafka, the broker remembers the name of a topic id for as long as a session or a
 * long poll lasts. If the topic was deleted meanwhile, the error is UNKNOWN_TOPIC_OR_PARTITION. If it was recreated, the error is
 * INCONSISTENT_TOPIC_ID, which makes clients drop the old id from their session.
 */
function failUnknownId(image: ImageView, one: TargetRead): void {
  const { topicName, partition } = one.target;
  const successor = image.getTopic(topicName);
  const isThere = successor !== undefined && image.getPartition(successor.topicId, partition) !== undefined;
  if (topicName === "") one.errorCode = ErrorCodes.UNKNOWN_TOPIC_ID;
  else if (isThere) fail(one, ErrorCodes.INCONSISTENT_TOPIC_ID);
  else one.errorCode = ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION;
}

function fail(one: TargetRead, errorCode: number): void {
  one.errorCode = errorCode;
  one.isUrgent = true;
}

async function openLog(services: Services, one: TargetRead): Promise<void> {
  const found = await findServedLog(services, one.topic, one.target.partition);
  if (found instanceof PartitionLog) one.log = found;
  else if (found.isTrouble) one.errorCode = ErrorCodes.KAFKA_STORAGE_ERROR;
  else fail(one, found.errorCode);
}

function failRead(services: Services, one: TargetRead, error: unknown): void {
  const { topicName, topicId, partition, fetchOffset } = one.target;
  const message = `records could not be read for a fetch: ${messageOf(error)}`;
  services.logger.warn("fetch.read-failed", message, { topic: topicName || topicId, partition, offset: fetchOffset });
  one.log?.noteFailedRead(fetchOffset);
  fail(one, ErrorCodes.KAFKA_STORAGE_ERROR);
}

function isReadable(one: TargetRead): one is TargetRead & { log: PartitionLog } {
  return one.log !== undefined && one.errorCode === ErrorCodes.NONE;
}

/** Checks the leader epoch, log divergence and the offset range. Returns false if there is nothing to read. */
function checkPosition(one: TargetRead & { log: PartitionLog }, isReadCommitted: boolean): boolean {
  const { log, target } = one;
  one.seenEnd = log.getVisibleEnd(isReadCommitted);
  if (!log.isServing) {
    fail(one, ErrorCodes.NOT_LEADER_OR_FOLLOWER);
    return false;
  }
  const epochError = checkLeaderEpoch(target.currentLeaderEpoch, log.leaderEpoch);
  if (epochError !== ErrorCodes.NONE) {
    fail(one, epochError);
    return false;
  }
  if (target.lastFetchedEpoch >= 0 && !checkDivergence(one)) return false;
  if (target.fetchOffset < 0 || isBeyondEnd(log, target.fetchOffset)) {
    fail(one, ErrorCodes.OFFSET_OUT_OF_RANGE);
    return false;
  }
  return checkLogStart(one, log) && one.fromOffset < one.seenEnd;
}

/**
 * Sets OFFSET_OUT_OF_RANGE and returns false if the fetch offset is below the log start. Internal topics are an exception, because their
 * coordinators compact them by advancing the log start (decision 0008). There the read continues at the next record, as in every compacted
 * topic.
 */
function checkLogStart(one: TargetRead, log: PartitionLog): boolean {
  if (one.target.fetchOffset >= log.logStartOffset) return true;
  if (one.topic?.isInternal !== true) {
    fail(one, ErrorCodes.OFFSET_OUT_OF_RANGE);
    return false;
  }
  one.fromOffset = Math.max(one.fromOffset, log.logStartOffset);
  return true;
}

/** Checks the last fetched epoch (KIP-595). Returns false if the log diverges or the epoch is unknown. */
function checkDivergence(one: TargetRead & { log: PartitionLog }): boolean {
  const { log, target } = one;
  const end = log.endOfEpoch(target.lastFetchedEpoch);
  if (end === undefined) {
    fail(one, ErrorCodes.OFFSET_OUT_OF_RANGE);
    return false;
  }
  if (end.epoch >= target.lastFetchedEpoch && end.endOffset >= target.fetchOffset) return true;
  one.divergingEpoch = end;
  one.isUrgent = true;
  return false;
}

/** Returns the error code for the leader epoch in a request (KIP-320). The epoch -1 is not checked. */
export function checkLeaderEpoch(requested: number, current: number): number {
  if (requested === -1 || requested === current) return ErrorCodes.NONE;
  return requested < current ? ErrorCodes.FENCED_LEADER_EPOCH : ErrorCodes.UNKNOWN_LEADER_EPOCH;
}

/** Reads one partition from memory. Returns false if its first batch is not in memory. */
function tryReadOne(read: FetchRead, one: TargetRead & { log: PartitionLog }, options: FetchReadOptions): boolean {
  const left = Math.min(one.target.maxBytes, options.maxBytes - read.bytes);
  const atLeastOneBatch = read.bytes === 0;
  if (left <= 0 && !atLeastOneBatch) return true;
  const bounds = { endOffset: one.seenEnd, maxBytes: Math.max(left, 0), atLeastOneBatch, emptyBatchBytes: BATCH_HEADER_BYTES };
  let slice = one.log.tryRead(one.fromOffset, bounds);
  while (slice?.sizeBytes === 0 && slice.nextOffset > one.fromOffset) {
    one.fromOffset = slice.nextOffset;
    slice.release();
    slice = one.log.tryRead(one.fromOffset, bounds);
  }
  one.isCold = slice === undefined;
  if (slice === undefined) return false;
  take(read, one, one.log, slice, options.isReadCommitted);
  return true;
}

function take(read: FetchRead, one: TargetRead, log: PartitionLog, slice: RecordsSlice, isReadCommitted: boolean): void {
  if (slice.sizeBytes === 0) {
    slice.release();
    return;
  }
  one.slice = slice;
  read.bytes += slice.sizeBytes;
  if (isReadCommitted) one.aborted = log.listAborted(one.fromOffset, slice.nextOffset);
}

function readCold(
  services: Services,
  read: FetchRead,
  cold: TargetRead[],
  first: TargetRead | undefined,
  asked: FetchReadOptions,
): Promise<void> {
  // Records that must be read from the WAL device or the object store need buffers from a limited pool (`catchUpMemoryBytes`). One response
  // may take at most half of it. A larger response would wait for memory that it holds itself.
  const coldBytes = Math.floor(services.config.catchUpMemoryBytes / 2);
  const maxBytes = Math.min(asked.maxBytes, read.bytes + coldBytes);
  const options = { ...asked, maxBytes };
  const { context, minBytes = 1 } = options;
  const rotation = cold.length > 1 ? findColdRotation(context.connection, services.clock) : undefined;
  // While the response is empty, whichever partition is read first gets a whole batch. So the consumer still makes progress.
  orderByAge(cold, read.bytes === 0 && rotation !== undefined);
  if (rotation === undefined) return readGroups(services, read, cold, first, options);
  return rotation.read({
    cold,
    shareBytes: Math.floor(maxBytes / Math.min(cold.length, MAX_COLD_READS)),
    hasEnough: () => read.bytes >= Math.max(Math.min(minBytes, maxBytes), 1),
    read: (reads) => readGroups(services, read, reads, first, { ...options, streamsInRotation: cold.length }),
  });
}

type ColdOptions = FetchReadOptions & Pick<ReadLimits, "streamsInRotation">;

/** Reads partitions whose records are not in memory, MAX_COLD_READS at a time. It removes those that it has read from `cold`. */
async function readGroups(
  services: Services,
  read: FetchRead,
  cold: TargetRead[],
  first: TargetRead | undefined,
  options: ColdOptions,
): Promise<void> {
  const { clock } = services;
  const endMs = clock.monotonicMs() + MORE_COLD_READS.withinMs;
  const endBytes = read.bytes + MORE_COLD_READS.belowBytes;
  while (cold.length > 0) {
    const left = options.maxBytes - read.bytes;
    const hasNothing = read.bytes === 0 || cold[0] === first;
    if (left <= 0 && !hasNothing) return;
    const now = cold.splice(0, MAX_COLD_READS);
    const share = Math.max(0, Math.floor(left / now.length));
    const begin = (one: TargetRead, index: number) => readColdOne(services, read, one, share, hasNothing && index === 0, options);
    await (options.streamsInRotation === undefined ? Promise.all(now.map(begin)) : beginInRotation(now, begin, clock));
    if (read.bytes === 0 && isInLastGap(now[0]!)) {
      // By KIP-74, the first partition with records gets at least one batch, even above the size limits. But the partition that had this
      // right turned out to have no records left. So read the others again, and give the right to the next one.
      // Otherwise that next partition could starve, because some clients stay at an offset without records until a record is appended.
      cold.unshift(...now.filter((one) => isReadable(one) && !isInLastGap(one)));
    } else if (clock.monotonicMs() > endMs || read.bytes >= endBytes) return;
  }
}

/**
 * Drops records from the end of the response until it fits `maxBytes`. This is needed if later partitions were read from memory while
 * `first` was still being read from storage, because `first` always gets one complete batch (KIP-74).
 */
function makeRoomFor(first: TargetRead, read: FetchRead, maxBytes: number): void {
  if (first.slice === undefined) return;
  for (const one of read.reads.toReversed()) {
    if (read.bytes <= maxBytes || one === first) return;
    read.bytes -= one.slice?.sizeBytes ?? 0;
    one.slice?.release();
    one.slice = undefined;
    one.aborted = NONE_ABORTED;
  }
}

async function readColdOne(
  services: Services,
  read: FetchRead,
  one: TargetRead,
  share: number,
  atLeastOneBatch: boolean,
  options: ColdOptions,
): Promise<void> {
  if (!isReadable(one)) return;
  const { log } = one;
  const { context, isReadCommitted, streamsInRotation } = options;
  const signal = context.connection.closed;
  const maxBytes = Math.max(0, Math.min(one.target.maxBytes, share));
  try {
    const limits = { endOffset: one.seenEnd, maxBytes, atLeastOneBatch, emptyBatchBytes: BATCH_HEADER_BYTES, streamsInRotation };
    while (one.fromOffset < one.seenEnd) {
      const { fromOffset } = one;
      const { purgedEndOffset } = log;
      const slice = await log.read(fromOffset, limits, signal);
      // Drop the records if the list of aborted transactions may no longer cover them. A read_committed consumer could otherwise see
      // aborted records. That is the case if one of these happened during the read:
      // - The log start offset passed `fromOffset`. The log forgets aborted transactions below it.
      // - Log compaction removed aborted records at `fromOffset`. The log forgets those transactions too.
      // - The log was closed, so it no longer tracks either change. This is checked only for read_committed.
      const isPurged = log.purgedEndOffset !== purgedEndOffset && fromOffset < log.purgedEndOffset;
      const isStale = !checkLogStart(one, log) || one.fromOffset > fromOffset || (isReadCommitted && (isPurged || !log.isServing));
      const isGap = slice.sizeBytes === 0 && slice.nextOffset > fromOffset;
      if (!isStale && !isGap) return take(read, one, log, slice, isReadCommitted);
      if (!isStale) one.fromOffset = slice.nextOffset;
      slice.release();
      if (one.errorCode !== ErrorCodes.NONE) return;
      if (!log.isServing) return fail(one, ErrorCodes.NOT_LEADER_OR_FOLLOWER);
    }
  } catch (error) {
    if (!signal.aborted) failRead(services, one, error);
  }
}
