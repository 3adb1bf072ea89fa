/**
 * Takes the pictures of docs/console.md from a small cluster with traffic. It needs dist/weir and chromium.
 *
 *   bun scripts/console-pictures.ts [--seconds N] [--all] [PAGE...]
 *
 *   --seconds N   how long the traffic runs first, which is what the charts show (default: 240)
 *   --all         also every page at 1440 and 390 pixels, light and dark, in build/screenshots/
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import type { Page } from "playwright-core";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../test/support/browser.ts";
import { DemoCluster } from "./lib/demo-cluster.ts";
import { repositoryRoot, runMain, ScriptFailure } from "./lib/process.ts";

const PAGES: Readonly<Record<string, string>> = {
  login: "/login",
  overview: "/",
  topics: "/topics",
  topic: "/topics/orders",
  settings: "/topics/orders/settings",
  messages: "/topics/orders/messages",
  decoded: "/topics/customers/messages?view=record&partition=0&offset=0",
  schemas: "/schemas",
  subject: "/schemas/customers-value?compare=1",
  groups: "/groups",
  group: "/groups/billing",
  queue: "/groups/mailer",
  brokers: "/brokers",
  access: "/access",
  roles: "/access/roles",
  acls: "/access/acls",
  quotas: "/access/quotas",
};

/** The pages of docs/console.md, with the height of their picture. */
const IN_DOCS: Readonly<Record<string, number>> = {
  login: 560,
  overview: 940,
  topics: 560,
  messages: 700,
  subject: 620,
  group: 860,
  brokers: 860,
  access: 560,
};
const FOLDER = join(repositoryRoot, "docs", "images");

async function logIn(page: Page, { user, password }: DemoCluster): Promise<void> {
  await page.goto("/login");
  await page.getByLabel("User").fill(user);
  await page.getByLabel("Password").fill(password);
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { name: "Overview" }).waitFor();
}

async function show(page: Page, path: string): Promise<void> {
  await page.goto(path);
  await page.locator("h1").waitFor();
  // A page may load its parts one after the other.
  do await page.waitForTimeout(500);
  while ((await page.locator(".loading").count()) > 0);
}

async function takeVariants(tab: Tab, name: string): Promise<void> {
  for (const width of [1440, 390]) {
    await tab.page.setViewportSize({ width, height: 900 });
    for (const colorScheme of ["dark", "light"] as const) {
      await tab.page.emulateMedia({ colorScheme });
      await tab.page.waitForTimeout(150);
      await tab.screenshot(`${name}-${width}-${colorScheme}`);
    }
    if (await tab.overflows()) tab.problems.push(`${name} is wider than ${width} pixels`);
  }
}

function readOptions() {
  const options = { seconds: { type: "string", default: "240" }, all: { type: "boolean", default: false } } as const;
  const { values, positionals } = parseArgs({ options, allowPositionals: true });
  const unknown = positionals.find((name) => !Object.hasOwn(PAGES, name));
  if (unknown !== undefined) throw new ScriptFailure(`there is no page "${unknown}"; there is ${Object.keys(PAGES).join(", ")}`);
  if (!/^\d+$/.test(values.seconds)) throw new ScriptFailure(`--seconds takes a whole number, not "${values.seconds}"`);
  const wanted = positionals.length > 0 ? positionals : Object.keys(IN_DOCS);
  const names = Object.keys(PAGES).filter((name) => wanted.includes(name) || (values.all && positionals.length === 0));
  return { seconds: Number(values.seconds), all: values.all, names };
}

await runMain(async () => {
  const { seconds, all, names } = readOptions();
  if (!canBrowse) throw new ScriptFailure(browserMissing);
  await using cluster = new DemoCluster();
  await cluster.start();
  console.error(`the cluster runs at ${cluster.origin}; the pictures are taken in ${seconds} s`);
  await Bun.sleep(1000 * seconds);
  await using browser = await launchBrowser();
  await using tab = await Tab.open(browser, cluster.origin);
  const { page } = tab;
  mkdirSync(FOLDER, { recursive: true });
  for (const name of names) {
    await page.setViewportSize({ width: 1280, height: IN_DOCS[name] ?? 860 });
    if (name !== "login" && (await page.context().cookies()).length === 0) await logIn(page, cluster);
    await show(page, PAGES[name]!);
    if (name in IN_DOCS) await page.screenshot({ path: join(FOLDER, `${name}.png`), caret: "initial" });
    if (all) await takeVariants(tab, name);
  }
  return 0;
});
