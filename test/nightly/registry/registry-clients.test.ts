// Watches: src/registry src/schema src/console/rest-proxy test/conformance/product/registry
/** The serializers and registry clients of confluent-kafka, @confluentinc/schemaregistry and franz-go against the executable. They also read what arrives by the REST Proxy's routes. */
import { afterAll, beforeAll, expect } from "bun:test";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { API_CALLS, GUID, Refused } from "../../conformance/product/registry/api-calls.ts";
import {
  type Address,
  CLIENT_NAMES,
  type Client,
  type ClientName,
  type SchemaType,
  startClients,
  type Write,
  whyNoClients,
} from "../../conformance/product/registry/clients.ts";
import { type Edition, ORDERS } from "../../conformance/product/registry/orders.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { LocalBrokers } from "../../support/local-brokers.ts";
import { getFreePortRun } from "../../support/ports.ts";
import { createTopicRaw } from "../../support/raw-client.ts";
import { mustAskRest, registryOf } from "../../support/registry-rig.ts";
import { passwordOf, ROOT, SecuredBroker } from "../../support/secured-broker.ts";
import { mustRunTool, repositoryRoot, testIf } from "../../support/tools.ts";

const missing = whyNoClients();
const withClients = testIf(missing === undefined, missing ?? "");
const TYPES = Object.keys(ORDERS) as SchemaType[];

let clients: Record<ClientName, Client>;
let cluster: LocalBrokers;

beforeAll(async () => {
  if (missing !== undefined) return;
  clients = await startClients();
  cluster = await LocalBrokers.start([1, 2, 3], { "group.initial.rebalance.delay.ms": "0" });
  for (const type of TYPES) {
    for (const [subject, schema] of Object.entries(ORDERS[type].referenced)) {
      await mustAskRest(through(0).registry, `POST /subjects/${encodeURIComponent(subject)}/versions`, schema);
    }
  }
}, 600_000);

afterAll(async () => {
  await Promise.all(Object.values(clients ?? {}).map((client) => client.kill()));
  await cluster?.[Symbol.asyncDispose]();
});

const through = (turn: number): Address => ({ registry: registryOf(cluster.get((turn % 3) + 1)) });

const proxyOf = (turn: number): string => new URL(through(turn).registry).origin;

/** A topic of orders in one format. */
class Topic {
  readonly written: unknown[] = [];
  readonly #name: string;
  readonly #type: SchemaType;

  private constructor(name: string, type: SchemaType) {
    this.#name = name;
    this.#type = type;
  }

  /** Whatever a serializer writes must pass the check. */
  static async create(name: string, type: SchemaType, check = "refuse"): Promise<Topic> {
    using connection = await KafkaConnection.open(cluster.get(1).kafkaPort);
    expect((await createTopicRaw(connection, `${name}-${type}`, { configs: { "weir.schema.check": check } })).errorCode).toBe(0);
    return new Topic(`${name}-${type}`, type);
  }

  async #describe(edition: Edition) {
    const { schemaOf, referenced, message } = ORDERS[this.#type];
    const sources = Object.entries({ ...referenced, "order.proto": schemaOf(edition) });
    const files = Object.fromEntries(sources.map(([name, { schema }]) => [name, schema]));
    const descriptors = message && ((await clients.go.must({ name: "compile", files })) as string);
    return { bootstrap: cluster.get(1).bootstrap, topic: this.#name, message, descriptors };
  }

  /** Answers the error code of a refusal, or the text of another error. */
  async write(client: ClientName, address: Address, edition: Edition, more: Partial<Write> = {}): Promise<"written" | number | string> {
    const { schemaOf, makeValue } = ORDERS[this.#type];
    const values = [makeValue(`${client}-${this.written.length}`, edition)];
    const usual = { schema: schemaOf(edition), values, mode: "register", normalize: false, header: false } as const;
    const { error, code } = await clients[client].try({ name: "write", ...(await this.#describe(edition)), ...address, ...usual, ...more });
    if (error !== undefined) return code || error;
    this.written.push(...(more.values ?? values));
    return "written";
  }

  async read(client: ClientName, address: Address, edition: Edition = "compatible"): Promise<unknown> {
    const where = { ...(await this.#describe(edition)), ...address };
    return clients[client].must({ name: "read", ...where, type: this.#type, count: this.written.length });
  }

  /** By the REST Proxy's v2 with the id of the latest schema, and by its v3 with no schema at all. */
  async post(turn: number): Promise<void> {
    const { id } = await mustAskRest<{ id: number }>(through(0).registry, `GET /subjects/${this.#name}-value/versions/latest`);
    const value = ORDERS[this.#type].makeValue(`rest-${turn}`, "first");
    const format = this.#type === "JSON" ? "jsonschema" : "avro";
    for (const [path, type, body] of [
      [`/topics/${this.#name}`, `vnd.kafka.${format}.v2+json`, { value_schema_id: id, records: [{ value }] }],
      [`/v3/clusters/any/topics/${this.#name}/records`, "json", { value: { data: value } }],
    ] as const) {
      const init = { method: "POST", headers: { "content-type": `application/${type}` }, body: JSON.stringify(body) };
      expect(await (await fetch(proxyOf(turn) + path, init)).text()).toContain(`"offset":${this.written.length},`);
      this.written.push(value);
    }
  }

  listVersions(): Promise<number[]> {
    return mustAskRest<number[]>(through(0).registry, `GET /subjects/${this.#name}-value/versions`);
  }
}

for (const type of TYPES) {
  withClients(`${type}: each client reads through each broker what each has written through each, with an id or a GUID`, async () => {
    const topic = await Topic.create("exchange", type);
    for (const client of CLIENT_NAMES) {
      for (const turn of [0, 1, 2]) {
        for (const header of [false, true]) expect(await topic.write(client, through(turn), "first", { header })).toBe("written");
      }
    }
    // For Protobuf, Go has sent the text, and the others a descriptor.
    expect(await topic.listVersions()).toEqual([1]);
    for (const turn of [0, 1, 2]) {
      for (const read of await Promise.all(CLIENT_NAMES.map((client) => topic.read(client, through(turn)))))
        expect(read).toEqual(topic.written);
    }
  });

  withClients(`${type}: a reference of a reference is followed, except by the two faults of JavaScript's client`, async () => {
    const topic = await Topic.create("indirect", type);
    // docs/schema-registry.md warns of them.
    const fault = { AVRO: "undefined type name", PROTOBUF: "premature EOF", JSON: undefined }[type];
    for (const [turn, client] of CLIENT_NAMES.entries()) {
      const expected = client === "javascript" && type === "AVRO" ? fault : "written";
      expect(await topic.write(client, through(turn), "indirect")).toContain(expected as string);
    }
    for (const [turn, client] of CLIENT_NAMES.entries()) {
      const read = await topic.read(client, through(turn + 1), "indirect").catch(String);
      if (client === "javascript" && fault !== undefined) expect(read).toContain(fault);
      else expect(read).toEqual(topic.written);
    }
  });

  for (const [index, client] of CLIENT_NAMES.entries()) {
    withClients(`${type}: ${client} normalizes, looks up, evolves, is refused, and uses the latest version`, async () => {
      const topic = await Topic.create(`evolution-${client}`, type);
      let turn = index;
      const write = (edition: Edition, more?: Partial<Write>) => topic.write(client, through(turn++), edition, more);
      expect(await write("first", { mode: "look-up" })).toBe(40401);
      expect(await write("first", { normalize: true })).toBe("written");
      expect(await write("reordered", { normalize: true })).toBe("written");
      expect(await write("reordered", { normalize: true, mode: "look-up" })).toBe("written");
      expect(await write("compatible", { mode: "look-up" })).toBe(40403);
      expect(await topic.listVersions()).toEqual([1]);
      expect(await write("compatible")).toBe("written");
      expect(await write("incompatible")).toBe(40901);
      expect(await topic.listVersions()).toEqual([1, 2]);
      // Only the latest version has the value's field "note". Python demands a message of the file's top level for this mode.
      const top = { message: "shop.Receipt", values: [{ scan: "AQID" }] };
      if (type === "PROTOBUF" && client === "python") {
        const receipts = await Topic.create("receipts", type);
        expect(await receipts.write("go", through(0), "first", top)).toBe("written");
        expect(await receipts.write(client, through(1), "first", { ...top, mode: "latest" })).toBe("written");
        expect(await receipts.read("javascript", through(2))).toEqual([...top.values, ...top.values]);
      } else expect(await write("compatible", { mode: "latest", schema: ORDERS[type].schemaOf("first") })).toBe("written");
      const readers = CLIENT_NAMES.map((reader) => topic.read(reader, through(turn++)));
      for (const read of await Promise.all(readers)) expect(read).toEqual(topic.written);
    });
  }
}

withClients("each client logs in with HTTP Basic, at /registry and at the registry's own listener", async () => {
  const listener = `127.0.0.1:${getFreePortRun(1)}`;
  await using secured = await SecuredBroker.start(["guest"], { "schema.registry.listener": listener });
  const registries = [`http://${listener}`, `${secured.url}/registry`];
  const as = (user: string, turn: number) => ({ registry: registries[turn % 2]!, login: `${user}:${passwordOf(user)}` });
  // Python is first, and registers the imports by itself, as descriptors.
  // The topic's cluster does not have the schemas of this registry.
  const topic = await Topic.create("login", "PROTOBUF", "off");
  for (const client of CLIENT_NAMES) {
    for (const turn of [0, 1]) {
      expect(await topic.write(client, as(ROOT, turn), "first")).toBe("written");
      expect(await topic.write(client, as("guest", turn), "first")).toBe(40301);
      expect(await topic.write(client, { ...as(ROOT, turn), login: "" }, "first")).toBe(401);
    }
  }
  for (const [turn, client] of CLIENT_NAMES.entries()) expect(await topic.read(client, as(ROOT, turn))).toEqual(topic.written);
});

/** What `expected` names of `actual`. A text that a pattern matches is replaced by the pattern. */
function pick(actual: unknown, expected: unknown): unknown {
  if (expected instanceof RegExp) return expected.test(String(actual)) ? expected : actual;
  if (typeof actual !== "object" || actual === null || typeof expected !== "object" || expected === null) return actual;
  if (Array.isArray(actual)) return actual.map((each, index) => pick(each, (expected as unknown[])[index]));
  return Object.fromEntries(
    Object.entries(expected).map(([name, inner]) => [name, pick((actual as Record<string, unknown>)[name], inner)]),
  );
}

for (const client of CLIENT_NAMES) {
  withClients(`each method of ${client}'s registry client gets the documented result or error code`, async () => {
    await using empty = await LocalBrokers.start([1]);
    const registry = registryOf(empty.get(1));
    const wrong: unknown[] = [];
    let guid: unknown;
    for (const [method, given, expected] of API_CALLS[client]) {
      const args = given.map((each) => (each === GUID ? guid : each));
      const outcome = await clients[client].try({ name: "call", registry, method, args });
      guid = (outcome.result as { guid?: string } | undefined)?.guid ?? guid;
      const wanted = expected instanceof Refused ? { ...expected, status: Number(`${expected.code}`.slice(0, 3)) } : { result: expected };
      if (!Bun.deepEquals(pick(outcome, wanted), wanted)) wrong.push({ method, args, wanted, outcome });
    }
    expect(wrong).toEqual([]);
  });
}

for (const type of ["AVRO", "JSON"] as const) {
  withClients(`${type}: each client reads what the routes of the REST Proxy have written through each broker`, async () => {
    const topic = await Topic.create("proxied", type);
    expect(await topic.write("python", through(0), "first")).toBe("written");
    for (const turn of [0, 1, 2]) await topic.post(turn);
    for (const client of CLIENT_NAMES) expect(await topic.read(client, through(0))).toEqual(topic.written);
  });
}

withClients("PROTOBUF: each client reads the first message of a schema that a request to the REST Proxy has as text", async () => {
  const schema = 'syntax = "proto3"; package rest; message Order { string id = 1; } message Other { int32 count = 1; }';
  for (const [path, type, body] of [
    ["/topics/text", "vnd.kafka.protobuf.v2+json", { value_schema: schema, records: [{ value: { id: "v2" } }] }],
    ["/v3/clusters/any/topics/text/records", "json", { value: { type: "PROTOBUF", schema, data: { id: "v3" } } }],
  ] as const) {
    const init = { method: "POST", headers: { "content-type": `application/${type}` }, body: JSON.stringify(body) };
    expect((await fetch(proxyOf(2) + path, init)).status).toBe(200);
  }
  const descriptors = (await clients.go.must({ name: "compile", files: { "order.proto": schema } })) as string;
  const where = { ...through(0), bootstrap: cluster.get(1).bootstrap, topic: "text", message: "rest.Order", descriptors };
  for (const client of CLIENT_NAMES)
    expect(await clients[client].must({ name: "read", ...where, type: "PROTOBUF", count: 2 })).toEqual([{ id: "v2" }, { id: "v3" }]);
});

const restNode = join(repositoryRoot, "build", "rest-clients", "node", "node_modules", "kafka-rest");
const restPython = join(repositoryRoot, "build", "rest-clients", "python", "bin", "python");
const hasRestClients = missing === undefined && existsSync(restNode) && existsSync(restPython);

testIf(hasRestClients, missing ?? "needs build/rest-clients")("two client libraries of the REST Proxy produce unchanged", async () => {
  // The second Avro request has only the id that the first response has named.
  const script = `
    const KafkaRest = require(process.argv[1]);
    const call = (target, method, ...args) => require("node:util").promisify(target[method]).call(target, ...args);
    const kafka = new KafkaRest({ url: process.argv[2] });
    const schema = new KafkaRest.AvroSchema({ type: "record", name: "User", fields: [{ name: "name", type: ["null", "string"] }] });
    (async () => {
      await call(kafka.topic("users"), "produce", schema, { name: { string: "Zoë" } });
      await call(kafka.topicPartition("users", 0), "produce", schema, { name: null });
      await call(kafka.topic("plain"), "produce", { key: "k", value: "binary" });
      const topics = (await call(kafka.topics, "list")).map(({ name }) => name);
      const partitions = await call(kafka.topic("users").partitions, "list");
      const brokers = await call(kafka.brokers, "list");
      const join = await call(kafka.consumer("group"), "join", {}).catch(({ status }) => status);
      console.log(JSON.stringify({ id: schema.id, topics, partitions: partitions.length, brokers: brokers.length, join }));
    })();`;
  expect(JSON.parse(await mustRunTool(["node", "--no-deprecation", "-e", script, restNode, proxyOf(0)]))).toEqual({
    id: expect.any(Number),
    topics: expect.arrayContaining(["users", "plain"]),
    partitions: 1,
    brokers: 3,
    join: 501,
  });
  const { bootstrap } = cluster.get(1);
  const read = await clients.python.must({ name: "read", ...through(1), bootstrap, topic: "users", type: "AVRO", count: 2 });
  expect(read).toEqual([{ name: "Zoë" }, { name: null }]);

  const produce = `import sys, kafka_rest; kafka_rest.Producer(kafka_rest_api_url=sys.argv[1], topic_id="plain").produce([2**53 + 1], "é", ["j"])`;
  await mustRunTool([restPython, "-c", produce, proxyOf(1)]);
  expect(await mustRunTool(["kcat", "-b", bootstrap, "-C", "-t", "plain", "-e", "-q", "-f", "%k %s\\n"])).toBe(
    'k binary\n"j" {"endpoint":"é","payload":9007199254740993}\n',
  );
});
