/** The task "log in through a real OpenID provider". nginx sends each request to the next of three brokers. Only broker 3 takes passwords. */
import { afterAll, beforeAll, expect } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Browser } from "playwright-core";
import { STANDARD_AUTHORIZER } from "../../../../src/config/security/authorizer-settings.ts";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../../support/browser.ts";
import { askUntil, LocalBrokers } from "../../../support/local-brokers.ts";
import { hasNginx, nginxMissing, startNginx } from "../../../support/nginx.ts";
import { CLIENT, startOpenIdProvider } from "../../../support/openid-provider.ts";
import { getFreePortRun } from "../../../support/ports.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { runTool, testIf } from "../../../support/tools.ts";
import { createTopic } from "../../../support/topics.ts";
import { weirExecutable } from "../../../support/weir-process.ts";

const canRun = canBrowse && hasNginx;
const check = (name: string, body: () => Promise<void>) => testIf(canRun, hasNginx ? browserMissing : nginxMissing)(name, body, 300_000);
const BROKERS = [1, 2, 3];
const PASSWORD = "the password of admin";

const port = getFreePortRun(1);
const origin = `http://127.0.0.1:${port}`;
const started = new AsyncDisposableStack();
const folder = started.use(new TemporaryFolder("openid-login")).path;
let browser: Browser;
let cluster: LocalBrokers;
let provider: Awaited<ReturnType<typeof startOpenIdProvider>>;
let settings: Record<string, string>;

beforeAll(async () => {
  if (!canRun) return;
  provider = started.use(await startOpenIdProvider(`${origin}/weir/login`));
  const files = { secret: `${CLIENT.secret}\n`, "ca.pem": provider.authority, password: PASSWORD };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text, { mode: 0o600 });
  settings = {
    "authorizer.class.name": STANDARD_AUTHORIZER,
    "super.users": "User:ANONYMOUS;User:root@example.com",
    "console.url": `${origin}/weir/`,
    "console.oidc.issuer": provider.issuer,
    "console.oidc.client.id": CLIENT.id,
    "config.providers": "dir",
    "console.oidc.client.secret": `\${dir:${folder}:secret}`,
    "console.oidc.user.claim": "email",
    "console.oidc.truststore.location": join(folder, "ca.pem"),
  };
  cluster = started.use(await LocalBrokers.start([]));
  for (const id of BROKERS) {
    const own = { "audit.log": join(folder, `audit-${id}`), "http.passwords.enable": String(id === 3) };
    const args = id === 1 ? ["--add-scram", `SCRAM-SHA-512=[name=admin,password-file=${join(folder, "password")}]`] : [];
    await cluster.add(id, { ...settings, ...own }, undefined, {}, args);
  }
  for (const topic of ["orders", "orders-eu", "salaries"]) await createTopic(cluster.get(1).bootstrap, topic, 1);
  await cluster.run(1, "acl grant consumer --user vera@example.com --topic-prefix orders --group shop".split(" "));
  const servers = BROKERS.map((id) => `server 127.0.0.1:${cluster.get(id).httpPort};`).join(" ");
  started.use(
    await startNginx(port, `upstream weir { ${servers} } server { listen 127.0.0.1:${port}; location /weir/ { proxy_pass http://weir; } }`),
  );
  browser = started.use(await launchBrowser());
}, 300_000);

afterAll(() => started.disposeAsync(), 60_000);

const openTab = (...expectedStatuses: number[]) => Tab.open(browser, origin, { expectedStatuses, otherOrigins: [provider.issuer] });
const readAudit = async () => BROKERS.map((id) => readFileSync(join(folder, `audit-${id}`), "utf8")).join("");

async function logIn({ page }: Tab, account: string): Promise<void> {
  await page.getByRole("button", { name: "Log in with single sign-on" }).click();
  await page.getByLabel("Account").fill(account);
  await page.getByRole("button", { name: "Continue" }).click();
}

check("a user logs in at the provider, sees the topics that the ACLs allow, and logs out at all brokers and the provider", async () => {
  await using tab = await openTab(401);
  const { page } = tab;
  await page.goto("/weir/topics?sort=name", { waitUntil: "commit" });
  await logIn(tab, "vera");
  await page.getByRole("link", { name: "orders-eu" }).waitFor();
  expect(page.url()).toBe(`${origin}/weir/topics?sort=name`);
  expect(await page.getByRole("table", { name: "Topics" }).getByRole("link").allTextContents()).toEqual(["orders", "orders-eu"]);
  await page.getByText("vera@example.com").waitFor();
  await tab.screenshot("sso-logged-in");

  const [cookie] = await page.context().cookies(page.url());
  const headers = { cookie: `${cookie?.name}=${cookie?.value}` };
  const askAll = (path: string) => Promise.all(BROKERS.map(async (id) => (await fetch(cluster.originOf(id) + path, { headers })).status));
  expect(await askAll("/api/v1/topics/orders")).toEqual([200, 200, 200]);
  expect(await askAll("/registry/subjects")).toEqual([200, 200, 200]);
  expect(await askAll("/api/v1/topics/salaries")).toEqual([403, 403, 403]);
  await page.getByRole("button", { name: "Log out" }).click();
  await page.getByRole("button", { name: "End the session" }).waitFor();
  expect(new URL(page.url()).searchParams.get("id_token_hint")?.length).toBeGreaterThan(4096);
  await page.getByRole("button", { name: "End the session" }).click();
  await page.getByText("The session has ended").waitFor();
  await page.goto("/weir/login");
  await page.getByRole("button", { name: "Log in with single sign-on" }).click();
  await page.getByLabel("Account").waitFor();
  expect(JSON.stringify((await page.context().storageState()).origins)).not.toContain("logout");
  await askUntil(
    () => askAll("/api/v1/topics/orders"),
    (statuses) => statuses.every((status) => status === 401),
  );
  const audit = await askUntil(readAudit, (text) => text.includes("console.logout"));
  expect(audit).toMatch(/console\.login.*User:vera@example\.com.*sso/);

  const described = await cluster.run(1, ["config", "describe", "broker", "1", "--all"]);
  expect(described).toContain("console.oidc.client.secret");
  expect([described, audit, ...BROKERS.map((id) => cluster.get(id).log())].join()).not.toContain(CLIENT.secret);
});

check(
  "a browser that has lost its logout ticket is warned that the provider's session goes on, also if another request sees the logout first",
  async () => {
    await using tab = await openTab(401);
    await tab.page.goto("/weir/login");
    await logIn(tab, "vera");
    await tab.page.getByText("vera@example.com").waitFor();
    await tab.page.evaluate("localStorage.clear()");
    await tab.page.route("**/session/sso", async (route) => {
      const response = await route.fetch();
      const refused = tab.page.waitForResponse((other) => other.status() === 401);
      await tab.page.getByRole("link", { name: "Topics", exact: true }).first().click();
      await (await refused).finished();
      await route.fulfill({ response });
    });
    await tab.page.getByRole("button", { name: "Log out" }).click();
    await tab.page.getByText("may still be logged in at your login provider").waitFor();
  },
);

check("an account with the name of a super user is refused, and is told why", async () => {
  await using tab = await openTab(403);
  await tab.page.goto("/weir/login");
  await logIn(tab, "root");
  await tab.page.getByRole("alert").getByText('The account "root@example.com" may not log in').waitFor();
  expect([tab.page.url(), await tab.findAxeViolations()]).toEqual([`${origin}/weir/login`, []]);
  await tab.page.setViewportSize({ width: 390, height: 760 });
  await tab.screenshot("sso-refused-390");
});

check("weir doctor accepts the provider only with its certificate authority", async () => {
  const examine = async (more: Record<string, string>) => {
    const all = {
      ...settings,
      wal: "memory:",
      "object.store": "memory:",
      listeners: "PLAINTEXT://127.0.0.1:0",
      "http.listener": "127.0.0.1:0",
      ...more,
    };
    const overrides = Object.entries(all).flatMap(([key, value]) => ["--override", `${key}=${value}`]);
    const { stdout } = await runTool([weirExecutable, "doctor", "--override", "cloud=none", ...overrides], { cwd: folder });
    return /^.*single sign-on.*$/m.exec(stdout)?.[0];
  };
  expect(await examine({})).toContain(`responds. It must allow the redirect URI ${origin}/weir/login`);
  expect(await examine({ "console.oidc.truststore.location": "" })).toContain("its certificate is not trusted");
});

check("while the provider is down, the login page says so, and logouts and passwords still work", async () => {
  await using leaving = await openTab(503);
  await leaving.page.goto("/weir/login");
  await logIn(leaving, "vera");
  await leaving.page.getByText("vera@example.com").waitFor();
  provider.stop();
  await leaving.page.getByRole("button", { name: "Log out" }).click();
  await leaving.page.getByText("may still be logged in at your login provider").waitFor();
  expect(await leaving.page.context().cookies(`${origin}/weir/`)).toEqual([]);

  await using tab = await Tab.open(browser, cluster.originOf(3), { expectedStatuses: [403, 503], otherOrigins: [origin] });
  const { page } = tab;
  await page.goto(`${origin}/weir/login`);
  await page.getByRole("button", { name: "Log in with single sign-on" }).click();
  await page.getByRole("alert").getByText(`The login provider at ${provider.issuer} cannot be used`).waitFor();
  await tab.screenshot("sso-down");
  await page.goto("/login");
  await page.getByLabel("User", { exact: true }).fill("admin");
  await page.getByLabel("Password").fill(PASSWORD);
  await tab.screenshot("sso-login");
  await page.getByRole("button", { name: "Log in", exact: true }).click();
  await page.getByRole("button", { name: "Log out" }).waitFor();
});
