/**
 * Heartbeat (key 12), versions 0-4.
 *
 * Behaviour: Kafka's classic group. While the group's partition is loading, a heartbeat is accepted without checks, as in Kafka. The
 * members cannot be known yet, and the sender gets a full session timeout after the load.
 *
 * A group of the consumer protocol answers its classic members too (KIP-848 migration).
 */

import { ErrorCodes } from "../../protocol/error-codes.ts";
import { type HeartbeatRequest, type HeartbeatResponse, heartbeatApi, newHeartbeatResponse } from "../../protocol/messages/heartbeat.ts";
import { groupErrorCode } from "../group-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "groups" | "zoneTraffic">;

export class HeartbeatHandler extends BaseHandler<Services, HeartbeatRequest, HeartbeatResponse> {
  readonly api = heartbeatApi;
  readonly minVersion = 0;
  readonly maxVersion = 4;
  /** The request's buffer can be reused after the response. Only unknown tagged fields refer to it, and nothing reads them. */
  readonly isFrameFreeAfterAnswer = true;
  /**
   * Heartbeats may overlap other requests, because they arrive between asynchronous offset commits. Otherwise a commit after a heartbeat
   * would wait until the commits before it are durable.
   */
  readonly mayOverlap = true;

  async handle(request: HeartbeatRequest, context: RequestContext): Promise<HeartbeatResponse> {
    const { groupId, memberId, groupInstanceId, generationId } = request;
    if (!isAllowed(this.services, context, PERMISSIONS[12].group, groupId))
      return newHeartbeatResponse({ errorCode: PERMISSIONS[12].group.refusal });
    if (groupId === "") return newHeartbeatResponse({ errorCode: ErrorCodes.INVALID_GROUP_ID });
    const identity = { memberId, groupInstanceId: groupInstanceId ?? undefined, zone: this.services.zoneTraffic.clientZones.find(context) };
    const error = await this.services.groups.heartbeat(groupId, identity, generationId);
    context.onApplied?.();
    return newHeartbeatResponse({ errorCode: error === "loading" ? ErrorCodes.NONE : groupErrorCode(error) });
  }
}
