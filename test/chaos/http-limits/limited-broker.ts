/** A broker with 1 GiB, and with data that gives small requests large responses. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { STANDARD_AUTHORIZER } from "../../../src/config/security/authorizer-settings.ts";
import { Codec } from "../../../src/protocol/compression.ts";
import { createTopicsApi, newCreatableTopic, newCreateTopicsRequest } from "../../../src/protocol/messages/create-topics.ts";
import { produceApi } from "../../../src/protocol/messages/produce.ts";
import { buildBatch } from "../../../src/protocol/records.ts";
import { FakeConnect } from "../../support/fake-connect.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { LimitedMemory } from "../../support/limited-memory.ts";
import { LinkSource } from "../../support/link-source.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { produceRequest, produceVersion } from "../../support/raw-client.ts";
import { basicLogin, passwordOf } from "../../support/secured-broker.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { WeirProcess } from "../../support/weir-process.ts";
import { tableCrc32c } from "../../unit/support/table-crc32c.ts";
import { OIDC_CLIENT, startIdentityProvider } from "../leaks/identity-provider.ts";

export const MEBIBYTE = 1024 ** 2;
/** Four users together reach the limits of all users. */
export const USERS = ["ann", "bob", "cy", "di"];
export const WIDE_PARTITIONS = 2000;
const TOPICS = 1000;
const LARGE_SUBJECTS = 8;
/** A control character has six bytes in JSON. */
const CONTROL = 1;

/** An Avro schema of nearly the largest size. */
export const makeLargeSchema = (name: string, bytes = 990_000): string =>
  JSON.stringify({ type: "record", name, doc: "x".repeat(bytes), fields: [{ name: "text", type: "string", default: "" }] });

export class LimitedBroker {
  readonly memory = new LimitedMemory(1024 * MEBIBYTE);
  weir!: WeirProcess;
  source!: LinkSource;
  /** The values of parameters with which a read finds something. */
  readonly names: Record<string, unknown> = {};
  readonly #stack = new AsyncDisposableStack();
  #start!: () => Promise<WeirProcess>;

  async start(): Promise<void> {
    this.#stack.defer(() => askUntil(async () => this.#tryRemoveGroup(), Boolean).then(() => {}));
    const folder = this.#stack.use(new TemporaryFolder("http-limits")).path;
    const [connect, provider] = [this.#stack.use(new FakeConnect()), this.#stack.use(await startIdentityProvider())];
    connect.add("sink");
    this.source = this.#stack.use(await LinkSource.start(["copy"]));
    const settings = {
      wal: `file:${join(folder, "wal")}?size=512MiB`,
      "authorizer.class.name": STANDARD_AUTHORIZER,
      "super.users": [...USERS, "ANONYMOUS"].map((user) => `User:${user}`).join(";"),
      "offsets.topic.num.partitions": "1",
      "exporter.metrics.enable": "true",
      "console.connect.urls": connect.url,
      "console.url": "http://localhost/",
      "console.oidc.issuer": provider.issuer,
      "console.oidc.client.id": OIDC_CLIENT.id,
      "console.oidc.client.secret": OIDC_CLIENT.secret,
    };
    const args = USERS.flatMap((user) => {
      writeFileSync(join(folder, user), passwordOf(user), { mode: 0o600 });
      return ["--add-scram", `SCRAM-SHA-512=[name=${user},password-file=${join(folder, user)}]`];
    });
    this.#start = () => WeirProcess.start({ folder, settings, args, wrapper: this.memory.wrapper, readyTimeoutMs: 120_000 });
    this.weir = await this.#start();
    this.#stack.defer(() => this.weir.kill());
    await this.#furnish();
  }

  /** Starts the broker again if it has died, so that one finding does not hide the others. */
  async revive(): Promise<void> {
    if (await this.weir.isReady("")) return;
    await this.weir.kill();
    this.weir = await this.#start();
  }

  ask(route: string, body?: unknown, type = "application/json"): Promise<Response> {
    const [method, path] = route.split(" ");
    const content = body === undefined || body instanceof Uint8Array ? body : JSON.stringify(body);
    const headers = { authorization: basicLogin(USERS[0]!), "content-type": type };
    return fetch(`http://127.0.0.1:${this.weir.httpPort}${path}`, { method: method!, headers, body: content ?? null });
  }

  /** Repeats the request while the broker is busy, or has not created its resource yet. */
  async must<Answer>(route: string, body?: unknown, type?: string): Promise<Answer> {
    const attempt = async () => {
      const response = await this.ask(route, body, type);
      const text = await response.text();
      if (!response.ok && ![404, 429, 503].includes(response.status)) throw new Error(`${route}: ${response.status} ${text}`);
      return { isOk: response.ok, route, text };
    };
    return JSON.parse((await askUntil(attempt, ({ isOk }) => isOk, 30_000)).text || "null");
  }

  async #furnish(): Promise<void> {
    using kafka = await KafkaConnection.open(this.weir.kafkaPort);
    const topics = Array.from({ length: TOPICS }, (_, at) => `${at}`.padEnd(200, "x")).map((name) =>
      newCreatableTopic({ name, numPartitions: 1, replicationFactor: 1 }),
    );
    await kafka.request(createTopicsApi, 7, newCreateTopicsRequest({ topics, timeoutMs: 60_000 }));
    const create = (name: string, partitions = 1, settings = {}) => this.must("POST /api/v1/topics", { name, partitions, settings });
    await create("wide", WIDE_PARTITIONS);
    for (const name of ["bulk", "tiny", "packed-text", "packed-controls", "coded", "quiet"]) await create(name);
    for (const name of ["huge", "huge-sink"]) await create(name, 1, { "max.message.bytes": `${64 * MEBIBYTE}` });
    await create("lake", 1, { "weir.table": "append" });
    const write = (topic: string, body: Uint8Array, type = "application/octet-stream") =>
      this.must(`POST /api/v1/topics/${topic}/records`, body, type);
    await write("wide", Buffer.from("first"));
    for (let count = 0; count < 12; count++) await write("bulk", Buffer.alloc(1_000_000, CONTROL));
    await write("tiny", Buffer.from('{"value":"1"}\n'.repeat(10_000)), "application/x-ndjson");
    for (const [topic, value, codec] of [
      ["huge", Buffer.alloc(63 * MEBIBYTE, 0xff), undefined],
      ["packed-text", Buffer.alloc(31 * MEBIBYTE, "x").fill("€", 0, 3), Codec.gzip],
      ["packed-controls", Buffer.alloc(63 * MEBIBYTE, CONTROL), Codec.gzip],
    ] as const) {
      const records = [{ key: null, value, headers: [], timestamp: BigInt(Date.now()) }];
      const batch = buildBatch({ records, ...(codec && { codec: { id: codec, compress: (bytes) => gzipSync(bytes) } }) }, tableCrc32c);
      const { responses } = await kafka.request(produceApi, produceVersion, { ...produceRequest(topic, 0, batch), timeoutMs: 60_000 });
      if (responses[0]?.partitionResponses[0]?.errorCode !== 0) throw new Error(`${topic} has rejected its record`);
    }
    const offsets = Array.from({ length: WIDE_PARTITIONS }, (_, partition) => ({ topic: "wide", partition, offset: "0" }));
    await this.must("PUT /api/v1/groups/readers/offsets", { offsets });
    for (let at = 0; at < LARGE_SUBJECTS; at++)
      await this.must(`POST /registry/subjects/s${at}/versions`, { schema: makeLargeSchema(`S${at}`) });
    await this.must("POST /registry/subjects/s0/versions", { schema: makeLargeSchema("S0", 980_000) });
    await this.#writeCoded(write);
    await this.must("POST /api/v1/links", { name: "old", from: this.source.weir.bootstrap, topics: ["copy"] });
    await this.must("GET /iceberg/v1/namespaces/kafka/tables/lake");
    const { guid } = await this.must<{ guid: string }>("GET /registry/subjects/s0/versions/1");
    const ofRegistry = { subject: "s0", guid, version: 1, id: 1, context: ".unused" };
    const others = { link: "old", connector: "sink", task: 0, namespace: "kafka", table: "lake", cluster: "c", clusterId: "c" };
    Object.assign(this.names, ofRegistry, others, { topic: "wide", partition: 0, group: "readers", route: "records" });
  }

  /** Each record has a few bytes, and decodes to a megabyte: 5,000 empty records with a field name of 200 characters. */
  async #writeCoded(write: (topic: string, body: Uint8Array) => Promise<unknown>): Promise<void> {
    const items = { type: "record", name: "Item", fields: [{ name: "x".repeat(200), type: "null" }] };
    const schema = JSON.stringify({ type: "array", items });
    const { id } = await this.must<{ id: number }>("POST /registry/subjects/long-names/versions", { schema });
    for (let count = 0; count < 40; count++) await write("coded", Uint8Array.of(0, 0, 0, 0, id, 0x90, 0x4e, 0));
  }

  /** The broker's child processes end a little after it. */
  #tryRemoveGroup(): boolean {
    try {
      this.memory[Symbol.dispose]();
      return true;
    } catch {
      return false;
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync();
  }
}
