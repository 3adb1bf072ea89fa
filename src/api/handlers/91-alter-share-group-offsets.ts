/**
 * AlterShareGroupOffsets (key 91), version 0 (KIP-932).
 *
 * It sets the start offsets of a share group without members, and discards the state of delivered and acknowledged records. A group that
 * does not exist is created. Unlike Kafka 4.4.0, it raises the group's epoch, so that no partition leader can undo the change. After
 * COORDINATOR_NOT_AVAILABLE, any of the offsets may have been set.
 */
import type { NewStart } from "../../group/share/share-group-types.ts";
import { getShareLevel } from "../../metadata/features.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type AlterShareGroupOffsetsRequest,
  type AlterShareGroupOffsetsRequestTopic,
  type AlterShareGroupOffsetsResponse,
  type AlterShareGroupOffsetsResponseTopic,
  alterShareGroupOffsetsApi,
  newAlterShareGroupOffsetsResponse,
  newAlterShareGroupOffsetsResponsePartition,
} from "../../protocol/messages/alter-share-group-offsets.ts";
import { ZERO_UUID } from "../../protocol/reader.ts";
import { toOffset } from "../answers.ts";
import { describeCode, describeRefusal, explainGroupError, identifyOwner } from "../group-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "clientState" | "groups" | "metadata">;

export class AlterShareGroupOffsetsHandler extends BaseHandler<Services, AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse> {
  readonly api = alterShareGroupOffsetsApi;
  readonly minVersion = 0;
  readonly maxVersion = 0;

  async handle({ groupId, topics }: AlterShareGroupOffsetsRequest, context: RequestContext): Promise<AlterShareGroupOffsetsResponse> {
    const { image } = this.services.metadata;
    const refuse = (code: number) => newAlterShareGroupOffsetsResponse(describeCode(code));
    if (getShareLevel(image) === 0) return refuse(ErrorCodes.UNSUPPORTED_VERSION);
    const permissions = PERMISSIONS[91];
    if (!isAllowed(this.services, context, permissions.group, groupId)) return refuse(permissions.group.refusal);
    if (groupId === "") return refuse(ErrorCodes.INVALID_GROUP_ID);
    const refused: AlterShareGroupOffsetsResponseTopic[] = [];
    const taken: AlterShareGroupOffsetsResponseTopic[] = [];
    // If a partition is named twice, the last offset counts.
    const starts = new Map<string, NewStart>();
    for (const asked of topics) {
      const mayRead = isAllowed(this.services, context, permissions.topic, asked.topicName);
      const topic = mayRead ? image.getTopic(asked.topicName) : undefined;
      if (topic === undefined) {
        if (asked.partitions.length > 0)
          refused.push(refuseTopic(asked, mayRead ? ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION : permissions.topic.refusal));
        continue;
      }
      const { topicId, name, partitionCount } = topic;
      const partitions = asked.partitions.map(({ partitionIndex, startOffset }) => {
        const exists = partitionIndex >= 0 && partitionIndex < partitionCount;
        if (exists)
          starts.set(`${topicId}:${partitionIndex}`, { topicId, name, partition: partitionIndex, startOffset: toOffset(startOffset) });
        return newAlterShareGroupOffsetsResponsePartition({
          partitionIndex,
          ...(exists ? {} : describeCode(ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION)),
        });
      });
      taken.push({ topicName: name, topicId, partitions });
    }
    const adds = { owner: identifyOwner(this.services, context), isShared: true, memberId: undefined };
    const entry = { use: "administration", topics: taken.map(({ topicName }) => topicName), adds } as const;
    const refusal = await this.services.groups.ask(groupId, ({ share }) => share.alterOffsets(groupId, [...starts.values()]), entry);
    if (refusal === undefined) return newAlterShareGroupOffsetsResponse({ responses: [...refused, ...taken] });
    return explainGroupError(this.services, context, refusal.error, newAlterShareGroupOffsetsResponse(describeRefusal(refusal)));
  }
}

function refuseTopic({ topicName, partitions }: AlterShareGroupOffsetsRequestTopic, code: number): AlterShareGroupOffsetsResponseTopic {
  return { topicName, topicId: ZERO_UUID, partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, ...describeCode(code) })) };
}
