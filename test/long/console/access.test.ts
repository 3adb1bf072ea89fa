/** The page "Access" in Chromium. */
import { afterAll, beforeAll, expect } from "bun:test";
import { join } from "node:path";
import type { Browser } from "playwright-core";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../support/browser.ts";
import { basicLogin, ROOT, SecuredBroker } from "../../support/secured-broker.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { WeirProcess } from "../../support/weir-process.ts";

const ODD_NAME = "<img src=x>,CN=a/b שלום";
const check = (name: string, body: () => Promise<void>) => testIf(canBrowse, browserMissing)(name, body, 300_000);
let broker: SecuredBroker;
let browser: Browser;

beforeAll(async () => {
  if (!canBrowse) return;
  [broker, browser] = await Promise.all([SecuredBroker.start(["dora"]), launchBrowser()]);
  await broker.must("POST", "/access/roles/grant", { role: "admin", principal: "User:dora" });
}, 300_000);
afterAll(() => Promise.all([browser?.close(), broker?.[Symbol.asyncDispose]()]));

async function inspect(tab: Tab, name: string): Promise<void> {
  expect(await tab.findCutOff()).toEqual([]);
  await tab.screenshot(`access-${name}`);
  expect(await tab.findAxeViolations()).toEqual([]);
  expect(await tab.overflows()).toBe(false);
}

check("an admin creates a user, grants a role, sets a quota, adds an ACL, and is warned before locking herself out", async () => {
  await using tab = await Tab.open(browser, broker.url, { expectedStatuses: [403] });
  const { page } = tab;
  await page.context().setExtraHTTPHeaders({ authorization: basicLogin("dora") });
  const dialog = page.getByRole("dialog");
  const button = (name: string) => page.getByRole("button", { name, exact: true });
  const fill = (label: string, text: string) => dialog.getByLabel(label, { exact: true }).fill(text);
  const open = (name: string) => page.getByRole("navigation", { name: "Views" }).getByRole("link", { name }).click();
  const row = (text: string) => page.getByRole("row").filter({ hasText: text });

  await page.goto("/access");
  await button("Create user").click();
  await fill("Name", "shop,bank");
  await page.getByText("is taken as one name").waitFor();
  await fill("Name", ODD_NAME);
  await fill("Password", "a long password");
  await fill("Repeat the password", "a long password");
  await page.keyboard.press("Enter");
  await row(ODD_NAME).waitFor();
  expect(await page.locator("main img").count()).toBe(0);
  await inspect(tab, "users");

  await open("Roles");
  await button("Grant role").click();
  await fill("User", ODD_NAME);
  await dialog.getByLabel("Role", { exact: true }).selectOption("consumer");
  await fill("Topics", "orders-*");
  await fill("Groups", "billing");
  await dialog.getByText("Adds 3 ACLs").waitFor();
  await inspect(tab, "grant");
  await button("Grant").click();
  await row(ODD_NAME).waitFor();
  const { roles } = JSON.parse(await broker.run(["acl", "roles", "--user", ODD_NAME, "--output", "json"]));
  expect(roles).toMatchObject([{ role: "consumer", topics: ["orders-*"], groups: ["billing"] }]);

  await open("Quotas");
  await button("Set quota").click();
  await fill("User", ODD_NAME);
  await fill("Produce (bytes a second)", "5 MB/s");
  await inspect(tab, "quota");
  await button("Save").click();
  await row(ODD_NAME).waitFor();
  const quota = { entity: { user: ODD_NAME }, values: { producer_byte_rate: 5e6 } };
  expect(await broker.must<unknown>("GET", "/access/quotas")).toEqual({ items: [quota], total: 1 });

  await page.setViewportSize({ width: 390, height: 844 });
  await page.emulateMedia({ colorScheme: "dark" });
  await open("ACLs");
  await button("Add ACL").click();
  await fill("User", "User:eve ");
  await fill("Name", "orders-*");
  await dialog.getByText("Topics that begin with orders-").waitFor();
  await fill("Name", "orders-*-eu");
  await dialog.getByText("A star is a wildcard only at the end.").waitFor();
  await fill("Name", "salaries");
  await dialog.getByLabel("Permission").selectOption("DENY");
  await dialog.getByText("Deny READ").waitFor();
  await button("Add").click();
  await row("salaries").waitFor();
  await inspect(tab, "acls");
  await button("Remove DENY READ on TOPIC salaries for User:eve").click();
  await button("Remove").click();
  await row("salaries").waitFor({ state: "detached" });

  await open("Roles");
  await button("Revoke admin from User:dora").click();
  await dialog.getByText("You will lock yourself out").waitFor();
  expect(await button("Revoke").isDisabled()).toBe(true);
  await inspect(tab, "lock-out");
  await dialog.getByLabel("Give up my access").check();
  await button("Revoke").click();
  await page.getByText("Not allowed").waitFor();
  await button("Grant role").waitFor({ state: "detached" });
  expect(await page.locator("main").textContent()).not.toContain("CN=a/b");

  const listMenu = async () => {
    await page.goto("/topics");
    await page.getByText("dora", { exact: true }).first().waitFor({ state: "attached" });
    return page.getByRole("navigation", { name: "Main" }).getByRole("link").allTextContents();
  };
  expect(await listMenu()).toEqual(["Overview", "Topics", "Schemas", "Groups", "Clients"]);
  await broker.run(["acl", "add", "--allow-principal", "dora ", "--operation", "Describe", "--cluster"]);
  expect((await listMenu()).slice(5)).toEqual(["Brokers", "Links", "Access"]);
  await page.goto("/access");
  const tabs = page.getByRole("navigation", { name: "Views" }).getByRole("link");
  await tabs.first().waitFor();
  expect(await tabs.allTextContents()).toEqual(["Users", "Roles", "ACLs", "Tenants"]);
});

check("without an authorizer the page says what is in force, and how to turn ACLs on", async () => {
  using folder = new TemporaryFolder("access");
  await using weir = await WeirProcess.start({ folder: folder.path, settings: { wal: `file:${join(folder.path, "wal")}?size=64MiB` } });
  await using tab = await Tab.open(browser, `http://${weir.host}:${weir.httpPort}`);
  await tab.page.goto("/access/acls");
  await tab.page.getByText("Everybody may do everything").waitFor();
  expect(await tab.page.locator("main").textContent()).toContain("authorizer.class.name=");
  await inspect(tab, "off");
});

check("no page offers a viewer who may read records a change, and an admin is offered them", async () => {
  await using own = await SecuredBroker.start(["vera"], { "offsets.topic.num.partitions": "1" });
  await own.must("POST", "/access/roles/grant", { role: "viewer", principal: "User:vera" });
  await own.run(["acl", "add", "--allow-principal", "User:vera", "--operation", "Read", "--topic", "*"]);
  for (const name of ["orders", "gone"])
    await own.must("POST", "/topics", { name, partitions: 1, settings: { "cleanup.policy": "compact" } });
  await own.must("POST", "/topics/orders/records?key=k", "v");
  await own.must("DELETE", "/topics/gone");
  await own.must("PUT", "/groups/billing/offsets", { offsets: [{ topic: "orders", partition: 0, offset: "0" }] });
  await own.register("orders-value", "string");
  const changes =
    /^(Create|Delete|Empty|Fork|Add|Change|Reset|Register|New version|Defaults|Produce a|Import|Edit|Undelete|Purge|Turn on|Grant|Revoke|Remove|Set|Copy offsets)\b/;
  // Each page, and a text that it shows when it is loaded.
  const pages = {
    "/topics": "orders",
    "/topics/~deleted": "gone",
    "/topics/orders": "Broker 1",
    "/topics/orders/messages": "1 record",
    "/topics/orders/messages?view=record&partition=0&offset=0": "Record as JSON",
    "/topics/orders/settings": "cleanup.policy",
    "/groups": "billing",
    "/groups/billing": "orders",
    "/schemas": "orders-value",
    "/schemas/orders-value": "Compatibility",
    "/access": "vera",
  };
  for (const user of ["vera", ROOT]) {
    await using tab = await Tab.open(browser, own.url);
    const { page } = tab;
    await page.context().setExtraHTTPHeaders({ authorization: basicLogin(user) });
    for (const [path, text] of Object.entries(pages)) {
      await page.goto(path);
      await page.locator("main").getByText(text).first().waitFor();
      // The session is loaded too.
      await page.getByText(user, { exact: true }).first().waitFor({ state: "attached" });
      if (path.endsWith("/messages")) {
        await page.getByRole("button", { name: "More", exact: true }).click();
        await page.getByRole("button", { name: user === ROOT ? "Import" : "Export" }).waitFor();
      }
      const offered = page.locator("main").getByRole("button", { name: changes });
      if (user === ROOT) await offered.first().waitFor();
      else expect(await offered.allTextContents(), path).toEqual([]);
    }
  }
});
