/** Each vendor's store gets new credentials after a 403, and warns while it cannot renew them. Not run on the real services. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { GcsStore } from "../../../../src/objectstore/gcs/gcs-store.ts";
import { parseOssBucket } from "../../../../src/objectstore/oss/oss-bucket.ts";
import { askOssKeys } from "../../../../src/objectstore/oss/oss-credentials.ts";
import { OssDialect } from "../../../../src/objectstore/oss/oss-dialect.ts";
import { OssStore } from "../../../../src/objectstore/oss/oss-store.ts";
import { FakeAlibabaSts } from "../../../support/clouds/alibaba-sts.ts";
import { GoogleTokens } from "../../../support/clouds/google-tokens.ts";
import { FakeOss } from "../../../support/clouds/oss.ts";
import { runSourceStory } from "../../../support/clouds/source-story.ts";
import { gcsRefusal, StrictGcs } from "../../../support/clouds/strict-gcs.ts";
import { refusal } from "../../../support/fake-s3.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { repositoryRoot, runTool } from "../../../support/tools.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";

const toEnd = (source: string) => ({
  outcome: "created",
  warning: expect.stringMatching(`cannot be renewed.* expire in \\d+ s: .*${source}`),
});
const DUE_MS = 2_000_000;
const down = () => new Response("", { status: 503 });

test("Google Cloud", async () => {
  using tokens = new GoogleTokens();
  using server = new StrictGcs(tokens);
  const named = { bucket: server.bucket, prefix: "", endpoint: server.endpoint, userProject: undefined };
  const end = await runSourceStory({
    dueMs: DUE_MS,
    open: (parts) => new GcsStore(named, { ...parts, crc32c: tableCrc32c, environment: { GCE_METADATA_HOST: tokens.host } }),
    denyPresent() {
      server.intercept = (_, apply) => (tokens.issued.size === 1 ? gcsRefusal(403, "forbidden", "no access") : apply());
    },
    breakSource() {
      tokens.intercept = down;
    },
  });
  expect(end).toEqual(toEnd("metadata"));
});

test("Alibaba Cloud", async () => {
  await using oss = new FakeOss();
  using folder = new TemporaryFolder("oss");
  await using sts = new FakeAlibabaSts(oss, folder.path);
  const place = parseOssBucket(oss.setting.slice("oss://".length), Error, "");
  const end = await runSourceStory({
    dueMs: DUE_MS,
    open({ clock, credentialWatch }) {
      const ask = () => askOssKeys(place, { environment: sts.environment, metadataUrl: oss.endpoint, clock });
      return new OssStore(new OssDialect(place, ask, clock), { clock, credentialWatch, prefix: "" });
    },
    denyPresent() {
      const { size } = oss.accounts;
      oss.intercept = () => (oss.accounts.size === size ? refusal(403, "AccessDenied") : undefined);
    },
    breakSource() {
      sts.intercept = down;
      oss.clockOffsetMs += DUE_MS;
    },
  });
  expect(end).toEqual(toEnd("STS"));
});

// It has a process of its own, because Azure's library keeps the address of its first token service.
test("Azure", async () => {
  let [tokenCount, deniedUpTo, isDown] = [0, 0, false];
  const serve = ({ url, method, headers }: Request): Response => {
    if (url.endsWith("/deny")) deniedUpTo = tokenCount;
    else if (url.endsWith("/break")) isDown = true;
    else if (method === "GET") {
      // The library does not cache a token that lasts less than five minutes.
      const times = { expires_in: 280, expires_on: Math.floor(Date.now() / 1_000) + 280 };
      return isDown ? Response.json({ error: "unknown" }, { status: 503 }) : Response.json({ access_token: `t${++tokenCount}`, ...times });
    } else if (Number(headers.get("authorization")?.slice("Bearer t".length)) <= deniedUpTo)
      return new Response(null, { status: 403, headers: { "x-ms-error-code": "AuthorizationPermissionMismatch" } });
    return new Response(null, {
      status: 201,
      headers: { "x-ms-request-id": "1", "x-ms-content-crc64": headers.get("x-ms-content-crc64") ?? "" },
    });
  };
  await using service = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: serve });
  const { origin } = service.url;
  const load = (file: string): string => `await import(${JSON.stringify(join(repositoryRoot, file))})`;
  const program = `
    const { HttpStore } = ${load("src/objectstore/http/http-store.ts")};
    const { AzureDialect } = ${load("src/objectstore/azure/azure-dialect.ts")};
    const { runSourceStory } = ${load("test/support/clouds/source-story.ts")};
    const named = { account: "weir", container: "weir", prefix: "", endpoint: "${origin}" };
    const dialect = new AzureDialect(named, { kind: "managed", source: "the managed identity" });
    const open = (parts) => new HttpStore(dialect, { ...parts, prefix: "" });
    const stage = { open, dueMs: 100_000, denyPresent: () => fetch("${origin}/deny"), breakSource: () => fetch("${origin}/break") };
    console.log(JSON.stringify(await runSourceStory(stage)));`;
  const unset = ["IDENTITY_ENDPOINT", "MSI_ENDPOINT", "IMDS_ENDPOINT", "AZURE_FEDERATED_TOKEN_FILE"].map((name) => [name, ""]);
  const environment = { ...Object.fromEntries(unset), AZURE_POD_IDENTITY_AUTHORITY_HOST: origin };
  const { stdout, stderr } = await runTool([process.execPath, "-e", program], { environment });
  expect(JSON.parse(stdout || "{}"), stderr).toEqual(toEnd("managed identity"));
  expect(tokenCount).toBe(2);
});
