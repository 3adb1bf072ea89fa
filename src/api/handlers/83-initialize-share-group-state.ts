/**
 * InitializeShareGroupState (key 83), version 0 (KIP-932).
 *
 * It replaces a share-partition's state if the stored state epoch is lower. An equal epoch changes nothing, whereas Kafka 4.4.0 replaces
 * the state again.
 */
import { NO_START } from "../../coordinator/share-state-port.ts";
import {
  type InitializeShareGroupStateRequest,
  type InitializeShareGroupStateResponse,
  initializeShareGroupStateApi,
  newPartitionResult,
} from "../../protocol/messages/initialize-share-group-state.ts";
import type { ApiError } from "../answers.ts";
import { BaseHandler } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import { answerPartitions, findNegative, invalid, refusePartitions, toErrorFields } from "../share/state-requests.ts";

type Services = Pick<ApiServices, "shareCoordinator">;

export class InitializeShareGroupStateHandler extends BaseHandler<
  Services,
  InitializeShareGroupStateRequest,
  InitializeShareGroupStateResponse
> {
  readonly api = initializeShareGroupStateApi;
  readonly minVersion = 0;
  readonly maxVersion = 0;

  handle(request: InitializeShareGroupStateRequest): Promise<InitializeShareGroupStateResponse> {
    const { shareCoordinator } = this.services;
    return answerPartitions(request, newPartitionResult, async (key, { stateEpoch, startOffset }) => {
      const error = findNegative("state epoch", stateEpoch);
      if (error !== undefined) return error;
      if (startOffset > Number.MAX_SAFE_INTEGER) return invalid(`Start offset ${startOffset} is too large.`);
      return toErrorFields(await shareCoordinator.initialize(key, stateEpoch, Math.max(NO_START, Number(startOffset))));
    });
  }

  override refuse(request: InitializeShareGroupStateRequest, error: ApiError): InitializeShareGroupStateResponse {
    return refusePartitions(request, newPartitionResult, error);
  }
}
