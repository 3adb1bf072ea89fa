/** Helpers of the request handlers for transactions. */
import { ErrorCodes } from "../protocol/error-codes.ts";
import { transactionErrorCode } from "../transaction/transaction-errors.ts";
import type { AddPartitionsRequest, TransactionError } from "../transaction/transaction-types.ts";
import type { ApiServices } from "./services.ts";

/** A producer id that no producer has. It is not -1, which means "no producer id" in Kafka. */
const UNKNOWN_PRODUCER_ID = -2;

/** Converts a client's producer id, which can be any int64. An id that can never have been assigned becomes UNKNOWN_PRODUCER_ID. */
export function toProducerId(value: bigint): number {
  return value === -1n || (value >= 0n && value <= BigInt(Number.MAX_SAFE_INTEGER)) ? Number(value) : UNKNOWN_PRODUCER_ID;
}

/**
 * Adds partitions to a transaction, for a client's AddPartitionsToTxn or AddOffsetsToTxn. If the coordinator has moved, the request is
 * forwarded to it instead of failing. That matters for librdkafka, which may already have sent an abort right after this request. If no
 * transaction has begun, that abort gets a fatal error.
 */
export async function addForClient(
  { transactions, gate, metadata }: Pick<ApiServices, "gate" | "metadata" | "transactions">,
  request: Omit<AddPartitionsRequest, "transactionVersion">,
): Promise<TransactionError | undefined> {
  const error = await transactions.addPartitions({ ...request, transactionVersion: 0 });
  if (error !== "not-coordinator" && error !== "loading") return error;
  const partitions = request.partitions.map(({ topic, partition }) => {
    return { topicName: topic, topicId: metadata.image.getTopic(topic)?.topicId ?? "", partition };
  });
  const codes = await gate.verify({ ...request, partitions, mode: "add", transactionVersion: 0 });
  // If the forwarded request fails, the client gets the original error. It then finds the coordinator, and learns the real error there.
  return codes.length > 0 && codes.every((code) => code === ErrorCodes.NONE) ? undefined : error;
}

/**
 * Returns the Kafka error code for a transaction error. Before version `knowsFencedFrom` of the API, clients do not know PRODUCER_FENCED
 * (KIP-588), and get INVALID_PRODUCER_EPOCH instead.
 */
export function codeForVersion(error: TransactionError | undefined, apiVersion: number, knowsFencedFrom: number): number {
  return error === "producer-fenced" && apiVersion < knowsFencedFrom ? ErrorCodes.INVALID_PRODUCER_EPOCH : transactionErrorCode(error);
}
