/**
 * Extracts the tenant from the name under which a tenant's resource, such as a topic, is stored. Brokers and clients both use this file.
 * `metadata/maps/tenants.ts` knows which tenants exist.
 */

/** Returns the part of a stored name before the first dot, such as `shop` for `shop.orders`. A tenant of that name need not exist. */
export function tryReadTenantName(storedName: string): string | undefined {
  const dot = storedName.indexOf(".");
  return dot > 0 ? storedName.slice(0, dot) : undefined;
}
