/**
 * ShareGroupHeartbeat (key 76), version 1 (KIP-932).
 *
 * With this request a member joins its group (epoch 0), keeps its session alive, receives its assignment, and leaves (epoch -1). The
 * response is sent when the state that it shows is durable. As in Kafka, partitions that are new to the group are assigned in a later
 * heartbeat, once their share state is initialized.
 */
import { isRefusal, LEAVE_EPOCH } from "../../group/members/member-types.ts";
import { getShareLevel } from "../../metadata/features.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  newShareGroupHeartbeatResponse,
  type ShareGroupHeartbeatRequest,
  type ShareGroupHeartbeatResponse,
  shareGroupHeartbeatApi,
} from "../../protocol/messages/share-group-heartbeat.ts";
import { clientHostOf, explainGroupError, groupErrorCode, identifyOwner, isBlank, UNSERVED, withMessage } from "../group-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "clientState" | "groups" | "metadata" | "zoneTraffic">;

/** The maximum length of a member id, which is that of a UUID in its usual form. */
const LONGEST_MEMBER_ID = 36;

export class ShareGroupHeartbeatHandler extends BaseHandler<Services, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse> {
  readonly api = shareGroupHeartbeatApi;
  readonly minVersion = 1;
  readonly maxVersion = 1;

  async handle(request: ShareGroupHeartbeatRequest, context: RequestContext): Promise<ShareGroupHeartbeatResponse> {
    const { metadata, groups } = this.services;
    if (getShareLevel(metadata.image) === 0) return newShareGroupHeartbeatResponse(UNSERVED);
    const errorCode = this.#findRefusal(request, context);
    if (errorCode !== undefined) return newShareGroupHeartbeatResponse({ errorCode });
    const errorMessage = findInvalid(request);
    if (errorMessage !== undefined) return newShareGroupHeartbeatResponse({ errorCode: ErrorCodes.INVALID_REQUEST, errorMessage });
    const { groupId } = request;
    const answer = await groups.beat(
      "share",
      request,
      ({ share }) =>
        share.heartbeat({
          groupId,
          memberId: request.memberId,
          memberEpoch: request.memberEpoch,
          rackId: request.rackId ?? undefined,
          clientId: context.clientId ?? "",
          clientHost: clientHostOf(context),
          zone: this.services.zoneTraffic.clientZones.find(context),
          topics: request.subscribedTopicNames ?? undefined,
        }),
      request.memberEpoch < 0 ? undefined : (request.subscribedTopicNames ?? undefined),
      identifyOwner(this.services, context),
    );
    if (isRefusal(answer)) {
      const response = newShareGroupHeartbeatResponse(withMessage(groupErrorCode(answer.error), answer.message));
      return explainGroupError(this.services, context, answer.error, response);
    }
    const { memberId, memberEpoch, heartbeatIntervalMs, assignment } = answer;
    const topicPartitions = Array.from(assignment ?? [], ([topicId, partitions]) => ({ topicId, partitions: [...partitions] }));
    return newShareGroupHeartbeatResponse({
      memberId,
      memberEpoch,
      heartbeatIntervalMs,
      assignment: assignment === undefined ? null : { topicPartitions },
    });
  }

  /** Checks ACLs and the member id in Kafka's order. Returns the error code of the first failed check. These errors have no message. */
  #findRefusal({ groupId, memberId, subscribedTopicNames }: ShareGroupHeartbeatRequest, context: RequestContext): number | undefined {
    const { group, topic } = PERMISSIONS[76];
    if (!isAllowed(this.services, context, group, groupId)) return group.refusal;
    if (memberId === "" || memberId.length > LONGEST_MEMBER_ID) return ErrorCodes.INVALID_REQUEST;
    return (subscribedTopicNames ?? []).every((name) => isAllowed(this.services, context, topic, name)) ? undefined : topic.refusal;
  }
}

/** Validates the request with Kafka's messages and order of checks. */
function findInvalid({ groupId, memberId, memberEpoch, rackId, subscribedTopicNames }: ShareGroupHeartbeatRequest): string | undefined {
  if (isBlank(memberId)) return "MemberId can't be empty.";
  if (isBlank(groupId)) return "GroupId can't be empty.";
  if (rackId !== null && isBlank(rackId)) return "RackId can't be empty.";
  if (memberEpoch === 0 && (subscribedTopicNames ?? []).length === 0) return "SubscribedTopicNames must be set in first request.";
  return memberEpoch < LEAVE_EPOCH ? "MemberEpoch is invalid." : undefined;
}
