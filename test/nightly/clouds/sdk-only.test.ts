// Watches: src/objectstore/s3 src/objectstore/kinds/s3-kind.ts src/config/sdk-only.ts src/cli/doctor/doctor-direct.ts src/broker/system-world.ts
/** The option `sdkOnly` of an S3 URL, before a stand-in that fails only the requests of Weir's own client. */
import { expect } from "bun:test";
import { DIRECTORY_BUCKET, FakeDirectoryBucket } from "../../support/fake-directory-bucket.ts";
import { FakeS3, isDirect, refusal } from "../../support/fake-s3.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { createTopicRaw, fetchAll, produceValues } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { runTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

type Settings = Readonly<Record<string, string>>;

const environment = { AWS_ACCESS_KEY_ID: "test", AWS_SECRET_ACCESS_KEY: "test", AWS_EC2_METADATA_DISABLED: "true" };
const COMMON = { cloud: "none", "upload.interval.ms": "600000" };
const check = testIf(hasWeir, weirMissing);
const urlOf = (s3: FakeS3, place: string): string => `s3://${place}?endpoint=${s3.endpoint}&pathStyle=true`;

function breakDirect(s3: FakeS3): void {
  const { intercept } = s3;
  s3.intercept = (request) => (isDirect(request) ? refusal(500, "InternalError") : intercept(request));
}

/** Also forgets the requests. */
const takeDirect = (s3: FakeS3): readonly string[] =>
  s3.requests
    .splice(0)
    .filter(isDirect)
    .map(({ method, key }) => `${method} ${key}`);

function run(words: readonly string[], settings: Settings) {
  const all = { ...COMMON, listeners: "PLAINTEXT://127.0.0.1:0", "http.listener": "127.0.0.1:0", ...settings };
  const overrides = Object.entries(all).flatMap(([key, value]) => ["--override", `${key}=${value}`]);
  return runTool([weirExecutable, ...words, ...overrides], { environment });
}

/** Starts a broker, which must have the records `values`. It acknowledges one more, which is added to them, and is then killed. */
async function produceAndKill(folder: TemporaryFolder, settings: Settings, values: string[]): Promise<void> {
  await using weir = await WeirProcess.start({
    folder: folder.path,
    settings: { ...COMMON, ...settings },
    environment,
    readyTimeoutMs: 120_000,
  });
  // A new WAL's replica begins in the cluster's bucket, and the broker may be ready before it has moved to the zone's.
  if (settings.wal === "express:") await weir.waitForLog("wal.side-changed");
  using connection = await KafkaConnection.open(weir.kafkaPort);
  if (values.length === 0) await createTopicRaw(connection, "orders");
  else expect((await fetchAll(connection, "orders", 0)).map(({ value }) => value.toString())).toEqual(values);
  // Its upload is long enough for the job thread.
  values.push(Buffer.from(crypto.getRandomValues(new Uint8Array(300_000))).toString("base64"));
  expect((await produceValues(connection, "orders", 0, values.slice(-1))).errorCode).toBe(0);
  await weir.kill();
}

check(
  "the doctor and the log name the option, and with it no request is direct",
  async () => {
    using folder = new TemporaryFolder("sdk-only");
    await using s3 = new FakeS3();
    await using backups = new FakeS3();
    for (const server of [s3, backups]) breakDirect(server);
    const broken = { wal: "s3:", "object.store": urlOf(s3, "bucket/weir") };
    const examined = await run(["doctor", "--output", "json"], broken);
    const row = (JSON.parse(examined.stdout) as { check: string; remedy: string }[]).find(({ check }) => check === "direct requests");
    expect({ exitCode: examined.exitCode, ...row }).toMatchObject({ exitCode: 1, verdict: "failed" });
    {
      await using weir = WeirProcess.spawn({ folder: folder.path, settings: { ...COMMON, ...broken }, environment });
      await weir.waitForLog("add sdkOnly=true");
      await weir.kill();
    }
    expect(takeDirect(s3)).not.toEqual([]);

    const settings = { wal: "s3:", "object.store": row?.remedy.split(" ").at(-1) ?? "" };
    const values: string[] = [];
    for (let round = 0; round < 2; round++) await produceAndKill(folder, settings, values);
    const backup = ["backup", "create", `${urlOf(backups, "backups/weir")}&sdkOnly=true`];
    for (const words of [["doctor"], ["wal", "evacuate", "--node", "1"], ["audit"], backup])
      expect({ words, ...(await run(words, settings)) }).toMatchObject({ exitCode: 0 });
    expect(backups.objects.values().some(({ length }) => length > 256 * 1024)).toBe(true);
    expect([...takeDirect(s3), ...takeDirect(backups)]).toEqual([]);
  },
  300_000,
);

check(
  "the option of a WAL's bucket is turned on and off with records in that WAL, and is never stored",
  async () => {
    using folder = new TemporaryFolder("sdk-only-wal");
    await using cluster = new FakeS3();
    await using side = new FakeS3();
    const wal = urlOf(side, "wals/weir");
    const values: string[] = [];
    for (const option of ["", "&sdkOnly=true", ""]) {
      await produceAndKill(folder, { wal: wal + option, "object.store": urlOf(cluster, "bucket/weir") }, values);
      expect({ option, isDirect: takeDirect(side).length > 0 }).toEqual({ option, isDirect: option === "" });
    }
    const isStored = (text: string): boolean => cluster.requests.some(({ body }) => Buffer.from(body).includes(text));
    expect({ url: isStored(wal), option: isStored("sdkOnly") }).toEqual({ url: true, option: false });
  },
  300_000,
);

check(
  "express: follows object.store, and so does a takeover by a broker that does not name the bucket",
  async () => {
    using folder = new TemporaryFolder("sdk-only-express");
    await using cluster = new FakeS3();
    await using zone = new FakeS3();
    const bucket = new FakeDirectoryBucket(zone);
    for (const server of [cluster, zone]) breakDirect(server);
    const ofCluster = { "object.store": `${urlOf(cluster, "bucket/weir")}&sdkOnly=true`, "broker.rack": "a" };
    const values: string[] = [];
    await produceAndKill(folder, { ...ofCluster, wal: "express:", "zone.buckets": `b=${urlOf(zone, `${DIRECTORY_BUCKET}/weir`)}` }, values);
    expect(zone.objects.values().some(({ length }) => length > 256 * 1024)).toBe(true);
    expect(bucket.sessionCount).toBeGreaterThan(0);

    const settings = { ...COMMON, ...ofCluster, wal: "s3:", "node.id": "2" };
    await using other = await WeirProcess.start({ folder: folder.path, settings, environment, readyTimeoutMs: 120_000 });
    await other.waitForLog("takeover.done", 120_000);
    using connection = await KafkaConnection.open(other.kafkaPort);
    expect((await fetchAll(connection, "orders", 0)).map(({ value }) => value.toString())).toEqual(values);
    expect([...takeDirect(cluster), ...takeDirect(zone)]).toEqual([]);
  },
  300_000,
);
