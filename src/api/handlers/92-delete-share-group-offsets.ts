/**
 * DeleteShareGroupOffsets (key 92), version 0 (KIP-932).
 *
 * It deletes the state of whole topics from a share group without members. The group next starts in those topics according to
 * `share.auto.offset.reset`. After COORDINATOR_NOT_AVAILABLE, the deletion may continue in the background. As in Kafka, the response for a
 * group that never had offsets lists no topics.
 */
import { isRefusal } from "../../group/members/member-types.ts";
import { getShareLevel } from "../../metadata/features.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type DeleteShareGroupOffsetsRequest,
  type DeleteShareGroupOffsetsResponse,
  deleteShareGroupOffsetsApi,
  newDeleteShareGroupOffsetsResponse,
  newDeleteShareGroupOffsetsResponseTopic as newTopic,
} from "../../protocol/messages/delete-share-group-offsets.ts";
import { describeCode, describeRefusal } from "../group-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "groups" | "metadata">;

export class DeleteShareGroupOffsetsHandler extends BaseHandler<Services, DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse> {
  readonly api = deleteShareGroupOffsetsApi;
  readonly minVersion = 0;
  readonly maxVersion = 0;

  async handle({ groupId, topics }: DeleteShareGroupOffsetsRequest, context: RequestContext): Promise<DeleteShareGroupOffsetsResponse> {
    const { image } = this.services.metadata;
    const refuse = (code: number) => newDeleteShareGroupOffsetsResponse(describeCode(code));
    if (getShareLevel(image) === 0) return refuse(ErrorCodes.UNSUPPORTED_VERSION);
    const { group, topic } = PERMISSIONS[92];
    if (!isAllowed(this.services, context, group, groupId)) return refuse(group.refusal);
    if (groupId === "") return refuse(ErrorCodes.INVALID_GROUP_ID);
    const names = new Set(topics.map(({ topicName }) => topicName));
    const { allowed = [], refused = [] } = Object.groupBy(names, (name) =>
      isAllowed(this.services, context, topic, name) ? "allowed" : "refused",
    );
    const asked = allowed.map((topicName) => ({ topicName, topicId: image.getTopic(topicName)?.topicId }));
    const topicIds = asked.flatMap(({ topicId }) => topicId ?? []);
    const entry = { use: "administration", topics: allowed } as const;
    const result = await this.services.groups.ask(groupId, ({ share }) => share.deleteOffsets(groupId, topicIds), entry);
    if (isRefusal(result)) return newDeleteShareGroupOffsetsResponse(describeRefusal(result));
    const responses = refused.map((topicName) => newTopic({ topicName, ...describeCode(topic.refusal) }));
    const { deleted } = result;
    if (deleted === undefined) return newDeleteShareGroupOffsetsResponse({ responses });
    const missing = [];
    for (const { topicName, topicId } of asked) {
      const message = topicId === undefined ? undefined : "There is no offset information to delete.";
      if (topicId !== undefined && deleted.has(topicId)) responses.push(newTopic({ topicName, topicId }));
      else missing.push(newTopic({ topicName, ...describeCode(ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, message) }));
    }
    return newDeleteShareGroupOffsetsResponse({ responses: [...responses, ...missing] });
  }
}
