/** `weir acl grant`, `revoke` and `roles`: permissions by the name of a role, which stands for ACLs (`security/roles.ts`). */
import { type Acl, type AclPattern, PatternType, Permission } from "../../security/acl.ts";
import { AclResource, Operation } from "../../security/authorizer.ts";
import { expandRole, findRoles, type HeldRoles, listRevocations, ROLE_NAMES, ROLES, type RoleName } from "../../security/roles.ts";
import { invalidValue, renderJson, renderTable, usage } from "../output.ts";
import { createAcls, deleteAcls, describe, findAcls } from "./acl-requests.ts";
import type { BrokerSession } from "./broker-session.ts";

const { TOPIC, GROUP, TRANSACTIONAL_ID } = AclResource;

/** As the command line has them. */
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

export async function grantRole({ client, print }: BrokerSession, roleName: string, words: RoleWords): Promise<number> {
  const role = parseRole(roleName);
  const scope = listScope(role, words);
  const absent = ROLES[role].needs.find((needed) => scope.every(({ resourceType }) => resourceType !== needed));
  if (absent !== undefined) {
    const option = OPTIONS.get(absent);
    throw usage(`the role ${role} needs ${option}`, `add ${option} NAME or ${option}-prefix PREFIX; ${option} '*' stands for all`);
  }
  const acls = listPrincipals(words).flatMap((principal) => expandRole(role, principal, scope));
  await createAcls(client, acls);
  await print(acls.map((acl) => `added: ${describe(acl)}\n`).join(""));
  return 0;
}

export async function revokeRole({ client, print }: BrokerSession, roleName: string, words: RoleWords): Promise<number> {
  const role = parseRole(roleName);
  const scope = listScope(role, words);
  for (const principal of listPrincipals(words)) {
    const acls = listRevocations(role, scope, await findAcls(client, [everythingOf(principal)]));
    const removed: readonly Acl[] = acls.length === 0 ? [] : await deleteAcls(client, acls);
    const lines = removed.map((acl) => `removed: ${describe(acl)}\n`);
    await print(lines.length === 0 ? `${principal} does not have the role ${role}${scope.length === 0 ? "" : " there"}\n` : lines.join(""));
  }
  return 0;
}

export async function showRoles({ client, output, print }: BrokerSession, { user }: Pick<RoleWords, "user">): Promise<number> {
  const principals = user.length === 0 ? [null] : user.map(toPrincipal);
  const rows = summarize(findRoles(await findAcls(client, principals.map(everythingOf))));
  if (output === "json") await print(renderJson({ roles: rows }));
  else {
    const cells = rows.map(({ principal, role, topics, groups, transactionalIds }) => [
      principal,
      role ?? "(other ACLs)",
      ...[topics, groups, transactionalIds].map((names) => names.join(" ")),
    ]);
    await print(renderTable(["principal", "role", "topics", "groups", "transactional ids"], cells));
  }
  return 0;
}

/** A row for each role of a user. `role` null: ACLs that no role explains; `weir acl list` shows them. */
function summarize(held: readonly HeldRoles[]) {
  const rows = held.flatMap((each) => [...each.roles, ...(each.hasOthers ? [null] : [])].map((role) => ({ ...each, role })));
  const byRole = [...Map.groupBy(rows, ({ principal, role }) => JSON.stringify([principal, role])).entries()].sort();
  return byRole.map(([, same]) => {
    const [{ principal, role }] = same as [(typeof same)[number]];
    const namesOf = (type: number): readonly string[] =>
      same
        .filter(({ pattern }) => pattern.resourceType === type)
        .map(({ pattern }) => `${pattern.resourceName}${pattern.patternType === PatternType.PREFIXED ? "*" : ""}`)
        .sort();
    return { principal, role, topics: namesOf(TOPIC), groups: namesOf(GROUP), transactionalIds: namesOf(TRANSACTIONAL_ID) };
  });
}

function parseRole(text: string): RoleName {
  const found = ROLE_NAMES.find((name) => name === text.toLowerCase());
  if (found === undefined) throw invalidValue("<role>", text, `use one of ${ROLE_NAMES.join(", ")}`);
  return found;
}

function listScope(role: RoleName, words: RoleWords): readonly AclPattern[] {
  const patterns = (resourceType: number, names: readonly string[], prefixes: readonly string[]): readonly AclPattern[] => [
    ...names.map((resourceName) => ({ resourceType, resourceName, patternType: PatternType.LITERAL })),
    ...prefixes.map((resourceName) => ({ resourceType, resourceName, patternType: PatternType.PREFIXED })),
  ];
  const scope = [
    ...patterns(TOPIC, words.topic, words.topicPrefix),
    ...patterns(GROUP, words.group, words.groupPrefix),
    ...patterns(TRANSACTIONAL_ID, words.transactionalId, words.transactionalIdPrefix),
  ];
  const rights: ReadonlyMap<number, unknown> = ROLES[role].rights;
  const foreign = scope.find(({ resourceType }) => role === "admin" || !rights.has(resourceType));
  if (foreign === undefined) return scope;
  const option = OPTIONS.get(foreign.resourceType);
  throw usage(`the role ${role} has no ${option}`, role === "admin" ? "it is for the whole cluster" : `remove ${option}`);
}

function listPrincipals({ user }: RoleWords): readonly string[] {
  if (user.length === 0) throw usage("no user is named", "add --user NAME");
  return user.map(toPrincipal);
}

/** "alice", or "User:alice" as in ACLs. */
const toPrincipal = (user: string): string => (user.startsWith("User:") ? user : `User:${user}`);

const everythingOf = (principal: string | null) => ({
  resourceType: AclResource.ANY,
  resourceName: null,
  patternType: PatternType.ANY,
  principal,
  host: null,
  operation: Operation.ANY,
  permission: Permission.ANY,
});
