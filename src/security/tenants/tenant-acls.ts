/**
 * Decides which users and ACLs belong to a tenant, so that the tenant's administrators may see and change them. An ACL belongs to a tenant
 * if both its resource and its principal do. That excludes an operator's ACLs for a user outside the tenant, for `User:*`, or on a pattern
 * wider than the tenant's prefix.
 */

import { tryReadTenantName, tryReadUserName } from "../../config/topics/tenant-names.ts";
import { toTenantPrefix } from "../../metadata/maps/tenants.ts";
import { type Acl, type AclFilter, type AclPattern, matchesAcl, PatternType, PROTO_IMPORTS, WILDCARD } from "../acl.ts";
import { AclResource } from "../authorizer.ts";

/** The most ACLs and users that one tenant may have, counted together. */
export const MAX_TENANT_ENTRIES = 10_000;

/**
 * For each resource type that can belong to a tenant, the text that comes before the tenant's prefix in a resource name. For example, the
 * tenant `shop` has the topic `shop.orders` and the user `User:shop.alice`. Resources of other types belong to no tenant.
 */
const NAME_STARTS: Readonly<Record<number, string>> = {
  [AclResource.TOPIC]: "",
  [AclResource.GROUP]: "",
  [AclResource.TRANSACTIONAL_ID]: "",
  [AclResource.USER]: "User:",
};

/**
 * Returns the tenant whose prefix a user name has, such as `shop` for `shop.alice`. A user that is literally named `shop.*` belongs to no
 * tenant, because its ACLs would look as if they were for all users of `shop`.
 */
export function tryReadUserTenant(user: string): string | undefined {
  const tenant = tryReadTenantName(user);
  return tenant === undefined || ["", WILDCARD].includes(user.slice(toTenantPrefix(tenant).length)) ? undefined : tenant;
}

/**
 * Returns the tenant whose prefix a principal's name has, such as `shop` for `User:shop.x` and `Group:shop.x`. The tenant need not exist.
 */
export function tryReadPrincipalTenant(principal: string): string | undefined {
  return tryReadUserTenant(tryReadUserName(principal) ?? /^Group:(.*)$/s.exec(principal)?.[1] ?? "");
}

/** Returns the tenant whose prefix both the ACL's principal and its resource have, or undefined. The tenant need not exist. */
export function tryReadAclTenant({ resourceType, resourceName, principal }: Acl): string | undefined {
  const [tenant, start] = [tryReadPrincipalTenant(principal), NAME_STARTS[resourceType]];
  return tenant !== undefined && start !== undefined && resourceName.startsWith(start + toTenantPrefix(tenant)) ? tenant : undefined;
}

/**
 * Restricts a resource pattern to a tenant. For the tenant `shop`, the literal `*` becomes the prefix `shop.`, and the pseudo topic
 * `subject:*.proto` (PROTO_IMPORTS) becomes `shop.subject:*.proto`. Other patterns stay as they are.
 */
export function narrowToTenant<Pattern extends AclPattern>(pattern: Pattern, tenant: string): Pattern {
  const { resourceType, patternType, resourceName } = pattern;
  const start = NAME_STARTS[resourceType];
  if (start === undefined || patternType !== PatternType.LITERAL) return pattern;
  const prefix = start + toTenantPrefix(tenant);
  if (resourceName === WILDCARD) return { ...pattern, patternType: PatternType.PREFIXED, resourceName: prefix };
  return resourceType === AclResource.TOPIC && resourceName === PROTO_IMPORTS
    ? { ...pattern, resourceName: prefix + resourceName }
    : pattern;
}

/**
 * Converts the pattern that covers a whole tenant, such as the prefix `shop.`, to `*`, for a client that sees names without its tenant's
 * prefix. Any other pattern is returned unchanged.
 */
export function widenFromTenant<Pattern extends AclPattern>(pattern: Pattern, prefix: string): Pattern {
  const isAll = pattern.patternType === PatternType.PREFIXED && pattern.resourceName === NAME_STARTS[pattern.resourceType] + prefix;
  return isAll ? { ...pattern, patternType: PatternType.LITERAL, resourceName: WILDCARD } : pattern;
}

/**
 * Returns whether a filter matches an ACL of a tenant. When a tenant creates an ACL for `*`, it is stored under the tenant's prefix, such
 * as `shop.` (`narrowToTenant`). A filter for `*` still matches it. ACLs and filters for the pseudo topic `subject:*.proto` (PROTO_IMPORTS)
 * are treated in the same way.
 */
export function matchesTenantAcl(filter: AclFilter, acl: Acl, tenant: string): boolean {
  if (matchesAcl(filter, acl)) return true;
  if (filter.resourceName !== WILDCARD && filter.resourceName !== PROTO_IMPORTS) return false;
  const given = { ...acl, patternType: PatternType.LITERAL, resourceName: filter.resourceName };
  const { patternType, resourceName } = narrowToTenant(given, tenant);
  return patternType === acl.patternType && resourceName === acl.resourceName && matchesAcl(filter, given);
}
