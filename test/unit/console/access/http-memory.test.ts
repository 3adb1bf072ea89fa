/** The memory that HTTP requests share. Here one user has 1 MiB of it, and all have 2 MiB. */
import { beforeEach, expect, test } from "bun:test";
import { FREE_BYTES, type HttpMemory, RequestMemory } from "../../../../src/console/access/http-memory.ts";
import { sendResponse } from "../../../../src/console/access/send-response.ts";
import { makeHttpMemory } from "../../support/http-memory.ts";
import { ManualClock } from "../../support/manual-clock.ts";

const MEBIBYTE = 1024 ** 2;
const LIVE = { headers: { "x-accel-buffering": "no" } };
let clock: ManualClock;
let shared: HttpMemory;

beforeEach(() => {
  clock = new ManualClock();
  shared = makeHttpMemory(clock, MEBIBYTE);
});

function holding(user: string, bytes = 0): RequestMemory {
  const memory = new RequestMemory(shared, user);
  memory.hold("records", bytes);
  return memory;
}

const send = (user: string, response: Response, init: RequestInit = {}) =>
  sendResponse(new Request("http://localhost/", init), response, holding(user));
const makeLarge = (): Response => new Response(new Uint8Array(1.5 * MEBIBYTE));

test("requests above the limit run one after the other, and small ones and other users pass them", async () => {
  const [first, second, third] = [holding("a"), holding("a"), holding("a")];
  const begun: RequestMemory[] = [];
  for (const each of [first, second, third]) void Promise.resolve(each.reserve("body", 1.5 * MEBIBYTE)).then(() => begun.push(each));
  expect(holding("a").reserve("body", FREE_BYTES)).toBeUndefined();
  const other = holding("b");
  await Promise.all([other.reserve("body", MEBIBYTE), clock.settle()]);
  other.close();
  await clock.settle();
  expect(begun).toEqual([first]);
  first.close();
  await clock.settle();
  expect({ begun: begun.length, usedBytes: shared.work.usedBytes }).toEqual({ begun: 2, usedBytes: 1.5 * MEBIBYTE });
});

test("a wait ends after 5 s, with 429 at the user's limit and 503 at that of all", async () => {
  for (const user of ["a", "b"]) holding(user, 1.5 * MEBIBYTE);
  const outcomes = Promise.allSettled(["a", "c"].map((user) => holding(user).reserve("body", MEBIBYTE)));
  await clock.advance(5000);
  expect(await outcomes).toMatchObject([{ reason: { status: 429 } }, { reason: { status: 503 } }]);
});

test("requests that each need more do not wait for each other", async () => {
  const requests = Array.from({ length: 20 }, () => holding("a"));
  let mostBytes = 0;
  const done = requests.map(async (each) => {
    await each.reserve("kafka", 0.3 * MEBIBYTE);
    await clock.sleep(1);
    each.hold("decoded", 0.3 * MEBIBYTE);
    await clock.sleep(1);
    await each.reserve("records", 10 * MEBIBYTE);
    mostBytes = Math.max(mostBytes, shared.work.usedBytes);
    await clock.sleep(1);
    each.close();
  });
  for (let step = 0; step < 100; step++) await clock.settle().then(() => clock.advance(1));
  await Promise.all(done);
  expect(mostBytes).toBeLessThan(13 * MEBIBYTE);
});

test("a body that does not fit is rejected at once, and nothing is charged after the end", () => {
  const first = holding("a");
  first.addBody(MEBIBYTE + 4);
  expect(() => holding("a").addBody(MEBIBYTE)).toThrow(expect.objectContaining({ status: 429 }));
  first.close();
  first.addBody(100);
  first.hold("records", MEBIBYTE);
  expect({ bodies: shared.bodies.usedBytes, work: shared.work.usedBytes }).toEqual({ bodies: 0, work: 0 });
});

test("an address has few large bodies whose logins are being checked", () => {
  const [first, second] = [holding("10.0.0.9"), holding("10.0.0.9")];
  for (const each of [first, second]) each.announceBody(100 * MEBIBYTE);
  expect(() => holding("10.0.0.9").announceBody(MEBIBYTE)).toThrow(expect.objectContaining({ status: 429 }));
  first.logIn("User:vera");
  second.close();
  expect(shared.unread.usedBytes).toBe(0);
});

test("a response is charged until it is read, and meanwhile only a change gets another large one", async () => {
  const unread = await send("a", makeLarge());
  await expect(sendResponse(new Request("http://localhost/"), makeLarge(), holding("a"))).rejects.toMatchObject({ status: 429 });
  const before = shared.work.usedBytes;
  const responses = [unread, await send("a", makeLarge(), { method: "POST" }), await send("a", new Response("small"))];
  const sizes = await Promise.all(responses.map(async (response) => (await response.bytes()).length));
  expect({ sizes, releasedBytes: before - shared.work.usedBytes }).toEqual({
    sizes: [1.5 * MEBIBYTE, 1.5 * MEBIBYTE, 5],
    releasedBytes: 1.5 * MEBIBYTE,
  });
});

test.each([
  ["a whole", makeLarge],
  ["a live", () => new Response(new ReadableStream({ pull: (stream) => stream.enqueue(new Uint8Array(MEBIBYTE)) }), LIVE)],
])("%s response that is not read is broken off only when another request needs its memory", async (_, make) => {
  const reader = (await send("a", make())).body!.getReader();
  await reader.read();
  shared.work.add("a", MEBIBYTE);
  await clock.advance(30_000);
  expect(shared.responses.usedBytes).toBeGreaterThan(FREE_BYTES);
  const waiting = holding("a").reserve("body", MEBIBYTE);
  await clock.advance(1000);
  await expect(reader.read()).rejects.toBeUndefined();
  shared.work.add("a", -MEBIBYTE);
  await Promise.all([waiting, clock.advance(5000)]);
  expect({ usedBytes: shared.responses.usedBytes, timers: clock.timerCount }).toEqual({ usedBytes: 0, timers: 0 });
});

test("a client that leaves releases its response", async () => {
  const gone = new AbortController();
  await send("a", makeLarge(), { signal: gone.signal });
  gone.abort();
  await send("a", makeLarge(), { method: "HEAD" });
  expect({ usedBytes: shared.work.usedBytes, timers: clock.timerCount }).toEqual({ usedBytes: 0, timers: 0 });
});
