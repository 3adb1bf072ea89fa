/** Decides whether an ACL or a quota would apply to one of some tenants. */
import { isIdempotentWrite } from "../../client/links/tenant-permissions.ts";
import { tryReadTenantName } from "../../config/topics/tenant-names.ts";
import { toTenantPrefix } from "../../metadata/maps/tenants.ts";
import { type Acl, PatternType, WILDCARD } from "../../security/acl.ts";
import { AclResource } from "../../security/authorizer.ts";
import type { QuotaEntity } from "../../security/quota-entity.ts";

/** The prefixed pattern `pa` reaches the tenant `pay`. So does ALTER on the cluster, with which a user can give itself any ACL. */
export function aclReaches(acl: Acl, tenants: readonly string[]): boolean {
  const { resourceType, resourceName, patternType } = acl;
  if (tenants.length === 0 || isIdempotentWrite(acl)) return false;
  if (resourceType === AclResource.CLUSTER || resourceName === WILDCARD) return true;
  return tenants.some((tenant) => {
    const prefix = (resourceType === AclResource.USER ? "User:" : "") + toTenantPrefix(tenant);
    return resourceName.startsWith(prefix) || (patternType === PatternType.PREFIXED && prefix.startsWith(resourceName));
  });
}

/** Client ids and addresses belong to no tenant, so only the quota of a named user is limited to that user's team. */
export function quotaReaches(entity: QuotaEntity, tenants: readonly string[]): boolean {
  const user = entity.get("user");
  return typeof user === "string" ? tenants.includes(tryReadTenantName(user) ?? "") : tenants.length > 0;
}
