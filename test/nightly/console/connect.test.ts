// Watches: src/console/api/connect src/console/pages/connect test/nightly/console/connect-sink
/** The task "find out why a connector has stopped, and get it running again", with Apache Kafka's own Connect. */
import { expect } from "bun:test";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "playwright-core";
import type { ConnectorDetail } from "../../../src/console/api/connect/connect-schemas.ts";
import { ConnectWorker } from "../../conformance/kafka/applications/connect-worker.ts";
import { hasMirrorMaker } from "../../conformance/kafka/applications/mirror-maker.ts";
import { kafkaPeerHome, noKafkaTools } from "../../conformance/support/clients.ts";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../support/browser.ts";
import { compileJava } from "../../support/compile-java.ts";
import { getFreePorts } from "../../support/ports.ts";
import { passwordOf, ROOT, SecuredBroker } from "../../support/secured-broker.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";

const SECRET = "hunter2";
const NAME = "orders → db #1 (a+b)?";
const LOGIN = {
  "security.protocol": "SASL_PLAINTEXT",
  "sasl.mechanism": "SCRAM-SHA-512",
  "sasl.jaas.config": `org.apache.kafka.common.security.scram.ScramLoginModule required username="${ROOT}" password="${passwordOf(ROOT)}";`,
};

/** Returns the lines of the worker's settings that load the sink. */
async function installSink(folder: string): Promise<string[]> {
  const classes = join(folder, "plugins", "sink");
  await compileJava(classes, join(kafkaPeerHome, "mirror-lib", "*"), join(import.meta.dir, "connect-sink", "GatedSink.java"));
  mkdirSync(join(classes, "META-INF", "services"), { recursive: true });
  writeFileSync(join(classes, "META-INF", "services", "org.apache.kafka.connect.sink.SinkConnector"), "GatedSink\n");
  return [`plugin.path=${join(folder, "plugins")}`, "plugin.discovery=service_load"];
}

async function openConnector(page: Page, user: string): Promise<void> {
  await page.request.post("/api/v1/session", { data: { user, password: passwordOf(user) } });
  await page.goto("/topics");
  await page.getByRole("link", { name: "Connectors" }).click();
  await page.getByRole("row", { name: /1 task failed/ }).waitFor();
}

async function checkLook(tab: Tab, name: string): Promise<void> {
  expect(await tab.findAxeViolations()).toEqual([]);
  for (const width of [390, 1440]) {
    await tab.page.setViewportSize({ width, height: 900 });
    await tab.screenshot(`${name}-${width}`);
    expect(await tab.overflows()).toBe(false);
  }
}

testIf(canBrowse && hasMirrorMaker, canBrowse ? noKafkaTools : browserMissing)(
  "an administrator reads a sink's error without its secret, restarts, pauses and resumes it, and a viewer can only look",
  async () => {
    await using stack = new AsyncDisposableStack();
    const folder = stack.use(new TemporaryFolder("connect")).path;
    const [port] = getFreePorts(1);
    const consumerLogin = Object.entries(LOGIN).map(([key, value]) => `consumer.${key}=${value}`);
    const few = ["offset.storage.partitions=1", "status.storage.partitions=1"];
    const worker = new ConnectWorker(folder, `127.0.0.1:${port}`, LOGIN, [...consumerLogin, ...few, ...(await installSink(folder))]);
    const broker = stack.use(
      await SecuredBroker.start(["viewer"], {
        listeners: `SASL_PLAINTEXT://127.0.0.1:${port}`,
        "group.initial.rebalance.delay.ms": "0",
        "offsets.topic.num.partitions": "1",
        "console.connect.urls": worker.origin,
      }),
    );
    stack.defer(() => worker.stop());
    const [browser] = await Promise.all([launchBrowser().then((each) => stack.use(each)), worker.start()]);
    const until = (what: string, isSo: (connector: ConnectorDetail) => boolean) =>
      worker.until(what, async () => {
        const response = await broker.fetch("GET", `/connectors/${encodeURIComponent(NAME)}`);
        const text = await response.text();
        expect(text).not.toContain(SECRET);
        return response.ok && isSo(JSON.parse(text));
      });
    await broker.must("POST", "/access/roles/grant", { role: "viewer", principal: "User:viewer" });
    await broker.must("POST", "/topics", { name: "orders", partitions: 1 });
    for (const value of ["a", "b", "c"]) await broker.must("POST", "/topics/orders/records", value);
    await broker.must("PUT", "/groups/billing/offsets", { offsets: [{ topic: "orders", partition: 0, offset: "0" }] });
    const sink = { "connector.class": "GatedSink", topics: "orders", "connection.url": `jdbc:pg://app:${SECRET}@db/shop` };
    await worker.putConnector("archive", { ...sink, gate: folder });
    await worker.putConnector(NAME, { ...sink, gate: join(folder, "gate"), "consumer.override.group.id": "billing" });
    await until("the task fails", ({ failedTasks }) => failedTasks === 1);
    await worker.until("the other sink has no lag", async () => {
      const text = await (await broker.fetch("GET", "/connectors/archive")).text();
      return text.includes('"group":"connect-archive","lag":"0"');
    });

    const tab = stack.use(await Tab.open(browser, broker.url));
    const { page } = tab;
    await openConnector(page, "viewer");
    await checkLook(tab, "connectors");
    await page.getByRole("link", { name: NAME }).click();
    await page.getByText("IllegalStateException: Connection to … refused", { exact: true }).waitFor();
    expect(await page.locator("main").getByRole("button").count()).toBe(0);

    await openConnector(page, ROOT);
    await page.getByRole("link", { name: NAME }).click();
    await page.getByText("Stack trace").click();
    expect(await page.locator(".stat", { hasText: "billing" }).textContent()).toBe("Lag3billing");
    expect(await page.content()).not.toContain(SECRET);
    await checkLook(tab, "connector");

    writeFileSync(join(folder, "gate"), "");
    const press = async (name: string): Promise<void> => {
      await page.reload();
      await page.getByRole("button", { name, exact: true }).click();
      await page.getByText("requested").waitFor();
    };
    await press("Restart failed tasks");
    await until("the task has caught up", ({ runningTasks, lag }) => runningTasks === 1 && lag === "0");
    await press("Pause");
    await until("it is paused", ({ state, tasks }) => state === "PAUSED" && tasks[0]?.state === "PAUSED");
    await press("Resume");
    await until("it runs", ({ state, runningTasks }) => state === "RUNNING" && runningTasks === 1);
    await press("Restart task 0");
    expect(broker.weir.log()).toContain(`"User:root" did connector pause: "${NAME}"`);
    expect(broker.weir.log()).not.toContain(SECRET);
  },
  300_000,
);
