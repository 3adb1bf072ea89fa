/** Decides which requests are still served after their client has closed the connection. */
import type { RoutedRequest } from "./dispatcher.ts";

const READS = /^(?:Describe|List|Get|Read|Sasl)|(?:Describe|Fetch)$|^(?:ApiVersions|Metadata|FindCoordinator|OffsetForLeaderEpoch)$/;
/** These only prepare what the client does next. A member that joins and is gone would hold up its group's rebalance. */
const PREPARATIONS: ReadonlySet<string> = new Set(["JoinGroup", "SyncGroup", "Heartbeat", "InitProducerId"]);

/**
 * The steps of a transaction are left out, which are the requests with a transactional id. Their client retries them on a new connection,
 * and a late one could become a part of its next transaction. A request that is not decoded yet is judged by its API alone.
 */
export function hasLastingEffect({ handler: { api }, message }: RoutedRequest): boolean {
  if (READS.test(api.name) || PREPARATIONS.has(api.name)) return false;
  return typeof (message as { readonly transactionalId?: unknown } | undefined)?.transactionalId !== "string";
}
