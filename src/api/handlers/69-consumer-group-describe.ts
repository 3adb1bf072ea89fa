/**
 * ConsumerGroupDescribe (key 69), versions 0-1 (KIP-848).
 *
 * It describes groups that use the consumer protocol, with each member's current and target assignment. From v1, it also says which
 * protocol a member uses. As in Kafka, a classic group gets GROUP_ID_NOT_FOUND, and tools then send DescribeGroups.
 */

import { collectSteps, everyInSteps, type Steps } from "../../base/work/steps.ts";
import type { ConsumerMemberDescription } from "../../group/consumer/consumer-group-types.ts";
import { isRefusal } from "../../group/members/member-types.ts";
import type { ImageView } from "../../metadata/cluster-metadata.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { type Lazy, lazyList } from "../../protocol/lists/lazy-list.ts";
import {
  type ConsumerGroupDescribeRequest,
  type ConsumerGroupDescribeResponse,
  consumerGroupDescribeApi,
  type DescribedGroup,
  type Member,
  newConsumerGroupDescribeResponse,
  newDescribedGroup,
} from "../../protocol/messages/consumer-group-describe.ts";
import { addGroupOperations } from "../authorized-operations.ts";
import { describeAssignment, groupErrorCode, isConsumerProtocolServed } from "../group-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { runSplit } from "../listings/split-work.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "clock" | "config" | "groups" | "metadata">;

const CLASSIC_MEMBER = 0;
const CONSUMER_MEMBER = 1;

export class ConsumerGroupDescribeHandler extends BaseHandler<Services, ConsumerGroupDescribeRequest, Lazy<ConsumerGroupDescribeResponse>> {
  readonly api = consumerGroupDescribeApi;
  readonly minVersion = 0;
  readonly maxVersion = 1;

  handle(request: ConsumerGroupDescribeRequest, context: RequestContext): Lazy<ConsumerGroupDescribeResponse> {
    const { image } = this.services.metadata;
    const described = lazyList(request.groupIds, (groupId) => this.#describe(groupId, image, context), String);
    const groups = request.includeAuthorizedOperations ? addGroupOperations(this.services, context, described) : described;
    return { ...newConsumerGroupDescribeResponse(), groups };
  }

  async #describe(groupId: string, image: ImageView, context: RequestContext): Promise<DescribedGroup> {
    if (!isConsumerProtocolServed(this.services)) return newDescribedGroup({ groupId, errorCode: ErrorCodes.UNSUPPORTED_VERSION });
    const { group, topic } = PERMISSIONS[69];
    if (!isAllowed(this.services, context, group, groupId)) return newDescribedGroup({ groupId, errorCode: group.refusal });
    if (groupId === "") return newDescribedGroup({ groupId, errorCode: ErrorCodes.INVALID_GROUP_ID });
    const found = await this.services.groups.ask(groupId, (kinds) => kinds.consumer.describe(groupId));
    if (isRefusal(found))
      return newDescribedGroup({ groupId, errorCode: groupErrorCode(found.error), errorMessage: found.message || null });
    const { clock } = this.services;
    const members = collectSteps(found.members, (member) => this.#describeMember(member, image));
    const described = newDescribedGroup({
      groupId: found.groupId,
      groupState: found.state,
      groupEpoch: found.groupEpoch,
      assignmentEpoch: found.assignmentEpoch,
      assignorName: found.assignor,
      members: await runSplit(clock, context, members),
    });
    const mayDescribe = everyInSteps(listTopics(described), (name) => isAllowed(this.services, context, topic, name));
    if (await runSplit(clock, context, mayDescribe)) return described;
    const errorMessage = "The group has described topic(s) that the client is not authorized to describe.";
    return { ...described, errorCode: topic.refusal, errorMessage, members: [] };
  }

  *#describeMember(member: ConsumerMemberDescription, image: ImageView): Steps<Member> {
    return {
      memberId: member.memberId,
      instanceId: member.instanceId ?? null,
      rackId: member.rackId ?? null,
      memberEpoch: member.epoch,
      clientId: member.clientId,
      clientHost: member.clientHost,
      subscribedTopicNames: [...member.topics],
      subscribedTopicRegex: member.pattern,
      assignment: yield* describeAssignment(image, member.assigned),
      targetAssignment: yield* describeAssignment(image, member.target),
      memberType: member.isClassic ? CLASSIC_MEMBER : CONSUMER_MEMBER,
    };
  }
}

function* listTopics({ members }: DescribedGroup): Generator<string> {
  for (const { subscribedTopicNames, assignment, targetAssignment } of members) {
    yield* subscribedTopicNames;
    for (const { topicPartitions } of [assignment, targetAssignment]) for (const { topicName } of topicPartitions) yield topicName;
  }
}
