/** The task "see a killed broker": both survivors and the command line say the same, and it is still known after a restart of all. */
import { expect } from "bun:test";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import type { ClusterEventList, ClusterOverview } from "../../../../src/console/api/cluster/cluster-schemas.ts";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../../support/browser.ts";
import { askUntil, LocalBrokers } from "../../../support/local-brokers.ts";
import { runTool, testIf } from "../../../support/tools.ts";
import { weirExecutable } from "../../../support/weir-process.ts";

const SETTINGS = { cloud: "none", "auto.leader.rebalance.enable": "false" };
const TAKEN_OVER = /Broker 3 failed\. Broker [12] took it over\. After [\d.]+ s, its 2 partitions had new leaders\./;

/** Writes to all six partitions until it is disposed of. */
async function keepProducing(brokers: string[]) {
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING, retry: { retries: 30, maxRetryTime: 1_000 } });
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  const messages = Array.from({ length: 6 }, (_, partition) => ({ partition, value: "order" }));
  let isRunning = true;
  await producer.send({ topic: "orders", messages });
  const sending = (async () => {
    for (; isRunning; await Bun.sleep(50)) await producer.send({ topic: "orders", messages });
  })();
  return {
    async [Symbol.asyncDispose]() {
      isRunning = false;
      await sending.finally(() => producer.disconnect());
    },
  };
}

testIf(canBrowse, browserMissing)(
  "an operator sees which broker was killed, who took it over, and what to do",
  async () => {
    await using cluster = await LocalBrokers.start([1, 2, 3], SETTINGS);
    await cluster.run(1, ["topic", "create", "orders", "--partitions", "6"]);
    await using browser = await launchBrowser();
    {
      await using first = await Tab.open(browser, cluster.originOf(1));
      await using second = await Tab.open(browser, cluster.originOf(2));
      await first.page.goto("/");
      await first.page.getByText("Nothing needs your attention").waitFor();
      {
        await using _ = await keepProducing([1, 2, 3].map((id) => cluster.get(id).bootstrap));
        await cluster.get(3).kill();
        await first.page.getByRole("list", { name: "What needs attention" }).getByText(TAKEN_OVER).waitFor();
      }
      await second.page.goto("/");
      const [seen, alsoSeen] = [await readOverview(first), await readOverview(second)];
      expect(alsoSeen).toEqual(seen);
      expect(await first.findAxeViolations()).toEqual([]);
      await first.screenshot("killed-overview");

      const printed = await cluster.run(2, ["cluster"]);
      for (const text of ["The cluster is degraded.", seen.finding, "weir cluster forget 3"]) expect(printed).toContain(text);
      const { health, attention } = await cluster.read<ClusterOverview>(1, "/cluster");
      expect(JSON.parse(await cluster.run(2, ["cluster", "--output", "json"]))).toMatchObject({ health, attention });
      const listed = await runTool([weirExecutable, "cluster", "brokers", "--bootstrap-server", cluster.get(1).bootstrap]);
      expect(listed.stdout).toMatch(/zone-3 +0 +failed .*\n$/);
      expect(listed.stderr).toMatch(/^\nFailures of the last day:\nwarning .* Broker 3 failed/);

      const { page } = second;
      await page.getByRole("link", { name: "Show brokers" }).click();
      await page.getByRole("heading", { name: "Broker 3 Failed" }).waitFor();
      await page.getByRole("list", { name: "Failures of the last day" }).getByText(TAKEN_OVER).waitFor();
      await page.getByRole("button", { name: "Forget broker 3" }).waitFor();
      expect(await second.findAxeViolations()).toEqual([]);
      await second.screenshot("killed-brokers");

      await cluster.add(3, SETTINGS);
      await first.page.getByRole("heading", { name: "The cluster is healthy" }).waitFor();
      await first.page.getByText("Broker 3 failed, and is back.").waitFor();
    }

    const before = await cluster.read<ClusterEventList>(3, "/cluster/events");
    await Promise.all([1, 2, 3].map((id) => cluster.get(id).kill()));
    await cluster.add(2, SETTINGS);
    const after = await askUntil(
      () => cluster.read<ClusterEventList>(2, "/cluster/events"),
      ({ total }) => total > before.total,
    );
    expect(after.items.slice(-before.total)).toEqual(before.items);
    expect(await cluster.run(2, ["cluster", "events", "--broker", "2"])).toContain("Broker 2 restarted after a crash.");
  },
  300_000,
);

async function readOverview({ page }: Tab) {
  await page.getByRole("heading", { name: "The cluster is degraded" }).waitFor();
  const finding = await page.getByRole("list", { name: "What needs attention" }).getByText(TAKEN_OVER).textContent();
  const events = page.getByRole("list", { name: "Recent events" });
  await events.getByText(/took over broker 3/).waitFor();
  return {
    finding: TAKEN_OVER.exec(finding!)![0],
    events: await events
      .getByRole("listitem")
      .filter({ hasText: /broker 3/i })
      .allTextContents(),
  };
}
