/** What stores beside Amazon's need, on each path of the S3 body: the SDK, the direct one of sides, and that of tables. */
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { SystemClock } from "../../../../src/base/system/system-clock.ts";
import { checkChecksum } from "../../../../src/cli/doctor/doctor-checks.ts";
import { S3_KIND, toS3Place } from "../../../../src/objectstore/kinds/s3-kind.ts";
import { locateFolder } from "../../../../src/objectstore/kinds/uri-kinds.ts";
import type { ObjectStore } from "../../../../src/objectstore/object-store.ts";
import { probeConditionalWrites } from "../../../../src/objectstore/probe-store.ts";
import { parseS3Bucket } from "../../../../src/objectstore/s3/s3-bucket.ts";
import { FakeS3, refusal, type SeenRequest } from "../../../support/fake-s3.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";

const BYTES = Buffer.from("0123456789");
const random = new SeededRandom(1);
const pausesMs: number[] = [];
const clock = Object.assign(new SystemClock(), { sleep: async (ms: number) => void pausesMs.push(ms) });
const md5Of = (bytes: Uint8Array, encoding: "hex" | "base64") => createHash("md5").update(bytes).digest(encoding);
const fail = (expected: string) => new Error(expected);
const parse = (rest: string) => S3_KIND.parse(rest, fail, "FORM");
const stores: ObjectStore[] = [];
let s3: FakeS3;

async function open(options: string, purpose = {}, endpoint = s3.endpoint): Promise<ObjectStore> {
  const place = toS3Place(parseS3Bucket(`bucket/p?endpoint=${endpoint}&pathStyle=true${options}`, fail, ""), {
    accessKeyId: "a",
    secretAccessKey: "b",
  });
  stores.push(await place.open({ clock, random, crc32c: tableCrc32c, ...purpose }));
  return stores.at(-1)!;
}

/** A store that knows only Content-MD5. */
function knowOnlyMd5({ method, key, headers, body }: SeenRequest): Response | undefined {
  if ([...headers.keys()].some((name) => name.includes("checksum"))) return refusal(501, "NotImplemented");
  if (method !== "PUT") return undefined;
  if (headers.get("content-md5") !== md5Of(body, "base64")) return refusal(400, "BadDigest");
  s3.objects.set(key, body);
  return new Response(null, { headers: { etag: `"${md5Of(body, "hex")}"` } });
}

beforeEach(() => {
  s3 = new FakeS3();
});
afterEach(async () => {
  for (const store of stores.splice(0)) await store.close();
  await s3[Symbol.asyncDispose]();
});

describe.each([
  ["the first store", {}],
  ["a side's store", { isForSides: true }],
  ["a table's store", { isForTables: true }],
])("%s", (_, purpose) => {
  test("works with checksum=md5 where CRC32C is refused, and without it names that option", async () => {
    s3.intercept = knowOnlyMd5;
    const store = await open("&checksum=md5", purpose);
    for (const bytes of [new Uint8Array(0), BYTES, new Uint8Array(2_200_000).fill(7)]) {
      await store.createOnce("a", bytes);
      await store.put("b", bytes);
      for (const key of ["a", "b"]) expect(Buffer.compare((await store.get(key))!, bytes)).toBe(0);
      expect(await store.delete(["a", "b"])).toEqual([]);
    }
    expect(s3.requests.length).toBe(15);
    const refused = await (await open("", purpose)).createOnce("a", BYTES).catch((error) => error);
    expect(refused).toMatchObject({ code: "store-refused", remedy: expect.stringContaining("checksum=md5") });
  });

  test("verifies a whole read against its ETag only where that is an MD5", async () => {
    const store = await open("&checksum=md5", purpose);
    const etag = `"${md5Of(Buffer.from("other"), "hex")}"`;
    const read = (headers: Record<string, string>) => {
      s3.intercept = () => new Response(BYTES, { headers });
      return store.get("a").then(
        () => "read",
        ({ code }) => code,
      );
    };
    expect(await read({ etag })).toBe("read");
    s3.intercept = knowOnlyMd5;
    await store.createOnce("a", BYTES);
    expect(await read({ etag })).toBe("store-checksum-mismatch");
    expect(await read({ etag: `"${md5Of(BYTES, "hex").toUpperCase()}"` })).toBe("read");
    expect(await read({ etag: etag.replace(/"$/, '-2"') })).toBe("read");
    expect(await read({ etag, "x-amz-server-side-encryption": "aws:kms" })).toBe("read");
    s3.intercept = () => new Response(null, { headers: { etag } });
    await store.createOnce("b", BYTES);
    expect(await read({ etag })).toBe("read");
  });

  test("notices when the answers to writes begin to carry a version id", async () => {
    const store = await open("", purpose);
    await store.createOnce("a", BYTES);
    expect(store.isVersioned).toBe(false);
    s3.intercept = () => new Response(null, { headers: { "x-amz-version-id": "v1" } });
    await store.createOnce("b", BYTES);
    expect(store.isVersioned).toBe(true);
  });

  test("takes no other bytes of the right length for a range or a tail", async () => {
    const store = await open("", purpose);
    await store.put("a", BYTES);
    await store.get("a");
    s3.intercept = () => new Response(BYTES);
    expect(await store.get("a", { start: 20, end: 30 }).catch(({ code }) => code)).toBe("store-object-short");
    s3.intercept = () => new Response(BYTES, { status: 206, headers: { "content-range": "bytes 0-9/99" } });
    expect(await store.get("a", { start: 20, end: 30 }).catch(({ code }) => code)).toBe("store-object-short");
    expect(await store.getTail("a", 10).catch(({ code }) => code)).toBe("store-object-short");
  });

  test("reads the key after a 429 to a create, but lets the probe wait for the store's own answer", async () => {
    const store = await open("", purpose);
    const throttle = ({ method, key }: SeenRequest) =>
      method !== "GET" && s3.objects.has(key) && pausesMs.splice(0).every((ms) => ms < 1_000) ? refusal(429, "TooManyRequests") : undefined;
    s3.intercept = ({ method }) => (method === "PUT" ? refusal(429, "TooManyRequests") : undefined);
    expect(await store.createOnce("a", BYTES).catch(({ code }) => code)).toBe("store-unavailable");
    s3.intercept = throttle;
    await store.createOnce("a", BYTES);
    expect(await store.createOnce("a", BYTES)).toEqual({ outcome: "exists" });
    await probeConditionalWrites(store, random);
    expect([...s3.objects.keys()]).toEqual(["p/a"]);
    s3.intercept = (request) => throttle(request) ?? (request.method === "PUT" ? void s3.objects.delete(request.key) : undefined);
    expect(await probeConditionalWrites(store, random).catch(({ code }) => code)).toBe("store-no-conditional-writes");
  });
});

test("Cloudflare's store is recognized by its host name, which sets its write limit and checksum", async () => {
  const endpoint = "https://account.r2.cloudflarestorage.com";
  // Opening makes no request.
  expect({ cloudflare: (await open("", {}, endpoint)).limitsKeyWrites, other: (await open("")).limitsKeyWrites }).toEqual({
    cloudflare: true,
    other: false,
  });
  const options = ["", `?endpoint=${endpoint}`, `?endpoint=${endpoint}&checksum=crc32c`];
  expect(options.map((each) => parse(`bucket${each}`).checksum)).toEqual(["crc32c", "md5", "crc32c"]);
});

test("a checksum that is unknown, or that the bucket does not take, is refused", () => {
  expect(() => parse("bucket?checksum=sha1")).toThrow("crc32c or md5");
  expect(() => parse("wal--use1-az4--x-s3?checksum=md5")).toThrow("directory bucket");
});

test("a table that a catalog puts at the same server gets its checksum", () => {
  const own = parse(`bucket?endpoint=${s3.endpoint}&checksum=md5`);
  const elsewhere = { "s3.endpoint": "http://127.0.0.1:1", "s3.access-key-id": "a", "s3.secret-access-key": "b" };
  expect([{}, elsewhere].map((access) => locateFolder("s3://lake/t", access, own).place.checksum)).toEqual(["md5", "crc32c"]);
});

test("doctor finds out whether the store ignores the checksum, and leaves nothing", async () => {
  const examine = async (checksum: "md5" | "crc32c") =>
    (await checkChecksum({ server: "s", checksum }, await open(`&checksum=${checksum}`), "nonce"))[0];
  expect(await examine("crc32c")).toMatchObject({ verdict: "warning", remedy: expect.stringContaining("checksum=md5") });
  expect(s3.objects.size).toBe(0);
  s3.intercept = knowOnlyMd5;
  expect(await examine("md5")).toMatchObject({ verdict: "ok" });
  s3.intercept = () => refusal(503, "SlowDown");
  expect(await examine("md5")).toMatchObject({ verdict: "unknown" });
});
