/**
 * Checks for the dry run of a cluster link: whether the link's user has the permissions that it needs at the source, and what would not be
 * copied. Each function rejects with a Trouble.
 */

import { describeConfigs } from "../../client/admin/configs.ts";
import { expectNone } from "../../client/client-troubles.ts";
import type { KafkaClient, TopicInfo } from "../../client/kafka-client.ts";
import { ConfigResourceType } from "../../protocol/config-resource.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import { describeGroupsApi, newDescribeGroupsRequest } from "../../protocol/messages/describe-groups.ts";
import { listTransactionsApi, newListTransactionsRequest } from "../../protocol/messages/list-transactions.ts";
import { metadataApi, newMetadataRequest, newMetadataRequestTopic } from "../../protocol/messages/metadata.ts";
import { nameOf, Operation } from "../../security/authorizer.ts";
import type { CopiedSettings, SourceSetting } from "../controller/copied-settings.ts";
import { toSourceSetting } from "../controller/source-topics.ts";
import type { PlannedLink } from "../link-services.ts";
import { listEscaped } from "../permissions/source-permissions.ts";
import type { Findings } from "./findings.ts";

const TOPICS_PER_REQUEST = 200;
/**
 * The range of Metadata request versions that return the authorized operations of both topics and the cluster. Version 8 (Kafka 2.3) has
 * added them, and version 11 has removed those of the cluster.
 */
const OPERATIONS_VERSIONS = { min: 8, max: 10 };
const OPERATIONS_OMITTED = -(2 ** 31);

const allows = (operations: number, operation: number): boolean =>
  operations === OPERATIONS_OMITTED || (operations & (1 << operation)) !== 0;

export type Translate = (settings: readonly SourceSetting[]) => CopiedSettings;

export async function checkAccess(
  source: KafkaClient,
  link: PlannedLink,
  topics: readonly TopicInfo[],
  translate: Translate,
): Promise<Findings> {
  const connection = await source.any();
  const tells = connection.pickVersion(metadataApi, {}) >= OPERATIONS_VERSIONS.min;
  const lacking = new Map<number, string[]>([Operation.READ, Operation.WRITE, Operation.DESCRIBE_CONFIGS].map((each) => [each, []]));
  const dropped: string[] = [];
  const lowered: string[] = [];
  let describesCluster = true;
  for (let at = 0; at < topics.length; at += TOPICS_PER_REQUEST) {
    const names = topics.slice(at, at + TOPICS_PER_REQUEST).map(({ name }) => name);
    for (const { errorCode, resourceName, configs } of await describeConfigs(connection, ConfigResourceType.TOPIC, names)) {
      if (errorCode === ErrorCodes.TOPIC_AUTHORIZATION_FAILED) lacking.get(Operation.DESCRIBE_CONFIGS)?.push(resourceName);
      const copied = translate(configs.map(toSourceSetting));
      for (const { name, reason } of copied.dropped) dropped.push(`${name} of ${resourceName} (${reason})`);
      for (const { name, reason } of copied.lowered) lowered.push(`${name} of ${resourceName} (${reason})`);
    }
    if (!tells) continue;
    const request = newMetadataRequest({
      topics: names.map((name) => newMetadataRequestTopic({ name })),
      allowAutoTopicCreation: false,
      includeTopicAuthorizedOperations: true,
      includeClusterAuthorizedOperations: true,
    });
    const answer = await connection.request(metadataApi, request, OPERATIONS_VERSIONS);
    describesCluster = allows(answer.clusterAuthorizedOperations, Operation.DESCRIBE);
    for (const { name, topicAuthorizedOperations } of answer.topics) {
      for (const operation of link.forwards ? [Operation.READ, Operation.WRITE] : [Operation.READ])
        if (!allows(topicAuthorizedOperations, operation)) lacking.get(operation)?.push(name ?? "");
    }
  }
  const warnings: LinkProblem[] = [];
  if (!tells)
    warnings.push({ code: "source-rights-unknown", message: "the source does not report whether the link may read and write its topics" });
  if (!describesCluster) {
    const message = "the link sees only those groups of the source on which it has DESCRIBE";
    warnings.push({ code: "source-groups-hidden", message, remedy: "allow it DESCRIBE on the source's cluster and on all groups" });
  }
  if (dropped.length > 0) warnings.push({ code: "settings-dropped", message: `these settings are not copied: ${listEscaped(dropped)}` });
  if (lowered.length > 0) warnings.push({ code: "settings-lowered", message: `these settings are lower here: ${listEscaped(lowered)}` });
  const obstacles = [...lacking].flatMap(([operation, names]) => (names.length === 0 ? [] : [lacksPermission(operation, "topics", names)]));
  return { warnings, obstacles };
}

/**
 * Warns about the source's consumer groups that the link's user may not describe. `listings` has each group with its coordinator's node id.
 */
export async function checkGroupAccess(
  source: KafkaClient,
  listings: readonly { readonly groupId: string; readonly coordinator: number }[],
): Promise<Findings> {
  const hidden: string[] = [];
  for (const [nodeId, ofBroker] of Map.groupBy(listings, ({ coordinator }) => coordinator)) {
    const request = newDescribeGroupsRequest({ groups: ofBroker.map(({ groupId }) => groupId) });
    const { groups } = await (await source.broker(nodeId)).request(describeGroupsApi, request);
    for (const { errorCode, groupId } of groups) if (errorCode === ErrorCodes.GROUP_AUTHORIZATION_FAILED) hidden.push(groupId);
  }
  return { warnings: hidden.length === 0 ? [] : [lacksPermission(Operation.DESCRIBE, "groups", hidden)] };
}

function lacksPermission(operation: number, kind: string, names: readonly string[]): LinkProblem {
  const permission = nameOf(Operation, operation);
  const message = `the link lacks ${permission} on these ${kind} of the source: ${listEscaped(names)}`;
  return { code: "source-right-missing", message, remedy: `allow the link's principal ${permission} on them` };
}

export async function checkTransactions(source: KafkaClient): Promise<Findings> {
  const remedy = "stop such an application, promote its output topics, and start it on Weir";
  const ids = new Set<string>();
  for (const nodeId of await source.listBrokers()) {
    const connection = await source.broker(nodeId);
    if (!connection.serves(listTransactionsApi)) {
      const message = "the source cannot list its transactional producers, whose writes are not forwarded";
      return { warnings: [{ code: "transactions-unknown", message, remedy }] };
    }
    const { errorCode, transactionStates } = await connection.request(listTransactionsApi, newListTransactionsRequest());
    expectNone(errorCode, "the source's transactions cannot be listed");
    for (const { transactionalId } of transactionStates) ids.add(transactionalId);
  }
  const message = `the writes of these transactional producers are not forwarded: ${listEscaped([...ids].sort())}`;
  return { warnings: ids.size === 0 ? [] : [{ code: "transactional-producers", message, remedy }] };
}
