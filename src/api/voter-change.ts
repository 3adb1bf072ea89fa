/** The error with which AddRaftVoter and RemoveRaftVoter are rejected, in the words of Kafka's KafkaRaftClient. */
import { ErrorCodes } from "../protocol/error-codes.ts";
import type { ApiServices } from "./services.ts";

export function refuseVoterChange(
  { metadata }: Pick<ApiServices, "metadata">,
  clusterId: string | null,
  verb: "adding" | "removing",
): { readonly errorCode: number; readonly errorMessage: string } {
  const own = metadata.image.clusterId;
  if (clusterId !== null && clusterId !== own) {
    const errorMessage = `The given id "${clusterId}" doesn't match the cluster id "${own}"`;
    return { errorCode: ErrorCodes.INCONSISTENT_CLUSTER_ID, errorMessage };
  }
  const errorMessage = `Cluster doesn't support ${verb} voter because the kraft.version feature is 0`;
  return { errorCode: ErrorCodes.UNSUPPORTED_VERSION, errorMessage };
}
