/** The task "log in through nginx under /weir/". nginx has the lines of the manual, and sends each request to the next of three brokers. */
import { afterAll, beforeAll, expect } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import type { Browser } from "playwright-core";
import { STANDARD_AUTHORIZER } from "../../../../src/config/security/authorizer-settings.ts";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../../support/browser.ts";
import { LocalBrokers } from "../../../support/local-brokers.ts";
import { readSection } from "../../../support/manual.ts";
import { hasNginx, nginxMissing, startNginx } from "../../../support/nginx.ts";
import { getFreePorts } from "../../../support/ports.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { testIf } from "../../../support/tools.ts";
import { createTopic } from "../../../support/topics.ts";

const canRun = canBrowse && hasNginx;
const check = (name: string, body: () => Promise<void>) => testIf(canRun, hasNginx ? browserMissing : nginxMissing)(name, body, 300_000);
const PASSWORD = "the password of vera";
const SUBJECT = "shop/50% order.avsc";

const manual = readSection("security.md", "## Behind a proxy");
const PASSES_ON = /^location \/weir\/ \{[^}]+\}/m.exec(manual)![0];
const REMOVES = PASSES_ON.replace("http://weir;", "http://weir/;");

const [port = 0] = getFreePorts(1);
const origin = `http://127.0.0.1:${port}`;
const started = new AsyncDisposableStack();
let browser: Browser;
let cluster: LocalBrokers;

function proxy(location: string): Promise<AsyncDisposable> {
  const servers = [1, 2, 3].map((id) => `server 127.0.0.1:${cluster.get(id).httpPort};`).join(" ");
  return startNginx(port, `upstream weir { ${servers} } server { listen 127.0.0.1:${port}; ${location} location / { return 404; } }`);
}

async function produce(value: string): Promise<void> {
  const kafka = new Kafka({ brokers: [cluster.get(1).bootstrap], logLevel: logLevel.NOTHING });
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  await producer.send({ topic: "orders", messages: [{ value }] }).finally(() => producer.disconnect());
}

async function logIn({ page }: Tab): Promise<void> {
  await page.getByLabel("User", { exact: true }).fill("vera");
  await page.getByLabel("Password").fill(PASSWORD);
  await page.getByRole("button", { name: "Log in" }).click();
  await page.getByRole("button", { name: "Log out" }).waitFor();
}

beforeAll(async () => {
  if (!canRun) return;
  const file = join(started.use(new TemporaryFolder("nginx-login")).path, "password");
  writeFileSync(file, PASSWORD, { mode: 0o600 });
  const settings = {
    "authorizer.class.name": STANDARD_AUTHORIZER,
    "super.users": "User:ANONYMOUS;User:vera",
    "console.url": `${origin}/weir/`,
  };
  cluster = started.use(await LocalBrokers.start([]));
  await cluster.add(1, settings, undefined, {}, ["--add-scram", `SCRAM-SHA-512=[name=vera,password-file=${file}]`]);
  for (const id of [2, 3]) await cluster.add(id, settings);
  await createTopic(cluster.get(1).bootstrap, "orders", 3);
  await produce("the first order");
  const registered = await fetch(`${cluster.originOf(1)}/registry/subjects/${encodeURIComponent(SUBJECT)}/versions`, {
    method: "POST",
    headers: { authorization: `Basic ${btoa(`vera:${PASSWORD}`)}` },
    body: JSON.stringify({ schema: JSON.stringify({ type: "fixed", name: "Checksum", size: 4 }) }),
  });
  expect(registered.status).toBe(200);
  browser = started.use(await launchBrowser());
}, 300_000);

afterAll(() => started.disposeAsync(), 60_000);

for (const [form, location] of Object.entries({ "passes the prefix on": PASSES_ON, "removes the prefix": REMOVES })) {
  check(`a user logs in and works through an nginx that ${form}`, async () => {
    await using _nginx = await proxy(location);
    await using tab = await Tab.open(browser, origin, { expectedStatuses: [401] });
    const { page } = tab;
    await page.goto("/weir/topics/orders/messages", { waitUntil: "commit" });
    await logIn(tab);
    expect(page.url()).toBe(`${origin}/weir/topics/orders/messages`);
    expect(await page.context().cookies()).toMatchObject([{ path: "/weir/", httpOnly: true, secure: false }]);

    await page.getByRole("button", { name: "the first order" }).click();
    const downloading = page.waitForEvent("download");
    await page.getByRole("link", { name: "Download the value" }).click();
    expect(readFileSync(await (await downloading).path(), "utf8")).toBe("the first order");
    await page.getByText("Live", { exact: true }).first().click();
    await page.getByRole("status").getByText("Live").waitFor();
    await produce(`an order while nginx ${form}`);
    await page.getByText(`an order while nginx ${form}`).waitFor();

    const menu = page.getByRole("navigation", { name: "Main" });
    await menu.getByRole("link", { name: "Schemas" }).click();
    await page.getByRole("link", { name: SUBJECT }).click();
    await page.getByRole("heading", { name: SUBJECT }).waitFor();
    await page.reload();
    await page.getByText("Checksum").first().waitFor();
    expect(await menu.locator("[aria-current=page]").textContent()).toBe("Schemas");

    await page.goto("/weir");
    await page.getByText("Live", { exact: true }).waitFor();
    await page.getByRole("link", { name: "OpenAPI" }).click();
    await page.getByText('"servers":[{"url":"/weir/api/v1"}]').waitFor();
    await page.goBack();
    await page.getByRole("button", { name: "Log out" }).click();
    await page.getByLabel("Password").waitFor();
    expect([new URL(page.url()).pathname, await page.context().cookies()]).toEqual(["/weir/login", []]);
  });
}

check("a broker's own port still works without the prefix", async () => {
  await using tab = await Tab.open(browser, cluster.originOf(2), { expectedStatuses: [401] });
  await tab.page.goto("/topics", { waitUntil: "commit" });
  await logIn(tab);
  await tab.page.getByRole("link", { name: "orders" }).click();
  await tab.page.waitForURL(`${cluster.originOf(2)}/topics/orders`);
});

check("under another path than that of console.url, the page names the setting", async () => {
  await using _nginx = await proxy(REMOVES.replace("/weir/ {", "/kafka/ {"));
  await using context = await browser.newContext();
  const page = await context.newPage();
  await page.goto(`${origin}/kafka/`);
  expect(await page.getByText("Behind a proxy, set console.url").isVisible()).toBe(true);
});
