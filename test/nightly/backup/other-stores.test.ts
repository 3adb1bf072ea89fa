// Watches: src/backup src/cli/offline/backup-session.ts src/objectstore/azure src/objectstore/s3
/** A running cluster on versitygw is saved to another cloud and to another account, and restored there. */
import { expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { startAzure, whyNoAzure } from "../../support/clouds/azure.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { createTopicRaw, fetchRecords, produceValues } from "../../support/raw-client.ts";
import { type S3Server, startFaultProxy, startS3Server, whyNoS3Server } from "../../support/s3-servers.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { runTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

type Environment = Readonly<Record<string, string>>;

/** Together they make an object that is read in several ranges. */
const VALUES = Array.from({ length: 30 }, () => randomBytes(500_000).toString("base64"));
const SETTINGS = { "segment.zstd.level": "0", "upload.size.bytes": "64MiB" };

const toUrl = ({ bucket, region, endpoint }: S3Server, prefix: string, through = endpoint): string =>
  `s3://${bucket}/${prefix}?region=${region}&endpoint=${through}&pathStyle=true`;
const toKeys = ({ credentials }: S3Server): Environment => ({
  AWS_ACCESS_KEY_ID: credentials.accessKeyId,
  AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
});

/** The broker runs. The commands reach its bucket through a proxy that notes their requests. */
async function startOriginal(cleanup: AsyncDisposableStack) {
  const folder = cleanup.use(new TemporaryFolder("backup")).path;
  const server = cleanup.use(await startS3Server("versitygw"));
  const proxy = cleanup.use(await startFaultProxy(server.endpoint, 1));
  const files = { AWS_SHARED_CREDENTIALS_FILE: join(folder, "credentials"), AWS_CONFIG_FILE: join(folder, "config") };
  const environment = { ...toKeys(server), ...files, AWS_EC2_METADATA_DISABLED: "true" };
  const options = { folder, environment, settings: { ...SETTINGS, "object.store": toUrl(server, "weir") } };
  {
    await using first = await WeirProcess.start(options);
    using connection = await KafkaConnection.open(first.kafkaPort);
    await createTopicRaw(connection, "orders");
    for (const value of VALUES) expect((await produceValues(connection, "orders", 0, [value])).errorCode).toBe(0);
    expect(await first.stop()).toBe(0);
  }
  cleanup.use(await WeirProcess.start(options));
  const run = (words: readonly string[], more: Environment = {}) =>
    runTool([weirExecutable, ...words], { cwd: folder, environment: { ...environment, ...more } });
  return {
    credentialsFile: files.AWS_SHARED_CREDENTIALS_FILE,
    source: ["--override", `object.store=${toUrl(server, "weir", proxy.endpoint)}`],
    urlBeside: (prefix: string) => toUrl(server, prefix),
    environment,
    run,
    async mustRun(words: readonly string[], more: Environment = {}): Promise<void> {
      const { exitCode, stdout, stderr } = await run(words, more);
      // A busy machine may show progress.
      expect({ exitCode, warning: /warn/i.test(stderr) }, stdout + stderr).toEqual({ exitCode: 0, warning: false });
    },
    async expectOnlyReads(): Promise<void> {
      const requests = await proxy.requests();
      // The proxy keeps 200.
      expect(requests.length).toBeLessThan(200);
      expect([...new Set(requests.map(({ method }) => method))]).toEqual(["GET"]);
    },
  };
}

async function expectRecords(store: string, environment: Environment): Promise<void> {
  using folder = new TemporaryFolder("restored");
  await using weir = await WeirProcess.start({ folder: folder.path, environment, settings: { "object.store": store } });
  using connection = await KafkaConnection.open(weir.kafkaPort);
  for (const [offset, value] of VALUES.entries()) {
    const fetch = () => fetchRecords(connection, "orders", 0, offset, { maxBytes: 1 });
    const { records } = await askUntil(fetch, ({ records }) => records.length > 0);
    expect(records[0]!.value.toString() === value, `offset ${offset}`).toBe(true);
  }
  expect((await produceValues(connection, "orders", 0, ["new"])).errorCode).toBe(0);
}

const whyNoS3 = hasWeir ? whyNoS3Server("versitygw") : weirMissing;
const whyNoClouds = whyNoS3 ?? whyNoAzure();

testIf(whyNoClouds === undefined, whyNoClouds ?? "", test.concurrent)(
  "a cluster on S3 is saved and restored in Azure, and its own bucket sees no write",
  async () => {
    await using cleanup = new AsyncDisposableStack();
    const original = await startOriginal(cleanup);
    const { setting, environment } = cleanup.use(await startAzure());
    const [backup, target] = [setting.replace("?", "/backup?"), setting.replace("?", "/restored?")];
    await original.mustRun(["backup", "create", backup, ...original.source], environment);
    await original.mustRun(["backup", "verify", backup], environment);
    await original.mustRun(["restore", "--from", backup, "--accept-data-loss", "--override", `object.store=${target}`], environment);
    await original.expectOnlyReads();
    await expectRecords(target, environment);
  },
  300_000,
);

testIf(whyNoS3 === undefined, whyNoS3 ?? "", test.concurrent)(
  "with --profile the backup's bucket has other keys than the cluster's",
  async () => {
    await using cleanup = new AsyncDisposableStack();
    const original = await startOriginal(cleanup);
    const vault = cleanup.use(await startS3Server("versitygw", "--access", "vault", "--secret", "vaultsecret"));
    writeFileSync(original.credentialsFile, "[vault]\naws_access_key_id = vault\naws_secret_access_key = vaultsecret\n");
    const [backup, target] = [toUrl(vault, "backup"), original.urlBeside("restored")];
    const refused = await original.run(["backup", "create", backup, ...original.source]);
    expect(refused.exitCode).not.toBe(0);
    expect(refused.stderr).toContain("store-access-denied");
    await original.mustRun(["backup", "create", backup, "--profile", "vault", ...original.source]);
    await original.mustRun(["backup", "verify", backup, "--profile", "vault"]);
    // A container's role that would be accepted does not take the place of a mistyped profile.
    const role = { AccessKeyId: "vault", SecretAccessKey: "vaultsecret", Token: "", Expiration: "2100-01-01T00:00:00Z" };
    await using container = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => Response.json(role) });
    const mistyped = await original.run(["backup", "list", backup, "--profile", "fault"], {
      AWS_CONTAINER_CREDENTIALS_FULL_URI: container.url.href,
    });
    expect(mistyped.exitCode).not.toBe(0);
    expect(mistyped.stderr).toContain("[fault]");
    await original.mustRun([
      "restore",
      "--from",
      backup,
      "--profile",
      "vault",
      "--accept-data-loss",
      "--override",
      `object.store=${target}`,
    ]);
    await original.expectOnlyReads();
    await expectRecords(target, original.environment);
  },
  300_000,
);
