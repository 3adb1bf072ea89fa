/** Shared by OffsetCommit and TxnOffsetCommit, whose topics and partitions have the same fields. */
import type { OffsetToCommit } from "../group/group-types.ts";
import { ErrorCodes } from "../protocol/error-codes.ts";
import type {
  OffsetCommitRequestTopic,
  OffsetCommitResponsePartition,
  OffsetCommitResponseTopic,
} from "../protocol/messages/offset-commit.ts";
import { resolveTopic } from "./group-answers.ts";
import type { RequestContext } from "./handler.ts";
import { isAllowed, type Right } from "./permissions.ts";
import type { ApiServices } from "./services.ts";

export interface PlannedCommit {
  /** The topics of the response. Unknown and unauthorized partitions already have their error codes. */
  readonly topics: OffsetCommitResponseTopic[];
  readonly offsets: readonly OffsetToCommit[];
  /** The partition entries in `topics` that still need their error code from the coordinator. They are in the order of `offsets`. */
  readonly answers: readonly OffsetCommitResponsePartition[];
}

export function planCommit(
  services: Pick<ApiServices, "authorizer" | "metadata">,
  context: RequestContext,
  right: Right,
  asked: readonly OffsetCommitRequestTopic[],
  byId: boolean,
): PlannedCommit {
  const offsets: OffsetToCommit[] = [];
  const answers: OffsetCommitResponsePartition[] = [];
  const topics = asked.map((topic) => {
    const known = resolveTopic(services, topic, byId);
    const name = known?.name ?? topic.name;
    if (name !== "" && !isAllowed(services, context, right, name)) return refuseTopic(topic, right.refusal);
    if (known === undefined) return refuseTopic(topic, byId ? ErrorCodes.UNKNOWN_TOPIC_ID : ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION);
    const partitions = topic.partitions.map(({ partitionIndex, committedOffset, committedLeaderEpoch, committedMetadata }) => {
      if (partitionIndex < 0 || partitionIndex >= known.partitionCount) {
        return { partitionIndex, errorCode: ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION };
      }
      const answer = { partitionIndex, errorCode: ErrorCodes.NONE };
      answers.push(answer);
      offsets.push({
        topic: known.name,
        topicId: known.topicId,
        partition: partitionIndex,
        offset: committedOffset,
        leaderEpoch: committedLeaderEpoch,
        metadata: committedMetadata ?? "",
      });
      return answer;
    });
    return { name: topic.name, topicId: topic.topicId, partitions };
  });
  return { topics, offsets, answers };
}

/** Builds an error response for all partitions of a topic in an offset commit. It repeats the name or id that the client has sent. */
export function refuseTopic({ name, topicId, partitions }: OffsetCommitRequestTopic, errorCode: number): OffsetCommitResponseTopic {
  return { name, topicId, partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })) };
}
