/**
 * Decides which topics are shared with a tenant. A share is stored as an ACL that allows READ or DESCRIBE on topics of one owner to a
 * principal of another tenant, the reader. `User:pay.*` stands for all users of the tenant `pay`. The owner is a tenant, or OUTSIDE for the
 * topics that belong to none. OUTSIDE has no administrators, so only operators share those.
 *
 * Only such ACLs give a user access outside its tenant. An ACL on `*`, for `User:*` or with another operation does not. Neither does one
 * on a prefix that covers the reader's own tenant, such as `pa` for `pay`. A prefix shares only the topics of its own owner. For example,
 * `sh` shares `shipments`, but nothing of the tenant `shop`.
 *
 * A new share is only an offer until the reader accepts it. A client can read an offered topic if it asks for it by name. But listings
 * leave that topic out, so a subscription to the pattern `.*` does not find it. Accepting the share only makes the topic appear in
 * listings, and changes no permission.
 */

import { tryReadMemberTenant, tryReadTenantName } from "../../config/topics/tenant-names.ts";
import { SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import { allows } from "../../metadata/cluster-format.ts";
import type { ConfigSource, MapSource } from "../../metadata/maps/metadata-map.ts";
import { findTenantOfName, TENANTS, toTenantPrefix } from "../../metadata/maps/tenants.ts";
import { type Acl, PatternType, Permission, WILDCARD } from "../acl.ts";
import { AclIndex } from "../acl-index.ts";
import { ACLS, OFFERED, readAcls } from "../acl-store.ts";
import { AclResource, getTenantName, Operation, type User, type Who } from "../authorizer.ts";
import { tryReadPrincipalTenant } from "./tenant-acls.ts";

/** The owner of the topics that belong to no tenant. No tenant can have this name. */
export const OUTSIDE = "";

export type ShareSource = MapSource & { readonly formatLevel: number };

export interface Sharing {
  readonly owner: string;
  readonly reader: string;
}

/** The topics that one owner shares with one tenant. */
interface Shared {
  /** The index of the ACLs that share these topics, including DENY entries. */
  readonly index: AclIndex;
  readonly grants: readonly Acl[];
  /**
   * Like this object, but only for the shared topics that the reading tenant has accepted. It is undefined if the tenant has accepted all
   * of them.
   */
  readonly accepted?: Shared;
  readonly names: ReadonlySet<string>;
  readonly prefixes: readonly string[];
  readonly principals: ReadonlySet<string>;
}

type SharedByOwner = ReadonlyMap<string, Shared>;

/**
 * Caches the shared topics of each reading tenant. The two keys identify the current versions of the ACLs and of the tenants. The tenants
 * matter because a new one becomes the owner of the topics that it adopts.
 */
const INDEXED = new WeakMap<object, WeakMap<object, ReadonlyMap<string, SharedByOwner>>>();

const toAllMembers = (tenant: string): string => `User:${toTenantPrefix(tenant)}${WILDCARD}`;
const findOwner = (source: ConfigSource, name: string): string => findTenantOfName(source, name)?.name ?? OUTSIDE;
const isOpen = (source: ShareSource, party: string): boolean =>
  party === OUTSIDE ? allows(source, "outsideShares") : TENANTS.get(source, party)?.isClosed === false;

/**
 * Returns whether a topic must never be shared, because it can hold the data of any tenant. Such topics are the internal ones, the forks
 * that a link's resync leaves, and the schema registry's.
 */
export const isUnshareable = (topic: string): boolean => topic.startsWith("__") || topic === SCHEMAS_TOPIC;

export const isSharedOperation = (operation: number): boolean => operation === Operation.READ || operation === Operation.DESCRIBE;

/**
 * If the ACL gives a tenant access to topics outside it, returns their owner and that tenant. It goes only by the names, and does not check
 * that those tenants exist.
 */
export function tryReadSharing({ resourceType, resourceName, patternType, principal }: Acl): Sharing | undefined {
  const member = tryReadMemberTenant(principal);
  const reader = member !== undefined && principal === toAllMembers(member) ? member : tryReadPrincipalTenant(principal);
  if (reader === undefined || resourceType !== AclResource.TOPIC) return undefined;
  const owner = tryReadTenantName(resourceName) ?? OUTSIDE;
  const isWider = patternType === PatternType.PREFIXED ? reader.startsWith(resourceName) : resourceName === WILDCARD;
  return isWider || owner === reader ? undefined : { owner, reader };
}

/** Returns undefined unless the ACL is a share with an existing tenant. The owner of `acme.orders` is OUTSIDE if `acme` is no tenant. */
export function findSharing(source: ConfigSource, acl: Acl): Sharing | undefined {
  const reader = tryReadSharing(acl)?.reader;
  return reader !== undefined && TENANTS.get(source, reader) ? { owner: findOwner(source, acl.resourceName), reader } : undefined;
}

function indexShared(acls: readonly Acl[]): Shared {
  const grants = acls.filter(({ permission }) => permission === Permission.ALLOW);
  const listNames = (type: number) => new Set(grants.filter((acl) => acl.patternType === type).map((acl) => acl.resourceName));
  const [names, prefixes] = [listNames(PatternType.LITERAL), [...listNames(PatternType.PREFIXED)]];
  return { index: new AclIndex(acls), grants, names, prefixes, principals: new Set(grants.map(({ principal }) => principal)) };
}

function indexWithAccepted(source: MapSource, acls: readonly Acl[]): Shared {
  const accepted = acls.filter((acl) => ACLS.get(source, acl) !== OFFERED);
  return { ...indexShared(acls), ...(accepted.length < acls.length && { accepted: indexShared(accepted) }) };
}

function indexReaders(source: MapSource): ReadonlyMap<string, SharedByOwner> {
  const grouped = new Map<string, Map<string, Acl[]>>();
  for (const acl of readAcls(source)) {
    const sharing = acl.permission === Permission.DENY || isSharedOperation(acl.operation) ? findSharing(source, acl) : undefined;
    if (sharing !== undefined) grouped.getOrInsert(sharing.reader, new Map()).getOrInsert(sharing.owner, []).push(acl);
  }
  const indexOwners = (byOwner: Map<string, Acl[]>) =>
    new Map(Array.from(byOwner, ([owner, acls]) => [owner, indexWithAccepted(source, acls)]));
  return new Map(Array.from(grouped, ([reader, byOwner]) => [reader, indexOwners(byOwner)]));
}

/** Which of the shared topics to consider: all of them, or only those that the reading tenant has accepted. */
export type Grants = "all" | "accepted";

function findOwners(source: ShareSource, reader: string | undefined): SharedByOwner | undefined {
  if (!reader || !isOpen(source, reader)) return undefined;
  const byTenants = INDEXED.getOrInsertComputed(ACLS.getToken(source), () => new WeakMap());
  return byTenants.getOrInsertComputed(TENANTS.getToken(source), () => indexReaders(source)).get(reader);
}

function findFromOwner(source: ShareSource, reader: string | undefined, owner: string, grants: Grants): Shared | undefined {
  const shared = isOpen(source, owner) ? findOwners(source, reader)?.get(owner) : undefined;
  return grants === "accepted" ? (shared?.accepted ?? shared) : shared;
}

/** Returns the shares that can apply to `topic`, which are those of its owner. */
function findShared(source: ShareSource, reader: string | undefined, topic: string, grants: Grants): Shared | undefined {
  return isUnshareable(topic) ? undefined : findFromOwner(source, reader, findOwner(source, topic), grants);
}

function listFromOwners(source: ShareSource, reader: string | undefined, grants: Grants): { owner: string; shared: Shared }[] {
  return [...(findOwners(source, reader)?.keys() ?? [])].flatMap((owner) => {
    const shared = findFromOwner(source, reader, owner, grants);
    return shared === undefined ? [] : { owner, shared };
  });
}

/**
 * Returns whether this topic is shared with the user, for this operation. Only the ACLs of shares are considered. The caller must still
 * check other DENY ACLs, such as an operator's for `User:*`.
 */
export function mayUseShared(source: ShareSource, who: Who, operation: Operation, topic: string, grants: Grants = "all"): boolean {
  const reader = getTenantName(who);
  const shared = isSharedOperation(operation) ? findShared(source, reader, topic, grants) : undefined;
  if (shared === undefined) return false;
  const asker = { principal: who.principal, host: who.host, groups: [toAllMembers(reader), ...(who.groups ?? [])] };
  return shared.index.judge(asker, operation, AclResource.TOPIC, topic) === "allowed";
}

/**
 * `acl` shares a topic with a principal of another tenant. Returns whether that principal has already accepted READ access to any topic
 * from the same owning tenant. If so, its regex subscriptions may be expecting further topics of that tenant.
 */
export function isFromAcceptedOwner(source: ShareSource, acl: Acl): boolean {
  const isAlike = ({ principal, operation }: Acl): boolean => principal === acl.principal && operation === Operation.READ;
  return findShared(source, tryReadSharing(acl)?.reader, acl.resourceName, "accepted")?.grants.some(isAlike) === true;
}

/** Returns whether the topic is shared with at least one user or user group of the tenant `reader`. */
export function isSharedWith(source: ShareSource, reader: string | undefined, topic: string, grants: Grants = "all"): boolean {
  const shared = findShared(source, reader, topic, grants);
  return shared !== undefined && (shared.names.has(topic) || shared.prefixes.some((prefix) => topic.startsWith(prefix)));
}

/** Like `isSharedWith`, but a grant of DESCRIBE alone does not count. */
export function isSharedForReading(source: ShareSource, reader: string | undefined, topic: string): boolean {
  const allowsReading = ({ operation, patternType, resourceName }: Acl): boolean =>
    operation === Operation.READ && (patternType === PatternType.PREFIXED ? topic.startsWith(resourceName) : topic === resourceName);
  return findShared(source, reader, topic, "all")?.grants.some(allowsReading) === true;
}

/** Lists the existing topics that are shared with the tenant `reader`, sorted by name. */
export function listSharedTopics(
  source: ShareSource & { topics(): Iterable<{ readonly name: string }>; getTopic(name: string): object | undefined },
  reader: string | undefined,
  grants: Grants,
): string[] {
  const all = listFromOwners(source, reader, grants).map(({ shared }) => shared);
  const hasPrefixes = all.some(({ prefixes }) => prefixes.length > 0);
  const names = hasPrefixes ? Array.from(source.topics(), ({ name }) => name) : all.flatMap((shared) => [...shared.names]);
  return names.filter((name) => isSharedWith(source, reader, name, grants) && source.getTopic(name) !== undefined).sort();
}

/** Lists the owners that share topics with this user, sorted by name. OUTSIDE may be one of them. */
export function listOwners(source: ShareSource, who: User & Pick<Who, "groups">, grants: Grants = "all"): string[] {
  const reader = getTenantName(who);
  const principals = [who.principal, toAllMembers(reader), ...(who.groups ?? [])];
  return listFromOwners(source, reader, grants)
    .flatMap(({ owner, shared }) => (principals.some((each) => shared.principals.has(each)) ? owner : []))
    .sort();
}
