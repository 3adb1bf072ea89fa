/** The Overview page, and the frame around all pages, in Chromium. The tests share one broker and run in order. */
import { afterAll, beforeAll, expect } from "bun:test";
import type { Browser, Page } from "playwright-core";
import { browserMissing, canBrowse, launchBrowser, Tab, type TabOptions } from "../../support/browser.ts";
import { FakeConnect } from "../../support/fake-connect.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { WeirProcess, weirExecutable } from "../../support/weir-process.ts";

const check = (name: string, body: () => Promise<void>) => testIf(canBrowse, browserMissing)(name, body, 300_000);
const cleanup = new AsyncDisposableStack();
let weir: WeirProcess;
let browser: Browser;

beforeAll(async () => {
  if (!canBrowse) return;
  const folder = cleanup.use(new TemporaryFolder("overview")).path;
  weir = cleanup.use(await WeirProcess.start({ folder, settings: { wal: `file:${folder}/wal?size=64MiB` } }));
  browser = cleanup.use(await launchBrowser());
}, 300_000);
afterAll(() => cleanup.disposeAsync(), 30_000);

const open = (options?: TabOptions) => Tab.open(browser, `http://127.0.0.1:${weir.httpPort}`, options);
const readBackground = (page: Page) => page.evaluate<string>("getComputedStyle(document.body).backgroundColor");

async function tabTo(page: Page, text: string): Promise<void> {
  for (let presses = 0; presses < 30; presses++) {
    await page.keyboard.press("Tab");
    if ((await page.evaluate("document.activeElement.textContent.trim()")) === text) return;
  }
  throw new Error(`Tab does not reach "${text}"`);
}

check("a new cluster welcomes its user, and shows the first records without a reload", async () => {
  await using tab = await open();
  const { page } = tab;
  await page.goto("/");
  await page.getByText("Welcome to Weir").waitFor();
  await page.getByRole("heading", { name: "The cluster is healthy" }).waitFor();
  expect(await tab.findAxeViolations()).toEqual([]);
  expect(await tab.findCutOff()).toEqual([]);
  await tab.screenshot("overview-new");
  await mustRunTool([weirExecutable, "produce", "greetings", "--bootstrap-server", weir.bootstrap], { stdin: "hello\n".repeat(1000) });
  await page.getByRole("table", { name: "Busiest topics" }).getByRole("link", { name: "greetings" }).waitFor();
  await page.getByRole("figure", { name: "Throughput over time" }).waitFor();
  expect(await tab.findAxeViolations()).toEqual([]);
});

check("the page fits a phone, follows a dark system, and remembers another choice", async () => {
  await using tab = await open({ width: 390, scheme: "dark" });
  const { page } = tab;
  await page.goto("/");
  await page.getByRole("figure", { name: "Throughput over time" }).waitFor();
  expect(await tab.findAxeViolations()).toEqual([]);
  expect(await tab.overflows()).toBe(false);
  const dark = await readBackground(page);
  await page.getByRole("button", { name: "Theme: system" }).click();
  await page.reload();
  await page.getByRole("button", { name: "Theme: light" }).waitFor();
  expect(await readBackground(page)).not.toBe(dark);
});

check("the keyboard reaches the content, the navigation and a dialog, and the focus returns", async () => {
  await using tab = await open();
  const { page } = tab;
  await page.goto("/");
  await page.getByRole("heading", { name: "Overview" }).waitFor();
  await tabTo(page, "Skip to content");
  await page.keyboard.press("Enter");
  await page.locator("main:focus").waitFor();
  await tabTo(page, "Topics");
  await page.keyboard.press("Enter");
  await page.locator("main:focus").getByRole("heading", { name: "Topics" }).waitFor();
  expect(await page.title()).toBe("Topics · Weir");
  await page.getByRole("link", { name: "greetings" }).waitFor();
  await tabTo(page, "Create topic");
  await page.keyboard.press("Enter");
  await page.locator("dialog input:focus").waitFor();
  await page.keyboard.press("Escape");
  await page.locator("button:focus", { hasText: "Create topic" }).waitFor();
  expect(await page.getByRole("dialog").count()).toBe(0);
});

check("a wrong address gets a page with the navigation", async () => {
  await using tab = await open({ expectedStatuses: [404] });
  expect((await tab.page.goto("/nowhere"))?.status()).toBe(404);
  await tab.page.getByRole("link", { name: "Go to the overview" }).click();
  await tab.page.getByRole("heading", { name: "The cluster is healthy" }).waitFor();
});

check("a hidden tab closes its event stream, and opens it again when it is shown", async () => {
  await using tab = await open();
  const { page } = tab;
  const isStream = (request: { url(): string }) => request.url().includes("/api/v1/events");
  const setHidden = (value: boolean) =>
    page.evaluate(`Object.defineProperty(document, "hidden", { value: ${value}, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"))`);
  await page.goto("/");
  await page.getByText("Live", { exact: true }).waitFor();
  await Promise.all([page.waitForEvent("requestfailed", isStream), setHidden(true)]);
  await Promise.all([page.waitForRequest(isStream), setHidden(false)]);
  await page.getByText("Live", { exact: true }).waitFor();
});

check("the page stops saying that the cluster is healthy when its broker is gone", async () => {
  await using tab = await open();
  await tab.page.goto("/");
  await tab.page.getByText("Live", { exact: true }).waitFor();
  await weir.kill();
  await tab.page.getByRole("heading", { name: "The broker does not respond" }).waitFor();
  // Chromium logs each failed connection.
  expect(tab.problems.splice(0).filter((problem) => !problem.includes("net::ERR_"))).toEqual([]);
});

check("a failed connector needs attention", async () => {
  await using connect = new FakeConnect();
  connect.add("working");
  connect.add("archive", {}, "a.BadException: failed");
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(new TemporaryFolder("overview-connect")).path;
  const settings = { wal: `file:${folder}/wal?size=64MiB`, "console.connect.urls": connect.url };
  const own = stack.use(await WeirProcess.start({ folder, settings }));
  await using tab = await Tab.open(browser, `http://127.0.0.1:${own.httpPort}`);
  const { page } = tab;
  await page.goto("/");
  await page.getByRole("heading", { name: "The brokers are healthy, but a connector needs attention" }).waitFor();
  const text = await page.getByRole("list", { name: "What needs attention" }).textContent();
  expect(text).toContain("Connector archive has 1 failed task.");
  expect(text).not.toContain("working");
  await page.getByRole("link", { name: "Show failures" }).click();
  await page.getByRole("row", { name: /1 task failed/ }).waitFor();
});
