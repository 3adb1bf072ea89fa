/**
 * WriteShareGroupState (key 85), versions 0-1 (KIP-932).
 *
 * It merges the request's offset ranges into the share-partition's state, and responds when they are durable. The count of finished records
 * is derived from the ranges, and the request's own count is ignored. Unlike Kafka, Weir rejects a range that could not occur among a
 * share-partition's in-flight records.
 */

import type { StateChange } from "../../coordinator/share-state-port.ts";
import { DecodeError } from "../../protocol/codec-error.ts";
import {
  newPartitionResult,
  type PartitionData,
  type WriteShareGroupStateRequest,
  type WriteShareGroupStateResponse,
  writeShareGroupStateApi,
} from "../../protocol/messages/write-share-group-state.ts";
import { toStartOffset, toStateRange } from "../../share/state/state-records.ts";
import { NO_BROKER_EPOCH } from "../../share/state/stored-state.ts";
import type { ApiError } from "../answers.ts";
import type { ErrorFields } from "../group-answers.ts";
import { BaseHandler } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import { answerPartitions, findNegative, invalid, refusePartitions, toErrorFields } from "../share/state-requests.ts";

type Services = Pick<ApiServices, "shareCoordinator">;

export class WriteShareGroupStateHandler extends BaseHandler<Services, WriteShareGroupStateRequest, WriteShareGroupStateResponse> {
  readonly api = writeShareGroupStateApi;
  readonly minVersion = 0;
  readonly maxVersion = 1;

  handle(request: WriteShareGroupStateRequest): Promise<WriteShareGroupStateResponse> {
    const { shareCoordinator } = this.services;
    return answerPartitions(request, newPartitionResult, async (key, asked) => {
      const change = findNegative("leader epoch", asked.leaderEpoch) ?? findNegative("state epoch", asked.stateEpoch) ?? readChange(asked);
      if ("errorCode" in change) return change;
      // The share coordinator accepts a write only with the version of the share-partition's state, which is a creation time and a state
      // epoch. Kafka's request has no creation time, so it is taken from the stored state.
      const stored = await shareCoordinator.summarize(key);
      if (typeof stored === "string") return toErrorFields(stored, "Write");
      const version = { createdMs: stored.createdMs, stateEpoch: Math.min(asked.stateEpoch, stored.stateEpoch) };
      const holder = { leaderEpoch: asked.leaderEpoch, brokerEpoch: NO_BROKER_EPOCH };
      return toErrorFields(await shareCoordinator.write(key, holder, version, change), "Write");
    });
  }

  override refuse(request: WriteShareGroupStateRequest, error: ApiError): WriteShareGroupStateResponse {
    return refusePartitions(request, newPartitionResult, error);
  }
}

function readChange({ startOffset, stateBatches }: PartitionData): StateChange | ErrorFields {
  try {
    return { startOffset: toStartOffset(startOffset), ranges: stateBatches.map(toStateRange) };
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    return invalid(`The state is invalid: ${error.message}.`);
  }
}
