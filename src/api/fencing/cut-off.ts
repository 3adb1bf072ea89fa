/**
 * A broker is cut off if it has lost its lease and reaches no other broker. It may have been taken over, so it must not tell clients where
 * to go. It still tells Weir's own client what is wrong.
 */
import { OWN_CLIENT_SOFTWARE } from "../../protocol/causes/error-causes.ts";
import { describeClusterApi } from "../../protocol/messages/describe-cluster.ts";
import { type MetadataRequest, metadataApi } from "../../protocol/messages/metadata.ts";
import type { RequestContext } from "../handler.ts";
import type { Fencing } from "../services.ts";

export const isCutOff = (fencing: Fencing | undefined): boolean => fencing !== undefined && !fencing.hasLease() && !fencing.reachesPeer();

/** True for the requests with which `weir cluster` and the console read the health. They name no leader and no coordinator. */
export function isAboutBrokers(apiKey: number, request: unknown, { connection }: RequestContext): boolean {
  if (connection.clientSoftwareName !== OWN_CLIENT_SOFTWARE) return false;
  return apiKey === describeClusterApi.key || (apiKey === metadataApi.key && (request as MetadataRequest).topics?.length === 0);
}
