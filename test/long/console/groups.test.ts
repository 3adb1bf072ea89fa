/** The pages of groups in Chromium. */
import { afterAll, beforeAll, expect } from "bun:test";
import { join } from "node:path";
import type { Browser } from "playwright-core";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../support/browser.ts";
import { commitRaw, fillDeadLetters, fillTopic, joinConsumerGroup, ODD_GROUP_IDS } from "../../support/group-scenes.ts";
import type { KafkaConnection } from "../../support/kafka-connection.ts";
import { connectTo } from "../../support/queues.ts";
import { listOffset } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { WeirProcess, weirExecutable } from "../../support/weir-process.ts";

const LETTERS = 600;
const check = (name: string, body: () => Promise<void>) => testIf(canBrowse, browserMissing)(name, body, 300_000);
let folder: TemporaryFolder;
let weir: WeirProcess;
let kafka: KafkaConnection;
let browser: Browser;

beforeAll(async () => {
  if (!canBrowse) return;
  folder = new TemporaryFolder("console-groups");
  weir = await WeirProcess.start({ folder: folder.path, settings: { wal: `file:${join(folder.path, "wal")}?size=64MiB` } });
  kafka = await connectTo(weir.bootstrap);
  await fillTopic(kafka, "orders", 3, 100);
  await fillTopic(kafka, "clicks", 1, 10);
  await commitRaw(kafka, "billing", "orders", [30n, 80n, 100n]);
  for (const group of ODD_GROUP_IDS) await commitRaw(kafka, group, "clicks", [2n ** 63n - 1n]);
  await joinConsumerGroup(kafka, "live", ["orders"]);
  await fillDeadLetters(weir.bootstrap, "workers", "jobs", LETTERS);
  browser = await launchBrowser();
}, 300_000);
afterAll(async () => {
  await browser?.close();
  kafka?.[Symbol.dispose]();
  await weir?.kill();
  folder?.[Symbol.dispose]();
});

const origin = () => `http://${weir.host}:${weir.httpPort}`;
const button = ({ page }: Tab, name: string) => page.getByRole("button", { name, exact: true });

async function inspect(tab: Tab, name: string): Promise<void> {
  expect(await tab.findCutOff()).toEqual([]);
  expect([await tab.findAxeViolations(), await tab.overflows()]).toEqual([[], false]);
  await tab.screenshot(name);
}

check("a group is found by its topic and reset through a dry run, but not while it has members", async () => {
  await using tab = await Tab.open(browser, origin());
  const { page } = tab;
  const committed = async () => {
    const printed = await mustRunTool([
      weirExecutable,
      "group",
      "describe",
      "billing",
      "--output",
      "json",
      "--bootstrap-server",
      weir.bootstrap,
    ]);
    return JSON.parse(printed).partitions.map((row: { committed: number }) => row.committed);
  };
  await page.goto("/groups?topic=orders");
  await page.getByRole("heading", { name: "2 groups" }).waitFor();
  await page.getByRole("link", { name: "live" }).click();
  await page.getByRole("link", { name: "Members" }).click();
  await page.getByRole("cell", { name: "orders 0–2" }).first().waitFor();
  await button(tab, "Reset offsets").click();
  await page.getByText("The group has 1 active member").waitFor();
  expect(await button(tab, "Dry run").isDisabled()).toBe(true);
  await inspect(tab, "group-members");
  await page.goto("/groups/billing");
  await button(tab, "Reset offsets").click();
  await page.getByLabel("Continue at").selectOption("shift");
  await page.getByLabel("Shift by").fill("-50");
  await page.getByText("Some topics").click();
  await page.getByRole("dialog").getByLabel("Partitions").fill("0, 1");
  await page.keyboard.press("Enter");
  await page.getByRole("row", { name: "orders 1 80 30 50 back" }).waitFor();
  await inspect(tab, "group-reset");
  expect(await committed()).toEqual([30, 80, 100]);
  await button(tab, "Apply the reset").click();
  await page.getByRole("row", { name: "orders – 1 30 100 70" }).waitFor();
  expect(await committed()).toEqual([0, 30, 100]);
});

check("any id leads to its group, and the largest offset is not rounded", async () => {
  await using tab = await Tab.open(browser, origin(), { expectedStatuses: [404] });
  const { page } = tab;
  await page.goto("/groups?topic=clicks");
  const links = page.locator("tbody td:first-child a");
  await links.first().waitFor();
  await inspect(tab, "groups");
  for (let index = 0; index < ODD_GROUP_IDS.length; index++) {
    if (index > 0) await page.goBack();
    const name = await links.nth(index).textContent();
    await links.nth(index).click();
    await page.getByRole("cell", { name: "9,223,372,036,854,775,807" }).waitFor();
    expect([await page.locator("h1").textContent(), await page.locator("main img").count()]).toEqual([name, 0]);
  }
  await button(tab, "Delete").click();
  await button(tab, "Delete group").click();
  await page.getByRole("heading", { name: `${ODD_GROUP_IDS.length + 2} groups` }).waitFor();
});

check("a group is created and copied, and loses the offsets of a topic, each after a dry run", async () => {
  await using tab = await Tab.open(browser, origin(), { expectedStatuses: [409] });
  const { page } = tab;
  const dialog = page.getByRole("dialog");
  const inspectBoth = async (name: string) => {
    await page.setViewportSize({ width: 390, height: 900 });
    await inspect(tab, `${name}-narrow`);
    await page.setViewportSize({ width: 1440, height: 900 });
    await tab.screenshot(name);
  };
  await page.goto("/groups");
  await button(tab, "Create group").click();
  await dialog.getByLabel("Group id").fill("audit");
  await dialog.getByLabel("Start at").selectOption("latest");
  await dialog.getByLabel("Topic", { exact: true }).fill("orders");
  await inspectBoth("group-create");
  await button(tab, "Dry run").click();
  await dialog.getByRole("row", { name: "orders 2 – 100 New" }).waitFor();
  await button(tab, "Create the group").click();
  await page.getByRole("row", { name: "orders – 2 100 100 0" }).waitFor();
  await inspectBoth("group-created");

  await commitRaw(kafka, "audit", "clicks", [50n]);
  await commitRaw(kafka, "audit-v2", "orders", [7n]);
  await button(tab, "Copy offsets").click();
  await dialog.getByLabel("Target group").fill("audit-v2");
  await inspectBoth("group-copy");
  await button(tab, "Dry run").click();
  await dialog.getByText("The copy replaces other offsets of group audit-v2 in orders:0.").waitFor();
  await dialog.getByText("out of range in 1 partition").waitFor();
  await commitRaw(kafka, "audit-v2", "orders", [8n]);
  await button(tab, "Copy the offsets").click();
  await dialog.getByText("have changed since the dry run").waitFor();
  await inspectBoth("group-copy-plan");
  await button(tab, "Back").click();
  await button(tab, "Dry run").click();
  await dialog.getByRole("row", { name: "orders 0 8 100 92 ahead" }).waitFor();
  await button(tab, "Copy the offsets").click();
  await page.getByRole("heading", { name: "audit-v2" }).waitFor();
  await page.getByRole("row", { name: "orders – 0 100 100 0" }).waitFor();

  await button(tab, "Delete offsets").click();
  await dialog.getByLabel("Topic").selectOption("orders");
  await inspectBoth("group-delete-offsets");
  await button(tab, "Dry run").click();
  await dialog.getByRole("row", { name: "orders 0 100 – Deleted" }).waitFor();
  await button(tab, "Delete the offsets").click();
  await dialog.waitFor({ state: "detached" });
  const printed = await mustRunTool([
    weirExecutable,
    "group",
    "describe",
    "audit-v2",
    "--output",
    "json",
    "--bootstrap-server",
    weir.bootstrap,
  ]);
  expect(JSON.parse(printed).partitions).toMatchObject([{ topic: "clicks", committed: 10 }]);
});

check("dead letters are sent back once, in several steps", async () => {
  await using tab = await Tab.open(browser, origin(), { width: 390, scheme: "dark" });
  const { page } = tab;
  const countJobs = async () => Number((await listOffset(kafka, "jobs", 0, -1n)).offset);
  await page.goto("/groups/workers");
  await page.getByText(`${LETTERS} letters wait`).waitFor();
  await inspect(tab, "group-queue");
  await button(tab, "Send back").click();
  await page.getByText("Every group of the source topic receives these records again").waitFor();
  await inspect(tab, "group-letters");
  expect(await countJobs()).toBe(LETTERS);
  await button(tab, "Send them back").dblclick();
  await page.getByText("No letter waits").waitFor();
  expect(await countJobs()).toBe(2 * LETTERS);
});
