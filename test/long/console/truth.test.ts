/** The console in Chromium saves what the user meant, and shows only what is so. */
import { afterAll, beforeAll, expect } from "bun:test";
import type { Browser } from "playwright-core";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../support/browser.ts";
import { commitRaw, fillTopic } from "../../support/group-scenes.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { WeirProcess } from "../../support/weir-process.ts";

const cleanup = new AsyncDisposableStack();
let browser: Browser;
let origin: string;
let weir: WeirProcess;

beforeAll(async () => {
  if (!canBrowse) return;
  const folder = cleanup.use(new TemporaryFolder("truth")).path;
  weir = cleanup.use(await WeirProcess.start({ folder, settings: { wal: `file:${folder}/wal?size=64MiB` } }));
  using kafka = await KafkaConnection.open(weir.kafkaPort);
  await fillTopic(kafka, "orders", 1, 10);
  await commitRaw(kafka, "billing", "orders", [3n]);
  origin = `http://127.0.0.1:${weir.httpPort}`;
  browser = await launchBrowser();
  cleanup.defer(() => browser.close());
}, 300_000);
afterAll(() => cleanup.disposeAsync());

const read = async (path: string) => JSON.parse(await (await fetch(origin + path)).text());

function useForms({ page, problems }: Tab) {
  const dialog = page.getByRole("dialog");
  const button = (name: string) => page.getByRole("button", { name, exact: true }).last();
  const fill = (label: string, text: string) => dialog.getByLabel(label, { exact: true }).fill(text);
  const beginQuota = async (user: string, label: string) => {
    await page.goto("/access");
    await page.getByRole("navigation", { name: "Views" }).getByRole("link", { name: "Quotas" }).click();
    await button("Set quota").click();
    await fill("User", user);
    await fill(`${label} (bytes a second)`, "5 MB");
  };
  return { page, problems, dialog, button, fill, beginQuota };
}

function check(name: string, body: (forms: ReturnType<typeof useForms>) => Promise<void>): void {
  const run = async () => {
    await using tab = await Tab.open(browser, origin, { expectedStatuses: [503] });
    await body(useForms(tab));
  };
  testIf(canBrowse, browserMissing)(name, run, 300_000);
}

check("a quota for a principal with a space is the user's, and a second one keeps the first", async ({ dialog, button, beginQuota }) => {
  for (const [user, label] of [
    ["User:reader ", "Produce"],
    ["reader", "Fetch"],
  ] as const) {
    await beginQuota(user, label);
    await button("Save").click();
    await dialog.waitFor({ state: "detached" });
  }
  const { items } = await read("/api/v1/access/quotas?search=reader");
  expect(items).toEqual([{ entity: { user: "reader" }, values: { producer_byte_rate: 5e6, consumer_byte_rate: 5e6 } }]);
});

check("a dialog cannot be cancelled while its change is on its way", async ({ page, dialog, button, beginQuota }) => {
  const [sent, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  await beginQuota("writer", "Produce");
  await page.route("**/access/quotas", async (route) => {
    sent.resolve();
    await released.promise;
    await route.continue();
  });
  await button("Save").click();
  await sent.promise;
  await dialog.getByRole("button", { name: "Cancel", disabled: true }).waitFor();
  await button("Close").click();
  await page.keyboard.press("Escape");
  expect(await dialog.isVisible()).toBe(true);
  released.resolve();
  await dialog.waitFor({ state: "detached" });
});

check("a subject is registered without its trailing space", async ({ page, dialog, button, fill }) => {
  await page.goto("/schemas");
  await button("Register the first schema").click();
  await fill("Subject", "clicks-value ");
  await dialog.getByRole("textbox", { name: "Schema", exact: true }).fill('"string"');
  await button("Register").click();
  await page.getByRole("heading", { name: "clicks-value" }).waitFor();
  expect(await read("/registry/subjects")).toEqual(["clicks-value"]);
});

check("an export that would end before its start has an error at the field", async ({ page, dialog, button, fill }) => {
  await page.goto("/topics/orders/messages?view=offset&partition=0&offset=5");
  await button("More").click();
  await page.getByRole("group", { name: "More" }).getByRole("button", { name: "Export", exact: true }).click();
  await fill("End before offset", "4");
  await dialog.getByText("The export would end before its start.").waitFor();
  expect(await button("Export").isDisabled()).toBe(true);
  await fill("End before offset", "6");
  await dialog.getByRole("button", { name: "Export", disabled: false }).waitFor();
});

check("a reset to a time in the future says that it skips the records", async ({ page, dialog, button, fill }) => {
  await page.goto("/groups/billing");
  await button("Reset offsets").click();
  await page.getByLabel("Continue at").selectOption("time");
  await fill("Time", "2100-01-01T00:00");
  await button("Dry run").click();
  await page.getByRole("row", { name: "orders 0 3 10" }).waitFor();
  expect(await dialog.textContent()).toContain("The time is in the future, so the group skips");
});

check("a record whose response is lost is said to be possibly stored", async ({ page, problems, dialog, button, fill }) => {
  await page.goto("/topics/orders/messages");
  await page.getByRole("button", { name: /^Produce/ }).click();
  await fill("Value", "unconfirmed");
  await page.route("**/records*", async (route) =>
    route.request().method() === "POST" ? route.fetch().then(() => route.abort()) : route.continue(),
  );
  await button("Produce").click();
  await dialog.getByText("the record may be stored").waitFor();
  expect(problems.splice(0)).toEqual([expect.stringContaining("ERR_FAILED")]);
});

check("live records go on after the broker was not ready", async ({ page }) => {
  await page.goto("/topics/orders/messages");
  await page.locator(".messages-list > li").first().waitFor();
  // The stream is rejected, and so is the request that asks for the reason.
  await page.route("**/records?*from=end*", (route) => route.fulfill({ status: 503 }), { times: 2 });
  await page.getByLabel("Live").check();
  await page.getByRole("status").getByText("Live").waitFor();
  await fetch(`${origin}/api/v1/topics/orders/records`, { method: "POST", headers: { "content-type": "text/plain" }, body: "later" });
  await page.locator(".messages-list > li").getByText("later").waitFor();
});

check("the Overview notices a broker that has fallen silent, and its return", async ({ page }) => {
  await page.goto("/");
  await page.getByText("Live", { exact: true }).waitFor();
  process.kill(weir.pid, "SIGSTOP");
  try {
    await page.getByText("Reconnecting").waitFor();
    await page.getByRole("heading", { name: "The broker does not respond" }).waitFor();
  } finally {
    process.kill(weir.pid, "SIGCONT");
  }
  await page.getByText("Live", { exact: true }).waitFor();
});
