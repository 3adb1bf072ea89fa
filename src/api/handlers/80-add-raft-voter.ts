/**
 * AddRaftVoter (key 80), versions 0-1 (KIP-853).
 *
 * The request is always rejected, in the way that Kafka rejects it with a static quorum. Every Weir broker can become the controller, so
 * there is no set of voters to change.
 */
import {
  type AddRaftVoterRequest,
  type AddRaftVoterResponse,
  addRaftVoterApi,
  newAddRaftVoterResponse,
} from "../../protocol/messages/add-raft-voter.ts";
import type { ApiError } from "../answers.ts";
import { BaseHandler } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import { refuseVoterChange } from "../voter-change.ts";

type Services = Pick<ApiServices, "metadata">;

export class AddRaftVoterHandler extends BaseHandler<Services, AddRaftVoterRequest, AddRaftVoterResponse> {
  readonly api = addRaftVoterApi;
  readonly minVersion = 0;
  readonly maxVersion = 1;

  handle({ clusterId }: AddRaftVoterRequest): AddRaftVoterResponse {
    return newAddRaftVoterResponse(refuseVoterChange(this.services, clusterId, "adding"));
  }

  override refuse(_request: AddRaftVoterRequest, { code: errorCode, message: errorMessage }: ApiError): AddRaftVoterResponse {
    return newAddRaftVoterResponse({ errorCode, errorMessage });
  }
}
