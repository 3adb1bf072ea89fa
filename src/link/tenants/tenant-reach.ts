/** Decides whether an ACL or a quota from a link's source cluster would affect any tenant in a given list. */
import { isIdempotentWrite } from "../../client/links/tenant-permissions.ts";
import { tryReadTenantName } from "../../config/topics/tenant-names.ts";
import { toTenantPrefix } from "../../metadata/maps/tenants.ts";
import { type Acl, PatternType, WILDCARD } from "../../security/acl.ts";
import { AclResource } from "../../security/authorizer.ts";
import type { QuotaEntity } from "../../security/quota-entity.ts";

/**
 * Returns whether the ACL would affect one of the tenants. For example, an ACL on the prefix `pa` affects the tenant `pay`. An ACL for
 * ALTER on the cluster affects it too, because it lets a user give itself any ACL.
 */
export function aclReaches(acl: Acl, tenants: readonly string[]): boolean {
  const { resourceType, resourceName, patternType } = acl;
  if (tenants.length === 0 || isIdempotentWrite(acl)) return false;
  if (resourceType === AclResource.CLUSTER || resourceName === WILDCARD) return true;
  return tenants.some((tenant) => {
    const prefix = (resourceType === AclResource.USER ? "User:" : "") + toTenantPrefix(tenant);
    return resourceName.startsWith(prefix) || (patternType === PatternType.PREFIXED && prefix.startsWith(resourceName));
  });
}

/**
 * Whether the quota would affect one of the tenants. A quota of a named user affects only that user's tenant. Any other quota affects all
 * tenants, because client ids and addresses belong to none.
 */
export function quotaReaches(entity: QuotaEntity, tenants: readonly string[]): boolean {
  const user = entity.get("user");
  return typeof user === "string" ? tenants.includes(tryReadTenantName(user) ?? "") : tenants.length > 0;
}
