/** The task "resend a dead letter": KafkaJS writes the letters as Spring Kafka does, and reads what the console has sent. */
import { expect } from "bun:test";
import { Kafka, type KafkaMessage, logLevel, Partitioners } from "kafkajs";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../../support/browser.ts";
import { LocalBrokers } from "../../../support/local-brokers.ts";
import { testIf } from "../../../support/tools.ts";

const hex = (digits: string) => Buffer.from(digits, "hex");
const KEY = hex("ff00c3280d0a80");
const OWN_HEADERS = { hop: [Buffer.from("shop"), hex("00ff10")], attempt: hex("00000003") };
const ERROR_HEADERS = {
  "kafka_dlt-original-topic": "orders",
  "kafka_dlt-original-partition": hex("00000002"),
  "kafka_dlt-original-offset": hex("0000000000000041"),
  "kafka_dlt-original-timestamp": hex("0000018bcfe56800"),
  "kafka_dlt-exception-message": "Unknown currency EUO",
};
/** The list shows only its first 64 KiB. */
const order = (currency: string) =>
  `{"id": 9007199254740993,\r\n "currency": "${currency}",\r\n "note": "${"pack it well ".repeat(6000)}"}`;

async function consumeAll(kafka: Kafka, topic: string, count: number) {
  const consumer = kafka.consumer({ groupId: "billing", maxWaitTimeInMs: 100 });
  const records: (Pick<KafkaMessage, "key" | "value" | "headers"> & { partition: number })[] = [];
  const { promise, resolve } = Promise.withResolvers<void>();
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({
    eachMessage: async ({ partition, message: { key, value, headers = {} } }) => {
      if (records.push({ partition, key, value, headers }) === count) resolve();
    },
  });
  await promise;
  await consumer.disconnect();
  return records.sort((one, other) => other.partition - one.partition);
}

testIf(canBrowse, browserMissing)(
  "a user corrects a dead letter and sends it to its original topic, and all other bytes stay",
  async () => {
    await using cluster = await LocalBrokers.start([1, 2, 3], { "group.initial.rebalance.delay.ms": "0" });
    for (const name of ["orders", "orders.DLT"]) await cluster.run(1, ["topic", "create", name, "--partitions", "3"]);
    const kafka = new Kafka({ brokers: [cluster.get(2).bootstrap], logLevel: logLevel.NOTHING });
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
    await producer.connect();
    const letters = [
      { partition: 0, key: KEY, value: order("EUO"), headers: { ...OWN_HEADERS, ...ERROR_HEADERS } },
      { partition: 1, key: "gone", value: null },
    ];
    await producer.send({ topic: "orders.DLT", messages: letters });
    await producer.disconnect();

    await using browser = await launchBrowser();
    await using tab = await Tab.open(browser, cluster.originOf(3));
    const { page } = tab;
    const dialog = page.getByRole("dialog", { name: "Edit and resend" });
    const field = (name: string) => dialog.getByLabel(name, { exact: true });
    await page.goto("/topics/orders.DLT/messages");
    const letter = page.getByRole("button", { name: "EUO" });
    await letter.click();
    await page.getByText("int64 1700000000000").waitFor();
    await page.getByText("int64 65").waitFor();
    expect(await tab.findCutOff()).toEqual([]);
    await tab.screenshot("dead-letter");
    await page.getByRole("button", { name: "Edit and resend" }).click();
    await dialog.getByText("The original topic, by the headers of Spring Kafka").waitFor();
    await dialog.getByText("Dropped: kafka_dlt-original-topic, ").waitFor();
    expect([await field("Topic").inputValue(), await field("Partition").inputValue()]).toEqual(["orders", "2"]);
    await field("Value").fill((await field("Value").inputValue()).replace("EUO", "EUR"));
    expect(await tab.findAxeViolations()).toEqual([]);
    await tab.screenshot("dead-letter-resend");
    await dialog.getByRole("button", { name: "Send" }).dblclick();
    await page.getByText("Stored in orders, partition 2, at offset 0").waitFor();

    await page.reload();
    await page.getByRole("button", { name: "gone" }).click();
    await page.getByRole("button", { name: "Edit and resend" }).click();
    await dialog.getByText("Probably the original topic, by the name orders.DLT").waitFor();
    await field("Partition").fill("0");
    await dialog.getByRole("button", { name: "Send" }).click();
    await page.getByText("Stored in orders, partition 0, at offset 0").waitFor();

    expect(await consumeAll(kafka, "orders", 2)).toEqual([
      { partition: 2, key: KEY, value: Buffer.from(order("EUR")), headers: OWN_HEADERS },
      { partition: 0, key: Buffer.from("gone"), value: null, headers: {} },
    ]);
    expect((await cluster.read<{ records: unknown[] }>(1, "/topics/orders/records")).records).toHaveLength(2);
  },
  300_000,
);
