/**
 * Returns whether the broker is isolated: it can reach no other broker, and its lease has expired. The lease expires when the broker has
 * been unable to check for 10 s whether a failover has fenced it. An isolated broker must not name leaders or coordinators to clients. It
 * still reports its health to Weir's own client (`isAboutBrokers`).
 */
import { OWN_CLIENT_SOFTWARE } from "../../protocol/causes/error-causes.ts";
import { describeClusterApi } from "../../protocol/messages/describe-cluster.ts";
import { type MetadataRequest, metadataApi } from "../../protocol/messages/metadata.ts";
import type { RequestContext } from "../handler.ts";
import type { Fencing } from "../services.ts";

export const isCutOff = (fencing: Fencing | undefined): boolean => fencing !== undefined && !fencing.hasLease() && !fencing.reachesPeer();

/**
 * Returns whether `weir cluster` or the console has sent the request to read the cluster's health. The responses to such requests name no
 * leader and no coordinator.
 */
export function isAboutBrokers(apiKey: number, request: unknown, { connection }: RequestContext): boolean {
  if (connection.clientSoftwareName !== OWN_CLIENT_SOFTWARE) return false;
  return apiKey === describeClusterApi.key || (apiKey === metadataApi.key && (request as MetadataRequest).topics?.length === 0);
}
