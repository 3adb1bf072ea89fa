/** The tab of a topic's Iceberg table in Chromium. */
import { expect } from "bun:test";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../support/browser.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { WeirProcess, weirExecutable } from "../../support/weir-process.ts";

const MARKUP = "<img src=x onerror=alert(1)>";
const SCHEMA = { type: "object", properties: { [MARKUP]: { type: "integer" }, total: { type: "number" } } };

async function inspect(tab: Tab, picture: string): Promise<void> {
  for (const width of [390, 1440]) {
    await tab.page.setViewportSize({ width, height: 900 });
    expect(await tab.overflows()).toBe(false);
    await tab.screenshot(`${picture}-${width}`);
  }
  expect(await tab.findAxeViolations()).toEqual([]);
}

testIf(canBrowse, browserMissing)(
  "a table is turned on, shows its rows and the lines for readers, stops with a remedy, and is dropped",
  async () => {
    using folder = new TemporaryFolder("console-table");
    await using broker = await WeirProcess.start({ folder: folder.path, settings: { "upload.interval.ms": "100" } });
    const weir = (command: string, stdin = "") =>
      mustRunTool([weirExecutable, ...command.split(" "), "--bootstrap-server", broker.bootstrap], { stdin, cwd: folder.path });
    await Bun.write(`${folder.path}/order.json`, JSON.stringify(SCHEMA));
    await weir("topic create web.orders");
    await weir("schema register web.orders-value order.json --type json");
    await weir("produce web.orders --no-schema", `{"total": 1}\n{"total": 2}\n{"${MARKUP}": "many"}\n`);

    // The lines name the address that the browser uses, and not that of the listener.
    const origin = `http://localhost:${broker.httpPort}`;
    await using browser = await launchBrowser();
    await using tab = await Tab.open(browser, origin);
    const { page } = tab;
    const button = (name: string) => page.getByRole("button", { name, exact: true });
    const stat = (label: string) => page.locator(".stat", { has: page.getByText(label, { exact: true }) }).locator(".stat-value");
    await page.goto("/topics/web.orders");
    await page.getByRole("link", { name: "Table", exact: true }).click();
    await button("Turn on the table").click();
    await button("Turn on").click();

    await stat("Rows").getByText("3").waitFor();
    expect(await stat("Error rows").textContent()).toBe("1");
    await page.getByRole("cell", { name: "total", exact: true }).waitFor();
    const lines = page.locator(".topics-lines code");
    expect(await lines.textContent()).toMatch(new RegExp(`ENDPOINT '${origin}/iceberg'.*\n.* weir.kafka.web_orders `));
    await page.getByText("Spark", { exact: true }).click();
    await lines.getByText("spark-sql").waitFor();
    await inspect(tab, "table");

    await weir("config set topic web.orders weir.table=upsert");
    await page.getByRole("alert").getByText("weir table drop web.orders").waitFor();
    await page.goto("/");
    await page.getByRole("link", { name: "Show table" }).click();
    await button("Turn off").waitFor();
    await inspect(tab, "table-stopped");
    await button("Turn off").click();
    await page.getByRole("dialog").getByRole("button", { name: "Turn off" }).click();
    await button("Turn on").waitFor();
    await button("Drop table").click();
    await page.getByText("no new table is built").waitFor();
    await page.getByLabel("Type web_orders to confirm").fill("web_orders");
    await page.keyboard.press("Enter");
    await page.getByText("This topic has no table").waitFor();
  },
  300_000,
);
