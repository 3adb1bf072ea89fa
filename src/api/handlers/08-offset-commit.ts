/**
 * OffsetCommit (key 8), versions 2-10.
 *
 * The response is sent when the offsets are durable. A commit is checked against the generation or member epoch, the member id and the
 * instance id. Topics are named by id from v10 (KIP-848). In v2-4, the client may choose its own retention time. Offsets are not validated,
 * so any int64 is stored as it is.
 *
 * If the memory for groups is full, a member retries its commit. A client that has not joined gets POLICY_VIOLATION. Nothing ends for it,
 * because its next commit is a new attempt, and a tool that sets offsets shows the error instead of a timeout.
 *
 * Offset commits of one connection are appended in order and share durable writes, because a consumer may send one after each poll without
 * waiting.
 */

import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  newOffsetCommitResponse,
  type OffsetCommitRequest,
  type OffsetCommitResponse,
  offsetCommitApi,
} from "../../protocol/messages/offset-commit.ts";
import { commitErrorCode, explainGroupError, identifyOwner, isShortage } from "../group-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { planCommit, refuseTopic } from "../offset-commits.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "clientState" | "groups" | "metadata">;

export class OffsetCommitHandler extends BaseHandler<Services, OffsetCommitRequest, OffsetCommitResponse> {
  readonly api = offsetCommitApi;
  readonly minVersion = 2;
  readonly maxVersion = 10;
  /** The request's buffer can be reused after the response. Only unknown tagged fields refer to it, and nothing reads them. */
  readonly isFrameFreeAfterAnswer = true;
  readonly mayOverlap = true;

  async handle(request: OffsetCommitRequest, context: RequestContext): Promise<OffsetCommitResponse> {
    const { apiVersion } = context;
    if (!isAllowed(this.services, context, PERMISSIONS[8].group, request.groupId))
      return refuseCommit(request, PERMISSIONS[8].group.refusal);
    const { topics, offsets, answers } = planCommit(this.services, context, PERMISSIONS[8].topic, request.topics, apiVersion >= 10);
    if (offsets.length > 0) {
      const { groupId, memberId, groupInstanceId, retentionTimeMs } = request;
      const results = await this.services.groups.commit(
        {
          groupId,
          memberId,
          groupInstanceId: groupInstanceId ?? undefined,
          generation: request.generationIdOrMemberEpoch,
          retentionMs: retentionTimeMs === -1n ? undefined : retentionTimeMs,
          offsets,
          owner: identifyOwner(this.services, context),
        },
        apiVersion >= 9,
        context.onApplied,
      );
      answers.forEach((answer, index) => {
        const error = typeof results === "string" ? results : results[index];
        answer.errorCode = memberId === "" && isShortage(error) ? ErrorCodes.POLICY_VIOLATION : commitErrorCode(error);
        if (error !== "record-too-large") explainGroupError(this.services, context, error, answer);
      });
    }
    return newOffsetCommitResponse({ topics });
  }
}

export function refuseCommit({ topics }: OffsetCommitRequest, errorCode: number): OffsetCommitResponse {
  return newOffsetCommitResponse({ topics: topics.map((topic) => refuseTopic(topic, errorCode)) });
}
