/** Compares the ACLs of a cluster link's two clusters. */

import type { LinkStatus } from "../../protocol/links/link-reports.ts";
import { type Acl, PatternType } from "../../security/acl.ts";
import { describe } from "../../security/acl-text.ts";
import { AclResource } from "../../security/authorizer.ts";
import { tryReadAclTenant } from "../../security/tenants/tenant-acls.ts";
import type { Both } from "./cluster-view.ts";
import type { Finding, Verdict } from "./findings.ts";
import { isLinked, isSwitched } from "./link-clusters.ts";
import { moveAclsIntoTenant } from "./tenant-permissions.ts";

const byDescription = (acls: readonly Acl[]): ReadonlyMap<string, Acl> => new Map(acls.map((acl) => [describe(acl), acl]));

/**
 * Returns, for each cluster, a function that prepares its ACLs for the comparison. The source's are converted to the form in which the link
 * stores them. This cluster's are reduced to those that can come from the link, such as those of its tenant.
 */
export function chooseComparedAcls({ tenant, otherTenants = [] }: LinkStatus): Both<(acls: readonly Acl[]) => readonly Acl[]> {
  if (tenant !== undefined)
    return {
      source: (acls) => moveAclsIntoTenant(acls, tenant).acls,
      copy: (acls) => acls.filter((acl) => tryReadAclTenant(acl) === tenant),
    };
  const choose = (acls: readonly Acl[]) =>
    acls.filter(({ resourceType }) => otherTenants.length === 0 || resourceType !== AclResource.CLUSTER);
  return { source: choose, copy: choose };
}

/**
 * Compares the ACLs of a cluster link's source with those of this cluster. The verification fails if an ACL exists in only one of them. In
 * two cases, such an ACL is only reported as a note:
 * - The link's topics were promoted or failed over. The operator may then have changed ACLs to lock clients out of the source.
 * - Only this cluster has the ACL, and no ACL of the source names its principal. That principal may be one of this cluster's own users.
 */
export function compareAcls({ topics }: LinkStatus, { source, copy }: Both<readonly Acl[]>): Verdict {
  const [differences, notes]: [Finding[], Finding[]] = [[], []];
  const switched = new Set(topics.filter(isSwitched).map(({ topic }) => topic));
  const isOver = switched.size > 0 && topics.filter(isLinked).every(isSwitched);
  const mayBeLock = ({ resourceType, patternType, resourceName }: Acl): boolean =>
    isOver || (resourceType === AclResource.TOPIC && patternType === PatternType.LITERAL && switched.has(resourceName));
  const principals = new Set(source.map(({ principal }) => principal));
  if (source.length > 0) principals.add("User:*");
  const [there, here] = [byDescription(source), byDescription(copy)];
  for (const [text, acl] of there) {
    if (here.has(text)) continue;
    (mayBeLock(acl) ? notes : differences).push({ code: "acl-missing", message: `only the source has the ACL ${text}` });
  }
  for (const [text, acl] of here) {
    if (there.has(text)) continue;
    const list = mayBeLock(acl) || !principals.has(acl.principal) ? notes : differences;
    list.push({ code: "acl-only-here", message: `only this cluster has the ACL ${text}` });
  }
  return { differences, notes };
}
