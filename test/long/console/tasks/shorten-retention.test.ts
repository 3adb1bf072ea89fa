/** The task "shorten a retention". */
import { expect } from "bun:test";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../../support/browser.ts";
import { askUntil, LocalBrokers } from "../../../support/local-brokers.ts";
import { mustRunTool, testIf } from "../../../support/tools.ts";
import { createTopic } from "../../../support/topics.ts";

const HOUR_MS = 3_600_000;
const hasKcat = Bun.which("kcat") !== null;

testIf(canBrowse && hasKcat, hasKcat ? browserMissing : "kcat is not on the PATH")(
  "a user shortens a retention to 2h, confirms what it deletes, and a consumer finds only the newer records",
  async () => {
    await using browser = await launchBrowser();
    await using cluster = await LocalBrokers.start([1, 2, 3], { "upload.interval.ms": "200", "log.retention.check.interval.ms": "200" });
    const { bootstrap } = cluster.get(1);
    await createTopic(bootstrap, "clicks", 3);
    const kafka = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING });
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
    await producer.connect();
    await using _producer = { [Symbol.asyncDispose]: () => producer.disconnect() };
    const send = (value: string, count: number, ageMs: number) => {
      const timestamp = String(Date.now() - ageMs);
      return producer.send({
        topic: "clicks",
        messages: Array.from({ length: count }, (_, at) => ({ value, timestamp, partition: at % 3 })),
      });
    };
    const consume = async () => {
      const lines = (await mustRunTool(["kcat", "-C", "-b", bootstrap, "-t", "clicks", "-e", "-q"])).trim().split("\n");
      return Object.fromEntries([...Map.groupBy(lines, (line) => line)].map(([value, same]) => [value, same.length]));
    };
    await send("old", 900, 5 * HOUR_MS);
    // Records that are uploaded together expire together.
    const readWaiting = (id: number) => cluster.get(id).readMetric("weir_upload_waiting_bytes");
    await askUntil(
      () => Promise.all([1, 2, 3].map(readWaiting)),
      (bytes) => bytes.every((each) => each === 0),
    );
    await send("new", 300, HOUR_MS);

    await using tab = await Tab.open(browser, cluster.originOf(2), { expectedStatuses: [400] });
    const { page } = tab;
    const dialog = page.getByRole("dialog");
    const save = async (value: string) => {
      await dialog.getByLabel("Value").fill(value);
      await dialog.getByRole("button", { name: "Save" }).click();
    };
    await page.goto("/topics");
    await page.getByRole("link", { name: "clicks" }).click();
    await page.getByRole("link", { name: "Settings" }).click();
    await page.getByRole("button", { name: "Change retention.ms" }).click();
    await save("two hours");
    await dialog.getByText('retention.ms cannot be "two hours": write a duration such as').waitFor();
    await save("2h");
    await dialog.getByText("retention.ms changes from 7 days to 2 hours").waitFor();
    await dialog.getByText("Retention deletes about 900 of 1,200 records").waitFor();
    await tab.screenshot("task-retention-loss");
    expect(await consume()).toEqual({ old: 900, new: 300 });

    await dialog.getByRole("button", { name: "Change and delete records" }).click();
    await page
      .getByRole("row")
      .filter({ hasText: /^retention\.ms/ })
      .getByText("2 h")
      .waitFor();
    expect(await askUntil(consume, ({ old }) => old === undefined)).toEqual({ new: 300 });
  },
  300_000,
);
