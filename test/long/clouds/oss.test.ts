/** `oss://` behind the fault proxy, and real brokers on its stand-in. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { SystemClock } from "../../../src/base/system/system-clock.ts";
import { SystemRandom } from "../../../src/base/system/system-random.ts";
import type { TopicTable } from "../../../src/console/api/tables/table-schemas.ts";
import { makeOssDialect, OssStore } from "../../../src/objectstore/oss/oss-store.ts";
import { DEFAULT_RETRY_POLICY, RetryingStore } from "../../../src/objectstore/retrying-store.ts";
import { FakeAlibabaSts } from "../../support/clouds/alibaba-sts.ts";
import { type FakeOss, OSS_BUCKET, OSS_KEYS, OSS_REGION, startOss } from "../../support/clouds/oss.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { hasReader, NO_READERS, runPasted } from "../../support/lake/readers.ts";
import { askUntil, LocalBrokers } from "../../support/local-brokers.ts";
import { MetadataService } from "../../support/metadata-service.ts";
import { createTopicRaw, fetchAll, produceValues } from "../../support/raw-client.ts";
import { type FaultProxy, startFaultProxy } from "../../support/s3-servers.ts";
import { describeStore } from "../../support/store-suite.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { runTool, testIf } from "../../support/tools.ts";
import { hasWeir, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const TIMEOUT_MS = 180_000;
const clock = new SystemClock();
const withBrokers = testIf(hasWeir, weirMissing, test.concurrent);

describe("behind the fault proxy", () => {
  let oss: FakeOss;
  let proxy: FaultProxy;
  const open = (prefix: string) => {
    const dialect = makeOssDialect({ bucket: OSS_BUCKET, prefix, region: OSS_REGION, endpoint: proxy.endpoint }, OSS_KEYS, clock);
    const policy = { ...DEFAULT_RETRY_POLICY, maxAttempts: 30, firstPauseMs: 1, maxPauseMs: 5 };
    return new RetryingStore(new OssStore(dialect, { clock, prefix }), clock, new SystemRandom(), policy);
  };

  beforeAll(async () => {
    oss = await startOss();
    proxy = await startFaultProxy(oss.endpoint, 1);
    await proxy.configure({ methods: ["GET"], internalErrorRate: 0.15, resetRequestRate: 0.15 });
  }, 300_000);

  afterAll(async () => {
    await proxy?.[Symbol.asyncDispose]();
    await oss?.[Symbol.asyncDispose]();
  });

  describeStore(() => open("odd.prefix/a=b+c@d"), TIMEOUT_MS);

  test.each(["dropResponseRate", "apply5xxRate"])("a create that was applied has an unknown outcome after %s", async (fault) => {
    await proxy.configure({ [fault]: 1 });
    await expect(open("weir").createOnce(fault, Buffer.from("mine"))).rejects.toMatchObject({ code: "store-outcome-unknown" });
    expect(oss.objects.has(`weir/${fault}`)).toBe(true);
  });
});

withBrokers(
  "with RRSA no produce fails while STS hangs, an evacuation logs in too, and no log has a secret",
  async () => {
    using folder = new TemporaryFolder("oss");
    await using oss = await startOss();
    await using sts = Object.assign(new FakeAlibabaSts(oss, folder.path), { lifetimeMs: 10_000 });
    await using cluster = new LocalBrokers();
    const environment = { ...sts.environment, ALIBABA_CLOUD_ACCESS_KEY_ID: "", ALIBABA_CLOUD_ACCESS_KEY_SECRET: "" };
    const settings = { "object.store": oss.setting, wal: "bucket:" };
    await cluster.add(1, settings, weirExecutable, environment);
    using connection = await KafkaConnection.open(cluster.get(1).kafkaPort);
    await createTopicRaw(connection, "orders");
    sts.intercept = async () => {
      sts.intercept = () => undefined;
      await Bun.sleep(5_000);
      return undefined;
    };
    const sent: string[] = [];
    const firstEndsMs = Math.max(...[...oss.accounts.values()].map(({ endsMs = 0 }) => endsMs));
    const produce = async (): Promise<number> => {
      sent.push(`record ${sent.length}`);
      expect((await produceValues(connection, "orders", 0, sent.slice(-1))).errorCode).toBe(0);
      return Date.now();
    };
    await askUntil(produce, (nowMs) => nowMs > firstEndsMs, TIMEOUT_MS);
    await cluster.add(2, settings, weirExecutable, environment);
    await produce();
    await cluster.get(1).kill();

    using other = await KafkaConnection.open(cluster.get(2).kafkaPort);
    const read = () => fetchAll(other, "orders", 0).catch(() => []);
    const records = await askUntil(read, ({ length }) => length > 0, TIMEOUT_MS);
    expect(records.map(({ value }) => value.toString())).toEqual(sent);
    const logs = [1, 2].map((id) => cluster.get(id).log() + cluster.get(id).errorOutput()).join();
    expect(sts.secrets.filter((secret) => logs.includes(secret))).toEqual([]);
  },
  TIMEOUT_MS,
);

withBrokers(
  "after versioning is switched on, nothing is acknowledged, and a start and doctor name the cause",
  async () => {
    await using oss = await startOss();
    await using metadata = new MetadataService();
    await using cluster = new LocalBrokers();
    const inCloud = { cloud: "alibaba", "cloud.metadata.url": metadata.url, "broker.rack": "auto" };
    const settings = { "object.store": oss.setting, wal: "bucket:", ...inCloud };
    await cluster.add(1, settings, weirExecutable, oss.environment);
    expect(await cluster.run(1, ["cluster", "describe"])).toContain("cn-hangzhou-h");
    using connection = await KafkaConnection.open(cluster.get(1).kafkaPort);
    await createTopicRaw(connection, "orders");
    expect((await produceValues(connection, "orders", 0, ["before"])).errorCode).toBe(0);

    oss.versioning = "Enabled";
    const produced = produceValues(connection, "orders", 0, ["after"]).catch(() => undefined);
    await cluster.get(1).waitForLog("store.fault", TIMEOUT_MS);
    expect(cluster.get(1).log()).toContain("never had versioning");
    await cluster.get(1).kill();
    expect((await produced)?.errorCode).not.toBe(0);

    const ports = { listeners: "PLAINTEXT://127.0.0.1:0", "http.listener": "127.0.0.1:0" };
    const overrides = Object.entries({ ...settings, ...ports }).flatMap(([key, value]) => ["--override", `${key}=${value}`]);
    const run = (verb: string) => runTool([weirExecutable, verb, ...overrides], { environment: oss.environment });
    expect(await run("start")).toMatchObject({ exitCode: 2, stderr: expect.stringContaining("never had versioning") });
    const { stdout } = await run("doctor");
    expect(stdout).toMatch(/^versioning +failed/m);
    expect(stdout).toContain("this machine is in cn-hangzhou-h");
  },
  TIMEOUT_MS,
);

testIf(hasWeir && hasReader("pyiceberg"), hasWeir ? NO_READERS : weirMissing, test.concurrent)(
  "PyIceberg reads a table in OSS with the lines that the API gives",
  async () => {
    await using oss = await startOss();
    await using cluster = new LocalBrokers();
    await cluster.add(1, { "object.store": oss.setting, "upload.interval.ms": "100" }, weirExecutable, oss.environment);
    await cluster.post(1, "/topics", { name: "orders", partitions: 1, settings: { "weir.table": "append" } });
    await cluster.post(1, "/topics/orders/records", { total: 7 });
    const describeTable = () => cluster.read<TopicTable>(1, "/topics/orders/table");
    const { readers, detail } = await askUntil(describeTable, ({ table }) => table?.rows === "1", TIMEOUT_MS);
    expect(detail?.location).toStartWith(`oss://${OSS_BUCKET}/weir/tables/`);
    const keys = { AWS_ACCESS_KEY_ID: OSS_KEYS.accessKeyId, AWS_SECRET_ACCESS_KEY: OSS_KEYS.accessKeySecret };
    expect(await runPasted("pyiceberg", readers!.pyiceberg, keys)).toContain(Buffer.from('{"total":7}').toHex().toUpperCase());
  },
  TIMEOUT_MS,
);
