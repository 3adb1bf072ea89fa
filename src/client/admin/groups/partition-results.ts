/**
 * Checks the results of a change of offsets. A coordinator accepts or rejects each partition separately, so a failed change may have been
 * applied in part.
 */
import { ErrorCodes } from "../../../protocol/error-codes.ts";
import { KafkaTrouble, kafkaTrouble } from "../../client-troubles.ts";
import type { Task } from "../../plain-errors.ts";
import { type AssignedPartition, showPartitions } from "./group-view.ts";

export interface PartitionResult extends AssignedPartition {
  readonly errorCode: number;
  readonly errorMessage?: string | null;
}

/**
 * Throws if the coordinator has rejected the offset change for any partition. The error is that of the first rejected partition, and its
 * message also names the partitions whose offsets were changed.
 */
export function expectAllChanged(results: readonly PartitionResult[], toTask: (rejected: AssignedPartition) => Task): void {
  const rejected = results.find(({ errorCode }) => errorCode !== ErrorCodes.NONE);
  if (rejected === undefined) return;
  const trouble = kafkaTrouble(rejected.errorCode, toTask(rejected), rejected.errorMessage);
  const changed = results.filter(({ errorCode }) => errorCode === ErrorCodes.NONE);
  if (changed.length === 0 || !(trouble instanceof KafkaTrouble)) throw trouble;
  const message = `${trouble.message}; only the offsets in ${showPartitions(changed)} were changed`;
  const { code, retryable, plainRemedy, remedy, wanted } = trouble;
  throw Object.assign(new KafkaTrouble({ code, message, retryable }, plainRemedy, remedy), { wanted });
}
