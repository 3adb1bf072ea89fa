/**
 * OffsetCommit (key 8), versions 2-10.
 *
 * Behaviour: responds when durable; fenced by generation or member epoch, member and instance id; topic ids from v10 (KIP-848); a retention
 * of the client's own in v2-4. Offsets are the client's: any int64 is kept as it is.
 *
 * Commits of one connection are appended in order and share durable writes, because a consumer may send one after each poll without
 * waiting.
 */

import {
  newOffsetCommitResponse,
  type OffsetCommitRequest,
  type OffsetCommitResponse,
  offsetCommitApi,
} from "../../protocol/messages/offset-commit.ts";
import { commitErrorCode, explainGroupError, identifyOwner } from "../group-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { planCommit, refuseTopic } from "../offset-commits.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "clientState" | "groups" | "metadata">;

export class OffsetCommitHandler extends BaseHandler<Services, OffsetCommitRequest, OffsetCommitResponse> {
  readonly api = offsetCommitApi;
  readonly minVersion = 2;
  readonly maxVersion = 10;
  /** Only the unknown tagged fields of a request are views of its frame, and nothing reads them. */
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
        answer.errorCode = commitErrorCode(typeof results === "string" ? results : results[index]);
        if (typeof results === "string" && results !== "record-too-large") explainGroupError(this.services, context, results, answer);
      });
    }
    return newOffsetCommitResponse({ topics });
  }
}

export function refuseCommit({ topics }: OffsetCommitRequest, errorCode: number): OffsetCommitResponse {
  return newOffsetCommitResponse({ topics: topics.map((topic) => refuseTopic(topic, errorCode)) });
}
