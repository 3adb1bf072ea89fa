/**
 * Adds and removes a tenant's prefix. The tenant's Kafka clients use short names such as `orders`. All code behind the codecs uses the
 * full, stored names such as `shop.orders`. Renaming is only a convenience. Isolation comes from `security/tenants/tenant-boundary.ts`.
 */

import { EMPTY, ownField } from "./own-tags.ts";

/**
 * A tagged field of the ApiVersions request. Once a client has sent it, its connection uses full names that include the tenant's prefix,
 * such as `shop.orders`, even if its user is a member of that tenant.
 */
export const STORED_NAMES = ownField(10_181, EMPTY);

/**
 * Puts the tenant's prefix before a name. An empty name stays empty, because it often means "no name", for example in a request that has a
 * topic id instead.
 */
export function addPrefix(prefix: string, shortName: string): string {
  return shortName === "" ? "" : prefix + shortName;
}

/**
 * Removes the tenant's prefix from a stored name. A name outside the tenant becomes empty, because the client would otherwise mistake it
 * for one of its own.
 */
export function removePrefix(prefix: string, storedName: string): string {
  return storedName.startsWith(prefix) ? storedName.slice(prefix.length) : "";
}

/**
 * The prefix with which a tenant's Kafka clients refer to a stored name outside their tenant. For example, `__tenant.shop.orders` is the
 * topic `orders` of the tenant `shop`, and `__tenant.orders` is the topic `orders` that belongs to no tenant.
 */
export const OTHER_TENANT = "__tenant.";

/**
 * Returns whether a name from a tenant's client is `__tenant.` followed by a full stored name, so that the tenant's prefix must not be
 * added. For the tenant `pay`, that is true of `__tenant.shop.orders`. It is also true of `__tenant.pay.__tenant.shop.orders`, which is how
 * `pay` names its own topic `__tenant.shop.orders`.
 */
function isSpelledOut(prefix: string, shortName: string): boolean {
  let at = 0;
  while (shortName.startsWith(OTHER_TENANT, at)) {
    at += OTHER_TENANT.length;
    if (!shortName.startsWith(prefix, at)) return at < shortName.length;
    at += prefix.length;
  }
  return false;
}

/**
 * Converts a name that a tenant's member has sent to the stored name. For the tenant `pay`, `orders` becomes `pay.orders`, and
 * `__tenant.shop.orders` becomes `shop.orders`. No two names have the same result.
 */
export function toStoredName(prefix: string, shortName: string): string {
  return prefix !== "" && isSpelledOut(prefix, shortName) ? shortName.slice(OTHER_TENANT.length) : addPrefix(prefix, shortName);
}

/**
 * Converts a stored name to the name that a tenant's clients see. It is the reverse of `toStoredName`. For the tenant `pay`, `pay.orders`
 * becomes `orders`, and `shop.orders` becomes `__tenant.shop.orders`.
 */
export function toShortName(prefix: string, storedName: string): string {
  if (prefix === "" || storedName === "") return storedName;
  const shortName = removePrefix(prefix, storedName);
  return storedName.startsWith(prefix) && !isSpelledOut(prefix, shortName) ? shortName : OTHER_TENANT + storedName;
}
