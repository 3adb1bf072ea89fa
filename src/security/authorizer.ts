/** The authorizer interface: may a client do an operation on a resource? `api/permissions.ts` lists the checks of each API. */

import { tryReadMemberTenant, tryReadTenantName } from "../config/topics/tenant-names.ts";

/** AclOperation, as on the wire. */
export const Operation = {
  ANY: 1,
  ALL: 2,
  READ: 3,
  WRITE: 4,
  CREATE: 5,
  DELETE: 6,
  ALTER: 7,
  DESCRIBE: 8,
  CLUSTER_ACTION: 9,
  DESCRIBE_CONFIGS: 10,
  ALTER_CONFIGS: 11,
  IDEMPOTENT_WRITE: 12,
  CREATE_TOKENS: 13,
  DESCRIBE_TOKENS: 14,
  TWO_PHASE_COMMIT: 15,
} as const;
export type Operation = (typeof Operation)[keyof typeof Operation];

/**
 * Kafka's ResourceType for ACLs, with the numbers of the wire protocol. Configs have another ResourceType with other numbers
 * (`protocol/config-resource.ts`).
 */
export const AclResource = { ANY: 1, TOPIC: 2, GROUP: 3, CLUSTER: 4, TRANSACTIONAL_ID: 5, DELEGATION_TOKEN: 6, USER: 7 } as const;
export type AclResource = (typeof AclResource)[keyof typeof AclResource];

/** Returns the name of a value, such as "READ" for 3, or the number itself if it has no name. */
export function nameOf(table: Readonly<Record<string, number>>, value: number): string {
  return Object.keys(table).find((name) => table[name] === value) ?? String(value);
}

/** The one resource of type CLUSTER. */
export const CLUSTER_NAME = "kafka-cluster";

export interface User {
  /** The principal, such as "User:alice". It is "User:ANONYMOUS" if the client has not authenticated. */
  readonly principal: string;
  /**
   * The tenant that the principal's name implies, such as `shop` for `User:shop.alice`. `resolveUser` computes it in advance for
   * connections. Other objects may lack it, so read it only with `getTenantName`.
   */
  readonly tenantName?: string;
}

/**
 * Derives the tenant name from a principal. A connection calls this once its principal is known. Re-authentication cannot change the
 * principal.
 */
export function resolveUser(principal: string): Required<User> {
  return { principal, tenantName: getTenantName({ principal }) };
}

/** Returns `shop` for `User:shop.alice`, even if no such tenant exists. Returns "" if the user cannot be a member of any tenant. */
export function getTenantName({ principal, tenantName }: User): string {
  return tenantName ?? tryReadMemberTenant(principal) ?? "";
}

export interface Who extends User {
  /** IP address, without a port. */
  readonly host: string;
  /**
   * The user's groups from its OAuth token, as principals such as "Group:kafka-admins". It is undefined if the user has none. It includes
   * `UNKNOWN_GROUPS` if some could not be read.
   */
  readonly groups?: readonly string[] | undefined;
  /** Receives each denial that rejects a request, for `weir cluster clients`. */
  readonly activity?: { noteDenial(denial: Denial): void } | undefined;
}

export interface Denial {
  readonly operation: Operation;
  readonly type: AclResource;
  /** The resource's name, or undefined for any resource of the type. */
  readonly name: string | undefined;
  /** Whether the resource is outside the user's tenant, so that no ACL can allow the operation. */
  readonly isOutsideTenant: boolean;
}

/** "silent" means that no ACL matches this principal, host and operation. */
export type StatedVerdict = "allowed" | "denied" | "silent";

/** What authorization knows about a tenant. `metadata/maps/tenants.ts` has the whole entry. */
export interface TenantView {
  readonly name: string;
  readonly admins: readonly string[];
  readonly isClosed: boolean;
  /** The name patterns of the user groups that belong to the tenant. */
  readonly groups?: readonly string[];
}

export interface Authorizer {
  /** If this is false, there are no ACLs, everybody may do everything, and the ACL APIs return SECURITY_DISABLED. */
  readonly isEnabled: boolean;
  /**
   * With `isQuiet`, a denial is not logged, because the result only filters what is shown and rejects no request. `request` names the API
   * for the log, such as "Fetch".
   */
  isAllowed(who: Who, operation: Operation, type: AclResource, name: string, isQuiet?: boolean, request?: string): boolean;
  /** Returns whether `who` may do the operation on at least one resource of the type. That resource need not exist. */
  isAllowedOnAny(who: Who, operation: Operation, type: AclResource, isQuiet?: boolean): boolean;
  /**
   * Returns what the ACLs alone say about the operation, ignoring super users and the default for resources without ACLs. It logs nothing.
   * With `isLiteral`, an ALLOW counts only if its resource name is exactly `name`.
   */
  findStated(who: Who, operation: Operation, type: AclResource, name: string, isLiteral?: boolean): StatedVerdict;
  /**
   * Returns the tenant that the user belongs to, even if that tenant has been closed. A tenant's user has no permission on the cluster
   * resource. Outside its tenant, it can only read topics that are shared with it.
   */
  findTenant(who: User): TenantView | undefined;
  /** Returns the tenants of which `who` is an administrator. In those it may do everything, including managing users and ACLs. */
  listAdministered(who: Who): readonly TenantView[];
  /** Returns whether another tenant shares the topic with `who`, and the tenant of `who` has accepted that share. */
  isShareAccepted(who: Who, topic: string): boolean;
  /** Returns whether another tenant shares the topic with `who` in such a way that the subscription pattern may match it. */
  mayMatchShare(who: Who, pattern: string, topic: string): boolean;
}

/** The authorizer of a cluster without `authorizer.class.name`. */
export const ALLOW_ALL: Authorizer = {
  isEnabled: false,
  isAllowed: () => true,
  isAllowedOnAny: () => true,
  findStated: () => "silent",
  findTenant: () => undefined,
  listAdministered: () => [],
  isShareAccepted: () => false,
  mayMatchShare: () => false,
};

/** Returns whether `who` is a member of a tenant, even a closed one. */
export function isMember(authorizer: Pick<Authorizer, "findTenant">, who: User): boolean {
  return authorizer.findTenant(who) !== undefined;
}

/**
 * Returns whether `who` belongs to a tenant and the topic is not in that tenant. The user may read such a topic if it is shared, but may
 * not fork it or use its table.
 */
export function isOutsideTenant(authorizer: Authorizer, who: Who, topic: string): boolean {
  const tenant = authorizer.findTenant(who);
  return tenant !== undefined && tenant.name !== tryReadTenantName(topic);
}
