/** The task: an application's records are rejected, and an operator finds the application, the cause and the remedy. */
import { expect } from "bun:test";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../../support/browser.ts";
import { LocalBrokers } from "../../../support/local-brokers.ts";
import { testIf } from "../../../support/tools.ts";

const HOSTILE = `<img src=x>\u202e${"w".repeat(300)}`;

testIf(canBrowse, browserMissing)(
  "find out why the records of an application are rejected",
  async () => {
    await using cluster = await LocalBrokers.start([1], { cloud: "none" });
    await cluster.run(1, ["topic", "create", "orders", "--partitions", "1", "--config", "max.message.bytes=1000"]);
    for (const clientId of ["checkout", HOSTILE]) {
      const kafka = new Kafka({ clientId, brokers: [cluster.get(1).bootstrap], logLevel: logLevel.NOTHING });
      const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
      await producer.connect();
      await producer.send({ topic: "orders", messages: [{ value: "small" }] });
      await expect(producer.send({ topic: "orders", messages: [{ value: "x".repeat(2000) }] })).rejects.toThrow();
      await producer.disconnect();
    }

    await using browser = await launchBrowser();
    await using tab = await Tab.open(browser, cluster.originOf(1));
    const { page } = tab;
    const checkLooks = async () => {
      const found = { violations: await tab.findAxeViolations(), cutOff: await tab.findCutOff() };
      await page.setViewportSize({ width: 390, height: 844 });
      expect({ ...found, overflows: await tab.overflows() }).toEqual({ violations: [], cutOff: [], overflows: false });
      await page.setViewportSize({ width: 1440, height: 900 });
    };
    await page.goto("/topics/orders");
    await page.getByRole("row", { name: /checkout.* 1 .*B\/s/ }).waitFor();
    await checkLooks();

    await page.getByRole("navigation", { name: "Main" }).getByRole("link", { name: "Clients" }).click();
    const problems = page.getByRole("list", { name: "Problems" });
    await problems.getByRole("link", { name: /<img src=x>/ }).waitFor();
    expect(await page.locator("main").textContent()).not.toContain("\u202e");
    await checkLooks();
    await page.getByRole("searchbox", { name: "Search clients" }).fill("CHECK");
    await page.getByRole("heading", { name: "1 application" }).waitFor();

    await problems.getByRole("link", { name: "checkout" }).click();
    await page.getByRole("heading", { name: "checkout" }).waitFor();
    expect(await problems.textContent()).toMatch(/MESSAGE_TOO_LARGE.*max\.message\.bytes.*Remedy:.*Topic orders/);
    await checkLooks();
  },
  300_000,
);
