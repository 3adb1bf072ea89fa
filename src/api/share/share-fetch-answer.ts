/** Builds a ShareFetch response from the results of its acknowledgements and of its partitions. */
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  newPartitionData,
  newShareFetchResponse,
  type PartitionData,
  type ShareFetchResponse,
} from "../../protocol/messages/share-fetch.ts";
import type { Delivery } from "../../share/delivery.ts";
import type { ApiError } from "../answers.ts";
import { type Acknowledged, type LeaderHints, NO_HINT, type PartitionPlace } from "./share-requests.ts";

const NO_RECORDS = new Uint8Array(0);

export class ShareFetchAnswer {
  /**
   * True if a partition has got NOT_LEADER_OR_FOLLOWER. The ShareFetch then skips its long poll, so that the client finds the new leader at
   * once.
   */
  hasMoved = false;
  readonly #hints: LeaderHints;
  readonly #topics = new Map<string, Map<number, PartitionData>>();

  constructor(hints: LeaderHints) {
    this.#hints = hints;
  }

  /** Adds the partition to the response if it is not there yet, and returns its entry. */
  add({ topicId, partition }: PartitionPlace): PartitionData {
    const partitions = this.#topics.get(topicId) ?? new Map<number, PartitionData>();
    const data = partitions.get(partition) ?? newPartitionData({ partitionIndex: partition, records: NO_RECORDS });
    this.#topics.set(topicId, partitions.set(partition, data));
    return data;
  }

  addAcknowledged(acknowledged: Acknowledged): void {
    const { code, message } = acknowledged.error;
    if (code === ErrorCodes.NONE) this.add(acknowledged);
    else Object.assign(this.#addFailed(acknowledged, code), { acknowledgeErrorCode: code, acknowledgeErrorMessage: message });
  }

  addError(place: PartitionPlace, { code, message }: ApiError): void {
    Object.assign(this.#addFailed(place, code), { errorCode: code, errorMessage: message });
  }

  addDelivery(place: PartitionPlace, delivery: Delivery): void {
    const data = this.add(place);
    data.records = delivery;
    data.acquiredRecords = delivery.acquired.map(({ firstOffset, lastOffset, deliveryCount }) => ({
      firstOffset: BigInt(firstOffset),
      lastOffset: BigInt(lastOffset),
      deliveryCount,
    }));
  }

  build(throttleTimeMs: number, acquisitionLockTimeoutMs: number): ShareFetchResponse {
    const responses = Array.from(this.#topics, ([topicId, partitions]) => ({ topicId, partitions: [...partitions.values()] }));
    return newShareFetchResponse({ throttleTimeMs, acquisitionLockTimeoutMs, responses, nodeEndpoints: this.#hints.listEndpoints() });
  }

  #addFailed(place: PartitionPlace, code: number): PartitionData {
    const data = this.add(place);
    if (code === ErrorCodes.NOT_LEADER_OR_FOLLOWER) {
      data.currentLeader = this.#hints.find(place);
      this.hasMoved = true;
    } else if (data.acknowledgeErrorCode !== ErrorCodes.NOT_LEADER_OR_FOLLOWER) data.currentLeader = NO_HINT;
    return data;
  }
}
