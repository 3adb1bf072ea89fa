/** Confluent's Java client against the executable, and the positions of nested messages as it and the other serializers count them. */
import { afterAll, beforeAll, expect } from "bun:test";
import { splitSchemaId } from "../../../src/schema/wire-format.ts";
import { type Client, type ClientName, startClients, whyNoClients } from "../../conformance/product/registry/clients.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { LocalBrokers } from "../../support/local-brokers.ts";
import { LEDGER } from "../../support/protobuf/ledger.ts";
import { createTopicRaw } from "../../support/raw-client.ts";
import { type JavaCommand, startJavaClient, whyNoJavaClient } from "../../support/registry-peer/java-client.ts";
import { mustAskRest, readRecords, registryOf } from "../../support/registry-rig.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { weirExecutable } from "../../support/weir-process.ts";

const missing = whyNoClients() ?? whyNoJavaClient();
const check = (name: string, body: () => Promise<void>) => testIf(missing === undefined, missing ?? "")(name, body, 300_000);

let clients: Record<ClientName, Client>;
let java: Client<JavaCommand>;
let cluster: LocalBrokers;
let registry: string;

beforeAll(async () => {
  if (missing !== undefined) return;
  java = startJavaClient();
  clients = await startClients();
  cluster = await LocalBrokers.start([1], { "group.initial.rebalance.delay.ms": "0" });
  registry = registryOf(cluster.get(1));
}, 600_000);

afterAll(async () => {
  await Promise.all([java, ...Object.values(clients ?? {})].map((client) => client?.kill()));
  await cluster?.[Symbol.asyncDispose]();
});

const VALUES = { "Ledger.Deposit": { paid_in: "5" }, "Ledger.Withdrawal": { paid_out: "7" } };
const schema = { schemaType: "PROTOBUF", schema: LEDGER.file } as const;
const weir = (...words: string[]) => [weirExecutable, ...words, "--bootstrap-server", cluster.get(1).bootstrap];

async function createTopic(topic: string) {
  using connection = await KafkaConnection.open(cluster.get(1).kafkaPort);
  await createTopicRaw(connection, topic);
  const descriptors = (await clients.go.must({ name: "compile", files: { "order.proto": LEDGER.file } })) as string;
  return { registry, bootstrap: cluster.get(1).bootstrap, topic, descriptors };
}

async function write(client: ClientName, where: Awaited<ReturnType<typeof createTopic>>): Promise<void> {
  for (const [message, value] of Object.entries(VALUES)) {
    await clients[client].must({
      name: "write",
      ...where,
      message,
      schema,
      values: [value],
      mode: "register",
      normalize: false,
      header: false,
    });
  }
}

/** By Java's count of blocks, and by `weir consume`. */
async function expectReadable(topic: string, times = 1): Promise<void> {
  const names: unknown[] = [];
  for (const { value } of await readRecords(cluster.get(1), topic)) {
    const { id, payload } = splitSchemaId("value", value!, []) as { id: number; payload: Uint8Array };
    names.push(await java.must({ name: "message", registry, id, indexes: [payload[1]! / 2, payload[2]! / 2] }));
  }
  const repeat = <Item>(items: Item[]) => Array.from({ length: times }, () => items).flat();
  expect(names).toEqual(repeat(Object.keys(VALUES)));
  const stdout = await mustRunTool(weir("consume", topic, "--from", "beginning", "--decode", "--max-messages", String(names.length)));
  expect(stdout.trim().split("\n")).toEqual(repeat(Object.values(VALUES).map((value) => JSON.stringify(value))));
}

check("Java, Go and weir consume read the nested messages behind a map that Python and then Go have written", async () => {
  const where = await createTopic("from-python");
  await write("python", where);
  await write("go", where);
  await expectReadable(where.topic, 2);
  const read = await clients.go.must({ name: "read", ...where, type: "PROTOBUF", count: 4 });
  expect(read).toEqual([...Object.values(VALUES), ...Object.values(VALUES)]);
});

check("Java, JavaScript and weir consume read the nested messages behind map<K, V> that weir produce has written", async () => {
  const where = await createTopic("from-file");
  await mustAskRest(registry, "POST /subjects/from-file-value/versions", schema);
  for (const [message, value] of Object.entries(VALUES)) {
    await mustRunTool(weir("produce", where.topic, "--value-schema", "from-file-value", "--value-message", message), {
      stdin: JSON.stringify(value),
    });
  }
  await expectReadable(where.topic);
  expect(await clients.javascript.must({ name: "read", ...where, type: "PROTOBUF", count: 2 })).toEqual(Object.values(VALUES));
});

check("a version that is stored without a GUID has the one that Java's client computes", async () => {
  const rule = {
    name: "r",
    doc: "d",
    kind: "CONDITION",
    mode: "READ",
    type: "CEL",
    tags: ["b", "a"],
    params: { y: "1", x: "é" },
    expr: "e",
  };
  const parts = [
    {},
    { references: [{ name: "A", subject: "a", version: 258 }] },
    { metadata: { tags: { "z.b": ["y", "x"], a: ["t"] }, properties: { b: "2", a: "1" }, sensitive: ["q", "p"] } },
    {
      ruleSet: {
        domainRules: [
          { ...rule, onSuccess: "NONE", onFailure: "DLQ", disabled: true },
          { name: "s", type: "T" },
        ],
        migrationRules: [{ ...rule, mode: "UPGRADE" }],
      },
    },
  ];
  await mustAskRest(registry, "PUT /mode/:.old:", { mode: "IMPORT" });
  for (const [index, more] of [...parts, Object.assign({}, ...parts)].entries()) {
    const stored = { schema: '{"type":"string","doc":"ä"}', id: 1000 + index, ...more };
    await mustAskRest(registry, "POST /subjects/:.old:s/versions", stored);
    const guid = await java.must({ name: "guid", registry, stored });
    expect(await mustAskRest<unknown>(registry, `GET /schemas/guids/${guid}/ids`)).toEqual([{ context: ".old", id: stored.id }]);
  }
});

check("Java's client checks a new subject, finds a generated class, adds tags, and is told of a wrong URL", async () => {
  const money = {
    type: "record",
    name: "Money",
    fields: [{ name: "n", type: { type: "bytes", logicalType: "decimal", precision: 4, scale: 2 } }],
  };
  const order = (type: unknown) => JSON.stringify({ type: "record", name: "Order", fields: [{ name: "price", type }] });
  const generated = { registry, subject: "orders", schema: order(money).replace('"precision":4,"scale":2', '"scale":2,"precision":4') };
  expect(await java.must({ name: "check", ...generated })).toBe(true);
  await mustAskRest(registry, "POST /subjects/money/versions", { schema: JSON.stringify(money) });
  const references = [{ name: "Money", subject: "money", version: 1 }];
  const { id } = await mustAskRest(registry, "POST /subjects/orders/versions", { schema: order("Money"), references });
  expect(await java.must({ name: "look-up", ...generated })).toBe(id);
  const tagsToAdd = [{ schemaEntity: { entityPath: "Order.price", entityType: "sr_field" }, tags: ["PII"] }];
  const request = { newVersion: 2, tagsToAdd, ruleSet: { domainRules: [{ name: "hide", type: "ENCRYPT", tags: ["PII"] }] } };
  expect(await java.must({ name: "tags", registry, subject: "orders", request })).toMatchObject({
    version: 2,
    schema: expect.stringContaining("PII"),
  });
  expect(await java.must({ name: "about", registry })).toMatchObject([
    { scope: { clusters: {} } },
    { version: expect.stringMatching(/^\d/) },
  ]);
  const misplaced = await java.try({ name: "message", registry: new URL(registry).origin, id, indexes: [] });
  expect(misplaced.error).toContain(`schema.registry.url to ${registry}`);
});
