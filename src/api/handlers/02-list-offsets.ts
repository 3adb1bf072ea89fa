/**
 * ListOffsets (key 2), versions 1-11.
 *
 * A search by timestamp finds the exact record, also inside compressed batches. Segment objects play the role of Kafka's remote tier. The
 * special timestamps are:
 * - -1: the high watermark, or the last stable offset for read_committed.
 * - -2: the log start offset.
 * - -3: the record with the greatest timestamp.
 * - -4: the first offset that is still in memory or on the WAL device.
 * - -5: the last offset in a segment object that the metadata log lists.
 * - -6: the offset after that one.
 *
 * A record that the consumer may not see yet counts as not found. The result is then offset -1 without an error, and never 0.
 */

import { messageOf } from "../../base/trouble.ts";
import { whenDone } from "../../base/work/steps.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import { PartitionLog } from "../../partition/partition-log.ts";
import { type FoundRecord, findByTimestamp, findMaxTimestamp } from "../../partition/record-search.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { Lazy, Made } from "../../protocol/lists/lazy-list.ts";
import { nestedList } from "../../protocol/lists/nested-list.ts";
import {
  type ListOffsetsPartition,
  type ListOffsetsPartitionResponse,
  type ListOffsetsRequest,
  type ListOffsetsResponse,
  type ListOffsetsTopic,
  listOffsetsApi,
  newListOffsetsResponse,
} from "../../protocol/messages/list-offsets.ts";
import { checkLeaderEpoch } from "../fetch/fetch-read.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { findRepeatedPartitions } from "../listings/repeated-partitions.ts";
import { runSplit } from "../listings/split-work.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import { codeForEpoch, findLogToRead, readOnIfAnyUnknown } from "../served-log.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "clock" | "decompress" | "logger" | "metadata" | "partitions">;

const LATEST = -1n;
const EARLIEST = -2n;
const MAX_TIMESTAMP = -3n;
const EARLIEST_LOCAL = -4n;
const LATEST_TIERED = -5n;
const EARLIEST_PENDING_UPLOAD = -6n;

/** The first version that supports each special timestamp. Earlier versions get UNSUPPORTED_VERSION. */
const KNOWN_FROM: ReadonlyMap<bigint, number> = new Map([
  [MAX_TIMESTAMP, 7],
  [EARLIEST_LOCAL, 8],
  [LATEST_TIERED, 9],
  [EARLIEST_PENDING_UPLOAD, 11],
]);

/** The first version whose response has a leader epoch. */
const LEADER_EPOCH_FROM = 4;

type Answer = ListOffsetsPartitionResponse | Promise<ListOffsetsPartitionResponse>;

export class ListOffsetsHandler extends BaseHandler<Services, ListOffsetsRequest, Lazy<ListOffsetsResponse>> {
  readonly api = listOffsetsApi;
  readonly minVersion = 1;
  readonly maxVersion = 11;

  async handle(request: ListOffsetsRequest, context: RequestContext): Promise<Lazy<ListOffsetsResponse>> {
    const { services } = this;
    const right = PERMISSIONS[2].topic;
    const allRepeated = await runSplit(services.clock, context, findRepeatedPartitions(request.topics));
    await readOnIfAnyUnknown(services, context, request.topics, ({ name }) =>
      isAllowed(services, context, right, name, true) ? name : undefined,
    );
    const { image } = services.metadata;
    const answererOf = ({ name }: ListOffsetsTopic): ((partition: ListOffsetsPartition) => Made<ListOffsetsPartitionResponse>) => {
      if (!isAllowed(services, context, right, name)) return ({ partitionIndex }) => describeError(partitionIndex, right.refusal);
      const topic = image.getTopic(name);
      const repeated = allRepeated.get(name);
      let refused: Set<number> | undefined;
      return (partition) => {
        const { partitionIndex } = partition;
        if (repeated?.has(partitionIndex) !== true) {
          const found = this.#findOffset(topic, partition, request.isolationLevel === 1, context);
          return context.apiVersion < LEADER_EPOCH_FROM ? whenDone(found, removeEpoch) : found;
        }
        // As in Kafka, a partition that is requested twice gets one error.
        refused ??= new Set();
        if (refused.has(partitionIndex)) return undefined;
        refused.add(partitionIndex);
        return describeError(partitionIndex, ErrorCodes.INVALID_REQUEST);
      };
    };
    const topics = nestedList(request.topics, {
      listInner: ({ partitions }) => partitions,
      makerOf: answererOf,
      wrap: ({ name }, partitions) => ({ name, partitions }),
    });
    return { ...newListOffsetsResponse(), topics };
  }

  #findOffset(topic: TopicView | undefined, partition: ListOffsetsPartition, isReadCommitted: boolean, context: RequestContext): Answer {
    const { partitionIndex, timestamp } = partition;
    if (timestamp < EARLIEST && context.apiVersion < (KNOWN_FROM.get(timestamp) ?? Number.POSITIVE_INFINITY)) {
      return describeError(partitionIndex, ErrorCodes.UNSUPPORTED_VERSION);
    }
    const found = findLogToRead(this.services, topic, partitionIndex);
    if (found instanceof PartitionLog) return this.#findInLog(topic!, found, partition, isReadCommitted);
    return whenDone(found, (opened) => {
      if (opened instanceof PartitionLog) return this.#findInLog(topic!, opened, partition, isReadCommitted);
      const view = topic === undefined ? undefined : this.services.metadata.image.getPartition(topic.topicId, partitionIndex);
      return describeError(partitionIndex, codeForEpoch(opened.errorCode, partition.currentLeaderEpoch, view));
    });
  }

  #findInLog(topic: TopicView, log: PartitionLog, partition: ListOffsetsPartition, isReadCommitted: boolean): Answer {
    const { partitionIndex, timestamp } = partition;
    const epochError = checkLeaderEpoch(partition.currentLeaderEpoch, log.leaderEpoch);
    if (epochError !== ErrorCodes.NONE) return describeError(partitionIndex, epochError);
    if (timestamp === LATEST) {
      const end = log.getVisibleEnd(isReadCommitted);
      return describe(partitionIndex, end, log.copy === undefined ? log.leaderEpoch : (log.epochOf(end) ?? -1));
    }
    const place = findPlace(log, timestamp);
    return place === undefined
      ? this.#search(topic, log, partition, isReadCommitted)
      : describe(partitionIndex, place, log.epochOf(place) ?? -1);
  }

  async #search(
    topic: TopicView,
    log: PartitionLog,
    { partitionIndex, timestamp }: ListOffsetsPartition,
    isReadCommitted: boolean,
  ): Promise<ListOffsetsPartitionResponse> {
    try {
      const record = await this.#findRecord(log, timestamp, isReadCommitted);
      // The topic may have been deleted during the search. The search has then skipped its segment objects, so the result cannot be
      // trusted.
      const isDeleted = this.services.metadata.image.getTopicById(topic.topicId) === undefined;
      return isDeleted ? describeError(partitionIndex, ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION) : describeRecord(partitionIndex, record);
    } catch (error) {
      const message = `a partition could not be read for ListOffsets: ${messageOf(error)}`;
      this.services.logger.warn("list-offsets.read-failed", message, { topic: topic.name, partition: partitionIndex });
      return describeError(partitionIndex, ErrorCodes.KAFKA_STORAGE_ERROR);
    }
  }

  async #findRecord(log: PartitionLog, timestamp: bigint, isReadCommitted: boolean): Promise<FoundRecord | undefined> {
    if (timestamp === MAX_TIMESTAMP) {
      // As in Kafka, this finds the greatest timestamp in the whole log. The consumer may not be allowed to see that record yet, for
      // example if it was appended during the search. The result is then "not found", and not the next lower timestamp.
      const found = await findMaxTimestamp(log, this.services);
      return found !== undefined && found.offset < log.getVisibleEnd(isReadCommitted) ? found : undefined;
    }
    // No record can have a timestamp above 2^53 ms.
    if (timestamp > BigInt(Number.MAX_SAFE_INTEGER)) return undefined;
    return findByTimestamp(log, Number(timestamp), log.getVisibleEnd(isReadCommitted), this.services);
  }
}

/**
 * Returns the offset for the special timestamps -2, -4, -5 and -6, which need no search of the records. The offset is -1 if the log has no
 * such position. Returns undefined for any other timestamp.
 */
function findPlace(log: PartitionLog, timestamp: bigint): number | undefined {
  const { logStartOffset, stream } = log;
  switch (timestamp) {
    case EARLIEST:
      return logStartOffset;
    case EARLIEST_LOCAL:
      return Math.max(logStartOffset, stream.localStartOffset);
    case LATEST_TIERED:
      return stream.committedEndOffset > logStartOffset ? stream.committedEndOffset - 1 : -1;
    case EARLIEST_PENDING_UPLOAD:
      return Math.max(logStartOffset, stream.committedEndOffset);
    default:
      return undefined;
  }
}

function removeEpoch(answer: ListOffsetsPartitionResponse): ListOffsetsPartitionResponse {
  answer.leaderEpoch = -1;
  return answer;
}

function describe(partitionIndex: number, offset: number, leaderEpoch: number, timestamp = -1n): ListOffsetsPartitionResponse {
  return { partitionIndex, errorCode: ErrorCodes.NONE, offset: BigInt(offset), timestamp, leaderEpoch };
}

function describeRecord(partitionIndex: number, record: FoundRecord | undefined): ListOffsetsPartitionResponse {
  if (record === undefined) return describe(partitionIndex, -1, -1);
  return describe(partitionIndex, record.offset, record.leaderEpoch, BigInt(record.timestampMs));
}

function describeError(partitionIndex: number, errorCode: number): ListOffsetsPartitionResponse {
  return { partitionIndex, errorCode, offset: -1n, timestamp: -1n, leaderEpoch: -1 };
}
