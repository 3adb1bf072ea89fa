/** The ACL requests of `weir acl` and the console, and the text that describes one ACL. */

import { mistake } from "../../base/trouble.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { createAclsApi, newAclCreation, newCreateAclsRequest } from "../../protocol/messages/create-acls.ts";
import { deleteAclsApi, newDeleteAclsFilter, newDeleteAclsRequest } from "../../protocol/messages/delete-acls.ts";
import { describeAclsApi, newDescribeAclsRequest } from "../../protocol/messages/describe-acls.ts";
import { describeClusterApi } from "../../protocol/messages/describe-cluster.ts";
import type { TenantFields } from "../../protocol/report-schemas.ts";
import { TENANT_CALL } from "../../protocol/tenants/tenant-call.ts";
import { type Acl, type AclFilter, type AclPattern, PatternType, Permission } from "../../security/acl.ts";
import { describe } from "../../security/acl-text.ts";
import { AclResource, Operation } from "../../security/authorizer.ts";
import { isGroup } from "../../security/sasl/token-groups.ts";
import { findPrincipalTenant } from "../../security/tenants/assigned-names.ts";
import { tryReadSharing } from "../../security/tenants/shared-topics.ts";
import { tryReadPrincipalTenant } from "../../security/tenants/tenant-acls.ts";
import { expectNone, expectSuccess } from "../client-troubles.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { askBroker } from "../own-calls.ts";
import { accessTask } from "../plain-errors.ts";
import { startListing } from "../start-listing.ts";
import { expandRole, findMissingType, listRevocations, type RoleName } from "./roles.ts";

/**
 * Creates the ACLs. `onAdded` is called for each one that was created, even if another fails. After a retry, it can be called twice for one
 * ACL.
 */
export async function createAcls(client: KafkaClient, acls: readonly Acl[], onAdded?: (acl: Acl) => void): Promise<void> {
  const creations = acls.map(({ patternType, permission, ...acl }) =>
    newAclCreation({ ...acl, resourcePatternType: patternType, permissionType: permission }),
  );
  await client.retrying(async () => {
    const { results } = await (await client.any()).request(createAclsApi, newCreateAclsRequest({ creations }));
    for (const [index, { errorCode }] of results.entries()) if (errorCode === ErrorCodes.NONE) onAdded?.(acls[index]!);
    for (const [index, result] of results.entries())
      expectSuccess(result, accessTask(describe(acls[index]!), "grant permissions", "ALTER"));
  });
}

/** Returns the ACLs that match any of the filters (DescribeAcls). An ACL that matches several filters is returned once. */
export async function findAcls(client: KafkaClient, filters: readonly AclFilter[]): Promise<readonly Acl[]> {
  const found: Acl[] = [];
  const keys = new Set<string>();
  for (const filter of filters) {
    const answer = await client.retrying(async () => {
      const request = newDescribeAclsRequest(toRequest(filter));
      const described = await (await client.any()).request(describeAclsApi, request);
      expectSuccess(described, accessTask("ACLs cannot be listed", "see roles and ACLs", "DESCRIBE"));
      return described;
    });
    const slices = startListing(client.options);
    for (const { acls, ...pattern } of answer.resources) {
      for (const { permissionType, principal, host, operation } of acls) {
        const { resourceType, resourceName, patternType } = pattern;
        const acl = { resourceType, resourceName, patternType, principal, host, operation, permission: permissionType };
        if (filters.length === 1 || keys.add(JSON.stringify(acl)).size > found.length) found.push(acl);
        if (slices.isOver) await slices.next();
      }
    }
  }
  return found;
}

/** Returns the ACLs that were deleted. */
export async function deleteAcls(client: KafkaClient, filters: readonly AclFilter[]): Promise<readonly Acl[]> {
  return client.retrying(async () => {
    const request = newDeleteAclsRequest({ filters: filters.map((filter) => newDeleteAclsFilter(toRequest(filter))) });
    const { filterResults } = await (await client.any()).request(deleteAclsApi, request);
    const matches = filterResults.flatMap(({ matchingAcls }) => matchingAcls);
    const removed = matches.filter(({ errorCode }) => errorCode === ErrorCodes.NONE);
    const failure = removed.length === 0 ? "no ACL was removed" : `only ${removed.length} of the ACLs were removed`;
    for (const { errorCode, errorMessage } of [...filterResults, ...matches])
      expectNone(errorCode, accessTask(failure, "revoke permissions", "ALTER"), errorMessage);
    return removed.map(({ permissionType, ...acl }): Acl => ({ ...acl, permission: permissionType }));
  });
}

/**
 * Returns the name of the tenant that a user or group principal belongs to. Returns undefined if it belongs to no tenant that this client
 * may see, or if the server has no tenants.
 */
async function findRoleTenant(client: KafkaClient, principal: string): Promise<string | undefined> {
  if (!isGroup(principal)) return findVisibleTenant(client, tryReadPrincipalTenant(principal));
  const tenants = await listVisibleTenants(client);
  const tenant = findPrincipalTenant(tenants, principal);
  return tenants.find(({ name }) => name === tenant)?.name;
}

async function findVisibleTenant(client: KafkaClient, tenant: string | undefined): Promise<string | undefined> {
  return tenant !== undefined && (await listVisibleTenants(client)).some(({ name }) => name === tenant) ? tenant : undefined;
}

export async function listVisibleTenants(client: KafkaClient): Promise<readonly TenantFields[]> {
  const answer = await client.retrying(async () => {
    const connection = await client.any();
    return connection.serves(describeClusterApi)
      ? askBroker(connection, TENANT_CALL, { verb: "list" }, "the tenants cannot be listed")
      : undefined;
  });
  return answer?.kind === "tenants" ? answer.tenants : [];
}

/**
 * Returns a resource type that the role needs but the grant's resources (`scope`) lack, or undefined if nothing is missing. For example,
 * the role "consumer" needs a topic and a consumer group. Unlike `findMissingType`, it demands no group if the grant shares a topic with
 * another tenant, because that tenant uses its own groups.
 */
export async function findMissingScope(
  client: KafkaClient,
  role: RoleName,
  principals: readonly string[],
  scope: readonly AclPattern[],
): Promise<number | undefined> {
  const missing = findMissingType(role, scope);
  if (missing !== AclResource.GROUP || principals.length === 0) return missing;
  const sharings = principals.flatMap((principal) => expandRole(role, principal, scope)).map(tryReadSharing);
  if (sharings.includes(undefined)) return missing;
  const visible = new Set((await listVisibleTenants(client)).map(({ name }) => name));
  const areOwned = sharings.every((sharing) => visible.has(sharing!.owner));
  // The grant counts as sharing between tenants in two cases. Either the user can see all tenants that own the topics, or the user can see
  // all tenants that will read them. The second case is an administrator of the reading tenant who accepts a shared topic, or
  // an operator who shares a topic outside all tenants.
  return areOwned || sharings.every((sharing) => visible.has(sharing!.reader)) ? undefined : missing;
}

/**
 * Prepares the removal of a role from a principal. Returns a function that takes the ACLs that the principal has, and returns those to
 * delete.
 */
export async function planRevocation(
  client: KafkaClient,
  role: RoleName,
  principal: string,
  scope: readonly AclPattern[],
): Promise<(held: readonly Acl[]) => readonly Acl[]> {
  const tenant = await findRoleTenant(client, principal);
  return (held) => listRevocations(role, scope, held, tenant);
}

/**
 * Returns the ACLs that grant a role, such as "consumer", to a principal on the resources in `scope` (`client/admin/roles.ts`). They depend
 * on whether the principal belongs to a tenant.
 */
export async function planGrant(
  client: KafkaClient,
  role: RoleName,
  principal: string,
  scope: readonly AclPattern[],
): Promise<readonly Acl[]> {
  const tenant = await findRoleTenant(client, principal);
  if (role !== "admin" || tenant === undefined) return expandRole(role, principal, scope, tenant);
  const remedy = `an operator names the tenant's administrators with \`weir tenant set ${tenant}\``;
  throw mistake("invalid-scope", `the role admin is for the whole cluster, and this principal is inside the tenant ${tenant}`, remedy);
}

/** Returns a filter for all ACLs of a principal, or of all principals if it is null. */
export const everythingOf = (principal: string | null): AclFilter => ({
  resourceType: AclResource.ANY,
  resourceName: null,
  patternType: PatternType.ANY,
  principal,
  host: null,
  operation: Operation.ANY,
  permission: Permission.ANY,
});

function toRequest({ resourceType, resourceName, patternType, principal, host, operation, permission }: AclFilter) {
  return {
    resourceTypeFilter: resourceType,
    resourceNameFilter: resourceName,
    patternTypeFilter: patternType,
    principalFilter: principal,
    hostFilter: host,
    operation,
    permissionType: permission,
  };
}
