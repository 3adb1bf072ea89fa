/** The Schemas pages and decoded records in Chromium. */
import { afterAll, beforeAll, expect } from "bun:test";
import type { Browser } from "playwright-core";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../support/browser.ts";
import { HttpRecords } from "../../support/http-records.ts";
import { LocalBrokers } from "../../support/local-brokers.ts";
import { testIf } from "../../support/tools.ts";

const check = (name: string, body: () => Promise<void>) => testIf(canBrowse, browserMissing)(name, body, 300_000);
const cleanup = new AsyncDisposableStack();
const ODD = "shop/a b%2F?#<img src=x>";
const ID = '{"name": "id", "type": "long", "default": 9007199254740993}, {"name": "to", "type": "Address"}';
const order = (more = "") => `{"type": "record", "name": "Order", "fields": [${ID}${more}]}`;
let browser: Browser;
let brokers: LocalBrokers;

beforeAll(async () => {
  if (!canBrowse) return;
  brokers = cleanup.use(await LocalBrokers.start([1]));
  await brokers.post(1, "/topics", { name: "orders", partitions: 1 });
  browser = await launchBrowser();
  cleanup.defer(() => browser.close());
}, 300_000);
afterAll(() => cleanup.disposeAsync());

async function inspect(tab: Tab, name: string): Promise<void> {
  expect(await tab.findCutOff()).toEqual([]);
  expect([await tab.findAxeViolations(), await tab.overflows()], name).toEqual([[], false]);
  await tab.screenshot(name);
}

check("a user registers, checks, compares, produces by, and deletes schemas", async () => {
  await using tab = await Tab.open(browser, brokers.originOf(1), { expectedStatuses: [409, 422] });
  const { page } = tab;
  const click = (name: string) => page.getByRole("button", { name, exact: true }).last().click();
  const schema = page.getByRole("textbox", { name: "Schema", exact: true });

  await page.goto("/schemas");
  await click("Register the first schema");
  await page.getByLabel("Subject", { exact: true }).fill(ODD);
  const text = '{"type": "record", "name": "Address", "doc": "Straße", "fields": [{"name": "city", "type": "string"}]}';
  const choose = (buffer: Buffer) =>
    page.locator("input[type=file]").setInputFiles({ name: "address.avsc", mimeType: "text/plain", buffer });
  await choose(Buffer.from(text, "latin1"));
  await page.getByText("is not valid UTF-8 in line 1").waitFor();
  await choose(Buffer.from(`\uFEFF${text}`, "utf16le"));
  await page.getByText("is not valid UTF-8 in line 1").waitFor({ state: "hidden" });
  expect(await schema.inputValue()).toBe(text);
  await click("Register");
  await page.getByRole("heading", { name: ODD }).waitFor();

  await page.goto("/topics/orders");
  await page.getByRole("link", { name: "Its schemas" }).click();
  await click("Register the first schema");
  await schema.fill(order());
  await click("Check");
  await page.getByRole("alert").getByText("Address").waitFor();
  await click("Add a reference");
  await page.getByLabel("Name in the schema").fill("Address");
  await page.getByLabel("Its subject").fill(ODD);
  await page.keyboard.press("Enter");
  await page.getByRole("region", { name: "Schema" }).getByText("9007199254740993").waitFor();

  await click("New version");
  await schema.fill(order(', {"name": "note", "type": "string"}'));
  await click("Register");
  await page.getByText("not compatible with version 1").waitFor();
  expect(await page.locator(".schemas-problems").textContent()).toMatch(/note.*To pass: .*default/);
  await inspect(tab, "schemas-refused");
  await schema.fill(order(', {"name": "note", "type": "string", "default": ""}'));
  await click("Check");
  await page.getByText("valid and compatible").waitFor();
  await click("Register");
  await page.getByText("Id 3", { exact: true }).waitFor();
  await page.getByLabel("Compare with").selectOption("1");
  await page.locator(".schemas-added").getByText('"note"').waitFor();
  await click("Change");
  await page.getByLabel("Compatibility").selectOption("FULL");
  await click("Save");
  await page.locator(".schemas-settings").getByText("FULL").waitFor();
  await inspect(tab, "schemas-diff");

  await page.getByRole("link", { name: "Its topic" }).click();
  await click("Produce a record");
  await page.getByLabel("Value", { exact: true }).fill('{"id": 9007199254740995,\n"to": {"city": "Oslo"}}');
  await inspect(tab, "schemas-produce");
  await click("Produce");
  await page.getByText("9007199254740995").waitFor();
  await page.getByLabel("Live").check();
  await page.getByRole("status").getByText("Live").waitFor();
  const http = new HttpRecords(brokers.get(1));
  await http.postLines("orders", [{ valueBase64: "AAAAAGMC" }]);
  await http.post("orders", '{"id": 2, "to": {"city": "Bern"}}', "valueSubject=orders-value&valueVersion=1");
  await page.getByRole("button", { name: "not decoded" }).click();
  await page.getByText("Schema 99 not found").waitFor();
  await page.getByRole("button", { name: '"city":"Bern"' }).click();
  await inspect(tab, "schemas-messages");
  await page.getByRole("link", { name: "Avro, id 2" }).click();
  await page.getByText("Id 2", { exact: true }).waitFor();

  await page.getByRole("link", { name: ODD }).click();
  await page.getByRole("heading", { name: ODD }).waitFor();
  await click("Delete");
  await click("Delete");
  await page.getByText("references exist").waitFor();
  await click("Cancel");
  await page.getByRole("link", { name: "orders-value" }).first().click();
  await page.getByRole("heading", { name: "orders-value" }).waitFor();
  await click("Delete");
  await click("Delete");
  await page.getByText("Deleted", { exact: true }).waitFor();
  await page.goto("/schemas?deleted=true");
  await page.getByRole("row", { name: "orders-value Avro 2 3" }).getByRole("link").click();
  await click("Delete permanently");
  await page.getByLabel("Type orders-value to confirm").fill("orders-value");
  await page.keyboard.press("Enter");
  await page.getByText("1 subject", { exact: true }).waitFor();
  expect(await (await fetch(`${brokers.originOf(1)}/registry/subjects?deleted=true`)).json()).toEqual([ODD]);
});

check("the schemas of another registry are shown without a way to change them, also on a phone", async () => {
  await using other = await LocalBrokers.start([1]);
  await other.post(1, "/topics", { name: "_schemas", partitions: 1, settings: { "cleanup.policy": "compact" } });
  const schema = 'syntax = "proto3";\n\nmessage Payment {\n  int64 cents = 1;\n  repeated string tags = 2;\n}\n';
  const subject = "payments-value";
  const key = { keytype: "SCHEMA", subject, version: 1, magic: 1 };
  await new HttpRecords(other.get(1)).postLines("_schemas", [
    { key, value: { subject, version: 1, id: 7, schemaType: "PROTOBUF", schema } },
  ]);
  await using tab = await Tab.open(browser, other.originOf(1), { width: 390, scheme: "dark" });
  const { page } = tab;
  await page.goto("/schemas");
  await page.getByText("weir schema adopt").waitFor();
  await inspect(tab, "schemas-foreign");
  await page.getByRole("link", { name: subject }).click();
  await page.getByText("int64 cents").waitFor();
  expect(await page.getByRole("button", { name: /New version|Delete|Change/ }).count()).toBe(0);
  await inspect(tab, "schemas-foreign-subject");
});

check("a user decodes and searches plain Protobuf by a subject, and the browser remembers it", async () => {
  await brokers.post(1, "/topics", { name: "plain", partitions: 1 });
  const schema = 'syntax = "proto3"; package shop; message Key { int32 id = 1; } message Order { int32 id = 1; string city = 2; }';
  const body = JSON.stringify({ schemaType: "PROTOBUF", schema });
  await fetch(`${brokers.originOf(1)}/registry/subjects/shop.proto/versions`, { method: "POST", body });
  const lines = ["\x08\x01\x12\x05Basel", "\x08\x02\x12\x04Chur\x20\x01", "\x20\x01"].map((value) => ({ value }));
  await new HttpRecords(brokers.get(1)).postLines("plain", lines);
  for (const width of [1440, 390]) {
    await using tab = await Tab.open(browser, brokers.originOf(1), { width, expectedStatuses: [400] });
    const { page } = tab;
    const click = (name: string) => page.getByRole("button", { name, exact: true }).click();
    await page.goto("/topics/plain/messages");
    await tab.clickInMenu("Format", "Decode by a subject");
    await page.getByLabel("Value subject").fill("shop.proto");
    await click("Decode");
    await page.getByRole("alert").getByText("Choose one of shop.Key, shop.Order").waitFor();
    await inspect(tab, `decode-dialog-${width}`);
    await page.getByLabel("Value message").fill("Order");
    await click("Decode");
    await page.getByText("not decoded", { exact: true }).click();
    await page.getByText("The record has field 4").waitFor();
    await inspect(tab, `decode-list-${width}`);
    await page.goto("/topics/plain/messages?view=record&partition=0&offset=1");
    await page.getByRole("link", { name: "Protobuf, version 1" }).waitFor();
    await page.goto("/topics/plain/messages");
    await page.getByRole("searchbox").fill('"city":"Chur"');
    await page.keyboard.press("Enter");
    await page.getByText("saw only the bytes of 1 record").waitFor();
    expect(await page.locator(".messages-list > li").allInnerTexts()).toEqual([expect.stringContaining("Chur")]);
    await click("Clear “Values without an id: shop.proto, message Order”");
    await page.locator(".messages-list").waitFor({ state: "detached" });
  }
});
