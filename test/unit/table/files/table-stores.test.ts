import { describe, expect, test } from "bun:test";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { SystemClock } from "../../../../src/base/system/system-clock.ts";
import { keepTrouble } from "../../../../src/base/trouble.ts";
import { parseObjectStore } from "../../../../src/config/storage-urls.ts";
import { listClusterRemains } from "../../../../src/metadata/log/cluster-remains.ts";
import { PIECE_BYTES } from "../../../../src/objectstore/http/checksums.ts";
import type { StorageAccess, StorePlace } from "../../../../src/objectstore/kinds/store-kind.ts";
import { locateFolder, pickAccess } from "../../../../src/objectstore/kinds/uri-kinds.ts";
import { MemoryStore } from "../../../../src/objectstore/memory-store.ts";
import type { ObjectStore } from "../../../../src/objectstore/object-store.ts";
import { openTableStore } from "../../../../src/objectstore/open-store.ts";
import { StoreUsage } from "../../../../src/objectstore/store-usage.ts";
import { getNamePrefix, makeFileName } from "../../../../src/table/files/file-names.ts";
import { MAX_DATA_REQUESTS, MAX_REQUESTS, MAX_WAIT_MS, RequestLimiter } from "../../../../src/table/files/request-limiter.ts";
import { MAX_OPEN_STORES, TableStores } from "../../../../src/table/files/table-stores.ts";
import { FakeS3, refusal } from "../../../support/fake-s3.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { AWS_KEYS, useAwsKeys } from "../../support/aws-environment.ts";
import { ManualClock, settle } from "../../support/manual-clock.ts";
import { NO_METRICS, RecordingLogger } from "../../support/recording-telemetry.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";

const CLUSTER_ID = "TestClusterIdTestClusA";
const BYTES = new Uint8Array([1, 2, 3, 4]);
const VENDED = { "s3.access-key-id": "VENDED", "s3.secret-access-key": "vended-secret", "s3.session-token": "vended-token" };
const random = new SeededRandom(5);
const nameIn = (location: string, sequence = 1): string => makeFileName(location, "data", sequence, "-s0.parquet", random);

/** Without `open`, the stores are real. */
function openStores(tableStore: string, open?: (place: StorePlace) => Promise<ObjectStore>) {
  const [clock, storeUsage] = [new SystemClock(), new StoreUsage()];
  const parts = { clock, random, storeUsage, crc32c: tableCrc32c, logger: new RecordingLogger(), metrics: NO_METRICS };
  const stores = new TableStores({
    store: parseObjectStore(tableStore, "the test"),
    clusterId: CLUSTER_ID,
    permits: new RequestLimiter(clock),
    openTableStore: open ?? ((place) => openTableStore(place, parts)),
  });
  return { stores, storeUsage, open: (location: string, access: StorageAccess = {}) => stores.openFiles({ location, access }) };
}

const inMemory = async () => new MemoryStore(new ManualClock());

describe("locations", () => {
  test("a relative directory with spaces and other letters gives absolute URIs without escapes", async () => {
    using folder = new TemporaryFolder("table-files");
    const root = join(folder.path, "mein Verzeichnis", "größe 100%");
    const setting = `file:${relative(".", root)}/`;
    expect(parseObjectStore(setting, "the test").uri).toBe(`file://${root}`);
    const location = `file://${root}/orders-1`;
    const files = await openStores(setting).open(location);
    const path = nameIn(location);
    await files.write(path, BYTES);
    await files.write(path, BYTES);
    expect([...readFileSync(path.slice("file://".length))]).toEqual([...BYTES]);
    expect([...(await files.read(path, { start: 1, end: 3 }))]).toEqual([2, 3]);
    await expect(files.read(path, { start: 1, end: 9 })).rejects.toMatchObject({ code: "store-object-short", retryable: false });
    await files.delete([path]);
    await expect(files.read(path)).rejects.toMatchObject({ code: "table-file-missing" });
    expect(readdirSync(root)).toEqual([".tmp"]);
  });

  test.each(["file:", "file://", "file://localhost", ""])("the spelling %p works, also with foreign names in the folder", async (start) => {
    using folder = new TemporaryFolder("table-files");
    const directory = join(folder.path, "kafka.db", "my table");
    const location = start + directory;
    const files = await openStores("memory:").open(location);
    const paths = [1, 2].map((sequence) => nameIn(location, sequence));
    for (const path of paths) await files.write(path, BYTES);
    writeFileSync(join(directory, "data", "weir-zz é (1)"), "");
    const listed = await Array.fromAsync(files.list(getNamePrefix(location, "data"), paths[0]));
    expect(listed.flat().map(({ path }) => path)).toEqual([paths[1]!, `${location}/data/weir-zz é (1)`]);
    expect(await files.read(`file:${paths[0]!.slice(start.length)}`)).toEqual(BYTES);
    expect(readdirSync(join(folder.path, "kafka.db"))).toEqual(["my table"]);
  });

  test("table.store keeps its endpoint, its requests count, and a prefix may have any letters", async () => {
    using _ = useAwsKeys();
    await using s3 = new FakeS3();
    const { open, storeUsage } = openStores(`s3://lake/a/tables?endpoint=${s3.endpoint}&pathStyle=true`);
    for (const location of ["s3://lake/a/tables/orders-1", "s3a://other/kafka.db/orders", "s3://other/my wäre#house?/100%/orders"]) {
      const [files, path] = [await open(location), nameIn(location)];
      await files.write(path, BYTES);
      expect(decodeURIComponent(s3.requests.at(-1)!.key)).toBe(path.replace(/^s3a?:\/\/\w+\//, ""));
      expect(await files.read(path)).toEqual(BYTES);
    }
    expect(storeUsage.requests).toEqual({ writes: 3, reads: 3, deletions: 0 });
  });

  test("the folder of tables is not taken for what a lost cluster has left, and does not hide that", async () => {
    const store = await inMemory();
    for (let index = 0; index < 3_000; index++) await store.put(nameIn(`tables/${"a".repeat(21)}A`), BYTES);
    expect(await listClusterRemains(store)).toEqual([]);
    await store.put(`${"z".repeat(21)}A/data/1-0`, BYTES);
    expect(await listClusterRemains(store)).toEqual([`${"z".repeat(21)}A`]);
  });
});

describe("what a catalog or a manifest cannot ask for", () => {
  test.each([
    `s3://lake/a/${CLUSTER_ID}`,
    `s3a://side/${CLUSTER_ID}/wal`,
    `s3://lake/a/tables/${CLUSTER_ID}`,
    "s3://lake/a/tables/../x",
    "s3://lake//a",
    "s3://lake?endpoint=x/a",
    "s3://user:secret@lake/a",
    "s3://lake--use1-az4--x-s3/a",
    "file://host/a",
    "file:///",
    "relative/a",
    "hdfs://host/a",
    "s3://lake/a\n",
    `s3://lake/${"a".repeat(400)}`,
  ])("the location %j", async (location) => {
    await expect(openStores("s3://lake/a/tables", inMemory).open(location)).rejects.toMatchObject({ code: "table-location-unusable" });
  });

  test("a file outside the table's folder, or a change of a file that is not Weir's", async () => {
    using folder = new TemporaryFolder("table-files");
    const location = `file://${folder.path}/objects`;
    mkdirSync(join(folder.path, "objects", CLUSTER_ID, "data"), { recursive: true });
    const ofCluster = ["weir.cluster", `${CLUSTER_ID}/data/1-1`].map((key) => `${location}/${key}`);
    for (const path of ofCluster) writeFileSync(path.slice("file://".length), "kept");
    const files = await openStores("memory:").open(location);
    const outside = [nameIn(`${location}2`), nameIn(`${location}/..`), nameIn(`${location}/${CLUSTER_ID}`), nameIn("s3://lake/a")];
    for (const path of [...outside, ...ofCluster]) {
      await expect(files.write(path, BYTES)).rejects.toMatchObject({ code: "table-file-refused", retryable: false });
      await expect(files.delete([path])).rejects.toMatchObject({ code: "table-file-refused" });
    }
    for (const path of [...outside, ofCluster[1]!]) await expect(files.read(path)).rejects.toMatchObject({ code: "table-file-refused" });
    expect(ofCluster.map((path) => existsSync(path.slice("file://".length)))).toEqual([true, true]);
  });

  test("a failed assertion, with any location, path and range", async () => {
    const parts = [
      "s3://",
      "s3a://",
      "file:",
      "memory:",
      "/",
      "/",
      "/",
      "lake",
      "a",
      ".",
      "..",
      " ",
      "é",
      "%2e",
      "?",
      "#",
      "\ud800",
      "\0",
      "data",
    ];
    const draw = (): string => Array.from({ length: random.nextInt(5) }, () => random.pick(parts)).join("");
    const bound = (): number => random.pick([0, 1, 9, -1, 0.5, Number.NaN, 2 ** 53]);
    const { open } = openStores("memory:", inMemory);
    let successes = 0;
    for (let round = 0; round < 3_000; round++) {
      const location = random.pick(["s3://lake/", "file:/", "memory:/", ""]) + draw();
      const path = random.chance(30) ? nameIn(location) : `${location}/${draw()}`;
      const files = await open(location).catch((error: unknown) => void keepTrouble(error));
      if (files === undefined) continue;
      const calls = [files.write(path, BYTES), files.read(path, { start: bound(), end: bound() }), files.delete([path])];
      for (const call of await Promise.allSettled([...calls, Array.fromAsync(files.list(path, `${location}/${draw()}`))])) {
        if (call.status === "rejected") keepTrouble(call.reason);
        else successes++;
      }
    }
    expect(successes).toBeGreaterThan(200);
  });

  test("a catalog's encryption that cannot be sent, and no other", async () => {
    await using s3 = new FakeS3();
    const { open } = openStores(`s3://lake/tables?endpoint=${s3.endpoint}&sse=aws:kms&sseKmsKeyId=own`);
    const location = "s3://lake/tables/orders";
    const toAccess = (type: string, key = "") => pickAccess({ ...VENDED, "s3.sse.type": type, "s3.sse.key": key });
    for (const access of [toAccess("none"), toAccess("s3"), toAccess("KMS", "alias/lake"), toAccess("dsse-kms")])
      await (await open(location, access)).write(nameIn(location), BYTES);
    const header = "x-amz-server-side-encryption";
    expect(s3.requests.map(({ headers }) => [headers.get(header), headers.get(`${header}-aws-kms-key-id`)])).toEqual([
      ["aws:kms", "own"],
      ["AES256", null],
      ["aws:kms", "alias/lake"],
      ["aws:kms:dsse", "own"],
    ]);
    await expect(open(location, toAccess("custom", "secret"))).rejects.toThrow("s3.sse.type");
    await expect(open(location, toAccess("kms", "a\nb"))).rejects.toThrow("s3.sse.key");
    await expect(open("oss://lake/orders", toAccess("s3"))).rejects.toThrow("s3.sse.type");
  });

  test("the broker's credentials at another endpoint", async () => {
    using _ = useAwsKeys();
    await using own = new FakeS3();
    await using named = new FakeS3();
    const { open } = openStores(`s3://lake/tables?endpoint=${own.endpoint}`);
    const location = "s3://lake/tables/orders";
    const refused = { code: "table-location-unusable", remedy: expect.stringContaining("table.store") };
    await expect(open(location, { "s3.endpoint": named.endpoint })).rejects.toMatchObject(refused);
    for (const access of [{ "s3.access-key-id": "half" }, { "client.region": "a.invalid/" }, { ...VENDED, "s3.session-token": "a\nb" }])
      await expect(open(location, access)).rejects.toMatchObject({ code: "table-location-unusable" });
    await (await open(location, { "s3.endpoint": `${own.endpoint}/` })).write(nameIn(location), BYTES);
    await (await open(location, { ...VENDED, "s3.endpoint": named.endpoint, "client.region": "eu-north-1" })).write(
      nameIn(location),
      BYTES,
    );
    const toLogins = ({ requests }: FakeS3) =>
      requests.map(({ headers }) => [
        /=(\w+)\/\d+\/([\w-]+)/.exec(headers.get("authorization")!)!.slice(1),
        headers.get("x-amz-security-token"),
      ]);
    expect(toLogins(own)).toEqual([[[AWS_KEYS.id, "us-east-1"], AWS_KEYS.token]]);
    expect(toLogins(named)).toEqual([[["VENDED", "eu-north-1"], "vended-token"]]);
  });

  test("the endpoint of AWS itself needs no credentials from the catalog, and one that only looks like it does", () => {
    const locate = (endpoint: string) => locateFolder("s3://lake/a", { "s3.endpoint": endpoint }, parseObjectStore("s3://own", "the test"));
    expect(locate("https://s3.eu-west-1.amazonaws.com").place.access).toEqual({ "s3.region": "eu-west-1", "client.region": "eu-west-1" });
    expect(() => locate("https://s3.eu-west-1.amazonaws.com.invalid")).toThrow("credentials from the catalog");
  });
});

describe("limits", () => {
  test("a large file is sent with its length and checksum, and a store that refuses it is not asked for ever", async () => {
    using _ = useAwsKeys();
    await using s3 = new FakeS3();
    const location = "s3://lake/tables/orders";
    const [files, path] = [await openStores(`s3://lake/tables?endpoint=${s3.endpoint}`).open(location), nameIn(location)];
    const bytes = Uint8Array.from({ length: 3 * PIECE_BYTES + 5 }, (_byte, index) => index % 251);
    await files.write(path, bytes);
    const { headers } = s3.requests[0]!;
    const checksum = headers.get("x-amz-checksum-crc32c")!;
    expect([headers.get("content-length"), headers.get("transfer-encoding")]).toEqual([String(bytes.length), null]);
    expect(Buffer.from(checksum, "base64").readUInt32BE()).toBe(tableCrc32c(bytes, 0, bytes.length));
    s3.intercept = () => new Response(bytes, { headers: { "x-amz-checksum-crc32c": checksum } });
    expect(Buffer.compare(await files.read(path), bytes)).toBe(0);
    expect(Buffer.compare(s3.requests[0]!.body, bytes)).toBe(0);
    s3.requests.length = 0;
    s3.intercept = () => refusal(503, "SlowDown");
    expect(await files.write(path, bytes).catch(keepTrouble)).toMatchObject({ code: "store-unavailable", retryable: true });
    expect(s3.requests).toHaveLength(4);
  });

  test("stores with old credentials are closed after their requests, and all at the end", async () => {
    const [closed, gate] = [new Set<number>(), Promise.withResolvers<void>()];
    let count = 0;
    const { stores, open } = openStores("memory:", async () => {
      const number = count++;
      const put = async () => (number === 0 ? gate.promise : undefined);
      return Object.assign(await inMemory(), { put, close: async () => void closed.add(number) });
    });
    const location = "s3://lake/orders";
    const write = async (token: number) =>
      (await open(location, { ...VENDED, "s3.session-token": `t${token}` })).write(nameIn(location), BYTES);
    const first = write(0);
    for (let token = 1; token < MAX_OPEN_STORES + 2; token++) await Promise.all([write(token), write(token)]);
    expect([count, [...closed]]).toEqual([MAX_OPEN_STORES + 2, [1]]);
    gate.resolve();
    await first;
    stores.close();
    await expect(write(1)).rejects.toMatchObject({ code: "table-store-closed" });
    expect(closed.size).toBe(count);
  });

  test("data files leave requests for commits, and no request waits for ever", async () => {
    const clock = new ManualClock();
    const permits = new RequestLimiter(clock);
    const begun: boolean[] = [];
    const hang = (isData: boolean, signal?: AbortSignal) => permits.run(() => new Promise(() => begun.push(isData)), { isData, signal });
    const waiting = [true, false].flatMap((isData) => Array.from({ length: MAX_REQUESTS }, () => hang(isData).catch(keepTrouble)));
    await settle();
    expect([begun.length, begun.filter(Boolean).length]).toEqual([MAX_REQUESTS, MAX_DATA_REQUESTS]);
    const giveUp = new AbortController();
    const abandoned = hang(true, giveUp.signal);
    giveUp.abort("moved");
    await expect(abandoned).rejects.toBe("moved");
    await clock.advance(MAX_WAIT_MS);
    expect(await waiting.at(-1)).toMatchObject({ code: "table-requests-busy", retryable: true });
  });
});
