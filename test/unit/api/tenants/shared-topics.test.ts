/** A topic that the tenant `bank` or an operator shares with the tenant `shop`. `boundary.test.ts` sends every API. */

import { expect, test } from "bun:test";
import type { RequestContext } from "../../../../src/api/handler.ts";
import { CLIENTS_SERVICE } from "../../../../src/api/own/clients-report.ts";
import { FORMAT_LEVELS } from "../../../../src/metadata/cluster-format.ts";
import { readSubscription } from "../../../../src/protocol/consumer-protocol.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { consumerGroupHeartbeatApi, newConsumerGroupHeartbeatRequest } from "../../../../src/protocol/messages/consumer-group-heartbeat.ts";
import { createAclsApi } from "../../../../src/protocol/messages/create-acls.ts";
import { deleteAclsApi, newDeleteAclsFilter } from "../../../../src/protocol/messages/delete-acls.ts";
import { describeAclsApi } from "../../../../src/protocol/messages/describe-acls.ts";
import { joinGroupApi, newJoinGroupRequest } from "../../../../src/protocol/messages/join-group.ts";
import { metadataApi, newMetadataRequest } from "../../../../src/protocol/messages/metadata.ts";
import { toShortName, toStoredName } from "../../../../src/protocol/name-prefix.ts";
import { ZERO_UUID } from "../../../../src/protocol/reader.ts";
import { Writer } from "../../../../src/protocol/writer.ts";
import { type Acl, PatternType, Permission } from "../../../../src/security/acl.ts";
import { ACLS } from "../../../../src/security/acl-store.ts";
import { AclResource, Operation } from "../../../../src/security/authorizer.ts";
import { drive } from "../../controller/cluster-harness.ts";
import { makeApplication, makeClientError, makeClientTopic } from "../../support/applications.ts";
import { topicAcl } from "../../support/registry-guards.ts";
import { OPERATOR, startTenants } from "./tenant-harness.ts";

const { READ, WRITE, DESCRIBE, ALL } = Operation;
const [OWNER, LOANS, SHOWN] = ["User:bank.boss", "bank.loans", "__tenant.bank.loans"];
const EVERY_ACL = {
  ...{ resourceNameFilter: null, principalFilter: null, hostFilter: null },
  ...{ resourceTypeFilter: 1, patternTypeFilter: 1, operation: 1, permissionType: 1 },
};

async function start() {
  const broker = await startTenants({ "offsets.topic.num.partitions": "1", "group.initial.rebalance.delay.ms": "0" });
  const { api, as } = broker;
  const { topicId } = api.metadata.addTopic(LOANS);
  for (const name of ["bank.secrets", "plain"]) api.metadata.addTopic(name);
  const grant = async (by: string, acl: Acl, namePrefix = "") => {
    api.connection.namePrefix = namePrefix;
    const creations = [{ ...acl, resourcePatternType: acl.patternType, permissionType: acl.permission }];
    return (await as(by)(createAclsApi, 3, { creations })).results[0]!;
  };
  const listAllowed = (user: string, topic = LOANS, groups?: string[]) =>
    Object.entries(Operation).flatMap(([name, operation]) =>
      api.services.authorizer.isAllowed({ principal: `User:${user}`, host: "::1", groups }, operation, AclResource.TOPIC, topic)
        ? name
        : [],
    );
  return { ...broker, topicId, grant, listAllowed };
}

test("each stored name has exactly one short name, also an own one that looks like a shared one", () => {
  const names = {
    loans: "shop.loans",
    "bank.loans": "shop.bank.loans",
    [SHOWN]: LOANS,
    "__tenant.shop.loans": "shop.__tenant.shop.loans",
    "__tenant.shop.__tenant.bank.loans": "shop.__tenant.bank.loans",
    "__tenant.plain": "plain",
    "__tenant.Acme.v1": "Acme.v1",
    "__tenant.shop.__tenant.plain": "shop.__tenant.plain",
    "__tenant.": "shop.__tenant.",
  };
  expect(Object.keys(names).map((name) => toStoredName("shop.", name))).toEqual(Object.values(names));
  expect(Object.values(names).map((name) => toShortName("shop.", name))).toEqual(Object.keys(names));
  expect([toShortName("shop.", ""), toStoredName("", SHOWN)]).toEqual(["", SHOWN]);
});

test("the owner's administrator grants, lists and revokes, and the reader's administrator only sees the topic", async () => {
  const { api, as, grant, listAllowed } = await start();
  expect(await grant(OWNER, topicAcl("__tenant.shop.bob", READ, "loans"), "bank.")).toMatchObject({ errorCode: 0 });
  expect(["shop.bob", "shop.alice", "shop.carl"].map((user) => listAllowed(user))).toEqual([["READ", "DESCRIBE"], ["DESCRIBE"], []]);
  expect(listAllowed("shop.bob", "bank.secrets")).toEqual([]);
  const { resources } = await as(OWNER)(describeAclsApi, 3, EVERY_ACL);
  expect(resources).toMatchObject([{ resourceName: "loans", acls: [{ principal: "User:__tenant.shop.bob" }] }]);
  api.connection.namePrefix = "";
  await as("User:shop.alice")(deleteAclsApi, 3, { filters: [newDeleteAclsFilter(EVERY_ACL)] });
  expect(listAllowed("shop.bob")).toContain("READ");
  await as(OWNER)(deleteAclsApi, 3, { filters: [newDeleteAclsFilter(EVERY_ACL)] });
  expect([listAllowed("shop.bob"), listAllowed("shop.alice")]).toEqual([[], []]);
});

test("a grant can name all members, a group of theirs or a prefix, and every DENY wins", async () => {
  const { grant, listAllowed, setTenant } = await start();
  await setTenant("pay", {});
  await grant(OWNER, topicAcl("shop.*", READ, "bank.l", { patternType: PatternType.PREFIXED }));
  await grant(OWNER, topicAcl("shop.eve", ALL, LOANS, { permission: Permission.DENY }));
  await grant(OPERATOR, topicAcl("shop.mal", ALL, "*", { permission: Permission.DENY }));
  await grant(OWNER, { ...topicAcl("", READ, "bank.secrets"), principal: "Group:shop.audit" });
  expect(["shop.bob", "shop.eve", "shop.mal", "pay.bob", "shop"].map((user) => listAllowed(user).length)).toEqual([2, 0, 0, 0, 0]);
  expect(["shop.bob", "pay.bob"].map((user) => listAllowed(user, "bank.secrets", ["Group:shop.audit"]).length)).toEqual([2, 0]);
});

test("wider ACLs share nothing, and neither does a closed tenant", async () => {
  const { api, grant, listAllowed, setTenant } = await start();
  const wider = [topicAcl("shop.bob", READ, "*"), topicAcl("*", READ, LOANS), topicAcl("shop.bob", ALL, LOANS)];
  await api.metadata.alterConfigs(
    ACLS.planChanges(
      api.metadata.image,
      wider.map((acl) => [acl, true]),
    ),
  );
  expect(listAllowed("shop.bob")).toEqual([]);
  await grant(OWNER, topicAcl("shop.bob", READ, LOANS));
  for (const tenant of ["bank", "shop"]) {
    await setTenant(tenant, { isClosed: true });
    expect(listAllowed("shop.bob")).toEqual([]);
    expect((await grant(OPERATOR, topicAcl("shop.carl", READ, LOANS))).errorMessage).toContain(`${tenant} is closed`);
    await setTenant(tenant, {});
    expect(listAllowed("shop.bob")).toEqual(["READ", "DESCRIBE"]);
  }
});

test("only an operator grants, sees and revokes the share of a topic outside all tenants, which needs no acceptance", async () => {
  const { api, as, grant, listAllowed } = await start();
  api.metadata.addTopic("plain-secrets");
  api.metadata.addTopic("shop.plain");
  expect(await grant(OPERATOR, topicAcl("shop.bob", READ, "plain"))).toMatchObject({ errorCode: 0 });
  const users = ["shop.bob", "shop.alice", "shop.carl", "bank.boss"];
  expect(users.map((user) => listAllowed(user, "plain"))).toEqual([["READ", "DESCRIBE"], ["DESCRIBE"], [], []]);
  expect(listAllowed("shop.bob", "plain-secrets")).toEqual([]);
  await grant(OPERATOR, topicAcl("shop.bob", READ, "shop.plain"));
  api.connection.namePrefix = "shop.";
  const { topics } = await as("User:shop.bob")(metadataApi, 12, newMetadataRequest({ topics: null }));
  expect(topics.map(({ name }) => name).sort()).toEqual(["__tenant.plain", "plain"]);
  expect(api.services.tenants.listSharedTopics("shop.g", ".*")).toEqual(["plain"]);
  api.connection.namePrefix = "";
  for (const admin of ["User:shop.alice", OWNER]) await as(admin)(deleteAclsApi, 3, { filters: [newDeleteAclsFilter(EVERY_ACL)] });
  expect((await as("User:shop.alice")(describeAclsApi, 3, EVERY_ACL)).resources).toEqual([]);
  expect(listAllowed("shop.bob", "plain")).toContain("READ");
  await as(OPERATOR)(deleteAclsApi, 3, { filters: [newDeleteAclsFilter(EVERY_ACL)] });
  expect(users.flatMap((user) => listAllowed(user, "plain"))).toEqual([]);
});

test("a prefix outside all tenants shares no tenant's topic and no internal one, and every DENY wins", async () => {
  const { grant, listAllowed } = await start();
  for (const prefix of ["ban", "_", "sh"])
    expect(await grant(OPERATOR, topicAcl("shop.*", READ, prefix, { patternType: PatternType.PREFIXED }))).toMatchObject({ errorCode: 0 });
  await grant(OPERATOR, topicAcl("shop.*", ALL, "bananas", { permission: Permission.DENY }));
  await grant(OPERATOR, topicAcl("*", ALL, "bands", { permission: Permission.DENY }));
  const [shared, internal] = [
    ["banners", "banners.v1", "_events"],
    ["_schemas", "__consumer_offsets", "__bank.loans.before-resync"],
  ];
  const topics = [...shared, ...internal, LOANS, "bananas", "bands", "shipments"];
  expect(topics.filter((topic) => listAllowed("shop.bob", topic).length > 0)).toEqual(shared);
});

test("a tenant that adopts a shared topic becomes its owner", async () => {
  const { api, as, grant, listAllowed, setTenant } = await start();
  api.metadata.addTopic("acme.orders");
  await grant(OPERATOR, topicAcl("shop.bob", READ, "acme.orders"));
  await grant(OPERATOR, topicAcl("shop.carl", READ, "acme", { patternType: PatternType.PREFIXED }));
  const listReaders = () => ["shop.bob", "shop.carl"].filter((user) => listAllowed(user, "acme.orders").includes("READ"));
  expect(listReaders()).toEqual(["shop.bob", "shop.carl"]);
  await setTenant("acme", { adopts: true, admins: ["User:acme.boss"] });
  expect(listReaders()).toEqual(["shop.bob"]);
  await as("User:acme.boss")(deleteAclsApi, 3, { filters: [newDeleteAclsFilter(EVERY_ACL)] });
  expect(listReaders()).toEqual([]);
});

test("nothing outside all tenants is shared while brokers of the previous release may run", async () => {
  const { api, grant, listAllowed } = await start();
  api.metadata.formatLevel = FORMAT_LEVELS.outsideShares - 1;
  const acl = topicAcl("shop.bob", READ, "plain");
  expect((await grant(OPERATOR, acl)).errorMessage).toContain("weir features upgrade weir.format=20");
  // A link stores the ACLs of its source unchecked.
  await api.metadata.alterConfigs(ACLS.planChanges(api.metadata.image, [[acl, true]]));
  await grant(OWNER, topicAcl("shop.bob", READ, LOANS));
  expect([listAllowed("shop.bob", "plain"), listAllowed("shop.bob")]).toEqual([[], ["READ", "DESCRIBE"]]);
});

test.each([
  [OWNER, topicAcl("shop.bob", WRITE, LOANS), "only for reading"],
  [OPERATOR, topicAcl("shop.bob", ALL, LOANS), "only for reading"],
  [OWNER, topicAcl("shop.bob", READ, "bank.lones"), "has no topic bank.lones"],
  [OWNER, topicAcl("shob.bob", READ, LOANS), "there is no tenant shob"],
  [OWNER, topicAcl("shop.bob", READ, `bank.${"x".repeat(240)}`), "too long"],
  ["User:shop.alice", topicAcl("shop.bob", READ, LOANS), "Ask its owner"],
  [OPERATOR, topicAcl("shop.bob", DESCRIBE, "plane"), "The cluster has no topic plane"],
  [OPERATOR, topicAcl("shop.bob", WRITE, "plain"), "only for reading"],
  [OPERATOR, topicAcl("shop.bob", READ, "__consumer_offsets"), "cannot be shared"],
  [OPERATOR, topicAcl("shop.bob", READ, "_schemas"), "cannot be shared"],
  ["User:shop.alice", topicAcl("shop.bob", READ, "plain"), "or an operator"],
  [OWNER, topicAcl("shop.bob", READ, "plain"), "must both begin with"],
  [OPERATOR, topicAcl("shop.bob", READ, "bank.g", { resourceType: AclResource.GROUP }), "no effect"],
])("a grant that would do nothing is rejected with its cause: %#", async (by, acl, cause) => {
  const { api, grant } = await start();
  api.metadata.addTopic(`bank.${"x".repeat(240)}`);
  expect((await grant(by, acl)).errorMessage).toContain(cause);
  expect(ACLS.get(api.metadata.image, acl)).toBeUndefined();
});

test("a reader lists the shared topic beside its own of the same name, and a pattern matches the name that it sees", async () => {
  const { api, as, grant, topicId } = await start();
  api.metadata.addTopic("shop.bank.loans");
  for (const by of [OWNER, "User:shop.alice"]) await grant(by, topicAcl("shop.alice", READ, LOANS));
  await api.services.groups.findCoordinator("any");
  api.connection.namePrefix = "shop.";
  const ask = as("User:shop.alice");
  const { topics } = await ask(metadataApi, 12, newMetadataRequest({ topics: null }));
  expect(topics.map(({ name }) => name).sort()).toEqual([SHOWN, "bank.loans"]);
  const joining = { groupId: "g", memberId: "m", rebalanceTimeoutMs: 1000, topicPartitions: [], subscribedTopicRegex: "__tenant\\..*" };
  const { assignment } = await ask(consumerGroupHeartbeatApi, 1, newConsumerGroupHeartbeatRequest(joining));
  expect(assignment?.topicPartitions).toMatchObject([{ topicId }]);
  const refused = await ask(metadataApi, 12, newMetadataRequest({ topics: [{ name: "__tenant.bank.secrets", topicId: ZERO_UUID }] }));
  expect(refused.topics).toMatchObject([{ name: "__tenant.bank.secrets", errorCode: ErrorCodes.TOPIC_AUTHORIZATION_FAILED }]);
});

test("a classic consumer joins for its other topics if one of them is not shared", async () => {
  const { api, as, grant } = await start();
  await grant(OWNER, topicAcl("shop.alice", READ, LOANS));
  await api.services.groups.findCoordinator("any");
  api.connection.namePrefix = "shop.";
  const writer = new Writer();
  writer.writeInt16(0);
  writer.writeArrayLength(3);
  for (const topic of ["own", SHOWN, "__tenant.bank.secrets"]) writer.writeString(topic, "topic");
  writer.writeInt32(-1);
  const protocols = [{ name: "range", metadata: writer.toBytes() }];
  const request = newJoinGroupRequest({
    groupId: "g",
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 1000,
    protocolType: "consumer",
    protocols,
  });
  const { members } = await drive(api.clock, as("User:shop.alice")(joinGroupApi, 3, request));
  expect(readSubscription(members[0]!.metadata)?.topics).toEqual(["own", SHOWN]);
});

test("the owner's administrator sees who reads a shared topic, and nothing else of that application", async () => {
  const { api, grant } = await start();
  const topics = [makeClientTopic(LOANS), makeClientTopic("shop.own")];
  const applications = [makeApplication({ principal: "User:shop.bob", clientId: "reader", topics, errors: [makeClientError({})] })];
  Object.assign(api.services, { applications: { report: () => ({ applications, forgottenCount: 0 }) } });
  const ask = () => CLIENTS_SERVICE.answer(api.services, {}, { apiName: "", connection: { principal: OWNER, host: "" } } as RequestContext);
  expect(ask()).toMatchObject({ applications: [] });
  await grant(OWNER, topicAcl("shop.bob", READ, LOANS));
  expect(ask()).toMatchObject({ applications: [{ clientId: "reader", topics: [{ name: LOANS }], addresses: [], errors: [] }] });
});
