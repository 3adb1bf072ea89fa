/** `weir cluster checklist` against one real broker. `long/cluster/production-page.test.ts` has a cluster that passes. */
import { expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Check } from "../../../../src/cli/doctor/doctor-rows.ts";
import { waitUntil } from "../../../chaos/cluster/stage.ts";
import { TestAuthority } from "../../../support/certificates.ts";
import { FakeS3, refusal } from "../../../support/fake-s3.ts";
import { getFreePortRun } from "../../../support/ports.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { mustRunTool, runTool, testIf } from "../../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../../support/weir-process.ts";

testIf(hasWeir, weirMissing)(
  "a single broker fails the checklist with its real faults, and is still healthy for `weir cluster`",
  async () => {
    using temporary = new TemporaryFolder("checklist");
    const folder = temporary.path;
    const authority = new TestAuthority();
    const { key, cert } = authority.issue("localhost", { days: 3 });
    writeFileSync(join(folder, "broker.pem"), key + cert);
    writeFileSync(join(folder, "ca.pem"), authority.cert);
    const kafkaPort = getFreePortRun(2);
    const store = `file:${join(folder, "store")}`;
    const settings = {
      "object.store": store,
      listeners: `PLAINTEXT://127.0.0.1:${kafkaPort},SSL://:${kafkaPort + 1}`,
      "ssl.keystore.location": "broker.pem",
      "ssl.truststore.location": "ca.pem",
      // DescribeConfigs shows only the general setting, which is `none`.
      "listener.name.ssl.ssl.client.auth": "required",
    };
    await using weir = await WeirProcess.start({ folder, kafkaPort, settings });
    const run = (...words: string[]) => runTool([weirExecutable, "cluster", ...words, "--bootstrap-server", weir.bootstrap]);
    const backup = `file:${join(folder, "backup")}`;
    const readRows = async (): Promise<Record<string, string>> => {
      const { exitCode, stdout, stderr } = await run("checklist", "--backup", backup, "--output", "json");
      expect({ exitCode, stderr }).toEqual({ exitCode: 1, stderr: "" });
      return Object.fromEntries((JSON.parse(stdout) as Check[]).map(({ check, verdict, detail }) => [check, `${verdict}: ${detail}`]));
    };

    await mustRunTool([weirExecutable, "backup", "create", backup, "--override", `object.store=${store}`]);
    expect(await readRows()).toMatchObject({
      brokers: "failed: 1 broker serves",
      zones: "failed: broker 1: broker.rack is not set",
      wal: "failed: broker 1: the WAL does not survive the loss of its machine",
      bucket: "failed: broker 1: object.store is in a folder",
      "peer port": "failed: broker 1: peer.listener takes any free port",
      "client tls": expect.stringMatching(/^ok/),
      "client login": expect.stringMatching(/^ok/),
      certificates: "failed: broker 1: a certificate expires within 3 days",
      acls: "failed: broker 1: there is no authorizer",
      "backup place": expect.stringMatching(/^failed: .* is not a bucket$/),
      "backup age": expect.stringMatching(/^ok: point 1 is /),
    });

    const missing = await run("checklist", "--backup", `file:${join(folder, "store")}`);
    expect(missing.stdout).toMatch(/^backup age +failed .* has no point/m);
    expect((await run("checklist", "--backup", "nonsense")).exitCode).toBe(2);
    expect((await run("checklist", "--profile", "vault")).exitCode).toBe(2);
    expect(await run()).toMatchObject({ exitCode: 0, stdout: expect.stringContaining("The cluster is healthy.") });
  },
  180_000,
);

testIf(hasWeir, weirMissing)(
  "a backup fails in the cluster's bucket under a second host name, and without its objects; an application's mistake fails nothing",
  async () => {
    using temporary = new TemporaryFolder("checklist");
    await using own = new FakeS3();
    await using other = new FakeS3();
    const environment = { AWS_ACCESS_KEY_ID: "key", AWS_SECRET_ACCESS_KEY: "secret", AWS_EC2_METADATA_DISABLED: "true" };
    const urlAt = (endpoint: string, prefix: string): string =>
      `s3://company/${prefix}?region=us-east-1&endpoint=${endpoint}&pathStyle=true`;
    const store = urlAt(own.endpoint, "weir");
    await using weir = await WeirProcess.start({
      folder: temporary.path,
      environment,
      settings: { "object.store": store, "upload.interval.ms": "50" },
    });
    const server = ["--bootstrap-server", weir.bootstrap];
    const run = (words: string[], stdin = "") => runTool([weirExecutable, ...words], { environment, stdin });
    const readRows = async (backup: string): Promise<Record<string, string>> => {
      const { stdout, stderr } = await run(["cluster", "checklist", "--backup", backup, "--output", "json", ...server]);
      expect(stderr).toBe("");
      return Object.fromEntries((JSON.parse(stdout) as Check[]).map(({ check, verdict, detail }) => [check, `${verdict}: ${detail}`]));
    };
    await run(["topic", "create", "orders", ...server]);
    const inSeconds = JSON.stringify({ value: "x", timestamp: Math.floor(Date.now() / 1_000) });
    expect(
      (
        await run(
          ["produce", "orders", "--format", "json", "--allow", "timestamp-unit", "--allow", "beyond-retention", ...server],
          `${inSeconds}\n`,
        )
      ).exitCode,
    ).toBe(0);
    await waitUntil("an upload", async () => ((await weir.readMetric("weir_upload_objects_total")) ?? 0) > 0);
    const [beside, apart] = [urlAt(own.endpoint.replace("127.0.0.1", "localhost"), "backup"), urlAt(other.endpoint, "backup")];
    for (const url of [beside, apart])
      expect((await run(["backup", "create", url, "--override", `object.store=${store}`])).exitCode).toBe(0);

    expect((await readRows(beside))["backup place"]).toStartWith("failed: s3://company/backup is in the cluster's bucket");
    expect(await readRows(apart)).toMatchObject({
      certificates: expect.stringMatching(/^ok/),
      "backup place": expect.stringMatching(/^ok/),
      "backup age": expect.stringMatching(/^ok: .* no object of it is missing$/),
    });
    for (const key of [...other.objects.keys()]) if (key.includes("backup/data/")) other.objects.delete(key);
    other.intercept = ({ query }) => (query.get("prefix")?.startsWith("weir/") ? refusal(403, "AccessDenied") : undefined);
    expect(await readRows(apart)).toMatchObject({
      health: expect.stringMatching(/^warning: The brokers are healthy, but an application/),
      "backup place": expect.stringMatching(/^unknown: .*AccessDenied/),
      "backup age": expect.stringMatching(/^failed: point 1 cannot be restored: data\/\S+ is missing$/),
    });
  },
  180_000,
);
