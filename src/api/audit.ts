/**
 * Writes an audit log line, with the result, for each request that changes topics, groups, configs, users, ACLs or the cluster. Requests
 * that ACLs deny are logged by `security/acl-authorizer.ts` instead.
 *
 * Names and keys are logged, and never values: settings, passwords and tokens are secrets.
 */

import { listSome } from "../base/text/list-some.ts";
import { UNDELETE_SOURCE } from "../config/fork-settings.ts";
import type { ApiDefinition } from "../protocol/api-definition.ts";
import { MARK_ORDER } from "../protocol/balance-report.ts";
import { ErrorCodes, errorInfo } from "../protocol/error-codes.ts";
import { addRaftVoterApi } from "../protocol/messages/add-raft-voter.ts";
import { alterClientQuotasApi } from "../protocol/messages/alter-client-quotas.ts";
import { alterConfigsApi } from "../protocol/messages/alter-configs.ts";
import { alterPartitionReassignmentsApi } from "../protocol/messages/alter-partition-reassignments.ts";
import { alterShareGroupOffsetsApi } from "../protocol/messages/alter-share-group-offsets.ts";
import { alterUserScramCredentialsApi } from "../protocol/messages/alter-user-scram-credentials.ts";
import { createAclsApi } from "../protocol/messages/create-acls.ts";
import { createDelegationTokenApi } from "../protocol/messages/create-delegation-token.ts";
import { createPartitionsApi } from "../protocol/messages/create-partitions.ts";
import { createTopicsApi } from "../protocol/messages/create-topics.ts";
import { deleteAclsApi } from "../protocol/messages/delete-acls.ts";
import { deleteGroupsApi } from "../protocol/messages/delete-groups.ts";
import { deleteRecordsApi } from "../protocol/messages/delete-records.ts";
import { deleteShareGroupOffsetsApi } from "../protocol/messages/delete-share-group-offsets.ts";
import { deleteShareGroupStateApi } from "../protocol/messages/delete-share-group-state.ts";
import { deleteTopicsApi } from "../protocol/messages/delete-topics.ts";
import { expireDelegationTokenApi } from "../protocol/messages/expire-delegation-token.ts";
import { incrementalAlterConfigsApi } from "../protocol/messages/incremental-alter-configs.ts";
import { initializeShareGroupStateApi } from "../protocol/messages/initialize-share-group-state.ts";
import { offsetDeleteApi } from "../protocol/messages/offset-delete.ts";
import { removeRaftVoterApi } from "../protocol/messages/remove-raft-voter.ts";
import { renewDelegationTokenApi } from "../protocol/messages/renew-delegation-token.ts";
import { unregisterBrokerApi } from "../protocol/messages/unregister-broker.ts";
import { unregisterControllerApi } from "../protocol/messages/unregister-controller.ts";
import { updateFeaturesApi } from "../protocol/messages/update-features.ts";
import { writeShareGroupStateApi } from "../protocol/messages/write-share-group-state.ts";
import { writeTxnMarkersApi } from "../protocol/messages/write-txn-markers.ts";
import { PURGE } from "../protocol/topics/deleted-topics.ts";
import { Permission } from "../security/acl.ts";
import { AclResource, nameOf, Operation } from "../security/authorizer.ts";
import type { Logger } from "../telemetry/telemetry.ts";
import { type ApiHandler, factsOf, type RequestContext } from "./handler.ts";

/** The maximum number of resource names, such as topics, that one audit log line lists. Further ones are only counted. */
const MAX_NAMED = 20;

interface Change {
  readonly name: string;
  readonly errorCode: number;
}

interface Action {
  readonly key: number;
  list(request: unknown, response: unknown): readonly Change[];
}

/**
 * Defines how an API is audited. `list` returns the resources that a request tried to change, each with its error code. It is not called
 * for a `validateOnly` request, which changes nothing.
 */
function action<Request, Response>(
  { key }: ApiDefinition<Request, Response>,
  list: (response: Response, request: Request) => readonly Change[],
): Action {
  return {
    key,
    list: (request, response) =>
      (request as { readonly validateOnly?: boolean }).validateOnly === true ? [] : list(response as Response, request as Request),
  };
}

interface WithPartitions {
  readonly name: string;
  readonly partitions: readonly { readonly partitionIndex: number; readonly errorCode: number }[];
}

const ofPartitions = (topics: readonly WithPartitions[]): readonly Change[] =>
  topics.flatMap(({ name, partitions }) =>
    partitions.map(({ partitionIndex, errorCode }) => ({ name: `${name}-${partitionIndex}`, errorCode })),
  );

const ofResources = (responses: readonly { readonly resourceName: string; readonly errorCode: number }[]): readonly Change[] =>
  responses.map(({ resourceName, errorCode }) => ({ name: resourceName, errorCode }));

interface StateResults {
  readonly results: readonly {
    readonly topicId: string;
    readonly partitions: readonly { readonly partition: number; readonly errorCode: number }[];
  }[];
}

const ofStates = ({ results }: StateResults, { groupId }: { readonly groupId: string }): readonly Change[] =>
  results.flatMap(({ topicId, partitions }) =>
    partitions.map(({ partition, errorCode }) => ({ name: `${groupId}:${topicId}:${partition}`, errorCode })),
  );

interface AclFields {
  readonly resourceType: number;
  readonly resourceName: string;
  readonly principal: string;
  readonly operation: number;
  readonly permissionType: number;
}

const describeAcl = ({ permissionType, principal, operation, resourceType, resourceName }: AclFields): string =>
  `${nameOf(Permission, permissionType)} ${principal} ${nameOf(Operation, operation)} on ${nameOf(AclResource, resourceType)} ${resourceName}`;

const ACTIONS: readonly Action[] = [
  action(createTopicsApi, ({ topics }, request) => {
    const sources = new Map(
      request.topics.map(({ name, configs }) => [name, configs.find((each) => each.name === UNDELETE_SOURCE)?.value]),
    );
    return topics.map(({ name, errorCode }) => ({ name: sources.get(name) ? `${name} (undelete ${sources.get(name)})` : name, errorCode }));
  }),
  action(deleteTopicsApi, ({ responses }, request) => {
    const how = PURGE.read(request) === undefined ? "" : " (purge)";
    return responses.map(({ name, topicId, errorCode }) => ({ name: `${name ?? topicId}${how}`, errorCode }));
  }),
  action(deleteRecordsApi, ({ topics }) => ofPartitions(topics)),
  action(writeTxnMarkersApi, ({ markers }) => markers.flatMap(({ topics }) => ofPartitions(topics))),
  action(createAclsApi, ({ results }, { creations }) =>
    results.map(({ errorCode }, index) => ({ name: describeAcl(creations[index]!), errorCode })),
  ),
  action(deleteAclsApi, ({ filterResults }) =>
    filterResults.flatMap(({ errorCode, matchingAcls }) =>
      errorCode === ErrorCodes.NONE
        ? matchingAcls.map((acl) => ({ name: describeAcl(acl), errorCode: acl.errorCode }))
        : [{ name: "ACLs", errorCode }],
    ),
  ),
  action(alterConfigsApi, ({ responses }) => ofResources(responses)),
  action(incrementalAlterConfigsApi, ({ responses }) => ofResources(responses)),
  action(createPartitionsApi, ({ results }) => results),
  action(createDelegationTokenApi, ({ tokenId, errorCode }) => [{ name: tokenId, errorCode }]),
  action(renewDelegationTokenApi, ({ errorCode }) => [{ name: "a token", errorCode }]),
  action(expireDelegationTokenApi, ({ errorCode }) => [{ name: "a token", errorCode }]),
  action(deleteGroupsApi, ({ results }) => results.map(({ groupId, errorCode }) => ({ name: groupId, errorCode }))),
  action(alterPartitionReassignmentsApi, ({ errorCode, responses }, request) => {
    const order = MARK_ORDER.read(request);
    if (order !== undefined) return [{ name: `${order.isKeptEmpty ? "keep empty" : "undrain"} broker ${order.nodeId}`, errorCode }];
    return errorCode === ErrorCodes.NONE ? ofPartitions(responses) : [{ name: "partitions", errorCode }];
  }),
  action(offsetDeleteApi, ({ errorCode }, { groupId }) => [{ name: groupId, errorCode }]),
  action(alterShareGroupOffsetsApi, ({ errorCode, responses }, { groupId }) =>
    errorCode === ErrorCodes.NONE
      ? ofPartitions(responses.map(({ topicName, partitions }) => ({ name: `${groupId} on ${topicName}`, partitions })))
      : [{ name: groupId, errorCode }],
  ),
  action(deleteShareGroupOffsetsApi, ({ errorCode, responses }, { groupId }) =>
    errorCode === ErrorCodes.NONE
      ? responses.map((topic) => ({ name: `${groupId} on ${topic.topicName}`, errorCode: topic.errorCode }))
      : [{ name: groupId, errorCode }],
  ),
  action(alterClientQuotasApi, ({ entries }) =>
    entries.map(({ entity, errorCode }) => ({
      name: entity.map(({ entityType, entityName }) => `${entityType} ${entityName ?? "(default)"}`).join(", "),
      errorCode,
    })),
  ),
  action(alterUserScramCredentialsApi, ({ results }) => results.map(({ user, errorCode }) => ({ name: user, errorCode }))),
  action(updateFeaturesApi, ({ errorCode, results }, { featureUpdates }) =>
    results.length > 0
      ? results.map(({ feature, errorCode: ofFeature }) => ({ name: feature, errorCode: ofFeature }))
      : featureUpdates.map(({ feature }) => ({ name: feature, errorCode })),
  ),
  action(unregisterBrokerApi, ({ errorCode }, { brokerId }) => [{ name: `broker ${brokerId}`, errorCode }]),
  action(addRaftVoterApi, ({ errorCode }, { voterId }) => [{ name: `voter ${voterId}`, errorCode }]),
  action(removeRaftVoterApi, ({ errorCode }, { voterId }) => [{ name: `voter ${voterId}`, errorCode }]),
  action(initializeShareGroupStateApi, ofStates),
  action(writeShareGroupStateApi, ofStates),
  action(deleteShareGroupStateApi, ofStates),
  action(unregisterControllerApi, ({ errorCode }, { controllerId }) => [{ name: `controller ${controllerId}`, errorCode }]),
];

/** The error codes of ACL denials. They get no audit line here, because the authorizer logs them with the operation that was denied. */
const REFUSALS: ReadonlySet<number> = new Set([
  ErrorCodes.TOPIC_AUTHORIZATION_FAILED,
  ErrorCodes.GROUP_AUTHORIZATION_FAILED,
  ErrorCodes.CLUSTER_AUTHORIZATION_FAILED,
  ErrorCodes.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
  ErrorCodes.DELEGATION_TOKEN_AUTHORIZATION_FAILED,
]);

/** Wraps the handlers of audited APIs. The other handlers are returned unchanged. */
export function auditHandlers(logger: Logger, handlers: readonly ApiHandler[]): readonly ApiHandler[] {
  const actions = new Map(ACTIONS.map((each) => [each.key, each]));
  return handlers.map((handler) => {
    const found = actions.get(handler.api.key);
    if (found === undefined || handler.kind !== "serial") return handler;
    const handle = async (request: unknown, context: RequestContext): Promise<unknown> => {
      const response = await handler.handle(request, context);
      if (response !== undefined) log(logger, context, found.list(request, response));
      return response;
    };
    return { ...factsOf(handler), handle };
  });
}

/** Writes one audit line for each distinct error code. */
function log(logger: Logger, { connection, apiName }: RequestContext, changes: readonly Change[]): void {
  for (const [errorCode, same] of Map.groupBy(changes, ({ errorCode }) => errorCode)) {
    if (REFUSALS.has(errorCode)) continue;
    const names = listSome(same, MAX_NAMED, { show: ({ name }) => name, and: ", and" });
    const result = errorInfo(errorCode)?.name ?? String(errorCode);
    logAction(logger, connection, names, { api: apiName, count: same.length, result });
  }
}

/** Writes one audit line. `subject` names what the request tried to change. The result "NONE" means that it succeeded. */
export function logAction(
  logger: Logger,
  { principal, host }: Pick<RequestContext["connection"], "principal" | "host">,
  subject: string,
  action: { readonly api: string; readonly count: number; readonly result: string },
): void {
  const message = `${JSON.stringify(principal)} ${action.result === "NONE" ? "did" : "tried"} ${action.api}: ${subject}`;
  logger.info("admin.action", message, { principal, host, ...action });
}
