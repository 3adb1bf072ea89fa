/**
 * Decides which topics tenants share with each other. A share is stored as an ACL that allows READ or DESCRIBE on topics of one tenant, the
 * owner, to a principal of another tenant, the reader. `User:pay.*` stands for all users of the tenant `pay`.
 *
 * Only such ACLs give a user access outside its tenant. An ACL on `*`, for `User:*` or with another operation does not.
 *
 * A new share is only an offer until the reader accepts it. A client can read an offered topic if it asks for it by name. But listings
 * leave that topic out, so a subscription to the pattern `.*` does not find it. Accepting the share only makes the topic appear in
 * listings, and changes no permission.
 */

import { tryReadMemberTenant, tryReadTenantName } from "../../config/topics/tenant-names.ts";
import type { ConfigSource, MapSource } from "../../metadata/maps/metadata-map.ts";
import { TENANTS, toTenantPrefix } from "../../metadata/maps/tenants.ts";
import { type Acl, PatternType, Permission, WILDCARD } from "../acl.ts";
import { AclIndex } from "../acl-index.ts";
import { ACLS, OFFERED, readAcls } from "../acl-store.ts";
import { AclResource, getTenantName, Operation, type User, type Who } from "../authorizer.ts";
import { tryReadPrincipalTenant } from "./tenant-acls.ts";

export interface Sharing {
  readonly owner: string;
  readonly reader: string;
}

/** The topics that are shared with one tenant. */
interface Shared {
  /** The index of the ACLs that share topics with this tenant, including DENY entries. */
  readonly index: AclIndex;
  readonly grants: readonly Acl[];
  /**
   * Like this object, but only for the shared topics that the reading tenant has accepted. It is undefined if the tenant has accepted all
   * of them.
   */
  readonly accepted?: Shared;
  readonly names: ReadonlySet<string>;
  readonly prefixes: readonly string[];
  readonly ownersByPrincipal: ReadonlyMap<string, ReadonlySet<string>>;
}

/**
 * Caches the shared topics of each reading tenant. The key is an object that identifies the current version of the ACLs, so the cache is
 * rebuilt when they change.
 */
const INDEXED = new WeakMap<object, ReadonlyMap<string, Shared>>();

const toAllMembers = (tenant: string): string => `User:${toTenantPrefix(tenant)}${WILDCARD}`;
const isOpen = (source: ConfigSource, tenant: string | undefined): boolean => TENANTS.get(source, tenant ?? "")?.isClosed === false;

export const isSharedOperation = (operation: number): boolean => operation === Operation.READ || operation === Operation.DESCRIBE;

/**
 * If the ACL gives one tenant access to another tenant's topics, returns the tenant that owns them and the one that reads them. It does not
 * check that those tenants exist.
 */
export function tryReadSharing({ resourceType, resourceName, principal }: Acl): Sharing | undefined {
  const member = tryReadMemberTenant(principal);
  const reader = member !== undefined && principal === toAllMembers(member) ? member : tryReadPrincipalTenant(principal);
  const owner = resourceType === AclResource.TOPIC ? tryReadTenantName(resourceName) : undefined;
  return owner === undefined || reader === undefined || owner === reader ? undefined : { owner, reader };
}

/** Returns undefined if the ACL is not between two existing tenants. */
export function findSharing(source: ConfigSource, acl: Acl): Sharing | undefined {
  const sharing = tryReadSharing(acl);
  return sharing && TENANTS.get(source, sharing.owner) && TENANTS.get(source, sharing.reader) && sharing;
}

function indexShared(acls: readonly Acl[]): Shared {
  const grants = acls.filter(({ permission }) => permission === Permission.ALLOW);
  const listNames = (type: number) => new Set(grants.filter((acl) => acl.patternType === type).map((acl) => acl.resourceName));
  const ownersByPrincipal = new Map<string, Set<string>>();
  for (const { principal, resourceName } of grants)
    ownersByPrincipal.getOrInsert(principal, new Set()).add(tryReadTenantName(resourceName)!);
  const [names, prefixes] = [listNames(PatternType.LITERAL), [...listNames(PatternType.PREFIXED)]];
  return { index: new AclIndex(acls), grants, names, prefixes, ownersByPrincipal };
}

function indexWithAccepted(source: MapSource, acls: readonly Acl[]): Shared {
  const accepted = acls.filter((acl) => ACLS.get(source, acl) !== OFFERED);
  return { ...indexShared(acls), ...(accepted.length < acls.length && { accepted: indexShared(accepted) }) };
}

/** Which of the topics that other tenants share to consider: all of them, or only those that the reading tenant has accepted. */
export type Grants = "all" | "accepted";

function findShared(source: MapSource, reader: string | undefined, grants: Grants = "all"): Shared | undefined {
  if (reader === undefined || !isOpen(source, reader)) return undefined;
  const byReader = INDEXED.getOrInsertComputed(ACLS.getToken(source), () => {
    const counted = readAcls(source).filter(({ permission, operation }) => permission === Permission.DENY || isSharedOperation(operation));
    const grouped = Map.groupBy(counted, (acl) => tryReadSharing(acl)?.reader ?? "");
    grouped.delete("");
    return new Map(Array.from(grouped, ([tenant, acls]) => [tenant, indexWithAccepted(source, acls)]));
  });
  const shared = byReader.get(reader);
  return grants === "accepted" ? (shared?.accepted ?? shared) : shared;
}

/**
 * Returns whether another tenant has shared this topic with the user, for this operation. Only ACLs between two tenants are considered. The
 * caller must still check other DENY ACLs, such as an operator's for `User:*`.
 */
export function mayUseShared(source: MapSource, who: Who, operation: Operation, topic: string, grants: Grants = "all"): boolean {
  const reader = getTenantName(who);
  const shared = isSharedOperation(operation) ? findShared(source, reader, grants) : undefined;
  if (shared === undefined || !isOpen(source, tryReadTenantName(topic))) return false;
  const asker = { principal: who.principal, host: who.host, groups: [toAllMembers(reader), ...(who.groups ?? [])] };
  return shared.index.judge(asker, operation, AclResource.TOPIC, topic) === "allowed";
}

/**
 * `acl` shares a topic with a principal of another tenant. Returns whether that principal has already accepted READ access to any topic
 * from the same owning tenant. If so, its regex subscriptions may be expecting further topics of that tenant.
 */
export function isFromAcceptedOwner(source: MapSource, acl: Acl): boolean {
  const { owner, reader } = tryReadSharing(acl) ?? {};
  const isAlike = ({ principal, operation, resourceName }: Acl): boolean =>
    principal === acl.principal && operation === Operation.READ && tryReadTenantName(resourceName) === owner;
  return findShared(source, reader, "accepted")?.grants.some(isAlike) === true;
}

/** Returns whether the topic's tenant shares it with at least one user or user group of the tenant `reader`. */
export function isSharedWith(source: MapSource, reader: string | undefined, topic: string, grants: Grants = "all"): boolean {
  const shared = findShared(source, reader, grants);
  if (shared === undefined || !isOpen(source, tryReadTenantName(topic))) return false;
  return shared.names.has(topic) || shared.prefixes.some((prefix) => topic.startsWith(prefix));
}

/**
 * Returns whether the topic's tenant has granted READ on it to at least one user or user group of the tenant `reader`. A grant of DESCRIBE
 * alone does not count.
 */
export function isSharedForReading(source: MapSource, reader: string | undefined, topic: string): boolean {
  const allowsReading = ({ operation, patternType, resourceName }: Acl): boolean =>
    operation === Operation.READ && (patternType === PatternType.PREFIXED ? topic.startsWith(resourceName) : topic === resourceName);
  return isSharedWith(source, reader, topic) && findShared(source, reader)!.grants.some(allowsReading);
}

/** Lists the existing topics that other tenants share with the tenant `reader`, sorted by name. */
export function listSharedTopics(
  source: MapSource & { topics(): Iterable<{ readonly name: string }>; getTopic(name: string): object | undefined },
  reader: string | undefined,
  grants: Grants,
): string[] {
  const shared = findShared(source, reader, grants);
  if (shared === undefined) return [];
  const names = shared.prefixes.length === 0 ? [...shared.names] : Array.from(source.topics(), ({ name }) => name);
  return names.filter((name) => isSharedWith(source, reader, name, grants) && source.getTopic(name) !== undefined).sort();
}

/** Lists the other tenants that share topics with this user, sorted by name. */
export function listOwners(source: MapSource, who: User & Pick<Who, "groups">, grants: Grants = "all"): string[] {
  const reader = getTenantName(who);
  const shared = findShared(source, reader, grants);
  if (shared === undefined) return [];
  const owners = [who.principal, toAllMembers(reader), ...(who.groups ?? [])].flatMap((each) => [
    ...(shared.ownersByPrincipal.get(each) ?? []),
  ]);
  return [...new Set(owners)].filter((owner) => isOpen(source, owner)).sort();
}
