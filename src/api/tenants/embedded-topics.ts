/**
 * Checks the topic names inside the subscriptions and assignments of a tenant's classic consumer groups. As in Kafka, ACLs do not apply to
 * these names. Without a check, they could reveal topics outside the tenant in two ways:
 * - A group that uses the consumer protocol looks the names up, and its assignments show the topics' ids and partition counts.
 * - A user from outside the tenant may join the group, and the other members can see its subscription.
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
import { toShortName } from "../../protocol/name-prefix.ts";
import { isSharedWith } from "../../security/tenants/shared-topics.ts";
import type { RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import type { EditEmbeddedTopics } from "../tenant-guard.ts";

type Services = Pick<ApiServices, "authorizer" | "metadata">;

/**
 * Returns a function that says whether a topic is owned by the client's tenant, or is shared with that tenant. Returns undefined if the
 * client belongs to no tenant, and so may name every topic.
 */
function findTopicFilter({ authorizer, metadata }: Services, { connection }: RequestContext): ((topic: string) => boolean) | undefined {
  const tenant = authorizer.findTenant(connection)?.name;
  if (tenant === undefined) return undefined;
  return (topic) => topic.startsWith(toTenantPrefix(tenant)) || isSharedWith(metadata.image, tenant, topic);
}

/**
 * Returns whether a tenant's user names a topic outside its tenant in a subscription or an assignment. It checks only clients that write
 * topic names with their tenant's prefix. For the other clients, `short-names.ts` has already removed such topics.
 */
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

/**
 * Returns a function that removes foreign topics from a group member's subscription or assignment. A topic is foreign if the client's
 * tenant neither owns nor reads it.
 */
export function hideForeignTopics(services: Services, context: RequestContext, protocolType: string | undefined): EditEmbeddedTopics {
  const isKnown = protocolType === CONSUMER_PROTOCOL_TYPE ? findTopicFilter(services, context) : undefined;
  return isKnown === undefined ? (_kind, bytes) => bytes : (kind, bytes) => FILTERS[kind](bytes, isKnown);
}

const RENAMERS = { subscription: renameSubscription, assignment: renameAssignment };

/**
 * Returns a function that converts a group member's subscription or assignment for DescribeGroups. It removes the topics outside the
 * client's tenant. If the client uses names without its tenant's prefix, it also removes that prefix.
 */
export function showEmbeddedTopics(services: Services, context: RequestContext, protocolType: string): EditEmbeddedTopics {
  const hide = hideForeignTopics(services, context, protocolType);
  const { namePrefix = "" } = context.connection;
  if (namePrefix === "" || protocolType !== CONSUMER_PROTOCOL_TYPE) return hide;
  return (kind, bytes) => RENAMERS[kind](hide(kind, bytes), (name) => toShortName(namePrefix, name));
}

/**
 * Returns whether a streams group's topology names a topic outside the client's tenant. A user from outside the tenant may have set that
 * topology. The statuses and endpoints in a heartbeat response would then reveal those topics.
 */
export function hasForeignTopic(services: Services, context: RequestContext, topology: Topology): boolean {
  const isKnown = findTopicFilter(services, context);
  return isKnown !== undefined && !listNamedTopics(topology).every(isKnown);
}
