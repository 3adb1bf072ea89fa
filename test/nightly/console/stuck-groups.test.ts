// Watches: src/client/admin/groups src/console/api/groups src/group/lag
/** A group must stand still for a minute before it counts as stuck, so this takes that long. */
import { expect } from "bun:test";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../support/browser.ts";
import { commitRaw, fillTopic, joinConsumerGroup } from "../../support/group-scenes.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { WeirProcess, weirExecutable } from "../../support/weir-process.ts";

testIf(canBrowse, browserMissing)(
  "stuck groups come first in the console and in the list, and their description says whether the lag grows",
  async () => {
    using folder = new TemporaryFolder("stuck-groups");
    const settings = {
      wal: `file:${folder.path}/wal?size=64MiB`,
      "group.consumer.session.timeout.ms": "300000",
      "group.consumer.max.session.timeout.ms": "300000",
    };
    await using weir = await WeirProcess.start({ folder: folder.path, settings });
    using kafka = await KafkaConnection.open(weir.kafkaPort);
    const origin = `http://127.0.0.1:${weir.httpPort}`;
    const run = (line: string) => mustRunTool([weirExecutable, ...line.split(" "), "--bootstrap-server", weir.bootstrap]);
    const readTrend = async (group: string) => JSON.parse(await run(`group describe ${group} --output json`)).lagTrend;
    for (const topic of ["orders", "clicks"]) await fillTopic(kafka, topic, 1, 10);
    await commitRaw(kafka, "without-members", "clicks", [3n]);
    expect(await readTrend("without-members")).toBe("unknown");
    for (const [group, offset] of [
      ["caught-up", 10n],
      ["not-committing", 3n],
    ] as const) {
      await commitRaw(kafka, group, "orders", [offset]);
      await joinConsumerGroup(kafka, group, ["orders"]);
    }
    await commitRaw(kafka, "ended", "orders", [10n]);

    await using browser = await launchBrowser();
    await using tab = await Tab.open(browser, origin);
    const { page } = tab;
    const links = page.locator("tbody td:first-child a");
    await page.goto("/groups");
    await links.first().waitFor();
    expect(await links.allTextContents()).toEqual(["caught-up", "not-committing", "ended", "without-members"]);
    // The page refreshes itself. Each time, one group gets another record to read.
    const expected = ["not-committing", "without-members", "caught-up", "ended"];
    for (let round = 0; round < 30 && (await links.allTextContents()).join() !== expected.join(); round++) {
      await fetch(`${origin}/api/v1/topics/clicks/records`, { method: "POST", headers: { "content-type": "text/plain" }, body: "more" });
      await page.waitForResponse(/\/api\/v1\/groups\?/);
    }
    expect(await links.allTextContents()).toEqual(expected);
    expect((await run("group list --sort status")).match(/^[a-z-]+/gm)?.slice(0, 3)).toEqual(expected.slice(0, 3));
    expect([await readTrend("without-members"), await readTrend("not-committing")]).toEqual(["growing", "steady"]);
    expect(await run("group describe without-members")).toMatch(/^lag trend:? +growing, from \d+ to \d+ in /m);
  },
  300_000,
);
