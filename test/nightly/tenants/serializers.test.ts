// Watches: src/registry src/client/registry src/console/api/schemas test/conformance/product/registry
/** Python's serializers of two tenants with equal topic names, and `weir`, the HTTP API and a table on what they have written. */
import { afterAll, beforeAll, expect } from "bun:test";
import { type Client, type SchemaType, startClients, whyNoClients } from "../../conformance/product/registry/clients.ts";
import { type Edition, ORDERS } from "../../conformance/product/registry/orders.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { basicLogin, passwordOf, SecuredBroker } from "../../support/secured-broker.ts";
import { testIf } from "../../support/tools.ts";

const missing = whyNoClients();
const withClients = testIf(missing === undefined, missing ?? "");
/** In one subject, these would be incompatible. */
const EDITIONS: Readonly<Record<string, Edition>> = { shop: "indirect", bank: "first" };

let clients: Record<string, Client>;
let broker: SecuredBroker;

beforeAll(async () => {
  if (missing !== undefined) return;
  clients = await startClients();
  broker = await SecuredBroker.start();
  for (const tenant of Object.keys(EDITIONS)) {
    await broker.run(["tenant", "create", tenant, "--admin", `${tenant}.app`]);
    await broker.run(["user", "create", `${tenant}.app`], { stdin: passwordOf(`${tenant}.app`) });
  }
}, 600_000);

afterAll(async () => {
  await Promise.all(Object.values(clients ?? {}).map((client) => client.kill()));
  await broker?.[Symbol.asyncDispose]();
});

async function connect(tenant: string, type: SchemaType) {
  const { schemaOf, referenced, message } = ORDERS[type];
  const sources = Object.entries({ ...referenced, "order.proto": schemaOf(EDITIONS[tenant]!) });
  const files = Object.fromEntries(sources.map(([name, { schema }]) => [name, schema]));
  const descriptors = message && ((await clients.go!.must({ name: "compile", files })) as string);
  const [user, password] = [`${tenant}.app`, passwordOf(`${tenant}.app`)];
  const kafka = {
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.mechanism": "SCRAM-SHA-512",
    "sasl.username": user,
    "sasl.password": password,
  };
  return {
    registry: `${broker.url}/registry`,
    login: `${user}:${password}`,
    bootstrap: broker.weir.bootstrap,
    kafka,
    topic: type,
    message,
    descriptors,
  };
}

for (const type of Object.keys(ORDERS) as SchemaType[]) {
  withClients(`${type}: two tenants write and read the same topic name with different schemas and references`, async () => {
    const { referenced, schemaOf, makeValue } = ORDERS[type];
    const python = clients.python!;
    for (const [tenant, edition] of Object.entries(EDITIONS)) {
      const [user, topic, where] = [`${tenant}.app`, `${tenant}.${type}`, await connect(tenant, type)];
      await broker.run(["topic", "create", topic, "--partitions", "1", "--config", "confluent.value.schema.validation=true"], { user });
      // The serializer of Protobuf registers its imports by itself.
      for (const args of type === "PROTOBUF" ? [] : Object.entries(referenced))
        await python.must({ name: "call", ...where, method: "register_schema", args });
      const value = makeValue(`of-${tenant}`, edition);
      for (const header of [false, true])
        await python.must({
          name: "write",
          ...where,
          schema: schemaOf(edition),
          values: [value],
          mode: "register",
          normalize: false,
          header,
        });
      expect(await python.must({ name: "read", ...where, type, count: 2 })).toEqual([value, value]);
      for (const reader of [user, "root"]) {
        const printed = await broker.run(["consume", topic, "--from", "beginning", "--max-messages", "2", "--decode"], { user: reader });
        expect(
          printed
            .trim()
            .split("\n")
            .map((line) => JSON.parse(line).id),
        ).toEqual([value.id, value.id]);
      }
      const { items } = await broker.must<{ items: unknown[] }>("GET", `/subjects?topic=${topic}`, undefined, basicLogin(user));
      expect(items).toMatchObject([{ subject: `${topic}-value`, latest: { version: 1, type } }]);
    }
  });
}

withClients("a member's weir and console use the stored name of a topic for its subject, and show no topic of others", async () => {
  const user = "shop.app";
  await broker.run(["topic", "create", "plain"]);
  await broker.run(["topic", "create", "shop.plain", "--config", "weir.table=append", "--config", "weir.table.interval.ms=1000"], { user });
  const file = `${broker.folder.path}/plain.avsc`;
  await Bun.write(file, JSON.stringify({ type: "record", name: "Plain", fields: [{ name: "size", type: "int" }] }));
  await broker.run(["produce", "shop.plain", "--value-schema-file", file], { user, stdin: '{"size":1}\n' });
  await broker.run(["produce", "shop.plain", "--schema"], { user, stdin: '{"size":2}\n' });
  const listed: { subject: string }[] = JSON.parse(await broker.run(["schema", "list", "--prefix", "pl", "--output", "json"], { user }));
  expect(listed.map(({ subject }) => subject)).toEqual(["plain-value"]);
  const ask = (path: string, as = user) => broker.must("GET", path, undefined, basicLogin(as));
  expect(await ask("/subjects/plain-value")).toMatchObject({ topic: "shop.plain", allowed: { register: true } });
  expect(await ask("/subjects/:.shop:plain-value", "root")).toMatchObject({ topic: "shop.plain" });
  expect(await ask("/subjects?search=plain", "bank.app")).toMatchObject({ total: 0, allowed: { configure: true } });
  const loadTable = (as: string) =>
    fetch(`${broker.url}/iceberg/v1/namespaces/kafka/tables/shop_plain`, { headers: { authorization: basicLogin(as) } });
  await askUntil(
    async () => (await loadTable(user)).text(),
    (text) => text.includes('"name":"size"'),
    60_000,
  );
  expect((await loadTable("bank.app")).status).toBe(404);
});
