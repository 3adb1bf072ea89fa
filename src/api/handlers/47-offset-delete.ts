/**
 * OffsetDelete (key 47), version 0 (KIP-496).
 *
 * It deletes committed offsets, and responds when that is durable. In a group with members, only offsets of topics that the group does not
 * subscribe to can be deleted. Share groups and streams groups are not supported.
 */

import type { TopicPartition } from "../../coordinator/topic-partition.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  newOffsetDeleteResponse,
  newOffsetDeleteResponsePartition,
  type OffsetDeleteRequest,
  type OffsetDeleteResponse,
  type OffsetDeleteResponsePartition,
  offsetDeleteApi,
} from "../../protocol/messages/offset-delete.ts";
import { groupErrorCode } from "../group-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "groups" | "metadata">;

export class OffsetDeleteHandler extends BaseHandler<Services, OffsetDeleteRequest, OffsetDeleteResponse> {
  readonly api = offsetDeleteApi;
  readonly minVersion = 0;
  readonly maxVersion = 0;

  async handle(request: OffsetDeleteRequest, context: RequestContext): Promise<OffsetDeleteResponse> {
    const { image } = this.services.metadata;
    const { group, topic: topicRight } = PERMISSIONS[47];
    if (!isAllowed(this.services, context, group, request.groupId)) return newOffsetDeleteResponse({ errorCode: group.refusal });
    if (request.groupId === "") return newOffsetDeleteResponse({ errorCode: ErrorCodes.INVALID_GROUP_ID });
    const known: TopicPartition[] = [];
    const answers: OffsetDeleteResponsePartition[] = [];
    const topics = request.topics.map(({ name, partitions }) => {
      const mayRead = isAllowed(this.services, context, topicRight, name);
      const topic = image.getTopic(name);
      const answered = partitions.map(({ partitionIndex }) => {
        const answer = newOffsetDeleteResponsePartition({ partitionIndex });
        if (!mayRead) answer.errorCode = topicRight.refusal;
        else if (topic !== undefined && image.getPartition(topic.topicId, partitionIndex) !== undefined) {
          known.push({ topic: name, partition: partitionIndex });
          answers.push(answer);
        } else answer.errorCode = ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION;
        return answer;
      });
      return { name, partitions: answered };
    });
    const results = await this.services.groups.deleteOffsets(request.groupId, known);
    if (typeof results === "string") return newOffsetDeleteResponse({ errorCode: groupErrorCode(results) });
    answers.forEach((answer, index) => {
      answer.errorCode = groupErrorCode(results[index]);
    });
    return newOffsetDeleteResponse({ topics });
  }
}
