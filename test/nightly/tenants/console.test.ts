// Watches: src/console/pages/access src/console/pages/overview src/console/pages/frame src/console/pages/kit/session.ts src/console/api/tenants
/** Tenants in Chromium: the operator's list, and the consoles of an administrator and of a member without permissions. */
import { afterAll, beforeAll, expect } from "bun:test";
import type { Browser } from "playwright-core";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../support/browser.ts";
import { basicLogin, passwordOf, ROOT, SecuredBroker } from "../../support/secured-broker.ts";
import { testIf } from "../../support/tools.ts";

const check = (name: string, body: () => Promise<void>) => testIf(canBrowse, browserMissing)(name, body, 180_000);
let broker: SecuredBroker;
let browser: Browser;

beforeAll(async () => {
  if (canBrowse) [broker, browser] = await Promise.all([SecuredBroker.start(), launchBrowser()]);
}, 300_000);
afterAll(() => Promise.all([browser?.close(), broker?.[Symbol.asyncDispose]()]));

check("an operator creates a tenant, and its administrator creates a topic, a user and a role", async () => {
  // No status is expected, so a request that is refused fails the test.
  await using tab = await Tab.open(browser, broker.url);
  const { page } = tab;
  const dialog = page.getByRole("dialog");
  const click = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const fill = (label: string, text: string) => dialog.getByLabel(label, { exact: true }).fill(text);
  const row = (text: string) => page.getByRole("row").filter({ hasText: text });
  const links = (name: string) => page.getByRole("navigation", { name }).getByRole("link");
  const visit = async (user: string, path: string) => {
    await page.context().setExtraHTTPHeaders({ authorization: basicLogin(user) });
    await page.goto(path);
  };
  const inspect = async (name: string) => {
    expect(await tab.findAxeViolations()).toEqual([]);
    for (const width of [390, 1440]) {
      await page.setViewportSize({ width, height: 900 });
      await page.evaluate("new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)))");
      await tab.screenshot(`tenants-${name}-${width}`);
      expect(await tab.overflows()).toBe(false);
    }
  };

  await broker.must("POST", "/tenants", { name: "secret", admins: ["Group:secret-admins"] });
  await broker.must("POST", "/topics", { name: "secret.plans" });
  await visit(ROOT, "/access/tenants");
  await click("Create tenant");
  await fill("Name", "shop");
  await fill("Administrators", "shop.alice\nGroup:shop-admins");
  await fill("Produce (bytes a second)", "20 MB");
  await inspect("create");
  // One broker has no WAL replica, so the warning of a first tenant is added to its response.
  const warnings = [{ code: "wal-compression-ends", message: "That costs more.", remedy: "Set zone.compression=on." }];
  await page.route("**/api/v1/tenants", async (route) => {
    if (route.request().method() !== "POST") return route.fallback();
    const response = await route.fetch();
    await route.fulfill({ response, json: { ...(await response.json()), warnings } });
  });
  await click("Create");
  await page.getByText("That costs more. Set zone.compression=on.").waitFor();
  await page.unroute("**/api/v1/tenants");
  await click("Change shop");
  await fill("Partitions", "500");
  await click("Save");
  await row("limit 500").getByText("limit 20 MB/s").waitFor();
  await inspect("list");
  await broker.must("POST", "/access/users", { name: "shop.alice", password: passwordOf("shop.alice") });

  await visit("shop.alice", "/");
  await page.getByText("The tenant shop has no topics yet").waitFor();
  await page.getByRole("link", { name: "Create a topic" }).click();
  await fill("Name", "orders");
  await dialog.getByText("Stored as shop.orders").waitFor();
  await click("Create");
  await page.getByRole("heading", { name: "shop.orders" }).waitFor();
  await broker.register(":.shop:orders-value", "string");
  await links("Views").getByText("Messages").click();
  await page.getByRole("button", { name: "Produce a record" }).first().click();
  await dialog.getByText("by version 1 of shop.orders-value").waitFor();
  await fill("Value", '"an order"');
  await click("Produce");
  await page.getByRole("main").getByText("an order").first().waitFor();
  await page.getByRole("link", { name: "Its schemas" }).click();
  await page.getByRole("link", { name: "orders-value" }).click();
  await page.getByRole("link", { name: "Its topic" }).waitFor();
  await links("Main").getByText("Groups").click();
  await page.getByText("No groups to show").waitFor();
  await links("Main").getByText("Overview").click();
  await page.getByText("1 of 500").waitFor();
  await page.getByRole("heading", { name: "Throughput" }).waitFor();
  expect(await links("Main").allInnerTexts()).toEqual(["Overview", "Topics", "Schemas", "Groups", "Clients", "Access"]);
  expect(await page.locator("body").textContent()).not.toContain("secret");
  await inspect("overview");

  await links("Main").getByText("Access").click();
  await click("Create user");
  await fill("Name", "bob");
  for (const label of ["Password", "Repeat the password"]) await fill(label, passwordOf("shop.bob"));
  await click("Create");
  await row("shop.bob").waitFor();
  expect(await links("Views").allInnerTexts()).toEqual(["Users", "Roles", "ACLs"]);
  await links("Views").getByText("Roles").click();
  await click("Grant role");
  await fill("User", "Group:shop.readers");
  await fill("Topics", "orders");
  await dialog.getByText("Adds 2 ACLs").waitFor();
  await inspect("grant");
  await click("Grant");
  await row("Group:shop.readers").getByText("shop.orders").waitFor();

  await visit("shop.bob", "/");
  await page.getByText("The tenant shop has no topic that your user may describe").waitFor();
  await page.getByText("Group:shop-admins").waitFor();
  expect(await links("Main").allInnerTexts()).toEqual(["Overview", "Topics", "Schemas", "Groups", "Clients"]);
  await inspect("no-rights");

  await page.route("**/api/v1/session", async (route) => {
    const json = { ...(await broker.must<object>("GET", "/session", undefined, basicLogin("shop.bob"))), groups: ["Group:interns"] };
    await route.fulfill({ json });
  });
  await page.reload();
  await page.getByText("Group:interns").waitFor();
});
