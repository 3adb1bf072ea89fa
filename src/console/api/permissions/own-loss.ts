/**
 * Finds the permissions that a user would lose by changing ACLs. Even adding an ALLOW can cause a loss: a resource without ACLs may be open
 * to everybody, and its first ACL ends that.
 */
import type { AuthorizerSettings } from "../../../config/security/authorizer-settings.ts";
import { type Acl, type AclPattern, PatternType, WILDCARD } from "../../../security/acl.ts";
import { AclIndex } from "../../../security/acl-index.ts";
import { AclResource, CLUSTER_NAME, Operation, type Who } from "../../../security/authorizer.ts";
import type { AclChange } from "./permission-schemas.ts";

const OPERATIONS = Object.values(Operation).filter((operation) => operation !== Operation.ANY && operation !== Operation.ALL);

export interface AclStep {
  readonly before: readonly Acl[];
  readonly after: readonly Acl[];
  /** The ACLs that are added or removed. */
  readonly changed: readonly Acl[];
}

/**
 * Returns whether an existing ACL can apply to the same resource as one of the `changed` ACLs. Only such ACLs affect which permissions the
 * user loses through the change, so `findOwnLoss` needs no others.
 */
export function mayDecideLoss({ resourceType, resourceName: name }: AclPattern, changed: readonly AclPattern[]): boolean {
  const overlaps = (other: string): boolean => name === WILDCARD || other === WILDCARD || name.startsWith(other) || other.startsWith(name);
  return changed.some((acl) => acl.resourceType === resourceType && overlaps(acl.resourceName));
}

/**
 * Returns which permissions the user `who` loses through a change of ACLs: "none", "some", or "control", which is the permission to change
 * ACLs. With `authorizer.log.only`, the result is what the user will lose once ACLs are enforced.
 */
export function findOwnLoss(who: Who, settings: Omit<AuthorizerSettings, "isLogOnly">, step: AclStep): AclChange["ownLoss"] {
  const own = [who.principal, ...(who.groups ?? [])];
  if (own.some((principal) => settings.superUsers.has(principal))) return "none";
  const [before, after] = [new AclIndex(step.before), new AclIndex(step.after)];
  const isLost = (operation: Operation, type: number, name: string): boolean => {
    const [was, is] = [before, after].map((index) => {
      const verdict = index.judge(who, operation, type as AclResource, name);
      return verdict === "none" ? settings.isAllowedWithoutAcl : verdict === "allowed";
    });
    return was === true && is === false;
  };
  if (isLost(Operation.ALTER, AclResource.CLUSTER, CLUSTER_NAME)) return "control";
  // A changed wildcard or prefix ACL can override the user's existing ACLs on single resources, so those resources are checked too. For
  // example, a new DENY on `*` overrides an ALLOW on `orders`.
  const hit = step.before.filter((acl) => own.includes(acl.principal) && step.changed.some((wide) => covers(wide, acl)));
  const losesAny = ({ resourceType, resourceName, patternType }: AclPattern): boolean => {
    const names = patternType === PatternType.PREFIXED ? [resourceName, `${resourceName}\0`] : [resourceName];
    return names.some((name) => OPERATIONS.some((operation) => isLost(operation, resourceType, name)));
  };
  return [...step.changed, ...hit].some(losesAny) ? "some" : "none";
}

function covers(wide: AclPattern, { resourceType, resourceName }: AclPattern): boolean {
  if (wide.resourceType !== resourceType) return false;
  return wide.patternType === PatternType.PREFIXED ? resourceName.startsWith(wide.resourceName) : wide.resourceName === WILDCARD;
}
