// Watches: src/console/api/records src/console/pages/messages src/client/records
/** The task "find a field" in JSON, Avro and Protobuf, and records that a transaction hides. kafkajs writes them to three brokers. */
import { afterAll, beforeAll, expect } from "bun:test";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import type { Browser, Page } from "playwright-core";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../support/browser.ts";
import { LocalBrokers } from "../../support/local-brokers.ts";
import { mustAskRest, registryOf } from "../../support/registry-rig.ts";
import { testIf } from "../../support/tools.ts";

const check = (name: string, body: () => Promise<void>) => testIf(canBrowse, browserMissing)(name, body, 120_000);
const cleanup = new AsyncDisposableStack();
const createPartitioner = Partitioners.DefaultPartitioner;
let cluster: LocalBrokers;
let browser: Browser;
let kafka: Kafka;

const FIRST_ID = 2n ** 53n;
const ORDERS = Array.from({ length: 3000 }, (_, n) => ({ id: FIRST_ID + BigInt(n), city: n === 77 ? "Zürich" : "Oslo", sku: `sku-${n}` }));
type Order = (typeof ORDERS)[number];

const record = (name: string, fields: object) => ({
  type: "record",
  name,
  fields: Object.entries(fields).map(([field, type]) => ({ name: field, type })),
});
const AVRO = record("Order", {
  id: "long",
  customer: ["null", record("Customer", { city: "string" })],
  items: { type: "array", items: record("Item", { sku: "string" }) },
});
const PROTOBUF = `syntax = "proto3"; message Order { int64 id = 1; Customer customer = 2; repeated Item items = 3; }
  message Customer { string city = 1; } message Item { string sku = 1; }`;

const varint = (value: bigint): number[] => (value < 128n ? [Number(value)] : [Number(value % 128n) + 128, ...varint(value / 128n)]);
const avroText = (text: string) => [2 * Buffer.byteLength(text), ...Buffer.from(text)];
const nested = (field: number, bytes: Iterable<number>) => [8 * field + 2, [...bytes].length, ...bytes];

const toJson = ({ id, city, sku }: Order) =>
  `{"id":${id},"customer":{"city":"${city.replace("ü", "\\u00fc")}"},"items":[{"sku":"box"},{"sku":"${sku}"}]}`;
const toAvro = ({ id, city, sku }: Order) => [...varint(2n * id), 2, ...avroText(city), 4, ...avroText("box"), ...avroText(sku), 0];
const toProtobuf = ({ id, city, sku }: Order) => [
  ...[0, 8, ...varint(id)],
  ...nested(2, nested(1, Buffer.from(city))),
  ...["box", sku].flatMap((each) => nested(3, nested(1, Buffer.from(each)))),
];

beforeAll(async () => {
  if (!canBrowse) return;
  cluster = cleanup.use(await LocalBrokers.start([1, 2, 3], { cloud: "none" }));
  browser = cleanup.use(await launchBrowser());
  kafka = new Kafka({ brokers: [cluster.get(2).bootstrap], logLevel: logLevel.NOTHING });
  const [admin, producer] = [kafka.admin(), kafka.producer({ createPartitioner })];
  await admin.createTopics({ topics: ["json", "avro", "protobuf", "json-schema", "held"].map((topic) => ({ topic, numPartitions: 3 })) });
  await producer.connect();
  const send = (topic: string, encode: (order: Order) => string | Buffer) =>
    producer.send({ topic, messages: ORDERS.map((order, n) => ({ key: `order-${n}`, value: encode(order) })) });
  const sendWithSchema = async (topic: string, schemaType: string, schema: string, encode: (order: Order) => Iterable<number>) => {
    const { id } = await mustAskRest(registryOf(cluster.get(1)), `POST /subjects/${topic}-value/versions`, { schemaType, schema });
    await send(topic, (order) => Buffer.from([0, 0, 0, 0, id, ...encode(order)]));
  };
  await send("json", toJson);
  await sendWithSchema("avro", "AVRO", JSON.stringify(AVRO), toAvro);
  await sendWithSchema("protobuf", "PROTOBUF", PROTOBUF, toProtobuf);
  await sendWithSchema("json-schema", "JSON", '{"type": "object"}', (order) => Buffer.from(toJson(order)));
  await Promise.all([admin.disconnect(), producer.disconnect()]);
}, 300_000);
afterAll(() => cleanup.disposeAsync());

const getRows = (page: Page) => page.getByRole("list", { name: "Records" }).getByRole("listitem");

async function expectOnly(page: Page, key: string): Promise<void> {
  await getRows(page).getByText(key, { exact: true }).waitFor();
  await page.getByRole("status").getByText("1 match in 3,000 records, searched to the end").waitFor();
}

check("a user finds a field in JSON, Avro, Protobuf and JSON Schema", async () => {
  await using tab = await Tab.open(browser, cluster.originOf(1));
  const { page } = tab;
  for (const topic of ["json", "avro", "protobuf", "json-schema"]) {
    await page.goto(`/topics/${topic}/messages`);
    await tab.selectInMenu("Filters", "Search by", "Field");
    for (const [path, value, key] of [
      ["id", "9007199254740993", "order-1"],
      ["customer.city", "Zürich", "order-77"],
      ["items.sku", "sku-12", "order-12"],
    ] as const) {
      await page.getByLabel("Filter records").fill(value);
      await page.getByLabel("Path of the field").fill(path);
      await expectOnly(page, key);
    }
  }
  await page.reload();
  await expectOnly(page, "order-12");
  expect(await tab.findAxeViolations()).toEqual([]);
  await tab.screenshot("find-field");
  await page.setViewportSize({ width: 390, height: 844 });
  expect(await tab.overflows()).toBe(false);
  await tab.screenshot("find-field-narrow");

  await page.goto("/topics/json/messages");
  await page.getByLabel("Filter records").fill('"city": "zürich"');
  await expectOnly(page, "order-77");
  await page.goto("/topics/json/messages?filter=^order-5$&in=key&regex=1");
  await expectOnly(page, "order-5");
});

check("records behind an open transaction are explained and shown, and a link opens one, also after an abort", async () => {
  const writer = kafka.producer({ transactionalId: "checkout-1", createPartitioner });
  await writer.connect();
  cleanup.defer(() => writer.disconnect());
  const transaction = await writer.transaction();
  await transaction.send({
    topic: "held",
    messages: ORDERS.map((order, n) => ({ key: `order-${n}`, value: toJson(order), partition: 1 })),
  });

  await using tab = await Tab.open(browser, cluster.originOf(3));
  const { page } = tab;
  await page.goto("/topics/held/messages");
  await page.getByText("3,000 records wait behind an open transaction").waitFor();
  await page.getByText(/The transaction checkout-1 has been open for/).waitFor();
  expect(await page.getByText("This topic has no records").count()).toBe(0);
  await tab.screenshot("uncommitted");
  await page.setViewportSize({ width: 390, height: 844 });
  await page.emulateMedia({ colorScheme: "dark" });
  await tab.screenshot("uncommitted-narrow-dark");
  await page.getByRole("button", { name: "Show uncommitted records" }).click();
  await getRows(page).getByText("order-2999", { exact: true }).waitFor();

  await page.goto("/topics/held/messages?view=record&partition=1&offset=77");
  await page.getByText("This record waits for an open transaction").waitFor();
  const link = await page.getByRole("link", { name: "Download the value" }).getAttribute("href");
  expect(await (await page.request.get(link!)).text()).toBe(toJson(ORDERS[77]!));
  await transaction.abort();
  do await page.reload();
  while ((await page.getByText(/This record waits|was aborted/).textContent())?.includes("waits"));
  await getRows(page).getByText("order-77", { exact: true }).first().waitFor();
  await page.goto("/topics/held/messages");
  await page.getByText("Records of aborted transactions are hidden.").waitFor();
});
