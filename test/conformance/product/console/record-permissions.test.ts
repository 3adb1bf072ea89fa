/** Permissions and quotas of records over HTTP. */
import { afterAll, beforeAll, expect } from "bun:test";
import { crc32 } from "node:zlib";
import { HttpRecords, valuesOf } from "../../../support/http-records.ts";
import { basicLogin, ROOT, SecuredBroker } from "../../../support/secured-broker.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, weirMissing } from "../../../support/weir-process.ts";

const check = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing)(name, body, 300_000);
let broker: SecuredBroker;
const as = (user: string) => new HttpRecords(broker.weir, basicLogin(user));

function grant(role: string, user: string): Promise<unknown> {
  const scope = [{ resource: "TOPIC", name: "orders" }, ...(role === "consumer" ? [{ resource: "GROUP", name: "billing" }] : [])];
  return broker.must("POST", "/access/roles/grant", { role, principal: `User:${user}`, scope });
}

beforeAll(async () => {
  if (!hasWeir) return;
  broker = await SecuredBroker.start(["reader", "writer", "leaver", "nobody"]);
  await broker.run(["topic", "create", "orders", "--partitions", "1"]);
  await Promise.all([grant("consumer", "reader"), grant("consumer", "leaver"), grant("producer", "writer")]);
}, 300_000);
afterAll(() => broker?.[Symbol.asyncDispose]());

check("reading needs READ, also where there is nothing to read, and writing needs WRITE", async () => {
  expect((await as("writer").post("orders", "one")).status).toBe(200);
  for (const user of ["reader", "nobody"]) expect((await as(user).post("orders", "two")).status).toBe(403);
  for (const user of ["writer", "nobody"]) {
    for (const path of ["", "?from=end", "?order=newest&from=beginning", "/0/0", "/0/0/value"])
      expect((await as(user).fetch(`/topics/orders/records${path}`)).status).toBe(403);
    await expect(as(user).stream("orders", "from=end").next()).rejects.toThrow("403");
  }
  expect(valuesOf(await as("reader").read("orders"))).toEqual(["one"]);
});

check("a right that is revoked ends a stream before the next record", async () => {
  const stream = as("leaver").stream("orders", "from=end");
  await stream.next();
  await as(ROOT).post("orders", "seen");
  expect(valuesOf((await stream.next()).value!.data)).toEqual(["seen"]);
  await broker.must("POST", "/access/roles/revoke", { role: "consumer", principal: "User:leaver" });
  await as(ROOT).post("orders", "secret");
  expect(await Array.fromAsync(stream)).toMatchObject([{ name: "problem", data: { code: "topic-authorization-failed" } }]);
});

check("a right that is revoked stops the next write on a connection that has just written", async () => {
  const proxied = { method: "POST", body: '{"records":[{"value":1}]}' };
  const headers = { authorization: basicLogin("leaver"), "content-type": "application/vnd.kafka.json.v2+json" };
  const write = async () => {
    const { status } = await as("leaver").post("orders", "x");
    const response = await fetch(`http://127.0.0.1:${broker.weir.httpPort}/topics/orders`, { ...proxied, headers });
    await response.text();
    return [status, response.status];
  };
  await grant("producer", "leaver");
  expect([await write(), await write()].flat()).toEqual([200, 200, 200, 200]);
  await broker.must("POST", "/access/roles/revoke", { role: "producer", principal: "User:leaver" });
  expect(await write()).toEqual([403, 403]);
});

check("a user above a quota gets 429 with Retry-After, and others do not", async () => {
  await broker.must("PUT", "/access/quotas", { entity: { user: "writer" }, values: { producer_byte_rate: 1000 } });
  await broker.must("PUT", "/access/quotas", { entity: { user: "reader" }, values: { consumer_byte_rate: 1000 } });
  const stored = await as("writer").post("orders", "x".repeat(500_000));
  const read = () => as("reader").read("orders", `offset=${stored.records[0]?.offset}`);
  expect([stored.status, (await read()).records.length]).toEqual([200, 1]);
  for (const { status, retryAfter } of [await as("writer").post("orders", "x"), await read()])
    expect([status, Number(retryAfter) > 0]).toEqual([429, true]);
  expect((await as(ROOT).post("orders", "x")).status).toBe(200);
});

check("a writer that may not read reaches the partitions of existing keys, and is refused what retention deletes", async () => {
  await broker.run(["topic", "create", "placed", "--partitions", "6"]);
  const scope = [{ resource: "TOPIC", name: "placed" }];
  await broker.must("POST", "/access/roles/grant", { role: "producer", principal: "User:nobody", scope });
  const keys = Array.from({ length: 40 }, (_, index) => `k${index}`);
  await as(ROOT).postLines(
    "placed",
    keys.map((key) => ({ key, value: "v", partition: crc32(key) % 6 })),
  );
  const tombstones = keys.map((key) => ({ key, value: null }));
  expect((await as("nobody").postLines("placed", tombstones)).records.map(({ partition }) => partition)).toEqual(
    keys.map((key) => crc32(key) % 6),
  );
  const old = [{ key: "k1", value: "v", timestamp: 5 }];
  expect(await as("nobody").postLines("placed", old)).toMatchObject({ status: 400, code: "beyond-retention" });
  // A user who may not write learns nothing from the check.
  await broker.must("POST", "/access/roles/grant", { role: "viewer", principal: "User:leaver", scope });
  expect(await as("leaver").postLines("placed", old)).toMatchObject({ status: 403, code: "topic-authorization-failed" });
});
