/** The Brokers page in Chromium. */
import { expect } from "bun:test";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../support/browser.ts";
import { LocalBrokers } from "../../support/local-brokers.ts";
import { testIf } from "../../support/tools.ts";

testIf(canBrowse, browserMissing)(
  "the page follows a cluster that grows, and drains and undrains a broker by keyboard",
  async () => {
    await using cluster = await LocalBrokers.start([1]);
    await using browser = await launchBrowser();
    await using tab = await Tab.open(browser, cluster.originOf(1));
    const { page } = tab;
    await page.goto("/brokers");
    await page.getByText("This cluster has one broker").waitFor();
    await page.locator(".brokers-gauge", { hasText: /^Event loop.*\d.*busy$/ }).waitFor();
    expect(await page.getByRole("button", { name: /drain/i }).count()).toBe(0);
    expect(await tab.findAxeViolations()).toEqual([]);
    await tab.screenshot("brokers-one");

    for (const id of [2, 3]) await cluster.add(id);
    await cluster.run(1, ["topic", "create", "orders", "--partitions", "12"]);
    await cluster.run(
      1,
      ["produce", "orders", "--key-separator", ":"],
      Array.from({ length: 2000 }, (_, key) => `${key}:value\n`).join(""),
    );
    const card = page.locator("section.card", { has: page.getByRole("heading", { name: "Broker 3" }) });
    await card.getByText(cluster.get(3).bootstrap).waitFor();
    await page.getByRole("heading", { name: "Machine 127.0.0.1 · 3 brokers" }).waitFor();
    await card.getByRole("button", { name: "Drain broker 3" }).press("Enter");
    await page.getByRole("dialog").getByRole("button", { name: "Drain", exact: true }).press("Enter");
    await card.getByText("Drained.").waitFor();
    await page
      .getByRole("table")
      .getByText(/drains the broker|kept empty/)
      .first()
      .waitFor();
    expect(await cluster.run(1, ["cluster", "brokers"])).toMatch(/zone-3 +0 +serving.*kept empty/);
    expect(await page.locator("main").textContent()).not.toMatch(/broker-\d/);
    expect(await tab.findAxeViolations()).toEqual([]);
    expect(await tab.findCutOff()).toEqual([]);
    await tab.screenshot("brokers");

    await page.setViewportSize({ width: 390, height: 844 });
    await page.emulateMedia({ colorScheme: "dark" });
    expect(await tab.overflows()).toBe(false);
    await tab.screenshot("brokers-narrow-dark");
    await card.getByRole("button", { name: "Undrain broker 3" }).press("Enter");
    await page.getByRole("dialog").getByRole("button", { name: "Undrain", exact: true }).press("Enter");
    await card.getByText("Kept empty").waitFor({ state: "detached" });
    expect(await cluster.run(1, ["cluster", "brokers"])).not.toContain("kept empty");
  },
  300_000,
);

testIf(canBrowse, browserMissing)(
  "the last broker that is not kept empty cannot be drained, here or by the command",
  async () => {
    await using cluster = await LocalBrokers.start([1, 2]);
    await cluster.run(1, ["topic", "create", "orders", "--partitions", "4"]);
    await cluster.run(1, ["cluster", "drain", "2", "--keep-empty"]);
    await using browser = await launchBrowser();
    await using tab = await Tab.open(browser, cluster.originOf(1), { expectedStatuses: [409] });
    const dialog = tab.page.getByRole("dialog");
    await tab.page.goto("/brokers");
    await tab.page.getByRole("button", { name: "Drain broker 1" }).click();
    await dialog.getByRole("button", { name: "Drain", exact: true }).click();
    await dialog.getByText("undrain another broker first").waitFor();
    await expect(cluster.run(1, ["cluster", "drain", "1", "--keep-empty"])).rejects.toThrow("no-other-broker");
    expect(await cluster.run(1, ["cluster", "brokers"])).toMatch(/zone-1 +4 +serving(?!.*kept empty)/);
  },
  300_000,
);
