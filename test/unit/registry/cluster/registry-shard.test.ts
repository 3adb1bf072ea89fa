import { expect, spyOn, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import { RegistryWorld, record, stored } from "../registry-world.ts";

const [A, AB] = [record("a:int"), record("a:int", "b:int=0")];

test("only a change that succeeds creates the topic", async () => {
  const world = new RegistryWorld();
  expect(await world.get("GET /subjects")).toEqual([]);
  expect(await world.errorOf("POST /subjects/s/versions", { schema: "{" })).toBe(42201);
  expect(await world.errorOf("DELETE /subjects/s")).toBe(40401);
  expect([...world.metadata.topics.keys(), ...world.metadata.configs.keys()]).toEqual([]);
  await world.register("s", A);
  expect(world.metadata.topics.get("_schemas")).toMatchObject({ partitionCount: 1, isInternal: false });
});

test("the records are in Confluent's format", async () => {
  const world = new RegistryWorld();
  const { guid } = await world.get("POST /subjects/s/versions", { schema: "{}", schemaType: "JSON" });
  await world.get("PUT /config", { compatibility: "FULL" });
  await world.get("PUT /mode/s", { mode: "READONLY" });
  expect(world.listRecords()).toEqual([
    [
      '{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}',
      `{"subject":"s","version":1,"id":1,"guid":"${guid}","schemaType":"JSON","schema":"{}","deleted":false}`,
    ],
    ['{"keytype":"CONFIG","subject":null,"magic":0}', '{"compatibilityLevel":"FULL"}'],
    ['{"keytype":"MODE","subject":"s","magic":0}', '{"mode":"READONLY"}'],
  ]);
});

test("a registration is neither answered nor readable before it is durable, and a lost one leaves its id unused", async () => {
  const world = new RegistryWorld();
  await world.register("s", A);
  world.storage.isDurableAtOnce = false;
  let isAnswered = false;
  void world.begin("POST /subjects/s/versions", { schema: AB }).then(() => {
    isAnswered = true;
  });
  await world.pass(1000);
  expect(world.listRecords()).toHaveLength(2);
  expect([isAnswered, await world.errorOf("GET /schemas/ids/2")]).toEqual([false, 40403]);
  world.crash();
  expect(await world.get("GET /subjects/s/versions")).toEqual([1]);
  expect(await world.register("t", '"string"')).toBe(3);
});

test("of two registrations that fit the same version and not each other, one is refused", async () => {
  const world = new RegistryWorld();
  await world.register("s", A);
  const rivals = [AB, record("a:int", 'b:string=""'), AB].map((schema) => world.begin("POST /subjects/s/versions", { schema }));
  const answers = await world.finish(Promise.all(rivals));
  expect(answers.map(({ body }) => body.id ?? body.error_code)).toEqual([2, 40901, 2]);
});

test("an owner that loses the partition while the decoder works writes nothing", async () => {
  const world = new RegistryWorld();
  await world.register("s", A);
  const stream = world.storage.stream(world.topicId, 0);
  spyOn(world.decoder, "compare").mockImplementation(async () => {
    world.metadata.setPartition(world.topicId, 0, { ownerNodeId: -1, leaderEpoch: 1 });
    return [];
  });
  expect(await world.errorOf("POST /subjects/s/versions", { schema: AB })).toBe(50002);
  expect(stream.batches).toHaveLength(1);
});

test("an owner that cannot confirm its WAL says what an id stands for, and nothing else", async () => {
  const world = new RegistryWorld();
  await world.register("s", A);
  world.isConfirmed = false;
  expect(await world.get("GET /schemas/ids/1/schema")).toBe(A);
  expect([await world.errorOf("GET /schemas/ids/2"), await world.errorOf("GET /subjects/s/versions/latest")]).toEqual([50002, 50002]);
});

test("no id is assigned while the metadata log cannot be written, and known schemas are served", async () => {
  const world = new RegistryWorld();
  await world.register("s", A);
  world.metadata.failure = new Trouble({ code: "store-unavailable", message: "the bucket is unavailable", retryable: true });
  expect((await world.ask("POST /subjects/s/versions", { schema: AB })).body.message).toContain("the bucket is unavailable");
  expect([await world.register("s", A), await world.register("t", A)]).toEqual([1, 1]);
});

test("many ids need few writes of the metadata log, and a new owner goes on above all that were reserved", async () => {
  const world = new RegistryWorld();
  const writes = spyOn(world.metadata, "alterConfigs");
  for (let index = 1; index <= 200; index++) expect(await world.register(`s${index}`, record(`f${index}:int`))).toBe(index);
  expect(writes.mock.calls.length).toBeLessThan(50);
  world.crash();
  expect(await world.register("next", A)).toBeWithin(201, 222);
});

test("the id of a deleted schema is not assigned again, even if it was imported and its records are compacted away", async () => {
  const world = new RegistryWorld();
  await world.writeForeign(stored("s", 1, 900, A));
  await world.adopt();
  await world.get("DELETE /subjects/s");
  await world.get("DELETE /subjects/s?permanent=true");
  expect(await (await world.compacted()).register("t", AB)).toBe(901);
});

test("the topic of another registry is followed and never written", async () => {
  const world = new RegistryWorld();
  await world.writeForeign(stored("s", 1, 7, ` ${A}`), [{ keytype: "NOOP", magic: 0 }, null], ["not JSON", "x"], [null, "x"]);
  expect(await world.register("s", A)).toBe(7);
  expect(world.api.logger.names().filter((event) => event === "registry.record-unreadable")).toHaveLength(2);
  await world.writeForeign(stored("s", 2, 9, AB), [
    { keytype: "DELETE_SUBJECT", subject: "s", magic: 0 },
    { subject: "s", version: 1 },
  ]);
  expect(await world.get("GET /subjects/s/versions")).toEqual([2]);
  const before = world.listRecords();
  for (const [line, body] of [
    ["POST /subjects/t/versions", { schema: A }],
    ["DELETE /subjects/s", undefined],
    ["PUT /config", { compatibility: "NONE" }],
    ["PUT /mode", { mode: "READONLY" }],
  ] as const) {
    expect((await world.ask(line, body)).body).toEqual({ error_code: 42205, message: expect.stringContaining("weir schema adopt") });
  }
  expect([world.listRecords(), world.metadata.configs.size]).toEqual([before, 0]);
  await world.writeForeign([{ keytype: "CLEAR_SUBJECT", subject: null, magic: 0 }, { subject: null }]);
  expect(await world.errorOf("GET /schemas/ids/7")).toBe(40403);
  await world.adopt();
  expect(await world.register("t", '"int"')).toBe(10);
});

test("a schema that another registry has stored in another order is found, and one of Weir's own is not", async () => {
  const world = new RegistryWorld();
  const [sorted, sent] = ['{"minLength":1,"type":"string"}', { schema: '{"type":"string","minLength":1}', schemaType: "JSON" }];
  await world.writeForeign(stored("adopted", 1, 7, sorted, { schemaType: "JSON" }));
  await world.adopt();
  await world.get("PUT /mode/imported", { mode: "IMPORT" });
  await world.register("imported", sorted, { schemaType: "JSON", id: 8 });
  await world.register("own", sorted.replace("1", "2"), { schemaType: "JSON" });
  world.crash();
  expect([(await world.get("POST /subjects/adopted", sent)).id, (await world.get("POST /subjects/imported", sent)).id]).toEqual([7, 8]);
  expect(await world.errorOf("POST /subjects/own", { ...sent, schema: sent.schema.replace("1", "2") })).toBe(40403);
});

test("a deletion that log compaction has removed before it was read is noticed", async () => {
  const world = new RegistryWorld();
  await world.writeForeign(stored("gone", 1, 1, A));
  expect(await world.get("GET /subjects")).toEqual(["gone"]);
  await world.writeForeign([stored("gone", 1, 1, A)[0], null]);
  await world.writeForeign(stored("kept", 1, 2, AB));
  world.storage.stream(world.topicId, 0).batches.splice(0, 2);
  world.metadata.setPartition(world.topicId, 0, { compaction: { completeFromOffset: 2, purgedEndOffset: 0 } });
  expect(await world.get("GET /subjects")).toEqual(["kept"]);
});

test("a deletion covers every form of its key, and a rewrite keeps unknown fields", async () => {
  const world = new RegistryWorld();
  const [, value] = stored("s", 1, 1, A, { ts: 5, future: { a: 1 } });
  await world.writeForeign(
    ['{"subject":"s","version":1,"magic":1,"keytype":"SCHEMA"}', value],
    ['{"keytype":"SCHEMA","subject":"s","version":1,"magic":0}', value],
    ['{"subject": "s", "magic": 0, "keytype": "CONFIG"}', { compatibilityLevel: "NONE" }],
  );
  await world.adopt();
  await world.get("DELETE /subjects/s");
  expect(JSON.parse(world.listRecords()[3]![1]!)).toMatchObject({ ...value, deleted: true });
  await world.get("DELETE /subjects/s?permanent=true");
  const after = await world.compacted();
  expect([await after.get("GET /subjects?deleted=true"), await after.errorOf("GET /config/s")]).toEqual([[], 40408]);
});

test("a check that has outlasted its request stops, and no longer holds up other changes", async () => {
  const world = new RegistryWorld();
  await world.writeForeign(...Array.from({ length: 40 }, (_, index) => stored("s", index + 1, index + 1, record(`f${index}:int=0`))));
  await world.adopt();
  await world.get("PUT /config/s", { compatibility: "FULL_TRANSITIVE" });
  spyOn(world.decoder, "compare").mockImplementation(() => world.api.clock.sleep(1900).then(() => []));
  expect(await world.errorOf("POST /subjects/s/versions", { schema: A })).toBe(50002);
  expect(await world.register("t", A)).toBe(41);
});

test("an empty topic that a consumer has created is not taken for that of another registry", async () => {
  const world = new RegistryWorld();
  world.metadata.addTopic("_schemas", 3, {});
  expect((await world.ask("POST /subjects/s/versions", { schema: A })).body.message).toContain("weir topic delete _schemas");
});

test("a cluster's first schema is stored only when all brokers know the registry's topic, and later ones do not wait", async () => {
  const world = new RegistryWorld();
  world.isPropagated = false;
  // The first request creates the topic, and the second finds it.
  for (const at of [world.owner, world.other]) {
    const { status, body } = await world.ask("POST /subjects/s/versions", { schema: record("a:int") }, at);
    expect([status, body.message]).toEqual([500, expect.stringContaining("has not confirmed")]);
  }
  expect(world.listRecords()).toEqual([]);
  const waiting = world.begin("POST /subjects/s/versions", { schema: record("a:int") });
  await world.pass(5_000);
  world.isPropagated = true;
  expect(await world.finish(waiting)).toMatchObject({ status: 200, body: { id: 1 } });
  world.isPropagated = false;
  expect(await world.register("t", record("b:int"))).toBe(2);
});
