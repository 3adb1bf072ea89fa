/** Produce to topics that demand schemas, with a real registry over fakes. */
import { expect, test } from "bun:test";
import { gzipSync } from "node:zlib";
import { ConfigResourceType } from "../../../../src/protocol/config-resource.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import {
  describeConfigsApi,
  newDescribeConfigsRequest,
  newDescribeConfigsResource,
} from "../../../../src/protocol/messages/describe-configs.ts";
import { produceApi } from "../../../../src/protocol/messages/produce.ts";
import { type BatchOptions, buildBatch, type RecordInput } from "../../../../src/protocol/records.ts";
import { answerError, RegistryErrorCodes } from "../../../../src/protocol/registry-request.ts";
import { AcceptedIds } from "../../../../src/registry/validation/accepted-ids.ts";
import { produceRequest } from "../../../support/raw-client.ts";
import { drive } from "../../controller/cluster-harness.ts";
import { BASE_TIME } from "../../support/record-batches.ts";
import { avroRecord, GuardedApi } from "../../support/registry-guards.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";
import { ScriptedGate } from "../../support/transactions.ts";

const { NONE, INVALID_RECORD, NOT_ENOUGH_REPLICAS, NOT_LEADER_OR_FOLLOWER, INVALID_CONFIG } = ErrorCodes;
const VALUES = { "confluent.value.schema.validation": "true" };
const STRATEGY = "confluent.value.subject.name.strategy";

type Sent = Partial<RecordInput>;
type Fields = Partial<BatchOptions>;

function prefix(id: number | string): Buffer {
  if (typeof id === "string") return Buffer.from(`01${id.replaceAll("-", "")}`, "hex");
  return Buffer.from(`00${id.toString(16).padStart(8, "0")}`, "hex");
}

const naming = (id: number | string): Sent => ({ value: prefix(id) });
const inHeaders = (...values: readonly (Uint8Array | null)[]): Sent => ({
  value: Buffer.from("bare"),
  headers: [{ key: "trace", value: Buffer.from("x") }, ...values.map((value) => ({ key: "__value_schema_id", value }))],
});

function batchOf(sent: readonly Sent[], fields: Fields = {}): Uint8Array {
  const records = sent.map((record) => ({ timestamp: BigInt(BASE_TIME), key: null, value: null, ...record }));
  return buildBatch({ records, ...fields }, tableCrc32c);
}

/** The topic t, and the schema A under its subject. `registry` counts, holds or fails the broker's questions. */
async function start(settings: Record<string, string> = VALUES) {
  const api = new GuardedApi({}, undefined, undefined, new ScriptedGate());
  const { topicId } = api.metadata.addTopic("t", 1, settings);
  const known = await api.register("t-value", avroRecord("A"));
  const registry = { questions: 0, isDown: false, hold: undefined as Promise<void> | undefined };
  const ask = api.services.registry.ask.bind(api.services.registry);
  api.services.registry.ask = async (request, caller) => {
    if (!request.target.startsWith("/validation/")) return ask(request, caller);
    registry.questions += 1;
    const answer = registry.isDown ? answerError(RegistryErrorCodes.TIMEOUT, "It is unavailable.") : await ask(request, caller);
    await registry.hold;
    return answer;
  };
  const begin = async (sent: readonly Sent[], fields: Fields = {}) => {
    const request = { ...produceRequest("t", 0, batchOf(sent, fields)), transactionalId: fields.transactional ? "id" : null };
    return (await api.callOverWire(produceApi, 12, request)).responses[0]!.partitionResponses[0]!;
  };
  const send = (sent: readonly Sent[], fields?: Fields) => drive(api.clock, begin(sent, fields), 20);
  const code = async (sent: Sent, fields?: Fields) => (await send([sent], fields)).errorCode;
  return { api, known, registry, begin, send, code, getEnd: () => api.storage.stream(topicId, 0).nextOffset };
}

test.each([
  ["uncompressed", {}],
  ["compressed", { codec: { id: 1, compress: (payload: Uint8Array) => gzipSync(payload) } }],
])("one unregistered id refuses the whole %s batch, and names its records", async (_title, fields) => {
  const { api, known, send, getEnd } = await start();
  const other = await api.register("u-value", avroRecord("B"));
  for (const id of [other.id, 99, 0xffffffff]) {
    const message = `Schema id ${id} of the value is not registered under subject 't-value'.`;
    expect(await send([naming(known.id), naming(id), {}, naming(id)], fields)).toMatchObject({
      errorCode: INVALID_RECORD,
      errorMessage: `Record 1 of the batch is invalid. ${message}`,
      recordErrors: [1, 3].map((batchIndex) => ({ batchIndex, batchIndexErrorMessage: message })),
    });
  }
  expect(getEnd()).toBe(0);
  expect((await send([naming(known.id), {}, naming(known.guid)], fields)).errorCode).toBe(NONE);
  expect(getEnd()).toBe(3);
});

test("bytes that are no id are refused without a question", async () => {
  const { known, registry, send } = await start();
  for (const value of [
    Buffer.alloc(0),
    Buffer.from("plain text, and long enough"),
    prefix(known.id).subarray(0, 4),
    prefix(known.guid).subarray(0, 16),
  ]) {
    const { errorCode, recordErrors } = await send([{}, { value }]);
    expect([errorCode, recordErrors]).toMatchObject([INVALID_RECORD, [{ batchIndex: 1 }]]);
    expect(recordErrors[0]!.batchIndexErrorMessage).toStartWith("The value does not begin with a schema id");
  }
  expect((await send([inHeaders(Buffer.from("1"))])).errorMessage).toContain("The header __value_schema_id holds no schema id");
  expect(registry.questions).toBe(0);
});

test("a header replaces the prefix, and each of several must be registered", async () => {
  const { api, known, code, send } = await start();
  const other = await api.register("u-value", avroRecord("B"));
  const [good, bad] = [prefix(known.guid), prefix(other.guid)];
  for (const sent of [
    inHeaders(good),
    inHeaders(prefix(known.id)),
    { ...inHeaders(null), ...naming(known.id) },
    { ...inHeaders(bad), value: null },
  ]) {
    expect(await code(sent)).toBe(NONE);
  }
  for (const sent of [inHeaders(), inHeaders(good, bad), inHeaders(bad, good), { ...inHeaders(bad), ...naming(known.id) }]) {
    expect(await code(sent)).toBe(INVALID_RECORD);
  }
  expect((await send([good, good, bad, good].map((value) => inHeaders(value)))).recordErrors).toMatchObject([{ batchIndex: 2 }]);
});

test("keys and values are checked only where the topic says so, each under its own subject", async () => {
  const { api, known, code, registry } = await start({ "confluent.value.schema.validation": "false" });
  const ofKey = await api.register("t-key", { schema: '"string"' });
  const plain = Buffer.from("plain");
  expect([await code({ key: plain, value: plain }), registry.questions]).toEqual([NONE, 0]);
  await api.alter("t", { "confluent.key.schema.validation": " TRUE " });
  expect(await code({ key: prefix(ofKey.id), value: plain })).toBe(NONE);
  expect(await code({ key: plain, headers: [{ key: "__key_schema_id", value: prefix(ofKey.guid) }] })).toBe(NONE);
  await api.alter("t", VALUES);
  expect(await code({ key: prefix(ofKey.id), value: prefix(known.id) })).toBe(NONE);
  expect(await code({ key: prefix(known.id), value: prefix(known.id) })).toBe(INVALID_RECORD);
  expect(await code({ key: prefix(ofKey.id), value: prefix(ofKey.id) })).toBe(INVALID_RECORD);
});

test.each([
  ["RecordNameStrategy", ""],
  ["io.confluent.kafka.serializers.subject.TopicRecordNameStrategy", "t-"],
])("%s accepts a schema under the name of its record", async (strategy, before) => {
  const { api, known, code } = await start({ ...VALUES, [STRATEGY]: strategy });
  await api.register("part", avroRecord("shop.Part"));
  const references = [{ name: "shop.Part", subject: "part", version: 1 }];
  const schemas = {
    "shop.Order": { ...avroRecord("shop.Order", [{ name: "part", type: "shop.Part" }]), references },
    "shop.Second": { schemaType: "PROTOBUF", schema: 'syntax = "proto3"; package shop; message First {} message Second {}' },
    Titled: { schemaType: "JSON", schema: '{"title":"Titled"}' },
  };
  for (const [name, body] of Object.entries(schemas)) {
    const { id } = await api.register(`other-${name}`, body);
    expect(await code(naming(id))).toBe(INVALID_RECORD);
    await api.register(before + name, body);
    expect(await code(naming(id))).toBe(NONE);
  }
  expect(await code(naming(known.id))).toBe(INVALID_RECORD);
});

test("a subject in another context counts only through an alias", async () => {
  const { api, code } = await start();
  const { id } = await api.register(":.eu:t-value", avroRecord("B"));
  expect(await code(naming(id))).toBe(INVALID_RECORD);
  await api.ask("PUT /config/t-value", { alias: ":.eu:t-value" });
  expect(await code(naming(id))).toBe(NONE);
});

test("a schema that was just registered is accepted, also while an older question about it is open", async () => {
  const { api, known, registry, begin } = await start();
  const held = Promise.withResolvers<void>();
  registry.hold = held.promise;
  const early = begin([naming(known.id + 1)]);
  await api.clock.endTurn();
  expect(registry.questions).toBe(1);
  expect((await api.register("t-value", avroRecord("A", [{ name: "n", type: "int", default: 0 }]))).id).toBe(known.id + 1);
  const late = begin([naming(known.id + 1)]);
  await api.clock.endTurn();
  held.resolve();
  expect((await drive(api.clock, Promise.all([early, late]))).map(({ errorCode }) => errorCode)).toEqual([INVALID_RECORD, NONE]);
});

test("a known id costs no question, a bad batch one, and bad batches wait for their turns", async () => {
  const { api, known, registry, begin, send, code } = await start();
  await drive(api.clock, Promise.all(Array.from({ length: 20 }, () => begin([naming(known.id)]))));
  expect([await code(naming(known.id)), registry.questions]).toEqual([NONE, 1]);
  await send(Array.from({ length: 2000 }, (_, index) => naming(100 + index)));
  expect(registry.questions).toBe(2);
  const answers = Promise.all(Array.from({ length: 300 }, (_, index) => begin([naming(100 + index)])));
  for (let step = 0; step < 100; step++) await api.clock.advance(1);
  expect(registry.questions).toBeWithin(10, 24);
  const codes = (await drive(api.clock, answers)).map(({ errorCode }) => errorCode);
  expect(new Set(codes)).toEqual(new Set([INVALID_RECORD, NOT_ENOUGH_REPLICAS]));
});

test("a permanent deletion counts at once, and a soft one after a minute", async () => {
  const { api, known, code } = await start();
  expect(await code(naming(known.id))).toBe(NONE);
  await api.ask("DELETE /subjects/t-value");
  await api.ask("DELETE /subjects/t-value?permanent=true");
  expect(await code(naming(known.id))).toBe(INVALID_RECORD);
  for (const idleMs of [60_000, 30_000]) {
    const { id } = await api.register("t-value", avroRecord("A"));
    expect(await code(naming(id))).toBe(NONE);
    await api.ask("DELETE /subjects/t-value");
    await api.clock.advance(idleMs);
    // A busy id is confirmed in the background, so one more batch passes.
    if (idleMs < 60_000) expect(await code(naming(id))).toBe(NONE);
    await api.clock.advance(10);
    expect(await code(naming(id))).toBe(INVALID_RECORD);
  }
});

test("while the registry is silent, known ids pass and others are retried, and only the first batch waits", async () => {
  const { api, known, registry, code } = await start();
  await code(naming(known.id));
  await api.clock.advance(3_600_000);
  registry.hold = new Promise(() => {});
  const timed = async (id: number) => {
    const startMs = api.clock.monotonicMs();
    return [await code(naming(id)), Math.round((api.clock.monotonicMs() - startMs) / 500) * 500];
  };
  expect([await timed(known.id), await timed(known.id), await timed(99), await timed(99)]).toEqual([
    [NONE, 500],
    [NONE, 0],
    [NOT_ENOUGH_REPLICAS, 2500],
    [NOT_ENOUGH_REPLICAS, 0],
  ]);
});

test.each([
  ["a new idempotent producer", 0, false],
  ["a known idempotent producer", 1, false],
  ["a transaction", 0, true],
])("no batch of %s overtakes one that waits for the registry", async (_title, first, transactional) => {
  const { known, registry, code, send, getEnd } = await start();
  const at = (baseSequence: number): Fields => ({ producerId: 7n, producerEpoch: 0, baseSequence, transactional });
  if (first > 0) await code({}, at(0));
  registry.isDown = true;
  expect(await send([naming(known.id)], at(first))).toMatchObject({
    errorCode: NOT_ENOUGH_REPLICAS,
    errorMessage: expect.stringContaining("It is unavailable."),
  });
  expect(await code({}, at(first + 1))).toBe(NOT_LEADER_OR_FOLLOWER);
  registry.isDown = false;
  expect([await code(naming(known.id), at(first)), await code({}, at(first + 1)), getEnd()]).toEqual([NONE, NONE, first + 2]);
  for (const bad of [naming(99), inHeaders()]) expect(await code(bad, at(first + 2))).toBe(INVALID_RECORD);
});

test("a batch that is refused for good no longer holds up its producer", async () => {
  const { registry, code } = await start();
  const at = (baseSequence: number): Fields => ({ producerId: 7n, producerEpoch: 0, baseSequence });
  registry.isDown = true;
  expect(await code(naming(99), at(0))).toBe(NOT_ENOUGH_REPLICAS);
  registry.isDown = false;
  expect([await code(naming(99), at(0)), await code({}, at(1))]).toEqual([INVALID_RECORD, NONE]);
});

test("with acks=0 a registered id is appended, and another closes the connection and is logged", async () => {
  const { api, known, getEnd } = await start();
  const send = (id: number) => drive(api.clock, api.call(produceApi, 12, produceRequest("t", 0, batchOf([naming(id)]), 0)));
  await send(known.id);
  await expect(send(99)).rejects.toThrow("Closing the connection");
  expect(getEnd()).toBe(1);
  expect(api.logger.events.filter(({ event }) => event === "schema.batch-refused")).toMatchObject([
    { fields: { topic: "t", reason: "not-registered" } },
  ]);
});

test("without _schemas every id is refused, and the topic is not created", async () => {
  const api = new GuardedApi();
  api.metadata.addTopic("t", 1, VALUES);
  const { responses } = await drive(api.clock, api.callOverWire(produceApi, 12, produceRequest("t", 0, batchOf([naming(1)]))));
  expect([responses[0]!.partitionResponses[0]!.errorCode, api.metadata.image.getTopic("_schemas")]).toEqual([INVALID_RECORD, undefined]);
});

test("the settings are checked, and are shown only where they are set", async () => {
  const api = new GuardedApi();
  const refusal = (text: string) => ({ errorCode: INVALID_CONFIG, errorMessage: expect.stringContaining(text) });
  expect(await api.create("t", { [STRATEGY]: "com.acme.Own" })).toMatchObject(refusal("TopicRecordNameStrategy"));
  expect(await api.create("t", { ...VALUES, "errors.deadletterqueue.group.enable": "true" })).toMatchObject(refusal("dead letters"));
  expect(await api.create("__consumer_offsets", VALUES)).toMatchObject(refusal("internal topic"));
  await api.create("t", VALUES);
  const resources = [newDescribeConfigsResource({ resourceType: ConfigResourceType.TOPIC, resourceName: "t", configurationKeys: null })];
  const { results } = await api.callOverWire(describeConfigsApi, 4, newDescribeConfigsRequest({ resources }));
  expect(results[0]!.configs.map(({ name }) => name).filter((name) => name.startsWith("confluent."))).toEqual(Object.keys(VALUES));
});

test("the cache of ids is bounded, and forgets the topic that was confirmed longest ago", () => {
  const accepted = new AcceptedIds();
  const demandOf = (topicName: string) => ({ topicName, part: "value", strategy: "TopicNameStrategy", scope: topicName }) as const;
  const [old, busy] = [demandOf("old"), demandOf("busy")];
  accepted.set(busy, 0, 0);
  accepted.set(old, 1, 0);
  for (let id = 0; id < 100_000; id++) accepted.set(busy, id, 1);
  expect([accepted.size, accepted.getConfirmedMs(old, 1), accepted.getConfirmedMs(busy, 0)]).toEqual([100_000, undefined, 1]);
});
