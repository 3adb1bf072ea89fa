/** Compares the ACLs of a cluster link's two clusters, each in the words of `describe` in `admin/acl-requests.ts`. */

import type { LinkStatus } from "../../protocol/links/link-reports.ts";
import type { Acl } from "../../security/acl.ts";
import { AclResource } from "../../security/authorizer.ts";
import { tryReadAclTenant } from "../../security/tenants/tenant-acls.ts";
import type { Both } from "./cluster-view.ts";
import type { Finding, Verdict } from "./findings.ts";
import { isLinked, isSwitched } from "./link-clusters.ts";
import { moveAclsIntoTenant } from "./tenant-permissions.ts";

const getPrincipal = (acl: string): string => acl.slice(acl.indexOf(" ") + 1, acl.indexOf(" from "));

/** Of the source, the ACLs as the link stores them. Of this cluster, those that can concern the link's team. */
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
export function compareAcls({ topics }: LinkStatus, { source, copy }: Both<readonly string[]>): Verdict {
  const [differences, notes]: [Finding[], Finding[]] = [[], []];
  const switched = new Set(topics.filter(isSwitched).map(({ topic }) => topic));
  const isOver = switched.size > 0 && topics.filter(isLinked).every(isSwitched);
  const mayBeLock = (acl: string): boolean => isOver || switched.has(/ on topic (\S+)$/i.exec(acl)?.[1] ?? "");
  const principals = new Set(source.map(getPrincipal));
  if (source.length > 0) principals.add("User:*");
  const [there, here] = [new Set(source), new Set(copy)];
  for (const acl of there.difference(here))
    (mayBeLock(acl) ? notes : differences).push({ code: "acl-missing", message: `only the source has the ACL ${acl}` });
  for (const acl of here.difference(there)) {
    const list = mayBeLock(acl) || !principals.has(getPrincipal(acl)) ? notes : differences;
    list.push({ code: "acl-only-here", message: `only this cluster has the ACL ${acl}` });
  }
  return { differences, notes };
}
