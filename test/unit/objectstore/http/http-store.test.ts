/** The rules that hold for every vendor, over a small dialect whose token stands in the query. */

import { afterAll, beforeEach, describe, expect, test } from "bun:test";
import { SystemClock } from "../../../../src/base/system/system-clock.ts";
import { Trouble } from "../../../../src/base/trouble.ts";
import { makeCrc32cChecksum } from "../../../../src/objectstore/http/checksums.ts";
import type { Dialect, Meaning } from "../../../../src/objectstore/http/dialect.ts";
import { HttpStore, type HttpStoreOptions } from "../../../../src/objectstore/http/http-store.ts";
import { probeConditionalWrites } from "../../../../src/objectstore/probe-store.ts";
import { TestAuthority } from "../../../support/certificates.ts";
import { FakeS3, refusal, type SeenRequest, xml } from "../../../support/fake-s3.ts";
import { startJobThread } from "../../../support/job-thread.ts";
import { getFreePorts } from "../../../support/ports.ts";
import { describeStore } from "../../../support/store-suite.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";

interface Token {
  readonly token: string;
  readonly expiration?: Date;
}

const MEANINGS: Readonly<Record<string, Meaning>> = {
  PreconditionFailed: "exists",
  NoSuchKey: "missing",
  NotFound: "perhaps-missing",
  BadToken: "credentials-refused",
  Busy: "store-unavailable",
};

const server = new FakeS3();
/** Its pauses are recorded and take no time. */
const clock = Object.assign(new SystemClock(), { sleep: async (ms: number) => void pausesMs.push(ms) });
let pausesMs: number[];
let store: HttpStore<Token>;

const readElement = (text: string, name: string) => new RegExp(`<${name}>([^<]*)<`).exec(text)?.[1];

function open(changed: Partial<Dialect<Token>> = {}, options: Partial<HttpStoreOptions> = {}, endpoint = server.endpoint) {
  const to = (method: string, path: string, headers = {}) => ({ method, url: `${endpoint}/bucket/${path}`, headers });
  let tokens = 0;
  const dialect: Dialect<Token> = {
    describe: (prefix) => `toy://bucket/${prefix}`,
    remedies: { "store-access-denied": "Ask for a toy role." },
    hasSuffixRanges: false,
    checksum: makeCrc32cChecksum(tableCrc32c),
    describeSource: () => "the toy service",
    askCredentials: async () => ({ token: `secret-token-${++tokens}` }),
    authorize: (request, { token }) => ({ ...request, url: `${request.url}${request.url.includes("?") ? "&" : "?"}sig=${token}` }),
    toWrite: (key, checksum, isCreate) => to("PUT", key, { "x-sum": checksum, ...(isCreate ? { "if-none-match": "*" } : {}) }),
    toGet: (key) => to("GET", key),
    toHead: (key) => to("HEAD", key),
    toDelete: (key) => to("DELETE", key),
    toList(prefix, from, token) {
      const start = token === undefined ? { "start-after": from ?? "" } : { "continuation-token": token };
      return to("GET", `?${new URLSearchParams({ "list-type": "2", prefix, ...start })}`);
    },
    judge: ({ operation, status, text }) => ({
      meaning: operation === "head" && status === 404 ? "missing" : MEANINGS[readElement(text, "Code") ?? ""],
      said: text,
    }),
    isFromStore: ({ headers }) => headers.get("content-type") !== "text/html",
    findChecksum: ({ headers }) => headers.get("x-sum") ?? undefined,
    parseHead: ({ headers }) =>
      headers.get("content-type") === "text/html"
        ? undefined
        : { sizeBytes: Number(headers.get("content-length")), lastModifiedMs: Date.parse(headers.get("date")!) },
    parseListing({ text }) {
      if (!text.endsWith("</ListBucketResult>")) return undefined;
      const found = [...text.matchAll(/<Key>([^<]*)<\/Key><Size>(\d+)<\/Size>(?:<LastModified>([^<]*))?/g)];
      const objects = found.map(([, key = "", size, time = ""]) => ({ key, sizeBytes: Number(size), lastModifiedMs: Date.parse(time) }));
      return { objects, token: readElement(text, "NextContinuationToken") };
    },
    ...changed,
  };
  return new HttpStore(dialect, { prefix: "p", clock, ...options });
}

beforeEach(() => {
  server.objects.clear();
  server.requests.length = 0;
  server.intercept = () => undefined;
  pausesMs = [];
  store = open();
});
afterAll(() => server[Symbol.asyncDispose]());

const BYTES = Buffer.from("0123456789");
const troubleOf = (work: Promise<unknown>): Promise<Trouble> =>
  work.then(
    () => Promise.reject(new Error("it succeeded")),
    (error: unknown) => (error instanceof Trouble ? error : Promise.reject(error)),
  );
const codeOf = async (work: Promise<unknown>): Promise<string> => (await troubleOf(work)).code;
const listMethods = (): string[] => server.requests.splice(0).map(({ method }) => method);
const answerWith = (...answers: Response[]): void => {
  server.intercept = () => answers.shift();
};
function toPage(keys: readonly string[], token?: string): Response {
  const contents = keys.map((key) => `<Key>p/${key}</Key><Size>1</Size>`).join("");
  const next = token === undefined ? "" : `<NextContinuationToken>${token}</NextContinuationToken>`;
  return xml(200, `<ListBucketResult>${contents}${next}</ListBucketResult>`);
}

describe("without suffix ranges", () => describeStore(() => store));

test("a 409 is neither 'exists' nor repeated unless the dialect says what it means", async () => {
  answerWith(refusal(409, "Leased"), refusal(409, "PreconditionFailed"));
  expect(await troubleOf(store.createOnce("a", BYTES))).toMatchObject({ code: "store-refused", retryable: false });
  expect(await store.createOnce("a", BYTES)).toEqual({ outcome: "exists" });
});

test.each([
  [500, "Busy", "store-outcome-unknown"],
  [500, "PreconditionFailed", "store-outcome-unknown"],
  [502, "BadToken", "store-outcome-unknown"],
  [408, "Other", "store-outcome-unknown"],
  [503, "Other", "store-unavailable"],
  [307, "Other", "store-redirected"],
])("a create that gets %d %s is %s, and is sent once", async (status, said, code) => {
  answerWith(refusal(status, said, "", { location: `${server.endpoint}/bucket/p/b` }));
  expect({ code: await codeOf(store.createOnce("a", BYTES)), methods: listMethods() }).toEqual({ code, methods: ["PUT"] });
});

test("a create without an answer is unknown only if it was sent", async () => {
  const giveUp = new AbortController();
  server.intercept = () => void giveUp.abort();
  expect(await codeOf(store.createOnce("a", BYTES, { signal: giveUp.signal }))).toBe("store-outcome-unknown");
  const waiting = open({ askCredentials: () => new Promise(() => {}) });
  expect(await codeOf(waiting.createOnce("a", BYTES, { deadlineMs: 1 }))).toBe("store-credentials-timeout");
  const without = open({ askCredentials: () => Promise.reject(new Error("no file")) });
  expect(await codeOf(without.createOnce("a", BYTES))).toBe("store-no-credentials");
});

test("empty pages do not end a listing, and one that makes no progress is an error", async () => {
  answerWith(toPage([], "1"), toPage([], "2"), toPage(["c"]));
  expect(await store.list("", "a")).toMatchObject({ objects: [{ key: "c" }], next: undefined });
  server.intercept = () => toPage([], "same");
  expect(await codeOf(store.list(""))).toBe("store-refused");
});

test("a listing drops the key that it starts after, also when it is a whole page, and smaller keys are refused", async () => {
  answerWith(toPage(["b", "c"]), toPage(["b"], "1"), toPage(["c"], "2"), toPage(["a", "b", "c"]));
  expect(await store.list("", "b")).toMatchObject({ objects: [{ key: "c" }], next: undefined });
  expect(await store.list("", "b")).toMatchObject({ objects: [{ key: "c" }], next: "c" });
  expect(await codeOf(store.list("", "b"))).toBe("store-unordered-listing");
});

test("reading an object's tail costs one request when its size is known, and is right whatever size is expected", async () => {
  server.objects.set("p/a", BYTES);
  for (const [objectBytes, methods] of [
    [10, ["GET"]],
    [undefined, ["HEAD", "GET"]],
  ] as const) {
    await store.getTail("a", 4, { objectBytes });
    expect(listMethods()).toEqual([...methods]);
  }
  for (const each of [store, open({ hasSuffixRanges: true })]) {
    for (const sizeBytes of [0, 3, 4, 10]) {
      server.objects.set("p/a", BYTES.subarray(0, sizeBytes));
      for (let objectBytes = 0; objectBytes <= 15; objectBytes++) {
        const tail = await each.getTail("a", 4, { objectBytes });
        expect({ bytes: Buffer.from(tail!.bytes), sizeBytes: tail!.sizeBytes }).toEqual({
          bytes: BYTES.subarray(0, sizeBytes).subarray(-4),
          sizeBytes,
        });
      }
    }
  }
});

test("a range read rejects other bytes of the right length", async () => {
  answerWith(new Response(BYTES), new Response(BYTES, { status: 206, headers: { "content-range": "bytes 0-9/99" } }));
  for (let left = 2; left > 0; left--) expect(await codeOf(store.get("a", { start: 20, end: 30 }))).toBe("store-object-short");
});

test("a 404 that may be about the bucket means a missing object only if a listing agrees", async () => {
  answerWith(refusal(404, "NotFound"), toPage(["ab"]));
  expect(await store.get("a")).toBeUndefined();
  answerWith(refusal(404, "NotFound"), toPage(["a"]));
  expect(await codeOf(store.get("a"))).toBe("store-unavailable");
  server.intercept = () => refusal(404, "NotFound");
  expect(await codeOf(store.get("a"))).toBe("store-no-bucket");
});

test("a missing object counts as deleted, and a refused one is kept", async () => {
  server.intercept = ({ key }) => ({ "p/gone": refusal(404, "NoSuchKey"), "p/held": refusal(403, "Denied") })[key];
  const kept = await store.delete(["gone", "held", "there"]);
  expect(kept.map(({ key, trouble }) => [key, trouble.remedy])).toEqual([["held", "Ask for a toy role."]]);
});

test("after a 429 a create reads its key, but the probe waits for the store's own answer", async () => {
  answerWith(refusal(429, "Slow"));
  expect(await codeOf(store.createOnce("a", BYTES))).toBe("store-unavailable");
  const throttle = ({ method, key }: SeenRequest) =>
    method === "PUT" && server.objects.has(key) && pausesMs.splice(0).every((ms) => ms < 1_000) ? refusal(429, "Slow") : undefined;
  server.intercept = throttle;
  await store.createOnce("a", BYTES);
  expect(await store.createOnce("a", BYTES)).toEqual({ outcome: "exists" });
  await probeConditionalWrites(store, new SeededRandom(1));
  server.intercept = (request) => throttle(request) ?? (request.method === "PUT" ? void server.objects.delete(request.key) : undefined);
  expect(await codeOf(probeConditionalWrites(store, new SeededRandom(1)))).toBe("store-no-conditional-writes");
});

test("no call waits for a renewal while the token is valid", async () => {
  let [questions, aheadMs] = [0, 0];
  const later = Object.assign(new SystemClock(), { monotonicMs: () => clock.monotonicMs() + aheadMs });
  const token = { token: "first", expiration: new Date(Date.now() + 200_000) };
  store = open({ askCredentials: () => (++questions === 1 ? Promise.resolve(token) : new Promise(() => {})) }, { clock: later });
  await store.put("a", BYTES);
  aheadMs = 100_000;
  expect({ create: await store.createOnce("b", BYTES), questions }).toEqual({ create: { outcome: "created" }, questions: 2 });
});

test("a store that is kept warm renews its token while it is idle, until it is closed", async () => {
  const idle = new ManualClock();
  const askedMs: number[] = [];
  const askCredentials = async () => ({ token: `${askedMs.push(idle.monotonicMs())}`, expiration: new Date(idle.wallMs() + 60_000) });
  store = open({ askCredentials }, { clock: idle });
  store.keepWarm();
  for (let left = 4; left > 0; left--) await idle.settle().then(() => idle.advance(5_000));
  await store.close();
  expect({ askedMs, timers: idle.timerCount }).toEqual({ askedMs: [0, 15_000], timers: 0 });
});

test("a private certificate authority is trusted only when it is named", async () => {
  const authority = new TestAuthority();
  await using secure = new FakeS3(authority.issue("store"));
  const refused = await troubleOf(open({}, {}, secure.endpoint).createOnce("a", BYTES));
  expect([refused.code, refused.remedy]).toEqual(["store-unreachable", expect.stringContaining("NODE_EXTRA_CA_CERTS")]);
  expect(await open({}, { ca: authority.cert }, secure.endpoint).createOnce("a", BYTES)).toEqual({ outcome: "created" });
});

test("refused credentials are renewed once, and then reported as expired", async () => {
  await store.put("a", BYTES);
  server.intercept = ({ query }) => (query.get("sig") === "secret-token-1" ? refusal(401, "BadToken") : undefined);
  expect(await store.createOnce("b", BYTES)).toEqual({ outcome: "created" });
  const [worked, neverWorked] = [open(), open()];
  server.intercept = () => undefined;
  await worked.get("a");
  server.intercept = () => refusal(401, "BadToken");
  listMethods();
  expect({ code: await codeOf(worked.createOnce("c", BYTES)), methods: listMethods() }).toEqual({
    code: "store-credentials-expired",
    methods: ["PUT", "PUT"],
  });
  expect(await codeOf(neverWorked.get("a"))).toBe("store-access-denied");
});

test("after a 403, a create is sent once more with new credentials, and a lasting denial keeps its remedy", async () => {
  await store.put("a", BYTES);
  server.intercept = ({ query }) => (query.get("sig") === "secret-token-1" ? refusal(403, "Denied") : undefined);
  expect(await store.createOnce("b", BYTES)).toEqual({ outcome: "created" });
  server.intercept = () => refusal(403, "Denied");
  listMethods();
  expect(await troubleOf(store.createOnce("c", BYTES))).toMatchObject({ code: "store-access-denied", remedy: "Ask for a toy role." });
  expect(listMethods()).toEqual(["PUT"]);
});

test("no error contains a URL's query or a credential", async () => {
  const location = `${server.endpoint}/b?sig=other-signature`;
  answerWith(
    refusal(400, "Denied", "token secret-token-1 at /a?sv=1&sig=other-signature"),
    new Response("", { status: 302, headers: { location } }),
  );
  const [port] = await getFreePorts(1);
  const unreachable = await troubleOf(open({}, {}, `http://127.0.0.1:${port}`).createOnce("a", BYTES));
  expect(unreachable.code).toBe("store-unreachable");
  for (const trouble of [await troubleOf(store.get("a")), await troubleOf(store.get("a")), unreachable]) {
    expect({ message: trouble.message, cause: trouble.cause }).toEqual({
      message: expect.not.stringMatching(/secret-token|other-signature|sig=/),
      cause: undefined,
    });
  }
});

test("a proxy's page with status 200 is no success, no object and no listing", async () => {
  server.intercept = () => new Response("<html>Log in</html>", { headers: { "content-type": "text/html" } });
  expect(await codeOf(store.createOnce("a", BYTES))).toBe("store-outcome-unknown");
  const calls = [store.put("a", BYTES), store.get("a"), store.getTail("a", 4), store.head("a"), store.list(""), store.delete(["a", "b"])];
  expect(await Promise.all(calls.map(codeOf))).toEqual(calls.map(() => "store-unavailable"));
});

test("a checksum in an answer is verified, and a create that stored other bytes is not repeated", async () => {
  server.intercept = () => new Response(BYTES, { headers: { "x-sum": "AAAAAA==" } });
  expect(await codeOf(store.get("a"))).toBe("store-checksum-mismatch");
  expect(await codeOf(store.put("a", BYTES))).toBe("store-checksum-mismatch");
  expect(await codeOf(store.createOnce("a", BYTES))).toBe("store-outcome-unknown");
});

test("a table's large file has the same bytes and checksum in a job", async () => {
  const bytes = new SeededRandom(1).fillBytes(new Uint8Array(2_200_000));
  const ofTables = open({}, { isForTables: true, transferJobs: startJobThread() });
  for (const each of [store, ofTables]) await each.put("a", bytes);
  const [whole, inJob] = server.requests.map(({ headers }) => [headers.get("x-sum"), headers.get("content-length")]);
  expect([inJob, Buffer.compare((await ofTables.get("a"))!, bytes)]).toEqual([whole, 0]);
});
