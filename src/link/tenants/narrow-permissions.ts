/**
 * Selects the ACLs and quotas that a cluster link may copy from its source cluster: those that affect no other tenant here. The link's dry
 * run uses the same selection as the running link.
 */

import { moveAclsIntoTenant } from "../../client/links/tenant-permissions.ts";
import { toTenantPrefix } from "../../metadata/maps/tenants.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import { type Acl, EVERY_USER } from "../../security/acl.ts";
import { describe } from "../../security/acl-text.ts";
import { AclResource } from "../../security/authorizer.ts";
import { MAX_TENANT_ENTRIES } from "../../security/tenants/tenant-acls.ts";
import { describeQuota, listEscaped, type Quota } from "../permissions/source-permissions.ts";
import { aclReaches, quotaReaches } from "./tenant-reach.ts";

export interface Permissions {
  readonly acls: readonly Acl[];
  readonly quotas: readonly Quota[];
}

export interface NarrowedPermissions extends Permissions {
  /**
   * The source cluster's ACLs and quotas that the link must not copy, for example because they would affect other tenants. Any that the
   * link has copied earlier stay in this cluster, because applications rely on them.
   */
  readonly withheld: Permissions;
  /** The reasons not to create the link. With any of them, the source's users would lack permissions here that they have at the source. */
  readonly obstacles: readonly LinkProblem[];
  readonly warnings: readonly LinkProblem[];
}

function note(code: string, what: string, items: readonly string[], remedy: string): LinkProblem[] {
  return items.length === 0 ? [] : [{ code, message: `${what}: ${listEscaped(items)}`, remedy }];
}

/**
 * Selects the source's ACLs and quotas that a link may copy. With a `tenant`, they are rewritten to apply inside that tenant. Without one,
 * those that would affect the tenants `others` are withheld.
 */
export function narrowPermissions(source: Permissions, tenant: string | undefined, others: readonly string[]): NarrowedPermissions {
  return tenant === undefined ? keepBesideTenants(source, others) : moveIntoTenant(source, tenant);
}

function keepBesideTenants(source: Permissions, tenants: readonly string[]): NarrowedPermissions {
  const { kept: acls = [], wide = [] } = Object.groupBy(source.acls, (acl) => (aclReaches(acl, tenants) ? "wide" : "kept"));
  const { kept: quotas = [], shared = [] } = Object.groupBy(source.quotas, ({ entity }) =>
    quotaReaches(entity, tenants) ? "shared" : "kept",
  );
  const { cluster = [], names = [] } = Object.groupBy(wide, ({ resourceType }) =>
    resourceType === AclResource.CLUSTER ? "cluster" : "names",
  );
  const why = `are not copied, because they would apply to tenants that the source lacks (${listEscaped(tenants)})`;
  const intoTenant = "move the team into a tenant with --tenant NAME, narrow those ACLs at the source, or use --acls none";
  return {
    ...{ acls, quotas, withheld: { acls: wide, quotas: shared } },
    obstacles: note("acls-reach-tenants", `these ACLs ${why}`, names.map(describe), intoTenant),
    warnings: [
      ...note("acls-left-out", `these ACLs ${why}`, cluster.map(describe), "grant what the team needs with weir acl"),
      ...note("quotas-left-out", `these quotas ${why}`, shared.map(describeQuota), "set quotas for the team's users in the console"),
    ],
  };
}

function moveIntoTenant(source: Permissions, tenant: string): NarrowedPermissions {
  const { acls, leftOut } = moveAclsIntoTenant(source.acls, tenant);
  const { named = [], shared = [] } = Object.groupBy(source.quotas, ({ entity }) => (entity.get("user") ? "named" : "shared"));
  const quotas = named.map((each) => ({
    ...each,
    entity: new Map(each.entity).set("user", toTenantPrefix(tenant) + each.entity.get("user")),
  }));
  const ofEveryUser = source.acls.filter(({ principal }) => principal === EVERY_USER).map(describe);
  const grant = `grant what a member needs with weir acl, or make it an administrator with \`weir tenant set ${tenant} --admin\``;
  const limit = `limit the whole tenant with \`weir tenant set ${tenant}\``;
  const withheld = { acls: [], quotas: [] };
  if (acls.length > MAX_TENANT_ENTRIES) {
    const message = `the source's ACLs would be ${acls.length} in the tenant, which can have ${MAX_TENANT_ENTRIES}`;
    const remedy = "replace them by prefixed ones at the source, or use --acls none";
    return { acls: [], quotas, withheld: { acls, quotas: [] }, obstacles: [{ code: "acls-too-many", message, remedy }], warnings: [] };
  }
  return {
    ...{ acls, quotas, withheld, obstacles: [] },
    warnings: [
      ...note("acls-left-out", "members of a tenant cannot have these ACLs, apart from creating topics", leftOut.map(describe), grant),
      ...note("acls-of-every-user", "these ACLs are copied only for the principals that the source's ACLs name", ofEveryUser, grant),
      ...note("quotas-left-out", "these quotas name no user, so they are not copied", shared.map(describeQuota), limit),
    ],
  };
}
