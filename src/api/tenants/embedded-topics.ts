/**
 * Topics inside the bytes of a classic group's requests. As in Kafka, ACLs do not apply to them. But a group of the consumer protocol looks
 * them up, and its assignments would tell a member which topics exist outside its tenant, with their ids and sizes.
 */

import { CONSUMER_PROTOCOL_TYPE } from "../../group/classic/subscription.ts";
import { toTenantPrefix } from "../../metadata/tables/tenants.ts";
import { readAssignment, readSubscription } from "../../protocol/consumer-protocol.ts";
import type { JoinGroupRequest } from "../../protocol/messages/join-group.ts";
import type { SyncGroupRequest } from "../../protocol/messages/sync-group.ts";
import type { RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";

/** Short names need no check, because each of them gets the prefix. */
export function namesForeignTopic(
  { authorizer }: ApiServices,
  { connection }: RequestContext,
  request: JoinGroupRequest | SyncGroupRequest,
): boolean {
  const tenant = connection.namePrefix ? undefined : authorizer.findTenant(connection);
  if (tenant === undefined || (request.protocolType ?? CONSUMER_PROTOCOL_TYPE) !== CONSUMER_PROTOCOL_TYPE) return false;
  const names =
    "protocols" in request
      ? request.protocols
          .flatMap(({ metadata }) => readSubscription(metadata) ?? [])
          .flatMap(({ topics, owned }) => [...topics, ...owned.keys()])
      : request.assignments.flatMap(({ assignment }) => [...(readAssignment(assignment)?.partitions.keys() ?? [])]);
  return names.some((name) => !name.startsWith(toTenantPrefix(tenant.name)));
}
