/**
 * The topics that tenants share with each other. A share is stored as an ACL: READ or DESCRIBE on topics of one tenant, the owner, for a
 * principal of another one, the reader. `User:pay.*` stands for all users of the tenant `pay`.
 *
 * Only these ACLs give a user access outside its tenant. An ACL on `*`, for `User:*` or with another operation does not.
 *
 * A share is only offered until the reader accepts it. A client can read an offered topic if it names it. But listings leave the topic out,
 * so a subscription to the pattern `.*` does not find it. Accepting changes only that, and never a permission.
 */

import { tryReadTenantName } from "../../config/topics/tenant-names.ts";
import { allows, type FormatSource } from "../../metadata/cluster-format.ts";
import type { ConfigSource, MapSource } from "../../metadata/maps/metadata-map.ts";
import { TENANTS, toTenantPrefix, tryReadMemberTenant } from "../../metadata/maps/tenants.ts";
import { type Acl, PatternType, Permission, WILDCARD } from "../acl.ts";
import { AclIndex } from "../acl-index.ts";
import { ACLS, OFFERED, readAcls } from "../acl-store.ts";
import { AclResource, getTenantName, Operation, type User, type Who } from "../authorizer.ts";
import { tryReadPrincipalTenant } from "./tenant-acls.ts";

export type SharingSource = MapSource & FormatSource;

export interface Sharing {
  readonly owner: string;
  readonly reader: string;
}

/** The topics that are shared with one tenant. */
interface Shared {
  /** The index of the ACLs that share topics with this tenant, including DENY entries. */
  readonly index: AclIndex;
  readonly grants: readonly Acl[];
  /** The same data for the accepted grants alone, or undefined if all grants are accepted. */
  readonly accepted?: Shared;
  readonly names: ReadonlySet<string>;
  readonly prefixes: readonly string[];
  readonly ownersByPrincipal: ReadonlyMap<string, ReadonlySet<string>>;
}

/** The cached indexes, by the ACLs' change token and then by the reading tenant. */
const INDEXED = new WeakMap<object, ReadonlyMap<string, Shared>>();

const toAllMembers = (tenant: string): string => `User:${toTenantPrefix(tenant)}${WILDCARD}`;
const isOpen = (source: ConfigSource, tenant: string | undefined): boolean => TENANTS.get(source, tenant ?? "")?.isClosed === false;

export const isSharedOperation = (operation: number): boolean => operation === Operation.READ || operation === Operation.DESCRIBE;

/** Returns the owning and the reading tenant if the ACL has the form of a topic share. It does not check that those tenants exist. */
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

function indexWithAccepted(source: SharingSource, acls: readonly Acl[]): Shared {
  const accepted = acls.filter((acl) => ACLS.get(source, acl) !== OFFERED);
  return { ...indexShared(acls), ...(accepted.length < acls.length && { accepted: indexShared(accepted) }) };
}

/** Which topic shares to consider: all of them, or only those that the reading tenant has accepted. */
export type Grants = "all" | "accepted";

function findShared(source: SharingSource, reader: string | undefined, grants: Grants = "all"): Shared | undefined {
  if (reader === undefined || !allows(source, "sharedTopics") || !isOpen(source, reader)) return undefined;
  const byReader = INDEXED.getOrInsertComputed(ACLS.getToken(source), () => {
    const counted = readAcls(source).filter(({ permission, operation }) => permission === Permission.DENY || isSharedOperation(operation));
    const grouped = Map.groupBy(counted, (acl) => tryReadSharing(acl)?.reader ?? "");
    grouped.delete("");
    return new Map(Array.from(grouped, ([tenant, acls]) => [tenant, indexWithAccepted(source, acls)]));
  });
  const shared = byReader.get(reader);
  return grants === "accepted" ? (shared?.accepted ?? shared) : shared;
}

/** Returns whether a member may use a topic outside its tenant. The caller must check any DENY that is not between two tenants. */
export function mayUseShared(source: SharingSource, who: Who, operation: Operation, topic: string, grants: Grants = "all"): boolean {
  const reader = getTenantName(who);
  const shared = isSharedOperation(operation) ? findShared(source, reader, grants) : undefined;
  if (shared === undefined || !isOpen(source, tryReadTenantName(topic))) return false;
  const asker = { principal: who.principal, host: who.host, groups: [toAllMembers(reader), ...(who.groups ?? [])] };
  return shared.index.judge(asker, operation, AclResource.TOPIC, topic) === "allowed";
}

/**
 * Returns whether the ACL's principal already has an accepted READ share from the same owning tenant. Its pattern subscriptions may then be
 * expecting further topics of that owner.
 */
export function isFromAcceptedOwner(source: SharingSource, acl: Acl): boolean {
  const { owner, reader } = tryReadSharing(acl) ?? {};
  const isAlike = ({ principal, operation, resourceName }: Acl): boolean =>
    principal === acl.principal && operation === Operation.READ && tryReadTenantName(resourceName) === owner;
  return findShared(source, reader, "accepted")?.grants.some(isAlike) === true;
}

/** Whether an ACL shares the topic with some principal of `reader`. */
export function isSharedWith(source: SharingSource, reader: string | undefined, topic: string, grants: Grants = "all"): boolean {
  const shared = findShared(source, reader, grants);
  if (shared === undefined || !isOpen(source, tryReadTenantName(topic))) return false;
  return shared.names.has(topic) || shared.prefixes.some((prefix) => topic.startsWith(prefix));
}

/** As `isSharedWith`, but DESCRIBE is not enough. */
export function isSharedForReading(source: SharingSource, reader: string | undefined, topic: string): boolean {
  const allowsReading = ({ operation, patternType, resourceName }: Acl): boolean =>
    operation === Operation.READ && (patternType === PatternType.PREFIXED ? topic.startsWith(resourceName) : topic === resourceName);
  return isSharedWith(source, reader, topic) && findShared(source, reader)!.grants.some(allowsReading);
}

/** The topics that exist, and for which `isSharedWith` is true. They are in order of name. */
export function listSharedTopics(
  source: SharingSource & { topics(): Iterable<{ readonly name: string }>; getTopic(name: string): object | undefined },
  reader: string | undefined,
  grants: Grants,
): string[] {
  const shared = findShared(source, reader, grants);
  if (shared === undefined) return [];
  const names = shared.prefixes.length === 0 ? [...shared.names] : Array.from(source.topics(), ({ name }) => name);
  return names.filter((name) => isSharedWith(source, reader, name, grants) && source.getTopic(name) !== undefined).sort();
}

/** The tenants that share something with this member, in order of name. */
export function listOwners(source: SharingSource, who: User & Pick<Who, "groups">, grants: Grants = "all"): string[] {
  const reader = getTenantName(who);
  const shared = findShared(source, reader, grants);
  if (shared === undefined) return [];
  const owners = [who.principal, toAllMembers(reader), ...(who.groups ?? [])].flatMap((each) => [
    ...(shared.ownersByPrincipal.get(each) ?? []),
  ]);
  return [...new Set(owners)].filter((owner) => isOpen(source, owner)).sort();
}
