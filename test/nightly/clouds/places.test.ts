// Watches: src/objectstore/azure src/objectstore/gcs src/objectstore/oss src/objectstore/kinds test/support/clouds
/** Each vendor's store wherever a bucket can be named. `bun test/chaos/cluster.ts takeovers --wal bucket: --store gcs` is the full run. */
import { describe, expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { hasLoadClients, noLoadClients } from "../../chaos/cluster/load-clients.ts";
import { waitUntil } from "../../chaos/cluster/stage.ts";
import { runCluster } from "../../chaos/cluster.ts";
import { ALWAYS_PARCELS, ZonedBrokers } from "../../conformance/support/zoned-brokers.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { canOwnMachines } from "../../support/own-machine.ts";
import { createTopicRaw, fetchAll, produceValues } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { runTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";
import { CLOUD_KINDS, startStore, type WeirStore, whyNoStore } from "../../support/weir-store.ts";

const VALUES = ["first", "second", "third"].map((word) => word.repeat(1000));

/** Another folder of the same bucket. */
const beside = ({ setting }: WeirStore, folder: string): string => setting.replace(/^(\w+:\/\/[^/?]+)[^?]*/, `$1/${folder}`);

async function readValues({ kafkaPort }: WeirProcess): Promise<readonly string[]> {
  using connection = await KafkaConnection.open(kafkaPort);
  return (await fetchAll(connection, "orders", 0)).map(({ value }) => value.toString());
}

describe.each([...CLOUD_KINDS])("%s", (kind) => {
  const whyNot = hasWeir ? whyNoStore(kind) : weirMissing;
  const check = testIf(whyNot === undefined, whyNot ?? "", test.concurrent);

  async function startScene(cleanup: AsyncDisposableStack) {
    const folder = cleanup.use(new TemporaryFolder("places")).path;
    return { folder, store: cleanup.adopt(await startStore(kind, folder), (store) => store.stop()) };
  }

  const whyNoRun = whyNot ?? (hasLoadClients ? (canOwnMachines ? undefined : "needs root and unshare") : noLoadClients);
  testIf(whyNoRun === undefined, whyNoRun ?? "", test.concurrent)(
    "with wal=bucket:, a killed and a frozen broker are taken over, and no record is lost or doubled",
    async () => {
      const load = { rounds: 2, seconds: 0.5, seed: 1, transactions: false, partitions: 6, rate: 0.2 };
      const result = await runCluster({ server: "weir", store: kind, wal: "bucket:", scenario: "takeovers", brokers: 3, ...load });
      expect(result.findings).toEqual([]);
      expect(result.acknowledged).toBeGreaterThan(0);
    },
    300_000,
  );

  check("a mirror loses its device, weir restore reads its side in another folder, and audit and doctor find nothing", async () => {
    await using cleanup = new AsyncDisposableStack();
    const { folder, store } = await startScene(cleanup);
    const { environment } = store;
    const device = join(folder, "wal");
    const wal = `mirror:file:${device}?size=64MiB,${beside(store, "sides")}`;
    const settings = { "object.store": store.setting, wal, "upload.interval.ms": "600000" };
    const run = async (...words: string[]): Promise<string> => {
      const overrides = Object.entries(settings).flatMap(([key, value]) => ["--override", `${key}=${value}`]);
      const { exitCode, stdout, stderr } = await runTool([weirExecutable, ...words, ...overrides], { cwd: folder, environment });
      expect(exitCode, stdout + stderr).toBe(0);
      return stdout;
    };
    await using first = await WeirProcess.start({ folder, settings, environment });
    await first.waitForLog("wal.side-changed");
    using connection = await KafkaConnection.open(first.kafkaPort);
    await createTopicRaw(connection, "orders");
    for (const value of VALUES) expect((await produceValues(connection, "orders", 0, [value])).errorCode).toBe(0);
    await first.kill();
    rmSync(device);

    await run("restore");
    await using second = await WeirProcess.start({ folder, settings, environment });
    expect(await readValues(second)).toEqual(VALUES);
    expect(await second.stop()).toBe(0);
    await run("audit", "--scrub");
    const rows = await run("doctor", "--override", "listeners=PLAINTEXT://127.0.0.1:0", "--override", "http.listener=127.0.0.1:0");
    expect(rows).toContain("WAL bucket conditional writes");
    // The folder has a random name.
    expect(rows.replaceAll(folder, "")).not.toMatch(/\b(?:S3|AWS|EBS|gp3|s3:)/);
  });

  check("relayed records travel in parcels through zone.buckets", async () => {
    await using cleanup = new AsyncDisposableStack();
    const { store } = await startScene(cleanup);
    const buckets = `a=${beside(store, "zone-a")},b=${beside(store, "zone-b")}`;
    const settings = { "object.store": store.setting, "zone.buckets": buckets, ...ALWAYS_PARCELS };
    await using cluster = await ZonedBrokers.start(["a", "b"], { settings, environment: store.environment });
    await cluster.createTopic("orders", [1]);
    using relay = await cluster.reach(1, { clientId: "zone=b" });
    const sent: string[] = [];
    const count = () =>
      Promise.all([cluster.sum([2], "weir_zone_bucket_parcels_total"), cluster.sum([1, 2], "weir_parcel_failures_total")]);
    // Records cross directly in the first request, while the relay notes its bucket, and when a parcel is late.
    await waitUntil("a record has travelled through the bucket of zone b", async () => {
      const [value, [parcels, failures]] = [`${sent.length}`.repeat(100_000), await count()];
      if ((await produceValues(relay, "orders", 0, [value])).errorCode !== 0) return false;
      sent.push(value);
      const [parcelsNow, failuresNow] = await count();
      return parcelsNow > parcels && failuresNow === failures;
    });
    expect(await readValues(cluster.get(1))).toEqual(sent);
  });
});
