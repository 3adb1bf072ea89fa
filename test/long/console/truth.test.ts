/** The console in Chromium saves what the user meant, and shows only what is so. */
import { afterAll, beforeAll, expect } from "bun:test";
import type { Browser } from "playwright-core";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../support/browser.ts";
import { commitRaw, fillTopic } from "../../support/group-scenes.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { startRestartable, type WeirProcess } from "../../support/weir-process.ts";

const cleanup = new AsyncDisposableStack();
let browser: Browser;
let origin: string;
let weir: WeirProcess;
let startAgain: () => Promise<WeirProcess>;

beforeAll(async () => {
  if (!canBrowse) return;
  const folder = cleanup.use(new TemporaryFolder("truth")).path;
  ({ weir, start: startAgain } = await startRestartable({ folder, settings: { wal: `file:${folder}/wal?size=64MiB` } }, async () => {}));
  cleanup.defer(() => weir.kill());
  using kafka = await KafkaConnection.open(weir.kafkaPort);
  await fillTopic(kafka, "orders", 1, 10);
  await commitRaw(kafka, "billing", "orders", [3n]);
  origin = `http://127.0.0.1:${weir.httpPort}`;
  browser = await launchBrowser();
  cleanup.defer(() => browser.close());
}, 300_000);
afterAll(() => cleanup.disposeAsync());

const read = async (path: string) => JSON.parse(await (await fetch(origin + path)).text());

const post = (path: string, body: string, type = "application/json") =>
  fetch(`${origin}/api/v1${path}`, { method: "POST", headers: { "content-type": type }, body });

function useForms(tab: Tab) {
  const { page, problems } = tab;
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
  return { tab, page, problems, dialog, button, fill, beginQuota };
}

function check(name: string, body: (forms: ReturnType<typeof useForms>) => Promise<void>): void {
  const run = async () => {
    await using tab = await Tab.open(browser, origin, { expectedStatuses: [400, 503] });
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

check(
  "a quota's error is at its field, without the field's path, and the form for a change removes a quota",
  async ({ page, dialog, button, fill, beginQuota }) => {
    await beginQuota("sink", "Produce");
    await fill("Fetch (bytes a second)", "0");
    await button("Save").click();
    await dialog.locator(".field-error").getByText("It must be at least 1.").waitFor();
    expect(await dialog.textContent()).not.toMatch(/byte.rate/i);
    await fill("Fetch (bytes a second)", "1 MB");
    await button("Save").click();
    await page.getByRole("button", { name: "Change the quota of sink" }).click();
    await fill("Produce (bytes a second)", "");
    await button("Save").click();
    await dialog.waitFor({ state: "detached" });
    expect((await read("/api/v1/access/quotas?search=sink")).items[0].values).toEqual({ consumer_byte_rate: 1e6 });
  },
);

check(
  "a new user's name is trimmed, an existing one's is not, and different passwords give a reason",
  async ({ page, dialog, button, fill }) => {
    await post("/access/users", JSON.stringify({ name: "ann ", password: "old" }));
    await page.goto("/access");
    await page.getByRole("button", { name: /^Change the password of ann/ }).click();
    for (const label of ["Password", "Repeat the password"]) await fill(label, "new");
    await button("Change password").click();
    await page.getByText("Password changed").waitFor();
    await button("Create user").click();
    await fill("Name", " User:bob ");
    await fill("Password", "a long password");
    await fill("Repeat the password", "a long");
    await dialog.getByText("The passwords differ.").waitFor();
    await fill("Repeat the password", "a long password");
    await button("Create").click();
    await dialog.waitFor({ state: "detached" });
    expect((await read("/api/v1/access/users")).items).toMatchObject([{ name: "ann " }, { name: "bob" }]);
  },
);

check("a group is created without its trailing space", async ({ page, button, fill }) => {
  await page.goto("/groups");
  await button("Create group").click();
  await fill("Group id", "audit ");
  await fill("Topic", "orders");
  await button("Dry run").click();
  await button("Create the group").click();
  await page.getByRole("heading", { name: "audit" }).waitFor();
  expect((await read("/api/v1/groups?search=audit")).items).toMatchObject([{ group: "audit" }]);
});

check(
  "a compacted topic has no retention in effect, and a phone shows each setting's name on one line",
  async ({ tab, page, dialog, button }) => {
    await page.goto("/topics");
    await button("Create topic").click();
    await dialog.getByLabel("Name", { exact: true }).fill("prices ");
    await dialog.getByLabel("Keep records for", { exact: true }).waitFor();
    await dialog.locator("select", { has: page.locator('option[value="compact"]') }).selectOption("compact");
    await dialog.getByLabel("Keep records for", { exact: true }).waitFor({ state: "detached" });
    await dialog.getByRole("button", { name: /^Create/ }).click();
    await dialog.waitFor({ state: "detached" });
    const names = page.locator(".topics-setting summary .mono");
    const listNames = async (path: string) => {
      await page.goto(path);
      await names.first().waitFor();
      return names.allTextContents();
    };
    const ofPolicies = (all: string[]) => all.filter((name) => /^(delete\.)?retention\./.test(name));
    expect(ofPolicies(await listNames("/topics/prices/settings"))).toEqual(["delete.retention.ms"]);
    expect(ofPolicies(await listNames("/topics/orders/settings"))).toEqual(["retention.bytes", "retention.ms"]);
    await page.setViewportSize({ width: 390, height: 844 });
    await listNames("/topics/prices/settings?view=all");
    expect(await tab.findCutOff()).toEqual([]);
    await tab.screenshot("topic-settings-phone");
    expect(
      await names.evaluateAll((all) => all.filter((name) => name.getClientRects().length > 1).map((name) => name.textContent)),
    ).toEqual([]);
    expect(await tab.overflows()).toBe(false);
  },
);

check("a record that is edited and resent appears in the list", async ({ page, dialog, button, fill }) => {
  await page.goto("/topics/orders/messages");
  await page.locator(".messages-list > li").getByText("record-9").click();
  await button("Edit and resend").click();
  await fill("Value", "corrected");
  await button("Send").click();
  await dialog.waitFor({ state: "detached" });
  await page.locator(".messages-list > li").getByText("corrected").waitFor();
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
  await page.getByRole("row", { name: /^orders 0 3 1\d / }).waitFor();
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

check("live records go on after a restart of the broker, and none is missed or repeated", async ({ page, problems }) => {
  const [rows, status] = [page.locator(".messages-list > li"), page.getByRole("status")];
  await page.goto("/topics/orders/messages?view=live");
  await status.getByText("Live").waitFor();
  await post("/topics/orders/records", "earlier", "text/plain");
  await rows.getByText("earlier").waitFor();
  await weir.stop();
  await status.getByText("Connecting").waitFor();
  await page.waitForEvent("requestfailed", (request) => request.url().includes("cursor="));
  weir = await startAgain();
  await post("/topics/orders/records", "later", "text/plain");
  await rows.getByText("later").waitFor();
  await status.getByText("Live").waitFor();
  expect(await rows.count()).toBe(2);
  expect(problems.splice(0).filter((problem) => !problem.includes("net::ERR_"))).toEqual([]);
});

check("the Overview and live records notice a broker that has fallen silent, and its return", async ({ page }) => {
  await using other = await Tab.open(browser, origin);
  const status = other.page.getByRole("status");
  await other.page.goto("/topics/orders/messages?view=live");
  await status.getByText("Live").waitFor();
  await page.goto("/");
  await page.getByText("Live", { exact: true }).waitFor();
  process.kill(weir.pid, "SIGSTOP");
  try {
    await page.getByText("Reconnecting").waitFor();
    await page.getByRole("heading", { name: "The broker does not respond" }).waitFor();
    await status.getByText("Connecting").waitFor();
  } finally {
    process.kill(weir.pid, "SIGCONT");
  }
  await status.getByText("Live").waitFor();
  await page.getByText("Live", { exact: true }).waitFor();
});
