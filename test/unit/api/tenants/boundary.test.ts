// Slow: `npm test` leaves this file to CI.
/**
 * Every API in every version, and each of Weir's own calls, as a member of the tenant `shop` with the names and ids of others. Two brokers
 * get the same requests (`twin-brokers.ts`). Equal answers show that no name, record or figure of others is in them.
 */

import { expect, setDefaultTimeout, test } from "bun:test";
import { OWN_SERVICES } from "../../../../src/api/own/own-calls.ts";
import type { ApiDefinition } from "../../../../src/protocol/api-definition.ts";
import { newCreateDelegationTokenRequest } from "../../../../src/protocol/messages/create-delegation-token.ts";
import { newCreatableTopic, newCreateTopicsRequest } from "../../../../src/protocol/messages/create-topics.ts";
import { newDeleteAclsFilter } from "../../../../src/protocol/messages/delete-acls.ts";
import { newDeleteTopicState, newDeleteTopicsRequest } from "../../../../src/protocol/messages/delete-topics.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../../../src/protocol/messages/describe-cluster.ts";
import { newDescribeDelegationTokenRequest } from "../../../../src/protocol/messages/describe-delegation-token.ts";
import { newDescribeTopicPartitionsRequest } from "../../../../src/protocol/messages/describe-topic-partitions.ts";
import { newListTransactionsRequest } from "../../../../src/protocol/messages/list-transactions.ts";
import { newMetadataRequest } from "../../../../src/protocol/messages/metadata.ts";
import { newSyncGroupRequest } from "../../../../src/protocol/messages/sync-group.ts";
import { toShortName } from "../../../../src/protocol/name-prefix.ts";
import { ACLS } from "../../../../src/security/acl-store.ts";
import { Operation } from "../../../../src/security/authorizer.ts";
import { ASK_FOR_ALL, REQUESTS } from "../../../support/every-request.ts";
import { ApiHarness } from "../../support/api-harness.ts";
import { topicAcl } from "../../support/registry-guards.ts";
import { OPERATOR } from "./tenant-harness.ts";
import { API_RULES, CALL_RULES, type Rule } from "./tenant-rules.ts";
import { aim, type Owner, startTwin, type Twin } from "./twin-brokers.ts";

setDefaultTimeout(1_200_000);

const { handlers: SERVED } = new ApiHarness();

test("each API and each own call has a rule for tenants", () => {
  expect([...API_RULES.keys()].sort()).toEqual(Array.from(SERVED.values(), ({ api }) => api.name).sort());
  expect(OWN_SERVICES.filter(({ call }) => !CALL_RULES.some((rule) => rule.call === call))).toEqual([]);
});

type MakeMore = (version: number, topic: string, owner: Owner) => unknown[];

const copyOf = (configs: Record<string, string>) =>
  newCreatableTopic({
    name: "shop.copy",
    numPartitions: -1,
    replicationFactor: -1,
    configs: Object.entries(configs).map(([name, value]) => ({ name, value })),
  });

/** The ways to a topic, a user or a token that `every-request.ts` does not take. */
const MORE: Readonly<Record<number, MakeMore>> = {
  3: (version, _topic, { topicId }) => (version < 12 ? [] : [newMetadataRequest({ topics: [{ name: null, topicId }] })]),
  14: (version) => (version < 5 ? [] : [newSyncGroupRequest({ groupId: "g", protocolType: "consumer", protocolName: "range" })]),
  19: (_version, topic, { prefix }) =>
    [
      newCreatableTopic({ name: topic, numPartitions: 1, replicationFactor: 1 }),
      copyOf({ "weir.fork.source": topic, "weir.fork.at": "0" }),
      copyOf({ "weir.undelete.source": `${prefix}gone` }),
    ].map((each) => newCreateTopicsRequest({ topics: [each], validateOnly: true })),
  20: (version, topic, { topicId, prefix }) => {
    if (prefix === "shop.") return [];
    return [newDeleteTopicsRequest(version < 6 ? { topicNames: [topic] } : { topics: [newDeleteTopicState({ name: null, topicId })] })];
  },
  31: () => {
    const any = { resourceNameFilter: null, principalFilter: null, hostFilter: null };
    return [{ filters: [newDeleteAclsFilter({ ...any, resourceTypeFilter: 1, patternTypeFilter: 1, operation: 1, permissionType: 1 })] }];
  },
  38: (version, _topic, { prefix }) => {
    const owner = version < 3 ? {} : { ownerPrincipalType: "User", ownerPrincipalName: `${prefix}app` };
    return prefix === "shop."
      ? []
      : [
          newCreateDelegationTokenRequest({
            ...owner,
            renewers: version < 3 ? [{ principalType: "User", principalName: `${prefix}app` }] : [],
          }),
        ];
  },
  39: (_version, _topic, { hmac }) => [{ hmac, renewPeriodMs: 1000n }],
  40: (_version, _topic, { hmac }) => [{ hmac, expiryTimePeriodMs: 1000n }],
  41: () => [newDescribeDelegationTokenRequest({ owners: null })],
  50: (_version, _topic, { prefix }) => [{ users: [{ name: `${prefix}app` }] }],
  51: (_version, _topic, { prefix }) => [{ deletions: [{ name: `${prefix}app`, mechanism: 1 }], upsertions: [] }],
  66: (version) => [newListTransactionsRequest(version < 2 ? { producerIdFilters: [5n] } : { transactionalIdPattern: ".*x" })],
  75: (_version, topicName) => [newDescribeTopicPartitionsRequest({ responsePartitionLimit: 1, cursor: { topicName, partitionIndex: 1 } })],
};

interface Case {
  readonly title: string;
  readonly rule: Rule | undefined;
  readonly api: ApiDefinition<unknown, unknown>;
  readonly version: number;
  readonly request: unknown;
}

/** `ofTopics` has the topics and users. `ofGroups` has the groups, the transactional ids and the producer id. */
function* listCases(ofTopics: Owner, ofGroups: Owner): Generator<Case> {
  const topic = `${ofTopics.prefix}orders`;
  for (const { api, minVersion, maxVersion } of SERVED.values()) {
    for (let version = minVersion; version <= maxVersion; version++) {
      const usual = [REQUESTS.get(api.key)?.(version, topic, ofTopics.topicId), ASK_FOR_ALL[api.key]?.(version)];
      for (const request of [...usual, ...(MORE[api.key]?.(version, topic, ofTopics) ?? [])].filter(Boolean))
        yield { title: `${api.name} ${version}`, rule: API_RULES.get(api.name), api, version, request: aim(request, ofGroups) };
    }
  }
  for (const { name: title, rule, write } of CALL_RULES) {
    for (const unknownTaggedFields of write(topic, `${ofGroups.prefix}g`, ofTopics.topicId))
      yield { title, rule, api: describeClusterApi, version: 2, request: newDescribeClusterRequest({ unknownTaggedFields }) };
  }
}

/** The position of the metadata log, and what is drawn at random. */
const UNEQUAL = new Set(["finalizedFeaturesEpoch", "sessionId", "clientInstanceId", "subscriptionId", "tokenId", "hmac"]);

function toText(message: unknown, ignored: ReadonlySet<string> = new Set()): string {
  return JSON.stringify(message, function (this: Record<string, unknown>, name) {
    const value = this[name];
    if (ignored.has(name)) return undefined;
    if (value instanceof Uint8Array) return Buffer.from(value).toString("latin1");
    return typeof value === "bigint" ? `${value}` : value;
  });
}

/** As in Kafka, the id of a topic that does not exist is UNKNOWN_TOPIC_ID. Nobody can guess an id. */
const equateIds = (answer: string): string =>
  answer.replaceAll('rrorCode":100', 'rrorCode":29').replaceAll("This server does not host this topic ID.", "Topic authorization failed.");
/** Old versions of DescribeLogDirs and ElectLeaders have no error code, and answer with an empty list. */
const isRefusal = (answer: string): boolean => /rrorCode":(29|30|31|53|65)\b|"(results|replicaElectionResults)":\[\]/.test(answer);
/** A cursor only says where a list goes on. This OffsetFetch has no place for a code, and this SyncGroup is invalid. */
const NEVER_REFUSED = /"cursor":\{|^OffsetFetch 1\{.*"topics":\[\]|^SyncGroup 5.*"protocolType":null/;
const namesOthers = (text: string): boolean => /bank\.|plain-/.test(text);

/** What an operator is told about the others, by API, and what the metadata log has of them. */
async function describeOthers({ api, as }: Twin, others: readonly Owner[]): Promise<Record<string, string>> {
  const told: Record<string, string> = {};
  for (const owner of others) {
    for (const key of [2, 9, 15, 61, 65, 69, 77, 89, 90]) {
      const { api: definition, maxVersion } = api.handler(key);
      const request = aim(REQUESTS.get(key)?.(maxVersion, `${owner.prefix}orders`, owner.topicId), owner);
      told[`${definition.name} of ${owner.prefix}`] = toText(await as(OPERATOR)(definition, maxVersion, request));
    }
  }
  const topics = [...api.metadata.topics.values(), ...api.metadata.hidden].map((each) => toText({ ...each, configs: [...each.configs] }));
  const entries = [...api.metadata.configs].flatMap(([resource, texts]) => Array.from(texts, (entry) => `${resource} ${entry}`));
  const isInside = (entry: string): boolean => /^\d+:(\d:\d:)?shop\.\S* (?!\S*User:(?!shop\.))|"owner":"User:shop\./.test(entry);
  return {
    ...told,
    topics: topics.filter((each) => !each.includes('"shop.')).join("\n"),
    entries: entries.filter((each) => !isInside(each)).join("\n"),
  };
}

const LENIENT = {
  "super.users": `${OPERATOR};User:shop.alice;User:shop.bob`,
  "authorizer.log.only": "true",
  "allow.everyone.if.no.acl.found": "true",
  "transaction.partition.verification.enable": "false",
};

test.each([
  ["an administrator with stored names", "User:shop.alice", "", {}],
  ["a member with stored names and ACLs for everything", "User:shop.bob", "", {}],
  ["a member with stored names that is a super user where ACLs only log", "User:shop.bob", "", LENIENT],
  ["an administrator with short names that is a super user where ACLs only log", "User:shop.alice", "shop.", LENIENT],
  ["a member with short names and ACLs for everything", "User:shop.bob", "shop.", {}],
])("%s learns and changes nothing outside its tenant", async (_title, principal, namePrefix, settings) => {
  const [crowded, lonely] = [await startTwin("crowded", settings), await startTwin("lonely", settings)];
  const { others } = crowded;
  const [bank, plain] = others as [Owner, Owner];
  const shop = namePrefix === "" ? crowded.shop : { ...crowded.shop, prefix: "" };
  const before = await describeOthers(crowded, others);
  const ofNobody = await describeOthers(lonely, others);
  expect(Object.keys(before).filter((name) => before[name] === ofNobody[name] && !name.startsWith("DescribeGroups"))).toEqual([]);

  for (const { api } of [crowded, lonely]) api.connection.namePrefix = namePrefix;
  const [faults, sent] = [new Set<string>(), new Set<string>()];
  const aims = [
    [bank, shop],
    [plain, plain],
    [shop, bank],
    [shop, { ...shop, producerId: bank.producerId }],
  ] as const;
  for (const [ofTopics, ofGroups] of aims) {
    for (const { title, rule, api, version, request } of listCases(ofTopics, ofGroups)) {
      const asked = toText(request);
      if (sent.has(title + asked)) continue;
      sent.add(title + asked);
      const ask = async ({ as }: Twin) => toText(await as(principal)(api, version, request), UNEQUAL);
      const [answer, lonelyAnswer] = [await ask(crowded), await ask(lonely)];
      if (equateIds(answer) !== equateIds(lonelyAnswer)) faults.add(`${title} depends on others: ${answer} ${lonelyAnswer}`);
      // With short names, each name is inside, also "bank.orders".
      if (answer.includes("root") || (namePrefix === "" && namesOthers(answer) && !namesOthers(asked)))
        faults.add(`${title} names others: ${answer}`);
      const isOutside = ofTopics === plain && namePrefix === "" && namesOthers(asked) && !NEVER_REFUSED.test(title + asked);
      if ((rule === "operators" || (rule === "inside" && isOutside)) && !isRefusal(answer))
        faults.add(`${title} is not refused: ${answer}`);
    }
  }
  expect([...faults]).toEqual([]);
  crowded.api.connection.namePrefix = "";
  expect(await describeOthers(crowded, others)).toEqual(before);
});

/** The APIs and own calls that serve a shared topic. */
const FOR_READERS =
  `Fetch ListOffsets Metadata OffsetForLeaderEpoch DescribeTopicPartitions DescribeProducers OffsetCommit OffsetFetch OffsetDelete
  TxnOffsetCommit ConsumerGroupHeartbeat ConsumerGroupDescribe StreamsGroupHeartbeat StreamsGroupDescribe ShareGroupHeartbeat ShareGroupDescribe
  ShareFetch ShareAcknowledge DescribeShareGroupOffsets AlterShareGroupOffsets DeleteShareGroupOffsets`
    .split(/\s+/)
    .concat("figures", "registry", "open transactions", "outcome of a transaction");
/** They show what the reader itself has done. DeleteTopics names the topic in its rejection. */
const AFTER_READING = ["DescribeTransactions", "ListTransactions", "ListGroups", "clients", "costs of tenants", "DeleteTopics"];

test.each([
  ["stored names", "", "bank."],
  ["short names", "shop.", "bank."],
  ["stored names and a topic outside all tenants", "", "plain-"],
  ["short names and a topic outside all tenants", "shop.", "plain-"],
])(
  "with %s, the reader of a shared topic gets only what reading needs, and changes nothing of the owner",
  async (_title, namePrefix, stored) => {
    const [sharing, closed] = [await startTwin("crowded", LENIENT), await startTwin("crowded", LENIENT)];
    const { metadata } = sharing.api;
    const grants = ["orders", "gone"].map((topic) => [topicAcl("shop.alice", Operation.READ, stored + topic), true] as const);
    await metadata.alterConfigs(ACLS.planChanges(metadata.image, grants));
    const before = await describeOthers(sharing, sharing.others);
    const [owner, shop] = [
      { ...sharing.others.find(({ prefix }) => prefix === stored)!, prefix: toShortName(namePrefix, stored) },
      { ...sharing.shop, prefix: namePrefix === "" ? "shop." : "" },
    ];
    for (const { api } of [sharing, closed]) api.connection.namePrefix = namePrefix;
    const [changed, answers] = [new Set<string>(), [] as string[]];
    for (const { title, api, version, request } of [...listCases(owner, shop), ...listCases(owner, owner)]) {
      const ask = async ({ as }: Twin) => toText(await as("User:shop.alice")(api, version, request), UNEQUAL);
      const answer = await ask(sharing);
      if (answer === (await ask(closed))) continue;
      changed.add(title.replace(/ \d+$/, ""));
      if (!toText(request).includes(`${stored}g`)) answers.push(answer);
    }
    expect([...changed].filter((name) => ![...FOR_READERS, ...AFTER_READING].includes(name)).sort()).toEqual([]);
    expect(answers.some((answer) => answer.includes(`${stored}record`))).toBe(true);
    expect(answers.filter((answer) => namesOthers(answer.replaceAll(`${stored}orders`, "").replaceAll(`${stored}record`, "")))).toEqual([]);
    sharing.api.connection.namePrefix = "";
    expect(await describeOthers(sharing, sharing.others)).toEqual(before);
  },
);
