/** `weir doctor` and `weir cluster brokers` with a remote side. The side's bucket is a stand-in. */
import { expect } from "bun:test";
import { FakeDirectoryBucket } from "../../../support/fake-directory-bucket.ts";
import { FakeS3, refusal, type SeenRequest } from "../../../support/fake-s3.ts";
import { MetadataService } from "../../../support/metadata-service.ts";
import { getFreePorts } from "../../../support/ports.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { mustRunTool, runTool, testIf } from "../../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../../support/weir-process.ts";

const take = testIf(hasWeir, weirMissing);
const environment = { AWS_ACCESS_KEY_ID: "key", AWS_SECRET_ACCESS_KEY: "secret" };

async function examine(folder: TemporaryFolder, settings: Readonly<Record<string, string>>) {
  const all = { "object.store": "file:store", listeners: "PLAINTEXT://127.0.0.1:0", "http.listener": "", ...settings };
  const overrides = Object.entries(all).flatMap(([key, value]) => ["--override", `${key}=${value}`]);
  const { exitCode, stdout } = await runTool([weirExecutable, "doctor", "--output", "json", ...overrides], {
    cwd: folder.path,
    environment,
  });
  const rows = JSON.parse(stdout) as readonly { readonly check: string; readonly verdict: string }[];
  return { exitCode, stdout, verdicts: Object.fromEntries(rows.map(({ check, verdict }) => [check, verdict])) };
}

take("the bucket of wal=s3:// is tried and left empty, and each of its faults fails a row", async () => {
  using folder = new TemporaryFolder("doctor-sides");
  await using stub = new FakeS3();
  const wal = `s3://side/wal?region=us-east-1&endpoint=${stub.endpoint}&pathStyle=true`;
  const healthy = await examine(folder, { wal });
  expect(healthy).toMatchObject({ exitCode: 0, verdicts: { device: "ok", "WAL bucket": "ok", "WAL bucket delete": "ok" } });
  expect(healthy.stdout).not.toMatch(/memory|volatile/);
  expect(stub.objects.size).toBe(0);

  stub.refuseDelete = () => "AccessDenied";
  stub.intercept = ({ headers }: SeenRequest) => void headers.delete("if-none-match");
  const verdicts = { "WAL bucket": "ok", "WAL bucket conditional writes": "failed", "WAL bucket delete": "failed" };
  expect(await examine(folder, { wal })).toMatchObject({ exitCode: 1, verdicts });
  stub.intercept = () => refusal(403, "AccessDenied");
  expect(await examine(folder, { wal })).toMatchObject({ exitCode: 1, verdicts: { "WAL bucket": "failed" } });
});

take("a running broker with wal=s3: is shown and recognized without node.id, and a dead one fails nothing", async () => {
  using folder = new TemporaryFolder("doctor-peers");
  const [port = 0] = getFreePorts(1);
  const own = { wal: "s3:", listeners: `PLAINTEXT://127.0.0.1:${port}` };
  const weir = await WeirProcess.start({ folder: folder.path, kafkaPort: port, settings: { ...own, "node.id": "7" } });
  try {
    const shown = await mustRunTool([weirExecutable, "cluster", "brokers", "--output", "json", "--bootstrap-server", weir.bootstrap]);
    expect(JSON.parse(shown)).toMatchObject([{ wal: "s3:", sides: [{ kind: "bucket", number: 1 }], survives: "all-machines" }]);
    const beside = await examine(folder, own);
    expect(beside).toMatchObject({ exitCode: 0, verdicts: { "advertised PLAINTEXT": "ok" } });
    const reached = { "peer port of broker 7": "ok", "listener of broker 7": "ok" };
    expect(await examine(folder, { wal: "s3:" })).toMatchObject({ exitCode: 0, verdicts: reached });
  } finally {
    await weir.kill();
  }
  const dead = { "peer port of broker 7": "warning", "listener of broker 7": "warning" };
  expect(await examine(folder, { wal: "s3:" })).toMatchObject({ exitCode: 0, verdicts: dead });
});

take("each zone bucket is tried, and one that is listed under another zone than its own fails the check", async () => {
  using folder = new TemporaryFolder("doctor-zones");
  await using stub = new FakeS3();
  const directory = new FakeDirectoryBucket(stub);
  await using metadata = new MetadataService();
  const urlIn = (zoneId: string): string => `s3://fast--${zoneId}--x-s3/weir?region=us-east-1&endpoint=${stub.endpoint}&pathStyle=true`;
  const settings = { wal: "express:", cloud: "aws", "cloud.metadata.url": metadata.url };
  const examineAs = (rack: string) =>
    examine(folder, { ...settings, "broker.rack": rack, "zone.buckets": `a=${urlIn("use1-az4")},b=${urlIn("use1-az6")}` });
  const verdicts = { "zone bucket a": "ok", "zone bucket b conditional writes": "ok", "zone ids": "ok", "loss of a zone": "ok" };
  expect(await examineAs("a")).toMatchObject({ exitCode: 0, verdicts });
  expect(stub.objects.size).toBe(0);
  expect(directory.sessionCount).toBeGreaterThan(0);
  expect(await examineAs("b")).toMatchObject({ exitCode: 1, verdicts: { "zone ids": "failed", "loss of a zone": "failed" } });
});
