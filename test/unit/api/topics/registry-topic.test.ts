/** What clients may do with `_schemas`, before and after Weir's registry has adopted it. */
import { expect, test } from "bun:test";
import { planTopic } from "../../../../src/api/topics/topic-creation.ts";
import { isRegistryTopic } from "../../../../src/metadata/registry-notes.ts";
import { MemoryStore } from "../../../../src/objectstore/memory-store.ts";
import { ConfigResourceType } from "../../../../src/protocol/config-resource.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { alterConfigsApi, newAlterConfigsRequest } from "../../../../src/protocol/messages/alter-configs.ts";
import { createPartitionsApi, newCreatePartitionsRequest } from "../../../../src/protocol/messages/create-partitions.ts";
import { deleteRecordsApi, newDeleteRecordsRequest } from "../../../../src/protocol/messages/delete-records.ts";
import { deleteTopicsApi, newDeleteTopicState, newDeleteTopicsRequest } from "../../../../src/protocol/messages/delete-topics.ts";
import { produceApi } from "../../../../src/protocol/messages/produce.ts";
import { AclResource, CLUSTER_NAME, Operation } from "../../../../src/security/authorizer.ts";
import { produceRequest } from "../../../support/raw-client.ts";
import { createTopic, DEADLINE_MS, drive, startBroker } from "../../controller/cluster-harness.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { makeBatch } from "../../support/record-batches.ts";
import { avroRecord, GuardedApi, SECURED, topicAcl } from "../../support/registry-guards.ts";
import { TRANSACTIONAL } from "../../support/transactions.ts";

const { NONE, POLICY_VIOLATION, INVALID_CONFIG, CLUSTER_AUTHORIZATION_FAILED } = ErrorCodes;
const NAME = "_schemas";
const MARKER = "weir.schema.registry";
const COMPACT = { "cleanup.policy": "compact" };
const OWN = { ...COMPACT, [MARKER]: "true" };
const REFUSED = { errorCode: POLICY_VIOLATION, errorMessage: expect.stringContaining(`${MARKER}=false`) };

const isOwn = (api: GuardedApi): boolean => isRegistryTopic(api.metadata.image.getTopic(NAME)!);

async function write(api: GuardedApi, name: string, records = makeBatch(), transactionalId: string | null = null) {
  const request = { ...produceRequest(name, 0, records), transactionalId };
  return (await api.callOverWire(produceApi, 12, request)).responses[0]!.partitionResponses[0]!;
}

async function grow(api: GuardedApi, name: string, validateOnly = false) {
  const request = newCreatePartitionsRequest({ topics: [{ name, count: 2, assignments: null }], validateOnly });
  return (await api.callOverWire(createPartitionsApi, 3, request)).results[0]!;
}

async function remove(api: GuardedApi, topic: { name: string } | { topicId: string }) {
  const request = newDeleteTopicsRequest({ topics: [newDeleteTopicState({ name: null, ...topic })] });
  return (await api.callOverWire(deleteTopicsApi, 6, request)).responses[0]!;
}

async function replaceSettings(api: GuardedApi, settings: Readonly<Record<string, string>>) {
  const configs = Object.entries(settings).map(([name, value]) => ({ name, value }));
  const request = newAlterConfigsRequest({ resources: [{ resourceType: ConfigResourceType.TOPIC, resourceName: NAME, configs }] });
  return (await api.callOverWire(alterConfigsApi, 2, request)).responses[0]!;
}

test("no request of a client changes or shortens the registry's topic", async () => {
  const api = new GuardedApi();
  await api.register("s", avroRecord("A"));
  const { topicId } = api.metadata.image.getTopic(NAME)!;
  const ofTransaction = makeBatch({ attributes: TRANSACTIONAL, producerId: 7n, producerEpoch: 0, baseSequence: 0 });
  const answers: object[] = [
    await write(api, NAME),
    await write(api, NAME, ofTransaction, "id"),
    await grow(api, NAME),
    await grow(api, NAME, true),
    await remove(api, { name: NAME }),
    await remove(api, { topicId }),
    await api.alter(NAME, { [MARKER]: null }),
    await replaceSettings(api, COMPACT),
    await replaceSettings(api, { [MARKER]: "true" }),
  ];
  for (const policy of ["delete", "compact,delete", "", null]) answers.push(await api.alter(NAME, { "cleanup.policy": policy }));
  for (const answer of answers) expect(answer).toMatchObject(REFUSED);
  const cut = newDeleteRecordsRequest({ topics: [{ name: NAME, partitions: [{ partitionIndex: 0, offset: -1n }] }] });
  expect((await api.callOverWire(deleteRecordsApi, 2, cut)).topics[0]!.partitions[0]!.errorCode).toBe(POLICY_VIOLATION);
  expect(api.storage.stream(topicId, 0).batches).toHaveLength(1);

  expect((await api.alter(NAME, { "min.compaction.lag.ms": "5" })).errorCode).toBe(NONE);
  expect(api.logger.events.findLast(({ event }) => event === "config.altered")?.fields).toMatchObject({ keys: "min.compaction.lag.ms" });
  expect((await replaceSettings(api, OWN)).errorCode).toBe(NONE);
  expect((await api.ask("GET /subjects")).json).toEqual(["s"]);
});

test.each([
  ["_schemas without the setting", NAME, COMPACT],
  ["a released _schemas", NAME, { ...COMPACT, [MARKER]: "false" }],
  ["another topic with the setting", "backup._schemas", OWN],
])("%s is an ordinary topic", async (_title, name, settings) => {
  const api = new GuardedApi();
  const answers = [
    await api.create(name, settings),
    await write(api, name),
    await api.alter(name, { "cleanup.policy": "delete", [MARKER]: null }),
    await grow(api, name),
    await remove(api, { name }),
  ];
  expect(answers.map(({ errorCode }) => errorCode)).toEqual(Array(5).fill(NONE));
});

test.each([
  ["one partition, not 3", 3, COMPACT],
  ["cleanup.policy=compact on the topic itself", 1, {}],
  ["cleanup.policy=compact on the topic itself", 1, { "cleanup.policy": "compact,delete" }],
])("adoption and creation need %s", async (reason, partitions, settings) => {
  const api = new GuardedApi({ "log.cleanup.policy": "compact" });
  const refusal = { errorCode: INVALID_CONFIG, errorMessage: expect.stringContaining(reason) };
  expect(await api.create(NAME, { ...settings, [MARKER]: "true" }, partitions)).toMatchObject(refusal);
  await api.create(NAME, settings, partitions);
  expect(await api.alter(NAME, { [MARKER]: " TRUE " })).toMatchObject(refusal);
});

test("creation, release and adoption need ALTER_CONFIGS on the cluster and on the topic", async () => {
  const api = new GuardedApi(SECURED);
  const onCluster = (user: string) => topicAcl(user, Operation.ALTER_CONFIGS, CLUSTER_NAME, { resourceType: AclResource.CLUSTER });
  await api.addAcls(topicAcl("topic", Operation.ALL, NAME), topicAcl("both", Operation.ALL, NAME), onCluster("both"));
  await api.addAcls(topicAcl("cluster", Operation.CREATE, NAME), onCluster("cluster"));
  const steps = [() => api.create(NAME, OWN), () => api.alter(NAME, { [MARKER]: "false" }), () => api.alter(NAME, { [MARKER]: "true" })];
  const states: boolean[] = [];
  for (const step of steps) {
    api.connection.principal = "User:topic";
    expect((await step()).errorCode).toBe(CLUSTER_AUTHORIZATION_FAILED);
    api.connection.principal = "User:cluster";
    expect((await step()).errorCode).not.toBe(NONE);
    api.connection.principal = "User:both";
    expect((await step()).errorCode).toBe(NONE);
    states.push(isOwn(api));
  }
  expect(states).toEqual([true, false, true]);
});

test("the registry writes only between adoption and release", async () => {
  const api = new GuardedApi();
  await api.create(NAME, COMPACT);
  const register = async (name: string) => (await api.ask(`POST /subjects/${name}/versions`, avroRecord(name))).status;
  expect(await register("A")).toBe(422);
  await api.alter(NAME, { [MARKER]: "true" });
  expect(await register("B")).toBe(200);
  await api.alter(NAME, { [MARKER]: "false" });
  expect(await register("C")).toBe(422);
  expect((await write(api, NAME)).errorCode).toBe(NONE);
});

test("a fork and a topic of a streams topology do not become the registry's topic", async () => {
  const api = new GuardedApi();
  const configs = Object.entries(OWN).map(([name, value]) => ({ name, value }));
  const wanted = { name: NAME, partitionCount: 1, replicationFactor: 1, assignments: [], configs };
  expect(planTopic(api.services, wanted)).toMatchObject({ code: CLUSTER_AUTHORIZATION_FAILED });
  await api.create("copy", OWN);
  expect((await api.create(NAME, { "weir.fork.source": "copy", "weir.fork.at": "0" }, -1)).errorCode).toBe(NONE);
  expect(Object.fromEntries(api.metadata.image.getTopic(NAME)!.configs)).toEqual(COMPACT);
});

test("a change of the policy that races with an adoption is refused", async () => {
  const api = new GuardedApi();
  const { topicId } = api.metadata.addTopic(NAME, 1, COMPACT);
  const alterConfigs = api.metadata.alterConfigs.bind(api.metadata);
  api.metadata.alterConfigs = async (changes) => {
    await alterConfigs([{ resource: { kind: "topic", topicId }, sets: [{ name: MARKER, expected: undefined, value: "true" }] }]);
    return alterConfigs(changes);
  };
  expect(await api.alter(NAME, { "cleanup.policy": "delete" })).toMatchObject(REFUSED);
});

test("the controller refuses what a broker has planned before an adoption or before new partitions", async () => {
  const clock = new ManualClock();
  const broker = await drive(clock, startBroker({ store: new MemoryStore(clock), clock, nodeId: 1, seed: 1 }));
  const topicId = await drive(clock, createTopic(broker, NAME, 1));
  const mark = (expected: string | undefined, value: string) =>
    drive(clock, broker.alterConfigs([{ resource: { kind: "topic", topicId }, sets: [{ name: MARKER, expected, value }] }], DEADLINE_MS));
  const addPartition = () => drive(clock, broker.createPartitions([{ topicId, totalCount: 2 }], DEADLINE_MS));
  expect(await mark(undefined, "true")).toEqual(["done"]);
  const refusal = [{ kind: "limit-exceeded", message: expect.stringContaining("has just adopted") }];
  expect(await drive(clock, broker.deleteTopics([topicId], DEADLINE_MS))).toMatchObject(refusal);
  expect(await addPartition()).toMatchObject(refusal);
  expect(await mark("true", "false")).toEqual(["done"]);
  expect(await addPartition()).toMatchObject([{ kind: "done" }]);
  expect(await mark("false", "true")).toEqual(["conflict"]);
});
