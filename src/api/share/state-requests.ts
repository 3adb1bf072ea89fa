/**
 * Shared by the share coordinator's APIs (keys 83 to 87). Weir's brokers do not send them to each other, so only tools and tests use them.
 * Each partition is served separately, by its coordinator.
 */
import type { SharePartitionKey } from "../../coordinator/share-state-port.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { StateError } from "../../share/state/share-state-coordinator.ts";
import type { ApiError } from "../answers.ts";
import { describeCode, type ErrorFields } from "../group-answers.ts";

export interface StateRequest<Partition extends { readonly partition: number }> {
  readonly groupId: string;
  readonly topics: readonly { readonly topicId: string; readonly partitions: readonly Partition[] }[];
}

interface StateResponse<Result> {
  results: { topicId: string; partitions: Result[] }[];
}

export const NO_ERROR: ErrorFields = { errorCode: ErrorCodes.NONE, errorMessage: null };

const CODES: Readonly<Record<StateError, number>> = {
  "not-coordinator": ErrorCodes.NOT_COORDINATOR,
  loading: ErrorCodes.COORDINATOR_LOAD_IN_PROGRESS,
  "not-available": ErrorCodes.COORDINATOR_NOT_AVAILABLE,
  gone: ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION,
  "not-initialized": ErrorCodes.INVALID_REQUEST,
  "holder-fenced": ErrorCodes.FENCED_LEADER_EPOCH,
  "version-fenced": ErrorCodes.FENCED_STATE_EPOCH,
};

export function invalid(errorMessage: string): ErrorFields {
  return { errorCode: ErrorCodes.INVALID_REQUEST, errorMessage };
}

/**
 * Converts the share coordinator's result to error fields. As in Kafka, reading or writing the state of a nonexistent partition reports it
 * as uninitialized.
 */
export function toErrorFields(outcome: "done" | StateError, operation?: "Read" | "Write"): ErrorFields {
  if (outcome === "done") return NO_ERROR;
  if (operation !== undefined && (outcome === "not-initialized" || outcome === "gone"))
    return invalid(`${operation} operation on uninitialized share partition not allowed.`);
  return describeCode(CODES[outcome]);
}

export function findNegative(name: "partition id" | "leader epoch" | "state epoch", value: number): ErrorFields | undefined {
  return value < 0 ? invalid(`The ${name} cannot be a negative number.`) : undefined;
}

/**
 * Calls `answer` for each partition of the request, and builds the response. As in Kafka, the response is empty if the request has no group
 * id, or has a topic without partitions.
 */
export async function answerPartitions<Partition extends { readonly partition: number }, Result>(
  { groupId, topics }: StateRequest<Partition>,
  newResult: (fields: { partition: number } & ErrorFields) => Result,
  answer: (key: SharePartitionKey, asked: Partition) => Promise<Partial<NoInfer<Result>> & ErrorFields>,
): Promise<StateResponse<Result>> {
  if (groupId === "" || topics.some(({ partitions }) => partitions.length === 0)) return { results: [] };
  const answerOne = async (topicId: string, asked: Partition): Promise<Result> => {
    const { partition } = asked;
    const fields = findNegative("partition id", partition) ?? (await answer({ groupId, topicId, partition }, asked));
    return newResult({ ...fields, partition });
  };
  const results = topics.map(async ({ topicId, partitions }) => ({
    topicId,
    partitions: await Promise.all(partitions.map((asked) => answerOne(topicId, asked))),
  }));
  return { results: await Promise.all(results) };
}

export function refusePartitions<Result>(
  { topics }: StateRequest<{ readonly partition: number }>,
  newResult: (fields: { partition: number } & ErrorFields) => Result,
  { code }: ApiError,
): StateResponse<Result> {
  const error = describeCode(code);
  const results = topics.map(({ topicId, partitions }) => ({
    topicId,
    partitions: partitions.map(({ partition }) => newResult({ partition, ...error })),
  }));
  return { results };
}
