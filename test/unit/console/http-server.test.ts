// Slow: `npm test` leaves this file to CI.
/** The HTTP paths that orchestrators and Prometheus use. */

import { afterEach, describe, expect, test } from "bun:test";
import { SystemClock } from "../../../src/base/system/system-clock.ts";
import type { Access, HttpCaller } from "../../../src/console/http-authenticator.ts";
import type { HttpServer } from "../../../src/console/http-listener.ts";
import { type HttpSources, startHttpServer } from "../../../src/console/http-server.ts";
import { BunTransport } from "../../../src/server/bun-transport.ts";
import { TestAuthority } from "../../support/certificates.ts";
import { makeHttpMemory } from "../support/http-memory.ts";

const world = { transport: new BunTransport(fail), clock: new SystemClock() };
let server: HttpServer | undefined;
afterEach(async () => {
  await server?.close();
  server = undefined;
});

function fail(error: unknown): never {
  throw error;
}

const SOURCES: HttpSources = {
  memory: makeHttpMemory(new SystemClock()),
  getReadinessProblems: () => [],
  getImpairments: () => [],
  getWarnings: () => [],
  getConsole: () => undefined,
  renderMetrics: async () => "weir_up 1\n",
  metricsContentType: "text/plain; version=0.0.4; charset=utf-8",
};

function start(sources: Partial<HttpSources> = {}): string {
  server = startHttpServer({ host: "127.0.0.1", port: 0 }, { ...SOURCES, ...sources }, world);
  return `http://127.0.0.1:${server.port}`;
}

test("healthy and ready", async () => {
  const base = start();
  for (const path of ["/healthz", "/readyz"]) {
    const response = await fetch(base + path);
    expect([response.status, await response.text()]).toEqual([200, "ok\n"]);
  }
});

test("an impairment is a warning, fails only the strict check, and is listed beside a reason", async () => {
  const reasons: string[] = [];
  const base = start({ getReadinessProblems: () => reasons, getImpairments: () => ["no bucket"] });
  const ask = (path: string) => fetch(`${base}${path}`).then(async (response) => `${response.status} ${await response.text()}`);
  expect([await ask("/readyz"), await ask("/readyz?strict")]).toEqual(["200 ok\nwarning: no bucket\n", "503 no bucket\n"]);
  reasons.push("no lease");
  expect(await ask("/readyz")).toBe("503 no lease\nno bucket\n");
});

test("not ready: 503 with one reason a line", async () => {
  const response = await fetch(`${start({ getReadinessProblems: () => ["the broker is starting", "storage is wal-full"] })}/readyz`);
  expect([response.status, await response.text()]).toEqual([503, "the broker is starting\nstorage is wal-full\n"]);
});

test("metrics, other paths, other methods", async () => {
  const base = start();
  const metrics = await fetch(`${base}/metrics`);
  expect([await metrics.text(), metrics.headers.get("content-type")]).toEqual(["weir_up 1\n", "text/plain; version=0.0.4; charset=utf-8"]);
  expect((await fetch(`${base}/`)).status).toBe(503);
  expect((await fetch(`${base}/metrics`, { method: "POST" })).status).toBe(405);
});

test("where ACLs protect names, strangers learn only whether the broker is ready", async () => {
  const check = async ({ authorization }: HttpCaller): Promise<Access> =>
    authorization === "Basic YQ==" ? { kind: "allowed" } : { kind: "refused", status: 401, message: "log in" };
  const problems = ["partition secret-0 is offline"];
  const base = start({ getReadinessProblems: () => problems, getWarnings: () => ["brokers differ"], authenticator: { check } });
  const ask = async (path: string, authorization?: string) => {
    const response = await fetch(base + path, authorization === undefined ? {} : { headers: { authorization } });
    return [response.status, await response.text()];
  };
  expect(await ask("/readyz")).toEqual([503, expect.stringMatching(/^not ready; the log has the reasons/)]);
  expect(await ask("/readyz", "Basic Yg==")).toEqual(await ask("/readyz"));
  expect(await ask("/readyz", "Basic YQ==")).toEqual([503, "partition secret-0 is offline\n"]);
  expect(await ask("/healthz")).toEqual([200, "ok\n"]);
  problems.pop();
  expect(await ask("/readyz")).toEqual([200, "ok\n"]);
  expect(await ask("/readyz", "Basic YQ==")).toEqual([200, "ok\nwarning: brokers differ\n"]);
  expect(await ask("/metrics")).toEqual([401, "log in\n"]);
  expect((await fetch(`${base}/metrics`)).headers.get("www-authenticate")).toContain('Basic realm="weir"');
  expect(await ask("/metrics", "Basic YQ==")).toEqual([200, "weir_up 1\n"]);
});

describe("https", () => {
  const [authority, successor] = [new TestAuthority(), new TestAuthority("Successor")];
  const settings = { ca: authority.cert, clientAuth: "requested", minVersion: "TLSv1.2", maxVersion: "TLSv1.3" } as const;
  const ask = (path: string, tls: object, init: RequestInit = {}) =>
    fetch(`https://127.0.0.1:${server?.port}${path}`, { tls, keepalive: false, ...init } as RequestInit);

  test("the client's certificate says who asks", async () => {
    const seen: HttpCaller[] = [];
    const authenticator = {
      check: async (caller: HttpCaller): Promise<Access> => {
        seen.push(caller);
        return { kind: "allowed" };
      },
    };
    const tls = { ...authority.issue("localhost"), ...settings };
    const long = "x".repeat(3_000_000);
    server = startHttpServer({ host: "127.0.0.1", port: 0, tls }, { ...SOURCES, authenticator, renderMetrics: async () => long }, world);
    const { cert, key } = authority.issue("grafana");
    const ca = authority.cert;
    expect(await (await ask("/metrics?x=1", { ca, cert, key })).text()).toBe(long);
    await ask("/metrics", { ca }, { headers: { authorization: "Basic YQ==" } });
    const ofOther = successor.issue("grafana");
    await expect(ask("/metrics", { ca, cert: ofOther.cert, key: ofOther.key })).rejects.toThrow();
    expect(seen.map(({ peerSubject, authorization }) => [peerSubject, authorization])).toEqual([
      ["CN=grafana", undefined],
      [undefined, "Basic YQ=="],
    ]);
    expect((await ask("/healthz", { ca }, { method: "HEAD" })).status).toBe(200);
    expect((await ask("/healthz", { ca }, { method: "POST", body: "x" })).status).toBe(405);
  });

  test("a new certificate comes into force without a request refused", async () => {
    const certificates = [authority.issue("localhost"), successor.issue("localhost")] as const;
    server = startHttpServer({ host: "127.0.0.1", port: 0, tls: { ...certificates[0], ...settings } }, SOURCES, world);
    const ca = [authority.cert, successor.cert];
    const answers: Promise<Response>[] = [];
    for (let round = 1; round <= 20; round++) {
      for (let request = 0; request < 5; request++) answers.push(ask("/healthz", { ca }));
      await answers[answers.length - 5];
      server.renewTls({ ...certificates[round % 2]!, ...settings });
    }
    expect(new Set((await Promise.all(answers)).map(({ status }) => status))).toEqual(new Set([200]));
    expect((await ask("/healthz", { ca: authority.cert })).status).toBe(200);
    await expect(ask("/healthz", { ca: successor.cert })).rejects.toThrow();
  });
});

test("a port in use is a Trouble that names the key", () => {
  const taken = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data: () => {} } });
  try {
    expect(() => startHttpServer({ host: "127.0.0.1", port: taken.port }, {} as never, world)).toThrow(
      `http.listener=127.0.0.1:${taken.port}`,
    );
  } finally {
    taken.stop();
  }
});

test.each([
  ["http", "/registry/subjects"],
  ["registry", "/readyz"],
] as const)("while the broker starts, the listener %s refuses %s in the registry's form", async (name, path) => {
  server = startHttpServer({ name, host: "127.0.0.1", port: 0 }, SOURCES, world);
  const response = await fetch(`http://127.0.0.1:${server.port}${path}`, { headers: { accept: "text/html" } });
  expect([response.status, await response.json()]).toEqual([503, { error_code: 503, message: expect.stringContaining("starting") }]);
});
