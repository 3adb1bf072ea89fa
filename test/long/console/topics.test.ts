/** The pages of topics in Chromium. */
import { afterAll, beforeAll, expect } from "bun:test";
import { join } from "node:path";
import type { Browser, Page } from "playwright-core";
import { browserMissing, canBrowse, launchBrowser, Tab, type TabOptions } from "../../support/browser.ts";
import { LinkSource } from "../../support/link-source.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { WeirProcess, weirExecutable } from "../../support/weir-process.ts";

const LONG_MAX = "9223372036854775807";
const MARKUP = '<img src=x onerror="alert(1)">';

const folder = new TemporaryFolder("console-topic-pages");
let broker: WeirProcess;
let browser: Browser;

beforeAll(async () => {
  if (!canBrowse) return;
  const settings = { wal: `file:${join(folder.path, "wal")}?size=64MiB` };
  [broker, browser] = await Promise.all([WeirProcess.start({ folder: folder.path, settings }), launchBrowser()]);
}, 300_000);

afterAll(async () => {
  await browser?.close();
  await broker?.kill();
  folder[Symbol.dispose]();
});

const check = (name: string, body: () => Promise<void>) => testIf(canBrowse, browserMissing)(name, body, 300_000);
const openTab = (options: TabOptions) => Tab.open(browser, `http://127.0.0.1:${broker.httpPort}`, options);
const weir = (command: string, stdin = "") =>
  mustRunTool([weirExecutable, ...command.split(" "), "--bootstrap-server", broker.bootstrap], { stdin });
const button = (page: Page, name: string) => page.getByRole("button", { name, exact: true });
const readFocus = (page: Page) =>
  page.evaluate<string>("(document.activeElement.labels?.[0] ?? document.activeElement).textContent.trim()");

async function readSettings(topic: string): Promise<Record<string, string>> {
  const { configs } = JSON.parse(await weir(`config describe topic ${topic} --output json`));
  return Object.fromEntries(configs.map(({ name, value }: Record<string, string>) => [name, value]));
}

async function tabTo(page: Page, name: string): Promise<void> {
  for (let presses = 0; (await readFocus(page)) !== name; presses++) {
    if (presses === 40) throw new Error(`the Tab key does not reach "${name}"`);
    await page.keyboard.press("Tab");
  }
}

async function inspect(tab: Tab, picture: string): Promise<void> {
  expect(await tab.findCutOff()).toEqual([]);
  expect(await tab.findAxeViolations()).toEqual([]);
  expect(await tab.overflows()).toBe(false);
  await tab.screenshot(picture);
}

check("a topic is created with the keyboard only, and Kafka's error leads to its field", async () => {
  await using tab = await openTab({ expectedStatuses: [400] });
  const { page } = tab;
  const typeInto = async (name: string, text: string) => {
    await tabTo(page, name);
    await page.keyboard.type(text);
  };
  await page.goto("/topics");
  await page.getByText("No topics to show").waitFor();
  await button(page, "Create topic").waitFor();
  await tabTo(page, "Create topic");
  await page.keyboard.press("Enter");
  await page.getByRole("dialog").waitFor();
  await typeInto("Name", "orders");
  await typeInto("Partitions", "3");
  await typeInto("Keep records for", "1.5");
  await typeInto("Add another setting", " ");
  await page.getByLabel("Value 1").waitFor();
  await page.keyboard.type("compression.type");
  await typeInto("Value 1", "zip\n");
  await page.getByText('compression.type cannot be "zip"').waitFor();
  await page.locator("[aria-invalid]:focus").waitFor();
  expect(await readFocus(page)).toBe("Value 1");
  await inspect(tab, "topics-create");
  await page.keyboard.press("Control+A");
  await page.keyboard.type("zstd\n");
  await page.getByText("In 3 partitions").waitFor();
  expect(await readSettings("orders")).toEqual({ "compression.type": "zstd", "retention.ms": "129600000" });
  await page.goBack();
  await page.getByText("1 topic", { exact: true }).waitFor();
  expect(await page.getByRole("dialog").count()).toBe(0);
});

check("a setting is saved and shown unrounded, markup is text, and a reset removes the setting", async () => {
  await using tab = await openTab({ scheme: "dark" });
  const { page } = tab;
  await page.goto("/topics/orders/settings");
  for (const [name, value] of Object.entries({ "retention.ms": LONG_MAX, "weir.zone": MARKUP })) {
    await button(page, `Change ${name}`).click();
    await page.getByLabel("Value", { exact: true }).fill(value);
    await button(page, "Save").click();
    const row = page.getByRole("row").filter({ has: button(page, `Reset ${name}`) });
    await row.getByText(value, { exact: true }).waitFor();
  }
  expect(await page.locator("img[src=x]").count()).toBe(0);
  await page.locator("summary", { hasText: "cleanup.policy" }).click();
  await inspect(tab, "topics-settings");
  await button(page, "Reset weir.zone").click();
  await button(page, "Reset").click();
  await button(page, "Reset weir.zone").waitFor({ state: "detached" });
  expect(await readSettings("orders")).toEqual({ "compression.type": "zstd", "retention.ms": LONG_MAX });
});

check("a retention takes units, and one that deletes records is confirmed with their number", async () => {
  await using tab = await openTab({});
  const { page } = tab;
  await page.goto("/topics");
  await button(page, "Create topic").first().click();
  await page.getByLabel("Name", { exact: true }).fill("kept");
  await page.getByLabel("Keep records for").fill("36 hours");
  await inspect(tab, "topics-create-units");
  await button(page, "Create").click();
  await page.getByText("In 1 partition").waitFor();
  expect(await readSettings("kept")).toEqual({ "retention.ms": "129600000" });
  await weir("produce kept", "x\n".repeat(1200));

  await page.goto("/topics/kept/settings");
  const change = async (value: string) => {
    await button(page, "Change retention.ms").click();
    await page.getByLabel("Value", { exact: true }).fill(value);
    await inspect(tab, "topics-setting-units");
    await page.keyboard.press("Enter");
  };
  await change("3 days");
  await page.getByText("259200000", { exact: true }).waitFor();
  await change("30ms");
  await page.getByText("Retention deletes about 1,200 of 1,200 records").waitFor();
  await page.getByText("changes from 3 days to 30 ms").waitFor();
  await inspect(tab, "topics-setting-loss");
  await page.keyboard.press("Enter");
  await page.getByRole("dialog").waitFor({ state: "detached" });
  expect(await readSettings("kept")).toEqual({ "retention.ms": "259200000" });
  await change("30ms");
  await button(page, "Change and delete records").click();
  await page.getByText("30 ms", { exact: true }).first().waitFor();
  await page.getByRole("dialog").waitFor({ state: "detached" });
  expect(await readSettings("kept")).toEqual({ "retention.ms": "30" });
  await weir("topic delete kept");
});

check("a topic grows, loses records, is forked, and is deleted only after its name was typed", async () => {
  await weir("produce orders --partition 0", "a\nb\nc\n");
  await using tab = await openTab({ expectedStatuses: [404, 409] });
  const { page } = tab;
  const waitForFirstRow = (cells: RegExp) => page.getByRole("row", { name: cells }).waitFor();
  await page.goto("/topics/orders");
  await button(page, "Add partitions").click();
  await button(page, "Add").click();
  await page.getByText("In 4 partitions").waitFor();
  await button(page, "Delete records of partition 0").click();
  await page.getByLabel("First offset to keep").fill("1");
  await page.getByText("This deletes 1 of 3 records").waitFor();
  await inspect(tab, "topics-delete-records");
  await button(page, "Delete records").click();
  await waitForFirstRow(/^0 Broker 1 1 3 2/);
  await inspect(tab, "topics-topic");

  await button(page, "Fork").click();
  await page.getByLabel("Name of the fork").fill("orders");
  await page.keyboard.press("Enter");
  await page.getByText("already exists").waitFor();
  await page.getByLabel("Name of the fork").fill("replay");
  await page.getByText("As of a time").click();
  await page.getByLabel("Records before").fill("2200-01-01T00:00:01");
  const [request] = await Promise.all([page.waitForRequest("**/forks"), page.getByLabel("Name of the fork").press("Enter")]);
  expect(request.postDataJSON()).toEqual({ name: "replay", atMs: Date.UTC(2200, 0, 1, 0, 0, 1) });
  await page.getByRole("heading", { name: "replay" }).waitFor();
  await waitForFirstRow(/^0 Broker 1 1 3 2/);

  await page.setViewportSize({ width: 390, height: 800 });
  await inspect(tab, "topics-topic-narrow");
  await weir("config set topic replay weir.table=append");
  await tab.clickInMenu("Actions", "Delete");
  expect(await button(page, "Delete topic").isDisabled()).toBe(true);
  await page.getByText("4 partitions with 2 records").waitFor();
  await page.getByText("It can be undeleted for 1 d.").waitFor();
  await page.getByText("The table kafka.replay stays if it has rows").waitFor();
  await inspect(tab, "topics-delete");
  await page.getByLabel("Type replay to confirm").fill("replay");
  await button(page, "Delete topic").click();
  await page.getByText("1 topic", { exact: true }).waitFor();
  await inspect(tab, "topics-list-narrow");
  await page.goto("/topics/replay");
  await page.getByText("Not found").waitFor();
});

check("a deleted topic is undeleted under another name, and another one is purged", async () => {
  await using tab = await openTab({ expectedStatuses: [409] });
  const { page } = tab;
  await page.goto("/topics");
  await page.getByRole("link", { name: "Deleted topics" }).click();
  await button(page, "Undelete replay").waitFor();
  await inspect(tab, "topics-deleted");
  await page.getByRole("button", { name: "Purge kept" }).first().click();
  await page.getByLabel("Type kept to confirm").fill("kept");
  await button(page, "Purge").click();
  await page.getByText("Purged kept").waitFor();
  await button(page, "Undelete replay").click();
  await page.getByLabel("Name", { exact: true }).fill("orders");
  await page.keyboard.press("Enter");
  await page.getByText("already exists").waitFor();
  await inspect(tab, "topics-undelete");
  await page.getByLabel("Name", { exact: true }).fill("back");
  await page.keyboard.press("Enter");
  await page.getByRole("row", { name: /^0 Broker 1 1 3 2/ }).waitFor();
  await weir("topic delete back --purge --accept-data-loss");
});

check("a key is deleted where it is, by typing it or from its record, and the topic is emptied", async () => {
  await weir("topic create accounts --partitions 3 --config cleanup.policy=compact");
  for (const partition of [0, 2]) await weir(`produce accounts --key-separator : --partition ${partition}`, "alice:1\n");
  await weir("produce accounts --format json", '{"keyBase64":"AP8KAQI=","value":"binary","partition":1}\n');
  await using tab = await openTab({});
  const { page } = tab;
  await page.goto("/topics");
  await page.getByRole("row", { name: /accounts compact 3 ≤ 3/ }).waitFor();
  await inspect(tab, "topics-list");

  await page.goto("/topics/accounts/messages");
  await tab.clickInMenu("More", "Delete a key");
  const key = page.getByRole("dialog").getByLabel("Key", { exact: true });
  await key.fill("alic");
  await button(page, "Find the key").click();
  await page.getByText("No record has this key").waitFor();
  await key.fill("alice");
  await button(page, "Find the key").click();
  await page.getByText("The key is in partitions 0, 2.").waitFor();
  await inspect(tab, "topics-delete-key");
  await button(page, "Write 2 tombstones").click();
  await page.getByText("Wrote 2 tombstones").waitFor();
  await page.getByRole("button", { name: /binary/ }).click();
  await inspect(tab, "topics-record");
  await button(page, "Delete this key").click();
  await button(page, "Find the key").click();
  await button(page, "Write 1 tombstone").click();
  await page.getByText("Wrote 1 tombstone").waitFor();
  for (const deleted of ["alice", "00ff0a0102 --key-decoder hex"])
    expect(await weir(`topic delete-key accounts ${deleted}`)).toBe("the key is deleted already in topic accounts\n");

  await button(page, "Empty").click();
  await page.getByText("This deletes 6 records.").waitFor();
  await inspect(tab, "topics-empty");
  await page.getByLabel("Type accounts to confirm").fill("accounts");
  await button(page, "Empty topic").click();
  await page.getByText("Deleted 6 records of accounts").waitFor();
  await page.getByRole("list", { name: "Records" }).waitFor({ state: "detached" });
  expect(await weir("consume accounts --from beginning --until-end")).toBe("");
});

check("a key with a schema is found by its JSON, and a topic that is not compacted says what a tombstone does", async () => {
  const body = JSON.stringify({ schema: JSON.stringify({ type: "record", name: "Id", fields: [{ name: "id", type: "long" }] }) });
  await fetch(`http://127.0.0.1:${broker.httpPort}/registry/subjects/visits-key/versions`, { method: "POST", body });
  await weir("topic create visits --partitions 2");
  await weir("produce visits --schema --key-separator | --partition 1", '{"id":7}|seven\n{"id":8}|eight\n');
  await using tab = await openTab({});
  const { page } = tab;
  await page.goto("/topics/visits/messages");
  await tab.clickInMenu("More", "Delete a key");
  await page.getByText("is not compacted, so a tombstone removes nothing").waitFor();
  await page.getByRole("dialog").getByLabel("Key", { exact: true }).fill('{"id": 7}');
  await page.getByLabel("Written as").selectOption("schema");
  await button(page, "Find the key").click();
  await button(page, "Write 1 tombstone").click();
  await page.getByText("Wrote 1 tombstone").waitFor();
  const remove = (id: number) => weir(`topic delete-key visits {"id":${id}} --key-decoder schema --force`);
  expect([await remove(7), await remove(8)]).toEqual([
    "the key is deleted already in topic visits\n",
    "wrote a tombstone to partition 1 of topic visits\n",
  ]);
  await page.goto("/topics/visits/settings?search=schema");
  for (const name of ["confluent.value.schema.validation", "weir.schema.check"]) await button(page, `Change ${name}`).waitFor();
});

check("a topic with a table is emptied only if the loss is accepted", async () => {
  await weir("topic create lake --partitions 1 --config weir.table=append");
  await weir("produce lake", "one\n");
  await expect(weir("topic empty lake")).rejects.toThrow(/keeps its rows[\s\S]*--accept-data-loss/);
  expect(await weir("topic empty lake --accept-data-loss")).toBe("deleted 1 record of topic lake\n");
});

check("the copy of a link is not emptied", async () => {
  await using source = await LinkSource.start(["copied"]);
  const url = `http://127.0.0.1:${broker.httpPort}/api/v1`;
  const body = JSON.stringify({ name: "old", from: source.weir.bootstrap });
  await fetch(`${url}/links`, { method: "POST", headers: { "content-type": "application/json" }, body });
  await askUntil(
    async () => (await (await fetch(`${url}/links/old`)).json()) as { state: string },
    ({ state }) => state === "following",
  );
  await expect(weir("topic empty copied")).rejects.toThrow("the topic is the copy of a link");
});
