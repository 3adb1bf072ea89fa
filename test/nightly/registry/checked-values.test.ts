// Watches: src/registry/validation src/schema src/api/produce
/** `weir.schema.check` against the executable: its ways to fail, the libraries of the formats as judges, and kills of the checker. */
import { afterAll, beforeAll, expect } from "bun:test";
import { getPriority } from "node:os";
import { join } from "node:path";
import { loadAddon } from "../../../src/native/load-addon.ts";
import { Codec, compress } from "../../../src/protocol/compression.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { produceApi } from "../../../src/protocol/messages/produce.ts";
import { type BatchOptions, buildBatch } from "../../../src/protocol/records.ts";
import { SCHEMA_TYPES, type SchemaType } from "../../../src/schema/schema.ts";
import { prefixSchemaId } from "../../../src/schema/wire-format.ts";
import { findChecker, makeEncoder, makeOrder, ORDER_SCHEMAS } from "../../support/checked-orders.ts";
import { whyNoPythonClient } from "../../support/installed-tools.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { askUntil, LocalBrokers } from "../../support/local-brokers.ts";
import { createTopicRaw, fetchAll, initProducerId, listOffset, produceRequest } from "../../support/raw-client.ts";
import { mustAskRest, registryOf } from "../../support/registry-rig.ts";
import { mustRunTool, repositoryRoot, testIf } from "../../support/tools.ts";
import { hasWeir, type WeirProcess, weirMissing } from "../../support/weir-process.ts";

const { NONE, INVALID_RECORD, NOT_ENOUGH_REPLICAS } = ErrorCodes;
const pythonHome = join(repositoryRoot, "build", "serializers", "python");
const python = join(pythonHome, "bin", "python");
const missing = hasWeir ? whyNoPythonClient("fastavro", pythonHome) : weirMissing;
const test = (name: string, run: () => Promise<void>) => testIf(missing === undefined, missing ?? "")(name, run, 180_000);
const INTEGER = '{"type":"integer"}';

let cluster: LocalBrokers;
let weir: WeirProcess;
let connection: KafkaConnection;

beforeAll(async () => {
  if (missing !== undefined) return;
  cluster = await LocalBrokers.start([1], { "schema.decoder.memory.bytes": `${128 * 1024 ** 2}` });
  weir = cluster.get(1);
  connection = await KafkaConnection.open(weir.kafkaPort);
  await mustAskRest(registryOf(weir), "PUT /config", { compatibility: "NONE" });
}, 300_000);

afterAll(async () => {
  connection?.close();
  await cluster?.[Symbol.asyncDispose]();
});

const register = async (topic: string, schemaType: SchemaType, schema: string, more = {}): Promise<number> =>
  (await mustAskRest(registryOf(weir), `POST /subjects/${topic}-value/versions`, { schemaType, schema, ...more })).id;

async function create(topic: string, type: SchemaType, schema: string, { mode = "refuse", partitions = 1 } = {}): Promise<number> {
  expect((await createTopicRaw(connection, topic, { partitions, configs: { "weir.schema.check": mode } })).errorCode).toBe(NONE);
  return register(topic, type, schema);
}

async function send(topic: string, values: readonly (Uint8Array | string | null)[], fields: Partial<BatchOptions> = {}, over = connection) {
  const timestamp = BigInt(Date.now());
  const records = values.map((value) => ({ timestamp, key: null, value: typeof value === "string" ? Buffer.from(value) : value }));
  const request = produceRequest(topic, 0, buildBatch({ records, ...fields }, loadAddon().crc32c));
  return (await over.request(produceApi, 12, request)).responses[0]!.partitionResponses[0]!;
}

/** As a producer does, because the checker may take long to start on a busy machine. */
const deliver = (...args: Parameters<typeof send>) =>
  askUntil(
    () => send(...args),
    ({ errorCode }) => errorCode !== NOT_ENOUGH_REPLICAS,
  );
const codeOf = async (...args: Parameters<typeof send>) => (await deliver(...args)).errorCode;
const packed = (id: number): Partial<BatchOptions> => ({ codec: { id, compress: (bytes) => compress(id, bytes, loadAddon()) } });
const count = async (series: string) =>
  Number(
    (await weir.metrics())
      .split("\n")
      .find((line) => line.startsWith(series))
      ?.split(" ")
      .at(-1),
  );
const watched = (result: string) => count(`weir_schema_check_batches_total{result="${result}"`);

/** Until it is disposed. */
function stopChecker(): Disposable {
  const pid = findChecker(weir.pid)!;
  process.kill(pid, "SIGSTOP");
  return { [Symbol.dispose]: () => void process.kill(pid, "SIGCONT") };
}

test("a rejection names the record, the field and the reason, with each codec", async () => {
  const id = await create("orders", "AVRO", ORDER_SCHEMAS.AVRO);
  const whole = prefixSchemaId(id, makeEncoder("AVRO")(makeOrder(1)));
  const batchIndexErrorMessage = `The value does not match schema ${id}. At Order.customer.name: The record ends too early.`;
  for (const codec of Object.values(Codec)) {
    expect(await deliver("orders", [whole, null, whole.subarray(0, 12)], packed(codec))).toMatchObject({
      errorCode: INVALID_RECORD,
      recordErrors: [{ batchIndex: 2, batchIndexErrorMessage }],
    });
    expect(await deliver("orders", [whole, null], packed(codec))).toMatchObject({ errorCode: NONE, baseOffset: BigInt(2 * codec) });
  }
  expect((await deliver("orders", ["{}"])).errorMessage).toContain("has no schema id. Subject 'orders-value' has no JSON Schema");
  const foreign = prefixSchemaId(await register("other", "AVRO", '"null"'), new Uint8Array());
  expect((await deliver("orders", [whole, foreign])).errorMessage).toMatch(/^Record 1 .* is not registered under 'orders-value'/);
  expect(await count('weir_schema_validation_refusals_total{reason="content"')).toBe(7);
  expect(getPriority(findChecker(weir.pid)!)).toBe(getPriority(weir.pid));
  expect(weir.log()).not.toContain("decoder.unconfined");
});

test("while the registry is unavailable, producers retry, and warn stores and skips", async () => {
  await using alone = await LocalBrokers.start([1], { "schema.registry.enable": "false" });
  using over = await KafkaConnection.open(alone.get(1).kafkaPort);
  for (const mode of ["refuse", "warn"]) await createTopicRaw(over, mode, { configs: { "weir.schema.check": mode } });
  const response = await askUntil(
    () => send("refuse", ["1"], {}, over),
    ({ errorMessage }) => errorMessage?.includes("in time") !== true,
  );
  expect(response).toMatchObject({ errorCode: NOT_ENOUGH_REPLICAS, errorMessage: expect.stringContaining("schema.registry.enable") });
  expect((await send("warn", ["1"], {}, over)).errorCode).toBe(NONE);
  await askUntil(
    () => alone.get(1).metrics(),
    (text) => /^weir_schema_check_batches_total\{result="skipped".* 1$/m.test(text),
  );
});

test("while the checker is stopped, producers retry, other connections go on, and warn stores and skips", async () => {
  await create("held", "JSON", INTEGER);
  await create("behind", "JSON", INTEGER, { mode: "warn" });
  await create("free", "JSON", INTEGER, { mode: "off" });
  expect(await codeOf("held", ["1"])).toBe(NONE);
  using other = await KafkaConnection.open(weir.kafkaPort);
  {
    using _stopped = stopChecker();
    const held = send("held", ["2"]);
    expect((await send("free", ["x"], {}, other)).errorCode).toBe(NONE);
    for (let left = 20; left > 0; left--) expect((await send("behind", ["x".repeat(1_000_000)], {}, other)).errorCode).toBe(NONE);
    expect(await watched("skipped")).toBeGreaterThanOrEqual(3);
    expect((await held).errorCode).toBe(NOT_ENOUGH_REPLICAS);
  }
  expect(await deliver("held", ["2"])).toMatchObject({ errorCode: NONE, baseOffset: 1n });
  await askUntil(
    async () => (await watched("skipped")) + (await watched("invalid")),
    (sum) => sum === 20,
  );
});

test("a batch that exhausts the checker's memory is retried alone once, and then rejected", async () => {
  await create("large", "JSON", '{"type":"string"}');
  expect(await codeOf("large", ['"a"'])).toBe(NONE);
  const starts = await count("weir_decoder_starts_total");
  const rejected = await deliver("large", [`"${"a".repeat(120 * 1024 ** 2)}"`], packed(Codec.zstd));
  expect(rejected).toMatchObject({ errorCode: INVALID_RECORD, errorMessage: expect.stringContaining("schema.decoder.memory.bytes") });
  expect(await count("weir_decoder_starts_total")).toBeGreaterThan(starts);
  expect(await codeOf("large", ['"b"'])).toBe(NONE);
});

test("a batch that exhausts the checker's time is rejected", async () => {
  // An empty value of it has 2^40 records.
  let type: unknown = { type: "record", name: "R0", fields: [] };
  for (let level = 1; level <= 40; level++) {
    const fields = [type, `R${level - 1}`].map((each, index) => ({ name: `f${index}`, type: each }));
    type = { type: "record", name: `R${level}`, fields };
  }
  const id = await create("slow", "AVRO", JSON.stringify(["null", type]));
  const rejected = await deliver("slow", [prefixSchemaId(id, Uint8Array.of(2))]);
  expect(rejected).toMatchObject({ errorCode: INVALID_RECORD, errorMessage: expect.stringContaining("schema.decoder.timeout.ms") });
  expect(await codeOf("slow", [prefixSchemaId(id, Uint8Array.of(0))])).toBe(NONE);
});

test("a stored batch that is retried after its schema has changed is a duplicate", async () => {
  await create("changed", "JSON", INTEGER);
  const { producerId, producerEpoch } = await initProducerId(connection);
  const at = (baseSequence: number) => ({ producerId: BigInt(producerId), producerEpoch, baseSequence });
  expect(await codeOf("changed", ["1"], at(0))).toBe(NONE);
  await register("changed", "JSON", '{"type":"boolean"}');
  expect([await codeOf("changed", ["true"], at(1)), await codeOf("changed", ["1"], at(2))]).toEqual([NONE, INVALID_RECORD]);
  expect(await deliver("changed", ["1"], at(0))).toMatchObject({ errorCode: NONE, baseOffset: 0n });
});

test("if rules encrypt the payload or its fields, only the id is checked", async () => {
  await create("sealed", "AVRO", '"int"');
  const codeWith = async (list: string, type: string, disabled = false) => {
    const ruleSet = { [list]: [{ name: "r", kind: "TRANSFORM", mode: "WRITEREAD", type, disabled }] };
    return codeOf("sealed", [prefixSchemaId(await register("sealed", "AVRO", '"int"', { ruleSet }), Buffer.from("ciphertext"))]);
  };
  expect([await codeWith("domainRules", "ENCRYPT"), await codeWith("encodingRules", "ENCRYPT_PAYLOAD")]).toEqual([NONE, NONE]);
  expect([await codeWith("domainRules", "ENCRYPT", true), await codeWith("domainRules", "CEL")]).toEqual([INVALID_RECORD, INVALID_RECORD]);
  expect(await codeOf("sealed", [prefixSchemaId(99_999, Buffer.from("ciphertext"))])).toBe(INVALID_RECORD);
});

test("unknown fields of Protobuf pass", async () => {
  const id = await create("newer", "PROTOBUF", 'syntax = "proto3"; message M { int32 a = 1; }');
  const newer = makeEncoder("PROTOBUF", 'syntax = "proto3"; message M { int32 a = 1; string b = 2; double c = 3; }');
  expect(await codeOf("newer", [prefixSchemaId(id, newer({ a: 1, b: "b", c: 0.5 }))])).toBe(NONE);
});

test("the log names the field and never its content, and warn stores the record", async () => {
  const value = JSON.stringify({ ...makeOrder(1), labels: { "personal-key": ["personal-value"] } });
  for (const mode of ["refuse", "warn"]) await create(`log-${mode}`, "JSON", ORDER_SCHEMAS.JSON, { mode });
  expect([await codeOf("log-refuse", [value]), await codeOf("log-warn", [null, value])]).toEqual([INVALID_RECORD, NONE]);
  for (const mode of ["refuse", "warn"]) await weir.waitForLog(`log-${mode}`);
  const lines = await askUntil(
    async () =>
      weir
        .log()
        .split("\n")
        .filter((line) => line.includes("#/labels/* must be string")),
    ({ length }) => length === 2,
  );
  expect(lines[1]).toMatch(/schema\.value-invalid.*offset\W+1\b/);
  expect(weir.log()).not.toContain("personal-");
  expect(Buffer.from((await fetchAll(connection, "log-warn", 0))[1]!.value!).toString()).toBe(value);
});

for (const type of SCHEMA_TYPES) {
  test(`${type}: the format's own library reads all that is stored of whole, cut and altered values`, async () => {
    const id = await create(type, type, ORDER_SCHEMAS[type]);
    const { schema } = await mustAskRest(registryOf(weir), `GET /schemas/ids/${id}?format=serialized`);
    const orders = JSON.stringify(Array.from({ length: 20 }, (_, index) => makeOrder(index * 37)));
    const printed = await mustRunTool([python, join(import.meta.dir, "value_cases.py"), type, schema, orders]);
    const cases: { payload: string; isWhole: boolean; isReadable: boolean }[] = JSON.parse(printed);
    const results = [];
    for (const each of cases)
      results.push({ ...each, code: await codeOf(type, [prefixSchemaId(id, Buffer.from(each.payload, "base64"))]) });
    expect(results.filter(({ isWhole, code }) => isWhole && code !== NONE)).toEqual([]);
    expect(results.filter(({ isReadable, code }) => !isReadable && code !== INVALID_RECORD)).toEqual([]);
    expect(results.filter(({ isReadable }) => !isReadable).length).toBeGreaterThan(200);
    const accepted = results.filter(({ code }) => code === NONE).map(({ payload }) => payload);
    const stored = await fetchAll(connection, type, 0);
    expect(stored.map(({ value }) => Buffer.from(value!.subarray(5)).toString("base64"))).toEqual(accepted);
  });
}

test("with 30 kills of the checker, an idempotent producer loses, doubles and reorders nothing", async () => {
  const partitions = 3;
  await create("kills", "JSON", INTEGER, { partitions });
  const retries = () => count('weir_schema_validation_refusals_total{reason="unavailable"');
  const retriesBefore = await retries();
  const command = [python, join(import.meta.dir, "numbered_producer.py"), weir.bootstrap, "kills", `${partitions}`];
  await using producer = Bun.spawn(command, { stdin: "pipe" });
  const readEnd = async () => (await listOffset(connection, "kills", 0, -1n)).offset;
  let killed: number | undefined;
  for (let kill = 0; kill < 30; kill++) {
    // Most kills meet a checker at work. Some follow at once, so that the producer must retry.
    if (kill % 6 !== 5) {
      const before = await readEnd();
      await askUntil(readEnd, (end) => end > before);
    }
    let pid = findChecker(weir.pid);
    for (; pid === undefined || pid === killed; pid = findChecker(weir.pid)) await Bun.sleep(1);
    process.kill(pid, "SIGKILL");
    killed = pid;
  }
  await producer.stdin.end();
  const { sent, ...rest } = (await new Response(producer.stdout).json()) as { sent: number };
  expect(rest).toEqual({ undelivered: 0, errors: [] });
  expect(await retries()).toBeGreaterThan(retriesBefore);
  const numbers = Array.from({ length: sent }, (_, number) => number);
  for (let partition = 0; partition < partitions; partition++) {
    const stored = (await fetchAll(connection, "kills", partition)).map(({ value }) => Number(Buffer.from(value!).toString()));
    expect(stored).toEqual(numbers.filter((number) => number % partitions === partition));
  }
});
