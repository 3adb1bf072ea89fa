/** The console's door in Chromium: logging in, being refused, and a foreign page. */
import { afterAll, beforeAll, expect } from "bun:test";
import type { Browser } from "playwright-core";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../support/browser.ts";
import { passwordOf, SecuredBroker } from "../../support/secured-broker.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { WeirProcess } from "../../support/weir-process.ts";

const check = (name: string, body: () => Promise<void>) => testIf(canBrowse, browserMissing)(name, body, 300_000);
const folder = new TemporaryFolder("door");
let browser: Browser;

beforeAll(async () => {
  if (canBrowse) browser = await launchBrowser();
}, 300_000);

afterAll(async () => {
  await browser?.close();
  folder[Symbol.dispose]();
}, 300_000);

const start = (access: string, more: Record<string, string> = {}) =>
  WeirProcess.start({ folder: folder.path, settings: { wal: "memory:", "object.store": "memory:", "console.access": access, ...more } });
const originOf = ({ httpPort }: WeirProcess): string => `http://127.0.0.1:${httpPort}`;

check("a user logs in by keyboard after a wrong password, comes to the page asked for, and logs out", async () => {
  await using broker = await SecuredBroker.start(["vera"]);
  await using tab = await Tab.open(browser, broker.url, { expectedStatuses: [401, 403] });
  const { page } = tab;
  const logIn = async (password: string): Promise<void> => {
    await page.getByLabel("User", { exact: true }).fill("vera");
    await page.keyboard.press("Tab");
    await page.keyboard.insertText(password);
    await page.keyboard.press("Enter");
  };
  await page.goto("/topics?search=a", { waitUntil: "commit" });
  await page.getByText("console.access=auto, and the broker has an authorizer").waitFor();
  await logIn("guess");
  await page.getByRole("alert").getByText("Wrong user name or password").waitFor();
  expect(await tab.findAxeViolations()).toEqual([]);
  await tab.screenshot("login");
  await logIn(passwordOf("vera"));
  await page.locator(".login-user").getByText("vera").waitFor();
  expect([page.url(), await page.evaluate("document.cookie")]).toEqual([`${broker.url}/topics?search=a`, ""]);
  await tab.screenshot("logged-in");
  await page.setViewportSize({ width: 390, height: 700 });
  expect(await tab.overflows()).toBe(false);
  await tab.screenshot("logged-in-390");
  await page.getByRole("button", { name: "Log out" }).click();
  await page.getByLabel("Password").waitFor();
  expect(await page.evaluate("fetch('/api/v1/topics').then(({ status }) => status)")).toBe(401);

  await page.goto(`/login?next=//localhost:${broker.weir.httpPort}/healthz`);
  await logIn(passwordOf("vera"));
  await page.waitForURL(`${broker.url}/`);
});

check("the pages that refuse a user name the setting", async () => {
  await using closed = await start("login");
  await using tab = await Tab.open(browser, originOf(closed), { width: 390, scheme: "dark", expectedStatuses: [401] });
  await tab.page.goto("/login");
  await tab.page.getByText("This cluster has no users yet").waitFor();
  expect(await tab.page.locator("main").textContent()).toMatch(/--add-scram.*console\.access=login/s);
  expect([await tab.findAxeViolations(), await tab.overflows()]).toEqual([[], false]);
  await tab.screenshot("no-users");

  await using strict = await start("login", { "http.passwords.enable": "false" });
  await using third = await Tab.open(browser, originOf(strict), { width: 390, expectedStatuses: [401] });
  await third.page.goto("/login");
  await third.page.getByText("http.passwords.enable=false").waitFor();
  await third.screenshot("no-passwords");

  await using off = await start("off");
  await using other = await Tab.open(browser, originOf(off), { width: 390, expectedStatuses: [403] });
  expect((await other.page.goto("/"))?.status()).toBe(403);
  expect(await other.page.locator("main").textContent()).toContain("console.access=off");
  expect(await other.findAxeViolations()).toEqual([]);
  await other.screenshot("console-off");
});

check("a foreign page can neither read nor change an open console", async () => {
  await using weir = await start("auto");
  const api = `${originOf(weir)}/api/v1`;
  const headers = { "content-type": "application/json" };
  expect((await fetch(`${api}/topics`, { method: "POST", headers, body: '{"name":"orders"}' })).ok).toBe(true);
  const records = `${api}/topics/orders/records`;
  const html = `<form method="post" enctype="text/plain" action="${records}"><input name="a" value="b"><button>Send</button></form>
    <iframe src="${originOf(weir)}/topics"></iframe><a href="${originOf(weir)}/topics">Console</a>`;
  await using site = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: () => new Response(html, { headers: { "content-type": "text/html" } }),
  });
  await using context = await browser.newContext();
  const page = await context.newPage();
  const attempt = (url: string, init: object) =>
    page.evaluate(`fetch(${JSON.stringify(url)}, ${JSON.stringify(init)}).then((answer) => answer.text(), () => "blocked")`);

  await page.goto(site.url.href);
  expect(page.frames().map((frame) => frame.url())).toEqual([site.url.href, "chrome-error://chromewebdata/"]);
  expect(await attempt(`${api}/topics`, {})).toBe("blocked");
  expect(await attempt(`${api}/topics/orders`, { method: "DELETE" })).toBe("blocked");
  expect(await attempt(records, { method: "POST", mode: "no-cors", body: "foreign" })).toBe("blocked");
  await page.getByRole("button").click();
  await page.getByText("Another site sent this request").waitFor();
  await page.goto(site.url.href);
  await page.getByRole("link").click();
  await page.getByRole("link", { name: "orders" }).first().waitFor();

  // Chromium resolves this name to loopback, as it would a name that was rebound.
  await page.goto(`http://rebound.localhost:${weir.httpPort}/healthz`);
  expect(await attempt("/api/v1/topics", {})).toContain("unknown-host");
  expect(await attempt("/api/v1/topics/orders/records", { method: "POST", body: "foreign" })).toContain("unknown-host");

  const own = await fetch(records, { method: "POST", headers: { "content-type": "text/plain" }, body: "own" });
  expect(await own.text()).toContain('"offset":"0"');
});
