/**
 * Adds and removes a tenant's prefix: its Kafka clients use short names, and everything behind the codecs uses the full, stored names.
 * Renaming is only convenience. Isolation comes from `security/tenants/tenant-boundary.ts`.
 */

import { hasPartSuffix } from "../../config/topics/record-parts.ts";
import { tryReadTenantName } from "../../config/topics/tenant-names.ts";
import { EMPTY, ownField } from "../own-tags.ts";

/** A tagged field of ApiVersions. The connection uses stored names from then on, also if it is a member's. */
export const STORED_NAMES = ownField(10_181, EMPTY);

/** The empty name stays empty. It often means that there is no name, as beside a topic id. */
export function addPrefix(prefix: string, shortName: string): string {
  return shortName === "" ? "" : prefix + shortName;
}

/** A name outside the tenant becomes empty. Otherwise the client would take it for a name of its own. */
export function removePrefix(prefix: string, storedName: string): string {
  return storedName.startsWith(prefix) ? storedName.slice(prefix.length) : "";
}

/** The prefix that a member's Kafka clients write before a stored name of another tenant, as in `__tenant.shop.orders`. */
export const OTHER_TENANT = "__tenant.";
const OF_A_TENANT = /^[a-z0-9]{1,32}\./;

/** Returns whether a pattern or a prefix refers to other tenants. The dot is left out of the test, because a pattern may escape it. */
export const asksForOtherTenants = (text: string): boolean => text.includes(OTHER_TENANT.slice(0, -1));

/** Whether a short name is `OTHER_TENANT` and a stored name. An own name that looks like that is written in this way too. */
function isSpelledOut(prefix: string, shortName: string): boolean {
  let at = 0;
  while (shortName.startsWith(OTHER_TENANT, at)) {
    at += OTHER_TENANT.length;
    if (!shortName.startsWith(prefix, at)) return OF_A_TENANT.test(shortName.slice(at));
    at += prefix.length;
  }
  return false;
}

/** As `addPrefix`, for a name that a member has written. The result may be outside the tenant. No two names have the same result. */
export function toStoredName(prefix: string, shortName: string): string {
  return prefix !== "" && isSpelledOut(prefix, shortName) ? shortName.slice(OTHER_TENANT.length) : addPrefix(prefix, shortName);
}

/** The reverse of `toStoredName`. A name that no tenant can have becomes empty. */
export function toShortName(prefix: string, storedName: string): string {
  if (prefix === "") return storedName;
  const shortName = removePrefix(prefix, storedName);
  const isPlain = storedName.startsWith(prefix) ? !isSpelledOut(prefix, shortName) : !OF_A_TENANT.test(storedName);
  return isPlain ? shortName : OTHER_TENANT + storedName;
}

/**
 * Returns the tenant name in a stored subject, such as `shop` for `:.shop:orders-value` and `shop.orders-value`. A tenant of that name
 * need not exist. It does not check that `shop.orders` is a valid topic name, which `TenantSubjects` also requires of a tenant's subject.
 */
export function tryReadSubjectTenant(subject: string): string | undefined {
  if (subject.startsWith(":.")) return /^:\.([^:]+)/.exec(subject)?.[1];
  return hasPartSuffix(subject) ? tryReadTenantName(subject) : undefined;
}
