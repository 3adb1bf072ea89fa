/** The executable beside files that are not its own, and the doctor's look at a bucket's encryption. */
import { expect } from "bun:test";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { FakeS3 } from "../../support/fake-s3.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, runTool, testIf } from "../../support/tools.ts";
import { hasWeir, weirExecutable, weirMissing } from "../../support/weir-process.ts";
import { MBR } from "../../unit/storage/wal/content/foreign-data.ts";

const test = testIf(hasWeir, weirMissing);
const BYTES = 8 * 1024 * 1024;
const environment = { AWS_EC2_METADATA_DISABLED: "true", AWS_ACCESS_KEY_ID: "testaccess", AWS_SECRET_ACCESS_KEY: "testsecret123" };

function run(verb: string, wal: string, store: string) {
  const settings = ["cloud=none", "listeners=PLAINTEXT://127.0.0.1:0", "http.listener=", `wal=${wal}`, `object.store=${store}`];
  return runTool([weirExecutable, verb, ...settings.flatMap((setting) => ["--override", setting])], { environment });
}

for (const [holds, isFormerWal, marks] of [
  ["partition table", true, MBR],
  ["a qcow2 image", false, [[0, "QFI\xfb"]]],
  ["data", false, [[BYTES / 2, "far from both ends"]]],
] as const) {
  test(`a start and the doctor refuse a file that holds ${holds}, and leave it as it is`, async () => {
    using folder = new TemporaryFolder("foreign");
    const path = join(folder.path, "wal");
    writeFileSync(path, new Uint8Array(BYTES));
    if (isFormerWal) await mustRunTool([weirExecutable, "wal", "format", path]);
    const bytes = readFileSync(path);
    for (const [offset, text] of marks) bytes.write(text, offset, "latin1");
    writeFileSync(path, bytes);
    const store = `file:${folder.path}/bucket`;
    expect(await run("start", `file:${path}`, store)).toMatchObject({ exitCode: 2, stderr: expect.stringContaining(`holds ${holds}`) });
    expect((await run("doctor", `file:${path}`, store)).stdout).toMatch(new RegExp(`^device +failed .*holds ${holds}`, "m"));
    expect(readFileSync(path).equals(bytes)).toBe(true);
  });
}

test("the doctor measures in a file of its own, and leaves none", async () => {
  using folder = new TemporaryFolder("foreign");
  const notes = join(folder.path, "wal.doctor");
  writeFileSync(notes, "x".repeat(100_000));
  expect((await run("doctor", `file:${folder.path}/wal`, `file:${folder.path}/bucket`)).stdout).toMatch(/^device +ok/m);
  expect(readdirSync(folder.path).sort()).toEqual(["bucket", "wal.doctor"]);
  expect(readFileSync(notes, "utf8")).toBe("x".repeat(100_000));
});

test("the doctor warns of a key of AWS KMS without a Bucket Key, and of no other", async () => {
  await using s3 = new FakeS3();
  const warnsOf = async (key: string, more: Readonly<Record<string, string>> = {}): Promise<boolean> => {
    const headers = { "x-amz-server-side-encryption": "aws:kms", "x-amz-server-side-encryption-aws-kms-key-id": key, ...more };
    s3.intercept = (request) => {
      if (request.method !== "PUT" || request.headers.has("if-none-match")) return undefined;
      s3.objects.set(request.key, request.body);
      return new Response(null, { headers });
    };
    const { stdout } = await run("doctor", "memory:", `s3://bucket/p?region=eu-central-1&endpoint=${s3.endpoint}&pathStyle=true`);
    expect(stdout).toMatch(/^permission put +ok/m);
    return /^encryption +warning .*Bucket Key/m.test(stdout);
  };
  const key = "arn:aws:kms:eu-central-1:111122223333:key/example";
  expect(await warnsOf(key)).toBe(true);
  expect(await warnsOf(key, { "x-amz-server-side-encryption-bucket-key-enabled": "true" })).toBe(false);
  expect(await warnsOf("arn:aws:kms:of-another-store")).toBe(false);
});

test("the doctor warns that sse=aws:kms without a key replaces the bucket's default key", async () => {
  await using s3 = new FakeS3();
  const { stdout } = await run("doctor", "memory:", `s3://bucket/p?region=eu-central-1&endpoint=${s3.endpoint}&pathStyle=true&sse=aws:kms`);
  expect(stdout).toMatch(/^configuration +warning .*aws\/s3.*object\.store/m);
  expect(stdout).toContain("sseKmsKeyId=KEY-ARN");
});
