/** AddRaftVoter (key 80), versions 0-1 (KIP-853): refused as by Kafka with a fixed quorum. Every broker can become the controller, so there are no voters to change. */
import {
  type AddRaftVoterRequest,
  type AddRaftVoterResponse,
  addRaftVoterApi,
  newAddRaftVoterResponse,
} from "../../protocol/messages/add-raft-voter.ts";
import type { ApiError } from "../answers.ts";
import type { SerialHandler } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import { refuseVoterChange } from "../voter-change.ts";

export class AddRaftVoterHandler implements SerialHandler<AddRaftVoterRequest, AddRaftVoterResponse> {
  readonly kind = "serial";
  readonly api = addRaftVoterApi;
  readonly minVersion = 0;
  readonly maxVersion = 1;
  readonly #services: ApiServices;

  constructor(services: ApiServices) {
    this.#services = services;
  }

  handle({ clusterId }: AddRaftVoterRequest): AddRaftVoterResponse {
    return newAddRaftVoterResponse(refuseVoterChange(this.#services, clusterId, "adding"));
  }
  refuse(_request: AddRaftVoterRequest, { code: errorCode, message: errorMessage }: ApiError): AddRaftVoterResponse {
    return newAddRaftVoterResponse({ errorCode, errorMessage });
  }
}
