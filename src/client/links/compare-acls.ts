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
 * Returns a filter for each cluster. For the source, it gives the ACLs as the link stores them. For this cluster, it gives those that can
 * concern the link's team.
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
 * An ACL that only one side has is a difference, with two exceptions that are noted. After a switch the operator may lock the source. And
 * this cluster may have users of its own, to which the source's ACLs say nothing.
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
