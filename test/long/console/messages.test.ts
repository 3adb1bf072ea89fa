/** The Messages page in Chromium. */
import { afterAll, beforeAll, expect } from "bun:test";
import type { Browser } from "playwright-core";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../support/browser.ts";
import { HttpRecords, valuesOf } from "../../support/http-records.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { createTopicRaw } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { WeirProcess } from "../../support/weir-process.ts";

const check = (name: string, body: () => Promise<void>) => testIf(canBrowse, browserMissing)(name, body, 120_000);
const cleanup = new AsyncDisposableStack();
let browser: Browser;
let http: HttpRecords;
let origin: string;

beforeAll(async () => {
  if (!canBrowse) return;
  const folder = cleanup.use(new TemporaryFolder("messages")).path;
  const weir = cleanup.use(await WeirProcess.start({ folder, settings: { wal: `file:${folder}/wal?size=64MiB` } }));
  using connection = await KafkaConnection.open(weir.kafkaPort);
  await createTopicRaw(connection, "orders", { partitions: 3 });
  await createTopicRaw(connection, "odd", { configs: { "max.message.bytes": "10100000" } });
  http = new HttpRecords(weir);
  origin = new URL(http.url).origin;
  browser = await launchBrowser();
  cleanup.defer(() => browser.close());
}, 120_000);
afterAll(() => cleanup.disposeAsync());

check("a user produces a record, follows new ones live, pauses, sees what was skipped, and searches", async () => {
  await using tab = await Tab.open(browser, origin);
  const { page } = tab;
  const rows = page.locator(".messages-list > li");
  const order = '{"id": 9007199254740993, "total": 19.90, "items": [{"sku": "tea", "gift": true}]}';
  await page.goto("/topics/orders/messages");
  await page.getByText("This topic has no records").waitFor();
  await page.getByRole("button", { name: "Produce a record" }).click();
  await page.getByLabel("Key", { exact: true }).fill("customer-7");
  await page.getByLabel("Value", { exact: true }).fill(order);
  await page.getByLabel("Headers", { exact: true }).fill("source: shop");
  await page.getByRole("button", { name: "Produce", exact: true }).click();
  await rows.getByRole("button").press("Enter");
  expect(await page.locator(".messages-bytes").first().textContent()).toContain('"id": 9007199254740993,\n  "total": 19.90,');
  expect(valuesOf(await http.read("orders"))).toEqual([order]);
  expect(await tab.findAxeViolations()).toEqual([]);

  await page.getByLabel("Live").check();
  await page.getByRole("status").getByText("Live").waitFor();
  await http.post("orders", "first live");
  await rows.getByText("first live").waitFor();
  await page.getByRole("button", { name: "Pause" }).click();
  await page.getByRole("status").getByText("Paused").waitFor();
  const many = Array.from({ length: 300 }, (_, index) => ({ key: `customer-${index}`, value: { order: index } }));
  await http.postLines("orders", many, "partition=1");
  await page.getByRole("button", { name: "Resume" }).click();
  await page.getByText("201 new records, the last 200 listed, 100 skipped").waitFor();

  await page.getByLabel("Newest").check();
  await page.getByRole("button", { name: "Load older records" }).click();
  await rows.nth(99).waitFor();
  await page.getByLabel("Filter records").fill("CUSTOMER-7");
  await page.getByText("12 matches in 302 records").waitFor();
  await rows.last().getByRole("button").click();
  await tab.screenshot("messages");
  await page.getByRole("link", { name: "Link to this record" }).click();
  await page.getByRole("link", { name: "List the partition from here" }).waitFor();
  await page.reload();
  await page.locator(".messages-headers").getByText("shop").waitFor();
});

check("10 MB, markup, right-to-left text and control characters are shown as text, and download whole", async () => {
  const markup = "<img src=x onerror=\"document.title='run'\"><script>document.title='run'</script>";
  const large = `{"id":18446744073709551615,"text":"${"x".repeat(10_000_000)}"}`;
  await http.post("odd", large);
  await http.postLines("odd", [
    { valueBase64: "AP8QgA==" },
    { key: markup, value: "\u202eשלום\0\x1b[31m", headers: [{ key: markup, value: markup }] },
  ]);
  await using tab = await Tab.open(browser, origin, { width: 390, scheme: "dark" });
  const { page } = tab;
  await page.goto("/topics/odd/messages");
  for (const index of [2, 1, 0]) await page.locator("button.messages-row").nth(index).click();
  const [control, key, binary, json] = await page.locator(".messages-bytes").allTextContents();
  expect([control, key]).toEqual(["‹U+202E›שלום␀␛[31m", markup]);
  expect(binary).toStartWith("0000  00 ff 10 80 ");
  expect(json).toStartWith('{\n  "id": 18446744073709551615,');
  await page.getByText("The download has all 10 MB").waitFor();
  expect([await page.locator("main img, main script").count(), await tab.overflows()]).toEqual([0, false]);
  expect(await tab.findAxeViolations()).toEqual([]);
  await tab.screenshot("messages-narrow");
  const save = async (click: () => Promise<void>) =>
    Bun.file(await (await Promise.all([page.waitForEvent("download"), click()]))[0].path()).text();
  expect((await save(() => page.getByRole("link", { name: "Download the value" }).last().click())) === large).toBe(true);
  const lines = (await save(() => page.getByRole("button", { name: "Download list" }).click())).split("\n");
  expect(JSON.parse(lines[2]!).value.data === large).toBe(true);
});
