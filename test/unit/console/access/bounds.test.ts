/** The bounds of bodies, of what users hold at once, and of event streams. */
import { beforeEach, expect, test } from "bun:test";
import { readBody } from "../../../../src/console/access/request-body.ts";
import { UserLimiter } from "../../../../src/console/access/user-limiter.ts";
import { watchStream } from "../../../../src/console/access/watched-stream.ts";
import { ManualClock, settle } from "../../support/manual-clock.ts";

let clock: ManualClock;
let input: ReadableStreamDefaultController<Uint8Array>;
let source: ReadableStream<Uint8Array>;
let isCancelled: boolean;
let charges: number[];

beforeEach(() => {
  [clock, isCancelled, charges] = [new ManualClock(), false, []];
  source = new ReadableStream({
    start(controller) {
      input = controller;
    },
    cancel() {
      isCancelled = true;
    },
  });
});

const memory = { shared: {}, addBody: (bytes: number) => charges.push(bytes), reserve() {} } as never;
const read = (headers: Record<string, string> = {}): Promise<number | string | undefined> =>
  readBody({ url: "http://localhost/", body: source, headers: new Headers(headers) } as Request, { clock, maxBytes: 2 ** 20, memory }).then(
    (body) => body?.length,
    ({ status, code }) => `${status} ${code}`,
  );

test("a body of the largest size is read, and is charged at once if it was announced", async () => {
  for (const bytes of [1, 2 ** 20 - 1]) input.enqueue(new Uint8Array(bytes));
  input.close();
  expect([await read({ "content-length": String(2 ** 20) }), charges, clock.timerCount]).toEqual([2 ** 20, [2 ** 20], 0]);
});

test("a larger body is refused, announced or not", async () => {
  expect([await read({ "content-length": String(2 ** 20 + 1) }), charges]).toEqual(["413 body-too-large", []]);
  for (const bytes of [2 ** 20, 1]) input.enqueue(new Uint8Array(bytes));
  expect([await read(), charges, isCancelled]).toEqual(["413 body-too-large", [2 ** 20], true]);
});

test("a body has ten seconds, and one more for each 64 KiB", async () => {
  const outcome = read();
  input.enqueue(new Uint8Array(128 * 1024));
  await settle();
  await clock.advance(11_999);
  expect(isCancelled).toBe(false);
  await clock.advance(1);
  expect(await outcome).toBe("408 body-too-slow");
});

test("half a body is no body", async () => {
  const outcome = read();
  input.error(new Error("reset"));
  expect(await outcome).toBe("400 body-incomplete");
});

test("one user is refused with 429, and all together with 503", () => {
  const places = new UserLimiter("things", { each: 2, all: 3 });
  const giveBack = places.take("a", 2);
  expect(() => places.take("a")).toThrow(expect.objectContaining({ status: 429 }));
  places.take("b");
  expect(() => places.take("c")).toThrow(expect.objectContaining({ status: 503 }));
  giveBack();
  places.take("a", 2);
});

function watch() {
  const state = { isValid: true, ends: 0, closing: new AbortController() };
  const stream = watchStream(source, { clock, signal: state.closing.signal, isValid: () => state.isValid, onEnd: () => state.ends++ });
  return { state, reader: stream.getReader() };
}

test.each(["login", "drain", "reader"])("an event stream is ended by its %s, once", async (cause) => {
  const { state, reader } = watch();
  const reading = reader.read();
  if (cause === "login") state.isValid = false;
  if (cause === "drain") state.closing.abort();
  if (cause === "reader") await reader.cancel();
  await clock.advance(5000);
  expect([(await reading).done, isCancelled, clock.timerCount]).toEqual([true, true, 0]);
  state.closing.abort();
  expect(state.ends).toBe(1);
});

test("a quiet stream gets a comment, but never within a line", async () => {
  const { reader } = watch();
  const next = async () => Buffer.from((await reader.read()).value!).toString();
  input.enqueue(Buffer.from("data: a"));
  expect(await next()).toBe("data: a");
  await clock.advance(60_000);
  input.enqueue(Buffer.from("b\n\n"));
  expect(await next()).toBe("b\n\n");
  await clock.advance(15_000);
  expect(await next()).toBe(":\n");
});

test("users that wait for a place take turns, and give up after their time", async () => {
  const places = new UserLimiter("things", { each: 1, all: 1 });
  const served: string[] = [];
  let giveBack = places.take("a");
  const wait = async (user: string): Promise<void> => {
    giveBack = await places.wait(user, clock, 1000);
    served.push(user);
  };
  const outcomes = Promise.allSettled(["a", "a", "b"].map(wait));
  for (let turn = 0; turn < 2; turn++) {
    giveBack();
    await settle();
  }
  expect(served).toEqual(["a", "b"]);
  await clock.advance(1000);
  expect(await outcomes).toMatchObject([{ status: "fulfilled" }, { reason: { status: 503 } }, { status: "fulfilled" }]);
});
