/**
 * AddRaftVoter (key 80), versions 0-1 (KIP-853): rejected as by Kafka with a fixed quorum. Every broker can become the controller, so there
 * are no voters to change.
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
