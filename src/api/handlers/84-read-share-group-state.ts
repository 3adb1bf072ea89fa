/**
 * ReadShareGroupState (key 84), version 0 (KIP-932).
 *
 * It stores the request's leader epoch before it responds. From then on, requests with a lower leader epoch are rejected, even those of the
 * partition's real leader.
 */

import {
  newPartitionResult,
  type ReadShareGroupStateRequest,
  type ReadShareGroupStateResponse,
  readShareGroupStateApi,
} from "../../protocol/messages/read-share-group-state.ts";
import { toStateBatch } from "../../share/state/state-records.ts";
import { NO_BROKER_EPOCH } from "../../share/state/stored-state.ts";
import type { ApiError } from "../answers.ts";
import { BaseHandler } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import { answerPartitions, findNegative, NO_ERROR, refusePartitions, toErrorFields } from "../share/state-requests.ts";

type Services = Pick<ApiServices, "shareCoordinator">;

export class ReadShareGroupStateHandler extends BaseHandler<Services, ReadShareGroupStateRequest, ReadShareGroupStateResponse> {
  readonly api = readShareGroupStateApi;
  readonly minVersion = 0;
  readonly maxVersion = 0;

  handle(request: ReadShareGroupStateRequest): Promise<ReadShareGroupStateResponse> {
    const { shareCoordinator } = this.services;
    return answerPartitions(request, newPartitionResult, async (key, { leaderEpoch }) => {
      const error = findNegative("leader epoch", leaderEpoch);
      if (error !== undefined) return error;
      const state = await shareCoordinator.read(key, { leaderEpoch: leaderEpoch, brokerEpoch: NO_BROKER_EPOCH });
      if (typeof state === "string") return toErrorFields(state, "Read");
      return {
        ...NO_ERROR,
        stateEpoch: state.stateEpoch,
        startOffset: BigInt(state.startOffset),
        stateBatches: state.ranges.map(toStateBatch),
      };
    });
  }

  override refuse(request: ReadShareGroupStateRequest, error: ApiError): ReadShareGroupStateResponse {
    return refusePartitions(request, newPartitionResult, error);
  }
}
