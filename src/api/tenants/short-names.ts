/**
 * Adds a tenant's prefix to the names in a request, and removes it from the response. For example, the client's "orders" (the short name)
 * is "shop.orders" (the stored name). The codecs rename most fields. This file renames those where another field says whether a string is a
 * name: in configs, ACLs, delegation tokens and classic group metadata. `scripts/protocol/name-fields.ts` lists these fields.
 *
 * These wrappers run before all others. So permissions and the audit log see only stored names. A DescribeGroups response may
 * already be encoded when it gets here, so its handler renames it with `embedded-topics.ts`.
 */

import { FORK_SOURCE, UNDELETE_SOURCE } from "../../config/fork-settings.ts";
import { CONSUMER_PROTOCOL_TYPE } from "../../group/classic/subscription.ts";
import type { ApiDefinition } from "../../protocol/api-definition.ts";
import { ConfigResourceType } from "../../protocol/config-resource.ts";
import { renameAssignment, renameSubscription } from "../../protocol/consumer-protocol.ts";
import { editEntries, type Lazy } from "../../protocol/lists/lazy-list.ts";
import { alterConfigsApi } from "../../protocol/messages/alter-configs.ts";
import { createAclsApi } from "../../protocol/messages/create-acls.ts";
import { createDelegationTokenApi } from "../../protocol/messages/create-delegation-token.ts";
import { createTopicsApi } from "../../protocol/messages/create-topics.ts";
import { deleteAclsApi } from "../../protocol/messages/delete-acls.ts";
import { type DescribeAclsRequest, type DescribeAclsResource, describeAclsApi } from "../../protocol/messages/describe-acls.ts";
import { describeConfigsApi } from "../../protocol/messages/describe-configs.ts";
import { describeDelegationTokenApi } from "../../protocol/messages/describe-delegation-token.ts";
import { incrementalAlterConfigsApi } from "../../protocol/messages/incremental-alter-configs.ts";
import { joinGroupApi } from "../../protocol/messages/join-group.ts";
import { listConfigResourcesApi } from "../../protocol/messages/list-config-resources.ts";
import { newSyncGroupResponse, syncGroupApi } from "../../protocol/messages/sync-group.ts";
import { toShortName, toStoredName } from "../../protocol/name-prefix.ts";
import { type AclPattern, EVERY_USER, PatternType, WILDCARD } from "../../security/acl.ts";
import { AclResource } from "../../security/authorizer.ts";
import { widenFromTenant } from "../../security/tenants/tenant-acls.ts";
import { groupErrorCode } from "../group-answers.ts";
import { type ApiHandler, factsOf } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import { hideForeignTopics } from "./embedded-topics.ts";

type Services = Pick<ApiServices, "authorizer" | "groups" | "metadata">;

type Rename = (name: string) => string;

interface Names {
  readonly prefix: string;
  readonly toStored: Rename;
  readonly toShort: Rename;
  /**
   * Removes topics outside the tenant from a subscription or an assignment, instead of rejecting the request. A consumer may still name a
   * topic that is no longer shared, and must be able to join for its other topics.
   */
  readonly hideForeign: ReturnType<typeof hideForeignTopics>;
}

/**
 * Handles one API's request for a tenant's client. It adds the tenant's prefix to the names in the request, calls `handle`, and removes the
 * prefix from the names in the response. It modifies both in place, which is safe because they belong to this one call.
 */
type Renaming<Request, Response> = (
  request: Request,
  names: Names,
  handle: () => Promise<Response>,
  services: Services,
) => Promise<Response>;

const renaming = <Request, Response>({ key }: ApiDefinition<Request, Response>, rename: Renaming<Request, Response>) =>
  [key, rename as Renaming<unknown, unknown>] as const;

/**
 * Defines how a tenant's prefix is added to an API's request and removed from its response, for an API where these two steps are
 * independent.
 */
function fields<Request, Response>(
  api: ApiDefinition<Request, Response>,
  steps: { request?(request: Request, toStored: Rename): void; response?(response: Response, toShort: Rename, prefix: string): void },
) {
  return renaming(api, async (request, { prefix, toStored, toShort }, handle) => {
    steps.request?.(request, toStored);
    const response = await handle();
    steps.response?.(response, toShort, prefix);
    return response;
  });
}

/**
 * Casts an API's definition so that its response type has lazy lists, whose entries are built only while the response is encoded. The
 * tenant's prefix is removed from each entry at that time.
 */
const listing = <Request, Response>(api: ApiDefinition<Request, Response>) => api as ApiDefinition<Request, Lazy<Response>>;

const RENAMINGS = new Map([
  fields(createTopicsApi, {
    request({ topics }, toStored) {
      for (const config of topics.flatMap(({ configs }) => configs))
        if (config.name === FORK_SOURCE || config.name === UNDELETE_SOURCE) config.value &&= toStored(config.value);
    },
  }),
  fields(listing(describeConfigsApi), {
    request: ({ resources }, toStored) => renameConfigured(resources, toStored),
    response(response, toShort) {
      response.results = editEntries(response.results, (result) => renameConfigured([result], toShort));
    },
  }),
  fields(alterConfigsApi, {
    request: ({ resources }, toStored) => renameConfigured(resources, toStored),
    response: ({ responses }, toShort) => renameConfigured(responses, toShort),
  }),
  fields(incrementalAlterConfigsApi, {
    request: ({ resources }, toStored) => renameConfigured(resources, toStored),
    response: ({ responses }, toShort) => renameConfigured(responses, toShort),
  }),
  fields(listing(listConfigResourcesApi), {
    response(response, toShort) {
      response.configResources = editEntries(response.configResources, (resource) => renameConfigured([resource], toShort));
    },
  }),

  fields(createAclsApi, {
    request({ creations }, toStored) {
      for (const acl of creations) {
        const isAll = acl.resourceName === WILDCARD && acl.resourcePatternType === PatternType.LITERAL;
        if (!isAll) acl.resourceName = renameResource(acl.resourceType, acl.resourceName, toStored);
        acl.principal = renamePrincipal(acl.principal, toStored);
      }
    },
  }),
  fields(listing(describeAclsApi), {
    request: storeFilter,
    response(response, toShort, prefix) {
      response.resources = editEntries<Lazy<DescribeAclsResource>>(response.resources, (resource) => {
        shortenPattern(resource, toShort, prefix);
        resource.acls = editEntries(resource.acls, (acl) => shortenPrincipal(acl, toShort));
      });
    },
  }),
  fields(deleteAclsApi, {
    request({ filters }, toStored) {
      for (const filter of filters) storeFilter(filter, toStored);
    },
    response({ filterResults }, toShort, prefix) {
      for (const acl of filterResults.flatMap(({ matchingAcls }) => matchingAcls)) {
        shortenPattern(acl, toShort, prefix);
        shortenPrincipal(acl, toShort);
      }
    },
  }),

  fields(createDelegationTokenApi, {
    request(request, toStored) {
      request.ownerPrincipalName &&= toStored(request.ownerPrincipalName);
      renameUsers(request.renewers, toStored);
    },
    response: shortenToken,
  }),
  fields(describeDelegationTokenApi, {
    request: ({ owners }, toStored) => renameUsers(owners ?? [], toStored),
    response({ tokens }, toShort) {
      for (const token of tokens) {
        shortenToken(token, toShort);
        renameUsers(token.renewers, toShort);
      }
    },
  }),

  // The tenant's prefix is also added to the topic names inside subscriptions and assignments, because the coordinator reads those names.
  // Without the prefix, a group with both classic and consumer protocol members would assign a partition twice.
  renaming(joinGroupApi, async ({ protocolType, protocols }, { toStored, toShort, hideForeign }, handle) => {
    if (protocolType !== CONSUMER_PROTOCOL_TYPE) return handle();
    for (const protocol of protocols) protocol.metadata = hideForeign("subscription", renameSubscription(protocol.metadata, toStored));
    const response = await handle();
    for (const member of response.members) member.metadata = renameSubscription(member.metadata, toShort);
    return response;
  }),
  renaming(syncGroupApi, async ({ groupId, assignments }, { toStored, toShort, hideForeign }, handle, { groups }) => {
    // Only the group's leader sends assignments. Before version 5 its request has no protocol type, so the group is looked up to learn it.
    const group = assignments.length === 0 || groupId === "" ? "group-not-found" : await groups.describe(groupId);
    if (typeof group === "string" && group !== "group-not-found" && group !== "other-type")
      return newSyncGroupResponse({ errorCode: groupErrorCode(group) });
    if (typeof group === "string" || group.protocolType === CONSUMER_PROTOCOL_TYPE)
      for (const each of assignments) each.assignment = hideForeign("assignment", renameAssignment(each.assignment, toStored));
    const response = await handle();
    if (response.protocolType === CONSUMER_PROTOCOL_TYPE) response.assignment = renameAssignment(response.assignment, toShort);
    return response;
  }),
]);

/**
 * Wraps the handlers so that a tenant's prefix is added to the names in requests, and removed from those in responses. Without an
 * authorizer the handlers are returned unchanged, because a tenant's users cannot log in then.
 */
export function addShortNames(services: Services, handlers: readonly ApiHandler[]): readonly ApiHandler[] {
  if (!services.authorizer.isEnabled) return handlers;
  return handlers.map((handler): ApiHandler => {
    const rename = RENAMINGS.get(handler.api.key);
    if (rename === undefined || handler.kind !== "serial") return handler;
    return {
      ...factsOf(handler),
      ...(handler.noteArrival && { noteArrival: handler.noteArrival.bind(handler) }),
      handle(request, context) {
        const { namePrefix: prefix = "" } = context.connection;
        if (prefix === "") return handler.handle(request, context);
        const names: Names = {
          prefix,
          toStored: (name) => toStoredName(prefix, name),
          toShort: (name) => toShortName(prefix, name),
          hideForeign: hideForeignTopics(services, context, CONSUMER_PROTOCOL_TYPE),
        };
        return rename(request, names, async () => handler.handle(request, context), services);
      },
    };
  });
}

function renameConfigured(resources: readonly { readonly resourceType: number; resourceName: string }[], rename: Rename): void {
  for (const resource of resources) {
    const { resourceType: type } = resource;
    if (type === ConfigResourceType.TOPIC || type === ConfigResourceType.GROUP) resource.resourceName = rename(resource.resourceName);
  }
}

/**
 * Adds or removes the tenant's prefix in the name of a principal, such as "User:alice". `User:*` is left as it is, and is rejected later.
 */
function renamePrincipal(principal: string, rename: Rename): string {
  const nameAt = principal.indexOf(":") + 1;
  return nameAt === 0 || principal === EVERY_USER ? principal : principal.slice(0, nameAt) + rename(principal.slice(nameAt));
}

function renameResource(type: number, name: string, rename: Rename): string {
  if (type === AclResource.CLUSTER || type === AclResource.DELEGATION_TOKEN) return name;
  return type === AclResource.USER ? renamePrincipal(name, rename) : rename(name);
}

/**
 * Adds the tenant's prefix to the names in an ACL filter. The resource `*` is left as it is, because `access-scope.ts` treats it as all
 * resources with that prefix.
 */
function storeFilter(filter: DescribeAclsRequest, toStored: Rename): void {
  const { resourceTypeFilter, patternTypeFilter, resourceNameFilter: name } = filter;
  if (name !== null && (name !== WILDCARD || patternTypeFilter === PatternType.PREFIXED))
    filter.resourceNameFilter = renameResource(resourceTypeFilter, name, toStored);
  filter.principalFilter &&= renamePrincipal(filter.principalFilter, toStored);
}

function shortenPattern(resource: AclPattern, toShort: Rename, prefix: string): void {
  const wide = widenFromTenant(resource, prefix);
  Object.assign(
    resource,
    wide === resource ? { resourceName: renameResource(resource.resourceType, resource.resourceName, toShort) } : wide,
  );
}

function shortenPrincipal(acl: { principal: string }, toShort: Rename): void {
  acl.principal = renamePrincipal(acl.principal, toShort);
}

function renameUsers(users: readonly { principalName: string }[], rename: Rename): void {
  for (const user of users) user.principalName = rename(user.principalName);
}

function shortenToken(token: { principalName: string; tokenRequesterPrincipalName: string }, toShort: Rename): void {
  token.principalName = toShort(token.principalName);
  token.tokenRequesterPrincipalName = toShort(token.tokenRequesterPrincipalName);
}
