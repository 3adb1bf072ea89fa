/** For the dry run of a cluster link: how copying the source's ACLs and quotas would affect this cluster and its users. */

import type { KafkaClient } from "../../client/kafka-client.ts";
import type { AuthorizerSettings } from "../../config/security/authorizer-settings.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import { type Acl, EVERY_USER, Permission } from "../../security/acl.ts";
import { AclResource, Operation } from "../../security/authorizer.ts";
import type { PlannedLink } from "../link-services.ts";
import {
  findAclObstacle,
  itemsOf,
  listEscaped,
  readSourceAcls,
  readSourceQuotas,
  warnOfLeftPermissions,
} from "../permissions/source-permissions.ts";
import { narrowPermissions } from "../tenants/narrow-permissions.ts";
import type { Findings } from "./findings.ts";

export interface PermissionsPlanOptions {
  /** This is undefined if this cluster has no authorizer. */
  readonly authorizerSettings: AuthorizerSettings | undefined;
  hasUser(name: string): boolean;
}

export interface PermissionsPlan extends Findings {
  readonly acls: readonly Acl[];
  readonly aclCount: number;
  readonly quotaCount: number;
}

/**
 * Reads the source's ACLs and quotas, and returns those that the link would copy, with warnings and obstacles. Rejects with a `Trouble`
 * error.
 */
export async function planPermissions(
  options: PermissionsPlanOptions,
  link: PlannedLink,
  source: KafkaClient,
  isDryRun: boolean,
  otherTenants: readonly string[] = [],
): Promise<PermissionsPlan> {
  const { authorizerSettings: settings } = options;
  const listing = link.acls === "none" ? "absent" : await readSourceAcls(source);
  const quotas = await readSourceQuotas(source);
  const narrowed = narrowPermissions({ acls: itemsOf(listing), quotas: itemsOf(quotas) }, link.tenant, otherTenants);
  const { acls } = narrowed;
  const obstacle = findAclObstacle(listing, settings !== undefined);
  const warnings = [...warnOfLeftPermissions(listing, quotas), ...narrowed.warnings];
  if (link.tenant !== undefined && link.acls !== "none" && itemsOf(listing).length === 0) {
    const remedy = `grant them with weir acl, or name administrators with \`weir tenant set ${link.tenant} --admin\``;
    warnings.push({ code: "members-without-acls", message: "the source has no ACLs, and the members of a tenant need some", remedy });
  }
  if (settings !== undefined) warnings.push(...warnOfLockOut(acls, settings));
  if (acls.length > 0 && link.topics.length + link.excludes.length > 0) {
    const message = "all ACLs of the source are copied, also those of topics that the link does not choose";
    warnings.push({ code: "acls-of-other-topics", message, remedy: "to set the ACLs yourself, use --acls none" });
  }
  if (isDryRun) warnings.push(...warnOfMissingUsers(acls, options));
  const obstacles = obstacle === undefined ? narrowed.obstacles : [obstacle];
  return { acls, aclCount: acls.length, quotaCount: narrowed.quotas.length, warnings, obstacles };
}

/**
 * Warns if the source's ACLs could lock administrators out of this cluster. A DENY on the cluster can do that. So can any ACL on the
 * cluster, if resources without ACLs are open to everyone.
 */
function warnOfLockOut(acls: readonly Acl[], { superUsers, isAllowedWithoutAcl }: AuthorizerSettings): LinkProblem[] {
  const ofCluster = acls.filter(({ resourceType }) => resourceType === AclResource.CLUSTER);
  const governing: readonly number[] = [Operation.ALL, Operation.ALTER, Operation.DESCRIBE];
  const denied = ofCluster.filter(({ permission, operation }) => permission === Permission.DENY && governing.includes(operation));
  const closesCluster = isAllowedWithoutAcl && ofCluster.length > 0;
  if (denied.length === 0 && !closesCluster) return [];
  const who = closesCluster ? "everybody whom no ACL allows it" : listEscaped([...new Set(denied.map(({ principal }) => principal))]);
  const supers = superUsers.size === 0 ? "This cluster has no super user" : `The super users are ${listEscaped([...superUsers])}`;
  return [
    {
      code: "acls-may-lock-out",
      message: `with the source's ACLs, ${who} can no longer change this cluster, its ACLs or its links. ${supers}`,
      remedy: "add your principal to super.users before the link is created, or use --acls none",
    },
  ];
}

function warnOfMissingUsers(acls: readonly Acl[], { hasUser }: PermissionsPlanOptions): LinkProblem[] {
  const principals = new Set(acls.filter(({ permission }) => permission === Permission.ALLOW).map(({ principal }) => principal));
  const isUser = (principal: string): boolean => principal.startsWith("User:") && ![EVERY_USER, "User:ANONYMOUS"].includes(principal);
  const missing = [...principals].filter((principal) => isUser(principal) && !hasUser(principal.slice("User:".length))).sort();
  if (missing.length === 0) return [];
  return [
    {
      code: "principals-without-user",
      message: `passwords cannot be copied, and these principals have no user here: ${listEscaped(missing)}`,
      remedy: "create them with weir user, unless they authenticate with a certificate or a token",
    },
  ];
}
