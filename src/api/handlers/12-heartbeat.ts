/**
 * Heartbeat (key 12), versions 0-4.
 *
 * It implements Kafka's classic group protocol. While the group's partition of __consumer_offsets is loading, a heartbeat is accepted
 * without checks, as in Kafka. The members are not known yet, and the sender gets a full session timeout after the load.
 *
 * A group that uses the consumer protocol also serves this request for its classic members (KIP-848 migration).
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
   * A heartbeat may begin before the connection's earlier requests are durable. Consumers send heartbeats between asynchronous offset
   * commits. Without the overlap, a commit after a heartbeat would wait until the commits before that heartbeat are durable.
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
