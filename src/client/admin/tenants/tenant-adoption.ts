/**
 * A new tenant takes over ("adopts") all existing resources whose names have its prefix. Some of them are not known to any single broker:
 * consumer groups, transactional ids and connected users. This file lists them, and checks them for conflicts.
 */
import { ErrorCodes } from "../../../protocol/error-codes.ts";
import { consumerGroupDescribeApi, newConsumerGroupDescribeRequest } from "../../../protocol/messages/consumer-group-describe.ts";
import { listTransactionsApi, newListTransactionsRequest } from "../../../protocol/messages/list-transactions.ts";
import { type AdoptionFinding, type AdoptionPlan, joinPlans, listSorted } from "../../../protocol/tenants/adoption.ts";
import { expectNone } from "../../client-troubles.ts";
import type { KafkaClient } from "../../kafka-client.ts";
import { readApplications } from "../clients/read-applications.ts";
import { readCommitted } from "../groups/committed-offsets.ts";
import { type Listing, readListings } from "../groups/group-listing.ts";
import { DESCRIBERS, type GroupType } from "../groups/group-view.ts";
import { readShareStarts } from "../groups/share-offsets.ts";

type Part = Partial<AdoptionPlan>;

/**
 * Completes the list of resources that a new tenant would take over. `ofBroker` is the part that one broker has reported. This function
 * adds consumer groups, transactional ids and connected users. It does not retry, and rejects if any broker does not respond.
 */
export async function completePlan(client: KafkaClient, tenant: string, ofBroker: Part): Promise<AdoptionPlan> {
  const prefix = `${tenant}.`;
  const parts = [ofBroker, await planTransactions(client, prefix), await planUsers(client, prefix)];
  for (const listing of await readListings(client, undefined))
    if (listing.groupId.startsWith(prefix)) parts.push(await planGroup(client, prefix, listing));
  const plan = joinPlans(parts);
  // Remove duplicates. A consumer group with settings is reported twice: by the broker (`ofBroker`), and by the listing of groups.
  const byKey = new Map(plan.adopted.map((each) => [`${each.kind} ${each.name}`, each]));
  return { ...plan, adopted: [...byKey.keys()].sort().map((key) => byKey.get(key)!) };
}

async function planGroup(client: KafkaClient, prefix: string, { groupId, groupType, coordinator }: Listing): Promise<Part> {
  const connection = await client.broker(coordinator);
  const type = groupType.toLowerCase() as GroupType;
  const view = (await (DESCRIBERS[type] ?? DESCRIBERS.classic)(connection, [groupId]))[0]?.();
  const stored =
    type === "share"
      ? (await readShareStarts(client, groupId)).map(({ topic }) => topic)
      : (await readCommitted(client, groupId)).map(({ name }) => name);
  const assigned = view?.members.flatMap((member) => member.assigned.map(({ topic }) => topic)) ?? [];
  const outside = [...stored, ...assigned, ...(view?.inputTopics ?? [])].filter((topic) => !topic.startsWith(prefix));
  const warnings: AdoptionFinding[] = [];
  if (outside.length > 0) {
    const message = `The group ${groupId} reads topics outside the tenant: ${listSorted(outside)}. Members cannot read them, nor join with such a subscription or topology.`;
    warnings.push({ code: "group-reads-outside", message, remedy: "Keep its applications on users that are no members." });
  }
  const adopted = [{ kind: "group" as const, name: groupId }];
  if (type !== "consumer") return { adopted, warnings };
  const [group] = (await connection.request(consumerGroupDescribeApi, newConsumerGroupDescribeRequest({ groupIds: [groupId] }))).groups;
  if (group?.errorCode !== ErrorCodes.GROUP_ID_NOT_FOUND) expectNone(group?.errorCode ?? ErrorCodes.NONE, `group ${groupId}`);
  const patterns = new Set(group?.members.flatMap(({ subscribedTopicRegex }) => subscribedTopicRegex || []));
  const effect = `would match only the tenant's topics, by their names without ${prefix}, also for users who are no members`;
  const remedy = `Subscribe by names, or leave ${prefix} out of the pattern at the time of the adoption.`;
  if (group?.members.length === 0) {
    const message = `The group ${groupId} has no members now. If it subscribes by a pattern, that ${effect}.`;
    warnings.push({ code: "pattern-unknown", message, remedy });
  }
  const describe = (pattern: string) => `The pattern ${pattern} of the group ${groupId} ${effect}.`;
  return {
    adopted,
    warnings,
    conflicts: [...patterns].map((pattern) => ({ code: "pattern-changes", message: describe(pattern), remedy })),
  };
}

async function planTransactions(client: KafkaClient, prefix: string): Promise<Part> {
  const read = async (nodeId: number) => {
    const { errorCode, transactionStates } = await (await client.broker(nodeId)).request(listTransactionsApi, newListTransactionsRequest());
    expectNone(errorCode, "transactional ids cannot be listed");
    return transactionStates.map(({ transactionalId }) => transactionalId).filter((id) => id.startsWith(prefix));
  };
  const ids = (await Promise.all((await client.listBrokers()).map(read))).flat();
  return { adopted: ids.map((name) => ({ kind: "transactional id", name })) };
}

/**
 * Finds the connected users whose names have the tenant's prefix. Users of certificates, tokens and JAAS files are not stored in the
 * cluster, so only their connections show them.
 */
async function planUsers(client: KafkaClient, prefix: string): Promise<Part> {
  const { applications, incompleteBrokers } = await readApplications(client, {});
  const users = new Set(applications.flatMap(({ principal }) => (principal?.startsWith(`User:${prefix}`) ? principal : [])));
  const conflicts = [...users].map((user) => ({
    code: "user-becomes-member",
    message: `${user} has been connected, and would become a member. Its clients would get the prefix before every name.`,
    remedy: "Give it another name, or change its clients to short names and accept the conflict.",
  }));
  const message = `These brokers have not listed all their clients, so a user with the prefix may be connected: ${incompleteBrokers.join(", ")}.`;
  const remedy = "Check that no certificate, token or JAAS file has such a user.";
  return { conflicts, warnings: incompleteBrokers.length === 0 ? [] : [{ code: "users-unknown", message, remedy }] };
}
