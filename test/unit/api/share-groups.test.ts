/** Share groups over the wire, with their real state. test/conformance/kafka/queue-answers/ compares whole answers with Kafka's. */
import { expect, test } from "bun:test";
import { SystemRandom } from "../../../src/base/system/system-random.ts";
import type { KafkaClient, TopicInfo } from "../../../src/client/kafka-client.ts";
import { ShareConsumer } from "../../../src/client/share-consumer.ts";
import { STANDARD_AUTHORIZER } from "../../../src/config/security/authorizer-settings.ts";
import type { ShareSummary } from "../../../src/coordinator/share-state-port.ts";
import { loadAddon } from "../../../src/native/load-addon.ts";
import type { ApiDefinition } from "../../../src/protocol/api-definition.ts";
import { ConfigResourceType } from "../../../src/protocol/config-resource.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { alterShareGroupOffsetsApi } from "../../../src/protocol/messages/alter-share-group-offsets.ts";
import { createAclsApi, newAclCreation } from "../../../src/protocol/messages/create-acls.ts";
import { deleteGroupsApi } from "../../../src/protocol/messages/delete-groups.ts";
import { deleteShareGroupOffsetsApi } from "../../../src/protocol/messages/delete-share-group-offsets.ts";
import { describeShareGroupOffsetsApi } from "../../../src/protocol/messages/describe-share-group-offsets.ts";
import { incrementalAlterConfigsApi } from "../../../src/protocol/messages/incremental-alter-configs.ts";
import { joinGroupApi, newJoinGroupRequest } from "../../../src/protocol/messages/join-group.ts";
import { listGroupsApi } from "../../../src/protocol/messages/list-groups.ts";
import { shareGroupDescribeApi } from "../../../src/protocol/messages/share-group-describe.ts";
import {
  newShareGroupHeartbeatRequest,
  type ShareGroupHeartbeatRequest,
  shareGroupHeartbeatApi,
} from "../../../src/protocol/messages/share-group-heartbeat.ts";
import { ZERO_UUID } from "../../../src/protocol/reader.ts";
import { AclResource, Operation } from "../../../src/security/authorizer.ts";
import { ApiHarnessOver } from "../support/api-harness.ts";
import { FakeMetadata } from "../support/fake-metadata.ts";
import { FakeShareOwners } from "../support/fake-share-ports.ts";
import { FakeStorage } from "../support/fake-storage.ts";
import { commit, fetchOffset } from "./groups-harness.ts";

async function start(settings: Readonly<Record<string, string>> = {}) {
  const owners = new FakeShareOwners();
  const all = { "group.share.assignment.interval.ms": "0", ...settings };
  const h = new ApiHarnessOver(all, new FakeStorage(), new FakeMetadata(), undefined, { shareOwners: owners });
  const { topicId } = h.metadata.addTopic("t", 2);
  h.metadata.addTopic("secret", 1);
  await h.services.groups.findCoordinator("g");
  const ask = async <Request, Response>(api: ApiDefinition<Request, Response>, version: number, request: Request): Promise<Response> => {
    const answer = h.callOverWire(api, version, request);
    for (let round = 0; round < 10; round++) await h.clock.settle().then(() => h.clock.advance(20));
    return answer;
  };
  const beat = (change: Partial<ShareGroupHeartbeatRequest> = {}) =>
    ask(shareGroupHeartbeatApi, 1, newShareGroupHeartbeatRequest({ groupId: "g", memberId: "a", subscribedTopicNames: ["t"], ...change }));
  const alter = (topicName: string, startOffset: bigint, ...indexes: number[]) =>
    ask(alterShareGroupOffsetsApi, 0, {
      groupId: "g",
      topics: [{ topicName, partitions: indexes.map((partitionIndex) => ({ partitionIndex, startOffset })) }],
    });
  const remove = (...names: string[]) =>
    ask(deleteShareGroupOffsetsApi, 0, { groupId: "g", topics: names.map((topicName) => ({ topicName })) });
  const offsets = async (version = 1) =>
    (await ask(describeShareGroupOffsetsApi, version, { groups: [{ groupId: "g", topics: null }] })).groups[0];
  const describe = async () => (await ask(shareGroupDescribeApi, 1, { groupIds: ["g"], includeAuthorizedOperations: false })).groups[0];
  return { h, owners, topicId, ask, beat, alter, remove, offsets, describe };
}

test("a member joins, is assigned, described and listed, and the group is deleted with its state", async () => {
  const { h, ask, beat, describe, topicId } = await start();
  expect(await beat()).toMatchObject({ errorCode: 0, memberEpoch: 2, assignment: { topicPartitions: [] } });
  const topicPartitions = [{ topicId, partitions: [0, 1] }];
  expect(await beat({ memberEpoch: 2, subscribedTopicNames: null })).toMatchObject({ memberEpoch: 3, assignment: { topicPartitions } });
  expect(await beat({ memberEpoch: 3, subscribedTopicNames: null })).toMatchObject({ memberEpoch: 3, assignment: null });
  expect(await describe()).toMatchObject({
    groupState: "Stable",
    assignorName: "simple",
    members: [{ memberId: "a", assignment: { topicPartitions } }],
  });
  const listed = await ask(listGroupsApi, 5, { statesFilter: [], typesFilter: ["Share"] });
  expect(listed.groups).toEqual([{ groupId: "g", protocolType: "share", groupState: "Stable", groupType: "share" }]);
  const deleteGroup = async () => (await ask(deleteGroupsApi, 2, { groupsNames: ["g"] })).results[0]?.errorCode;
  expect(await deleteGroup()).toBe(ErrorCodes.NON_EMPTY_GROUP);
  await beat({ memberEpoch: -1 });
  expect(await deleteGroup()).toBe(0);
  expect(await h.services.shareState.summarize({ groupId: "g", topicId, partition: 0 })).toBe("not-initialized");
  expect(await describe()).toMatchObject({ errorCode: ErrorCodes.GROUP_ID_NOT_FOUND, errorMessage: "Group g not found." });
});

test.each([
  [{ memberId: "m".repeat(37), groupId: "" }, null],
  [{ memberId: " ", groupId: "" }, "MemberId can't be empty."],
  [{ groupId: " ", rackId: "" }, "GroupId can't be empty."],
  [{ rackId: "" }, "RackId can't be empty."],
  [{ subscribedTopicNames: null }, "SubscribedTopicNames must be set in first request."],
  [{ memberEpoch: -2 }, "MemberEpoch is invalid."],
])("the heartbeat %j is invalid", async (change, errorMessage) => {
  const { beat } = await start();
  expect(await beat(change)).toMatchObject({ errorCode: ErrorCodes.INVALID_REQUEST, errorMessage });
});

test("the broker's size limit and the group's own settings apply", async () => {
  const { h, ask, beat, describe } = await start({ "group.share.max.size": "1" });
  const configs = Object.entries({ "share.heartbeat.interval.ms": "7000", "share.session.timeout.ms": "55000" }).map(([name, value]) => ({
    name,
    value,
    configOperation: 0,
  }));
  await ask(incrementalAlterConfigsApi, 1, {
    resources: [{ resourceType: ConfigResourceType.GROUP, resourceName: "g", configs }],
    validateOnly: false,
  });
  expect(await beat()).toMatchObject({ heartbeatIntervalMs: 7_000 });
  expect(await beat({ memberId: "b" })).toMatchObject({ errorCode: ErrorCodes.GROUP_MAX_SIZE_REACHED });
  await h.clock.advance(50_000);
  expect((await describe())?.groupState).toBe("Stable");
  await h.clock.advance(5_000);
  expect((await describe())?.groupState).toBe("Empty");
});

test("below share.version 1 no API of share groups is served, and no group is written", async () => {
  const { h, beat, alter, remove, offsets, describe } = await start();
  h.metadata.features.delete("share.version");
  const answers = [await beat(), await alter("t", 0n, 0), await remove("t"), await offsets(), await describe()];
  expect(answers.map((answer) => answer?.errorCode)).toEqual(answers.map(() => ErrorCodes.UNSUPPORTED_VERSION));
  expect(h.services.groups.list()).toEqual([]);
});

test("Weir's own consumer says that share groups are not served", async () => {
  const { h, beat } = await start();
  const client = {
    options: { clock: h.clock, random: new SystemRandom() },
    retrying: (attempt: () => unknown) => attempt(),
    coordinator: async () => ({ request: () => beat() }),
  } as unknown as KafkaClient;
  const consumer = new ShareConsumer(client, "g", { name: "t" } as TopicInfo, loadAddon());
  h.metadata.features.delete("share.version");
  await expect(consumer.poll(0, 1)).rejects.toThrow("the cluster does not serve share groups");
});

test("a share group neither replaces an empty group nor is replaced, and takes no commits", async () => {
  const share = await start();
  await share.alter("t", 0n, 0);
  const protocols = [{ name: "range", metadata: new Uint8Array(0) }];
  const join = newJoinGroupRequest({ groupId: "g", sessionTimeoutMs: 30_000, protocolType: "consumer", protocols });
  expect((await share.ask(joinGroupApi, 9, join)).errorCode).toBe(ErrorCodes.INCONSISTENT_GROUP_PROTOCOL);
  expect([await commit(share.h, 1n), await fetchOffset(share.h)]).toEqual([ErrorCodes.GROUP_ID_NOT_FOUND, -1n]);
  const classic = await start();
  await commit(classic.h, 1n);
  const refusal = { errorCode: ErrorCodes.GROUP_ID_NOT_FOUND, errorMessage: "Group g is not a share group." };
  expect([await classic.beat(), await classic.alter("t", 0n, 0), await classic.remove("t")]).toMatchObject([refusal, refusal, refusal]);
});

test("offsets are altered, described with their lag and deleted, partition by partition", async () => {
  const { owners, alter, remove, offsets } = await start();
  const altered = await alter("t", 4n, 1, 2, -1);
  expect(altered.responses[0]?.partitions.map(({ errorCode }) => errorCode)).toEqual([0, 3, 3]);
  const partitions = async (version?: number) => (await offsets(version))?.topics.flatMap((topic) => topic.partitions);
  owners.end = 10;
  expect(await partitions()).toMatchObject([{ partitionIndex: 1, startOffset: 4n, lag: 6n, errorCode: 0 }]);
  owners.end = 2;
  expect(await partitions()).toMatchObject([{ lag: 0n }]);
  owners.end = undefined;
  expect(await partitions()).toMatchObject([{ lag: -1n, errorCode: ErrorCodes.LEADER_NOT_AVAILABLE }]);
  expect(await partitions(0)).toMatchObject([{ startOffset: 4n, errorCode: 0 }]);
  expect((await remove("secret", "t", "absent")).responses).toMatchObject([
    { topicName: "t", errorCode: 0 },
    { topicName: "secret", errorCode: 3, errorMessage: "There is no offset information to delete." },
    { topicName: "absent", errorCode: 3 },
  ]);
  expect(await partitions()).toEqual([]);
});

test("the share coordinator ignores a deletion that names older state", async () => {
  const { h, topicId, alter, remove, offsets } = await start();
  const key = { groupId: "g", topicId, partition: 0 };
  await alter("t", 4n, 0);
  const { createdMs } = (await h.services.shareState.summarize(key)) as ShareSummary;
  await remove("t");
  await alter("t", 5n, 0);
  expect(await h.services.shareState.delete(key, createdMs)).toBe("version-fenced");
  expect((await offsets(0))?.topics).toMatchObject([{ partitions: [{ startOffset: 5n }] }]);
});

test("a topic without permissions is neither named nor changed, and changes are audited", async () => {
  const { h, ask, beat, alter, remove, offsets, describe } = await start({
    "authorizer.class.name": STANDARD_AUTHORIZER,
    "super.users": "User:admin",
  });
  const as = <Result>(user: string, request: () => Result): Result => {
    h.connection.principal = `User:${user}`;
    return request();
  };
  const allow = (resourceType: number, resourceName: string) =>
    newAclCreation({
      resourceType,
      resourceName,
      resourcePatternType: 3,
      principal: "User:ann",
      host: "*",
      permissionType: 3,
      operation: Operation.ALL,
    });
  await as("admin", () => ask(createAclsApi, 3, { creations: [allow(AclResource.GROUP, "g"), allow(AclResource.TOPIC, "t")] }));
  await alter("secret", 5n, 0);
  const refused = { errorCode: ErrorCodes.TOPIC_AUTHORIZATION_FAILED };
  expect((await as("ann", offsets))?.topics).toEqual([]);
  expect((await alter("secret", 0n, 0)).responses).toMatchObject([{ topicId: ZERO_UUID, partitions: [refused] }]);
  expect((await remove("secret")).responses).toMatchObject([refused]);
  expect(await beat({ subscribedTopicNames: ["t", "secret"] })).toMatchObject(refused);
  expect((await as("admin", offsets))?.topics).toMatchObject([{ partitions: [{ startOffset: 5n }] }]);
  await beat({ subscribedTopicNames: ["secret"] });
  expect(await as("ann", describe)).toMatchObject({ ...refused, members: [] });
  await as("admin", () => beat({ subscribedTopicNames: ["t", "hidden"] }));
  expect((await as("ann", describe))?.members).toMatchObject([{ subscribedTopicNames: ["t"] }]);
  const audited = h.logger.events.filter(({ event }) => event === "admin.action").map(({ message }) => message);
  expect(audited.at(-1)).toEndWith("g on secret-0");
});

test("with authorizer.log.only, describing a group logs the missing permission on an assigned topic", async () => {
  const { h, beat, describe } = await start({
    "authorizer.class.name": STANDARD_AUTHORIZER,
    "authorizer.log.only": "true",
    "super.users": "User:admin",
  });
  h.connection.principal = "User:admin";
  await beat();
  await beat({ memberEpoch: 2, subscribedTopicNames: null });
  h.connection.principal = "User:ann";
  expect(await describe()).toMatchObject({ errorCode: 0, members: [{ subscribedTopicNames: ["t"] }] });
  expect(h.logger.events.filter(({ event }) => event === "acl.would-refuse")).toMatchObject([
    { fields: { resourceName: "g" } },
    { fields: { principal: "User:ann", operation: "DESCRIBE", resourceName: "t" } },
  ]);
});
