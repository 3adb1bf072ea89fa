/**
 * ShareAcknowledge (key 79), versions 1-2.
 *
 * It accepts, releases and rejects records, and from version 2 renews their locks (KIP-932, KIP-1222). A partition's acknowledgements are
 * applied atomically, and the response is sent when they are stored. Session epoch -1 then closes the share session, and releases the
 * member's other records. Requests of one connection are applied in order, and share their writes to the share state.
 *
 * Unlike in Kafka, an acknowledgement that got COORDINATOR_NOT_AVAILABLE is not rolled back. It is stored later.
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
import { acknowledge, checkMember, LeaderHints, NO_HINT, SESSION_ERRORS, type ShareRequestServices } from "../share/share-requests.ts";

const refuse = ({ code, message }: ApiError) => newShareAcknowledgeResponse({ errorCode: code, errorMessage: message });

export class ShareAcknowledgeHandler extends BaseHandler<ShareRequestServices, ShareAcknowledgeRequest, ShareAcknowledgeResponse> {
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
