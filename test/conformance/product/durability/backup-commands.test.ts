/** `weir backup` and `weir restore --from` as people type them, and as the Helm chart does. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { cpSync, existsSync, mkdirSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { hasKubernetes, noKubernetes, renderChart } from "../../../chaos/deployment/helm.ts";
import { resolveEnvironment } from "../../../chaos/deployment/pod-environment.ts";
import { FakeS3, refusal } from "../../../support/fake-s3.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { mustRunTool, runTool, testIf } from "../../../support/tools.ts";
import { cleanEnvironment, hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../../support/weir-process.ts";

const TIMEOUT_MS = 300_000;
const KEYS = { AWS_ACCESS_KEY_ID: "reader", AWS_SECRET_ACCESS_KEY: "secret" };
const folder = new TemporaryFolder("backup-commands");
const s3 = new FakeS3();
const toUrl = (server: FakeS3, prefix: string) => `s3://bucket/${prefix}?region=us-east-1&endpoint=${server.endpoint}&pathStyle=true`;
const cluster = `--override object.store=${toUrl(s3, "weir")}`;
const testWeir = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing, test.concurrent)(name, body, TIMEOUT_MS);
const weir = (line: string, environment = {}) =>
  runTool([weirExecutable, ...line.split(" ")], { cwd: folder.path, environment: { ...KEYS, ...environment }, timeoutMs: TIMEOUT_MS });
/** A command that takes more than five seconds, as on a busy machine, writes its progress to stderr. */
const ONLY_PROGRESS = expect.stringMatching(
  /^(?:(?:.* done; \d+ objects copied|\d+ pages read|(?:waiting for|looking for|pruning:) .*)\n)*$/,
);
const ending = (exitCode: number, words: string) => ({ exitCode, stderr: expect.stringContaining(words) });

async function ask(line: string) {
  const result = await weir(`${line} --output json`);
  expect(result).toMatchObject({ exitCode: 0, stderr: ONLY_PROGRESS });
  return JSON.parse(result.stdout);
}

/** The only point of ./vault. */
let point: { readonly time: string; readonly timeMs: number };

beforeAll(async () => {
  if (!hasWeir) return;
  const broker = await WeirProcess.start({ folder: folder.path, settings: { "object.store": toUrl(s3, "weir") }, environment: KEYS });
  try {
    await mustRunTool([weirExecutable, "produce", "orders", "--bootstrap-server", broker.bootstrap], { stdin: "one\n" });
    await broker.stop();
  } finally {
    await broker.kill();
  }
  point = await ask(`backup create ./vault ${cluster}`);
}, TIMEOUT_MS);
afterAll(async () => {
  await s3[Symbol.asyncDispose]();
  folder[Symbol.dispose]();
});

testWeir("a duration without a unit is refused, and prunes nothing", async () => {
  for (const line of [`create ./vault ${cluster} --keep 86400`, `create ./vault ${cluster} --every 30`, "list ./vault --max-age 3600"])
    expect(await weir(`backup ${line}`)).toMatchObject(ending(2, "add a unit"));
  expect(await ask("backup list ./vault --max-age 1h")).toMatchObject([{ point: 1, time: point.time, topics: 1 }]);
});

testWeir("a point is found by its number, and by its time with or without milliseconds", async () => {
  for (const time of [point.time, point.time.replace(/\.\d+/, ""), "1"])
    expect(await ask(`backup verify ./vault --at ${time}`)).toMatchObject({ point: 1, faultCount: 0 });
  for (const time of [new Date(point.timeMs - 1).toISOString(), "-2h"])
    expect(await weir(`backup verify ./vault --at ${time}`)).toMatchObject(ending(2, `its oldest point is of ${point.time}`));
  expect(await weir(`backup verify ./vault --at ${point.time.slice(0, -1)}`, { TZ: "America/Lima" })).toMatchObject(
    ending(0, "names no time zone"),
  );
  for (const time of ["-2", "yesterday"])
    expect(await weir(`backup verify ./vault --at ${time}`)).toMatchObject(ending(2, "use a time of `weir backup list`"));
});

testWeir("a wrong URL is not blamed on object.store, and its secret is not repeated", async () => {
  const missing = await weir("backup list ./missing");
  expect(missing.stderr).not.toContain("object.store");
  expect(missing).toMatchObject(ending(2, "the backup file:./missing has no such bucket or folder"));
  const secret = toUrl(s3, "vault").replace("//", "//name:hunter2@");
  for (const line of [`backup list ${secret}`, `backup list ./vault ${secret}`, `restore ${secret}`]) {
    const result = await weir(line);
    expect(result.stderr).not.toContain("hunter2");
    expect(result).toMatchObject(ending(2, "s3://***@bucket"));
  }
});

testWeir("the preview of a restore names its target and creates no folder", async () => {
  const restore = "restore --from ./vault --override object.store=file:new/objects";
  const preview = await weir(`${restore} --output json`);
  expect(preview).toMatchObject(ending(2, "for object.store file:new/objects, repeat the command with --accept-data-loss"));
  expect(JSON.parse(preview.stdout)).toMatchObject({ point: 1, clusterId: null });
  expect(existsSync(join(folder.path, "new"))).toBe(false);
  expect(await ask(`${restore} --accept-data-loss`)).toMatchObject({ point: 1, clusterId: expect.any(String), faults: [] });
  expect(await weir(restore)).toMatchObject(ending(2, "holds a cluster already"));
});

testWeir("a backup and a restore warn if `sse` overrides the default key of the bucket that they write to", async () => {
  await using target = new FakeS3();
  const listWarnings = async (line: string) => (await weir(line)).stderr.match(/^weir: warning: .*sseKmsKeyId=KEY-ARN/gm) ?? [];
  const [vault, restored] = [`${toUrl(target, "vault")}&sse=AES256`, `${toUrl(target, "restored")}&sse=aws:kms`];
  expect(await listWarnings(`backup create ${vault} ${cluster}&sse=aws:kms`)).toEqual([
    expect.stringMatching(/bucket\/vault.*sse=AES256 overrides/),
  ]);
  expect(await listWarnings(`restore --from ${vault} --override object.store=${restored}`)).toEqual([
    expect.stringMatching(/bucket\/restored.*sse=aws:kms without sseKmsKeyId/),
  ]);
});

testWeir("a mistyped profile is refused, also on a machine with an identity of its own", async () => {
  const role = { AccessKeyId: "machine", SecretAccessKey: "secret", Token: "token", Expiration: "2100-01-01T00:00:00Z" };
  await using identity = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => Response.json(role) });
  const environment = { AWS_CONTAINER_CREDENTIALS_FULL_URI: identity.url.href };
  expect(await weir(`backup list ${toUrl(s3, "vault")} --profile valut`, environment)).toMatchObject(ending(1, "[valut]"));
});

testWeir("a copy of the cluster's folder is refused until it has moved, and another path of the folder is not", async () => {
  const place = join(folder.path, "places");
  mkdirSync(place);
  await using broker = await WeirProcess.start({ folder: place, settings: { "object.store": `file:${place}/first` } });
  await broker.stop();
  const create = (name: string) => `backup create ./places/vault --override object.store=file:places/${name}`;
  await ask(create("first"));
  cpSync(join(place, "first"), join(place, "copy"), { recursive: true, preserveTimestamps: true });
  expect(await weir(create("copy"))).toMatchObject(ending(2, "--moved-after 1 (backup-other-bucket)"));
  symlinkSync("first", join(place, "link"));
  // A file system without creation times cannot tell that.
  const isKnown = statSync(place).birthtimeMs > 0;
  expect(await ask(create(isKnown ? "link" : "../places/first/"))).toMatchObject({ point: 2 });
  expect(await ask(`${create("copy")} --moved-after 2`)).toMatchObject({ point: 3, sourceBucket: expect.stringMatching(/copy$/) });
  expect((await weir("backup list ./places/vault")).stdout).toMatch(/^ *3 .*moved to .*copy$/m);
});

testWeir("--max-age fails for a backup without a point", async () => {
  cpSync(join(folder.path, "vault", "weir.backup"), join(folder.path, "begun", "weir.backup"));
  expect(await weir("backup list ./begun --max-age 1h")).toMatchObject(ending(1, "(backup-too-old)"));
});

testWeir("a short --keep adds its point and prunes nothing, until `backup prune` gets consent", async () => {
  for (let count = 0; count < 2; count++) await ask(`backup create ./long ${cluster} --keep 30d`);
  // The shortest --keep is a second, and both points must be older.
  await Bun.sleep(1_200);
  expect(await weir(`backup create ./long ${cluster} --keep 1s`)).toMatchObject(ending(1, "would delete 2 of the 3 points"));
  expect(await weir("backup prune ./long --keep 1s")).toMatchObject(ending(2, "(data-loss-not-accepted)"));
  expect(await weir("backup prune ./long --keep 6m")).toMatchObject(ending(2, "6min for minutes"));
  expect(await ask("backup prune ./long --keep 1s --accept-data-loss")).toMatchObject({ pruned: { points: 2 } });
  expect(await ask("backup list ./long")).toMatchObject([{ point: 3 }]);
});

testWeir("--every reports a failed point, goes on, and ends with 0 on SIGTERM", async () => {
  await using vault = new FakeS3();
  vault.intercept = () => refusal(403, "AccessDenied");
  const words = `backup create ${toUrl(vault, "vault")} ${cluster} --every 1s --output json`.split(" ");
  await using child = Bun.spawn([weirExecutable, ...words], { env: { ...cleanEnvironment(), ...KEYS }, stdout: "pipe", stderr: "pipe" });
  const readUntil = async (stream: ReadableStream<Uint8Array>, end: string): Promise<string> => {
    let text = "";
    for await (const chunk of stream.values({ preventCancel: true })) {
      text += Buffer.from(chunk).toString();
      if (text.includes(end)) break;
    }
    return text;
  };
  expect(await readUntil(child.stderr, "(store-access-denied)")).toContain("weir: the backup s3://bucket/vault ");
  vault.intercept = () => undefined;
  expect(await readUntil(child.stdout, "\n")).toStartWith('{"point":1,');
  child.kill("SIGTERM");
  expect(await child.exited).toBe(0);
});

testIf(hasWeir && hasKubernetes, hasWeir ? noKubernetes : weirMissing, test.concurrent)(
  "the chart's CronJob adds a point, with the profile's keys for the backup alone",
  async () => {
    await using vault = new FakeS3();
    const file = join(folder.path, "aws-config");
    writeFileSync(file, "[profile vault]\naws_access_key_id=writer\naws_secret_access_key=secret\n");
    const backup = {
      url: toUrl(vault, "vault"),
      credentialsSecret: "keys",
      profile: "vault",
      env: [{ name: "AWS_CONFIG_FILE", value: file }],
    };
    const manifests = await renderChart({ objectStore: { url: toUrl(s3, "weir") }, settings: { "upload.interval.ms": 500 }, backup });
    const [container] = manifests.find(({ kind }) => kind === "CronJob")!.spec.jobTemplate.spec.template.spec.containers;
    const environment = await resolveEnvironment({}, container, async () => KEYS);
    const result = await runTool([weirExecutable, ...container.args], { cwd: folder.path, environment, timeoutMs: TIMEOUT_MS });
    expect(result).toMatchObject({ exitCode: 0, stderr: ONLY_PROGRESS, stdout: expect.stringMatching(/^point 1 of .*copied [1-9]/) });
    const listKeys = ({ requests }: FakeS3) =>
      new Set(requests.map(({ headers }) => /Credential=(\w+)/.exec(headers.get("authorization")!)![1]));
    expect([listKeys(s3), listKeys(vault)]).toEqual([new Set(["reader"]), new Set(["writer"])]);
  },
  TIMEOUT_MS,
);
