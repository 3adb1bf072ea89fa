/** RemoveRaftVoter (key 81), version 0 (KIP-853): refused as by Kafka with a fixed quorum. Every broker can become the controller, so there are no voters to change. */
import {
  newRemoveRaftVoterResponse,
  type RemoveRaftVoterRequest,
  type RemoveRaftVoterResponse,
  removeRaftVoterApi,
} from "../../protocol/messages/remove-raft-voter.ts";
import type { ApiError } from "../answers.ts";
import type { SerialHandler } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import { refuseVoterChange } from "../voter-change.ts";

export class RemoveRaftVoterHandler implements SerialHandler<RemoveRaftVoterRequest, RemoveRaftVoterResponse> {
  readonly kind = "serial";
  readonly api = removeRaftVoterApi;
  readonly minVersion = 0;
  readonly maxVersion = 0;
  readonly #services: ApiServices;

  constructor(services: ApiServices) {
    this.#services = services;
  }

  handle({ clusterId }: RemoveRaftVoterRequest): RemoveRaftVoterResponse {
    return newRemoveRaftVoterResponse(refuseVoterChange(this.#services, clusterId, "removing"));
  }
  refuse(_request: RemoveRaftVoterRequest, { code: errorCode, message: errorMessage }: ApiError): RemoveRaftVoterResponse {
    return newRemoveRaftVoterResponse({ errorCode, errorMessage });
  }
}
