/**
 * DeleteRecords (key 21), versions 0-2.
 *
 * It advances a partition's log start offset. The response is sent when the new start is in the metadata log, so neither a restart nor
 * another leader brings the records back. Objects that held only these records are deleted after their grace period.
 *
 * Offset -1 means the high watermark. As in Kafka, an offset below the current log start changes nothing, and the response has the current
 * start.
 *
 * Errors are checked in Kafka's order: TOPIC_AUTHORIZATION_FAILED, UNKNOWN_TOPIC_OR_PARTITION, INVALID_TOPIC_EXCEPTION (internal topics),
 * NOT_LEADER_OR_FOLLOWER, POLICY_VIOLATION and OFFSET_OUT_OF_RANGE. POLICY_VIOLATION is for a topic that is only compacted, or that a link
 * copies from another cluster. With the tagged field `EVEN_COMPACTED`, a compacted topic is accepted, unless it is the schema registry's.
 */

import { messageOf } from "../../base/trouble.ts";
import type { LogStart, TopicView } from "../../metadata/cluster-metadata.ts";
import { isRegistryTopic } from "../../metadata/registry-notes.ts";
import { PartitionLog } from "../../partition/partition-log.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type DeleteRecordsPartition,
  type DeleteRecordsPartitionResult,
  type DeleteRecordsRequest,
  type DeleteRecordsResponse,
  deleteRecordsApi,
  newDeleteRecordsPartitionResult,
  newDeleteRecordsResponse,
} from "../../protocol/messages/delete-records.ts";
import { EVEN_COMPACTED } from "../../protocol/topics/deleted-topics.ts";
import { clampDeadline } from "../answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import { findServedLog } from "../served-log.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "logger" | "metadata" | "partitions" | "topicRules">;

const TO_HIGH_WATERMARK = -1n;

interface Deletion {
  readonly start: LogStart;
  readonly answer: DeleteRecordsPartitionResult;
}

export class DeleteRecordsHandler extends BaseHandler<Services, DeleteRecordsRequest, DeleteRecordsResponse> {
  readonly api = deleteRecordsApi;
  readonly minVersion = 0;
  readonly maxVersion = 2;

  async handle(request: DeleteRecordsRequest, context: RequestContext): Promise<DeleteRecordsResponse> {
    const { image } = this.services.metadata;
    const deletions: Deletion[] = [];
    const evenCompacted = EVEN_COMPACTED.read(request) !== undefined;
    const topics = await Promise.all(
      request.topics.map(async ({ name, partitions }) => {
        if (!isAllowed(this.services, context, PERMISSIONS[21].topic, name)) return refuse(name, partitions);
        const topic = image.getTopic(name);
        const results = await Promise.all(partitions.map((partition) => this.#prepare(topic, partition, deletions, evenCompacted)));
        return { name, partitions: results };
      }),
    );
    if (deletions.length > 0) await this.#delete(deletions, request.timeoutMs);
    return newDeleteRecordsResponse({ topics });
  }

  /** Checks one partition. A valid one is added to `deletions`, and its result is filled in later. */
  async #prepare(
    topic: TopicView | undefined,
    asked: DeleteRecordsPartition,
    deletions: Deletion[],
    evenCompacted: boolean,
  ): Promise<DeleteRecordsPartitionResult> {
    const { partitionIndex } = asked;
    const answer = newDeleteRecordsPartitionResult({ partitionIndex, lowWatermark: -1n });
    const log = topic === undefined ? ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION : await this.#open(topic, partitionIndex, evenCompacted);
    if (!(log instanceof PartitionLog)) return { ...answer, errorCode: log };
    const offset = asked.offset === TO_HIGH_WATERMARK ? BigInt(log.highWatermark) : asked.offset;
    if (offset < 0n || offset > BigInt(log.highWatermark)) return { ...answer, errorCode: ErrorCodes.OFFSET_OUT_OF_RANGE };
    if (Number(offset) <= log.logStartOffset) return { ...answer, lowWatermark: BigInt(log.logStartOffset) };
    const { topicId, partition, leaderEpoch } = log;
    deletions.push({ answer, start: { topicId, partition, leaderEpoch, offset: Number(offset), releaseBelow: 0 } });
    return answer;
  }

  /** Returns the open log, or a Kafka error code. */
  async #open(topic: TopicView, partition: number, evenCompacted: boolean): Promise<PartitionLog | number> {
    if (topic.isInternal) return ErrorCodes.INVALID_TOPIC_EXCEPTION;
    const found = await findServedLog(this.services, topic, partition);
    if (!(found instanceof PartitionLog)) return found.errorCode;
    const { isCompacted, isDeleted } = this.services.topicRules.get(topic);
    const isProtected = isCompacted && !isDeleted && (!evenCompacted || isRegistryTopic(topic));
    return found.copy !== undefined || isProtected ? ErrorCodes.POLICY_VIOLATION : found;
  }

  async #delete(deletions: readonly Deletion[], timeoutMs: number): Promise<void> {
    const { metadata, logger } = this.services;
    try {
      const starts = deletions.map((deletion) => deletion.start);
      const accepted = await metadata.advanceLogStarts(starts, clampDeadline(timeoutMs));
      deletions.forEach(({ answer, start }, index) => {
        if (accepted[index] !== true) answer.errorCode = ErrorCodes.NOT_LEADER_OR_FOLLOWER;
        else answer.lowWatermark = BigInt(start.offset);
      });
    } catch (error) {
      logger.warn("records.delete-failed", `DeleteRecords has failed: ${messageOf(error)}`, { partitions: deletions.length });
      for (const { answer } of deletions) answer.errorCode = ErrorCodes.REQUEST_TIMED_OUT;
    }
  }
}

function refuse(name: string, partitions: readonly DeleteRecordsPartition[]) {
  const errorCode = PERMISSIONS[21].topic.refusal;
  const results = partitions.map(({ partitionIndex }) => ({ partitionIndex, lowWatermark: -1n, errorCode }));
  return { name, partitions: results };
}
