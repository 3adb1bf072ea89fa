/** The pages of links in Chromium, between two clusters. */
import { expect } from "bun:test";
import type { LinkedTopicList } from "../../../src/console/api/links/link-schemas.ts";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../support/browser.ts";
import { LinkSource } from "../../support/link-source.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { basicLogin, ROOT, SecuredBroker } from "../../support/secured-broker.ts";
import { testIf } from "../../support/tools.ts";

const ODD_GROUP = '<img src=x onerror="alert(1)">\u202e';

async function inspect(tab: Tab, name: string): Promise<void> {
  expect(await tab.findCutOff()).toEqual([]);
  expect(await tab.findAxeViolations()).toEqual([]);
  await tab.screenshot(`links-${name}`);
}

testIf(canBrowse, browserMissing)(
  "a link is created, promoted, failed over and deleted, and a viewer only looks",
  async () => {
    await using source = await LinkSource.start(["clicks", "orders", "payments", "taken"]);
    await source.must("PUT", `/groups/${encodeURIComponent(ODD_GROUP)}/offsets`, {
      offsets: [{ topic: "orders", partition: 0, offset: "1" }],
    });
    await using broker = await SecuredBroker.start(["vera", "nobody"], { cloud: "none", "offsets.topic.num.partitions": "1" });
    await broker.must("POST", "/topics", { name: "taken" });
    await broker.must("POST", "/access/roles/grant", { role: "viewer", principal: "User:vera" });
    const readTopics = async () => (await broker.must<LinkedTopicList>("GET", "/links/old/topics")).items;
    const readStates = async () => (await readTopics()).map(({ state }) => state).join();

    await using browser = await launchBrowser();
    await using tab = await Tab.open(browser, broker.url, { expectedStatuses: [403, 404, 409] });
    const { page } = tab;
    const logIn = (user: string) => page.context().setExtraHTTPHeaders({ authorization: basicLogin(user) });
    const dialog = page.getByRole("dialog");
    const button = (name: string) => page.getByRole("button", { name, exact: true });
    const inDialog = (name: string) => dialog.getByRole("button", { name, exact: true });
    const fill = (label: string, text: string) => dialog.getByLabel(label, { exact: true }).fill(text);

    await logIn(ROOT);
    await page.goto("/links");
    await page.getByText("weir link create old --from").waitFor();
    await tab.screenshot("links-empty");
    await button("Create link").click();
    await fill("Name", "old");
    await fill("Source", source.weir.bootstrap);
    expect(await inDialog("Create").isDisabled()).toBe(true);
    await inDialog("Dry run").click();
    await dialog.getByText("so they are not copied: taken").waitFor();
    await inspect(tab, "create");
    expect(await broker.must("GET", "/links")).toMatchObject({ total: 0 });
    await inDialog("Create").click();
    await page.getByRole("heading", { name: "old" }).waitFor();
    await askUntil(readStates, (states) => states === "following,following,following,conflict");
    await source.must("POST", "/topics/orders/records", "second");
    await askUntil(readTopics, ([, orders]) => orders?.directWriteAgeSeconds !== null);

    await logIn("vera");
    await page.goto("/topics/orders");
    await page.getByText("This topic is a copy").waitFor();
    await tab.screenshot("links-topic");
    await page.getByText("This topic is a copy").getByRole("link", { name: "old" }).click();
    await page.locator("section", { hasText: "Topics written there in the last minute" }).getByText("orders").waitFor();
    await page.getByText("taken: this cluster has an ordinary topic of this name").waitFor();
    expect(await page.getByRole("button", { name: /Promote|Fail over|Delete/ }).count()).toBe(0);
    await page.getByRole("navigation", { name: "Views" }).getByRole("link", { name: "Groups" }).click();
    await page.getByRole("row", { name: "<img src=x" }).getByText("‹U+202E›").waitFor();
    expect(await page.locator("main img").count()).toBe(0);
    expect(await tab.findCutOff()).toEqual([]);
    await tab.screenshot("links-groups");

    await page.goto("/links/absent");
    await page.getByRole("alert").getByText("absent").waitFor();
    await logIn("nobody");
    await page.goto("/links");
    await page.getByRole("alert").getByText("DESCRIBE on the cluster").waitFor();
    await tab.screenshot("links-refused");

    await logIn(ROOT);
    await page.goto("/links");
    await page.getByRole("row", { name: "Problem" }).waitFor();
    expect(await tab.findCutOff()).toEqual([]);
    await tab.screenshot("links-list");
    await page.getByRole("link", { name: "old", exact: true }).click();
    await button("Promote").waitFor();
    await inspect(tab, "link");
    await button("Promote").click();
    await fill("Topics", "orders");
    await source.must("POST", "/topics/orders/records", "third");
    await inDialog("Dry run").click();
    await dialog.getByText("a producer has written to it at the source").waitFor();
    expect(await inDialog("Promote").isDisabled()).toBe(true);
    expect(await tab.findCutOff()).toEqual([]);
    await tab.screenshot("links-promote");
    await dialog.getByLabel("Also topics that clients still use").check();
    await inDialog("Dry run").click();
    await dialog.getByText("1 topic can be promoted.").waitFor();
    // The dry run does not count for other topics.
    await fill("Topics", "*");
    await dialog.getByText("A dry run comes first.").waitFor();
    expect(await inDialog("Promote").isDisabled()).toBe(true);
    await fill("Topics", "orders");
    expect(await readStates()).not.toContain("promoted");
    await inDialog("Promote").click();
    await dialog.getByText("Promoted 1 topic.").waitFor();
    await inDialog("Done").click();
    expect(await broker.must("GET", "/topics/orders/partitions")).toMatchObject({ items: [{ endOffset: "3" }] });
    expect(await broker.must("GET", "/topics/orders")).toMatchObject({ copy: null });

    await source.weir.kill();
    await button("Fail over").click();
    await fill("Topics", "pay*");
    await inDialog("Show the loss").click();
    await dialog.getByText(/Records of the last .* can be lost/).waitFor();
    expect(await inDialog("Fail over").isDisabled()).toBe(true);
    expect(await readStates()).not.toContain("failed-over");
    await fill("Type old to confirm", "old");
    await inspect(tab, "failover");
    await inDialog("Fail over").click();
    await dialog.getByText("Failed over 1 topic").waitFor();
    await inDialog("Done").click();
    await page.getByLabel("State", { exact: true }).selectOption("failed-over");
    await page.getByRole("heading", { name: "1 topic" }).waitFor();
    await page.getByRole("row", { name: "payments Failed over" }).waitFor();

    await page.setViewportSize({ width: 390, height: 844 });
    await page.emulateMedia({ colorScheme: "dark" });
    expect(await tab.overflows()).toBe(false);
    await tab.screenshot("links-narrow-dark");
    await page.getByRole("navigation", { name: "Views" }).getByRole("link", { name: "Problems" }).click();
    await page.getByRole("row", { name: "weir link resync old --topic taken" }).waitFor();
    expect(await tab.overflows()).toBe(false);
    expect(await tab.findCutOff()).toEqual([]);
    await tab.screenshot("links-narrow-problems");
    await button("Delete").click();
    await fill("Type old to confirm", "old");
    await inDialog("Delete link").click();
    await dialog.getByRole("alert").waitFor();
    await dialog.getByLabel("Delete the copies").check();
    await inDialog("Delete link").click();
    await page.getByText("No links yet").waitFor();
    expect(await broker.must("GET", "/topics")).toMatchObject({ items: [{ name: "orders" }, { name: "payments" }, { name: "taken" }] });
    const audited = broker.weir.log().match(/(?<="User:root" )(?:did|tried) link \w+/g);
    expect(audited).toEqual(["did link create", "did link promote", "did link failover", "tried link delete", "did link delete"]);
  },
  300_000,
);
