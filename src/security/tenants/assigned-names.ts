/**
 * Matches the user groups and OAuth clients that an operator has assigned to a tenant. Assignment is for names from an identity provider
 * that do not begin with the tenant's prefix. A pattern is a name, or a prefix with a star at its end. Only operators can assign, so a
 * tenant's administrator cannot pull an outside user into the tenant.
 */
import { type Tenant, toTenantPrefix } from "../../metadata/maps/tenants.ts";
import { type Acl, Permission, WILDCARD } from "../acl.ts";
import { GROUP_PREFIX, isGroup } from "../sasl/token-groups.ts";
import { tryReadAclTenant, tryReadPrincipalTenant } from "./tenant-acls.ts";

/** A tenant with its assigned user groups and OAuth clients. Both the stored tenant and its description in the API have these fields. */
export type Assignee = Pick<Tenant, "name" | "groups" | "clients">;

function matches(pattern: string, name: string): boolean {
  return pattern.endsWith(WILDCARD) ? name.startsWith(pattern.slice(0, -1)) : name === pattern;
}

/**
 * Checks whether a user group or an OAuth client could belong to both tenants. Returns the first name pattern of `tenant` that overlaps a
 * pattern of `other`, or undefined if none does. For example, `team-*` overlaps `team-ads`. A tenant's own prefix, such as `shop.*`, counts
 * as one of its patterns.
 */
export function findOverlap(kind: "groups" | "clients", tenant: Assignee, other: Assignee): string | undefined {
  const list = (each: Assignee): string[] => [...(each[kind] ?? []), toTenantPrefix(each.name) + WILDCARD];
  return list(tenant).find((own) => list(other).some((foreign) => matches(own, foreign) || matches(foreign, own)));
}

export function findGroupTenant<Found extends Assignee>(tenants: readonly Found[], principal: string): Found | undefined {
  if (!isGroup(principal)) return undefined;
  const group = principal.slice(GROUP_PREFIX.length);
  return tenants.find(({ groups }) => groups?.some((pattern) => matches(pattern, group)));
}

/**
 * Returns the tenant that a principal belongs to. A user group may be assigned to a tenant explicitly. Otherwise the tenant is taken from
 * the prefix of the principal's name.
 */
export function findPrincipalTenant(tenants: readonly Assignee[], principal: string): string | undefined {
  return findGroupTenant(tenants, principal)?.name ?? tryReadPrincipalTenant(principal);
}

/**
 * Returns the tenant whose administrators may manage this ACL, or undefined. Both the ACL's resource and its principal must belong to that
 * tenant. If the principal is a user group that an operator has assigned to the tenant, only its ALLOW rules count as the tenant's. Only
 * operators may manage its DENY rules, because an operator may have added one before the assignment.
 */
export function findAclTenant(tenants: readonly Assignee[], acl: Acl): string | undefined {
  const tenant = acl.permission === Permission.ALLOW ? findGroupTenant(tenants, acl.principal) : undefined;
  return tryReadAclTenant(tenant === undefined ? acl : { ...acl, principal: `${GROUP_PREFIX}${toTenantPrefix(tenant.name)}assigned` });
}

/**
 * Returns the user name that an OAuth client gets in each tenant that it is assigned to. For example, the client `billing` of the tenant
 * `shop` is the user `shop.billing`. A client has several tenants only if two brokers have assigned it at the same moment.
 */
export function listClientMembers(tenants: readonly Assignee[], clientId: string): string[] {
  const prefixes = tenants
    .filter(({ clients }) => clients?.some((each) => matches(each, clientId)))
    .map(({ name }) => toTenantPrefix(name));
  return prefixes.map((prefix) => (clientId.startsWith(prefix) ? clientId : prefix + clientId));
}
