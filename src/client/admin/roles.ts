/**
 * A role is a name for the ACLs that one kind of user needs. The role itself is not stored, only its ACLs, so that Kafka's tools can see
 * and change them. A user's roles are therefore derived from the user's ACLs.
 *
 * `api/permissions.ts` says which permissions each API needs. `test/unit/client/admin/roles.test.ts` checks the roles against it.
 */

import { tryReadTenantName } from "../../config/topics/tenant-names.ts";
import { type Acl, type AclPattern, PatternType, Permission, PROTO_IMPORTS, WILDCARD } from "../../security/acl.ts";
import { AclResource, CLUSTER_NAME, Operation } from "../../security/authorizer.ts";
import { narrowToTenant } from "../../security/tenants/tenant-acls.ts";

const { TOPIC, GROUP, CLUSTER, TRANSACTIONAL_ID, DELEGATION_TOKEN, USER } = AclResource;
const { ALL, READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS } = Operation;

interface Role {
  readonly summary: string;
  /** Operations by type of resource. */
  readonly permissions: ReadonlyMap<number, readonly Operation[]>;
  /**
   * The resource types for which an operator must name resources when granting the role. "*" is allowed, but must be given explicitly, so
   * that nobody gets access to all of them by accident.
   */
  readonly needs: readonly number[];
}

const SEES = [DESCRIBE, DESCRIBE_CONFIGS] as const;

/** The roles, from the most to the least powerful. If two roles explain the same ACLs, the first is shown. */
export const ROLES = {
  admin: {
    summary: "everything, also users and ACLs",
    permissions: new Map([TOPIC, GROUP, CLUSTER, TRANSACTIONAL_ID, DELEGATION_TOKEN, USER].map((type) => [type, [ALL]])),
    needs: [],
  },
  // The operator role has READ on topics, because Kafka requires it to reset offsets. It lacks ALTER on the cluster, which would let it
  // create ACLs.
  operator: {
    summary: "create, change and delete topics and groups, reset offsets; no users, no ACLs, no writing of records",
    permissions: new Map<number, readonly Operation[]>([
      [TOPIC, [...SEES, READ, CREATE, DELETE, ALTER, ALTER_CONFIGS]],
      [GROUP, [...SEES, READ, DELETE, ALTER_CONFIGS]],
      [TRANSACTIONAL_ID, [DESCRIBE]],
      [CLUSTER, SEES],
    ]),
    needs: [],
  },
  producer: {
    summary: "write to topics, create them, and register their schemas",
    permissions: new Map<number, readonly Operation[]>([
      [TOPIC, [WRITE, DESCRIBE, CREATE]],
      [TRANSACTIONAL_ID, [WRITE, DESCRIBE]],
    ]),
    needs: [TOPIC],
  },
  consumer: {
    summary: "read topics as a member of groups",
    permissions: new Map<number, readonly Operation[]>([
      [TOPIC, [READ, DESCRIBE]],
      [GROUP, [READ]],
    ]),
    needs: [TOPIC, GROUP],
  },
  viewer: {
    summary: "describe topics, groups and the cluster, read no records; also for monitoring",
    permissions: new Map<number, readonly Operation[]>([
      [TOPIC, SEES],
      [GROUP, SEES],
      [TRANSACTIONAL_ID, [DESCRIBE]],
      [CLUSTER, SEES],
    ]),
    needs: [],
  },
} as const satisfies Record<string, Role>;
export type RoleName = keyof typeof ROLES;

export const ROLE_NAMES = Object.keys(ROLES) as readonly RoleName[];

/**
 * Returns the ACLs that grant a role to a principal. `scope` limits the role to some resource patterns. A limited role has no permission on
 * the cluster resource. An empty `scope` means all resources, or all of the tenant's resources if the principal belongs to a `tenant`.
 */
export function expandRole(role: RoleName, principal: string, scope: readonly AclPattern[], tenant?: string): readonly Acl[] {
  const acls = expandScope(role, principal, scope);
  const all = role === "producer" && !acls.some(isImportsAcl) ? [...acls, makeImportsAcl(principal)] : acls;
  return tenant === undefined ? all : all.filter(({ resourceType }) => resourceType !== CLUSTER).map((acl) => narrowToTenant(acl, tenant));
}

/**
 * Returns the ACL that lets a producer register the schemas of imported Protobuf files in the schema registry. A producer gets one such
 * ACL, however many topics it may write to. A user who lacks it is still shown as having the producer role.
 */
function makeImportsAcl(principal: string): Acl {
  return { ...IMPORTS_PATTERN, principal, host: WILDCARD, operation: WRITE, permission: Permission.ALLOW };
}

const IMPORTS_PATTERN: AclPattern = { resourceType: TOPIC, patternType: PatternType.LITERAL, resourceName: PROTO_IMPORTS };
/**
 * Returns whether this is the pseudo topic `subject:*.proto`, with or without a tenant's prefix. WRITE on it allows registering the schemas
 * of imported Protobuf files.
 */
const isImportsPattern = (pattern: AclPattern): boolean =>
  [IMPORTS_PATTERN, narrowToTenant(IMPORTS_PATTERN, tryReadTenantName(pattern.resourceName) ?? "")]
    .map(keyOfPattern)
    .includes(keyOfPattern(pattern));
const isImportsAcl = (acl: Acl): boolean =>
  isImportsPattern(acl) && acl.host === WILDCARD && acl.operation === WRITE && acl.permission === Permission.ALLOW;
const isTopicProducer = ({ pattern, roles }: HeldRoles): boolean => pattern.resourceType === TOPIC && roles.includes("producer");

function expandScope(role: RoleName, principal: string, scope: readonly AclPattern[]): readonly Acl[] {
  const { permissions }: Role = ROLES[role];
  const everything = [...permissions.keys()].map((resourceType) => ({
    resourceType,
    patternType: PatternType.LITERAL,
    resourceName: resourceType === CLUSTER ? CLUSTER_NAME : WILDCARD,
  }));
  return (scope.length === 0 ? everything : scope).flatMap((pattern) =>
    (permissions.get(pattern.resourceType) ?? []).map((operation) => ({
      ...pattern,
      principal,
      host: WILDCARD,
      operation,
      permission: Permission.ALLOW,
    })),
  );
}

/**
 * Returns a resource type that must be named when the role is granted, but that `scope` does not name. Returns undefined if there is none.
 */
export function findMissingType(role: RoleName, scope: readonly AclPattern[]): number | undefined {
  return ROLES[role].needs.find((needed) => scope.every(({ resourceType }) => resourceType !== needed));
}

/**
 * Returns a resource type that `scope` names but that the role cannot be limited to, such as a group for the producer role. Returns
 * undefined if there is none.
 */
export function findForeignType(role: RoleName, scope: readonly AclPattern[]): number | undefined {
  const { permissions }: Role = ROLES[role];
  return scope.find(({ resourceType }) => role === "admin" || !permissions.has(resourceType))?.resourceType;
}

/** The roles that a user has on one resource pattern. */
export interface HeldRoles {
  readonly pattern: AclPattern;
  readonly principal: string;
  readonly roles: readonly RoleName[];
  /** True if the user has ACLs on this pattern that belong to no role, such as other operations, a DENY, or an ACL for a single host. */
  readonly hasOthers: boolean;
}

export function findRoles(acls: readonly Acl[]): readonly HeldRoles[] {
  return [...Map.groupBy(acls, ({ principal }) => principal).values()].flatMap((held) => {
    const found = explainUser(held);
    const produced = found.filter(isTopicProducer);
    const isPartOfRole = produced.length > 0 && !produced.some(({ pattern }) => isImportsPattern(pattern));
    return isPartOfRole ? explainUser(held.filter((acl) => !isImportsAcl(acl))) : found;
  });
}

/** Finds the roles that one user's ACLs amount to, for each resource pattern. `held` has all ACLs of that user. */
function explainUser(held: readonly Acl[]): readonly HeldRoles[] {
  const ofPatterns = [...Map.groupBy(held, keyOfPattern).values()];
  const isTelling = ([acl]: readonly Acl[]): boolean => acl?.resourceType === TOPIC || acl?.resourceType === GROUP;
  const telling = ofPatterns.filter(isTelling).map((each) => explain(each, ROLE_NAMES));
  // Several roles grant the same operations on resources other than topics and groups, so those ACLs are ambiguous. Match them only against
  // the roles that were found in the user's topic and group ACLs.
  const names = ROLE_NAMES.filter((name) => telling.some(({ roles }) => roles.includes(name)));
  return [...telling, ...ofPatterns.filter((each) => !isTelling(each)).map((each) => explain(each, names))];
}

/** Returns a row for each user and role. A null `role` stands for the user's ACLs that belong to no role. `weir acl list` shows those. */
export function summarizeRoles(acls: readonly Acl[]) {
  const rows = findRoles(acls).flatMap((each) => [...each.roles, ...(each.hasOthers ? [null] : [])].map((role) => ({ ...each, role })));
  const byRole = [...Map.groupBy(rows, ({ principal, role }) => JSON.stringify([principal, role])).entries()].sort();
  return byRole.map(([, same]) => {
    const [{ principal, role }] = same as [(typeof same)[number]];
    const namesOf = (type: number): string[] =>
      same
        .filter(({ pattern }) => pattern.resourceType === type)
        .map(({ pattern }) => `${pattern.resourceName}${pattern.patternType === PatternType.PREFIXED ? "*" : ""}`)
        .sort();
    return { principal, role, topics: namesOf(TOPIC), groups: namesOf(GROUP), transactionalIds: namesOf(TRANSACTIONAL_ID) };
  });
}

/** Finds which of the `candidates` roles the ACLs amount to. `held` has all ACLs of one user on one resource pattern. */
function explain(held: readonly Acl[], candidates: readonly RoleName[]): HeldRoles {
  const [{ principal, resourceType, patternType, resourceName }] = held as readonly [Acl];
  const plain = held.filter(({ host, permission }) => host === WILDCARD && permission === Permission.ALLOW);
  const operations = new Set(plain.map(({ operation }) => operation));
  const unexplained = new Set(operations);
  const roles = candidates.filter((name) => {
    const needed = listOperations(name, resourceType);
    const isHeld = needed.every((operation) => operations.has(operation)) && needed.some((operation) => unexplained.has(operation));
    if (isHeld) for (const operation of needed) unexplained.delete(operation);
    return isHeld;
  });
  const hasOthers = unexplained.size > 0 || plain.length < held.length;
  return { pattern: { resourceType, patternType, resourceName }, principal, roles, hasOthers };
}

/**
 * Returns the ACLs to delete when a role is revoked, except those that another role of the user needs. `held` has all ACLs of the user. If
 * `scope` is empty, the role is revoked on all resources.
 */
export function listRevocations(role: RoleName, scope: readonly AclPattern[], held: readonly Acl[], tenant?: string): readonly Acl[] {
  const narrowed = tenant === undefined ? [] : scope.map((pattern) => narrowToTenant(pattern, tenant));
  const wanted = new Set([...scope, ...narrowed].map(keyOfPattern));
  const isRevoked = ({ pattern, roles }: HeldRoles): boolean =>
    roles.includes(role) && (wanted.size === 0 || wanted.has(keyOfPattern(pattern)));
  const found = findRoles(held);
  const revoked = found.filter(isRevoked).flatMap(({ pattern, principal, roles }) => {
    const others = roles.filter((name) => name !== role).flatMap((name) => listOperations(name, pattern.resourceType));
    return expandScope(role, principal, [pattern]).filter(({ operation }) => !others.some((other) => other === operation));
  });
  const produced = found.filter(isTopicProducer);
  const isLastProducer = role === "producer" && produced.length > 0 && produced.every(isRevoked);
  return [...revoked.filter((acl) => !isImportsAcl(acl)), ...(isLastProducer ? held.filter(isImportsAcl) : [])];
}

const listOperations = (name: RoleName, resourceType: number): readonly number[] =>
  (ROLES[name] as Role).permissions.get(resourceType) ?? [];

const keyOfPattern = ({ resourceType, patternType, resourceName }: AclPattern): string => `${resourceType}:${patternType}:${resourceName}`;
