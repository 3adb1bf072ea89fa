/** The answers of Azure Blob Storage that Azurite never gives, from a scripted server. */
import { afterAll, beforeEach, describe, expect, test } from "bun:test";
import { SystemClock } from "../../../../src/base/system/system-clock.ts";
import { parseBlobListing } from "../../../../src/objectstore/azure/azure-answers.ts";
import { AzureDialect } from "../../../../src/objectstore/azure/azure-dialect.ts";
import { inspectAccount } from "../../../../src/objectstore/azure/azure-findings.ts";
import { type AzureLogin, toKeyLogin, toSasLogin } from "../../../../src/objectstore/azure/azure-login.ts";
import { HttpStore } from "../../../../src/objectstore/http/http-store.ts";
import { probeConditionalWrites } from "../../../../src/objectstore/probe-store.ts";
import { DEFAULT_RETRY_POLICY, RetryingStore } from "../../../../src/objectstore/retrying-store.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

type Fields = Readonly<Record<string, string>>;

const MODIFIED = "Tue, 01 Sep 2026 10:00:00 GMT";
const BYTES = Buffer.from("123456789");
/** The published check value of CRC-64/NVME. */
const CRC = Buffer.from("ae8b14860a799888", "hex").reverse().toString("base64");
const KEY = toKeyLogin("a2V5", "AZURE_STORAGE_KEY");
const toSas = (end: string) => toSasLogin(`sv=2020-12-06&se=${end}&sig=c2VjcmV0%2Bc2VjcmV0`, "AZURE_STORAGE_SAS_TOKEN");

let script: (Response | ((request: Request) => Response))[];
let seen: { method: string; query: Fields; headers: Fields }[];
const server = Bun.serve({
  hostname: "127.0.0.1",
  port: 0,
  fetch(request) {
    seen.push({ method: request.method, query: Object.fromEntries(new URL(request.url).searchParams), headers: request.headers.toJSON() });
    const next = script.shift() ?? refusal(400, "NotInTheScript");
    return next instanceof Response ? next : next(request);
  },
});
const clock = new SystemClock();
const named = { account: "acme", container: "box", prefix: "", endpoint: `${server.url.origin}/acme` };

const open = (login = KEY, isForTables = false) =>
  new HttpStore(new AzureDialect(named, login, isForTables), { clock, prefix: "", isForTables });
const openRetrying = () =>
  new RetryingStore(open(), clock, new SeededRandom(1), { ...DEFAULT_RETRY_POLICY, firstPauseMs: 1, maxPauseMs: 1 });
const answer = (status: number, headers: Fields = {}, body = "") =>
  new Response(body, { status, headers: { "x-ms-request-id": "1", ...headers } });
const blob = (body: string, headers: Fields = {}, status = 200) =>
  answer(status, { "x-ms-blob-type": "BlockBlob", "last-modified": MODIFIED, ...headers }, body);

function refusal(status: number, code: string, detail = "", headers: Fields = {}): Response {
  const more = detail === "" ? "" : `<AuthenticationErrorDetail>${detail}</AuthenticationErrorDetail>`;
  const body = `\uFEFF<?xml version="1.0" encoding="utf-8"?><Error><Code>${code}</Code><Message>No.\nRequestId:1</Message>${more}</Error>`;
  return answer(status, { "x-ms-error-code": code, ...headers }, body);
}

const entry = (name: string, more = "") =>
  `<Blob><Name>${name}</Name><Properties><Last-Modified>${MODIFIED}</Last-Modified>${more}<Content-Length>3</Content-Length></Properties></Blob>`;
const toListing = (entries: string, marker = "") =>
  `\uFEFF<?xml version="1.0" encoding="utf-8"?><EnumerationResults ContainerName="box"><Blobs>${entries}</Blobs><NextMarker>${marker}</NextMarker></EnumerationResults>`;
const page = (names: readonly string[], marker = "") => answer(200, {}, toListing(names.map((name) => entry(name)).join(""), marker));

beforeEach(() => {
  [script, seen] = [[], []];
});
afterAll(() => server.stop(true));

describe("a create", () => {
  test.each([
    [409, "BlobAlreadyExists"],
    [412, "ConditionNotMet"],
  ])("that gets %d %s reports that the blob exists, and is not retried", async (status, code) => {
    script = [refusal(status, code)];
    expect(await openRetrying().createOnce("a", BYTES)).toEqual({ outcome: "exists" });
    expect(seen).toMatchObject([{ headers: { "if-none-match": "*", "x-ms-content-crc64": CRC } }]);
  });

  test.each([
    [409, "ContainerBeingDeleted", "store-no-bucket", "az storage container create"],
    [409, "BlobImmutableDueToPolicy", "store-refused", "immutability policy"],
    [409, "SomethingNew", "store-refused", "response"],
    [412, "", "store-refused", "response"],
    [403, "AuthorizationFailure", "store-access-denied", "firewall"],
  ])("that gets %d %s does not report that the blob exists", async (status, said, code, remedy) => {
    script = [refusal(status, said)];
    await expect(openRetrying().createOnce("a", BYTES)).rejects.toMatchObject({ code, remedy: expect.stringContaining(remedy) });
    expect(seen).toHaveLength(1);
  });

  test("is repeated after ServerBusy, and has an unknown outcome after OperationTimedOut or a proxy's 200", async () => {
    script = [refusal(503, "ServerBusy"), refusal(500, "OperationTimedOut"), new Response("welcome")];
    for (const requests of [2, 3]) {
      await expect(openRetrying().createOnce("a", BYTES)).rejects.toMatchObject({ code: "store-outcome-unknown" });
      expect(seen).toHaveLength(requests);
    }
  });

  test("that is refused for this machine's clock is signed again with the server's", async () => {
    const serverMs = Date.now() + 3_600_000;
    const date = new Date(serverMs).toUTCString();
    const judgeDate = ({ headers }: Request) =>
      Math.abs(Date.parse(headers.get("x-ms-date") ?? "") - serverMs) < 900_000
        ? answer(201, { date })
        : refusal(403, "AuthenticationFailed", "Request date header too old: 'earlier'", { date });
    script = [judgeDate, judgeDate, judgeDate];
    await expect(open().createOnce("a", BYTES)).rejects.toMatchObject({ code: "store-clock-skew" });
    expect(await openRetrying().createOnce("a", BYTES)).toEqual({ outcome: "created" });
  });
});

describe("a listing", () => {
  test("goes on after empty pages", async () => {
    script = [page([], "2!a+b="), page([], "m2"), page(["a/1"], "m3")];
    expect(await open().list("a/")).toEqual({ objects: [{ key: "a/1", sizeBytes: 3, lastModifiedMs: Date.parse(MODIFIED) }], next: "a/1" });
    expect(seen.map(({ query }) => query.marker)).toEqual([undefined, "2!a+b=", "m2"]);
  });

  test("drops the key that it starts from, and refuses a server that ignores startFrom", async () => {
    script = [page(["b", "c"]), page(["a", "b", "c"])];
    expect((await open().list("", "b")).objects).toMatchObject([{ key: "c" }]);
    expect(seen[0]?.query.startFrom).toBe("b");
    await expect(open().list("", "b")).rejects.toMatchObject({
      code: "store-unordered-listing",
      remedy: expect.stringContaining("startFrom"),
    });
  });

  test("has names with entities and with percent-encoding", () => {
    const encoded = entry("a%EF%BF%BF").replace("<Name>", '<Name Encoded="true">');
    expect(parseBlobListing(toListing(entry("a&amp;b") + encoded))?.objects.map(({ key }) => key)).toEqual(["a&b", "a\uFFFF"]);
  });

  test.each([
    ["a page of HTML", "<html><body/></html>"],
    ["no marker", toListing("").replace("<NextMarker></NextMarker>", "")],
    ["no blobs", toListing("").replace("<Blobs></Blobs>", "")],
    ["a folder", toListing("<BlobPrefix><Name>a/</Name></BlobPrefix>")],
    ["no name", toListing(entry(""))],
    ["no size", toListing(entry("a").replace(">3<", "><"))],
    ["a document type", toListing("").replace("<Enum", "<!DOCTYPE EnumerationResults><Enum")],
  ])("with %s is none", (_, text) => expect(parseBlobListing(text)).toBeUndefined());

  test("that is cut off is none, and damage never makes it shorter", () => {
    const text = toListing(entry("a") + entry("b"), "more");
    for (let end = 0; end < text.length; end++) {
      expect(parseBlobListing(text.slice(0, end))).toBeUndefined();
      for (const damage of ["", "<", "x", "/"]) {
        expect(parseBlobListing(text.slice(0, end) + damage + text.slice(end + 1))?.objects.length ?? 2).toBe(2);
      }
    }
  });
});

describe("a read", () => {
  test("of a tail has no suffix range, and asks for the size only if the caller lacks it", async () => {
    const tail = () => blob("789", { "content-range": "bytes 6-8/9" }, 206);
    script = [tail(), blob("123456789"), tail()];
    for (const objectBytes of [9, undefined]) expect(await open().getTail("a", 3, { objectBytes })).toMatchObject({ sizeBytes: 9 });
    expect(seen.map(({ method, headers }) => headers.range ?? method)).toEqual(["bytes=6-8", "HEAD", "bytes=6-8"]);
  });

  test("is verified by the CRC-64 that its write has stored", async () => {
    script = [answer(201)];
    await open().put("a", BYTES);
    const metadata = Object.fromEntries(Object.entries(seen[0]!.headers).filter(([name]) => name.startsWith("x-ms-meta-")));
    script = [blob("123456789", metadata), blob("123456780", metadata)];
    expect(await open().get("a")).toEqual(new Uint8Array(BYTES));
    await expect(open().get("a")).rejects.toMatchObject({ code: "store-checksum-mismatch" });
  });

  test("finds nothing only after BlobNotFound", async () => {
    script = [refusal(404, "BlobNotFound"), refusal(404, "ResourceNotFound"), new Response("", { status: 404 }), new Response("welcome")];
    expect(await open().get("a")).toBeUndefined();
    for (const code of ["store-refused", "store-refused", "store-unavailable"])
      await expect(open().get("a")).rejects.toMatchObject({ code });
  });

  test("with a SAS of an older version names the API's version", async () => {
    for (const own of ["", "&api-version=2020-12-06"]) {
      script = [blob("123456789")];
      await open(toSas(`2099-01-01${own}`)).get("a");
      expect(seen.at(-1)?.query).toMatchObject({ "api-version": "2026-02-06", sv: "2020-12-06" });
    }
  });

  test("that is refused names neither the SAS nor the signed text", async () => {
    script = [
      ({ url }) => refusal(403, "AuthenticationFailed", `No access to ${url.replaceAll("&", "&amp;")}. String to sign used was rl`),
    ];
    const { message } = await open(toSas("2099-01-01"))
      .get("a")
      .then(
        () => new Error("it was read"),
        (error: Error) => error,
      );
    expect(message).toEndWith(`AuthenticationFailed: No.: No access to ${named.endpoint}/box/a`);
  });
});

test("a missing blob counts as deleted", async () => {
  script = [refusal(404, "BlobNotFound")];
  expect(await open().delete(["a"])).toEqual([]);
});

test("an account key that has worked and is then refused is reported as expired", async () => {
  const store = open();
  script = [answer(201), refusal(403, "AuthenticationFailed")];
  await store.put("a", BYTES);
  await expect(store.put("a", BYTES)).rejects.toMatchObject({
    code: "store-credentials-expired",
    remedy: expect.stringContaining("AZURE_STORAGE_KEY"),
  });
});

test("no token is sent to another machine without TLS", () => {
  const login: AzureLogin = { kind: "managed", source: "the managed identity", clientId: undefined };
  expect(() => new AzureDialect({ ...named, endpoint: "http://localhost.example.org" }, login)).toThrow("only sent over https");
});

describe("a hierarchical namespace", () => {
  const listing = () =>
    answer(200, {}, toListing(entry("a", "<ResourceType>directory</ResourceType>") + entry("a/1", "<ResourceType>file</ResourceType>")));
  const refused = { code: "store-unordered-listing", exitCode: 2, message: expect.stringContaining("hierarchical namespace") };

  test("fails the probe of a start, and each listing", async () => {
    script = [answer(201), refusal(409, "BlobAlreadyExists"), blob("", { "x-ms-resource-type": "file" }), answer(202), listing()];
    await expect(probeConditionalWrites(open(), new SeededRandom(1))).rejects.toMatchObject(refused);
    await expect(open().list("")).rejects.toMatchObject(refused);
  });

  test("may hold tables, whose listings have no folders", async () => {
    script = [listing(), blob("123", { "x-ms-resource-type": "file" })];
    expect((await open(KEY, true).list("")).objects).toMatchObject([{ key: "a/1" }]);
    expect(await open(KEY, true).get("a/1")).toHaveLength(3);
  });
});

describe("doctor", () => {
  async function inspect(login: AzureLogin, hasShortLivedObjects: boolean, ...answers: Response[]) {
    script = answers;
    const findings = await inspectAccount(named, login, { brokers: 1, hasShortLivedObjects }, { clock, random: new SeededRandom(1) });
    return Object.fromEntries(findings.map(({ check, verdict }) => [check, verdict]));
  }
  const keeping = (written: Fields = {}) => [answer(201, written), answer(202, { "x-ms-delete-type-permanent": "false" })];

  test("warns about soft delete and versioning where WAL objects go", async () => {
    const account = () => answer(200, { "x-ms-sku-name": "Standard_ZRS" });
    const fine = { "storage account": "ok", "soft delete": "ok", versioning: "ok" };
    expect(await inspect(KEY, true, account(), ...keeping())).toMatchObject({ "soft delete": "warning", versioning: "ok" });
    const versioned = keeping({ "x-ms-version-id": "1" });
    expect(await inspect(KEY, true, account(), ...versioned)).toMatchObject({ "soft delete": "unknown", versioning: "warning" });
    expect(await inspect(KEY, false, account(), ...keeping())).toMatchObject(fine);
    expect(await inspect(KEY, true, account(), answer(201), answer(202, { "x-ms-delete-type-permanent": "true" }))).toMatchObject(fine);
  });

  test.each([
    [{ "x-ms-sku-name": "Standard_LRS" }, "warning"],
    [{ "x-ms-sku-name": "Standard_ZRS", "x-ms-is-hns-enabled": "true" }, "failed"],
  ])("judges an account with %j", async (headers, verdict) => {
    expect(await inspect(KEY, true, answer(200, headers), ...keeping())).toMatchObject({ "storage account": verdict });
  });

  test("judges the end of a SAS, also if nothing can be read", async () => {
    const inDays = (days: number) => toSas(new Date(Date.now() + days * 86_400_000).toISOString());
    for (const [days, verdict] of [
      [-1, "failed"],
      [1, "warning"],
      [100, "ok"],
    ] as const) {
      expect(await inspect(inDays(days), true)).toMatchObject({
        "Azure credentials": verdict,
        "storage account": "unknown",
        "soft delete": "unknown",
      });
    }
  });
});
