/** Adds or removes ACLs as the visitor, or says what that would do. */
import { createAcls, deleteAcls, everythingOf, findAcls, rowOf } from "../../../client/admin/acl-requests.ts";
import { readAuthorizerSettings } from "../../../config/security/authorizer-settings.ts";
import { allows } from "../../../metadata/cluster-format.ts";
import { type Acl, matchesAcl } from "../../../security/acl.ts";
import { parseAclHost } from "../../../security/acl-host.ts";
import { GROUPS_IGNORED, isGroup } from "../../../security/sasl/token-groups.ts";
import { type Visit, whoIs } from "./access-routes.ts";
import { findOwnLoss } from "./own-loss.ts";
import type { AclChange, AclRow } from "./rights-schemas.ts";

/** Stored ACLs have only known numbers. */
export const toRow = (acl: Acl): AclRow => rowOf(acl) as AclRow;

/** `choose` gets all ACLs of the cluster. */
export async function changeAcls(
  visit: Visit,
  { kind, dryRun }: { readonly kind: "add" | "remove"; readonly dryRun: boolean },
  choose: (present: readonly Acl[]) => readonly Acl[],
): Promise<AclChange> {
  const before = await findAcls(visit.kafka, [everythingOf(null)]);
  const changed = choose(before);
  const after = kind === "add" ? [...before, ...changed] : before.filter((acl) => !changed.some((gone) => matchesAcl(gone, acl)));
  const settings = readAuthorizerSettings(visit.services.config);
  const ownLoss = settings === undefined ? "none" : findOwnLoss(whoIs(visit), settings, { before, after, changed });
  const warnings = (kind === "add" ? changed : [])
    .filter(({ host }) => parseAclHost(host) === "none")
    .map(({ host }) => `The host ${JSON.stringify(host)} matches no client. Use an IP address or a network such as 10.0.0.0/8.`);
  const addsGroup = kind === "add" && changed.some(({ principal }) => isGroup(principal));
  if (addsGroup && !allows(visit.services.metadata.image, "tenants")) warnings.push(GROUPS_IGNORED);
  if (!dryRun && changed.length > 0) await (kind === "add" ? createAcls : deleteAcls)(visit.kafka, changed);
  return { acls: changed.map(toRow), ownLoss, warnings };
}
