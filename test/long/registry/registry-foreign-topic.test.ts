/** A `_schemas` that another registry writes. KafkaJS plays that registry, with records in Confluent's format. */
import { expect } from "bun:test";
import { CompressionTypes, ConfigResourceTypes, Kafka, logLevel, Partitioners } from "kafkajs";
import { askUntil, LocalBrokers } from "../../support/local-brokers.ts";
import { decodeKeyedBatches } from "../../support/record-batch.ts";
import { askRest, moveSchemas, mustAskRest, readOwner, readSchemasBytes, registryOf, SCHEMAS } from "../../support/registry-rig.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

const withWeir = testIf(hasWeir, weirMissing);

type Entry = readonly [key: object | string, value: object | string | null];

const avro = (name: string, ...more: object[]) => JSON.stringify({ type: "record", name, fields: [{ name: "id", type: "long" }, ...more] });
const USER_1 = avro("User");
const USER_2 = avro("User", { name: "mail", type: "string", default: "" });
const USER_3 = avro("User", { name: "age", type: "int", default: 0 });
const LOGIN = {
  schema: avro("Login", { name: "user", type: "User" }),
  references: [{ name: "User", subject: "users", version: 1 }],
};
const PROTO = { schemaType: "PROTOBUF", schema: 'syntax = "proto3";\n\nmessage Ping {\n    string  from = 1;\n}\n' };
const BROKEN = '{"type":"record","name":';
const GUID = "0a1b2c3d-0000-4000-8000-00000000000f";
const HIGHEST_ID = 900;

const keyOf = (subject: string, version: number) => ({ keytype: "SCHEMA", subject, version, magic: 1 });
const otherKeyOf = (subject: string, version: number) => ({ subject, version, magic: 1, keytype: "SCHEMA" });
const schema = (subject: string, version: number, id: number, fields: object, key = keyOf): Entry => [
  key(subject, version),
  { subject, version, id, deleted: false, ...fields },
];
const NOOP: Entry = [{ keytype: "NOOP", magic: 0 }, null];

const HISTORY: readonly Entry[] = [
  NOOP,
  [{ keytype: "CONFIG", subject: null, magic: 0 }, { compatibilityLevel: "FULL" }],
  [
    { magic: 0, subject: "users", keytype: "CONFIG" },
    { compatibilityLevel: "BACKWARD_TRANSITIVE", futureSetting: 1 },
  ],
  schema("users", 1, 11, { schema: USER_1 }),
  schema("users", 2, 12, { schema: USER_2, guid: GUID, futureField: { kept: true } }, otherKeyOf),
  schema("logins", 1, 20, LOGIN),
  schema("pings", 1, 21, PROTO),
  schema("broken", 1, 22, { schema: BROKEN }),
  schema("exotic", 1, 23, { schemaType: "THRIFT", schema: "struct A {}" }),
  [{ keytype: "FUTURE", magic: 7 }, { anything: [] }],
  ["no JSON", "at all"],
  schema("retired", 1, 30, { schema: avro("Retired") }),
  [
    { keytype: "DELETE_SUBJECT", subject: "retired", magic: 0 },
    { subject: "retired", version: 1 },
  ],
  schema("purged", 1, HIGHEST_ID, { schema: avro("Purged") }),
  schema("purged", 1, HIGHEST_ID, { schema: avro("Purged"), deleted: true }),
  [keyOf("purged", 1), null],
  NOOP,
];

/** It creates the topic, as such a registry does. */
class OtherRegistry {
  readonly #admin;
  readonly #producer;

  private constructor(bootstrap: string) {
    const kafka = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING, retry: { initialRetryTime: 50 } });
    this.#admin = kafka.admin();
    this.#producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  }

  static async start(bootstrap: string, settings: Readonly<Record<string, string>> = {}): Promise<OtherRegistry> {
    const other = new OtherRegistry(bootstrap);
    await Promise.all([other.#admin.connect(), other.#producer.connect()]);
    const configEntries = Object.entries({ "cleanup.policy": "compact", ...settings }).map(([name, value]) => ({ name, value }));
    await other.#admin.createTopics({ topics: [{ topic: SCHEMAS, numPartitions: 1, replicationFactor: 1, configEntries }] });
    return other;
  }

  async write(entries: readonly Entry[], compression = CompressionTypes.None): Promise<void> {
    const toText = (part: object | string) => (typeof part === "string" ? part : JSON.stringify(part));
    const messages = entries.map(([key, value]) => ({ key: toText(key), value: value === null ? null : toText(value) }));
    await this.#producer.send({ topic: SCHEMAS, messages, compression });
  }

  async readSettings(): Promise<unknown> {
    const resources = [{ type: ConfigResourceTypes.TOPIC, name: SCHEMAS }];
    return (await this.#admin.describeConfigs({ resources, includeSynonyms: false })).resources[0]?.configEntries;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#admin.disconnect(), this.#producer.disconnect()]);
  }
}

const adopt = (cluster: LocalBrokers) => cluster.run(1, ["schema", "adopt"]);

async function expectServed(registry: string): Promise<void> {
  const get = (path: string) => mustAskRest<unknown>(registry, `GET ${path}`);
  expect(await get("/subjects")).toEqual(["broken", "exotic", "logins", "pings", "users"]);
  expect(await get("/subjects?deletedOnly=true")).toEqual(["retired"]);
  expect(await get("/subjects/users/versions/2")).toMatchObject({ id: 12, guid: GUID, schema: USER_2 });
  expect(await get(`/schemas/guids/${GUID}`)).toMatchObject({ schema: USER_2 });
  expect(await get("/schemas/ids/20")).toMatchObject(LOGIN);
  expect(await get("/schemas/ids/21")).toMatchObject(PROTO);
  expect(await get("/schemas/ids/22")).toMatchObject({ schema: BROKEN });
  expect(await get("/schemas/ids/23")).toMatchObject({ schemaType: "THRIFT" });
  expect(await get("/schemas/ids/30")).toMatchObject({ schema: avro("Retired") });
  expect((await askRest(registry, `GET /schemas/ids/${HIGHEST_ID}`)).body.error_code).toBe(40403);
  expect(await get("/config")).toMatchObject({ compatibilityLevel: "FULL" });
  expect(await get("/config/users")).toMatchObject({ compatibilityLevel: "BACKWARD_TRANSITIVE" });
  // A producer registers its schema when it starts, and may write it in another way.
  const ping = { ...PROTO, schema: 'syntax="proto3"; message Ping { string from=1; }' };
  expect(await mustAskRest(registry, "POST /subjects/pings/versions", ping)).toMatchObject({ id: 21 });
}

const CHANGES: readonly (readonly [request: string, body?: object])[] = [
  ["POST /subjects/users/versions", { schema: USER_3 }],
  ["POST /subjects/new/versions", { schema: USER_1 }],
  ["POST /subjects/new/versions", { schema: USER_1, id: 11, version: 1 }],
  ["DELETE /subjects/pings"],
  ["DELETE /subjects/retired?permanent=true"],
  ["DELETE /subjects/users/versions/2"],
  ["PUT /config", { compatibility: "NONE" }],
  ["DELETE /config/users"],
  ["PUT /mode?force=true", { mode: "IMPORT" }],
];

withWeir("the topic of another registry is served and followed, and stays unchanged until it is adopted", async () => {
  const unbalanced = { "auto.leader.rebalance.enable": "false" };
  await using cluster = await LocalBrokers.start([1, 2], unbalanced);
  const registries = () => [1, 2].map((id) => registryOf(cluster.get(id)));
  const readBytes = async () => readSchemasBytes(cluster.get(await readOwner(cluster.get(1))));
  // A read must not create the topic, or the other registry would find it taken.
  expect(await mustAskRest<string[]>(registries()[0]!, "GET /subjects")).toEqual([]);
  expect(await readOwner(cluster.get(1))).toBe(-1);
  await using other = await OtherRegistry.start(cluster.get(1).bootstrap);
  await other.write(HISTORY.slice(0, 5));
  await other.write(HISTORY.slice(5), CompressionTypes.GZIP);
  const [bytes, settings] = [await readBytes(), await other.readSettings()];

  for (const owner of [1, 2]) {
    await moveSchemas(cluster.get(1), owner);
    for (const registry of registries()) await expectServed(registry);
  }
  for (const [index, [request, body]] of CHANGES.entries()) {
    const answer = await askRest(registries()[index % 2]!, request, body);
    expect({ request, ...answer.body }).toMatchObject({ request, error_code: 42205 });
  }
  await cluster.get(2).kill();
  await cluster.add(2, unbalanced);
  for (const registry of registries()) await expectServed(registry);
  expect(await readBytes()).toEqual(bytes);
  expect(await other.readSettings()).toEqual(settings);

  for (const [index, registry] of registries().entries()) {
    const added = { schema: avro("Login", { name: `note${index}`, type: "string", default: "" }) };
    await other.write([schema("logins", 2 + index, 40 + index, added), NOOP]);
    expect(await mustAskRest(registry, `GET /schemas/ids/${40 + index}`)).toMatchObject(added);
  }

  const followed = await readBytes();
  await adopt(cluster);
  for (const registry of registries()) await expectServed(registry);
  expect(await readBytes()).toEqual(followed);
  const [first = "", second = ""] = registries();
  const added = await mustAskRest(first, "POST /subjects/users/versions", { schema: USER_3 });
  expect(added.version).toBe(3);
  expect(added.id).toBeGreaterThan(HIGHEST_ID);
  expect(await mustAskRest(second, "POST /subjects/people/versions", { schema: USER_2 })).toMatchObject({ id: 12, guid: GUID });
  const breaking = { schema: avro("User", { name: "mail", type: "int", default: 0 }) };
  expect((await askRest(second, "POST /subjects/users/versions", breaking)).status).toBe(409);
  expect((await readBytes()).subarray(0, followed.length)).toEqual(followed);
});

withWeir("after adoption, log compaction neither brings a deleted schema back nor frees its id", async () => {
  await using cluster = await LocalBrokers.start([1], { "log.cleaner.backoff.ms": "100", "upload.interval.ms": "100" });
  const ask = (request: string, body?: object) => mustAskRest(registryOf(cluster.get(1)), request, body);
  {
    await using other = await OtherRegistry.start(cluster.get(1).bootstrap, { "max.compaction.lag.ms": "1", "delete.retention.ms": "0" });
    await other.write([
      schema("users", 1, 11, { schema: USER_1 }),
      schema("purged", 1, HIGHEST_ID, { schema: avro("Purged") }, otherKeyOf),
    ]);
  }
  await adopt(cluster);
  await ask("DELETE /subjects/purged");
  await ask("DELETE /subjects/purged?permanent=true");
  await ask("PUT /config", { compatibility: "FULL" });
  const readValues = async () => decodeKeyedBatches(await readSchemasBytes(cluster.get(1))).map(({ value }) => String(value));
  await askUntil(readValues, (values) => !values.some((value) => value.includes("Purged")));
  await cluster.get(1).kill();
  await cluster.add(1);
  expect<unknown>(await ask("GET /subjects?deleted=true")).toEqual(["users"]);
  expect((await ask("POST /subjects/users/versions", { schema: USER_2 })).id).toBeGreaterThan(HIGHEST_ID);
});
