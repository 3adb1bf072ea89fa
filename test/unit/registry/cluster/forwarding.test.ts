import { expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import { MAX_REGISTRY_ANSWER_BYTES } from "../../../../src/protocol/registry-request.ts";
import { RegistryWorld, record, stored } from "../registry-world.ts";

const [A, AB] = [record("a:int"), record("a:int", "b:int=0")];

test("another broker keeps schemas by id, and never a list or a schema that was not found", async () => {
  const world = new RegistryWorld();
  await world.register("s", A);
  for (let round = 0; round < 2; round++) {
    for (const line of ["GET /schemas/ids/1", "GET /schemas/ids/2", "GET /subjects"]) await world.ask(line, undefined, world.other);
  }
  expect(world.forwarded).toEqual(["GET /schemas/ids/1", "GET /schemas/ids/2", "GET /subjects", "GET /schemas/ids/2", "GET /subjects"]);
  await world.register("s", AB);
  expect(await world.get("GET /schemas/ids/2/schema", undefined, world.other)).toBe(AB);
});

test("a permanent deletion ends what other brokers keep, also if they ask while it is written", async () => {
  const world = new RegistryWorld();
  await world.register("s", A);
  await world.get("DELETE /subjects/s");
  await world.get("GET /schemas/ids/1", undefined, world.other);
  world.storage.isDurableAtOnce = false;
  const deleted = world.begin("DELETE /subjects/s?permanent=true");
  await world.pass(10);
  await world.get("GET /schemas/ids/1", undefined, world.other);
  world.storage.release();
  expect((await world.finish(deleted)).body).toEqual([1]);
  expect(await world.errorOf("GET /schemas/ids/1", undefined, world.other)).toBe(40403);
});

test("a deletion by another registry reaches other brokers within a minute", async () => {
  const world = new RegistryWorld();
  await world.writeForeign(stored("s", 1, 1, A));
  await world.get("GET /schemas/ids/1", undefined, world.other);
  await world.writeForeign([stored("s", 1, 1, A)[0], null]);
  await world.pass(60_000);
  expect(await world.errorOf("GET /schemas/ids/1", undefined, world.other)).toBe(40403);
});

test("without an owner, known ids are served, and other requests wait for one", async () => {
  const world = new RegistryWorld();
  await world.register("s", A);
  await world.get("GET /schemas/ids/1", undefined, world.other);
  world.isOwnerReached = false;
  await world.pass(3_600_000);
  expect(await world.get("GET /schemas/ids/1", undefined, world.other)).toMatchObject({ schema: A });
  const refused = await world.ask("GET /subjects", undefined, world.other);
  expect(refused).toEqual({
    status: 500,
    body: { error_code: 50002, message: expect.stringContaining("broker 1, the leader of _schemas") },
  });
  const waiting = world.begin("DELETE /subjects/s", undefined, world.other);
  await world.pass(5_000);
  world.isOwnerReached = true;
  expect((await world.finish(waiting)).body).toEqual([1]);
});

test("a registration whose answer is lost is sent again, and a deletion is not", async () => {
  const world = new RegistryWorld();
  await world.register("s", A);
  world.lostReplies = 1;
  expect(await world.get("POST /subjects/s/versions", { schema: AB }, world.other)).toMatchObject({ id: 2, version: 2 });
  world.lostReplies = 1;
  expect((await world.ask("DELETE /subjects/s/versions/latest", undefined, world.other)).body.message).toContain("may have taken effect");
  expect(await world.get("GET /subjects/s/versions")).toEqual([1]);
});

test("changes that wait for the WAL do not hold up reads", async () => {
  const world = new RegistryWorld();
  await world.register("s", A);
  world.storage.isDurableAtOnce = false;
  const changes = Array.from({ length: 100 }, (_, index) => world.begin(`POST /subjects/t${index}/versions`, { schema: A }, world.other));
  expect(await world.get("GET /subjects", undefined, world.other)).toEqual(["s"]);
  expect(world.forwarded.length).toBeLessThan(64);
  world.storage.isDurableAtOnce = true;
  world.storage.release();
  expect(new Set((await world.finish(Promise.all(changes))).map(({ status }) => status))).toEqual(new Set([200]));
});

test("calls that wait for the WAL do not stay open at the owner, where they would block the peer's connection", async () => {
  const world = new RegistryWorld();
  await world.register("s", A);
  world.storage.isDurableAtOnce = false;
  const changes = ["t", "u", "v"].map((subject) => world.errorOf(`POST /subjects/${subject}/versions`, { schema: A }, world.other));
  expect([await Promise.all(changes), world.openCalls]).toEqual([[50002, 50002, 50002], 0]);
});

test("requests do not pile up behind a load that waits for the bucket", async () => {
  const world = new RegistryWorld();
  await world.writeForeign(stored("s", 1, 1, A));
  const stream = world.storage.stream(world.topicId, 0);
  stream.coldBelow = 1;
  stream.readFailure = new Trouble({ code: "store-unavailable", message: "the bucket is unavailable", retryable: true });
  expect([await world.errorOf("GET /subjects", undefined, world.other), world.openCalls]).toEqual([50002, 0]);
  expect((await world.ask("GET /subjects", undefined, world.other)).body.message).toContain("_schemas is still being read");
  stream.readFailure = undefined;
  expect(await world.get("GET /subjects", undefined, world.other)).toEqual(["s"]);
});

const padded = (bytes: number): string => JSON.stringify({ type: "string", doc: "x".repeat(bytes) });

test("large answers take turns, so that they cannot overflow the peer's connection", async () => {
  const world = new RegistryWorld();
  await world.writeForeign(...[1, 2, 3].map((id) => stored(`s${id}`, 1, id, padded(900_000 + id))));
  let [carriedBytes, mostBytes] = [0, 0];
  world.carry = async ({ body }) => {
    carriedBytes += body.length;
    mostBytes = Math.max(mostBytes, carriedBytes);
    await world.api.clock.sleep(100);
    carriedBytes -= body.length;
  };
  const lists = await world.finish(Promise.all(Array.from({ length: 5 }, () => world.begin("GET /schemas", undefined, world.other))));
  expect(lists.map(({ body }) => body.length)).toEqual([3, 3, 3, 3, 3]);
  expect(mostBytes).toBeLessThan(MAX_REGISTRY_ANSWER_BYTES);
});

test("a change whose answer needs more room takes effect once", async () => {
  const world = new RegistryWorld();
  const metadata = { properties: { note: "x".repeat(100_000) } };
  await world.get("PUT /config", { defaultMetadata: metadata }, world.other);
  expect(await world.get("POST /subjects/s/versions", { schema: A }, world.other)).toMatchObject({ version: 1, metadata });
  expect(await world.get("DELETE /config", undefined, world.other)).toEqual({ defaultMetadata: metadata });
  expect(world.listRecords()).toHaveLength(3);
});
