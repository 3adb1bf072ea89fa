/** Adds or removes ACLs as the HTTP user, or reports in a dry run what would change. */

import { filterInSlices } from "../../../base/collections/in-slices.ts";
import { createAcls, deleteAcls, everythingOf, findAcls } from "../../../client/admin/acl-requests.ts";
import { startListing } from "../../../client/start-listing.ts";
import { readAuthorizerSettings } from "../../../config/security/authorizer-settings.ts";
import { toTenantPrefix } from "../../../metadata/maps/tenants.ts";
import { type Acl, matchesAcl } from "../../../security/acl.ts";
import { rowOf } from "../../../security/acl-text.ts";
import type { TenantView } from "../../../security/authorizer.ts";
import { Operation } from "../../../security/authorizer.ts";
import { isGroup } from "../../../security/sasl/token-groups.ts";
import { findAclTenant, findPrincipalTenant } from "../../../security/tenants/assigned-names.ts";
import { narrowToTenant } from "../../../security/tenants/tenant-acls.ts";
import { toWho } from "../../users/http-user.ts";
import { ApiProblem } from "../problems.ts";
import { mayOnCluster, type Scope } from "../scope.ts";
import { findOwnLoss, mayDecideLoss } from "./own-loss.ts";
import type { AclChange, AclRow } from "./permission-schemas.ts";

/**
 * Converts a stored ACL to a row of the HTTP API, with names instead of numeric codes. The cast is safe, because a stored ACL has only
 * known codes.
 */
export const toRow = (acl: Acl): AclRow => rowOf(acl) as AclRow;

/**
 * Checks an ACL that a tenant's administrator wants to add or remove, and returns it in the form in which it is stored. Throws if the ACL
 * reaches outside the tenants that this user administers. The Kafka request handler makes the same check, but a dry run does not reach that
 * handler.
 */
function keepInside(administered: readonly TenantView[], kind: "add" | "remove", given: Acl): Acl {
  const tenants = administered.map(({ name }) => name);
  const tenant = tenants.find((name) => name === findPrincipalTenant(administered, given.principal));
  const acl = tenant !== undefined && kind === "add" ? narrowToTenant(given, tenant) : given;
  if (tenant !== undefined && findAclTenant(administered, acl) === tenant) return acl;
  const prefixes = tenants.map((name) => JSON.stringify(toTenantPrefix(name))).join(" or ");
  const forGroup = isGroup(given.principal) ? ". You can also allow a group that an operator has added to the tenant's groups" : "";
  throw new ApiProblem(403, "cluster-authorization-failed", "a tenant's administrator changes only the ACLs inside the tenant", {
    remedy: `the names of the resource and of the user or group must both begin with ${prefixes}${forGroup}`,
  });
}

/** Adds or removes the ACLs that `choose` returns. `choose` receives all ACLs that the user may see. */
export async function changeAcls(
  scope: Scope,
  { kind, dryRun }: { readonly kind: "add" | "remove"; readonly dryRun: boolean },
  choose: (present: readonly Acl[]) => readonly Acl[],
): Promise<AclChange> {
  const present = await findAcls(scope.kafka, [everythingOf(null)]);
  const tenants = mayOnCluster(scope, Operation.ALTER) ? [] : scope.services.authorizer.listAdministered(toWho(scope.user));
  const changed = tenants.length === 0 ? choose(present) : choose(present).map((acl) => keepInside(tenants, kind, acl));
  const before = await filterInSlices(startListing(scope.services), present, (acl) => mayDecideLoss(acl, changed));
  const after = kind === "add" ? [...before, ...changed] : before.filter((acl) => !changed.some((gone) => matchesAcl(gone, acl)));
  const settings = readAuthorizerSettings(scope.services.config);
  // `ownLoss` warns the user if the change would take away the user's own permissions. It is "none" for a tenant's administrator, because
  // no ACL can take a permission from an administrator.
  const ownLoss =
    settings === undefined || tenants.length > 0 ? "none" : findOwnLoss(toWho(scope.user), settings, { before, after, changed });
  if (!dryRun && changed.length > 0) await (kind === "add" ? createAcls : deleteAcls)(scope.kafka, changed);
  return { acls: changed.map(toRow), ownLoss, warnings: [] };
}
