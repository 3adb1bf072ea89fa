/** `weir acl add|list|remove`, with the flags of kafka-acls.sh (CreateAcls, DescribeAcls, DeleteAcls). */

import { invalidValue, mistake, usage } from "../../../base/trouble.ts";
import { createAcls, deleteAcls, findAcls, listVisibleTenants } from "../../../client/admin/acl-requests.ts";
import { findAclMistake } from "../../../client/admin/mistyped-acls.ts";
import { ROLES } from "../../../client/admin/roles.ts";
import { type Acl, type AclFilter, PatternType, Permission, WILDCARD } from "../../../security/acl.ts";
import { parseAclHost } from "../../../security/acl-host.ts";
import { describe, rowOf } from "../../../security/acl-text.ts";
import { AclResource, CLUSTER_NAME, nameOf, Operation } from "../../../security/authorizer.ts";
import { renderJson, renderLines, renderTable } from "../../output.ts";
import type { BrokerSession } from "../broker-session.ts";

/** The options of `weir acl add`, `list` and `remove`, as given on the command line. */
export interface AclWords {
  readonly topic: readonly string[];
  readonly group: readonly string[];
  readonly transactionalId: readonly string[];
  readonly delegationToken: readonly string[];
  readonly userPrincipal: readonly string[];
  readonly cluster: boolean;
  readonly resourcePatternType: string;
  readonly allowPrincipal: readonly string[];
  readonly denyPrincipal: readonly string[];
  readonly allowHost: readonly string[];
  readonly denyHost: readonly string[];
  readonly operation: readonly string[];
  readonly producer: boolean;
  readonly consumer: boolean;
  readonly idempotent: boolean;
}

interface Resource {
  readonly resourceType: number;
  readonly resourceName: string;
}

const { IDEMPOTENT_WRITE, ALL } = Operation;
const { TOPIC, GROUP, CLUSTER, TRANSACTIONAL_ID, DELEGATION_TOKEN, USER } = AclResource;

export async function addAcls(session: BrokerSession, words: AclWords & { readonly asTyped: boolean }): Promise<void> {
  const acls = listAcls(words);
  // The tenants can only excuse a mistake, so they are not listed without one.
  const cause = words.asTyped ? undefined : findAclMistake(acls) && findAclMistake(acls, await listVisibleTenants(session.client));
  if (cause !== undefined) throw mistake("acl-mistyped", `no ACL was added; ${cause}`, "correct it, or add --as-typed if it is meant");
  await addAndReport(session, acls);
  warnOfUnusedWords(words, acls, session.warn);
}

/**
 * Creates the ACLs, and prints those that were created. It prints them even if another ACL fails, because the broker creates each one
 * independently.
 */
export async function addAndReport({ client, output, print }: BrokerSession, acls: readonly Acl[]): Promise<void> {
  const added = new Set<Acl>();
  try {
    await createAcls(client, acls, (acl) => added.add(acl));
  } finally {
    if (added.size > 0)
      await print(output === "json" ? renderAcls([...added], output) : renderLines([...added].map((acl) => `added: ${describe(acl)}`)));
  }
}

export async function showAcls(
  { client, output, print, warn }: BrokerSession,
  words: AclWords,
  principals: readonly string[],
): Promise<void> {
  const filters = listFilters(words, principals.length === 0 ? [null] : principals);
  const found = await findAcls(client, filters);
  warnOfHosts(found, warn);
  await print(renderAcls(found, output));
}

export async function removeAcls({ client, output, print, warn }: BrokerSession, words: AclWords): Promise<void> {
  if (listResources(words).length === 0) throw usage("no resource is named", NAME_A_RESOURCE);
  const filters = hasPrincipals(words) || hasRole(words) || hasHosts(words) ? listAcls(words) : listFilters(words, [null]);
  const removed = await deleteAcls(client, filters);
  await print(removed.length === 0 && output === "table" ? "no ACL matches\n" : renderAcls(removed, output));
  warnOfUnusedWords(words, filters, warn);
}

function warnOfUnusedWords(words: AclWords, used: readonly AclFilter[], warn: BrokerSession["warn"]): void {
  if (words.idempotent && !hasRole(words)) warn("--idempotent has no effect without --producer");
  for (const type of new Set(listResources(words).map(({ resourceType }) => resourceType))) {
    if (used.some(({ resourceType }) => resourceType === type)) continue;
    warn(
      `a ${words.producer ? "producer" : "consumer"} needs no permission on a ${nameOf(AclResource, type)}, so that resource is left out`,
    );
  }
}

function warnOfHosts(acls: readonly Acl[], warn: BrokerSession["warn"]): void {
  for (const host of new Set(acls.map((acl) => acl.host))) {
    if (parseAclHost(host) !== "none") continue;
    warn(`ACLs for host ${JSON.stringify(host)} apply to no client; use an IP address or a network such as 10.0.0.0/8`);
  }
}

const NAME_A_RESOURCE = "add --topic, --group, --cluster, --transactional-id, --delegation-token or --user-principal";
const hasPrincipals = ({ allowPrincipal, denyPrincipal }: AclWords): boolean => allowPrincipal.length + denyPrincipal.length > 0;
const hasHosts = ({ allowHost, denyHost }: AclWords): boolean => allowHost.length + denyHost.length > 0;
const hasRole = ({ producer, consumer }: AclWords): boolean => producer || consumer;

function listResources(words: AclWords): readonly Resource[] {
  const named = (resourceType: number, names: readonly string[]) => names.map((resourceName) => ({ resourceType, resourceName }));
  return [
    ...named(TOPIC, words.topic),
    ...named(GROUP, words.group),
    ...named(CLUSTER, words.cluster ? [CLUSTER_NAME] : []),
    ...named(TRANSACTIONAL_ID, words.transactionalId),
    ...named(DELEGATION_TOKEN, words.delegationToken),
    ...named(USER, words.userPrincipal),
  ];
}

/**
 * Expands the options to pairs of resource and operation. As in kafka-acls.sh, `--producer` and `--consumer` stand for the operations that
 * such a client needs. Without them, each resource gets the operations of `--operation`, or ALL.
 */
function listPermissions(words: AclWords): readonly (Resource & { readonly operation: number })[] {
  const resources = listResources(words);
  if (resources.length === 0) throw usage("no resource is named", NAME_A_RESOURCE);
  if (!hasRole(words)) {
    const operations = words.operation.length === 0 ? [ALL] : words.operation.map(parseOperation);
    return resources.flatMap((resource) => operations.map((operation) => ({ ...resource, operation })));
  }
  if (words.operation.length > 0) throw usage("--operation cannot be combined with --producer or --consumer", "name one or the other");
  const roles = [...(words.producer ? [ROLES.producer] : []), ...(words.consumer ? [ROLES.consumer] : [])];
  const permissions = resources.flatMap((each) => {
    const operations = new Set(roles.flatMap((role) => role.permissions.get(each.resourceType) ?? []));
    return [...operations].map((operation) => ({ ...each, operation }));
  });
  const idempotent = { resourceType: CLUSTER, resourceName: CLUSTER_NAME, operation: IDEMPOTENT_WRITE };
  return words.idempotent ? [...permissions, idempotent] : permissions;
}

function listAcls(words: AclWords): readonly Acl[] {
  if (!hasPrincipals(words)) throw usage("no user is named", "add --allow-principal User:NAME or --deny-principal User:NAME");
  // `--allow-host` needs `--allow-principal`, and `--deny-host` needs `--deny-principal`. Otherwise the hosts would be silently ignored,
  // and the resulting ACLs would apply to every host.
  for (const [kind, hosts, principals] of [
    ["allow", words.allowHost, words.allowPrincipal],
    ["deny", words.denyHost, words.denyPrincipal],
  ] as const) {
    if (hosts.length > 0 && principals.length === 0) throw usage(`--${kind}-host has no user`, `add --${kind}-principal User:NAME`);
  }
  const patternType = parsePatternType(words.resourcePatternType, [PatternType.LITERAL, PatternType.PREFIXED]);
  const rulesFor = (permission: number, principals: readonly string[], hosts: readonly string[]) =>
    principals.flatMap((principal) => (hosts.length === 0 ? [WILDCARD] : hosts).map((host) => ({ permission, principal, host })));
  const rules = [
    ...rulesFor(Permission.ALLOW, words.allowPrincipal, words.allowHost),
    ...rulesFor(Permission.DENY, words.denyPrincipal, words.denyHost),
  ];
  return listPermissions(words).flatMap((right) => {
    // The cluster resource has a single name, so a prefix has no meaning for it.
    const pattern = right.resourceType === CLUSTER ? PatternType.LITERAL : patternType;
    return rules.map((rule) => ({ ...right, ...rule, patternType: pattern }));
  });
}

function listFilters(words: AclWords, principals: readonly (string | null)[]): readonly AclFilter[] {
  const patternType = parsePatternType(words.resourcePatternType, Object.values(PatternType));
  const resources = listResources(words);
  const wanted = resources.length === 0 ? [{ resourceType: AclResource.ANY, resourceName: null }] : resources;
  // `operation` may be undefined, because `weir acl list` has no --operation.
  const operations = words.operation?.length ? words.operation.map(parseOperation) : [Operation.ANY];
  // If no resource is named, any pattern type matches. The default type "literal" would otherwise hide the prefixed ACLs.
  const isAnyPattern = resources.length === 0 && patternType !== PatternType.PREFIXED;
  const common = { patternType: isAnyPattern ? PatternType.ANY : patternType, host: null, permission: Permission.ANY };
  return wanted.flatMap((resource) =>
    principals.flatMap((principal) => operations.map((operation) => ({ ...resource, ...common, principal, operation }))),
  );
}

/** Accepts spellings such as "Read", "DescribeConfigs" and "DESCRIBE_CONFIGS". */
function parseOperation(text: string): number {
  const plain = (word: string): string => word.replaceAll(/[_-]/g, "").toLowerCase();
  const found = Object.entries(Operation).find(([name, operation]) => operation !== Operation.ANY && plain(name) === plain(text));
  if (found !== undefined) return found[1];
  throw invalidValue("--operation", text, `use one of ${Object.keys(Operation).slice(1).join(", ")}`);
}

function parsePatternType(text: string, allowed: readonly number[]): number {
  const found = Object.entries(PatternType).find(([name, type]) => allowed.includes(type) && name.toLowerCase() === text.toLowerCase());
  if (found !== undefined) return found[1];
  throw invalidValue("--resource-pattern-type", text, `use ${allowed.map((type) => nameOf(PatternType, type).toLowerCase()).join(", ")}`);
}

export function renderAcls(acls: readonly Acl[], output: BrokerSession["output"]): string {
  const rows = acls.map(rowOf).sort((left, right) => (JSON.stringify(left) < JSON.stringify(right) ? -1 : 1));
  if (output === "json") return renderJson({ acls: rows });
  return renderTable(["resource", "name", "pattern", "principal", "host", "operation", "permission"], rows.map(Object.values));
}
