/**
 * RemoveRaftVoter (key 81), version 0 (KIP-853).
 *
 * The request is always rejected, in the way that Kafka rejects it with a static quorum. Every Weir broker can become the controller, so
 * there is no set of voters to change.
 */
import {
  newRemoveRaftVoterResponse,
  type RemoveRaftVoterRequest,
  type RemoveRaftVoterResponse,
  removeRaftVoterApi,
} from "../../protocol/messages/remove-raft-voter.ts";
import type { ApiError } from "../answers.ts";
import { BaseHandler } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import { refuseVoterChange } from "../voter-change.ts";

type Services = Pick<ApiServices, "metadata">;

export class RemoveRaftVoterHandler extends BaseHandler<Services, RemoveRaftVoterRequest, RemoveRaftVoterResponse> {
  readonly api = removeRaftVoterApi;
  readonly minVersion = 0;
  readonly maxVersion = 0;

  handle({ clusterId }: RemoveRaftVoterRequest): RemoveRaftVoterResponse {
    return newRemoveRaftVoterResponse(refuseVoterChange(this.services, clusterId, "removing"));
  }

  override refuse(_request: RemoveRaftVoterRequest, { code: errorCode, message: errorMessage }: ApiError): RemoveRaftVoterResponse {
    return newRemoveRaftVoterResponse({ errorCode, errorMessage });
  }
}
