/**
 * Checks the topic names inside the subscriptions and assignments of a tenant's classic groups. As in Kafka, ACLs do not apply to them. But
 * a consumer-protocol group looks them up, and its assignments would reveal topics outside the tenant, with ids and sizes. So would the
 * subscription of an ordinary user who has joined the tenant's group.
 */

import { CONSUMER_PROTOCOL_TYPE } from "../../group/classic/subscription.ts";
import { listNamedTopics, type Topology } from "../../group/streams/topology.ts";
import { toTenantPrefix } from "../../metadata/maps/tenants.ts";
import { filterAssignment, filterSubscription, readAssignment, readSubscription } from "../../protocol/consumer-protocol.ts";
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

const FILTERS = { subscription: filterSubscription, assignment: filterAssignment };

/** For an answer. A member gets the bytes without the topics outside its tenant. */
export function hideForeignTopics(
  { authorizer }: ApiServices,
  { connection }: RequestContext,
  protocolType: string | undefined,
): (kind: keyof typeof FILTERS, bytes: Uint8Array) => Uint8Array {
  const tenant = protocolType === CONSUMER_PROTOCOL_TYPE ? authorizer.findTenant(connection) : undefined;
  if (tenant === undefined) return (_kind, bytes) => bytes;
  return (kind, bytes) => FILTERS[kind](bytes, (topic) => topic.startsWith(toTenantPrefix(tenant.name)));
}

/** An ordinary user may have given a streams group its topology. Its statuses and endpoints then name topics that the member has not sent. */
export function hasForeignTopic({ authorizer }: ApiServices, { connection }: RequestContext, topology: Topology): boolean {
  const tenant = authorizer.findTenant(connection);
  return tenant !== undefined && listNamedTopics(topology).some((name) => !name.startsWith(toTenantPrefix(tenant.name)));
}
