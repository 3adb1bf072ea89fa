/** What the handlers of streams groups add: internal topics with the caller's permissions and quota, descriptions, and the switches. */
import { describe, expect, test } from "bun:test";
import { TOPOLOGY_PLUGIN } from "../../../../src/config/checks/group-checks.ts";
import { STANDARD_AUTHORIZER } from "../../../../src/config/security/authorizer-settings.ts";
import { OwnResourceType } from "../../../../src/metadata/own-resources.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { createAclsApi, newAclCreation } from "../../../../src/protocol/messages/create-acls.ts";
import {
  newTopologyDescriptionNode,
  streamsGroupTopologyDescriptionUpdateApi,
} from "../../../../src/protocol/messages/streams-group-topology-description-update.ts";
import { AclResource, Operation } from "../../../../src/security/authorizer.ts";
import { nameQuotaEntity, QuotaKey } from "../../../../src/security/quota-entity.ts";
import { internal, StreamsWorld, topologyOf } from "./streams-world.ts";

const compacted = { ...internal("counts"), replicationFactor: 3, topicConfigs: [{ key: "cleanup.policy", value: "compact" }] };
const grouping = (changelog = compacted, partitions = 2) =>
  topologyOf(
    { sourceTopics: ["t"], repartitionSinkTopics: ["by-key"] },
    { repartitionSourceTopics: [internal("by-key", partitions)], stateChangelogTopics: [changelog] },
  );
const MISSING = "Internal topics are missing:";
const detailOf = ({ status }: { status: { statusDetail: string }[] | null }) => status?.map(({ statusDetail }) => statusDetail).join();

describe("internal topics", () => {
  test("are created with their settings, and the next heartbeat has tasks and an empty list of statuses", async () => {
    const world = await StreamsWorld.start();
    const a = world.member("a", { topology: grouping() });
    expect({ detail: detailOf(await a.beat()), active: a.active }).toEqual({ detail: `${MISSING} by-key, counts`, active: [] });
    const configs = new Map([["cleanup.policy", "compact"]]);
    expect(world.api.metadata.topics.get("counts")).toMatchObject({ partitionCount: 2, replicationFactor: 3, configs });
    expect({ status: (await a.beat()).status, activeCount: a.active.length }).toEqual({ status: [], activeCount: 6 });
  });

  test("have one attempt at a time, and a pause after a failure", async () => {
    const world = await StreamsWorld.start();
    const { metadata, clock } = world.api;
    const attempts: PromiseWithResolvers<never>[] = [];
    metadata.createTopics = () => attempts[attempts.push(Promise.withResolvers()) - 1]!.promise;
    const a = world.member("a", { topology: grouping() });
    await a.beat();
    await a.beat();
    expect(attempts).toHaveLength(1);
    attempts[0]!.reject(new Error("no controller"));
    await clock.advance(0);
    await clock.advance(9_999);
    expect({ detail: detailOf(await a.beat()), attempts: attempts.length }).toEqual({
      detail: expect.stringContaining("; Creation failed: by-key ("),
      attempts: 1,
    });
    await clock.advance(1);
    await a.beat();
    expect(attempts).toHaveLength(2);
  });

  test("with a wrong setting are not created, and the status says why", async () => {
    const world = await StreamsWorld.start();
    const a = world.member("a", { topology: grouping({ ...compacted, topicConfigs: [{ key: "colour", value: "red" }] }) });
    await a.beat();
    expect(detailOf(await a.beat())).toBe(`${MISSING} counts; Creation failed: counts (Unknown topic config name: colour).`);
  });

  test("count against the caller's quota", async () => {
    const world = await StreamsWorld.start();
    const sets = [{ name: QuotaKey.CONTROLLER_MUTATION_RATE, expected: undefined, value: "1" }];
    const name = nameQuotaEntity(new Map([["client-id", "test"]]));
    await world.api.metadata.alterConfigs([{ resource: { kind: "other", type: OwnResourceType.CLIENT_QUOTA, name }, sets }]);
    const a = world.member("a", { topology: grouping(compacted, 20) });
    await a.beat();
    expect(detailOf(await a.beat())).toBe(`${MISSING} counts; Creation failed: counts (The throttling quota has been exceeded.).`);
  });

  test("need the caller's permissions, as do the group and each topic of the topology", async () => {
    const world = await StreamsWorld.start({ "authorizer.class.name": STANDARD_AUTHORIZER, "super.users": "User:ANONYMOUS" });
    const { api } = world;
    const allow = async (operation: keyof typeof Operation, resourceName: string, resourceType: number = AclResource.TOPIC) => {
      const acl = { resourceType, resourceName, resourcePatternType: 3, principal: "User:app", host: "*", permissionType: 3 };
      api.connection.principal = "User:ANONYMOUS";
      await api.callOverWire(createAclsApi, 3, { creations: [newAclCreation({ ...acl, operation: Operation[operation] })] });
      api.connection.principal = "User:app";
    };
    const a = world.member("a", { topology: grouping() });
    for (const topic of ["t", "by-key"]) await allow("DESCRIBE", topic);
    expect((await a.beat()).errorCode).toBe(ErrorCodes.GROUP_AUTHORIZATION_FAILED);
    await allow("READ", "g", AclResource.GROUP);
    expect((await a.beat()).errorCode).toBe(ErrorCodes.TOPIC_AUTHORIZATION_FAILED);
    api.connection.principal = "User:ANONYMOUS";
    api.metadata.failure = new Error("no controller");
    await a.beat();
    await api.clock.advance(0);
    api.metadata.failure = undefined;
    await allow("CREATE", "by-key");
    await api.clock.advance(10_000);
    expect(await world.describe()).toMatchObject({ errorCode: ErrorCodes.TOPIC_AUTHORIZATION_FAILED, topology: null, members: [] });
    expect(detailOf(await a.beat())).toBe(`${MISSING} by-key, counts; Unauthorized to CREATE on topics counts.`);
    expect(api.metadata.topics.has("by-key")).toBe(false);
    await allow("CREATE", "kafka-cluster", AclResource.CLUSTER);
    await a.beat();
    expect(detailOf(await a.beat())).toBe("");
  });
});

describe("the description of a topology", () => {
  const described = (nodeType = 1, name = "source") => ({
    subtopologies: [{ subtopologyId: "0", nodes: [newTopologyDescriptionNode({ name, nodeType, sourceTopics: ["t"] })] }],
    globalStores: [],
  });
  const push = async ({ api }: StreamsWorld, fields = {}) => {
    const request = { groupId: "g", memberId: "a", topologyEpoch: 1, topologyDescription: described(), ...fields };
    return (await api.callOverWire(streamsGroupTopologyDescriptionUpdateApi, 0, request)).errorCode;
  };

  test("is neither asked for nor taken without the plugin's name", async () => {
    const world = await StreamsWorld.start();
    expect((await world.member("a").beat()).topologyDescriptionRequired).toBe(false);
    expect(await push(world)).toBe(ErrorCodes.UNSUPPORTED_VERSION);
  });

  test("is asked of one member at a time, shown, and asked for again after a load", async () => {
    const world = await StreamsWorld.start({ "group.streams.topology.description.plugin.class": TOPOLOGY_PLUGIN });
    const a = world.member("a");
    const isAsked = async () => (await a.beat()).topologyDescriptionRequired;
    expect([await isAsked(), await isAsked()]).toEqual([true, false]);
    await world.api.clock.advance(30_000);
    expect(await isAsked()).toBe(true);
    expect(await push(world, { memberId: "b" })).toBe(ErrorCodes.UNKNOWN_MEMBER_ID);
    expect(await push(world, { topologyEpoch: 2 })).toBe(ErrorCodes.INVALID_REQUEST);
    expect(await push(world, { topologyDescription: described(4) })).toBe(ErrorCodes.INVALID_REQUEST);
    const huge = { ...described(), subtopologies: Array(100).fill(described(1, "n".repeat(30_000)).subtopologies[0]) };
    expect(await push(world, { topologyDescription: huge })).toBe(ErrorCodes.STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED);
    expect((await world.describe(true)).topologyDescriptionStatus).toBe(1);
    expect(await push(world)).toBe(0);
    expect(await world.describe(true)).toMatchObject({ topologyDescriptionStatus: 3, topologyDescription: described() });
    expect(await world.describe()).toMatchObject({ topologyDescriptionStatus: 0, topologyDescription: null });
    await world.api.clock.advance(30_000);
    expect(await isAsked()).toBe(false);
    await world.restart();
    expect(await isAsked()).toBe(true);
  });
});

test("streams groups need the protocol's name and the feature", async () => {
  const unnamed = await StreamsWorld.start({ "group.coordinator.rebalance.protocols": "classic,consumer" });
  const off = await StreamsWorld.start();
  off.api.metadata.features.delete("streams.version");
  for (const world of [unnamed, off]) {
    const codes = [(await world.member("a").beat()).errorCode, (await world.describe()).errorCode];
    expect(codes).toEqual([ErrorCodes.UNSUPPORTED_VERSION, ErrorCodes.UNSUPPORTED_VERSION]);
  }
});

test("a member's lists of tasks are bounded, also while the topology is not ready", async () => {
  const world = await StreamsWorld.start();
  const a = world.member("a", { topology: topologyOf({ sourceTopics: ["absent"] }) });
  await a.beat();
  const offset = { subtopologyId: "0", partition: 1, offset: 0n };
  const messages = [];
  for (const fields of [
    { activeTasks: [{ subtopologyId: "0", partitions: Array(100_001).fill(0) }] },
    { taskEndOffsets: [{ ...offset, subtopologyId: "x".repeat(256) }] },
    { taskOffsets: [offset, offset] },
  ])
    messages.push((await a.beat(fields)).errorMessage);
  expect(messages).toEqual([
    "A member can report at most 50000 tasks.",
    "A subtopology id can have at most 255 characters.",
    "Task offsets contain a duplicate entry for subtopology 0 and partition 1.",
  ]);
});

test("a message that quotes very long names still fits into its answer", async () => {
  const world = await StreamsWorld.start();
  const topology = topologyOf({ sourceTopics: ["€".repeat(10_000), "ü".repeat(16_000)] });
  expect((await world.member("a", { topology }).beat()).errorCode).toBe(ErrorCodes.STREAMS_INVALID_TOPOLOGY);
});
