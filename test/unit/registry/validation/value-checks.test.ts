/** Produce to topics with `weir.schema.check`, with a real registry and the checker in this process. */
import { expect, test } from "bun:test";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { produceApi } from "../../../../src/protocol/messages/produce.ts";
import { type BatchOptions, buildBatch } from "../../../../src/protocol/records.ts";
import { answerError, RegistryErrorCodes } from "../../../../src/protocol/registry-request.ts";
import type { StartChecker } from "../../../../src/schema/decoder/batch-checker.ts";
import { MAX_WAITING_JOBS } from "../../../../src/schema/decoder/job-queue.ts";
import { prefixSchemaId } from "../../../../src/schema/wire-format.ts";
import { produceRequest } from "../../../support/raw-client.ts";
import { drive } from "../../controller/cluster-harness.ts";
import { BASE_TIME } from "../../support/record-batches.ts";
import { GuardedApi } from "../../support/registry-guards.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";

const { NONE, INVALID_RECORD, NOT_ENOUGH_REPLICAS, INVALID_CONFIG } = ErrorCodes;
const REFUSE = { "weir.schema.check": "refuse" };
const json = (type: string) => ({ schemaType: "JSON", schema: JSON.stringify({ type }) });
const settle = (): Promise<void> => new Promise(setImmediate);
const ofProducer = (baseSequence: number): Partial<BatchOptions> => ({ producerId: 7n, producerEpoch: 0, baseSequence });

/** The topics t and u take integers. While `child.held` is set, requests to the child collect there. */
async function start() {
  const api = new GuardedApi();
  for (const topic of ["t", "u"]) api.metadata.addTopic(topic, 1, REFUSE);
  const { id } = await api.register("t-value", json("integer"));
  await api.register("u-value", json("integer"));
  await api.ask("PUT /config", { compatibility: "NONE" });
  const registry = { requests: 0, isDown: false };
  const ask = api.services.registry.ask.bind(api.services.registry);
  api.services.registry.ask = async (request, caller) => {
    if (!request.target.startsWith("/validation/")) return ask(request, caller);
    registry.requests += 1;
    return registry.isDown ? answerError(RegistryErrorCodes.TIMEOUT, "It is unavailable.") : ask(request, caller);
  };
  const child = { held: undefined as (() => void)[] | undefined, topics: [] as string[] };
  const { startChecker } = api.services;
  const startHeld: StartChecker = (listener) => {
    const process = startChecker(listener);
    const write = (chunks: readonly Uint8Array[]): void => {
      const bytes = Buffer.concat(chunks);
      child.topics.push(/"topic":"(\w)"/.exec(bytes.toString())?.[1] ?? "");
      if (child.held === undefined) process.write([bytes]);
      else child.held.push(() => process.write([bytes]));
    };
    return { ...process, write };
  };
  Object.assign(api.services, { startChecker: startHeld });
  const release = (): void => {
    const held = child.held!;
    child.held = undefined;
    for (const write of held) write();
  };
  const begin = async (value: string | Uint8Array, fields: Partial<BatchOptions> = {}, topic = "t") => {
    const records = [{ timestamp: BigInt(BASE_TIME), key: null, value: Buffer.from(value) }];
    const request = produceRequest(topic, 0, buildBatch({ records, ...fields }, tableCrc32c));
    return (await api.callOverWire(produceApi, 12, request)).responses[0]!.partitionResponses[0]!;
  };
  const code = async (...args: Parameters<typeof begin>) => (await drive(api.clock, begin(...args), 20)).errorCode;
  return { api, registry, child, release, begin, code, named: (text: string) => prefixSchemaId(id, Buffer.from(text)) };
}

test("the config takes only its three values", async () => {
  expect((await new GuardedApi().create("v", { "weir.schema.check": "true" })).errorCode).toBe(INVALID_CONFIG);
});

test("a topic without the config starts no child and reads no schema", async () => {
  const { api, registry, child, code } = await start();
  api.metadata.addTopic("v", 1, { "weir.schema.check": "off" });
  expect([await code("text", {}, "v"), registry.requests, child.topics]).toEqual([NONE, 0, []]);
});

test("a new latest schema is accepted at once, and the old one is rejected within a minute", async () => {
  const { api, code } = await start();
  expect([await code("1"), await code("true")]).toEqual([NONE, INVALID_RECORD]);
  await api.register("t-value", json("boolean"));
  expect(await code("true")).toBe(NONE);
  await api.register("t-value", json("string"));
  await api.clock.advance(60_000);
  expect(await code("true")).toBe(INVALID_RECORD);
});

test("a known schema is read once, stays in use while the registry is unavailable, and ends with a permanent deletion", async () => {
  const { api, registry, code, named } = await start();
  expect([await code(named("1")), await code(named("2")), await code(named("x")), registry.requests]).toEqual([
    NONE,
    NONE,
    INVALID_RECORD,
    1,
  ]);
  registry.isDown = true;
  await api.clock.advance(120_000);
  expect([await code(named("1")), await code(named("x")), await code("1")]).toEqual([NONE, INVALID_RECORD, NOT_ENOUGH_REPLICAS]);
  registry.isDown = false;
  for (const query of ["", "?permanent=true"]) expect((await api.ask(`DELETE /subjects/t-value${query}`)).status).toBe(200);
  expect(await code(named("1"))).toBe(INVALID_RECORD);
});

test("if a new producer's first batch cannot be checked, its second one does not overtake it", async () => {
  const { registry, code } = await start();
  registry.isDown = true;
  expect(await code("1", ofProducer(0))).toBe(NOT_ENOUGH_REPLICAS);
  registry.isDown = false;
  expect(await code("2", ofProducer(1))).toBe(ErrorCodes.NOT_LEADER_OR_FOLLOWER);
  expect([await code("1", ofProducer(0)), await code("2", ofProducer(1))]).toEqual([NONE, NONE]);
});

test("a late result of the child is not taken for that of the next batch", async () => {
  const { child, release, begin, code } = await start();
  await code("1");
  child.held = [];
  expect(await code("1")).toBe(NOT_ENOUGH_REPLICAS);
  const next = begin("x");
  await settle();
  release();
  await settle();
  expect((await next).errorCode).toBe(INVALID_RECORD);
});

test("topics take turns, and the full queue of one topic leaves room for another", async () => {
  const { api, child, release, begin, code } = await start();
  for (const topic of ["t", "u"]) await code("1", {}, topic);
  child.held = [];
  child.topics = [];
  const waiting = Array.from({ length: 1 + MAX_WAITING_JOBS }, () => begin("1"));
  await settle();
  expect(await begin("1")).toMatchObject({ errorCode: NOT_ENOUGH_REPLICAS, errorMessage: expect.stringContaining("Too much work") });
  waiting.push(begin("1", {}, "u"));
  await settle();
  release();
  await settle();
  expect(new Set((await drive(api.clock, Promise.all(waiting), 20)).map(({ errorCode }) => errorCode))).toEqual(new Set([NONE]));
  expect(child.topics.slice(0, 4)).toEqual(["t", "t", "u", "t"]);
});

test("the child's time is counted for the request quota, and its throttle time reaches the producer", async () => {
  const { api, code } = await start();
  await code("1");
  Object.defineProperty(api.services.quotas, "limitsRequestTime", { value: true });
  let calls = 0;
  // The first call is for the handler's own time.
  api.services.quotas.countRequestTime = () => (++calls === 2 ? 123 : 0);
  const batch = buildBatch({ records: [{ timestamp: BigInt(BASE_TIME), key: null, value: Buffer.from("1") }] }, tableCrc32c);
  expect((await drive(api.clock, api.callOverWire(produceApi, 12, produceRequest("t", 0, batch)), 20)).throttleTimeMs).toBe(123);
});
