import { afterEach, beforeEach, expect, test } from "bun:test";
import { FetchPools } from "../../../../src/base/system/fetch-pools.ts";
import { sendHttp } from "../../../../src/base/system/system-web.ts";
import { sendRequest } from "../../../../src/objectstore/http/send-request.ts";

const IDLE_COUNT = 4;
let nowMs: number;
let pools: FetchPools;
let server: Bun.Server<undefined>;
/** The client ports of the connections that `fill` has opened. */
let former: Set<number>;
let onHeld: () => void;

beforeEach(() => {
  [nowMs, former] = [0, new Set()];
  pools = new FetchPools({ monotonicMs: () => nowMs });
  const filled = Promise.withResolvers<void>();
  server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      const { port } = server.requestIP(request)!;
      if (request.url.endsWith("/hold")) {
        onHeld();
        await new Promise((resolve) => request.signal.addEventListener("abort", resolve));
      } else if (request.url.endsWith("/fill")) {
        if (former.add(port).size === IDLE_COUNT) filled.resolve();
        await filled.promise;
      }
      return new Response(former.has(port) ? "former" : "new");
    },
  });
});
afterEach(() => server.stop(true));

async function get(path: string, signal: AbortSignal | null = null): Promise<string> {
  const url = `${server.url.origin}/${path}`;
  return (await pools.use(url, (session) => fetch(url, { session, signal }))).text();
}

const fill = (send = get) => Promise.all(Array.from({ length: IDLE_COUNT }, () => send("fill")));

/** Sends a request that gets no response. Returns the function that aborts it. */
async function hold(): Promise<() => Promise<unknown>> {
  const [held, controller] = [Promise.withResolvers<void>(), new AbortController()];
  onHeld = held.resolve;
  const ended = get("hold", controller.signal).catch(String);
  await held.promise;
  return () => {
    controller.abort();
    return ended;
  };
}

test.each([
  [499, "former"],
  [500, "new"],
])("a hedge after %d ms of silence gets a %s connection", async (silentMs, expected) => {
  await fill();
  nowMs += 60_000;
  const abort = await hold();
  nowMs += silentMs;
  expect(await get("")).toBe(expected);
  await abort();
});

test("a hedge does not use the session whose connections Bun may still be closing", async () => {
  const sessions: unknown[] = [];
  const send = () => pools.use("http://silent", (session) => new Promise(() => sessions.push(session)));
  void send();
  void send();
  nowMs += 500;
  void send();
  expect(sessions.map((session) => session === sessions[0])).toEqual([true, true, false]);
});

test("a retry after a timeout gets a new connection", async () => {
  await fill();
  const abort = await hold();
  nowMs += 500;
  await abort();
  expect(await get("")).toBe("new");
});

test("one slow request closes nothing while others get responses", async () => {
  await fill();
  const abort = await hold();
  for (; nowMs < 2_000; nowMs += 400) expect(await get("")).toBe("former");
  await abort();
});

test.each<[string, (url: string, timeoutMs: number) => Promise<string>]>([
  ["a store", async (url, ms) => (await sendRequest({ method: "GET", url, headers: {} }, undefined, AbortSignal.timeout(ms))).text()],
  [
    "a catalog",
    async (url, timeoutMs) => {
      const { body } = await sendHttp({
        url,
        method: "GET",
        headers: {},
        body: new Uint8Array(0),
        tls: undefined,
        timeoutMs,
        maxAnswerBytes: 100,
      });
      return Buffer.from(body).toString();
    },
  ],
])("the requests to %s use such a pool", async (_, send) => {
  const { origin } = server.url;
  onHeld = () => {};
  await fill((path) => send(`${origin}/${path}`, 60_000));
  await expect(send(`${origin}/hold`, 600)).rejects.toMatchObject({ name: "TimeoutError" });
  expect(await send(origin, 60_000)).toBe("new");
});
