// Watches: src/registry src/schema test/conformance/product/registry
/** The serializers and registry clients of confluent-kafka, @confluentinc/schemaregistry and franz-go against the executable. */
import { afterAll, beforeAll, expect } from "bun:test";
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
import { testIf } from "../../support/tools.ts";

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

/** A topic of orders in one format. */
class Topic {
  readonly written: unknown[] = [];
  readonly #name: string;
  readonly #type: SchemaType;

  private constructor(name: string, type: SchemaType) {
    this.#name = name;
    this.#type = type;
  }

  static async create(name: string, type: SchemaType): Promise<Topic> {
    using connection = await KafkaConnection.open(cluster.get(1).kafkaPort);
    // Whatever a serializer writes must pass the check.
    expect((await createTopicRaw(connection, `${name}-${type}`, { configs: { "weir.schema.check": "refuse" } })).errorCode).toBe(0);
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
    // docs/clients.md describes them.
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
  const topic = await Topic.create("login", "PROTOBUF");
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
