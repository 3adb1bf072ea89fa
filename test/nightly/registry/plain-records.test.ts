// Watches: src/schema/chosen-schema.ts src/client/registry/record-codec.ts src/cli/remote/schemas/chosen-schemas.ts src/console/api/records/decode-records.ts src/table/rows/readings.ts src/registry/validation/id-route.ts
/** Records without a schema id, from Google's protobuf and fastavro, in the command, the HTTP API and tables that DuckDB reads. */
import { afterAll, beforeAll, expect } from "bun:test";
import { join } from "node:path";
import type { TopicTable } from "../../../src/console/api/tables/table-schemas.ts";
import { HttpRecords } from "../../support/http-records.ts";
import { whyNoPythonClient } from "../../support/installed-tools.ts";
import { hasReader, queryTables } from "../../support/lake/readers.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, repositoryRoot, runTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable } from "../../support/weir-process.ts";

const PYTHON = join(repositoryRoot, "build", "serializers", "python");
const canRun = hasWeir && hasReader("duckdb") && whyNoPythonClient("confluent-kafka", PYTHON) === undefined;
const check = (name: string, body: () => Promise<void>) =>
  testIf(canRun, "needs the executable, build/serializers/python and test/support/lake/setup.sh")(name, body, 180_000);
const proto = (third: string) =>
  `syntax = "proto3"; package shop; message Key { int64 id = 1; } message Order { int64 id = 1; string city = 2; ${third} }`;
const VISIT_FIELDS = [
  { name: "n", type: "long" },
  { name: "page", type: "string" },
  { name: "note", type: ["null", "string"] },
];
const visit = (...more: object[]) => JSON.stringify({ type: "record", name: "Visit", fields: [...VISIT_FIELDS, ...more] });
const ORDERS = ['{"id":"9007199254740993","city":"Zürich"}', '{"id":"2","city":"Basel"}', "{}", '{"id":"4","city":"Chur"}'];
const cleanup = new AsyncDisposableStack();
let broker: WeirProcess;
let http: HttpRecords;
let origin: string;

const toCommand = (line: string) => [weirExecutable, ...line.split(" "), "--bootstrap-server", broker.bootstrap];
const consume = (line: string) => runTool(toCommand(`consume ${line} --from beginning --until-end`));

beforeAll(async () => {
  if (!canRun) return;
  const folder = cleanup.use(new TemporaryFolder("plain-records")).path;
  broker = cleanup.use(await WeirProcess.start({ folder, settings: { "upload.interval.ms": "100" } }));
  http = new HttpRecords(broker);
  origin = `http://${broker.host}:${broker.httpPort}`;
  for (const topic of ["orders", "wrong", "visits"]) await mustRunTool(toCommand(`topic create ${topic} --partitions 1`));
  for (const [subject, schemaType, schema] of [
    ["orders-value", "PROTOBUF", proto("bool old = 3;")],
    ["orders-value", "PROTOBUF", proto("reserved 3;")],
    ["visits-value", "AVRO", visit()],
    ["visits-value", "AVRO", visit({ name: "score", type: "double", default: 0 })],
  ]) {
    const body = JSON.stringify({ schemaType, schema });
    expect((await fetch(`${origin}/registry/subjects/${subject}/versions`, { method: "POST", body })).status).toBe(200);
  }
  await mustRunTool([join(PYTHON, "bin", "python"), join(import.meta.dir, "plain-records.py"), broker.bootstrap, visit()]);
}, 300_000);
afterAll(() => cleanup.disposeAsync());

check("the command decodes and searches by a subject, and fails for a wrong choice", async () => {
  const orders = "orders --value-schema orders-value --value-message Order";
  expect(await consume(orders)).toMatchObject({ exitCode: 0, stdout: `${ORDERS.join("\n")}\n`, stderr: "" });
  const keyed = await consume(`${orders} --key-schema orders-value:1 --key-message shop.Key --format key-value --field city=Basel`);
  expect(keyed).toMatchObject({ exitCode: 0, stdout: `{"id":"2"}\t${ORDERS[1]}\n` });
  expect(
    (await consume("visits --value-schema visits-value:1 --max-messages 3")).stdout
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line)),
  ).toEqual([
    { n: 0, page: "", note: "xxxxx" },
    { n: -1, page: "p".repeat(20), note: null },
    { n: 3, page: "c", note: null },
  ]);
  for (const [line, words] of [
    ["orders --value-schema orders-value", /several messages. Choose one of shop.Key, shop.Order/],
    ["orders --value-schema orders-value --value-message Key", /offset 0: version 2 of orders-value: .*field 2.*2 values do not fit/s],
    ["visits --value-schema visits-value", /version 2 of visits-value: .*3 values do not fit/s],
    ["visits --value-schema visits-value --value-message Order", /only Protobuf has messages/],
    ["visits --value-schema visit", /not found/],
    ["visits --value-message Order", /needs a schema/],
  ] as const) {
    const { exitCode, stderr } = await consume(line);
    expect([exitCode > 0, stderr], line).toEqual([true, expect.stringMatching(words)]);
  }
});

check("the HTTP API reads, searches and exports by a subject", async () => {
  const query = "decode=true&valueSubject=orders-value&valueMessage=Order&keySubject=orders-value&keyMessage=Key";
  const { records } = await http.read("orders", query);
  expect(records.map(({ decodedValue }) => decodedValue?.json)).toEqual(ORDERS);
  expect(records[0]!.decodedValue).toMatchObject({ subject: "orders-value", version: 2, message: "shop.Order" });
  expect(await (await http.fetch(`/topics/orders/records/0/1?${query}`)).json()).toEqual(records[1]!);
  for (const search of ["filterType=field&filterName=city&filter=Basel", `filterType=key&filter={"id":"2"}`])
    expect((await http.read("orders", `${query}&${search}`)).records, search).toEqual([records[1]!]);
  expect(await (await http.fetch(`/topics/orders/export?${query}&format=csv`)).text()).toContain('""city"":""Basel""');
  const wrong = await http.read("orders", "decode=true&valueSubject=orders-value&valueMessage=Key&filter=nothing");
  expect(wrong.scanned.undecodable).toBe(2);
  const mistakes = [
    "valueSubject=visits-value",
    "decode=true&valueVersion=1",
    "decode=true&valueSubject=orders-value",
    "decode=true&keySubject=no",
  ];
  expect(await Promise.all(mistakes.map(async (each) => (await http.read("orders", each)).status))).toEqual([400, 400, 400, 404]);
});

check("a table waits for its subject, has typed columns, and has error rows for a wrong message", async () => {
  const set = (topic: string, settings: string) =>
    mustRunTool(toCommand(`config set topic ${topic} ${settings.replaceAll("@", "weir.table")}`));
  const awaitTable = (topic: string, isWanted: (page: TopicTable) => boolean) =>
    askUntil(async () => (await http.fetch(`/topics/${topic}/table`)).json() as Promise<TopicTable>, isWanted, 90_000);
  const keys = "@.key.schema=orders-value @.key.message=Key";
  await set("orders", `@=upsert @.interval.ms=1s @.value.schema=orders-value @.value.message=Ordr ${keys}`);
  await set("wrong", "@=append @.interval.ms=1s @.value.schema=orders-value @.value.message=Key");
  await set("visits", "@=append @.interval.ms=1s @.value.schema=visits-value:1");
  await awaitTable("orders", ({ table }) => table?.problem?.message.includes("Choose one of shop.Key, shop.Order") === true);
  await set("orders", "@.value.message=Order");
  for (const topic of ["orders", "wrong", "visits"]) await awaitTable(topic, ({ table }) => Number(table?.rows) === 4);
  const select = (columns: string, table: string) => ({ sql: `SELECT ${columns} FROM weir.kafka.${table} ORDER BY _kafka_offset` });
  const tables = await queryTables("duckdb", { uri: `${origin}/iceberg` }, [
    select("_kafka_typed_key.id AS key, id, city, _kafka_error", "orders"),
    select("id, _kafka_error", "wrong"),
    select("n, page, note, _kafka_error", "visits"),
  ]);
  const undeclared = [null, expect.stringMatching(/^Version 2 of 'orders-value': The record has field 2/)];
  expect(tables.map((rows) => rows.map(Object.values))).toEqual([
    [
      ["1", "9007199254740993", "Zürich", null],
      ["2", "2", "Basel", null],
      ["3", "0", "", null],
      ["4", "4", "Chur", null],
    ],
    [undeclared, undeclared, ["0", null], [null, expect.stringContaining("Schema id 1 of the value is not registered")]],
    [
      ["0", "", "xxxxx", null],
      ["-1", "p".repeat(20), null, null],
      ["3", "c", null, null],
      [null, null, null, expect.stringContaining("1 byte is left")],
    ],
  ]);
});
