/** Who may give a topic a table, under which name, and what a fork inherits. */
import { expect, test } from "bun:test";
import { planTopic } from "../../../../src/api/topics/topic-creation.ts";
import { inheritTable } from "../../../../src/api/topics/undeleted-table.ts";
import { FORK_AT, FORK_LEFT_TABLE, FORK_SOURCE } from "../../../../src/config/fork-settings.ts";
import { HiddenCause } from "../../../../src/metadata/cluster-metadata.ts";
import { TABLE_BINDINGS } from "../../../../src/metadata/maps/table-bindings.ts";
import { TABLE_POINTERS } from "../../../../src/metadata/maps/table-pointers.ts";
import { ConfigResourceType } from "../../../../src/protocol/config-resource.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { alterConfigsApi, newAlterConfigsRequest } from "../../../../src/protocol/messages/alter-configs.ts";
import { createTopicsApi, newCreatableTopic, newCreateTopicsRequest } from "../../../../src/protocol/messages/create-topics.ts";
import { Operation } from "../../../../src/security/authorizer.ts";
import { addTenant } from "../../support/add-tenant.ts";
import { GuardedApi, SECURED, topicAcl } from "../../support/registry-guards.ts";

const { NONE, INVALID_CONFIG, TOPIC_AUTHORIZATION_FAILED } = ErrorCodes;
const APPEND = { "weir.table": "append" };
const DONE = { errorCode: NONE };
const NEEDS_READ = { errorCode: TOPIC_AUTHORIZATION_FAILED, errorMessage: expect.stringContaining("needs READ on topic") };

const invalid = (words: string) => ({ errorCode: INVALID_CONFIG, errorMessage: expect.stringContaining(words) });
const toList = (settings: Record<string, string>) => Object.entries(settings).map(([name, value]) => ({ name, value }));
const forkOf = (source: string) => ({ [FORK_SOURCE]: source, [FORK_AT]: "0" });

async function replaceSettings(api: GuardedApi, resourceName: string, settings: Record<string, string>) {
  const resources = [{ resourceType: ConfigResourceType.TOPIC, resourceName, configs: toList(settings) }];
  return (await api.callOverWire(alterConfigsApi, 2, newAlterConfigsRequest({ resources }))).responses[0]!;
}

test("every request that sets a table's setting needs READ on the topic", async () => {
  const api = new GuardedApi(SECURED);
  api.metadata.addTopic("plain");
  api.metadata.addTopic("source");
  api.metadata.addTopic("on", 1, { ...APPEND, "weir.table.name": "chosen" });
  await api.addAcls(...[Operation.CREATE, Operation.ALTER_CONFIGS].map((operation) => topicAcl("eve", operation, "*")));
  await api.addAcls(topicAcl("eve", Operation.READ, "source"));
  api.connection.principal = "User:eve";
  const attempts = [
    () => api.create("new", APPEND),
    () => api.create("fork", { ...forkOf("source"), ...APPEND }, -1),
    () => api.alter("plain", { "weir.table.name": "public" }),
    () => api.alter("plain", APPEND),
    () => replaceSettings(api, "plain", { "weir.table": "upsert" }),
    () => api.alter("on", { "weir.table.name": null }),
  ];
  for (const attempt of attempts) expect(await attempt()).toMatchObject(NEEDS_READ);
  expect(await api.alter("on", { "retention.ms": "1000000" })).toMatchObject(DONE);
  expect(await api.alter("on", { "weir.table": "off" })).toMatchObject(DONE);
  await api.addAcls(topicAcl("eve", Operation.READ, "*"));
  for (const attempt of attempts) expect(await attempt()).toMatchObject(DONE);
});

test("a topic that the broker creates without a principal has no table", () => {
  const wanted = { name: "t", partitionCount: 1, replicationFactor: 1, assignments: [], configs: toList(APPEND) };
  expect(planTopic(new GuardedApi().services, wanted)).toMatchObject({ code: TOPIC_AUTHORIZATION_FAILED });
});

test("a fork inherits no setting of the table, and its answer says so", async () => {
  const api = new GuardedApi();
  api.metadata.addTopic("source", 1, { "weir.table": "upsert", "weir.table.name": "chosen", "retention.ms": "60000" });
  const fork = async (name: string, settings = {}) => {
    const { configs } = await api.create(name, { ...forkOf("source"), ...settings }, -1);
    return [
      configs?.find((setting) => setting.name === FORK_LEFT_TABLE)?.value,
      Object.fromEntries(api.metadata.image.getTopic(name)!.configs),
    ];
  };
  expect(await fork("without")).toEqual(["upsert", { "retention.ms": "60000" }]);
  expect(await fork("with", APPEND)).toEqual([undefined, { "retention.ms": "60000", ...APPEND }]);
});

test("creating or altering a topic is refused if its table would take the name of another topic's table", async () => {
  const api = new GuardedApi(SECURED);
  api.metadata.addTopic("Shop-orders", 1, APPEND);
  const { topicId } = api.metadata.addTopic("paused", 1, { "weir.table": "off", "weir.table.name": "kept" });
  const pointer = { topicId, location: "file:///kept", metadataFile: "m" };
  await api.metadata.alterConfigs([TABLE_POINTERS.change(api.metadata.image, "kept", [["kept", pointer]])]);
  expect(await api.create("shop.orders", APPEND)).toMatchObject(invalid("shop_orders belongs to topic Shop-orders. Set weir.table.name"));
  expect(await api.create("kept", APPEND)).toMatchObject(invalid("belongs to topic paused"));
  expect(await api.alter("paused", APPEND)).toMatchObject(DONE);
  expect(await api.alter("Shop-orders", { "weir.table.name": "Kept" })).toMatchObject(invalid("belongs to topic paused"));

  const topics = ["twin", "TWIN"].map((name) =>
    newCreatableTopic({ name, numPartitions: 1, replicationFactor: 1, configs: toList(APPEND) }),
  );
  for (const validateOnly of [true, false]) {
    const answer = await api.callOverWire(createTopicsApi, 7, newCreateTopicsRequest({ topics, validateOnly }));
    const codes = Object.fromEntries(answer.topics.map(({ name, errorCode }) => [name, errorCode]));
    expect({ codes, isTwinMissing: api.metadata.image.getTopic("twin") === undefined }).toEqual({
      codes: { twin: NONE, TWIN: INVALID_CONFIG },
      isTwinMissing: validateOnly,
    });
  }

  await api.addAcls(topicAcl("eve", Operation.ALL, "shop.orders"));
  api.connection.principal = "User:eve";
  expect(await api.create("shop.orders", APPEND)).toMatchObject(invalid("belongs to another topic."));
});

test("settings that cannot work together are refused", async () => {
  const api = new GuardedApi();
  api.metadata.addTopic("t", 1, { ...APPEND, "weir.table.retention.ms": "1000" });
  api.metadata.addTopic("__consumer_offsets");
  expect(await api.alter("t", { "weir.table": "upsert" })).toMatchObject(invalid("works only with weir.table=append"));
  expect(await api.alter("t", { "weir.table": "off" })).toMatchObject(DONE);
  expect(await api.alter("__consumer_offsets", APPEND)).toMatchObject(invalid("cannot have a table"));
  expect(await api.create("_schemas", APPEND)).toMatchObject(invalid("cannot have a table"));
  expect(await api.create("x".repeat(201), APPEND)).toMatchObject(invalid("Set weir.table.name"));
  expect(await api.create("x".repeat(201), { ...APPEND, "weir.table.name": "x" })).toMatchObject(DONE);
});

test("only the topics of a tenant get tables that begin with its name, and the refusal does not show which exist", async () => {
  const api = new GuardedApi(SECURED);
  for (const name of ["a", "bank"]) await addTenant(api.metadata, name);
  expect(await api.create("bank.pay", APPEND)).toMatchObject(DONE);
  for (const name of ["a_b", "a-b", "A.b"]) expect(await api.create(name, APPEND)).toMatchObject(invalid("begin with a_ are reserved"));
  expect(await api.create("a-b", { ...APPEND, "weir.table.name": "ab" })).toMatchObject(DONE);
  expect(await api.create("other", { "weir.table.name": "bank_free" })).toMatchObject(invalid("begin with bank_ are reserved"));
  api.connection.principal = "User:a.boss";
  expect(await api.create("a.b", APPEND)).toMatchObject(DONE);
  for (const table of ["bank_pay", "bank_free", "ab", "a"]) {
    const refusal = { errorMessage: "The tables of the tenant a begin with a_. Set weir.table.name to such a name." };
    expect(await api.alter("a.b", { "weir.table.name": table })).toMatchObject(refusal);
    expect(await api.create("a.c", { "weir.table.name": table })).toMatchObject(refusal);
  }
  expect(await api.alter("a.b", { "weir.table.name": "A_sales" })).toMatchObject(DONE);
});

test("the table of an adopted topic keeps its name, also after it was off", async () => {
  const api = new GuardedApi(SECURED);
  const { topicId } = api.metadata.addTopic("shop.orders", 1, { "weir.table.name": "sales" });
  const binding = { name: "sales", mode: "append", catalog: "built-in", boundAtMs: 1, wholeFrom: 0, uncompactedFrom: 0 };
  await api.metadata.alterConfigs([TABLE_BINDINGS.change(api.metadata.image, topicId, [[topicId, binding]])]);
  await addTenant(api.metadata, "shop");
  expect(await api.alter("shop.orders", APPEND)).toMatchObject(DONE);
});

test("an undeleted topic takes no table's name from a tenant", async () => {
  const api = new GuardedApi();
  const { topicId } = api.metadata.addTopic("gone");
  const binding = { name: "old", mode: "append", catalog: "built-in", boundAtMs: 1, wholeFrom: 0, uncompactedFrom: 0 };
  await api.metadata.alterConfigs([TABLE_BINDINGS.change(api.metadata.image, topicId, [[topicId, binding]])]);
  await addTenant(api.metadata, "shop");
  const inherit = (name: string, settings: Record<string, string>) => {
    const source = { topicId, name, configs: new Map(Object.entries(settings)), hidden: { cause: HiddenCause.DELETION } };
    const planned = { request: { name, configs: [] }, settings: "inherited" };
    return inheritTable(api.metadata.image, source as never, planned as never, {} as never)?.request.configs;
  };
  expect(inherit("gone", { "weir.table.name": "shop_x" })).toEqual([]);
  expect(inherit("shop.gone", { "weir.table.name": "sales" })).toEqual([]);
  expect(inherit("shop.gone", { "weir.table.name": "shop_x" })).toEqual(toList({ "weir.table.name": "shop_x" }));
  expect(inherit("shop-gone", {})).toBeUndefined();
});
