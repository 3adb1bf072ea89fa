/** The task: a group lags, and an operator finds the open transaction that causes it, and ends it. */
import { expect } from "bun:test";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import type { GroupDetail, GroupPartitionList } from "../../../../src/console/api/groups/group-schemas.ts";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../../support/browser.ts";
import { askUntil, LocalBrokers } from "../../../support/local-brokers.ts";
import { testIf } from "../../../support/tools.ts";

const SETTINGS = { cloud: "none", "group.initial.rebalance.delay.ms": "0" };
const toMessages = (partition: number, count: number, value: string) => Array.from({ length: count }, () => ({ partition, value }));

testIf(canBrowse, browserMissing)(
  "explain a lag that an open transaction causes",
  async () => {
    await using cluster = await LocalBrokers.start([1, 2, 3], SETTINGS);
    await using clients = new AsyncDisposableStack();
    await cluster.run(1, ["topic", "create", "orders", "--partitions", "4"]);
    const kafka = new Kafka({ clientId: "billing-1", brokers: [cluster.get(1).bootstrap], logLevel: logLevel.NOTHING });
    const createPartitioner = Partitioners.DefaultPartitioner;
    const plain = kafka.producer({ createPartitioner });
    const checkout = kafka.producer({ createPartitioner, transactionalId: "checkout-7", transactionTimeout: 600_000 });
    const consumer = kafka.consumer({ groupId: "billing", readUncommitted: false, maxWaitTimeInMs: 200 });
    for (const client of [plain, checkout, consumer]) clients.defer(() => client.disconnect());
    await Promise.all([plain.connect(), checkout.connect(), consumer.connect()]);

    for (const partition of [0, 1]) await plain.send({ topic: "orders", messages: toMessages(partition, 5, "before") });
    const transaction = await checkout.transaction();
    await transaction.send({ topic: "orders", messages: toMessages(0, 10, "undecided") });
    // There the group has nothing to commit.
    await transaction.send({ topic: "orders", messages: toMessages(3, 1, "undecided") });
    await plain.send({ topic: "orders", messages: toMessages(0, 2990, "behind") });
    const received: string[] = [];
    await consumer.subscribe({ topic: "orders", fromBeginning: true });
    await consumer.run({ eachMessage: async ({ message }) => void received.push(String(message.value)) });
    const readPartitions = async () => (await cluster.read<GroupPartitionList>(2, "/groups/billing/partitions")).items;
    await askUntil(readPartitions, ([first, second]) => first?.transaction != null && first.offset === "5" && second?.offset === "5");
    // Partition 1 lags for another reason.
    consumer.pause([{ topic: "orders", partitions: [1] }]);
    await new Promise((resolve) => consumer.on(consumer.events.FETCH_START, resolve));

    await using browser = await launchBrowser();
    await using tab = await Tab.open(browser, cluster.originOf(3));
    await plain.send({ topic: "orders", messages: toMessages(1, 2, "not read yet") });
    const { page } = tab;
    await page.goto("/groups");
    await page.getByRole("row", { name: /billing.*3,002 [\d.]+ (s|min)/ }).waitFor();
    await tab.screenshot("lag-groups");
    await page.getByRole("link", { name: "billing" }).click();
    const card = page.locator("section", { has: page.getByRole("heading", { name: "An open transaction holds this group" }) });
    await card.getByText("checkout-7").waitFor();
    expect(await card.textContent()).toMatch(/holds back 3,000 records.*1 other partition.*First offset5Open for.*Times outIn [\d.]+ min/);
    await page.getByRole("row", { name: /orders billing-1 2 .*No commit yet/ }).waitFor();
    expect(await tab.findAxeViolations()).toEqual([]);
    await tab.screenshot("lag-group");
    await page
      .getByRole("table", { name: "History" })
      .getByRole("row", { name: /billing-1/ })
      .first()
      .waitFor();
    await card.getByRole("link").first().click();
    await page.getByRole("row", { name: "checkout-7 Transactional id" }).waitFor();
    await page.goBack();
    await page.getByRole("link", { name: "billing-1" }).first().click();
    await page.getByRole("table", { name: "Groups and transactional ids" }).getByRole("link", { name: "billing" }).click();
    await card.waitFor();

    await page.setViewportSize({ width: 390, height: 844 });
    expect(await tab.overflows()).toBe(false);
    await tab.screenshot("lag-group-narrow");
    await page.getByRole("button", { name: "Transaction" }).first().click();
    expect(await page.getByRole("dialog").textContent(), "its producer may still commit").not.toContain("abort");
    await page.emulateMedia({ colorScheme: "dark" });
    await tab.screenshot("lag-transaction-narrow-dark");
    await page.keyboard.press("Escape");
    await page.getByRole("link", { name: "Record 5" }).click();
    await page.getByText("not read yet").first().waitFor();
    await page.emulateMedia({ colorScheme: "light" });
    await page.goto("/groups");
    await page.getByRole("link", { name: "billing" }).waitFor();
    await tab.screenshot("lag-groups-narrow");

    expect(await cluster.run(1, ["group", "list"])).toMatch(/billing +Stable +classic +consumer +3002 +\d+ s +\d+ s ago/);
    const described = await cluster.run(1, ["group", "describe", "billing"]);
    expect(described).toContain("It holds back 3,000 records");
    expect(described).not.toContain("abort");
    const { command } = (await cluster.read<GroupDetail>(1, "/groups/billing")).transaction!;
    await cluster.run(2, command!.split(" ").slice(1));
    await askUntil(
      async () => received.length,
      (count) => count >= 3000,
    );
    expect(new Set(received)).toEqual(new Set(["before", "behind"]));
    expect((await cluster.read<GroupDetail>(1, "/groups/billing")).transaction).toBeNull();
    await expect(transaction.commit()).rejects.toThrow();
  },
  300_000,
);
