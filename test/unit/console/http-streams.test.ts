/** HTTP and HTTPS treat bodies, streams and clients that go away alike. */
import { afterEach, describe, expect, test } from "bun:test";
import { SystemClock } from "../../../src/base/system/system-clock.ts";
import type { HttpHandler, HttpServer } from "../../../src/console/http-listener.ts";
import { type HttpSources, startHttpServer } from "../../../src/console/http-server.ts";
import { BunTransport } from "../../../src/server/bun-transport.ts";
import { TestAuthority } from "../../support/certificates.ts";
import { makeHttpMemory } from "../support/http-memory.ts";

const transport = new BunTransport((error) => {
  throw error;
});
const authority = new TestAuthority();
const TLS = { ...authority.issue("localhost"), clientAuth: "none", minVersion: "TLSv1.2", maxVersion: "TLSv1.3" } as const;
const EVENTS = { headers: { "content-type": "text/event-stream" } };
let server: HttpServer;
afterEach(() => server.close());

describe.each(["http", "https"])("%s", (scheme) => {
  const isTls = scheme === "https";
  function start(app: HttpHandler | undefined, more: Partial<HttpSources> = {}): void {
    const sources = { getConsole: () => app, memory: makeHttpMemory(new SystemClock()), ...more } as HttpSources;
    const place = { host: "127.0.0.1", port: 0, tls: isTls ? TLS : undefined };
    server = startHttpServer(place, sources, { transport, clock: new SystemClock() });
  }
  const ask = (path: string, init: RequestInit = {}) =>
    fetch(`${scheme}://127.0.0.1:${server.port}${path}`, { tls: { ca: authority.cert }, ...init } as RequestInit);

  test("a large body arrives whole, announced or in chunks", async () => {
    start(async (request) => new Response(String(Bun.hash(await request.bytes()))));
    const body = Buffer.alloc(11_000_000, "0123456");
    expect(await (await ask("/x", { method: "POST", body })).text()).toBe(String(Bun.hash(body)));
    const chunked = new Blob([body]).stream().pipeThrough(new TransformStream());
    expect(await (await ask("/x", { method: "POST", body: chunked })).text()).toBe(String(Bun.hash(body)));
  });

  test("a probe's answer has its length", async () => {
    start(undefined);
    for (const method of ["GET", "HEAD"]) expect((await ask("/healthz", { method })).headers.get("content-length")).toBe("3");
  });

  test("a body that is not read does not hold up the answer or the next request", async () => {
    start(() => new Response("no", { status: 413 }));
    for (const _ of [1, 2]) expect(await (await ask("/x", { method: "POST", body: Buffer.alloc(2_000_000) })).text()).toBe("no");
  });

  test("events leave one by one, and a client that goes aborts the request and its stream", async () => {
    const [aborted, cancelled] = [Promise.withResolvers(), Promise.withResolvers<void>()];
    let output!: ReadableStreamDefaultController;
    start(({ signal }) => {
      signal.addEventListener("abort", aborted.resolve);
      const stream = new ReadableStream({
        start(controller) {
          output = controller;
          output.enqueue(Buffer.from("first"));
        },
        cancel: () => cancelled.resolve(),
      });
      return new Response(stream, EVENTS);
    });
    const client = new AbortController();
    const reader = (await ask("/x", { signal: client.signal })).body!.getReader();
    expect(Buffer.from((await reader.read()).value!).toString()).toBe("first");
    output.enqueue(Buffer.from("second"));
    expect(Buffer.from((await reader.read()).value!).toString()).toBe("second");
    client.abort();
    await Promise.all([aborted.promise, cancelled.promise]);
  });

  test("the reports of a produce stream leave while its body is open", async () => {
    start(({ body }) => new Response(body!.pipeThrough(new TransformStream()), { headers: { "x-accel-buffering": "no" } }));
    const echoed = Promise.withResolvers<void>();
    const data = (bytes: Uint8Array): void => void (Buffer.from(bytes).includes("record") && echoed.resolve());
    const tls = isTls ? ({ verify: "host", ca: authority.cert } as const) : undefined;
    const connection = await transport.connect("127.0.0.1", server.port, { data, drained: () => {}, ended: echoed.reject }, tls);
    connection.write(Buffer.from("POST /x HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n6\r\nrecord\r\n"));
    await echoed.promise;
    connection.write(Buffer.from("0\r\n\r\n"));
    connection.close();
  });

  test("a client that reads nothing stops the answer, which goes on when it reads", async () => {
    const CHUNKS = 200;
    let pulled = 0;
    const pull = (output: ReadableStreamDefaultController) => (++pulled > CHUNKS ? output.close() : output.enqueue(Buffer.alloc(2 ** 18)));
    start(() => new Response(new ReadableStream({ pull }), EVENTS));
    const [first, all] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    let received = 0;
    const data = ({ length }: Uint8Array): void => {
      if (received === 0) connection.pause();
      received += length;
      (received >= CHUNKS * 2 ** 18 ? all : first).resolve();
    };
    const events = { data, drained: () => {}, ended: () => {} };
    const connection = await transport.connect(
      "127.0.0.1",
      server.port,
      events,
      isTls ? { verify: "host", ca: authority.cert } : undefined,
    );
    connection.write(Buffer.from("GET /x HTTP/1.1\r\nHost: localhost\r\n\r\n"));
    await first.promise;
    for (let before = -1; before !== pulled; await (await ask("/healthz")).text()) before = pulled;
    expect(pulled).toBeLessThan(CHUNKS / 2);
    connection.resume();
    await all.promise;
    connection.terminate();
  });

  test("while the broker starts the console says why, unless ACLs hide it", async () => {
    const getReadinessProblems = () => ["the broker waits for bucket b"];
    start(undefined, { getReadinessProblems });
    const answer = await ask("/api/v1/topics");
    expect([answer.status, await answer.json()]).toMatchObject([503, { code: "broker-starting", message: getReadinessProblems()[0] }]);
    expect(await (await ask("/topics/orders", { method: "POST" })).json()).toMatchObject({ error_code: 503 });
    await server.close();
    start(undefined, { getReadinessProblems, authenticator: { check: async () => ({ kind: "allowed" }) } });
    expect(await (await ask("/")).json()).toMatchObject({ message: "the broker is starting" });
  });
});
