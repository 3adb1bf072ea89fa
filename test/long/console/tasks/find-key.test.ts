/** The task "find one key among 500,000 records", which kcat has written to three brokers. */
import { expect } from "bun:test";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../../support/browser.ts";
import { LocalBrokers } from "../../../support/local-brokers.ts";
import { hasTool, mustRunTool, testIf } from "../../../support/tools.ts";

const RECORDS = 500_000;

testIf(canBrowse && hasTool("kcat"), canBrowse ? "kcat is not on the PATH" : browserMissing)(
  "a user finds one key among 500,000 records, searches the other partitions, stops and continues",
  async () => {
    await using cluster = await LocalBrokers.start([1, 2, 3], { cloud: "none" });
    await cluster.run(1, ["topic", "create", "orders", "--partitions", "6"]);
    const lines = Array.from({ length: RECORDS }, (_, n) => `order-${n}|{"id":${n},"status":"paid","note":"leave it at the front door"}\n`);
    await mustRunTool(["kcat", "-P", "-b", cluster.get(2).bootstrap, "-t", "orders", "-K", "|"], { stdin: lines.join("") });

    await using browser = await launchBrowser();
    await using tab = await Tab.open(browser, cluster.originOf(1));
    const { page } = tab;
    const [status, rows] = [page.getByRole("status"), page.getByRole("list", { name: "Records" }).getByRole("listitem")];
    await page.goto("/topics/orders/messages");
    await tab.selectInMenu("Filters", "Search by", "Exact key");
    await page.getByLabel("Filter records").fill("order-1234");
    await status.getByText(/^1 match in 8\d,\d{3} records, searched to the end$/).waitFor();
    expect(await rows.allTextContents()).toEqual([expect.stringContaining('{"id":1234,')]);
    await page.getByText(/reads only partition \d, where the default partitioner of librdkafka puts this key/).waitFor();
    expect(await tab.findAxeViolations()).toEqual([]);
    await tab.screenshot("find-key");

    // The records are more than one request may scan. The second request waits here.
    const gate = Promise.withResolvers<void>();
    await page.route(/cursor=/, (route) => gate.promise.then(() => route.continue()).catch(() => {}));
    await page.getByRole("button", { name: "Search all 6 partitions" }).click();
    await status.getByText(/records, \d+\s% done$/).waitFor();
    await tab.screenshot("find-key-running");
    await page.getByRole("button", { name: "Stop" }).click();
    await status.getByText(/stopped at \d+\s%$/).waitFor();
    await page.setViewportSize({ width: 390, height: 844 });
    expect(await tab.overflows()).toBe(false);
    await tab.screenshot("find-key-stopped-narrow");
    gate.resolve();
    await page.getByRole("button", { name: "Continue" }).click();
    await status.getByText("1 match in 500,000 records, searched to the end").waitFor({ timeout: 120_000 });

    await page.goto("/topics/orders/messages?by=key&filter=order-500000");
    await page.getByText(/^No record matches in partition \d$/).waitFor();
    await page.getByRole("button", { name: "Search all 6 partitions" }).waitFor();
    await tab.screenshot("find-key-absent-narrow");
  },
  300_000,
);
