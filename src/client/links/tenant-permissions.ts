/**
 * Converts the ACLs of a link's source cluster into ACLs inside a tenant. The link stores the converted ACLs, and `weir link verify` uses
 * them as the expected ones.
 */
import { type Acl, EVERY_USER, PatternType, Permission, WILDCARD } from "../../security/acl.ts";
import { AclResource, Operation } from "../../security/authorizer.ts";
import { narrowToTenant, tryReadAclTenant } from "../../security/tenants/tenant-acls.ts";

export interface MovedAcls {
  /** The converted ACLs. All of them are inside the tenant. */
  readonly acls: readonly Acl[];
  /** The source's ACLs that could not be converted, or only in part, because a member of a tenant cannot have such a permission. */
  readonly leftOut: readonly Acl[];
}

const isOnCluster = ({ resourceType }: Acl): boolean => resourceType === AclResource.CLUSTER;
const coversCreation = ({ operation }: Acl): boolean => operation === Operation.CREATE || operation === Operation.ALL;

/** Matches IDEMPOTENT_WRITE on the cluster. Dropping such an ACL changes nothing, because WRITE on a topic includes that permission. */
export const isIdempotentWrite = (acl: Acl): boolean => isOnCluster(acl) && acl.operation === Operation.IDEMPOTENT_WRITE;

/**
 * Converts the ACLs of a link's source cluster to ACLs inside a tenant, by adding the tenant's prefix to principals and resource names.
 * There are three special cases:
 * - The resource name `*` becomes the tenant's prefix.
 * - CREATE on the cluster becomes CREATE on topics with that prefix.
 * - `User:*` would include users outside the tenant, so it is replaced by each principal that the source's ACLs name.
 */
export function moveAclsIntoTenant(source: readonly Acl[], tenant: string): MovedAcls {
  const prefix = `${tenant}.`;
  const toMember = (principal: string): string => principal.replace(":", `:${prefix}`);
  const named = [...new Set(source.map(({ principal }) => principal))].filter((principal) => principal !== EVERY_USER);
  const listPrincipals = ({ principal }: Acl): readonly string[] => (principal === EVERY_USER ? named : [principal]);
  const creations = source.filter((acl) => isOnCluster(acl) && coversCreation(acl));
  const mayNotCreate = new Set(creations.filter(({ permission }) => permission === Permission.DENY).flatMap(listPrincipals));

  const tryMove = (acl: Acl, principal: string): Acl | undefined => {
    const moved = { ...acl, principal: toMember(principal) };
    if (isOnCluster(acl)) {
      const pattern = { resourceType: AclResource.TOPIC, patternType: PatternType.PREFIXED, resourceName: prefix };
      return coversCreation(acl) && !mayNotCreate.has(principal) ? { ...moved, ...pattern, operation: Operation.CREATE } : undefined;
    }
    if (acl.resourceName === WILDCARD && acl.patternType === PatternType.LITERAL) return narrowToTenant(moved, tenant);
    return { ...moved, resourceName: acl.resourceType === AclResource.USER ? toMember(acl.resourceName) : prefix + acl.resourceName };
  };

  const [acls, leftOut] = [new Map<string, Acl>(), [] as Acl[]];
  for (const acl of source) {
    const moved = listPrincipals(acl).flatMap((principal) => tryMove(acl, principal) ?? []);
    const inside = moved.filter((each) => tryReadAclTenant(each) === tenant);
    for (const each of inside) acls.set(JSON.stringify(each), each);
    const isWhole = inside.length > 0 && (!isOnCluster(acl) || acl.operation === Operation.CREATE);
    if (!isWhole && !isIdempotentWrite(acl)) leftOut.push(acl);
  }
  return { acls: [...acls.values()], leftOut };
}
