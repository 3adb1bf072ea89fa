/** The task "grant a new user its permissions". */
import { expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { STANDARD_AUTHORIZER } from "../../../../src/config/security/authorizer-settings.ts";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../../support/browser.ts";
import { LocalBrokers } from "../../../support/local-brokers.ts";
import { getFreePorts } from "../../../support/ports.ts";
import { basicLogin, passwordOf, ROOT } from "../../../support/secured-broker.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { testIf } from "../../../support/tools.ts";

const NOT_AUTHORIZED = /not authorized|failed to find group coordinator/i;

async function startCluster(stack: AsyncDisposableStack, ports: readonly number[]): Promise<LocalBrokers> {
  const file = join(stack.use(new TemporaryFolder("grant-rights")).path, "password");
  writeFileSync(file, passwordOf(ROOT), { mode: 0o600 });
  const cluster = stack.use(await LocalBrokers.start([]));
  for (const [at, port] of ports.entries()) {
    const settings = {
      listeners: `SASL_PLAINTEXT://127.0.0.1:${port}`,
      "sasl.enabled.mechanisms": "SCRAM-SHA-512",
      "authorizer.class.name": STANDARD_AUTHORIZER,
      "super.users": `User:${ROOT}`,
      "group.initial.rebalance.delay.ms": "0",
    };
    await cluster.add(
      at + 1,
      settings,
      undefined,
      {},
      at === 0 ? ["--add-scram", `SCRAM-SHA-512=[name=${ROOT},password-file=${file}]`] : [],
    );
  }
  return cluster;
}

async function produce(kafka: Kafka, topic: string): Promise<void> {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  const messages = [0, 1, 2].map((partition) => ({ partition, value: `${topic} ${partition}` }));
  await producer.send({ topic, messages }).finally(() => producer.disconnect());
}

/** Resolves with a record of each partition. */
async function consume(kafka: Kafka, topic: string, groupId: string): Promise<string[]> {
  const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 100, retry: { retries: 1, restartOnFailure: async () => false } });
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const values: string[] = [];
  consumer.on(consumer.events.CRASH, ({ payload }) => reject(payload.error));
  try {
    await consumer.connect();
    await consumer.subscribe({ topic, fromBeginning: true });
    await Promise.all([
      promise,
      consumer.run({ eachMessage: async ({ message }) => void (values.push(`${message.value}`) === 3 && resolve()) }),
    ]);
    return values.sort();
  } finally {
    await consumer.disconnect();
  }
}

testIf(canBrowse, browserMissing)(
  "an administrator creates a user and makes it a consumer of one topic, and its client can do exactly that",
  async () => {
    await using stack = new AsyncDisposableStack();
    const ports = getFreePorts(3);
    const [cluster, browser] = [await startCluster(stack, ports), stack.use(await launchBrowser())];
    const as = (username: string) =>
      new Kafka({
        brokers: [`127.0.0.1:${ports[2]}`],
        sasl: { mechanism: "scram-sha-512", username, password: passwordOf(username) },
        logLevel: logLevel.NOTHING,
        retry: { initialRetryTime: 50, retries: username === ROOT ? 8 : 1 },
      });
    const admin = as(ROOT).admin();
    await admin.connect();
    stack.defer(() => admin.disconnect());
    await admin.createTopics({ topics: ["orders", "salaries"].map((topic) => ({ topic, numPartitions: 3 })) });
    await produce(as(ROOT), "orders");
    // The first group of a cluster waits for its coordinator.
    await admin.fetchOffsets({ groupId: "billing" });

    const tab = stack.use(await Tab.open(browser, cluster.originOf(2), { expectedStatuses: [401] }));
    const { page } = tab;
    const dialog = page.getByRole("dialog");
    const fill = (label: string, text: string) => page.getByLabel(label, { exact: true }).fill(text);
    const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
    await page.goto("/access");
    await fill("User", ROOT);
    await fill("Password", passwordOf(ROOT));
    await press("Log in");
    await press("Create user");
    await fill("Name", "billing");
    await fill("Password", passwordOf("billing"));
    await fill("Repeat the password", passwordOf("billing"));
    await press("Create");
    await page.getByRole("button", { name: "Grant a role to billing" }).waitFor();
    await tab.screenshot("task-grant-users");
    await expect(consume(as("billing"), "orders", "billing")).rejects.toThrow(NOT_AUTHORIZED);

    await press("Grant a role to billing");
    await dialog.getByLabel("Role", { exact: true }).selectOption("consumer");
    await fill("Topics", "orders");
    await fill("Groups", "billing");
    await dialog.getByText("Adds 3 ACLs").waitFor();
    await tab.screenshot("task-grant-dialog");
    await press("Grant");
    await page.getByRole("row").filter({ hasText: "billing" }).getByRole("link", { name: "consumer" }).waitFor();

    expect(await consume(as("billing"), "orders", "billing")).toEqual(["orders 0", "orders 1", "orders 2"]);
    await expect(consume(as("billing"), "salaries", "billing")).rejects.toThrow(NOT_AUTHORIZED);
    await expect(consume(as("billing"), "orders", "other")).rejects.toThrow(NOT_AUTHORIZED);
    await expect(produce(as("billing"), "orders")).rejects.toThrow(NOT_AUTHORIZED);
    const refused = await fetch(`${cluster.originOf(3)}/api/v1/topics/orders/settings`, {
      method: "PATCH",
      headers: { authorization: basicLogin("billing"), "content-type": "application/json" },
      body: JSON.stringify({ settings: { "retention.ms": "2h" } }),
    });
    expect(await refused.json()).toEqual({
      code: "topic-authorization-failed",
      message: "you may not change the settings of topic orders",
      remedy: "ask an administrator for ALTER_CONFIGS on topic orders, which the role operator includes",
    });
  },
  300_000,
);
