/**
 * ReadShareGroupStateSummary (key 87), versions 0-1 (KIP-932).
 *
 * It returns each share-partition's state epoch, leader epoch, start offset and count of finished records. A partition without state has
 * the start offset -1.
 */
import { NO_START } from "../../coordinator/share-state-port.ts";
import {
  newPartitionResult,
  type ReadShareGroupStateSummaryRequest,
  type ReadShareGroupStateSummaryResponse,
  readShareGroupStateSummaryApi,
} from "../../protocol/messages/read-share-group-state-summary.ts";
import { clampFinishedCount } from "../../share/state/state-records.ts";
import type { ApiError } from "../answers.ts";
import { BaseHandler } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import { answerPartitions, NO_ERROR, refusePartitions, toErrorFields } from "../share/state-requests.ts";

type Services = Pick<ApiServices, "shareCoordinator">;

export class ReadShareGroupStateSummaryHandler extends BaseHandler<
  Services,
  ReadShareGroupStateSummaryRequest,
  ReadShareGroupStateSummaryResponse
> {
  readonly api = readShareGroupStateSummaryApi;
  readonly minVersion = 0;
  readonly maxVersion = 1;

  handle(request: ReadShareGroupStateSummaryRequest): Promise<ReadShareGroupStateSummaryResponse> {
    const { shareCoordinator } = this.services;
    return answerPartitions(request, newPartitionResult, async (key) => {
      const summary = await shareCoordinator.summarize(key);
      if (summary === "not-initialized") return { ...NO_ERROR, startOffset: BigInt(NO_START) };
      if (typeof summary === "string") return toErrorFields(summary);
      const { stateEpoch, leaderEpoch, startOffset, finishedCount } = summary;
      const deliveryCompleteCount = startOffset === NO_START ? -1 : clampFinishedCount(finishedCount);
      return { ...NO_ERROR, stateEpoch, leaderEpoch: leaderEpoch, startOffset: BigInt(startOffset), deliveryCompleteCount };
    });
  }

  override refuse(request: ReadShareGroupStateSummaryRequest, error: ApiError): ReadShareGroupStateSummaryResponse {
    return refusePartitions(request, newPartitionResult, error);
  }
}
