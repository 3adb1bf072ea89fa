/**
 * Extracts the tenant from the name under which a tenant's resource, such as a topic, is stored. Brokers and clients both use this file.
 * `metadata/maps/tenants.ts` knows which tenants exist.
 */

const USER = "User:";

/** Returns the part of a stored name before the first dot, such as `shop` for `shop.orders`. A tenant of that name need not exist. */
export function tryReadTenantName(storedName: string): string | undefined {
  const dot = storedName.indexOf(".");
  return dot > 0 ? storedName.slice(0, dot) : undefined;
}

/** Returns NAME for the principal `User:NAME`, and undefined for other kinds of principals. */
export function tryReadUserName(principal: string): string | undefined {
  return principal.startsWith(USER) ? principal.slice(USER.length) : undefined;
}

/** Returns the tenant name in a principal, such as `shop` for `User:shop.alice`. A tenant of that name need not exist. */
export function tryReadMemberTenant(principal: string): string | undefined {
  return tryReadTenantName(tryReadUserName(principal) ?? "");
}
