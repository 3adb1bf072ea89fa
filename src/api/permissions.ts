/**
 * The ACL checks that each Kafka API requires, in one list. They are those of Apache Kafka 4.4 (KafkaApis, ControllerApis), and
 * `test/unit/api/permissions.test.ts` compares the responses. In each entry of PERMISSIONS:
 *
 * - `all` lists permissions for the whole API, which are checked before a request is handled. Any one of them is enough. If the client has
 *   none, the handler's `refuse` builds the response.
 * - The handler checks the other permissions with `isAllowed`, for every resource that it would serve. That includes topics that a fetch
 *   session, a topic id or a pattern refers to. It does so before it checks whether the resource exists.
 * - `upTo` is the newest API version that the checks were written for. The broker does not start if a handler serves a newer version, or
 *   has no entry.
 *
 * Connections between brokers have their own protocol, and are not subject to ACLs.
 */

import { assert } from "../base/assert.ts";
import { ConfigResourceType } from "../protocol/config-resource.ts";
import { ErrorCodes, errorInfo } from "../protocol/error-codes.ts";
import { AclResource, type Authorizer, CLUSTER_NAME, isOutsideTenant, Operation, type Who } from "../security/authorizer.ts";
import type { ApiError } from "./answers.ts";
import { type ApiHandler, factsOf } from "./handler.ts";

/** An operation on a resource type, and the error code for a client that is not authorized for it. */
export interface Right {
  readonly type: AclResource;
  readonly operation: Operation;
  readonly refusal: number;
  /** If true, a tenant's user never has this permission on another tenant's topic, even if that tenant shares the topic. */
  readonly isNeverShared?: boolean;
}

interface ApiPermissions {
  readonly upTo: number;
  readonly all?: readonly Right[];
  /** The first API version for which the permissions in `all` are checked. Earlier versions of the API do not need them. */
  readonly allFrom?: number;
  /**
   * If true, a tenant's administrators may use the API without the permissions in `all`. The handler limits them to their tenants
   * (`tenants/access-scope.ts`).
   */
  readonly isForAdmins?: boolean;
}

const { READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, CLUSTER_ACTION, DESCRIBE_CONFIGS, ALTER_CONFIGS } = Operation;
const { IDEMPOTENT_WRITE, TWO_PHASE_COMMIT, CREATE_TOKENS, DESCRIBE_TOKENS } = Operation;

const rightTo =
  (type: AclResource, refusal: number) =>
  (operation: Operation): Right => ({ type, operation, refusal });
const topic = rightTo(AclResource.TOPIC, ErrorCodes.TOPIC_AUTHORIZATION_FAILED);
const unsharedTopic = (operation: Operation): Right => ({ ...topic(operation), isNeverShared: true });
const group = rightTo(AclResource.GROUP, ErrorCodes.GROUP_AUTHORIZATION_FAILED);
const cluster = rightTo(AclResource.CLUSTER, ErrorCodes.CLUSTER_AUTHORIZATION_FAILED);
const transaction = rightTo(AclResource.TRANSACTIONAL_ID, ErrorCodes.TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
const token = rightTo(AclResource.DELEGATION_TOKEN, ErrorCodes.DELEGATION_TOKEN_AUTHORIZATION_FAILED);
const user = rightTo(AclResource.USER, ErrorCodes.DELEGATION_TOKEN_AUTHORIZATION_FAILED);

/** The permission for every `weir link` command except the status. These commands travel in DescribeCluster, but need more than it does. */
export const CHANGE_LINKS = cluster(ALTER);

/** The permission for every `weir tenant` command except the list. */
export const CHANGE_TENANTS = cluster(ALTER);
/** The permission for `weir restore --topic`, whose batches bypass all checks of Produce. */
export const RESTORE_TOPICS = cluster(ALTER);

/**
 * The permission to choose the zone, the parcels or the replicas of a tenant's topic. It is needed besides the permission on the
 * topic.
 */
export const PLACE_FOR_TENANT = cluster(ALTER_CONFIGS);

/**
 * The permission to change the configs of a topic's Iceberg table, and to read the table's columns and errors. It is READ on the topic,
 * because a table exposes the topic's records.
 */
export const READ_TABLE = unsharedTopic(READ);

/**
 * The permission to describe a topic's Iceberg table, or a deleted topic of the same name. It needs DESCRIBE on the topic. Access that
 * comes only from a tenant sharing the topic is not enough.
 */
export const DESCRIBE_UNSHARED = unsharedTopic(DESCRIBE);

/** The permissions that each Kafka API needs, by API key. */
export const PERMISSIONS = {
  /**
   * Produce. Internal topics hold the coordinators' state, so writing to them also needs ALTER on the cluster. Kafka does not require that.
   */
  0: { upTo: 13, transaction: transaction(WRITE), topic: topic(WRITE), internalTopic: cluster(ALTER) },
  /** Fetch. Internal topics hold data about all groups, so reading them also needs DESCRIBE on the cluster. Kafka does not require that. */
  1: { upTo: 18, topic: topic(READ), internalTopic: cluster(DESCRIBE) },
  /** ListOffsets */
  2: { upTo: 11, topic: topic(DESCRIBE) },
  /** Metadata. Auto-creating a topic needs CREATE on that topic (`create`) or on the cluster (`createAny`). */
  3: { upTo: 13, topic: topic(DESCRIBE), create: topic(CREATE), createAny: cluster(CREATE), operations: cluster(DESCRIBE) },
  /** OffsetCommit */
  8: { upTo: 10, group: group(READ), topic: topic(READ) },
  /** OffsetFetch */
  9: { upTo: 10, group: group(DESCRIBE), topic: topic(DESCRIBE) },
  /** FindCoordinator */
  10: { upTo: 6, group: group(DESCRIBE), transaction: transaction(DESCRIBE), share: cluster(CLUSTER_ACTION) },
  /** JoinGroup */
  11: { upTo: 9, group: group(READ) },
  /** Heartbeat */
  12: { upTo: 4, group: group(READ) },
  /** LeaveGroup */
  13: { upTo: 5, group: group(READ) },
  /** SyncGroup */
  14: { upTo: 5, group: group(READ) },
  /** DescribeGroups */
  15: { upTo: 6, group: group(DESCRIBE) },
  /** ListGroups. DESCRIBE on the cluster shows all groups. */
  16: { upTo: 5, every: cluster(DESCRIBE), group: group(DESCRIBE) },
  /** SaslHandshake */
  17: { upTo: 1 },
  /** ApiVersions */
  18: { upTo: 5 },
  /**
   * CreateTopics. It needs CREATE on the topic (`topic`) or on the cluster (`any`). The response shows the topic's configs only with
   * DESCRIBE_CONFIGS (`configs`). A fork or an undelete needs READ on its source topic (`forked`). An undelete also removes the retained
   * copy of the deleted topic, but only if the client has the permissions of DeleteTopics.
   */
  19: {
    upTo: 7,
    topic: topic(CREATE),
    any: cluster(CREATE),
    configs: topic(DESCRIBE_CONFIGS),
    colliding: topic(DESCRIBE),
    forked: unsharedTopic(READ),
  },
  /** DeleteTopics. DELETE on the cluster is enough for every topic. */
  20: { upTo: 6, topic: topic(DELETE), any: cluster(DELETE), name: topic(DESCRIBE) },
  /** DeleteRecords */
  21: { upTo: 2, topic: topic(DELETE) },
  /** InitProducerId. Without a transactional id, it needs IDEMPOTENT_WRITE on the cluster, or WRITE on any topic. */
  22: {
    upTo: 6,
    transaction: transaction(WRITE),
    twoPhaseCommit: transaction(TWO_PHASE_COMMIT),
    idempotent: cluster(IDEMPOTENT_WRITE),
    anyTopic: topic(WRITE),
  },
  /** OffsetForLeaderEpoch. CLUSTER_ACTION, which Kafka accepts from followers, grants nothing here, because Weir has no followers. */
  23: { upTo: 4, topic: topic(DESCRIBE) },
  /** AddPartitionsToTxn. Brokers send it from version 4 on. */
  24: { upTo: 5, all: [cluster(CLUSTER_ACTION)], allFrom: 4, transaction: transaction(WRITE), topic: topic(WRITE) },
  /** AddOffsetsToTxn */
  25: { upTo: 4, transaction: transaction(WRITE), group: group(READ) },
  /** EndTxn */
  26: { upTo: 5, transaction: transaction(WRITE) },
  /** WriteTxnMarkers */
  27: { upTo: 2, all: [cluster(ALTER), cluster(CLUSTER_ACTION)] },
  /** TxnOffsetCommit */
  28: { upTo: 6, transaction: transaction(WRITE), group: group(READ), topic: topic(READ) },
  /** DescribeAcls */
  29: { upTo: 3, all: [cluster(DESCRIBE)], isForAdmins: true },
  /** CreateAcls */
  30: { upTo: 3, all: [cluster(ALTER)], isForAdmins: true },
  /** DeleteAcls */
  31: { upTo: 3, all: [cluster(ALTER)], isForAdmins: true },
  /** DescribeConfigs. `cluster` is needed for the configs of brokers, broker loggers and client metrics. */
  32: { upTo: 4, topic: topic(DESCRIBE_CONFIGS), group: group(DESCRIBE_CONFIGS), cluster: cluster(DESCRIBE_CONFIGS) },
  /** AlterConfigs and, with the same permissions, IncrementalAlterConfigs (44). */
  33: { upTo: 2, topic: topic(ALTER_CONFIGS), group: group(ALTER_CONFIGS), cluster: cluster(ALTER_CONFIGS) },
  /** AlterReplicaLogDirs */
  34: { upTo: 2, all: [cluster(ALTER)] },
  /** DescribeLogDirs */
  35: { upTo: 5, all: [cluster(DESCRIBE)] },
  /** SaslAuthenticate */
  36: { upTo: 2 },
  /** CreatePartitions */
  37: { upTo: 3, topic: topic(ALTER) },
  /** CreateDelegationToken. `owner` is needed to create a token for another user. */
  38: { upTo: 3, owner: user(CREATE_TOKENS) },
  /** RenewDelegationToken. It needs no ACL. The token's owner and renewers may send it. */
  39: { upTo: 2 },
  /** ExpireDelegationToken. It needs no ACL. The token's owner and renewers may send it. */
  40: { upTo: 2 },
  /** DescribeDelegationToken. Describing another user's token needs either the permission in `token` or the one in `owner`. */
  41: { upTo: 3, token: token(DESCRIBE), owner: user(DESCRIBE_TOKENS) },
  /** DeleteGroups */
  42: { upTo: 3, group: group(DELETE) },
  /** ElectLeaders */
  43: { upTo: 2, all: [cluster(ALTER)] },
  /** IncrementalAlterConfigs. Its handler uses the permissions of AlterConfigs (key 33). */
  44: { upTo: 1 },
  /** AlterPartitionReassignments */
  45: { upTo: 1, all: [cluster(ALTER)] },
  /** ListPartitionReassignments */
  46: { upTo: 0, all: [cluster(DESCRIBE)] },
  /** OffsetDelete */
  47: { upTo: 0, group: group(DELETE), topic: topic(READ) },
  /** DescribeClientQuotas */
  48: { upTo: 1, all: [cluster(DESCRIBE_CONFIGS)] },
  /** AlterClientQuotas */
  49: { upTo: 1, all: [cluster(ALTER_CONFIGS)] },
  /** DescribeUserScramCredentials */
  50: { upTo: 0, all: [cluster(DESCRIBE)], isForAdmins: true },
  /** AlterUserScramCredentials */
  51: { upTo: 0, all: [cluster(ALTER)], isForAdmins: true },
  /** DescribeQuorum */
  55: { upTo: 2, all: [cluster(DESCRIBE)] },
  /** UpdateFeatures */
  57: { upTo: 2, all: [cluster(ALTER)] },
  /**
   * DescribeCluster, and Weir's own admin requests, which travel in its tagged fields (`own/own-calls.ts`). Most reports need DESCRIBE on
   * the cluster (`reports`), and name a topic only if the client may describe it. A bug report contains the broker's log and metrics, which
   * name all topics and groups. So it needs ALTER on the cluster, with which a user could grant itself any permission anyway.
   */
  60: { upTo: 2, reports: cluster(DESCRIBE), bugReport: cluster(ALTER), topic: topic(DESCRIBE), group: group(DESCRIBE) },
  /** DescribeProducers */
  61: { upTo: 0, topic: topic(READ) },
  /** UnregisterBroker */
  64: { upTo: 0, all: [cluster(ALTER)] },
  /** DescribeTransactions. Topics without DESCRIBE are left out. */
  65: { upTo: 0, transaction: transaction(DESCRIBE), topic: topic(DESCRIBE) },
  /** ListTransactions */
  66: { upTo: 2, transaction: transaction(DESCRIBE) },
  /** ConsumerGroupHeartbeat. A regex subscription matches only topics that the member may describe. */
  68: { upTo: 1, group: group(READ), topic: topic(DESCRIBE) },
  /** ConsumerGroupDescribe. It needs DESCRIBE on every topic that the group's members subscribe to or are assigned. */
  69: { upTo: 1, group: group(DESCRIBE), topic: topic(DESCRIBE) },
  /** GetTelemetrySubscriptions */
  71: { upTo: 0 },
  /** PushTelemetry */
  72: { upTo: 0 },
  /** ListConfigResources */
  74: { upTo: 1, all: [cluster(DESCRIBE_CONFIGS)] },
  /** DescribeTopicPartitions */
  75: { upTo: 0, topic: topic(DESCRIBE) },
  /** ShareGroupHeartbeat */
  76: { upTo: 1, group: group(READ), topic: topic(DESCRIBE) },
  /** ShareGroupDescribe. It needs DESCRIBE on every topic that is assigned to a member. */
  77: { upTo: 1, group: group(DESCRIBE), topic: topic(DESCRIBE) },
  /**
   * ShareFetch and, with the same permissions, ShareAcknowledge (key 79). As in Fetch, internal topics also need DESCRIBE on the cluster.
   */
  78: { upTo: 2, group: group(READ), topic: topic(READ), internalTopic: cluster(DESCRIBE) },
  /** ShareAcknowledge. Its handler uses the permissions of ShareFetch (key 78). */
  79: { upTo: 2 },
  /** AddRaftVoter */
  80: { upTo: 1, all: [cluster(ALTER)] },
  /** RemoveRaftVoter */
  81: { upTo: 0, all: [cluster(ALTER)] },
  /** InitializeShareGroupState */
  83: { upTo: 0, all: [cluster(CLUSTER_ACTION)] },
  /** ReadShareGroupState */
  84: { upTo: 0, all: [cluster(CLUSTER_ACTION)] },
  /** WriteShareGroupState */
  85: { upTo: 1, all: [cluster(CLUSTER_ACTION)] },
  /** DeleteShareGroupState */
  86: { upTo: 0, all: [cluster(CLUSTER_ACTION)] },
  /** ReadShareGroupStateSummary */
  87: { upTo: 1, all: [cluster(CLUSTER_ACTION)] },
  /**
   * StreamsGroupHeartbeat. It needs DESCRIBE on every topic of the topology. Creating missing internal topics needs CREATE on each of them
   * (`created`) or on the cluster (`any`).
   */
  88: { upTo: 1, group: group(READ), topic: topic(DESCRIBE), created: topic(CREATE), any: cluster(CREATE) },
  /** StreamsGroupDescribe. It needs DESCRIBE on every topic of the topology. */
  89: { upTo: 1, group: group(DESCRIBE), topic: topic(DESCRIBE) },
  /** DescribeShareGroupOffsets */
  90: { upTo: 1, group: group(DESCRIBE), topic: topic(DESCRIBE) },
  /** AlterShareGroupOffsets */
  91: { upTo: 0, group: group(READ), topic: topic(READ) },
  /** DeleteShareGroupOffsets */
  92: { upTo: 0, group: group(DELETE), topic: topic(READ) },
  /** StreamsGroupTopologyDescriptionUpdate */
  93: { upTo: 0, group: group(READ) },
  /** UnregisterController */
  94: { upTo: 0, all: [cluster(ALTER)] },
} as const;

interface Asked {
  readonly authorizer: Authorizer;
}

interface Asker {
  readonly connection: Who;
  readonly apiName: string;
}

/**
 * Checks one permission, at no cost without an authorizer. With `isQuiet`, a denial is not logged. Set it if a denial only hides something
 * from the response, and rejects nothing.
 */
export function isAllowed(
  { authorizer }: Asked,
  { connection, apiName }: Asker,
  { type, operation, isNeverShared }: Right,
  name: string,
  isQuiet = false,
): boolean {
  if (!authorizer.isEnabled) return true;
  if (!authorizer.isAllowed(connection, operation, type, name, isQuiet, apiName)) return false;
  return isNeverShared !== true || !isOutsideTenant(authorizer, connection, name);
}

export function isAllowedOnCluster(asked: Asked, context: Asker, right: Right, isQuiet = false): boolean {
  return isAllowed(asked, context, right, CLUSTER_NAME, isQuiet);
}

/**
 * Returns whether a topic appears when the client lists all topics. The client needs the permission `right` on it.
 *
 * A topic that another tenant shares is listed only once the client's tenant has accepted it. The ACL check alone is not enough, because it
 * already passes for a topic that was only offered, and for a tenant's administrator. `weir` and the console are exceptions. They use names
 * with tenant prefixes, and also list offered topics, so that people can find them.
 */
export function mayList(
  asked: Asked,
  context: Asker & { readonly connection: { readonly namePrefix?: string } },
  right: Right,
  name: string,
): boolean {
  if (!isAllowed(asked, context, right, name, true)) return false;
  const { connection } = context;
  return !connection.namePrefix || name.startsWith(connection.namePrefix) || asked.authorizer.isShareAccepted(connection, name);
}

/**
 * Returns whether a consumer's subscription pattern may match the topic. A topic that another tenant shares matches only if the consumer's
 * tenant has accepted that share. If the pattern explicitly asks for other tenants' topics, by containing `__tenant`, an offered share is
 * enough.
 */
export function mayMatch(asked: Asked, context: Asker, right: Right, pattern: string, name: string): boolean {
  if (!isAllowed(asked, context, right, name, true)) return false;
  const { connection } = context;
  return !isOutsideTenant(asked.authorizer, connection, name) || asked.authorizer.mayMatchShare(connection, pattern, name);
}

/**
 * Returns whether the client may read or write a topic's records. An internal topic needs a permission on the cluster besides the topic's
 * own.
 */
export function mayUseRecords(
  asked: Asked,
  context: Asker,
  permissions: { readonly topic: Right; readonly internalTopic: Right },
  name: string,
  isInternal: boolean,
): boolean {
  return (
    isAllowed(asked, context, permissions.topic, name) && (!isInternal || isAllowedOnCluster(asked, context, permissions.internalTopic))
  );
}

/**
 * Returns whether the client may change whether the built-in schema registry uses the topic `_schemas`. That affects the schemas of all
 * users, so it needs ALTER_CONFIGS on the cluster as well as on the topic.
 */
export function mayAdoptSchemas(asked: Asked, context: Asker, topicName: string): boolean {
  return isAllowed(asked, context, PERMISSIONS[33].topic, topicName) && isAllowedOnCluster(asked, context, PERMISSIONS[33].cluster);
}

/** Checks the permission for one resource of the config APIs: a topic, a group, or a resource of the cluster. */
export function findConfigRefusal(
  asked: Asked,
  context: Asker,
  permissions: { readonly topic: Right; readonly group: Right; readonly cluster: Right },
  { resourceType, resourceName }: { readonly resourceType: number; readonly resourceName: string },
): ApiError | undefined {
  const ofResource =
    resourceType === ConfigResourceType.TOPIC
      ? permissions.topic
      : resourceType === ConfigResourceType.GROUP
        ? permissions.group
        : undefined;
  const right = ofResource ?? permissions.cluster;
  return isAllowed(asked, context, right, ofResource === undefined ? CLUSTER_NAME : resourceName) ? undefined : refusalOf(right);
}

/**
 * The permission to take a CPU profile of a broker. A profile slows the broker, so it needs ALTER on the cluster, and not just DESCRIBE.
 */
export const PROFILE_PERMISSION: Right = cluster(ALTER);

export const refusalOf = ({ refusal }: Right): ApiError => ({ code: refusal, message: errorInfo(refusal)?.message ?? null });

/**
 * Wraps each handler in the check of the permissions that its whole API needs. Without an authorizer the handlers are returned unchanged.
 */
export function guardHandlers(authorizer: Authorizer, handlers: readonly ApiHandler[]): readonly ApiHandler[] {
  const table: Readonly<Record<number, ApiPermissions>> = PERMISSIONS;
  return handlers.map((handler) => {
    const { api, maxVersion } = handler;
    const permissions = table[api.key];
    assert(
      permissions !== undefined && maxVersion <= permissions.upTo,
      `${api.name} ${maxVersion} has no entry in the table of permissions`,
    );
    return permissions.all === undefined ? handler : guard(authorizer, handler, permissions.all, permissions);
  });
}

function guard(
  authorizer: Authorizer,
  handler: ApiHandler,
  permissions: readonly Right[],
  { allFrom = 0, isForAdmins }: ApiPermissions,
): ApiHandler {
  const { api } = handler;
  assert(handler.kind === "serial" && handler.refuse !== undefined, `${api.name} cannot be refused as a whole`);
  if (!authorizer.isEnabled) return handler;
  const [first] = permissions as readonly [Right];
  return {
    ...factsOf(handler),
    handle(request, context) {
      const isRight =
        context.apiVersion < allFrom ||
        (isForAdmins === true && authorizer.listAdministered(context.connection).length > 0) ||
        permissions.some((right, index) => isAllowedOnCluster({ authorizer }, context, right, index < permissions.length - 1));
      return isRight ? handler.handle(request, context) : handler.refuse?.(request, refusalOf(first), context);
    },
  };
}
