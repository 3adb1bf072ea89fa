/** An S3 store whose credentials come from stand-ins for the sources of the AWS default chain. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { CredentialWatch } from "../../../../src/objectstore/credential-watch.ts";
import { AwsChain } from "../../../../src/objectstore/s3/aws-chain.ts";
import { S3Store, type S3StoreOptions } from "../../../../src/objectstore/s3/s3-store.ts";
import { AwsSts, NO_AWS_SOURCE, ROLE_ARN, stsRefusal } from "../../../support/clouds/aws-sts.ts";
import { DIRECTORY_BUCKET } from "../../../support/fake-directory-bucket.ts";
import { FakeS3, refusal } from "../../../support/fake-s3.ts";
import { askUntil } from "../../../support/local-brokers.ts";
import { getFreePorts } from "../../../support/ports.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { setVariables } from "../../../support/variables.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { RecordingLogger } from "../../support/recording-telemetry.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";

const BYTES = Uint8Array.of(1);
let stack: AsyncDisposableStack;
let clock: ManualClock;
let s3: FakeS3;
let sts: AwsSts;
let warnings: string[];
let readFailing: () => number;

beforeEach(() => {
  stack = new AsyncDisposableStack();
  [clock, s3, sts, warnings] = [new ManualClock(), stack.use(new FakeS3()), stack.use(new AwsSts()), []];
  stack.use(setVariables(sts.environment));
  s3.intercept = sts.judge;
});
afterEach(() => stack.disposeAsync());

function open(more: Partial<S3StoreOptions> = {}): S3Store {
  const logger = Object.assign(new RecordingLogger(), { warn: (_: string, message: string) => void warnings.push(message) });
  const observedGauge = (_name: string, _help: string, read: () => number): void => {
    readFailing = read;
  };
  const credentialWatch = new CredentialWatch(clock, logger, { observedGauge, observedSeries() {} });
  const place = { bucket: "bucket", prefix: "", region: "eu-central-1", endpoint: s3.endpoint, pathStyle: true };
  return stack.adopt(new S3Store({ ...place, clock, crc32c: tableCrc32c, credentialWatch, ...more }), (store) => store.close());
}

/** Lets time pass for the store and for S3's Date header. */
async function pass(ms: number): Promise<void> {
  s3.clockOffsetMs += ms;
  await clock.advance(ms);
}

const writeUntil = (store: S3Store, isDone: () => boolean) => askUntil(() => store.put("a", BYTES), isDone);

test.each([
  ["the SDK", {}],
  ["the direct client", { isDirect: true }],
  ["a directory bucket", { isDirect: true, bucket: DIRECTORY_BUCKET }],
])("with %s, no create fails when the sessions are revoked", async (_, options) => {
  const store = open(options);
  await store.put("a", BYTES);
  sts.revoke();
  const results = await Promise.all(["a", "b", "c"].map((key) => store.createOnce(key, BYTES)));
  expect([results.map(({ outcome }) => outcome), sts.requestCount]).toEqual([["exists", "created", "created"], 2]);
});

test("a policy's denial keeps its remedy, and asks STS once", async () => {
  const store = open();
  s3.intercept = () => refusal(403, "AccessDenied");
  const denial = { code: "store-access-denied", remedy: expect.stringContaining("s3:PutObject") };
  for (let left = 5; left > 0; left--) await expect(store.put("a", BYTES)).rejects.toMatchObject(denial);
  expect(sts.requestCount).toBe(2);
});

test("a changed key file is read after a denial", async () => {
  const file = join(stack.use(new TemporaryFolder("keys")).path, "credentials");
  const writeKey = (id: string) => writeFileSync(file, `[default]\naws_access_key_id=${id}\naws_secret_access_key=secret\n`);
  stack.use(setVariables({ ...NO_AWS_SOURCE, AWS_SHARED_CREDENTIALS_FILE: file }));
  s3.intercept = () => undefined;
  writeKey("KEY-OLD1");
  const store = open();
  await store.put("a", BYTES);
  writeKey("KEY-NEW2");
  s3.intercept = ({ headers }) => (headers.get("authorization")?.includes("OLD1") ? refusal(403, "AccessDenied") : undefined);
  await store.put("a", BYTES);
  expect(store.credentialSource).toBe("the AWS profile default, with the access key ...NEW2");
});

test("a renewal that fails or hangs is reported with the time that is left, while requests succeed", async () => {
  const store = open();
  await store.put("a", BYTES);
  sts.intercept = () => stsRefusal(503, "ServiceUnavailable");
  await pass(1_900_000);
  await writeUntil(store, () => warnings.length === 1);
  expect([warnings[0], readFailing()]).toEqual([expect.stringMatching(/expire in 1[67]\d\d s: STS, .*ServiceUnavailable/), 1]);
  sts.intercept = () => new Promise(() => {});
  await pass(30_000);
  await writeUntil(store, () => sts.requestCount === 3);
  await pass(5_000);
  await store.put("a", BYTES);
  expect(warnings.slice(1)).toEqual([expect.stringContaining("no response from STS")]);
  sts.intercept = () => undefined;
  await pass(5_000);
  await writeUntil(store, () => readFailing() === 0);
});

test.each([
  [403, "AccessDenied", "store-credentials-denied", "trust policy"],
  [400, "InvalidIdentityToken", "store-credentials-denied", "token file"],
  [400, "Throttling", "store-credentials-unavailable", "quota"],
  [500, "InternalError", "store-credentials-unavailable", "quota"],
])("%d %s from STS is %s", async (status, name, code, remedy) => {
  sts.intercept = () => stsRefusal(status, name);
  const failure = { code, message: expect.stringContaining(ROLE_ARN), remedy: expect.stringContaining(remedy) };
  for (const bucket of ["bucket", DIRECTORY_BUCKET])
    await expect(open({ bucket, isDirect: true }).createOnce("a", BYTES)).rejects.toMatchObject(failure);
});

test("an STS that cannot be reached is not taken for the bucket", async () => {
  stack.use(setVariables({ AWS_ENDPOINT_URL_STS: `http://127.0.0.1:${getFreePorts(1)[0]}` }));
  const failure = { code: "store-credentials-unreachable", remedy: expect.stringContaining("VPC endpoint") };
  await expect(open().get("a")).rejects.toMatchObject(failure);
});

test("a create that has timed out at a silent STS is not sent when STS responds at last", async () => {
  const [asked, answer] = [Promise.withResolvers<void>(), Promise.withResolvers<Response>()];
  sts.intercept = () => {
    asked.resolve();
    return answer.promise;
  };
  const store = open({ isDirect: true });
  const failure = store.createOnce("late", BYTES, { deadlineMs: 1_000 }).catch((error: unknown) => error);
  await asked.promise;
  await clock.advance(1_000);
  expect(await failure).toMatchObject({ code: "store-credentials-timeout", message: expect.stringContaining("STS") });
  const result = "AssumeRoleWithWebIdentityResult";
  answer.resolve(new Response(`<Response><${result}>${sts.issue(3_600_000)}</${result}></Response>`));
  await store.put("a", BYTES);
  expect([...s3.objects.keys()]).toEqual(["a"]);
});

test.each([
  [403, "store-credentials-denied"],
  [500, "store-credentials-unavailable"],
])("%d from a container's endpoint is %s", async (status, code) => {
  await using agent = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response("", { status }) });
  stack.use(setVariables({ ...NO_AWS_SOURCE, AWS_CONTAINER_CREDENTIALS_FULL_URI: agent.url.href }));
  await expect(open().get("a")).rejects.toMatchObject({ code, message: expect.stringContaining("AWS_CONTAINER_CREDENTIALS_FULL_URI") });
});

test("a credential_process that fails is named without its command", async () => {
  const file = join(stack.use(new TemporaryFolder("config")).path, "config");
  writeFileSync(file, "[default]\ncredential_process=false hush\n");
  stack.use(setVariables({ ...NO_AWS_SOURCE, AWS_CONFIG_FILE: file }));
  await expect(open().get("a")).rejects.toThrow(/profile default gave no credentials: its credential_process has failed$/);
});

test("an instance's credentials are used after their expiry while its metadata service fails", async () => {
  let status = 200;
  const role = { AccessKeyId: "machine", SecretAccessKey: "secret", Token: "token", Expiration: new Date(Date.now() + 3_600_000) };
  const serve = ({ url }: Request) => new Response(url.endsWith("/role") ? JSON.stringify(role) : "role", { status });
  await using service = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: serve });
  stack.use(setVariables({ ...NO_AWS_SOURCE, AWS_EC2_METADATA_SERVICE_ENDPOINT: service.url.origin, AWS_EC2_METADATA_DISABLED: "false" }));
  s3.intercept = () => undefined;
  const access = {};
  const store = open({ access });
  await store.put("a", BYTES);
  status = 500;
  await pass(7_200_000);
  await store.put("b", BYTES);
  expect(warnings).toEqual([expect.stringContaining("have expired: the instance metadata service gave no credentials")]);
  // A child process has only what its parent has read.
  await open({ access: structuredClone(access) }).put("c", BYTES);
  s3.intercept = () => refusal(400, "ExpiredToken");
  await expect(store.put("d", BYTES)).rejects.toMatchObject({ code: "store-credentials-expired" });
  await expect(store.put("d", BYTES)).rejects.toMatchObject({ code: "store-credentials-unavailable" });
});

test("a catalog's keys do not end the alert, and the source's recovery ends it also while the store is idle", async () => {
  const logger = new RecordingLogger();
  const observedGauge = (_name: string, _help: string, read: () => number): void => void gauges.push(read);
  const gauges: (() => number)[] = [];
  const credentialWatch = new CredentialWatch(clock, logger, { observedGauge, observedSeries() {} });
  const store = open({ credentialWatch });
  await store.put("a", BYTES);
  sts.intercept = () => stsRefusal(503, "ServiceUnavailable");
  await pass(1_900_000);
  await writeUntil(store, () => gauges[0]!() === 1);
  s3.intercept = () => undefined;
  await open({ credentialWatch, credentials: { accessKeyId: "vended", secretAccessKey: "secret" } }).put("b", BYTES);
  expect(gauges[0]!()).toBe(1);
  sts.intercept = () => undefined;
  await pass(60_000);
  await askUntil(
    async () => gauges[0]!(),
    (failing) => failing === 0,
  );
});

/** Writes a profile whose `credential_process` prints the file that it returns. */
function useProcessProfile(lines: string): string {
  const { path } = stack.use(new TemporaryFolder("config"));
  const [config, keys] = [join(path, "config"), join(path, "keys")];
  writeFileSync(keys, JSON.stringify({ Version: 1, AccessKeyId: "KEY-PROC", SecretAccessKey: "secret" }));
  writeFileSync(config, `[default]\ncredential_process=cat ${keys}\n${lines}`);
  stack.use(setVariables({ AWS_CONFIG_FILE: config }));
  return keys;
}

test("a credential_process beside a role without source keys is used, as in the SDK's chain", async () => {
  useProcessProfile(`role_arn=${ROLE_ARN}\nsource_profile=vault\n[profile vault]\nregion=eu-central-1\n`);
  expect(await new AwsChain().ask(undefined)).toMatchObject({ accessKeyId: "KEY-PROC" });
});

test("a profile that has worked and fails is not replaced by the next source's identity", async () => {
  const keys = useProcessProfile("");
  const chain = new AwsChain();
  await chain.ask(undefined);
  writeFileSync(keys, "");
  await expect(chain.ask(undefined)).rejects.toThrow("profile default gave no credentials");
  expect(sts.requestCount).toBe(0);
});
