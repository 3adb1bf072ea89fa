// Watches: src/console/pages/clients/silences.tsx src/console/api/clients/silence-routes.ts src/api/findings
/** The task: an operator silences a warning about an application, and later has it reported again. */
import { expect } from "bun:test";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import type { ClusterOverview } from "../../../src/console/api/cluster/cluster-schemas.ts";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../support/browser.ts";
import { askUntil, LocalBrokers } from "../../support/local-brokers.ts";
import { testIf } from "../../support/tools.ts";

const CODE = "topic-old-timestamps";

testIf(canBrowse, browserMissing)(
  "silence a finding in the console",
  async () => {
    await using cluster = await LocalBrokers.start([1, 2], { cloud: "none" });
    await cluster.run(1, ["topic", "create", "orders", "--partitions", "2"]);
    const kafka = new Kafka({ clientId: "back, <b>fill", brokers: [cluster.get(1).bootstrap], logLevel: logLevel.NOTHING });
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
    await producer.connect();
    await producer.send({ topic: "orders", messages: [0, 1].map((partition) => ({ partition, value: "v", timestamp: "1700000000" })) });
    await producer.disconnect();
    const readOverview = () => cluster.read<ClusterOverview>(2, "/cluster");
    const isWarned = ({ attention }: ClusterOverview) => attention.some(({ code }) => code === CODE);
    expect((await askUntil(readOverview, isWarned)).health).toMatchObject({ status: "healthy", reasons: [] });

    await using browser = await launchBrowser();
    await using tab = await Tab.open(browser, cluster.originOf(1));
    const { page } = tab;
    await page.goto("/");
    await page.getByRole("heading", { name: "The brokers are healthy, but an application needs attention" }).waitFor();
    await tab.screenshot("silence-overview");
    await page.setViewportSize({ width: 390, height: 844 });
    expect(await tab.overflows()).toBe(false);
    await tab.screenshot("silence-overview-narrow");
    await page.getByRole("button", { name: "Silence" }).click();
    expect(await tab.findAxeViolations()).toEqual([]);
    await tab.screenshot("silence-dialog-narrow");
    await page.getByRole("dialog").getByRole("button", { name: "Silence" }).click();
    await askUntil(readOverview, (overview) => !isWarned(overview));

    await page.goto("/clients");
    const silenced = page.getByRole("list", { name: "Silenced findings" });
    expect(await silenced.textContent()).toContain(`${CODE} for application back, <b>fill`);
    await tab.screenshot("silence-clients-narrow");
    await silenced.getByRole("button", { name: "Report again" }).click();
    await silenced.waitFor({ state: "detached" });
    await askUntil(readOverview, isWarned);
  },
  300_000,
);
