/** Converts partition reads to the topics and partitions of a Fetch response. */
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type AbortedTransaction,
  type FetchableTopicResponse,
  newAbortedTransaction,
  newFetchableTopicResponse,
  newPartitionData,
  type PartitionData,
} from "../../protocol/messages/fetch.ts";
import { attachReasonText } from "../applications/error-notes.ts";
import { type AbortedStart, isSameTopic, type TargetRead } from "./fetch-read.ts";

const NO_RECORDS = new Uint8Array(0);
/**
 * The default values of a partition in a Fetch response. All responses share its nested objects, such as `currentLeader`. So code must
 * replace those objects, and never mutate them.
 */
const BLANK = newPartitionData();
const NONE_ABORTED: AbortedTransaction[] = [];

/**
 * The errors that Apache Kafka returns before it accesses a partition's log. With these, `abortedTransactions` is an empty list and not
 * null.
 */
const EARLY_CODES: readonly number[] = [
  ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCodes.UNKNOWN_TOPIC_ID,
  ErrorCodes.TOPIC_AUTHORIZATION_FAILED,
];

/** Groups consecutive partitions of one topic into one entry, in the order of the request. */
export function groupByTopic(reads: readonly TargetRead[], partitions: readonly PartitionData[]): FetchableTopicResponse[] {
  const topics: FetchableTopicResponse[] = [];
  let start = 0;
  for (let end = 1; end <= reads.length; end++) {
    const { target } = reads[start]!;
    if (end < reads.length && isSameTopic(reads[end]!.target, target)) continue;
    const { topicName: topic, topicId } = target;
    topics.push(newFetchableTopicResponse({ topic, topicId, partitions: partitions.slice(start, end) }));
    start = end;
  }
  return topics;
}

/** Explains OFFSET_OUT_OF_RANGE for operators. */
function describeRange({ target: { fetchOffset, partition }, log }: TargetRead): string {
  const asked = `the consumer asked for offset ${fetchOffset} of partition ${partition}`;
  if (log === undefined) return `${asked}, which does not have it`;
  if (fetchOffset >= 0 && fetchOffset < log.logStartOffset)
    return `${asked}, whose records before offset ${log.logStartOffset} are deleted`;
  return `${asked}, which then began at offset ${log.logStartOffset} and ended at ${log.highWatermark}`;
}

export function describePartition(one: TargetRead, apiVersion: number, isReadCommitted: boolean): PartitionData {
  const { errorCode, slice, divergingEpoch, log } = one;
  // This literal is cheaper than `newPartitionData`, which allocates five objects. That matters because a client without a fetch session
  // gets all its partitions in every response.
  const data: PartitionData = {
    partitionIndex: one.target.partition,
    errorCode: ErrorCodes.NONE,
    highWatermark: -1n,
    lastStableOffset: -1n,
    logStartOffset: -1n,
    divergingEpoch: BLANK.divergingEpoch,
    currentLeader: BLANK.currentLeader,
    snapshotId: BLANK.snapshotId,
    abortedTransactions: null,
    preferredReadReplica: -1,
    records: NO_RECORDS,
  };
  if (errorCode !== ErrorCodes.NONE || log === undefined) {
    // Clients of v5 and below do not know KAFKA_STORAGE_ERROR and would not retry.
    const isUnknownToClient = errorCode === ErrorCodes.KAFKA_STORAGE_ERROR && apiVersion <= 5;
    data.errorCode = isUnknownToClient ? ErrorCodes.NOT_LEADER_OR_FOLLOWER : errorCode;
    if (EARLY_CODES.includes(errorCode)) data.abortedTransactions = [];
    if (errorCode === ErrorCodes.OFFSET_OUT_OF_RANGE) attachReasonText(data, describeRange(one));
    return data;
  }
  const { highWatermark, lastStableOffset, logStartOffset } = log;
  data.highWatermark = BigInt(highWatermark);
  data.lastStableOffset = lastStableOffset === highWatermark ? data.highWatermark : BigInt(lastStableOffset);
  data.logStartOffset = BigInt(logStartOffset);
  // As in Kafka, a partition with a diverging epoch gets no list of aborted transactions, because no records are read for it.
  if (isReadCommitted && divergingEpoch === undefined)
    data.abortedTransactions = one.aborted.length === 0 ? NONE_ABORTED : one.aborted.map(describeAborted);
  if (slice !== undefined) data.records = slice;
  if (divergingEpoch !== undefined) data.divergingEpoch = { epoch: divergingEpoch.epoch, endOffset: BigInt(divergingEpoch.endOffset) };
  return data;
}

function describeAborted({ producerId, firstOffset }: AbortedStart): AbortedTransaction {
  return newAbortedTransaction({ producerId: BigInt(producerId), firstOffset: BigInt(firstOffset) });
}
