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

const check = (name: string, body: () => Promise<void>) => testIf(canBrowse, browserMissing)(name, body, 300_000);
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
  for (const name of ["numbers", "invoices", "counted", "screen"]) await createTopicRaw(connection, name);
  await createTopicRaw(connection, "menus", { partitions: 2 });
  http = new HttpRecords(weir);
  origin = new URL(http.url).origin;
  browser = await launchBrowser();
  cleanup.defer(() => browser.close());
}, 300_000);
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
  expect(await tab.findCutOff()).toEqual([]);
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
    { valueBase64: "/wAQgAE=" },
    { key: markup, value: "\u202eשלום\0\x1b[31m", headers: [{ key: markup, value: markup }] },
  ]);
  await using tab = await Tab.open(browser, origin, { width: 390, scheme: "dark" });
  const { page } = tab;
  await page.goto("/topics/odd/messages");
  // On a busy machine, the first request can use up its time for scanning before it reaches the large record.
  const status = await page.locator(".messages-status").textContent();
  if (status !== "3 records") await page.getByRole("button", { name: "Load older records" }).click();
  for (const index of [2, 1, 0]) await page.locator("button.messages-row").nth(index).click();
  const [control, key, binary, json] = await page.locator(".messages-bytes").allTextContents();
  expect([control, key]).toEqual(["‹U+202E›שלום␀␛[31m", markup]);
  expect(binary).toStartWith("0000  ff 00 10 80 01 ");
  expect(json).toStartWith('{\n  "id": 18446744073709551615,');
  await page.getByText("The download has all 10 MB").waitFor();
  expect([await page.locator("main img, main script").count(), await tab.overflows()]).toEqual([0, false]);
  expect(await tab.findAxeViolations()).toEqual([]);
  await tab.screenshot("messages-narrow");
  const save = async (click: () => Promise<void>) =>
    Bun.file(await (await Promise.all([page.waitForEvent("download"), click()]))[0].path()).text();
  expect((await save(() => page.getByRole("link", { name: "Download the value" }).last().click())) === large).toBe(true);
  await tab.clickInMenu("More", "Export");
  const lines = (await save(() => page.getByRole("dialog").getByRole("button", { name: "Export" }).click())).split("\n");
  expect(JSON.parse(lines[0]!).value === large).toBe(true);
});

check("numbers and UUIDs are shown as such, and the user's decoder is remembered for the topic", async () => {
  const base64 = (hex: string) => Buffer.from(hex, "hex").toBase64();
  const headers = [
    { key: "trace", valueBase64: base64("123e4567e89b12d3a456426614174000") },
    { keyBase64: "/w==", value: null },
  ];
  // One key reads as "abcd", and each value begins as the id of a schema does.
  const keys = ["00000007", "000003e8", "61626364"];
  await http.postLines(
    "numbers",
    keys.map((key) => ({ keyBase64: base64(key), valueBase64: base64("0000018bcfe56800"), headers })),
  );
  await using tab = await Tab.open(browser, origin);
  const { page } = tab;
  await page.goto("/topics/numbers/messages");
  await page.getByRole("button", { name: "1633837924 1700000000000" }).click();
  await page.getByText("int32 is a guess").waitFor();
  await page.getByText("UUID 123e4567-e89b-12d3-a456-426614174000").waitFor();
  expect(await page.locator(".messages-guess").textContent()).toBe("Keys look like int32. Values look like int64.");
  expect(await tab.findAxeViolations()).toEqual([]);
  await tab.screenshot("messages-decoders");
  await page.getByRole("button", { name: "Edit and resend" }).click();
  await page.getByRole("button", { name: "Send", exact: true }).click();
  await page.getByText("at offset 3").waitFor();
  const [original, copy] = (await http.read("numbers", "offset=2")).records.map(({ key, value, headers }) => ({ key, value, headers }));
  expect([copy, copy?.headers[1]]).toMatchObject([original, { keyBase64: "/w==", value: null }]);
  await tab.selectInMenu("Format", "Keys as", "hex");
  await page.reload();
  await page.getByRole("button", { name: "hex 61 62 63 64 1700000000000" }).first().waitFor();
  await page.getByText("Keys as hex").waitFor();
  await page.goto("/topics/orders/messages");
  await page.getByRole("button", { name: "Format" }).click();
  expect(await page.getByLabel("Keys as").inputValue()).toBe("auto");
});

check("a topic's schemas encode what the user produces, and an edited record keeps its schema", async () => {
  const register = (subject: string, schemaType: string, schema: string) =>
    fetch(`${origin}/registry/subjects/${subject}/versions`, { method: "POST", body: JSON.stringify({ schemaType, schema }) });
  const messages = 'syntax = "proto3"; message Invoice { int64 total = 1; } message Refund { int64 total = 2; }';
  await register("invoices-key", "AVRO", '"string"');
  await register("invoices-value", "PROTOBUF", messages);
  await http.post("invoices", '{"total": 5}', "valueSubject=invoices-value&valueMessage=Refund");
  await register("invoices-value", "PROTOBUF", `${messages} message Later {}`);
  await using tab = await Tab.open(browser, origin, { expectedStatuses: [400] });
  const { page } = tab;
  const click = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const value = page.getByLabel("Value", { exact: true });
  const awaitStored = (offset: number) => page.getByText(`at offset ${offset}`).waitFor();
  await page.goto("/topics/invoices/messages");
  await page.getByRole("button", { name: '{"total":' }).click();
  await click("Edit and resend");
  await value.fill('{"total": 6}');
  await tab.screenshot("messages-resend-schema");
  await click("Send");
  await awaitStored(1);

  await click("Produce a record");
  await page.getByText("Encoded as Protobuf by version 2 of invoices-value").waitFor();
  await click("Insert an example value");
  await page.getByRole("button", { name: "Insert an example value" }).waitFor({ state: "detached" });
  await value.fill((await value.inputValue()).replace("0", '"many"'));
  await page.getByLabel("Key", { exact: true }).fill('"k"');
  await click("Produce");
  await page.getByText(/The value does not fit schema 3.*total/).waitFor();
  expect(await tab.findAxeViolations()).toEqual([]);
  await tab.screenshot("messages-produce-schema");
  await value.fill('{"total": 7}');
  await click("Produce");
  await awaitStored(2);

  await click("Produce a record");
  await page.getByLabel("Kind of value").selectOption("text");
  await value.fill("raw");
  await click("Produce");
  await awaitStored(3);
  const { records } = await http.read("invoices");
  expect(records.slice(1).map(({ key, value }) => [key?.data, value?.data])).toEqual([
    [undefined, "\0\0\0\0\x02\x02\x02\x10\x06"],
    ["\0\0\0\0\x01\x02k", "\0\0\0\0\x03\0\x08\x07"],
    [undefined, "raw"],
  ]);
});

check("the dialogs propose the kind of the topic's keys, and store a refused record only if it is meant", async () => {
  await http.postLines("counted", [{ keyBase64: "AAAAAAAAACo=", value: "old" }]);
  await using tab = await Tab.open(browser, origin, { expectedStatuses: [400] });
  const { page } = tab;
  const click = (name: string) => page.getByRole("button", { name, exact: true }).last().click();
  const listKeys = async () => (await http.read("counted")).records.map(({ key }) => key?.bytes);
  await page.goto("/topics/counted/messages");
  expect(await page.locator(".messages-time").textContent()).toMatch(/\.\d{3} (?:UTC|[+-]\d\d:\d\d)$/);
  for (const kind of ["int64", "text"]) {
    await click("Produce a record");
    await page.getByLabel("Key", { exact: true }).fill("42");
    if (kind === "text") await page.getByLabel("Kind of key").selectOption(kind);
    await click("Produce");
    await (kind === "text"
      ? page.getByText("counted are binary numbers").waitFor()
      : page.getByRole("dialog").waitFor({ state: "detached" }));
    expect(await listKeys()).toEqual([8, 8]);
  }
  await click("Produce anyway");
  await page.getByRole("dialog").waitFor({ state: "detached" });
  await tab.clickInMenu("More", "Import");
  const line = JSON.stringify({ value: "v", timestamp: Date.now() - 8 * 86_400_000 });
  await page.getByLabel("File").setInputFiles({ name: "old.ndjson", mimeType: "text/plain", buffer: Buffer.from(line) });
  await click("Import");
  await page.getByText("deletes records that are older than 7 days").waitFor();
  expect(await listKeys()).toEqual([8, 8, 2]);
  expect(await tab.findAxeViolations()).toEqual([]);
  await click("Import anyway");
  await page.getByText("Imported 1 record").waitFor();
});

check("a key that could miss its partition is produced only with a chosen partitioner", async () => {
  const body = JSON.stringify({ name: "strays", partitions: 2, settings: { "cleanup.policy": "compact" } });
  await http.fetch("/topics", { "content-type": "application/json" }, { method: "POST", body });
  await http.postLines(
    "strays",
    [0, 1].map((partition) => ({ key: "k", value: "old", partition })),
  );
  await using tab = await Tab.open(browser, origin, { expectedStatuses: [400] });
  const { page } = tab;
  const click = (name: string) => page.getByRole("button", { name, exact: true }).last().click();
  await page.goto("/topics/strays/messages");
  await click("Produce a record");
  await page.getByLabel("Key", { exact: true }).fill("k");
  await click("Produce");
  await page.getByText("could miss its key").waitFor();
  expect(await tab.findAxeViolations()).toEqual([]);
  await page.getByLabel("Partitioner").selectOption("crc32");
  await click("Produce");
  await page.getByText(`partition ${Bun.hash.crc32("k") % 2}, at offset 1`).waitFor();
});

check("the first screen of a desktop and of a phone has the position, the search and several whole records", async () => {
  await http.postLines(
    "screen",
    Array.from({ length: 30 }, (_, index) => ({ key: `${index}`.padEnd(200, "k"), value: "v".repeat(2000) })),
  );
  for (const { least, ...size } of [
    { width: 1440, height: 900, least: 12 },
    { width: 390, height: 844, least: 4 },
    { width: 390, height: 667, least: 2 },
  ]) {
    await using tab = await Tab.open(browser, origin, size);
    const { page } = tab;
    await page.goto("/topics/screen/messages");
    const lastRequired = page.locator(".messages-list > li").nth(least - 1);
    await lastRequired.waitFor();
    for (const part of [page.getByLabel("Records to show"), page.getByLabel("Filter records"), lastRequired]) {
      const { y, height } = (await part.boundingBox())!;
      expect(y + height, `the bottom of ${part} at ${size.width} px`).toBeLessThanOrEqual(size.height);
    }
    expect(await tab.overflows()).toBe(false);
  }
});

check("the menus work by keyboard on a phone, and an option that is set in a closed menu shows as a chip", async () => {
  await http.postLines("menus", [
    { key: "a", value: "in zero", partition: 0 },
    { key: "b", value: "in one", partition: 1 },
  ]);
  await using tab = await Tab.open(browser, origin, { width: 390, height: 844 });
  const { page } = tab;
  const button = (name: string) => page.getByRole("button", { name, exact: true });
  const awaitFocus = (name: string) => button(name).and(page.locator(":focus")).waitFor();
  const chips = page.getByRole("list", { name: "Active filters and formats" }).getByRole("listitem");
  await page.goto("/topics/menus/messages?partition=1&filter=^b&regex=1&in=key&uncommitted=1");
  await page.getByText("1 match in 1 record").waitFor();
  expect(await chips.allTextContents()).toEqual(["Partition 1", "Search by pattern", "Search in the key", "Including uncommitted"]);

  for (const name of ["Actions", "Filters", "Format", "More"]) {
    const panel = page.getByRole("group", { name });
    await button(name).press("Enter");
    await panel.waitFor();
    await page.keyboard.press("Tab");
    await panel.locator(":focus").waitFor();
    const { x, width } = (await panel.boundingBox())!;
    expect({ name, isInWindow: x >= 0 && x + width <= 390 }).toEqual({ name, isInWindow: true });
    if (name === "Filters" || name === "More") expect(await tab.findAxeViolations()).toEqual([]);
    await page.keyboard.press("Escape");
    await panel.waitFor({ state: "detached" });
    await awaitFocus(name);
  }

  await page.keyboard.press("Enter");
  await button("Produce a record").press("Enter");
  await page.getByRole("dialog").waitFor();
  await page.keyboard.press("Escape");
  await awaitFocus("More");

  // A click on the label of a field leaves the menu open, and a click outside closes it.
  await button("Filters").click();
  await page.getByText("Include uncommitted").click();
  await chips.getByText("Including uncommitted").waitFor({ state: "detached" });
  expect(await button("Filters").getAttribute("aria-expanded")).toBe("true");
  await page.getByRole("heading", { name: "menus" }).click();
  await page.getByRole("group", { name: "Filters" }).waitFor({ state: "detached" });

  await button("Clear “Partition 1”").press("Enter");
  await page.getByText("1 match in 2 records").waitFor();
  await awaitFocus("Filters");
  expect(new URL(page.url()).search).toBe("?filter=%5Eb&regex=1&in=key");
});
