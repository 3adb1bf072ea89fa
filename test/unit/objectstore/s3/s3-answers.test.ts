// Slow: `npm test` leaves this file to CI.
/** What the S3 body sends, and what it makes of answers that real servers give and tests cannot make them give: over HTTP, with the SDK in between. */
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { SystemClock } from "../../../../src/base/system/system-clock.ts";
import { SystemRandom } from "../../../../src/base/system/system-random.ts";
import { Trouble } from "../../../../src/base/trouble.ts";
import { RetryingStore } from "../../../../src/objectstore/retrying-store.ts";
import { S3Store } from "../../../../src/objectstore/s3/s3-store.ts";
import { FakeS3, refusal, xml } from "../../../support/fake-s3.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";

const clock = new SystemClock();
let s3: FakeS3;
let store: S3Store;

beforeEach(() => {
  s3 = new FakeS3();
  store = new S3Store({
    bucket: "bucket",
    prefix: "p",
    region: "us-east-1",
    endpoint: s3.endpoint,
    pathStyle: true,
    credentials: { accessKeyId: "a", secretAccessKey: "b" },
    clock,
    crc32c: tableCrc32c,
  });
});
afterEach(async () => {
  await store.close();
  await s3[Symbol.asyncDispose]();
});

const troubleOf = (work: Promise<unknown>): Promise<Trouble> =>
  work.then(
    () => Promise.reject(new Error("it succeeded")),
    (error: unknown) => (error instanceof Trouble ? error : Promise.reject(error)),
  );
const namesOf = (count: number): string[] => Array.from({ length: count }, (_, index) => `k${String(index).padStart(4, "0")}`);
async function putAll(keys: readonly string[]): Promise<void> {
  for (const key of keys) s3.objects.set(`p/${key}`, new Uint8Array(1));
}

describe("what is sent", () => {
  test("a PUT of 2 MiB and more has no Expect header, which some proxies refuse", async () => {
    for (const sizeBytes of [1, 2 * 1_048_576, 5 * 1_048_576]) await store.put(`size/${sizeBytes}`, new Uint8Array(sizeBytes));
    expect(s3.requests.map(({ headers }) => headers.get("expect"))).toEqual([null, null, null]);
  });

  test("DeleteObjects has Content-MD5, which many stores require, and no checksum that they do not know", async () => {
    await putAll(["a", "b"]);
    expect(await store.delete(["a", "b"])).toEqual([]);
    expect(s3.objects.size).toBe(0);
    const [request] = s3.requests;
    expect(request?.method).toBe("POST");
    expect([...(request?.headers.keys() ?? [])].filter((name) => name.includes("checksum"))).toEqual([]);
    expect(request?.headers.get("authorization")).toContain("content-md5");
  });
});

describe("a bulk delete", () => {
  test("tells which keys are still there, each with its reason; a key that was not there is gone", async () => {
    const keys = namesOf(1_000);
    await putAll(keys);
    const refusals = new Map([
      ["k0001", ["SlowDown", "store-unavailable", true]],
      ["k0002", ["InternalError", "store-unavailable", true]],
      ["k0003", ["AccessDenied", "store-access-denied", false]],
      ["k0004", ["InvalidArgument", "store-refused", false]],
    ] as const);
    s3.refuseDelete = (key) => (key === "p/k0005" ? "NoSuchKey" : refusals.get(key.slice(2) as "k0001")?.[0]);
    const kept = await store.delete(keys);
    expect(kept.map(({ key, trouble }) => [key, trouble.code, trouble.retryable])).toEqual(
      [...refusals].map(([key, [, code, isRetryable]]) => [key, code, isRetryable]),
    );
    expect(kept[0]?.trouble.message).toContain("delete p/k0001: SlowDown: SlowDown");
    expect(s3.requests.length).toBe(1);
  });

  test.each([
    [501, "NotImplemented"],
    [405, "MethodNotAllowed"],
    [400, "MalformedXML"],
  ])("is a request for each key where the store answers %i %s", async (status, code) => {
    const keys = namesOf(100);
    await putAll(keys);
    s3.intercept = ({ method, key }) => {
      if (method === "POST") return refusal(status, code);
      return key === "p/k0007" ? refusal(503, "SlowDown") : undefined;
    };
    expect((await store.delete(keys)).map(({ key, trouble }) => [key, trouble.code])).toEqual([["k0007", "store-unavailable"]]);
    expect([...s3.objects.keys()]).toEqual(["p/k0007"]);
  });

  test("whose errors name no key is repeated key by key", async () => {
    await putAll(["a", "b"]);
    const answer = "<DeleteResult><Error><Code>InternalError</Code></Error></DeleteResult>";
    s3.intercept = ({ method }) => (method === "POST" ? xml(200, answer) : undefined);
    expect(await store.delete(["a", "b"])).toEqual([]);
    expect(s3.objects.size).toBe(0);
  });

  test("that fails as a whole, also with an error in an answer of 200, has deleted nothing for certain", async () => {
    for (const answer of [refusal(503, "SlowDown"), refusal(200, "InternalError")]) {
      s3.intercept = () => answer;
      expect((await troubleOf(store.delete(["a", "b"]))).code).toBe("store-unavailable");
    }
  });
});

describe("a bucket elsewhere", () => {
  const endpoint = "<Endpoint>bucket.s3.eu-west-1.amazonaws.com</Endpoint>";
  const header = { "x-amz-bucket-region": "eu-west-1" };
  test.each([
    ["307 with a header", () => refusal(307, "TemporaryRedirect", endpoint, { ...header, location: "http://127.0.0.1:1/" })],
    ["301 with an endpoint", () => refusal(301, "PermanentRedirect", endpoint)],
    ["301 with an endpoint of the old form", () => refusal(301, "PermanentRedirect", endpoint.replace("s3.", "s3-"))],
    ["301 without a document", () => new Response(null, { status: 301, headers: header })],
    ["400 with a region", () => refusal(400, "AuthorizationHeaderMalformed", "<Region>eu-west-1</Region>")],
  ])("%s: the error names the region", async (_, answer) => {
    s3.intercept = answer;
    const calls = [
      () => store.get("a"),
      () => store.createOnce("a", new Uint8Array(1)),
      () => store.list(""),
      () => store.delete(["a", "b"]),
    ];
    for (const call of calls) {
      const { code, message, remedy, exitCode } = await troubleOf(call());
      expect([code, exitCode]).toEqual(["store-wrong-region", 2]);
      expect(message).toContain("the bucket is in eu-west-1");
      expect(remedy).toContain("Set region=eu-west-1 in object.store");
    }
  });

  test("a new bucket is redirected to its own region until its name is known everywhere: that passes", async () => {
    s3.intercept = () => refusal(307, "TemporaryRedirect", "", { "x-amz-bucket-region": "us-east-1" });
    expect(await troubleOf(store.get("a"))).toMatchObject({ code: "store-unavailable", retryable: true });
  });

  test("a redirect that is not S3's names the address, and a header that is malformed otherwise is about credentials", async () => {
    s3.intercept = () =>
      new Response("<html><body>Moved</body></html>", { status: 301, headers: { location: "https://s3.example/bucket" } });
    const redirected = await troubleOf(store.get("a"));
    expect(redirected).toMatchObject({ code: "store-redirected", exitCode: 2 });
    expect(redirected.message).toContain("to https://s3.example/bucket");
    const said = "<Error><Code>AuthorizationHeaderMalformed</Code><Message>a non-empty Access Key must be provided</Message></Error>";
    s3.intercept = () => xml(400, said);
    expect((await troubleOf(store.get("a"))).code).toBe("store-access-denied");
  });
});

test("a refusal by a proxy is told with its status", async () => {
  s3.intercept = () => new Response("<html><body>too large</body></html>", { status: 413 });
  const { code, message } = await troubleOf(store.put("a", new Uint8Array(3)));
  expect([code, message]).toEqual(["store-refused", expect.stringContaining("put p/a: HTTP 413 Payload Too Large")]);
});

test("a RequestTimeout (400) is retried, also for a create: the request was not executed", async () => {
  const retrying = new RetryingStore(store, clock, new SystemRandom());
  s3.intercept = () => (s3.requests.length % 2 === 1 ? refusal(400, "RequestTimeout") : undefined);
  expect(await retrying.createOnce("a", new Uint8Array(3))).toEqual({ outcome: "created" });
  expect((await retrying.get("a"))?.length).toBe(3);
  expect(s3.requests.length).toBe(4);
});

test("an InternalError in an answer of 200 leaves the outcome of a create unknown", async () => {
  s3.intercept = () => refusal(200, "InternalError");
  expect((await troubleOf(store.createOnce("a", new Uint8Array(3)))).code).toBe("store-outcome-unknown");
});

test("a listing out of order is sorted when it is whole, and refused when it is a page of one", async () => {
  s3.order = (left, right) => (left < right ? 1 : -1);
  await putAll(namesOf(1_000));
  const page = await store.list("k");
  expect([page.objects.map(({ key }) => key), page.next, page.wasUnordered]).toEqual([namesOf(1_000), undefined, true]);
  await putAll(namesOf(1_001));
  expect((await troubleOf(store.list("k"))).code).toBe("store-unordered-listing");
  expect((await troubleOf(store.list("k", "k0500"))).code).toBe("store-unordered-listing");
});

describe("a listing", () => {
  const emptyPage = (token: string): Response =>
    xml(200, `<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>${token}</NextContinuationToken></ListBucketResult>`);

  test("goes on after empty pages that are truncated", async () => {
    await putAll(["a", "c", "d"]);
    const tokens = [btoa("p/b"), btoa("p/bb")];
    s3.intercept = () => (tokens.length > 0 ? emptyPage(tokens.shift()!) : undefined);
    const { objects, next } = await store.list("", "a");
    expect({ keys: objects.map(({ key }) => key), next }).toEqual({ keys: ["c", "d"], next: undefined });
  });

  test("that is truncated and makes no progress is an error, not the end", async () => {
    for (const token of ["", "same"]) {
      s3.intercept = () => emptyPage(token);
      expect((await troubleOf(store.list(""))).code).toBe("store-refused");
    }
  });

  test("is not empty because a proxy has answered with a page of its own", async () => {
    for (const page of ["<html><body>Back soon</body></html>", ""]) {
      s3.intercept = () => new Response(page);
      expect((await troubleOf(store.list(""))).code).toBe("store-unavailable");
      expect((await troubleOf(store.listFolder("wal/"))).code).toBe("store-unavailable");
    }
  });
});
