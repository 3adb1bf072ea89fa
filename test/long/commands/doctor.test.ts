/** `weir doctor` before a stub of S3 that does what a test cannot make a real one do: deny the lifecycle rules, have some, tell another time. */
import { afterAll, describe, expect, test } from "bun:test";
import { join } from "node:path";
import { FakeS3, refusal, xml } from "../../support/fake-s3.ts";
import { getFreePortRun } from "../../support/ports.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { runTool, testIf } from "../../support/tools.ts";
import { hasWeir, weirExecutable, weirMissing } from "../../support/weir-process.ts";

interface Row {
  readonly check: string;
  readonly verdict: string;
  readonly detail: string;
  readonly remedy: string | null;
}

const rules = (...texts: readonly string[]): Response => xml(200, `<LifecycleConfiguration>${texts.join("")}</LifecycleConfiguration>`);
const rule = (id: string, prefix: string, action: string): string =>
  `<Rule><ID>${id}</ID><Filter>${prefix}</Filter><Status>Enabled</Status>${action}</Rule>`;
const EXPIRES = "<Expiration><Days>30</Days></Expiration>";

describe("weir doctor", () => {
  const stub = new FakeS3();
  let lifecycle = (): Response => refusal(404, "NoSuchLifecycleConfiguration");
  stub.intercept = ({ query }) => (query.has("lifecycle") ? lifecycle() : undefined);
  const folder = new TemporaryFolder("doctor");
  afterAll(async () => {
    await stub[Symbol.asyncDispose]();
    folder[Symbol.dispose]();
  });
  const take = testIf(hasWeir, weirMissing);

  async function examine(check: string, bucket = "bucket"): Promise<{ readonly exitCode: number; readonly row: Row | undefined }> {
    const store = `s3://${bucket}/weir?region=us-east-1&endpoint=${stub.endpoint}&pathStyle=true`;
    const overrides = [`object.store=${store}`, `wal=file:${join(folder.path, "wal")}?size=64MiB`, "listeners=PLAINTEXT://127.0.0.1:0"];
    const args = overrides.flatMap((override) => ["--override", override]);
    const environment = { AWS_ACCESS_KEY_ID: "key", AWS_SECRET_ACCESS_KEY: "secret" };
    const { exitCode, stdout, stderr } = await runTool([weirExecutable, "doctor", "--output", "json", ...args], { environment });
    if (stdout === "") throw new Error(stderr);
    return { exitCode, row: (JSON.parse(stdout) as Row[]).find((row) => row.check === check) };
  }

  take("rules that may not be read are unknown, which fails nothing and says what would help", async () => {
    lifecycle = () => refusal(403, "AccessDenied");
    const { exitCode, row } = await examine("lifecycle rules");
    expect(exitCode).toBe(0);
    expect(row).toEqual({
      check: "lifecycle rules",
      verdict: "unknown",
      detail: "cannot read them: AccessDenied",
      remedy: "allow s3:GetLifecycleConfiguration so that they can be checked",
    });
  });

  take("no rules, and rules about something else, are fine", async () => {
    lifecycle = () => refusal(404, "NoSuchLifecycleConfiguration");
    expect(await examine("lifecycle rules")).toMatchObject({ exitCode: 0, row: { verdict: "ok" } });
    lifecycle = () =>
      rules(
        rule("elsewhere", "<Prefix>logs/</Prefix>", EXPIRES),
        rule("instant", "<Prefix></Prefix>", "<Transition><Days>30</Days><StorageClass>GLACIER_IR</StorageClass></Transition>"),
        rule("tagged", "<Tag><Key>temporary</Key><Value>yes</Value></Tag>", EXPIRES),
        rule("markers", "<Prefix></Prefix>", "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>"),
        rule(
          "versions",
          "<Prefix></Prefix>",
          "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>",
        ),
      );
    expect(await examine("lifecycle rules")).toMatchObject({ exitCode: 0, row: { verdict: "ok" } });
  });

  take("a rule that expires or archives our objects is named, and fails", async () => {
    const glacier = "<Transition><Days>1</Days><StorageClass>GLACIER</StorageClass></Transition>";
    lifecycle = () => rules(rule("all-of-it", "<Prefix></Prefix>", EXPIRES), rule("cold", "<Prefix>weir/</Prefix>", glacier));
    const { exitCode, row } = await examine("lifecycle rules");
    expect([exitCode, row?.verdict, row?.detail]).toEqual([1, "failed", expect.stringContaining("all-of-it, cold expires or archives")]);
    lifecycle = () => refusal(403, "AccessDenied");
  });

  take("the source of the credentials is named, with the end of their key", async () => {
    const detail = expect.stringMatching(/^AWS_ACCESS_KEY_ID, with the access key \.\.\..{1,4}$/);
    expect(await examine("credential source")).toMatchObject({ row: { verdict: "ok", detail } });
  });

  // The Date header has a resolution of a second.
  take(
    "a clock is fine within two seconds, a warning within a minute, and fails beyond",
    async () => {
      for (const [offsetMs, verdict, code] of [
        [0, "ok", 0],
        [5_000, "warning", 0],
        [-5_000, "warning", 0],
        [59_000 - 3_000, "warning", 0],
        [65_000, "failed", 1],
        [-65_000, "failed", 1],
      ] as const) {
        stub.clockOffsetMs = offsetMs;
        const { exitCode, row } = await examine("clock");
        expect([offsetMs, exitCode, row?.verdict]).toEqual([offsetMs, code, verdict]);
      }
      stub.clockOffsetMs = 0;
    },
    300_000,
  );

  take("the order of a listing is tried, and fails where there is none", async () => {
    expect(await examine("listing order")).toMatchObject({ exitCode: 0, row: { verdict: "ok" } });
    const inOrder = stub.order;
    stub.order = (left, right) => inOrder(right, left);
    expect(await examine("listing order")).toMatchObject({
      exitCode: 1,
      row: { verdict: "failed", detail: "keys are not listed in byte order" },
    });
    stub.order = inOrder;
    const { exitCode, row } = await examine("listing order", "weir--use1-az4--x-s3");
    expect([exitCode, row?.verdict, row?.detail]).toEqual([1, "failed", expect.stringContaining("directory bucket")]);
  });

  take("several keys are deleted in one request; a store that refuses one of them fails", async () => {
    stub.requests.length = 0;
    expect(await examine("bulk delete")).toMatchObject({ exitCode: 0, row: { verdict: "ok" } });
    expect(stub.bulkDeletes.map((keys) => keys.length)).toEqual([6]);
    stub.refuseDelete = (key) => (key.endsWith("/9") ? "AccessDenied" : undefined);
    const { exitCode, row } = await examine("bulk delete");
    expect([exitCode, row?.verdict, row?.detail]).toEqual([1, "failed", expect.stringContaining("/9: AccessDenied")]);
    stub.refuseDelete = () => undefined;
    stub.intercept = ({ method }) => (method === "POST" ? refusal(501, "NotImplemented") : undefined);
    expect(await examine("bulk delete")).toMatchObject({ exitCode: 0, row: { verdict: "warning" } });
    expect([...stub.objects.keys()].map((key) => key.slice(-2))).toEqual(["/9"]);
    stub.objects.clear();
  });

  take("with brokers=2, device, ports and addresses of each broker are checked, and a row says whose they are", async () => {
    const ports = getFreePortRun(4);
    using taken = Bun.listen({ hostname: "127.0.0.1", port: ports + 1, socket: { data: () => {} } });
    const overrides = [
      "brokers=2",
      `object.store=file:${join(folder.path, "objects")}`,
      `wal=file:${join(folder.path, "wal")}?size=64MiB`,
      `listeners=PLAINTEXT://127.0.0.1:${ports}`,
      `http.listener=127.0.0.1:${ports + 2}`,
    ].flatMap((override) => ["--override", override]);
    const { exitCode, stdout } = await runTool([weirExecutable, "doctor", "--output", "json", ...overrides]);
    const rows = JSON.parse(stdout) as readonly Row[];
    const find = (check: string) => rows.filter((row) => row.check === check);
    expect(find("device")).toMatchObject([
      { broker: 1, verdict: "ok", detail: expect.stringContaining("/wal:") },
      { broker: 2, verdict: "ok", detail: expect.stringContaining("/wal-2:") },
    ]);
    expect(find("ports")).toMatchObject([
      { broker: 1, verdict: "ok", detail: `free: 127.0.0.1:${ports}, 127.0.0.1:${ports + 2}` },
      { broker: 2, verdict: "failed", detail: `listeners: cannot listen on 127.0.0.1:${taken.port}: the port is in use` },
    ]);
    expect(find("bucket")[0]).not.toHaveProperty("broker");
    expect(exitCode).toBe(1);
  });

  test("leaves nothing behind", () => {
    expect([...stub.objects.keys()]).toEqual([]);
  });
});
