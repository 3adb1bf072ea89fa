/**
 * ShareGroupDescribe (key 77), version 1 (KIP-932).
 *
 * It describes share groups with their members and assignments. A group of another type gets GROUP_ID_NOT_FOUND. The client must be allowed
 * to describe every assigned topic. Unlike in Kafka, other subscribed topics that it may not describe are left out.
 */

import { collectSteps, everyInSteps, type Steps, visitInSteps } from "../../base/work/steps.ts";
import { isRefusal } from "../../group/members/member-types.ts";
import type { ShareMember } from "../../group/share/share-group-types.ts";
import type { ImageView } from "../../metadata/cluster-metadata.ts";
import { getShareLevel } from "../../metadata/features.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { type Lazy, lazyList } from "../../protocol/lists/lazy-list.ts";
import {
  type DescribedGroup,
  type Member,
  newDescribedGroup,
  newShareGroupDescribeResponse,
  type ShareGroupDescribeRequest,
  type ShareGroupDescribeResponse,
  shareGroupDescribeApi,
} from "../../protocol/messages/share-group-describe.ts";
import { addGroupOperations } from "../authorized-operations.ts";
import { describeAssignment, describeRefusal, UNSERVED } from "../group-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { runSplit } from "../listings/split-work.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "clock" | "groups" | "metadata">;

export class ShareGroupDescribeHandler extends BaseHandler<Services, ShareGroupDescribeRequest, Lazy<ShareGroupDescribeResponse>> {
  readonly api = shareGroupDescribeApi;
  readonly minVersion = 1;
  readonly maxVersion = 1;

  handle(request: ShareGroupDescribeRequest, context: RequestContext): Lazy<ShareGroupDescribeResponse> {
    const { image } = this.services.metadata;
    const described = lazyList(request.groupIds, (groupId) => this.#describe(groupId, image, context), String);
    const groups = request.includeAuthorizedOperations ? addGroupOperations(this.services, context, described) : described;
    return { ...newShareGroupDescribeResponse(), groups };
  }

  async #describe(groupId: string, image: ImageView, context: RequestContext): Promise<DescribedGroup> {
    const { clock, groups } = this.services;
    if (getShareLevel(image) === 0) return newDescribedGroup({ groupId, ...UNSERVED });
    const { group, topic } = PERMISSIONS[77];
    if (!isAllowed(this.services, context, group, groupId)) return newDescribedGroup({ groupId, errorCode: group.refusal });
    if (groupId === "") return newDescribedGroup({ groupId, errorCode: ErrorCodes.INVALID_GROUP_ID });
    const found = await groups.ask(groupId, ({ share }) => share.describe(groupId));
    if (isRefusal(found)) return newDescribedGroup({ groupId, ...describeRefusal(found) });
    // Most members subscribe to the same topics, so the authorizer is asked once for each topic.
    const verdicts = new Map<string, boolean>();
    const isShown = (name: string): boolean =>
      verdicts.getOrInsertComputed(name, () => isAllowed(this.services, context, topic, name, true));
    const describing = collectSteps(found.members, (member) => this.#describeMember(member, image, isShown));
    const members = await runSplit(clock, context, describing);
    const assigned = members.values().flatMap(({ assignment }) => assignment.topicPartitions);
    // Check the ACLs of the assigned topics again, this time logging denials, which `isShown` does not do. With `authorizer.log.only`,
    // `isShown` passes even without an ACL, so only this second check reports that the ACL is missing.
    const mayDescribe = everyInSteps(assigned, ({ topicName }) => isAllowed(this.services, context, topic, topicName));
    if (!(await runSplit(clock, context, mayDescribe))) {
      const errorMessage = "The group has described topic(s) that the client is not authorized to describe.";
      return newDescribedGroup({ groupId, errorCode: topic.refusal, errorMessage });
    }
    const { state, groupEpoch, assignmentEpoch, assignor } = found;
    return newDescribedGroup({ groupId, groupState: state, groupEpoch, assignmentEpoch, assignorName: assignor, members });
  }

  *#describeMember(
    { memberId, subscription, progress }: ShareMember,
    image: ImageView,
    isShown: (topic: string) => boolean,
  ): Steps<Member> {
    const subscribedTopicNames: string[] = [];
    yield* visitInSteps(subscription.topics, (name) => {
      if (isShown(name)) subscribedTopicNames.push(name);
    });
    return {
      memberId,
      rackId: subscription.rackId ?? null,
      memberEpoch: progress.epoch,
      clientId: subscription.clientId,
      clientHost: subscription.clientHost,
      subscribedTopicNames,
      assignment: yield* describeAssignment(image, progress.assigned),
    };
  }
}
