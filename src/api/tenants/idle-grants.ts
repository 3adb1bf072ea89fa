/**
 * Rejects ALLOW ACLs that would have no effect. A tenant's users cannot access resources outside their tenant, so an ACL that allows it is
 * useless.
 */

import { findTopicNameError } from "../../config/topics/topic-names.ts";
import { allows, FORMAT_FEATURE, FORMAT_LEVELS } from "../../metadata/cluster-format.ts";
import type { ImageView } from "../../metadata/cluster-metadata.ts";
import { findTenantOfMember, TENANTS, toTenantPrefix } from "../../metadata/maps/tenants.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { toShortName } from "../../protocol/name-prefix.ts";
import { type Acl, PatternType, Permission, WILDCARD } from "../../security/acl.ts";
import { AclResource, nameOf, Operation } from "../../security/authorizer.ts";
import { isGroup } from "../../security/sasl/token-groups.ts";
import { findSharing, isSharedOperation, isUnshareable, OUTSIDE, type Sharing } from "../../security/tenants/shared-topics.ts";
import type { ApiError } from "../answers.ts";

const { TOPIC, GROUP, TRANSACTIONAL_ID } = AclResource;

/**
 * Returns an error if the ACL would have no effect. An operator's ACL for a user group is always accepted, because the group can have users
 * outside any tenant.
 */
export function findIdleGrant(image: ImageView, acl: Acl, isByOperator: boolean): ApiError | undefined {
  if (acl.permission !== Permission.ALLOW || (isByOperator && isGroup(acl.principal))) return undefined;
  const sharing = findSharing(image, acl);
  const message = sharing === undefined ? explainOutside(image, acl) : explainSharing(image, acl, sharing);
  return message === undefined ? undefined : { code: ErrorCodes.POLICY_VIOLATION, message };
}

function explainOutside(image: ImageView, { principal, resourceType, resourceName, patternType }: Acl): string | undefined {
  const tenant = findTenantOfMember(image, principal)?.name;
  if (tenant === undefined || ![TOPIC, GROUP, TRANSACTIONAL_ID].some((type) => type === resourceType)) return undefined;
  const prefix = toTenantPrefix(tenant);
  const isWider = patternType === PatternType.PREFIXED ? prefix.startsWith(resourceName) : resourceName === WILDCARD;
  if (isWider || resourceName.startsWith(prefix)) return undefined;
  return `This ACL would have no effect. ${principal} is a member of the tenant ${tenant}, whose names begin with '${prefix}'. Name one with that prefix.`;
}

function explainSharing(image: ImageView, { operation, patternType, resourceName }: Acl, { owner, reader }: Sharing): string | undefined {
  if (!isSharedOperation(operation))
    return `A topic outside the tenant ${reader} can be shared only for reading. Allow READ or DESCRIBE instead of ${nameOf(Operation, operation)}, or name a topic that begins with '${toTenantPrefix(reader)}'.`;
  if (isUnshareable(resourceName))
    return `${resourceName} cannot be shared, because topics with such names can hold the data of all tenants.`;
  if (owner === OUTSIDE && !allows(image, "outsideShares"))
    return `A topic outside all tenants can be shared once all brokers are upgraded. Then run: weir features upgrade ${FORMAT_FEATURE}=${FORMAT_LEVELS.outsideShares}`;
  const closed = [owner, reader].map((name) => TENANTS.get(image, name)).find((tenant) => tenant?.isClosed);
  if (closed?.isDeleted) return `The tenant ${closed.name} was deleted.`;
  if (closed !== undefined) return `The tenant ${closed.name} is closed. An operator opens it with: weir tenant reopen ${closed.name}`;
  // No topic has to exist for a prefixed ACL, or for `subject:NAME` after the owner's prefix. That name stands for a schema subject that is
  // not named after a topic.
  const [holder, prefix] = owner === OUTSIDE ? ["cluster", ""] : [`tenant ${owner}`, toTenantPrefix(owner)];
  if (patternType === PatternType.PREFIXED || resourceName.startsWith(`${prefix}subject:`)) return undefined;
  if (image.getTopic(resourceName) === undefined) return `The ${holder} has no topic ${resourceName}. Create it first, or share a prefix.`;
  const shown = toShortName(toTenantPrefix(reader), resourceName);
  return findTopicNameError(shown) && `The tenant ${reader} would know this topic as ${shown}, which is too long for a topic's name.`;
}
