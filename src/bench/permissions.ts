/**
 * Checks that the user has all ACLs that a bench run needs, before the run creates its topic. Without DELETE, for example, the topic would
 * be left behind. The check avoids requests whose errors Weir would report to its operator as client errors.
 */
import { toShellWord } from "../base/text/shell-word.ts";
import { ignoreTrouble, keepTrouble, nonRetryable } from "../base/trouble.ts";
import { findOwnTenant } from "../client/admin/tenants/tenants.ts";
import { requestTopic } from "../client/admin/topic-changes.ts";
import type { ClientConnection } from "../client/client-connection.ts";
import { expectNone } from "../client/client-troubles.ts";
import type { KafkaClient } from "../client/kafka-client.ts";
import { ErrorCodes } from "../protocol/error-codes.ts";
import { describeGroupsApi, newDescribeGroupsRequest } from "../protocol/messages/describe-groups.ts";
import { describeTopicPartitionsApi, newDescribeTopicPartitionsRequest } from "../protocol/messages/describe-topic-partitions.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../protocol/messages/find-coordinator.ts";
import { initProducerIdApi, newInitProducerIdRequest } from "../protocol/messages/init-producer-id.ts";
import { metadataApi, newMetadataRequest, newMetadataRequestTopic } from "../protocol/messages/metadata.ts";
import { Operation } from "../security/authorizer.ts";
import { BENCH_PREFIX } from "./bench-options.ts";
import { TRANSACTION_TIMEOUT_MS } from "./load/transactions.ts";

type Name = keyof typeof Operation;

/**
 * The operations that the bench needs on its topic. Each implies DESCRIBE. CREATE is checked separately by a dry run, because it may also
 * be granted on the cluster.
 */
const TOPIC_NEEDS: readonly Name[] = ["WRITE", "READ", "DELETE"];
const GROUP_NEEDS: readonly Name[] = ["READ", "DELETE"];
/** The value with which a server reports that it has omitted the authorized operations. */
const NOT_TOLD = -(2 ** 31);

export interface BenchNames {
  readonly topic: string;
  readonly groups: readonly string[];
  /** The transactional id of each producer. The list is empty if the run uses no transactions. */
  readonly transactionalIds: readonly string[];
}

/**
 * Checks that the user has the ACLs for the run's topic, consumer groups and transactional ids. Rejects with a Trouble that names the
 * missing ones. It does not retry. Servers before Kafka 2.3 do not report authorized operations, so only DESCRIBE can be checked there.
 */
export async function checkPermissions(
  client: KafkaClient,
  { topic, groups, transactionalIds }: BenchNames,
): Promise<{ readonly mayReadSettings: boolean }> {
  const toCreate = await findMissingToCreate(client, topic);
  const onTopic = await findMissingOnTopic(client, topic);
  const missing = [
    ["topics", "--topic", [...toCreate, ...onTopic.filter((name) => name !== "DESCRIBE_CONFIGS")]],
    ["groups", "--group", groups[0] === undefined ? [] : await findMissingOnGroup(client, groups[0])],
    [
      "transactional ids",
      "--transactional-id",
      transactionalIds[0] === undefined ? [] : await findMissingToTransact(client, transactionalIds[0]),
    ],
  ] as const;
  const lacking = missing.filter(([, , names]) => names.length > 0);
  if (lacking.length === 0) return { mayReadSettings: !onTopic.includes("DESCRIBE_CONFIGS") };
  // For a tenant's user, the suggested ACLs must include the tenant's prefix, because ACLs are stored with full names.
  const tenant = await findOwnTenant(client).catch(ignoreTrouble);
  const prefix = tenant === undefined ? BENCH_PREFIX : `${tenant.name}.${BENCH_PREFIX}`;
  const needs = lacking.map(([noun, , names]) => `${names.join(", ")} on ${noun}`).join("; ");
  const grant = ([, flag, names]: (typeof lacking)[number]): string =>
    `weir acl add --allow-principal User:NAME ${names.map((name) => `--operation ${name}`).join(" ")} ${flag} ${toShellWord(prefix)} --resource-pattern-type prefixed`;
  throw nonRetryable(
    "authorization-failed",
    `the bench lacks permissions on names that begin with ${prefix}: ${needs}`,
    `ask an administrator to run ${lacking.map((each) => `"${grant(each)}"`).join(" and ")}, or to remove the ACL that denies them`,
  );
}

const listMissing = (needs: readonly Name[], allowed: number): Name[] =>
  allowed === NOT_TOLD ? [] : needs.filter((name) => (allowed & (1 << Operation[name])) === 0);

/** Checks the CREATE permission with a dry run of CreateTopics. Other errors are ignored here, because the real creation reports them. */
async function findMissingToCreate(client: KafkaClient, name: string): Promise<Name[]> {
  const wanted = { name, partitions: 1, replicationFactor: 1, settings: [] };
  const trouble = await requestTopic(await client.controller(), wanted, `topic ${name}`, true).then(() => undefined, keepTrouble);
  if (trouble?.retryable === true) throw trouble;
  return trouble?.code.endsWith("-authorization-failed") === true ? ["CREATE"] : [];
}

/** Lists the operations that the user lacks on the topic. That includes DESCRIBE_CONFIGS, although a run works without it. */
async function findMissingOnTopic(client: KafkaClient, name: string): Promise<Name[]> {
  const topic = await describeTopic(await client.any(), name);
  if (topic?.errorCode === ErrorCodes.TOPIC_AUTHORIZATION_FAILED) return ["DESCRIBE", ...TOPIC_NEEDS];
  return listMissing([...TOPIC_NEEDS, "DESCRIBE_CONFIGS"], topic?.topicAuthorizedOperations ?? NOT_TOLD);
}

/**
 * Describes the topic, which does not exist yet, to get its authorized operations. It prefers DescribeTopicPartitions, because Weir reports
 * a Metadata request for an unknown topic as a producer's mistake.
 */
async function describeTopic(connection: ClientConnection, name: string) {
  if (connection.serves(describeTopicPartitionsApi)) {
    const [topic] = (await connection.request(describeTopicPartitionsApi, newDescribeTopicPartitionsRequest({ topics: [{ name }] })))
      .topics;
    if (topic?.errorCode === ErrorCodes.TOPIC_AUTHORIZATION_FAILED || (topic?.topicAuthorizedOperations ?? NOT_TOLD) !== NOT_TOLD)
      return topic;
  }
  const request = (version: number) =>
    newMetadataRequest({
      topics: [newMetadataRequestTopic({ name })],
      allowAutoTopicCreation: false,
      includeTopicAuthorizedOperations: version >= 8,
    });
  return (await connection.request(metadataApi, request, { min: 4, max: 12 })).topics[0];
}

async function findMissingOnGroup(client: KafkaClient, group: string): Promise<readonly Name[]> {
  const search = newFindCoordinatorRequest({ key: group });
  const { errorCode } = await (await client.any()).request(findCoordinatorApi, search, { max: 3 });
  if (errorCode === ErrorCodes.GROUP_AUTHORIZATION_FAILED) return ["DESCRIBE", ...GROUP_NEEDS];
  const request = (version: number) => newDescribeGroupsRequest({ groups: [group], includeAuthorizedOperations: version >= 3 });
  // DescribeGroups is sent with version 5 at most. The consumer group does not exist yet, and from version 6 on that is an error.
  const [described] = (await (await client.coordinator(group)).request(describeGroupsApi, request, { max: 5 })).groups;
  expectNone(described?.errorCode ?? ErrorCodes.NONE, `group ${group}`);
  return listMissing(GROUP_NEEDS, described?.authorizedOperations ?? NOT_TOLD);
}

/**
 * Checks WRITE on a transactional id by sending InitProducerId, because no response lists the authorized operations for one. Any broker
 * will do, because it checks the permission before it finds that it is not the coordinator.
 */
async function findMissingToTransact(client: KafkaClient, transactionalId: string): Promise<Name[]> {
  const request = newInitProducerIdRequest({ transactionalId, transactionTimeoutMs: TRANSACTION_TIMEOUT_MS });
  const { errorCode } = await (await client.any()).request(initProducerIdApi, request, { max: 4 });
  return errorCode === ErrorCodes.TRANSACTIONAL_ID_AUTHORIZATION_FAILED ? ["WRITE"] : [];
}
