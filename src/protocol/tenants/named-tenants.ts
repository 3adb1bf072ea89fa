/** Finds out which tenants a pattern or a schema subject refers to. */

import { hasPartSuffix } from "../../config/topics/record-parts.ts";
import { tryReadTenantName } from "../../config/topics/tenant-names.ts";
import { OTHER_TENANT } from "../name-prefix.ts";

/**
 * Returns whether a topic pattern or a name prefix contains `__tenant`, and so refers to other tenants. The dot after `__tenant` is not
 * required, because a regular expression may escape it.
 */
export const asksForOtherTenants = (text: string): boolean => text.includes(OTHER_TENANT.slice(0, -1));

/**
 * Returns the tenant name in a stored subject, such as `shop` for both `:.shop:orders-value` and `shop.orders-value`. That tenant need not
 * exist. Unlike `TenantSubjects`, this function does not check that `shop.orders` is a valid topic name.
 */
export function tryReadSubjectTenant(subject: string): string | undefined {
  if (subject.startsWith(":.")) return /^:\.([^:]+)/.exec(subject)?.[1];
  return hasPartSuffix(subject) ? tryReadTenantName(subject) : undefined;
}
