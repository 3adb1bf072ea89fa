/**
 * `weir acl grant`, `revoke` and `roles` manage permissions by role, such as "consumer". A role stands for a set of ACLs
 * (`client/admin/roles.ts`).
 */

import { toPrincipal } from "../../../base/text/typed-name.ts";
import { invalidValue, usage } from "../../../base/trouble.ts";
import { deleteAcls, everythingOf, findAcls, findMissingScope, planGrant, planRevocation } from "../../../client/admin/acl-requests.ts";
import { findForeignType, findMissingType, ROLE_NAMES, type RoleName, summarizeRoles } from "../../../client/admin/roles.ts";
import { OTHER_TENANT } from "../../../protocol/name-prefix.ts";
import { type Acl, type AclPattern, PatternType } from "../../../security/acl.ts";
import { describe } from "../../../security/acl-text.ts";
import { AclResource } from "../../../security/authorizer.ts";
import { renderJson, renderLines, renderTable } from "../../output.ts";
import type { BrokerSession } from "../broker-session.ts";
import { addAndReport, renderAcls } from "./acl-command.ts";

const { TOPIC, GROUP, TRANSACTIONAL_ID } = AclResource;

/** The options of `weir acl grant`, `revoke` and `roles`, as given on the command line. */
export interface RoleWords {
  readonly user: readonly string[];
  readonly topic: readonly string[];
  readonly topicPrefix: readonly string[];
  readonly group: readonly string[];
  readonly groupPrefix: readonly string[];
  readonly transactionalId: readonly string[];
  readonly transactionalIdPrefix: readonly string[];
}

const OPTIONS: ReadonlyMap<number, string> = new Map([
  [TOPIC, "--topic"],
  [GROUP, "--group"],
  [TRANSACTIONAL_ID, "--transactional-id"],
]);

export async function grantRole(session: BrokerSession, roleName: string, words: RoleWords): Promise<void> {
  const role = parseRole(roleName);
  await addAndReport(session, await planRoles(session, [roleName], words));
  if (findMissingType(role, listScope([role], words)) !== undefined) {
    const name = OTHER_TENANT + (words.topic[0] ?? `${words.topicPrefix[0]}...`);
    session.warn(`a reader also needs READ on a group of its own; in another tenant, its Kafka clients call the topic ${name}`);
    session.warn("its patterns match only an accepted share; this command accepts it if the reader's administrator or an operator runs it");
  }
}

/** Returns the ACLs that grant all roles. Each role is limited to those of the named resources that it can have. */
export async function planRoles({ client }: BrokerSession, roleNames: readonly string[], words: RoleWords): Promise<readonly Acl[]> {
  const roles = roleNames.map(parseRole);
  const named = listScope(roles, words);
  const acls: Acl[] = [];
  for (const role of roles) {
    const scope = named.filter((pattern) => findForeignType(role, [pattern]) === undefined);
    // An empty scope stands for everything, which nobody who names a resource has asked for.
    if (scope.length === 0) listScope([role], words);
    const absent = await findMissingScope(client, role, words.user.map(toPrincipal), scope);
    if (absent !== undefined) {
      const option = OPTIONS.get(absent);
      throw usage(`the role ${role} needs ${option}`, `add ${option} NAME or ${option}-prefix PREFIX; ${option} '*' stands for all`);
    }
    for (const principal of listPrincipals(words)) acls.push(...(await planGrant(client, role, principal, scope)));
  }
  return acls;
}

export async function revokeRole({ client, output, print }: BrokerSession, roleName: string, words: RoleWords): Promise<void> {
  const role = parseRole(roleName);
  const scope = listScope([role], words);
  const all: Acl[] = [];
  for (const principal of listPrincipals(words)) {
    const held = await findAcls(client, [everythingOf(principal)]);
    const pickRevoked = await planRevocation(client, role, principal, scope);
    const acls = pickRevoked(held);
    const removed: readonly Acl[] = acls.length === 0 ? [] : await deleteAcls(client, acls);
    all.push(...removed);
    if (output === "json") continue;
    const lines = removed.map((acl) => `removed: ${describe(acl)}`);
    await print(
      renderLines(lines.length === 0 ? [`${principal} does not have the role ${role}${scope.length === 0 ? "" : " there"}`] : lines),
    );
  }
  if (output === "json") await print(renderAcls(all, output));
}

export async function showRoles({ client, output, print }: BrokerSession, { user }: Pick<RoleWords, "user">): Promise<void> {
  const principals = user.length === 0 ? [null] : user.map(toPrincipal);
  const rows = summarizeRoles(await findAcls(client, principals.map(everythingOf)));
  if (output === "json") await print(renderJson({ roles: rows }));
  else {
    const cells = rows.map(({ principal, role, topics, groups, transactionalIds }) => [
      principal,
      role ?? "(other ACLs)",
      ...[topics, groups, transactionalIds].map((names) => names.join(" ")),
    ]);
    await print(renderTable(["principal", "role", "topics", "groups", "transactional ids"], cells));
  }
}

function parseRole(text: string): RoleName {
  const found = ROLE_NAMES.find((name) => name === text.toLowerCase());
  if (found === undefined) throw invalidValue("<role>", text, `use one of ${ROLE_NAMES.join(", ")}`);
  return found;
}

/** Lists the named resources. Throws if none of the roles can be limited to one of them. */
function listScope(roles: readonly RoleName[], words: RoleWords): readonly AclPattern[] {
  const patterns = (resourceType: number, names: readonly string[], prefixes: readonly string[]): readonly AclPattern[] => [
    ...names.map((resourceName) => ({ resourceType, resourceName, patternType: PatternType.LITERAL })),
    ...prefixes.map((resourceName) => ({ resourceType, resourceName, patternType: PatternType.PREFIXED })),
  ];
  const scope = [
    ...patterns(TOPIC, words.topic, words.topicPrefix),
    ...patterns(GROUP, words.group, words.groupPrefix),
    ...patterns(TRANSACTIONAL_ID, words.transactionalId, words.transactionalIdPrefix),
  ];
  const foreign = scope.find((pattern) => roles.every((role) => findForeignType(role, [pattern]) !== undefined));
  if (foreign === undefined) return scope;
  const [role, option] = [roles[0], OPTIONS.get(foreign.resourceType)];
  if (role === undefined) throw usage(`${option} limits a role, and none is named`, "add --role ROLE");
  throw usage(`the role ${role} has no ${option}`, role === "admin" ? "it is for the whole cluster" : `remove ${option}`);
}

function listPrincipals({ user }: RoleWords): readonly string[] {
  if (user.length === 0) throw usage("no user is named", "add --user NAME");
  return user.map(toPrincipal);
}
