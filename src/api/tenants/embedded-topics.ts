/**
 * Checks the topic names inside the subscriptions and assignments of a tenant's classic groups. As in Kafka, ACLs do not apply to them. But
 * a consumer-protocol group looks them up, and its assignments would reveal topics outside the tenant, with ids and sizes. So would the
 * subscription of an ordinary user who has joined the tenant's group.
 */

import { CONSUMER_PROTOCOL_TYPE } from "../../group/classic/subscription.ts";
import { listNamedTopics, type Topology } from "../../group/streams/topology.ts";
import { toTenantPrefix } from "../../metadata/maps/tenants.ts";
import {
  filterAssignment,
  filterSubscription,
  readAssignment,
  readSubscription,
  renameAssignment,
  renameSubscription,
} from "../../protocol/consumer-protocol.ts";
import type { JoinGroupRequest } from "../../protocol/messages/join-group.ts";
import type { SyncGroupRequest } from "../../protocol/messages/sync-group.ts";
import { toShortName } from "../../protocol/tenants/name-prefix.ts";
import { isSharedWith } from "../../security/tenants/shared-topics.ts";
import type { RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "metadata">;

/** Undefined: the client is no member, and may name every topic. */
function findTopicFilter({ authorizer, metadata }: Services, { connection }: RequestContext): ((topic: string) => boolean) | undefined {
  const tenant = authorizer.findTenant(connection)?.name;
  if (tenant === undefined) return undefined;
  return (topic) => topic.startsWith(toTenantPrefix(tenant)) || isSharedWith(metadata.image, tenant, topic);
}

/** Checks a client that uses stored names. For short names, `short-names.ts` has called `hideForeignTopics` for the request. */
export function namesForeignTopic(services: Services, context: RequestContext, request: JoinGroupRequest | SyncGroupRequest): boolean {
  const isKnown = context.connection.namePrefix ? undefined : findTopicFilter(services, context);
  if (isKnown === undefined || (request.protocolType ?? CONSUMER_PROTOCOL_TYPE) !== CONSUMER_PROTOCOL_TYPE) return false;
  const names =
    "protocols" in request
      ? request.protocols
          .flatMap(({ metadata }) => readSubscription(metadata) ?? [])
          .flatMap(({ topics, owned }) => [...topics, ...owned.keys()])
      : request.assignments.flatMap(({ assignment }) => [...(readAssignment(assignment)?.partitions.keys() ?? [])]);
  return !names.every(isKnown);
}

const FILTERS = { subscription: filterSubscription, assignment: filterAssignment };

/** Returns a filter that removes the topics that a member's tenant neither owns nor reads from a subscription or an assignment. */
export function hideForeignTopics(
  services: Services,
  context: RequestContext,
  protocolType: string | undefined,
): (kind: keyof typeof FILTERS, bytes: Uint8Array) => Uint8Array {
  const isKnown = protocolType === CONSUMER_PROTOCOL_TYPE ? findTopicFilter(services, context) : undefined;
  return isKnown === undefined ? (_kind, bytes) => bytes : (kind, bytes) => FILTERS[kind](bytes, isKnown);
}

const RENAMERS = { subscription: renameSubscription, assignment: renameAssignment };

/** The bytes as the client sees them in DescribeGroups: without foreign topics, and with the names that its connection uses. */
export function showEmbeddedTopics(
  services: Services,
  context: RequestContext,
  protocolType: string,
): ReturnType<typeof hideForeignTopics> {
  const hide = hideForeignTopics(services, context, protocolType);
  const { namePrefix = "" } = context.connection;
  if (namePrefix === "" || protocolType !== CONSUMER_PROTOCOL_TYPE) return hide;
  return (kind, bytes) => RENAMERS[kind](hide(kind, bytes), (name) => toShortName(namePrefix, name));
}

/**
 * An ordinary user may have given a streams group its topology. Its statuses and endpoints then name topics that the member has not sent.
 */
export function hasForeignTopic(services: Services, context: RequestContext, topology: Topology): boolean {
  const isKnown = findTopicFilter(services, context);
  return isKnown !== undefined && !listNamedTopics(topology).every(isKnown);
}
