/**
 * Computes the `authorizedOperations` fields of responses (KIP-430). Each is a bit field of the operations that a client may perform on a
 * resource. Only the operations that Kafka supports for the resource type are checked (AclEntry.supportedOperations).
 */

import { ErrorCodes } from "../protocol/error-codes.ts";
import { editEntries, type LazyList } from "../protocol/lists/lazy-list.ts";
import { AclResource, CLUSTER_NAME, Operation } from "../security/authorizer.ts";
import type { RequestContext } from "./handler.ts";
import { isAllowedOnCluster, type Right } from "./permissions.ts";
import type { ApiServices } from "./services.ts";

type Services = Pick<ApiServices, "authorizer">;

const { READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, CLUSTER_ACTION, DESCRIBE_CONFIGS, ALTER_CONFIGS, IDEMPOTENT_WRITE } = Operation;

const OPERATIONS = {
  [AclResource.TOPIC]: [READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS],
  [AclResource.GROUP]: [READ, DELETE, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS],
  [AclResource.CLUSTER]: [CREATE, ALTER, DESCRIBE, CLUSTER_ACTION, DESCRIBE_CONFIGS, ALTER_CONFIGS, IDEMPOTENT_WRITE],
} as const;

function toBitField(operations: readonly Operation[]): number {
  return operations.reduce((bits, operation) => bits | (1 << operation), 0);
}

export function listAuthorized(
  { authorizer }: Services,
  { connection }: RequestContext,
  type: keyof typeof OPERATIONS,
  name: string,
): number {
  const all: readonly Operation[] = OPERATIONS[type];
  return toBitField(authorizer.isEnabled ? all.filter((operation) => authorizer.isAllowed(connection, operation, type, name, true)) : all);
}

/**
 * Returns the bit field of the operations that the client may perform on the cluster. As in Kafka, it is 0 if the client lacks the
 * permission `right`.
 */
export function listClusterOperations(services: Services, context: RequestContext, right: Right): number {
  return isAllowedOnCluster(services, context, right) ? listAuthorized(services, context, AclResource.CLUSTER, CLUSTER_NAME) : 0;
}

/** Sets `authorizedOperations` of each group that was described without an error. */
export function addGroupOperations<Group extends { groupId: string; errorCode: number; authorizedOperations: number }>(
  services: Services,
  context: RequestContext,
  groups: LazyList<Group>,
): LazyList<Group> {
  return editEntries(groups, (group) => {
    if (group.errorCode === ErrorCodes.NONE)
      group.authorizedOperations = listAuthorized(services, context, AclResource.GROUP, group.groupId);
  });
}
