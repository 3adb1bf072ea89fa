/**
 * ShareAcknowledge (key 79), versions 1-2.
 *
 * Behaviour: accepts, releases, rejects and, from version 2, renews records (KIP-932, KIP-1222). The acknowledgements of a partition are
 * applied all or not at all, and answered when they are stored. Epoch -1 then ends the share session and releases its other records.
 * Requests of one connection are applied in order, and share the writes of the state.
 *
 * Unlike Kafka, an acknowledgement that was answered with COORDINATOR_NOT_AVAILABLE is not rolled back. It is stored later.
 */
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  newPartitionData,
  newShareAcknowledgeResponse,
  type ShareAcknowledgeRequest,
  type ShareAcknowledgeResponse,
  shareAcknowledgeApi,
} from "../../protocol/messages/share-acknowledge.ts";
import { CLOSING_EPOCH, OPENING_EPOCH } from "../../protocol/session-epoch.ts";
import type { ApiError } from "../answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import { acknowledge, checkMember, LeaderHints, NO_HINT, SESSION_ERRORS } from "../share/share-requests.ts";

type Services = Pick<ApiServices, "authorizer" | "config" | "fencing" | "metadata" | "partitions" | "relay" | "shares" | "zoneTraffic">;

const refuse = ({ code, message }: ApiError) => newShareAcknowledgeResponse({ errorCode: code, errorMessage: message });

export class ShareAcknowledgeHandler extends BaseHandler<Services, ShareAcknowledgeRequest, ShareAcknowledgeResponse> {
  readonly api = shareAcknowledgeApi;
  readonly minVersion = 1;
  readonly maxVersion = 2;
  readonly mayOverlap = true;

  async handle(request: ShareAcknowledgeRequest, context: RequestContext): Promise<ShareAcknowledgeResponse> {
    const services = this.services;
    const { shares } = services;
    const member = checkMember(services, context, request);
    if ("code" in member) return refuse(member);
    const epoch = request.shareSessionEpoch;
    const session =
      epoch === OPENING_EPOCH ? "wrong-epoch" : shares.sessions.enter(member.groupId, member.memberId, epoch, context.connection);
    if (typeof session === "string") return refuse(SESSION_ERRORS[session]);
    const stored = acknowledge(services, context, member, request);
    if (epoch === CLOSING_EPOCH) shares.sessions.end(session);
    context.onApplied?.();
    const hints = new LeaderHints(services, context);
    const responses = Array.from(
      Map.groupBy(await stored, ({ topicId }) => topicId),
      ([topicId, answers]) => ({
        topicId,
        partitions: answers.map((answer) => {
          const { code: errorCode, message: errorMessage } = answer.error;
          const data = newPartitionData({ partitionIndex: answer.partition, errorCode, errorMessage });
          if (errorCode === ErrorCodes.NOT_LEADER_OR_FOLLOWER) data.currentLeader = hints.find(answer);
          else if (errorCode !== ErrorCodes.NONE) data.currentLeader = NO_HINT;
          return data;
        }),
      }),
    );
    const acquisitionLockTimeoutMs = shares.getSettings(member.groupId).lockMs;
    return newShareAcknowledgeResponse({ acquisitionLockTimeoutMs, responses, nodeEndpoints: hints.listEndpoints() });
  }
}
