/** `oss://` against the stand-in on loopback. */
import { afterAll, afterEach, beforeEach, describe, expect, test } from "bun:test";
import { SystemClock } from "../../../../src/base/system/system-clock.ts";
import { parseOssBucket } from "../../../../src/objectstore/oss/oss-bucket.ts";
import type { OssKeys } from "../../../../src/objectstore/oss/oss-credentials.ts";
import { OssRules } from "../../../../src/objectstore/oss/oss-rules.ts";
import { makeOssDialect, OssStore } from "../../../../src/objectstore/oss/oss-store.ts";
import { FakeOss, OSS_KEYS } from "../../../support/clouds/oss.ts";
import { refusal, xml } from "../../../support/fake-s3.ts";
import { describeStore } from "../../../support/store-suite.ts";
import { ManualClock } from "../../support/manual-clock.ts";

const clock = new SystemClock();
const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);
const code = (name: string) => ({ code: name });

function toDialect(setting: string, keys: OssKeys = OSS_KEYS) {
  return makeOssDialect(parseOssBucket(setting.slice("oss://".length), Error, ""), keys, clock);
}
const open = (setting: string, keys?: OssKeys) => new OssStore(toDialect(setting, keys), { clock, prefix: "weir" });

describe.each([true, false])("the suite, with standard ranges: %p", (knowsStandardRanges) => {
  const shared = Object.assign(new FakeOss(), { knowsStandardRanges });
  afterAll(() => shared[Symbol.asyncDispose]());
  describeStore(() => open(shared.setting));
});

describe("unusual answers of OSS", () => {
  let oss: FakeOss;
  let store: OssStore;
  beforeEach(() => {
    oss = new FakeOss();
    store = open(oss.setting);
  });
  afterEach(() => oss[Symbol.asyncDispose]());

  test("of sixteen concurrent creates one wins, and its bytes are stored", async () => {
    for (let round = 0; round < 60; round++) {
      const bodies = Array.from({ length: 16 }, (_, writer) => bytesOf((writer + round) % 3 === 0 ? "" : `writer ${writer}`));
      const results = await Promise.all(bodies.map((body) => store.createOnce(`race/${round}`, body)));
      expect(bodies.filter((_, writer) => results[writer]?.outcome === "created")).toEqual([(await store.get(`race/${round}`))!]);
    }
  });

  test.each(["Enabled", "Suspended"] as const)("with versioning %s, no create succeeds and only one is sent", async (state) => {
    await store.createOnce("slot", bytesOf("first"));
    oss.versioning = state;
    await expect(store.createOnce("slot", bytesOf("second"))).rejects.toMatchObject(code("store-no-conditional-writes"));
    await expect(store.createOnce("next", bytesOf("third"))).rejects.toMatchObject({ remedy: expect.stringContaining("never had") });
    expect(oss.requests).toHaveLength(2);
    await store.put("file", bytesOf("of a table"));
    expect(await store.get("file")).toEqual(bytesOf("of a table"));
  });

  test.each([
    [409, "FileImmutable", "store-refused"],
    [409, "StaleFile", "store-conflict"],
    [409, "Unheard", "store-refused"],
    [412, "PreconditionFailed", "store-refused"],
    [400, "FileAlreadyExists", "store-refused"],
  ])('%d %s does not mean "exists"', async (status, name, expected) => {
    oss.intercept = () => refusal(status, name);
    await expect(store.createOnce("a", bytesOf("a"))).rejects.toMatchObject(code(expected));
    expect(oss.requests).toHaveLength(1);
  });

  test.each([() => refusal(500, "InternalError"), () => refusal(500, "FileAlreadyExists"), () => new Response("a proxy's page")])(
    "the outcome of a create is unknown after answer %#",
    async (answer) => {
      oss.intercept = answer;
      await expect(store.createOnce("a", bytesOf("a"))).rejects.toMatchObject(code("store-outcome-unknown"));
    },
  );

  test("an empty page does not end a listing, and a truncated document is an error", async () => {
    await store.put("a", bytesOf("a"));
    const empty = `<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>${btoa("weir/")}</NextContinuationToken>`;
    oss.intercept = ({ query }) => (query.has("continuation-token") ? undefined : xml(200, `${empty}</ListBucketResult>`));
    expect((await store.list("")).objects).toMatchObject([{ key: "a" }]);
    oss.intercept = () => xml(200, "<ListBucketResult><IsTruncated>false</IsTruncated>");
    await expect(store.list("")).rejects.toMatchObject(code("store-unavailable"));
  });

  test("the whole object is not taken for a range beyond its end", async () => {
    oss.knowsStandardRanges = false;
    await store.put("a", bytesOf("0123456789"));
    await expect(store.get("a", { start: 5, end: 15 })).rejects.toMatchObject(code("store-object-short"));
    await expect(store.get("a", { start: 10, end: 20 }, { into: new Uint8Array(10) })).rejects.toMatchObject(code("store-object-short"));
    expect(await store.getTail("a", 64)).toEqual({ bytes: bytesOf("0123456789"), sizeBytes: 10 });
  });

  test("a missing bucket is not a missing object", async () => {
    const other = open(oss.setting.replace("weir-test", "other"));
    for (const call of [() => other.get("a"), () => other.head("a"), () => other.list(""), () => other.delete(["a"])]) {
      await expect(call()).rejects.toMatchObject(code("store-no-bucket"));
    }
    oss.intercept = () => new Response("a proxy's page", { status: 404 });
    await expect(store.get("a")).rejects.toMatchObject(code("store-refused"));
  });

  test.each([
    [503, "TotalQpsLimitExceeded"],
    [429, "QpsLimitExceeded"],
  ])("after %d %s a create may be repeated", async (status, name) => {
    oss.intercept = () => refusal(status, name);
    await expect(store.createOnce("a", bytesOf("a"))).rejects.toMatchObject({ code: "store-unavailable", retryable: true });
  });

  test("deletions wait after the bucket has throttled a request", () => {
    const dialect = makeOssDialect(parseOssBucket("bucket?region=cn-hangzhou", Error, ""), OSS_KEYS, new ManualClock());
    expect(dialect.delayDeletion()).toBe(0);
    dialect.judge({ operation: "createOnce", status: 503, headers: new Headers(), text: "" });
    expect(dialect.delayDeletion()).toBe(1_000);
  });

  test("one request deletes many keys, and only those that its answer names count as gone", async () => {
    for (const key of ["a", "b", "c"]) await store.put(key, bytesOf(key));
    oss.refuseDelete = (key) => (key === "weir/b" ? "FileImmutable" : undefined);
    expect(await store.delete(["a", "b", "missing"])).toMatchObject([{ key: "b", trouble: code("store-refused") }]);
    expect({ methods: oss.requests.slice(3).map(({ method }) => method), deletesSingly: store.deletesSingly }).toEqual({
      methods: ["POST", "DELETE"],
      deletesSingly: false,
    });
    oss.intercept = ({ method }) => (method === "POST" ? new Response("a proxy's page") : undefined);
    await expect(store.delete(["c", "missing"])).rejects.toMatchObject(code("store-unavailable"));
    oss.intercept = ({ method }) => (method === "POST" ? refusal(405, "MethodNotAllowed") : undefined);
    expect(await store.delete(["c", "missing"])).toEqual([]);
    expect({ keys: [...oss.objects.keys()], deletesSingly: store.deletesSingly }).toEqual({ keys: ["weir/b"], deletesSingly: true });
  });

  test("damaged bytes are noticed in both directions", async () => {
    await store.put("a", bytesOf("a"));
    oss.intercept = ({ method, body }) => {
      body.fill(0);
      const headers = { "x-oss-request-id": "1", "content-md5": new Bun.MD5().update("a").digest("base64") };
      return method === "GET" ? new Response("b", { headers }) : undefined;
    };
    await expect(store.get("a")).rejects.toMatchObject(code("store-checksum-mismatch"));
    await expect(store.createOnce("b", bytesOf("b"))).rejects.toMatchObject(code("store-checksum-mismatch"));
  });

  test("a wrong secret, region or clock is named", async () => {
    const denied = { code: "store-access-denied", remedy: expect.stringContaining("oss:PutObject") };
    await expect(open(oss.setting, { ...OSS_KEYS, accessKeySecret: "wrong" }).head("a")).rejects.toMatchObject(denied);
    await expect(open(oss.setting.replace("hangzhou", "beijing")).get("a")).rejects.toMatchObject(code("store-wrong-region"));
    oss.clockOffsetMs = 3_600_000;
    await expect(store.get("a")).rejects.toMatchObject(code("store-clock-skew"));
    expect(await store.get("a")).toBeUndefined();
    oss.intercept = () => refusal(403, "AccessDenied", "<Endpoint>oss-eu-central-1.aliyuncs.com</Endpoint>");
    await expect(store.get("a")).rejects.toMatchObject({ code: "store-wrong-region", remedy: "Set region=eu-central-1 in the URL." });
  });

  test("doctor learns which lifecycle rules remove or archive objects", async () => {
    const rules = new OssRules(toDialect(oss.setting), clock);
    expect(await rules.readLifecycleRules()).toEqual([]);
    const actions = {
      expires: "<Expiration><Days>3</Days></Expiration>",
      archives: "<Transition><StorageClass>IA</StorageClass></Transition><Transition><StorageClass>Archive</StorageClass></Transition>",
      cools: "<Transition><Days>30</Days><StorageClass>IA</StorageClass></Transition>",
      tagged: "<Tag><Key>a</Key><Value>b</Value></Tag><Expiration><Days>3</Days></Expiration>",
      parts: "<AbortMultipartUpload><Days>1</Days></AbortMultipartUpload>",
    };
    for (const [id, action] of Object.entries(actions))
      oss.lifecycle += `<Rule><ID>${id}</ID><Prefix>w/</Prefix><Status>Enabled</Status>${action}</Rule>`;
    const harmful = (await rules.readLifecycleRules()).filter(({ harms }) => harms);
    expect(harmful).toEqual(["expires", "archives"].map((id) => ({ id, prefix: "w/", isEnabled: true, harms: true })));
  });

  test("doctor warns above 20 brokers, and judges versioning and redundancy", async () => {
    const inspect = async (brokers: number, isForTables = false) => {
      const findings = await new OssRules(toDialect(oss.setting), clock).inspect({ brokers, hasShortLivedObjects: false, isForTables });
      return findings.map(({ check, verdict }) => `${check}: ${verdict}`);
    };
    expect(await inspect(20)).toEqual(["versioning: ok", "redundancy: ok"]);
    Object.assign(oss, { versioning: "Suspended", redundancy: "LRS" });
    expect(await inspect(21)).toEqual(["versioning: failed", "redundancy: warning", "request rate: warning"]);
    expect(await inspect(21, true)).toEqual(["redundancy: warning"]);
    oss.intercept = () => refusal(403, "AccessDenied");
    expect(await inspect(1)).toEqual(["versioning: unknown", "redundancy: unknown"]);
  });
});
