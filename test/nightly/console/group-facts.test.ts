// Watches: src/console/pages/groups src/console/api/groups src/group/history src/api/applications
/** A group whose members make several mistakes, in the commands, the HTTP API and the pages. */
import { afterAll, beforeAll, expect } from "bun:test";
import type { Browser } from "playwright-core";
import type { GroupList } from "../../../src/console/api/groups/group-schemas.ts";
import { heartbeatApi, newHeartbeatRequest } from "../../../src/protocol/messages/heartbeat.ts";
import { initProducerIdApi, newInitProducerIdRequest } from "../../../src/protocol/messages/init-producer-id.ts";
import { joinGroupApi, newJoinGroupRequest } from "../../../src/protocol/messages/join-group.ts";
import { metadataApi, newMetadataRequest, newMetadataRequestTopic } from "../../../src/protocol/messages/metadata.ts";
import { newSyncGroupRequest, syncGroupApi } from "../../../src/protocol/messages/sync-group.ts";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../support/browser.ts";
import { commitRaw, fillTopic, joinConsumerGroup } from "../../support/group-scenes.ts";
import type { KafkaConnection } from "../../support/kafka-connection.ts";
import { connectTo } from "../../support/queues.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { WeirProcess, weirExecutable } from "../../support/weir-process.ts";
import { subscription } from "../../unit/group/classic/group-harness.ts";

const check = (name: string, body: () => Promise<void>) => testIf(canBrowse, browserMissing)(name, body, 300_000);
const INSTANCE = "<b>pod-1</b>";
let folder: TemporaryFolder;
let weir: WeirProcess;
let kafka: KafkaConnection;
let browser: Browser;

/** The member subscribes to two topics, and assigns itself nothing. */
async function joinAsTwin() {
  const member = { groupId: "twins", groupInstanceId: INSTANCE };
  const protocols = [{ name: "range", metadata: subscription("orders", "ordres") }];
  const join = newJoinGroupRequest({
    ...member,
    protocolType: "consumer",
    sessionTimeoutMs: 600_000,
    rebalanceTimeoutMs: 60_000,
    protocols,
  });
  const { memberId, generationId } = await kafka.request(joinGroupApi, 5, join);
  await kafka.request(syncGroupApi, 3, newSyncGroupRequest({ ...member, memberId, generationId }));
  return { groupId: member.groupId, memberId, generationId };
}

beforeAll(async () => {
  if (!canBrowse) return;
  folder = new TemporaryFolder("group-facts");
  const settings = {
    "group.initial.rebalance.delay.ms": "0",
    "group.consumer.session.timeout.ms": "600000",
    "group.consumer.max.session.timeout.ms": "600000",
  };
  weir = await WeirProcess.start({ folder: folder.path, settings });
  kafka = await connectTo(weir.bootstrap);
  await fillTopic(kafka, "orders", 2, 100);
  await kafka.request(
    metadataApi,
    12,
    newMetadataRequest({ topics: [newMetadataRequestTopic({ name: "ordres" })], allowAutoTopicCreation: true }),
  );
  for (let count = 0; count < 3; count++) await kafka.request(initProducerIdApi, 4, newInitProducerIdRequest({ transactionalId: null }));
  for (const offsets of [
    [90n, 90n],
    [30n, 80n],
  ])
    await commitRaw(kafka, "twins", "orders", offsets);
  await joinConsumerGroup(kafka, "live", ["orders"]);
  await (await joinConsumerGroup(kafka, "abandoned", ["orders"]))();
  const replaced = await joinAsTwin();
  await joinAsTwin();
  for (let count = 0; count < 2; count++) await kafka.request(heartbeatApi, 1, newHeartbeatRequest(replaced));
  browser = await launchBrowser();
}, 300_000);
afterAll(async () => {
  await browser?.close();
  kafka?.[Symbol.dispose]();
  await weir?.kill();
  folder?.[Symbol.dispose]();
});

const origin = () => `http://${weir.host}:${weir.httpPort}`;
const run = (...words: string[]) => mustRunTool([weirExecutable, ...words, "--bootstrap-server", weir.bootstrap]);

check("the commands and the HTTP API show the same facts", async () => {
  const text = await run("group", "describe", "twins", "--subscriptions");
  for (const fact of [
    /Errors in the last hour: 2\n.*\n.*UNKNOWN_MEMBER_ID in Heartbeat.*\n.*same `group.instance.id`/,
    /subscribes to orders. Of its 2 partitions, 2 are assigned to no member/,
    /Created automatically.*: ordres/,
    /replaced in the last hour: 1\n.*<b>pod-1/,
    /backwards in the last hour: 1\n.*partition 0 of orders from offset 90 to 30, and 1 more partition/,
    /orders +1 +2 +0 +0/,
  ])
    expect(text).toMatch(fact);
  const facts = JSON.parse(await run("group", "describe", "twins", "--output", "json")).activity;
  expect(facts.trend).toBeUndefined();
  const served = await (await fetch(`${origin()}/api/v1/groups/twins/activity`)).json();
  const { firstMs: _first, lastMs: _last, ...error } = facts.errors[0].error;
  expect(served).toMatchObject({ ...facts, errors: [{ error }], connections: 1 });
  expect(await run("group", "describe", "twins", "--trend")).toMatch(/^errors .*[1-9][\d.]*\/min/m);
  const detail = await run("cluster", "clients", "--client-id", facts.errors[0].application.clientId, "--detail");
  expect(detail).toMatch(/new producers +3\ncreated topics +ordres\n\nTREND/);
});

check("lists put troubled and running groups first, and keep their order by name for scripts", async () => {
  const listed = async (query: string) => ((await (await fetch(`${origin()}/api/v1/groups${query}`)).json()) as GroupList).items;
  expect(await listed("?sort=status")).toMatchObject([
    { group: "twins", errorCount: 2 },
    { group: "live", errorCount: 0 },
    { group: "abandoned" },
  ]);
  expect((await listed("")).map(({ group }) => group)).toEqual(["abandoned", "live", "twins"]);
  expect(await run("group", "list", "--sort", "status")).toMatch(/ERRORS\ntwins .* 2\nlive .* 0\nabandoned /);
  expect(await run("group", "list")).toMatch(/COMMIT\nabandoned .*\nlive .*\ntwins /);
});

for (const width of [1440, 390]) {
  check(`the pages show the facts, and nothing is green for the group, at ${width} px`, async () => {
    await using tab = await Tab.open(browser, origin(), { width });
    const { page } = tab;
    const inspect = async (name: string, ...texts: string[]) => {
      for (const text of texts) await page.getByText(text).first().waitFor();
      await tab.screenshot(`facts-${name}-${width}`);
      expect([await tab.findCutOff(), await tab.findAxeViolations(), await tab.overflows()]).toEqual([[], [], false]);
    };
    await page.goto("/groups");
    await inspect("list", "2 errors");
    const rows = page.locator("tbody tr");
    expect(await rows.first().textContent()).toContain("twins");
    expect([await rows.nth(0).locator(".tone-ok").count(), await rows.nth(1).locator(".tone-ok").count()]).toEqual([0, 1]);
    await page.getByRole("link", { name: "twins" }).click();
    await inspect(
      "group",
      "2 errors in the last hour",
      "assigned to no member",
      "from offset 90 to 30",
      INSTANCE,
      "Last commit",
      "Unread records",
    );
    expect(await page.locator("main .tone-ok").count()).toBe(0);
    await page.getByRole("link", { name: "Members", exact: true }).click();
    await inspect("members", "0 of 2", INSTANCE);
    await page.getByRole("list", { name: "Errors" }).getByRole("link").first().click();
    await inspect("application", "New producers", "Each point covers 30 s", "ordres");
  });
}
