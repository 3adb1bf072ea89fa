import { afterEach, beforeEach, expect, test } from "bun:test";
import { SystemClock } from "../../../../src/base/system/system-clock.ts";
import { GcsStore, type GcsStoreOptions } from "../../../../src/objectstore/gcs/gcs-store.ts";
import { DeleteLimiter } from "../../../../src/objectstore/http/delete-limiter.ts";
import { GCS_KIND } from "../../../../src/objectstore/kinds/gcs-kind.ts";
import { locateFolder } from "../../../../src/objectstore/kinds/uri-kinds.ts";
import { DEFAULT_RETRY_POLICY, RetryingStore } from "../../../../src/objectstore/retrying-store.ts";
import { GoogleTokens } from "../../../support/clouds/google-tokens.ts";
import { gcsRefusal, StrictGcs } from "../../../support/clouds/strict-gcs.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";

const BYTES = new TextEncoder().encode("records");
const clock = new SystemClock();
let tokens: GoogleTokens;
let server: StrictGcs;

beforeEach(() => {
  tokens = new GoogleTokens();
  server = new StrictGcs(tokens);
});

afterEach(() => {
  server[Symbol.dispose]();
  tokens[Symbol.dispose]();
});

function open(options: Partial<GcsStoreOptions> = {}, { bucket = server.bucket, userProject = "" } = {}): GcsStore {
  const named = { bucket, prefix: "", endpoint: server.endpoint, userProject: userProject || undefined };
  return new GcsStore(named, { clock, crc32c: tableCrc32c, environment: { GCE_METADATA_HOST: tokens.host }, ...options });
}

const retrying = () => new RetryingStore(open(), clock, new SeededRandom(1), { ...DEFAULT_RETRY_POLICY, firstPauseMs: 1 });

test("only a condition that was not met means that the key exists, and it is not retried", async () => {
  const store = retrying();
  expect({ first: await store.createOnce("a", BYTES), second: await store.createOnce("a", BYTES) }).toEqual({
    first: { outcome: "created" },
    second: { outcome: "exists" },
  });
  expect(server.requests).toEqual(["POST a", "POST a"]);
  server.intercept = () =>
    gcsRefusal(412, "orgPolicyConstraintFailed", "Request violates constraint 'constraints/gcp.restrictNonCmekServices'");
  await expect(store.createOnce("b", BYTES)).rejects.toMatchObject({ code: "store-access-denied" });
  server.intercept = () => new Response("a proxy's page", { status: 412 });
  await expect(store.createOnce("b", BYTES)).rejects.toMatchObject({ code: "store-refused" });
});

test.each([200, 408, 410, 499, 500, 502, 503, 504])(
  "a create that gets a bare %d has an unknown outcome, and is sent once",
  async (status) => {
    server.intercept = (_, apply) => apply() && new Response("<html>", { status });
    await expect(retrying().createOnce("a", BYTES)).rejects.toMatchObject({ code: "store-outcome-unknown" });
    expect(server.requests).toEqual(["POST a"]);
  },
);

test("damage on the way is found in both directions", async () => {
  const store = open();
  server.intercept = (_, apply) => apply(BYTES.toReversed());
  await expect(store.createOnce("a", BYTES)).rejects.toMatchObject({ code: "store-checksum-mismatch" });
  server.intercept = () => Response.json({ name: "a", crc32c: "AAAAAA==" });
  await expect(store.createOnce("a", BYTES)).rejects.toMatchObject({ code: "store-outcome-unknown" });
  server.objects.set("a", BYTES);
  server.intercept = (_, apply) => new Response(BYTES.toReversed(), { headers: apply().headers });
  await expect(store.get("a")).rejects.toMatchObject({ code: "store-checksum-mismatch" });
});

test("an object that Cloud Storage would decompress is refused with the cause", async () => {
  server.intercept = () => new Response(BYTES, { headers: { "x-goog-generation": "1", "x-goog-stored-content-encoding": "gzip" } });
  const store = open();
  for (const read of [() => store.get("a"), () => store.get("a", { start: 0, end: BYTES.length }), () => store.getTail("a", 2)]) {
    await expect(read()).rejects.toThrow("Content-Encoding: gzip");
  }
});

test("a listing drops the key that it starts from, and refuses smaller ones", async () => {
  for (const key of ["a/", "a/1", "a/2", "a/3"]) server.objects.set(key, BYTES);
  const store = open();
  const object = { key: "a/3", sizeBytes: BYTES.length, lastModifiedMs: Date.UTC(2026, 0, 2, 3, 4, 5, 678) };
  expect(await store.list("a/", "a/2")).toEqual({ objects: [object], next: undefined });
  expect((await store.list("a/")).objects.length).toBe(3);
  server.intercept = () => Response.json({ kind: "storage#objects", items: [{ name: "a/1", size: "1" }] });
  await expect(store.list("a/", "a/2")).rejects.toMatchObject({ code: "store-unordered-listing" });
});

test("an empty page with a token does not end a listing", async () => {
  server.objects.set("a", BYTES);
  server.intercept = (url) =>
    url.searchParams.has("pageToken") ? undefined : Response.json({ kind: "storage#objects", nextPageToken: "+/=" });
  expect((await open().list("")).objects.map(({ key }) => key)).toEqual(["a"]);
});

test("a listing that is cut off or damaged is never a shorter one", async () => {
  const whole = '{"kind":"storage#objects","items":[{"name":"a","size":"1"}]}';
  const damaged = ["{}", "null", whole.replace('"1"', '"-1"'), whole.replace('"name"', '"nome"'), whole.replace("[", "[null,")];
  const store = open();
  for (const text of [...damaged, ...Array.from(whole, (_, length) => whole.slice(0, length))]) {
    server.intercept = () => new Response(text);
    await expect(store.list("")).rejects.toMatchObject({ code: "store-unavailable" });
  }
});

test("an object is absent only if the answer or a listing says so", async () => {
  expect({ get: await open().get("a"), head: await open().head("a"), requests: server.requests }).toEqual({
    get: undefined,
    head: undefined,
    requests: ["GET a", "GET a"],
  });
  await expect(open({}, { bucket: "other" }).get("a")).rejects.toMatchObject({ code: "store-no-bucket" });
  server.intercept = (url) => (url.pathname.endsWith("/o") ? undefined : new Response("Not Found", { status: 404 }));
  expect(await open().get("a")).toBeUndefined();
  server.objects.set("a", BYTES);
  await expect(open().get("a")).rejects.toMatchObject({ code: "store-unavailable" });
});

test("a missing object counts as deleted", async () => {
  server.objects.set("a", BYTES);
  expect({ refused: await open().delete(["a", "b"]), objects: server.objects.size }).toEqual({ refused: [], objects: 0 });
});

test("after a 429 a create reads its key, and the store declares that it limits writes to a key", async () => {
  const store = open();
  server.hotKeys.add("a");
  await expect(store.createOnce("a", BYTES)).rejects.toMatchObject({ code: "store-unavailable" });
  server.objects.set("a", BYTES);
  expect(await store.createOnce("a", BYTES)).toEqual({ outcome: "exists" });
  expect({ requests: server.requests, limitsKeyWrites: store.limitsKeyWrites }).toEqual({
    requests: ["POST a", "GET a", "POST a", "GET a"],
    limitsKeyWrites: true,
  });
});

test("after the bucket has throttled a request, deletions wait and creates do not", async () => {
  const manual = new ManualClock();
  const store = open({ clock: manual });
  server.hotKeys.add("hot");
  await expect(store.put("hot", BYTES)).rejects.toMatchObject({ code: "store-unavailable" });
  const deleted = store.delete(["old"]);
  await store.createOnce("new", BYTES);
  expect(server.requests).toEqual(["POST hot", "POST new"]);
  await manual.advance(1_000);
  expect({ refused: await deleted, lastRequest: server.requests.at(-1) }).toEqual({ refused: [], lastRequest: "DELETE old" });
});

test("throttled deletions slow down in steps, never stop, and recover", async () => {
  const manual = new ManualClock();
  const pace = new DeleteLimiter(manual);
  const gaps: number[] = [];
  const noteGap = () => gaps.push(Math.round(-pace.takeTurn() + pace.takeTurn()));
  noteGap();
  for (let round = 0; round < 4; round++) {
    pace.noteThrottled();
    await manual.advance(1_500);
    pace.noteThrottled();
    expect(pace.takeTurn()).toBe(0);
    noteGap();
    await manual.advance(500);
  }
  for (let round = 0; round < 3; round++) {
    await manual.advance(10_000);
    noteGap();
  }
  expect(gaps).toEqual([0, 10, 20, 40, 40, 20, 10, 0]);
});

test("requests use the valid token while its renewal hangs", async () => {
  const manual = new ManualClock();
  tokens.lifetimeSeconds = 60;
  const store = open({ clock: manual });
  // Without the server's date, the manual clock decides when the token ends.
  server.intercept = (_, apply) => new Response(apply().body, { headers: { date: new Date(manual.wallMs()).toUTCString() } });
  await store.put("a", BYTES);
  const asked = Promise.withResolvers<void>();
  tokens.intercept = () => {
    asked.resolve();
    return new Promise(() => {});
  };
  await manual.advance(30_000);
  await store.put("b", BYTES);
  await asked.promise;
  await store.put("c", BYTES);
  expect({ objects: server.objects.size, issuedTokens: tokens.issued.size, tokenRequests: tokens.requests.length }).toEqual({
    objects: 3,
    issuedTokens: 1,
    tokenRequests: 2,
  });
});

test("a refused token is renewed once, and then reported as expired", async () => {
  const store = open();
  await store.put("a", BYTES);
  tokens.issued.clear();
  expect(await store.createOnce("b", BYTES)).toEqual({ outcome: "created" });
  expect(server.requests).toEqual(["POST a", "POST b", "POST b"]);
  server.intercept = () => gcsRefusal(401, "authError", `Invalid Credentials ${[...tokens.issued.keys()].at(-1)}`);
  await expect(store.get("a")).rejects.toMatchObject({ code: "store-credentials-expired", message: expect.not.stringContaining("ya29") });
});

test("a start ends for credentials that are wrong, and waits for a token service that fails", async () => {
  tokens.intercept = () => new Response("", { status: 404 });
  await expect(open().get("a")).rejects.toMatchObject({ code: "store-no-credentials", retryable: false });
  tokens.intercept = () => new Response("", { status: 503 });
  await expect(open().createOnce("a", BYTES)).rejects.toMatchObject({ code: "store-credentials-unavailable", retryable: true });
  expect(server.requests).toEqual([]);
});

test("a catalog's token and odd folder reach the server", async () => {
  tokens.issued.set("ya29.of-catalog", Number.POSITIVE_INFINITY);
  const access = { "gcs.oauth2.token": "ya29.of-catalog", "gcs.service.host": server.endpoint };
  const { place } = locateFolder("gs://strict/ä b/#?%", access, GCS_KIND.parse("own", Error, ""));
  const store = await place.open({ clock, random: new SeededRandom(1), crc32c: tableCrc32c, isForTables: true });
  await store.createOnce("a", BYTES);
  expect([await store.get("a"), [...server.objects.keys()], tokens.requests]).toEqual([BYTES, ["ä b/#?%/a"], []]);
});

test("userProject goes with each request to a bucket with Requester Pays", async () => {
  const refusal = () => gcsRefusal(400, "required", "Bucket is a requester pays bucket but no user project provided.");
  server.intercept = (url) => (url.searchParams.get("userProject") === "payer" ? undefined : refusal());
  await expect(open().get("a")).rejects.toMatchObject({ remedy: expect.stringContaining("?userProject=") });
  const store = open({}, { userProject: "payer" });
  await store.put("a", BYTES);
  expect([await store.get("a"), (await store.list("")).objects.length, await store.delete(["a"])]).toEqual([BYTES, 1, []]);
});

test.each([
  ["forbidden", "weir@p does not have storage.objects.create access to the object.", "roles/storage.objectUser"],
  ["forbidden", "Provided scope(s) are not authorized", "access scope"],
  ["retentionPolicyNotMet", "Object 'a' cannot be deleted or overwritten yet", "retention policy"],
  ["accountDisabled", "The billing account for the owning project is disabled in state closed", "billing account"],
  ["vpcServiceControls", "Request is prohibited by organization's policy.", "perimeter"],
  ["forbidden", "Permission denied on Cloud KMS key.", "cryptoKeyEncrypterDecrypter"],
])("403 %s [%s] has its remedy", async (reason, message, remedy) => {
  server.intercept = () => gcsRefusal(403, reason, message);
  const expected = { code: "store-access-denied", message: expect.stringContaining(message), remedy: expect.stringContaining(remedy) };
  await expect(open().put("a", BYTES)).rejects.toMatchObject(expected);
});
