/**
 * The groups and OAuth clients that an operator has assigned to a tenant, because the identity provider does not name them with its prefix.
 * A pattern is a name, or a prefix with a star at its end. Only operators assign them, so an administrator cannot capture an outsider.
 */
import { type Tenant, toTenantPrefix } from "../../metadata/maps/tenants.ts";
import { type Acl, Permission, WILDCARD } from "../acl.ts";
import { GROUP_PREFIX, isGroup } from "../sasl/token-groups.ts";
import { tryReadAclTenant, tryReadPrincipalTenant } from "./tenant-acls.ts";

/** A stored tenant, or its report. */
export type Assignee = Pick<Tenant, "name" | "groups" | "clients">;

function matches(pattern: string, name: string): boolean {
  return pattern.endsWith(WILDCARD) ? name.startsWith(pattern.slice(0, -1)) : name === pattern;
}

/** A pattern of `tenant` that matches a name of `other`. Each tenant also has the names with its own prefix. */
export function findOverlap(kind: "groups" | "clients", tenant: Assignee, other: Assignee): string | undefined {
  const list = (each: Assignee): string[] => [...(each[kind] ?? []), toTenantPrefix(each.name) + WILDCARD];
  return list(tenant).find((own) => list(other).some((foreign) => matches(own, foreign) || matches(foreign, own)));
}

export function findGroupTenant<Found extends Assignee>(tenants: readonly Found[], principal: string): Found | undefined {
  if (!isGroup(principal)) return undefined;
  const group = principal.slice(GROUP_PREFIX.length);
  return tenants.find(({ groups }) => groups?.some((pattern) => matches(pattern, group)));
}

/** As `tryReadPrincipalTenant`, with the assigned groups of `tenants`. */
export function findPrincipalTenant(tenants: readonly Assignee[], principal: string): string | undefined {
  return findGroupTenant(tenants, principal)?.name ?? tryReadPrincipalTenant(principal);
}

/** As `tryReadAclTenant`. The DENY of an assigned group stays the operator's, who may have added it before the assignment. */
export function findAclTenant(tenants: readonly Assignee[], acl: Acl): string | undefined {
  const tenant = acl.permission === Permission.ALLOW ? findGroupTenant(tenants, acl.principal) : undefined;
  return tryReadAclTenant(tenant === undefined ? acl : { ...acl, principal: `${GROUP_PREFIX}${toTenantPrefix(tenant.name)}assigned` });
}

/** The users that an OAuth client would be. There are several only if two brokers have assigned it at the same moment. */
export function listClientMembers(tenants: readonly Assignee[], clientId: string): string[] {
  const prefixes = tenants
    .filter(({ clients }) => clients?.some((each) => matches(each, clientId)))
    .map(({ name }) => toTenantPrefix(name));
  return prefixes.map((prefix) => (clientId.startsWith(prefix) ? clientId : prefix + clientId));
}
