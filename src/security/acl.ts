/** The types for ACLs and for filters that select ACLs. They correspond to Kafka's AclBinding and AclBindingFilter. */
import { AclResource, Operation } from "./authorizer.ts";

/** PatternType, as on the wire. ANY and MATCH are for filters only. */
export const PatternType = { ANY: 1, MATCH: 2, LITERAL: 3, PREFIXED: 4 } as const;
/** AclPermissionType, as on the wire. ANY is for filters only. */
export const Permission = { ANY: 1, DENY: 2, ALLOW: 3 } as const;

/** The resource name, host or user name that matches all. */
export const WILDCARD = "*";
export const EVERY_USER = "User:*";

/**
 * A pseudo topic name for ACLs. WRITE on it allows registering the schema subjects that Protobuf serializers create for imported `.proto`
 * files (`registry/registry-permissions.ts`).
 */
export const PROTO_IMPORTS = "subject:*.proto";

export interface AclPattern {
  readonly resourceType: number;
  readonly patternType: number;
  readonly resourceName: string;
}

export interface Acl extends AclPattern {
  readonly principal: string;
  readonly host: string;
  readonly operation: number;
  readonly permission: number;
}

/** A filter for ACLs. A null field matches any value. */
export interface AclFilter {
  readonly resourceType: number;
  readonly patternType: number;
  readonly resourceName: string | null;
  readonly principal: string | null;
  readonly host: string | null;
  readonly operation: number;
  readonly permission: number;
}

export function matchesAcl(filter: AclFilter, acl: Acl): boolean {
  return (
    (filter.resourceType === AclResource.ANY || filter.resourceType === acl.resourceType) &&
    (filter.operation === Operation.ANY || filter.operation === acl.operation) &&
    (filter.permission === Permission.ANY || filter.permission === acl.permission) &&
    (filter.principal === null || filter.principal === acl.principal) &&
    (filter.host === null || filter.host === acl.host) &&
    matchesPattern(filter, acl)
  );
}

/**
 * Returns whether an ACL's resource pattern matches the filter. A filter of type MATCH finds all patterns that apply to the resource with
 * the filter's name: the literal one, the wildcard, and matching prefixes.
 */
function matchesPattern({ patternType, resourceName: name }: AclFilter, acl: Acl): boolean {
  if (patternType !== PatternType.ANY && patternType !== PatternType.MATCH && patternType !== acl.patternType) return false;
  if (name === null) return true;
  if (patternType !== PatternType.MATCH) return name === acl.resourceName;
  if (acl.patternType === PatternType.PREFIXED) return name.startsWith(acl.resourceName);
  return name === acl.resourceName || acl.resourceName === WILDCARD;
}
