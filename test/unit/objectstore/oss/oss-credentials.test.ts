/** Each source of credentials, with stand-ins on loopback that are named explicitly. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import type { Environment } from "../../../../src/base/system/process-environment.ts";
import { SystemClock } from "../../../../src/base/system/system-clock.ts";
import { parseOssBucket } from "../../../../src/objectstore/oss/oss-bucket.ts";
import { askOssKeys, findStsUrl } from "../../../../src/objectstore/oss/oss-credentials.ts";
import { OssDialect } from "../../../../src/objectstore/oss/oss-dialect.ts";
import { OssStore } from "../../../../src/objectstore/oss/oss-store.ts";
import { FakeAlibabaSts } from "../../../support/clouds/alibaba-sts.ts";
import { FakeOss, OSS_KEYS } from "../../../support/clouds/oss.ts";
import { MetadataService } from "../../../support/metadata-service.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";

const clock = new SystemClock();
const BYTES = new Uint8Array([1]);
const ROLE = { ALIBABA_CLOUD_ECS_METADATA: "weir-role" };
const parse = (rest: string) => parseOssBucket(rest, Error, "");

let cleanup: AsyncDisposableStack;
let oss: FakeOss;
let sts: FakeAlibabaSts;
let metadata: MetadataService;
beforeEach(() => {
  cleanup = new AsyncDisposableStack();
  oss = cleanup.use(new FakeOss());
  sts = cleanup.use(new FakeAlibabaSts(oss, cleanup.use(new TemporaryFolder("oss")).path));
  metadata = cleanup.use(new MetadataService());
  metadata.intercept = ({ url, headers }, answer) =>
    url.endsWith("/ram/security-credentials/weir-role") && headers.get("x-aliyun-ecs-metadata-token") === "token-1"
      ? Response.json({ Code: "Success", ...sts.issue() })
      : answer();
});
afterEach(() => cleanup.disposeAsync());

function open(environment: Environment): OssStore {
  const place = parse(oss.setting.slice("oss://".length));
  return new OssStore(new OssDialect(place, () => askOssKeys(place, { environment, metadataUrl: metadata.url, clock }), clock), {
    clock,
    prefix: "",
  });
}

test("an AccessKey works by both sets of names, and no service is asked", async () => {
  sts.intercept = () => expect.unreachable();
  await open({ ...oss.environment, OSS_ACCESS_KEY_ID: "other", ...sts.environment, ...ROLE }).put("a", BYTES);
  const { AccessKeyId, AccessKeySecret, SecurityToken } = sts.issue();
  await open({ OSS_ACCESS_KEY_ID: AccessKeyId, OSS_ACCESS_KEY_SECRET: `${AccessKeySecret}\n`, OSS_SESSION_TOKEN: SecurityToken }).put(
    "b",
    BYTES,
  );
  expect([oss.objects.size, metadata.requests]).toEqual([2, []]);
});

test.each([
  [{}, "no variable"],
  [{ ALIBABA_CLOUD_ACCESS_KEY_ID: OSS_KEYS.accessKeyId, ...ROLE }, "must both be set"],
  [{ OSS_ACCESS_KEY_ID: "a", OSS_ACCESS_KEY_SECRET: "b", OSS_SESSION_TOKEN: "c\nd" }, "without spaces"],
  [{ ALIBABA_CLOUD_ROLE_ARN: "role", ...ROLE }, "ALIBABA_CLOUD_OIDC_PROVIDER_ARN"],
])("%j is refused, and no other source is tried", async (environment, words) => {
  await expect(open(environment).get("a")).rejects.toMatchObject({ code: "store-no-credentials", message: expect.stringContaining(words) });
  expect([oss.requests, metadata.requests]).toEqual([[], []]);
});

test("the machine's RAM role is read with a token", async () => {
  await open(ROLE).put("a", BYTES);
  expect(metadata.requests).toEqual(["PUT /latest/api/token", "GET /latest/meta-data/ram/security-credentials/weir-role"]);
  await expect(open({ ALIBABA_CLOUD_ECS_METADATA: "other" }).get("a")).rejects.toThrow("attached");
});

test("refused keys are renewed once, with the pod's present token", async () => {
  const store = open(sts.environment);
  await store.put("a", BYTES);
  oss.accounts.clear();
  sts.replacePodToken();
  expect(await store.head("a")).toMatchObject({ sizeBytes: 1 });
  oss.accounts.clear();
  sts.intercept = () => new Response("", { status: 503 });
  await expect(store.get("a")).rejects.toMatchObject({ code: "store-credentials-expired" });
});

test("a service that is down may be asked again, and a refusal does not repeat the pod's token", async () => {
  writeFileSync(sts.environment.ALIBABA_CLOUD_OIDC_TOKEN_FILE!, "another-token");
  const refusal = {
    code: "store-credentials-denied",
    message: expect.stringContaining("InvalidParameter.OIDCToken: [hidden] is not valid"),
  };
  await expect(open(sts.environment).get("a")).rejects.toMatchObject(refusal);
  for (const answer of [new Response("", { status: 500 }), Response.json({ Code: "Throttling.User" }, { status: 400 })]) {
    sts.intercept = () => answer;
    await expect(open(sts.environment).createOnce("a", BYTES)).rejects.toMatchObject({
      code: "store-credentials-unavailable",
      retryable: true,
    });
  }
  sts.intercept = () => Response.json({ Credentials: { ...sts.issue(), Expiration: "never" } });
  await expect(open(sts.environment).get("a")).rejects.toThrow("has no credentials");
});

test("STS is that of the bucket's region and network, unless variables name another", () => {
  const find = (options: string, variables: Environment = {}) =>
    findStsUrl(parse(`bucket?region=cn-beijing${options}`), (name) => variables[name]);
  expect(find("")).toBe("https://sts.cn-beijing.aliyuncs.com");
  expect(find("&internal=true")).toBe("https://sts-vpc.cn-beijing.aliyuncs.com");
  expect(find("", { STS_REGION: "cn-hangzhou", VPC_ENDPOINT_ENABLED: "true" })).toBe("https://sts-vpc.cn-hangzhou.aliyuncs.com");
  expect(find("", { STS_ENDPOINT: "sts.example" })).toBe("https://sts.example");
  expect(() => find("", { STS_ENDPOINT: "http://sts.example" })).toThrow("https:");
});
