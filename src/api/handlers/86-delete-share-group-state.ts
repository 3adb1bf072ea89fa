/**
 * DeleteShareGroupState (key 86), version 0 (KIP-932).
 *
 * It deletes the delivery state of share-partitions. A partition without state is not an error.
 */
import {
  type DeleteShareGroupStateRequest,
  type DeleteShareGroupStateResponse,
  deleteShareGroupStateApi,
  newPartitionResult,
} from "../../protocol/messages/delete-share-group-state.ts";
import type { ApiError } from "../answers.ts";
import { BaseHandler } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import { answerPartitions, refusePartitions, toErrorFields } from "../share/state-requests.ts";

type Services = Pick<ApiServices, "shareCoordinator">;

export class DeleteShareGroupStateHandler extends BaseHandler<Services, DeleteShareGroupStateRequest, DeleteShareGroupStateResponse> {
  readonly api = deleteShareGroupStateApi;
  readonly minVersion = 0;
  readonly maxVersion = 0;

  handle(request: DeleteShareGroupStateRequest): Promise<DeleteShareGroupStateResponse> {
    const { shareCoordinator } = this.services;
    return answerPartitions(request, newPartitionResult, async (key) => toErrorFields(await shareCoordinator.delete(key)));
  }

  override refuse(request: DeleteShareGroupStateRequest, error: ApiError): DeleteShareGroupStateResponse {
    return refusePartitions(request, newPartitionResult, error);
  }
}
