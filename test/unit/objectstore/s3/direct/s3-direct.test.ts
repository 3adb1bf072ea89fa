/** The store of a WAL's side: which requests leave without the SDK, and what follows each answer. Not run on the real service. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Trouble } from "../../../../../src/base/trouble.ts";
import { Bandwidth } from "../../../../../src/flow/network/bandwidth.ts";
import { probeAndRace } from "../../../../../src/objectstore/race-probe.ts";
import { S3Store, type S3StoreOptions } from "../../../../../src/objectstore/s3/s3-store.ts";
import { ScopedStore } from "../../../../../src/objectstore/scoped-store.ts";
import { BucketWriter } from "../../../../../src/storage/wal/sides/bucket-writer.ts";
import { TestAuthority } from "../../../../support/certificates.ts";
import { DIRECTORY_BUCKET, FakeDirectoryBucket } from "../../../../support/fake-directory-bucket.ts";
import { FakeS3, refusal } from "../../../../support/fake-s3.ts";
import { TemporaryFolder } from "../../../../support/temporary.ts";
import { setVariables } from "../../../../support/variables.ts";
import { ManualClock } from "../../../support/manual-clock.ts";
import { onBug } from "../../../support/on-bug.ts";
import { NO_METRICS, RecordingLogger } from "../../../support/recording-telemetry.ts";
import { SeededRandom } from "../../../support/seeded-random.ts";
import { tableCrc32c } from "../../../support/table-crc32c.ts";

const BYTES = new Uint8Array(Buffer.from("123456789"));
let clock: ManualClock;
let s3: FakeS3;
let store: S3Store;

function open(options: Partial<S3StoreOptions> = {}): S3Store {
  const place = { bucket: "bucket", prefix: "p", region: "us-east-1", endpoint: s3.endpoint, pathStyle: true };
  const credentials = { accessKeyId: "a", secretAccessKey: "b" };
  return new S3Store({ ...place, credentials, clock, crc32c: tableCrc32c, isDirect: true, isForSides: true, ...options });
}

function openWriter(): BucketWriter {
  const parts = { clock, random: new SeededRandom(1), logger: new RecordingLogger(), metrics: NO_METRICS, onBug };
  return new BucketWriter("the side", { ...parts, bandwidth: new Bandwidth(clock), store: new ScopedStore(store, "cluster") });
}

const takeWays = () => s3.requests.splice(0).map(({ headers }) => (headers.get("user-agent") === "weir" ? "direct" : "sdk"));

beforeEach(() => {
  [clock, s3] = [new ManualClock(), new FakeS3()];
  store = open();
});
afterEach(async () => {
  await store.close();
  await s3[Symbol.asyncDispose]();
});

test("a create has the condition and the checksum, and does not replace a fence", async () => {
  s3.objects.set("p/fence", new Uint8Array(0));
  expect([await store.createOnce("a", BYTES), await store.createOnce("fence", BYTES)]).toEqual([
    { outcome: "created" },
    { outcome: "exists" },
  ]);
  expect([s3.objects.get("p/a"), s3.objects.get("p/fence")]).toEqual([BYTES, new Uint8Array(0)]);
  expect(s3.requests[0]!.headers.get("x-amz-checksum-crc32c")).toBe("4waSgw==");
  expect([takeWays(), store.serverUrl, typeof store.clockSkewMs]).toEqual([["direct", "direct"], s3.endpoint, "number"]);
});

test("only for a backup a put is direct too, and it replaces the object", async () => {
  const forCopies = open({ isForCopies: true });
  await store.put("a", Uint8Array.of(1));
  await forCopies.put("a", BYTES);
  await forCopies.close();
  expect(s3.objects.get("p/a")).toEqual(BYTES);
  expect(s3.requests[1]!.headers.get("x-amz-checksum-crc32c")).toBe("4waSgw==");
  expect(takeWays()).toEqual(["sdk", "direct"]);
});

test("a broker's own store reads a whole object directly only if the metadata log waits for it", async () => {
  const own = open({ isForSides: false });
  await own.get("a");
  await own.get("a", undefined, { isAwaited: true });
  await own.close();
  expect(takeWays()).toEqual(["sdk", "direct"]);
});

test("an object above 8 MiB is left to the SDK, and the next read is direct again", async () => {
  const large = new Uint8Array(8 * 1024 * 1024 + 1);
  s3.objects.set("p/large", large);
  expect((await store.get("large"))?.length).toBe(large.length);
  expect(await store.get("missing")).toBeUndefined();
  expect(takeWays()).toEqual(["direct", "sdk", "direct"]);
});

test("a listing asks for the length of page that its caller wants", async () => {
  await store.list("a/");
  await new ScopedStore(store, "cluster").list("a/", undefined, { pageLength: 100 });
  expect(s3.requests.map(({ query }) => query.get("max-keys"))).toEqual(["1000", "100"]);
});

test("the probes use it from their first request, and find a store that ignores the condition", async () => {
  await probeAndRace(store, new SeededRandom(1));
  s3.requests.splice(0, Infinity, ...s3.requests.filter(({ method }) => method === "PUT"));
  expect(takeWays()).toEqual(Array(10).fill("direct"));
  s3.intercept = ({ headers }) => void headers.delete("if-none-match");
  await expect(probeAndRace(store, new SeededRandom(2))).rejects.toMatchObject({ code: "store-no-conditional-writes" });
});

test("a read needs one request, also for a missing key, and is verified", async () => {
  s3.objects.set("p/a", BYTES);
  const into = new Uint8Array(2);
  expect(await store.get("a", { start: 1, end: 3 }, { into })).toBe(into);
  expect([into, await store.get("a"), await store.get("b")]).toEqual([BYTES.slice(1, 3), BYTES, undefined]);
  for (const start of [8, 9]) await expect(store.get("a", { start, end: 11 })).rejects.toMatchObject({ code: "store-object-short" });
  s3.intercept = () => new Response(BYTES, { headers: { "x-amz-checksum-crc32c": "AAAAAA==" } });
  await expect(store.get("a")).rejects.toMatchObject({ code: "store-checksum-mismatch" });
  expect(takeWays()).toEqual(Array(6).fill("direct"));
  s3.intercept = () => refusal(404, "NoSuchBucket");
  await expect(store.get("a")).rejects.toMatchObject({ code: "store-no-bucket" });
});

test.each([
  [500, "InternalError", "store-outcome-unknown"],
  [200, "InternalError", "store-outcome-unknown"],
  [504, "Whatever", "store-outcome-unknown"],
  [408, "Whatever", "store-outcome-unknown"],
  [503, "SlowDown", "store-unavailable"],
  [409, "ConditionalRequestConflict", "store-conflict"],
])("a create that gets %d %s is %s, and is not repeated", async (status, name, code) => {
  s3.intercept = () => refusal(status, name);
  await expect(store.createOnce("a", BYTES)).rejects.toMatchObject({ code, message: expect.stringContaining(name) });
  expect(takeWays()).toEqual(["direct"]);
});

test("a create whose connection breaks is repeated only by the WAL, which counts a late copy", async () => {
  const dropper = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data: (socket) => void socket.end() } });
  await expect(open({ endpoint: `http://127.0.0.1:${dropper.port}` }).createOnce("a", BYTES)).rejects.toMatchObject({
    code: "store-outcome-unknown",
    message: expect.stringContaining("closed before the response was complete"),
  });
  dropper.stop(true);

  s3.intercept = () => (s3.requests.length === 1 ? refusal(500, "InternalError") : undefined);
  const created = openWriter().create({ key: "a", bytes: BYTES });
  while (Bun.peek.status(created) === "pending") await Promise.all([clock.advance(1), new Promise(setImmediate)]);
  expect(await created).toEqual({ hasLateCopies: true });
});

test("a refusal is the SDK's to explain, and ends direct requests for a minute", async () => {
  s3.intercept = ({ headers }) => (headers.get("user-agent") === "weir" ? refusal(403, "AccessDenied") : undefined);
  for (const key of ["a", "b"]) expect(await store.createOnce(key, BYTES)).toEqual({ outcome: "created" });
  s3.intercept = () => undefined;
  await clock.advance(60_000);
  await store.createOnce("c", BYTES);
  expect(takeWays()).toEqual(["direct", "sdk", "sdk", "direct"]);
});

test("a key with escapes and a store behind a proxy go through the SDK, and a large object does not", async () => {
  await store.createOnce("large", new Uint8Array(1024 * 1024 + 1));
  await store.createOnce("a=b", BYTES);
  expect(takeWays()).toEqual(["direct", "sdk"]);
  await using proxy = new FakeS3();
  using _proxy = setVariables({ http_proxy: proxy.endpoint });
  await open().createOnce("c", BYTES);
  expect([takeWays(), proxy.requests.length]).toEqual([[], 1]);
});

test("a server's certificate must be from a trusted authority", async () => {
  const authority = new TestAuthority();
  await using secure = new FakeS3(authority.issue("store"));
  await expect(open({ endpoint: secure.endpoint }).createOnce("a", BYTES)).rejects.toMatchObject({ code: "store-unreachable" });
  expect(secure.requests).toEqual([]);
  using folder = new TemporaryFolder("bundle");
  writeFileSync(join(folder.path, "ca.pem"), authority.cert);
  using _bundle = setVariables({ AWS_CA_BUNDLE: join(folder.path, "ca.pem") });
  const large = new SeededRandom(1).fillBytes(new Uint8Array(1024 * 1024));
  store = open({ endpoint: secure.endpoint });
  await store.createOnce("a", large);
  expect(Buffer.compare((await store.get("a"))!, large)).toBe(0);
  expect(secure.requests.map(({ headers }) => headers.get("user-agent"))).toEqual(["weir", "weir"]);

  await using elsewhere = new FakeS3(authority.issue("store"), { hostname: "127.0.0.2", port: 0, latencyMs: 0 });
  await expect(open({ endpoint: elsewhere.endpoint }).createOnce("a", BYTES)).rejects.toMatchObject({ code: "store-unreachable" });
  expect(elsewhere.requests).toEqual([]);
});

test("the session of an idle directory bucket is renewed until the side's writer is closed", async () => {
  const bucket = new FakeDirectoryBucket(s3);
  // Its renewal is due shortly before the look at 185 s.
  bucket.sessionLifetimeMs = 303_000;
  store = open({ bucket: DIRECTORY_BUCKET });
  const writer = openWriter();
  await writer.create({ key: "a", bytes: BYTES });
  const pass = async (ms: number): Promise<void> => {
    s3.clockOffsetMs += ms;
    await clock.advance(ms);
  };
  await pass(185_000);
  while (bucket.sessionCount < 2) await new Promise(setImmediate);
  // The store has the new session when a request shows it.
  do await store.get("cluster/a");
  while (s3.requests.at(-1)!.headers.get("x-amz-s3session-token") !== "session2");
  await pass(120_000);
  takeWays();
  await writer.create({ key: "b", bytes: BYTES });
  expect([takeWays(), bucket.refusedCount]).toEqual([["direct"], 0]);

  writer.close(new Trouble({ code: "wal-closed", message: "closed", retryable: false }));
  await pass(600_000);
  expect(clock.timerCount).toBe(0);
});
