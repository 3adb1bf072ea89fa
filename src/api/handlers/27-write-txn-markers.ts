/**
 * WriteTxnMarkers (key 27), versions 1-2.
 *
 * It writes commit or abort markers to partitions of this broker, and responds when they are durable. Brokers send it to each other.
 * Operators send it to end a hanging transaction (Admin.abortTransaction, with coordinator epoch -1). Version 2 has the transaction version
 * (KIP-890). With the tagged field `ONLY_FIRST_OFFSET`, a marker ends only the transaction that began at that offset.
 */

import type { MarkerResult } from "../../coordinator/marker-writer.ts";
import type { TransactionMarker } from "../../partition/transaction-ports.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  newWriteTxnMarkersResponse,
  type WritableTxnMarker,
  type WritableTxnMarkerResult,
  type WriteTxnMarkersRequest,
  type WriteTxnMarkersResponse,
  writeTxnMarkersApi,
} from "../../protocol/messages/write-txn-markers.ts";
import { ONLY_FIRST_OFFSET } from "../../protocol/transaction-abort.ts";
import type { ApiError } from "../answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import { toProducerId } from "../transaction-answers.ts";

type Services = Pick<ApiServices, "markers">;

const CODES: Readonly<Record<MarkerResult, number>> = {
  written: ErrorCodes.NONE,
  gone: ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION,
  "not-owner": ErrorCodes.NOT_LEADER_OR_FOLLOWER,
  "stale-epoch": ErrorCodes.INVALID_PRODUCER_EPOCH,
  "coordinator-fenced": ErrorCodes.TRANSACTION_COORDINATOR_FENCED,
  "not-now": ErrorCodes.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
};

export class WriteTxnMarkersHandler extends BaseHandler<Services, WriteTxnMarkersRequest, WriteTxnMarkersResponse> {
  readonly api = writeTxnMarkersApi;
  readonly minVersion = 1;
  readonly maxVersion = 2;

  async handle(request: WriteTxnMarkersRequest, { connection }: RequestContext): Promise<WriteTxnMarkersResponse> {
    const firstOffset = ONLY_FIRST_OFFSET.read(request)?.firstOffset;
    return newWriteTxnMarkersResponse({
      markers: await Promise.all(request.markers.map((marker) => this.#write(marker, firstOffset, connection.closed))),
    });
  }

  override refuse(request: WriteTxnMarkersRequest, { code }: ApiError): WriteTxnMarkersResponse {
    return refuseMarkers(request, code);
  }

  async #write(wanted: WritableTxnMarker, onlyFirstOffset: number | undefined, closed: AbortSignal): Promise<WritableTxnMarkerResult> {
    const { producerEpoch, transactionResult, coordinatorEpoch, transactionVersion } = wanted;
    const marker: TransactionMarker = {
      producerId: toProducerId(wanted.producerId),
      producerEpoch,
      isCommit: transactionResult,
      coordinatorEpoch,
      transactionVersion: transactionVersion >= 2 ? 2 : transactionVersion === 1 ? 1 : 0,
      ...(onlyFirstOffset !== undefined && { onlyFirstOffset, waitsAtGap: true }),
    };
    const partitions = wanted.topics.flatMap(({ name, partitionIndexes }) =>
      partitionIndexes.map((partition) => ({ topic: name, partition })),
    );
    // No producer has a negative id, so there is no transaction to end.
    const results = marker.producerId < 0 ? [] : await this.services.markers.write(marker, partitions, closed);
    let next = 0;
    return describeMarker(wanted, () => {
      const result = results[next++];
      return result === undefined ? ErrorCodes.INVALID_PRODUCER_ID_MAPPING : CODES[result];
    });
  }
}

export function refuseMarkers({ markers }: WriteTxnMarkersRequest, errorCode: number): WriteTxnMarkersResponse {
  return newWriteTxnMarkersResponse({ markers: markers.map((marker) => describeMarker(marker, () => errorCode)) });
}

/**
 * Builds the response entry for one transaction marker. `nextCode` is called for each of its partitions in order, and returns that
 * partition's error code.
 */
function describeMarker({ producerId, topics }: WritableTxnMarker, nextCode: () => number): WritableTxnMarkerResult {
  const results = topics.map(({ name, partitionIndexes }) => ({
    name,
    partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex, errorCode: nextCode() })),
  }));
  return { producerId, topics: results };
}
