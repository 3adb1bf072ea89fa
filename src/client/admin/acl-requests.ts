/** The ACL APIs as `weir acl` and the console use them, and one ACL in words. */

import { ErrorCodes } from "../../protocol/error-codes.ts";
import { createAclsApi, newAclCreation, newCreateAclsRequest } from "../../protocol/messages/create-acls.ts";
import { deleteAclsApi, newDeleteAclsFilter, newDeleteAclsRequest } from "../../protocol/messages/delete-acls.ts";
import { describeAclsApi, newDescribeAclsRequest } from "../../protocol/messages/describe-acls.ts";
import { type Acl, type AclFilter, PatternType, Permission } from "../../security/acl.ts";
import { AclResource, nameOf, Operation } from "../../security/authorizer.ts";
import { expectNone } from "../client-troubles.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { task } from "../plain-errors.ts";

/** `onAdded` is also called if another ACL fails, and again after a retry. */
export async function createAcls(client: KafkaClient, acls: readonly Acl[], onAdded?: (acl: Acl) => void): Promise<void> {
  const creations = acls.map(({ patternType, permission, ...acl }) =>
    newAclCreation({ ...acl, resourcePatternType: patternType, permissionType: permission }),
  );
  await client.retrying(async () => {
    const { results } = await (await client.any()).request(createAclsApi, newCreateAclsRequest({ creations }));
    for (const [index, { errorCode }] of results.entries()) if (errorCode === ErrorCodes.NONE) onAdded?.(acls[index]!);
    for (const [index, { errorCode, errorMessage }] of results.entries())
      expectNone(errorCode, task(describe(acls[index]!), "grant rights", ["ALTER", "cluster"]), errorMessage);
  });
}

/** Each ACL once, also where several filters find it. */
export async function findAcls(client: KafkaClient, filters: readonly AclFilter[]): Promise<readonly Acl[]> {
  const found = new Map<string, Acl>();
  for (const filter of filters) {
    const answer = await client.retrying(async () => {
      const request = newDescribeAclsRequest(toRequest(filter));
      const described = await (await client.any()).request(describeAclsApi, request);
      expectNone(described.errorCode, task("ACLs cannot be listed", "see roles and ACLs", ["DESCRIBE", "cluster"]), described.errorMessage);
      return described;
    });
    for (const { acls, ...pattern } of answer.resources) {
      for (const { permissionType, principal, host, operation } of acls) {
        const { resourceType, resourceName, patternType } = pattern;
        const acl = { resourceType, resourceName, patternType, principal, host, operation, permission: permissionType };
        found.set(JSON.stringify(acl), acl);
      }
    }
  }
  return [...found.values()];
}

/** Answers those that were deleted. */
export async function deleteAcls(client: KafkaClient, filters: readonly AclFilter[]): Promise<readonly Acl[]> {
  return client.retrying(async () => {
    const request = newDeleteAclsRequest({ filters: filters.map((filter) => newDeleteAclsFilter(toRequest(filter))) });
    const { filterResults } = await (await client.any()).request(deleteAclsApi, request);
    const matches = filterResults.flatMap(({ matchingAcls }) => matchingAcls);
    const removed = matches.filter(({ errorCode }) => errorCode === ErrorCodes.NONE);
    const failure = removed.length === 0 ? "no ACL was removed" : `only ${removed.length} of the ACLs were removed`;
    for (const { errorCode, errorMessage } of [...filterResults, ...matches])
      expectNone(errorCode, task(failure, "revoke rights", ["ALTER", "cluster"]), errorMessage);
    return removed.map(({ permissionType, ...acl }): Acl => ({ ...acl, permission: permissionType }));
  });
}

/** null: of all principals. */
export const everythingOf = (principal: string | null): AclFilter => ({
  resourceType: AclResource.ANY,
  resourceName: null,
  patternType: PatternType.ANY,
  principal,
  host: null,
  operation: Operation.ANY,
  permission: Permission.ANY,
});

function toRequest({ resourceType, resourceName, patternType, principal, host, operation, permission }: AclFilter) {
  return {
    resourceTypeFilter: resourceType,
    resourceNameFilter: resourceName,
    patternTypeFilter: patternType,
    principalFilter: principal,
    hostFilter: host,
    operation,
    permissionType: permission,
  };
}

export const rowOf = ({ resourceType, resourceName, patternType, principal, host, operation, permission }: Acl) => ({
  resource: nameOf(AclResource, resourceType),
  name: resourceName,
  pattern: nameOf(PatternType, patternType),
  principal,
  host,
  operation: nameOf(Operation, operation),
  permission: nameOf(Permission, permission),
});

export function describe(acl: Acl): string {
  const { permission, operation, resource, pattern, name, principal, host } = rowOf(acl);
  return `${permission} ${principal} from ${host}: ${operation} on ${resource} ${name}${pattern === "PREFIXED" ? "..." : ""}`;
}
