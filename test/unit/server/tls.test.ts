/** TLS listeners over real sockets: who comes in and under which name, why others do not, and new certificates. */
import { afterAll, describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect as connectTls } from "node:tls";
import { SystemClock } from "../../../src/base/system/system-clock.ts";
import type { ClientTls } from "../../../src/base/transport.ts";
import { readClientTls } from "../../../src/client/settings/client-tls.ts";
import { readAcceptLimits } from "../../../src/config/accept-limits.ts";
import { type ConfigInput, loadConfig } from "../../../src/config/load-config.ts";
import { listClientHosts } from "../../../src/config/security/client-hosts.ts";
import { BunTransport } from "../../../src/server/bun-transport.ts";
import { KafkaServer } from "../../../src/server/kafka-server.ts";
import { canLimitAccepting } from "../../../src/server/limiters/accept-limiter.ts";
import { MAX_FAILURES } from "../../../src/server/login-failures.ts";
import { PrometheusMetrics } from "../../../src/telemetry/prometheus-metrics.ts";
import type { LogFields, Logger } from "../../../src/telemetry/telemetry.ts";
import { type Identity, TestAuthority } from "../../support/certificates.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { answersIn, frameOf, SERIAL_KEY, serialHandler, TEST_LIMITS, TEST_LOGINS } from "./fakes.ts";

const authority = new TestAuthority();
const stranger = new TestAuthority("Another Authority");
const folder = new TemporaryFolder("tls");
afterAll(() => folder[Symbol.dispose]());
const identity = authority.issue("localhost");
const alice = authority.issue("alice", { organization: "Example, Inc." });

const failOnBug = (error: unknown): never => {
  throw error;
};

function write(name: string, text: string): string {
  const path = join(folder.path, name);
  writeFileSync(path, text);
  return path;
}

const keystore = (own: Identity): string => `${own.key}${own.cert}`;
write("trusted.pem", authority.cert);

/** Long pauses are short, so that files are looked at soon. */
class HurriedClock extends SystemClock {
  override schedule(delayMs: number, callback: () => void) {
    return super.schedule(Math.min(delayMs, 10), callback);
  }
}

/** Its time stands still, so no second ends and no ban expires. */
class StoppedClock extends SystemClock {
  nowMs = 0;

  override monotonicMs(): number {
    return this.nowMs;
  }
}

/** A server that answers each request with the principal of its connection. */
function serve(name: string, settings: Readonly<Record<string, string>> = {}, clock: SystemClock = new HurriedClock(), backlog = 64) {
  const location = write(`${name}.pem`, keystore(identity));
  const all = {
    listeners: "SSL://127.0.0.1:0",
    "ssl.keystore.location": location,
    "ssl.truststore.location": join(folder.path, "trusted.pem"),
    ...settings,
  };
  const input: ConfigInput = {
    environment: {},
    overrides: Object.entries(all).map(([key, value]) => `${key}=${value}`),
    inMemory: true,
    memoryLimitBytes: 1024 ** 3,
    hostName: "localhost",
  };
  const { config } = loadConfig(input);
  const lines: { readonly event: string; readonly fields: LogFields }[] = [];
  const waiting: { readonly event: string; readonly resolve: (fields: LogFields) => void }[] = [];
  const log = (event: string, _: string, fields: LogFields = {}): void => {
    lines.push({ event, fields });
    for (const one of waiting.filter((candidate) => candidate.event === event)) one.resolve(fields);
  };
  const logger: Logger = { debug: log, info: log, warn: log, error: log };
  const metrics = new PrometheusMetrics();
  const server = new KafkaServer({
    clock,
    processor: { readBusyMs: () => clock.monotonicMs() },
    transport: new BunTransport(failOnBug),
    logger,
    metrics,
    limits: TEST_LIMITS,
    logins: TEST_LOGINS,
    requestMemoryBytes: 16_000_000,
    backlog,
    listClientHosts: (listenerName) => listClientHosts(config, listenerName),
    acceptLimits: readAcceptLimits(config),
    onBug: failOnBug,
  });
  const [listener] = server.open(config.listeners);
  server.startServing([serialHandler(async (_, { connection }) => ({ records: Buffer.from(connection.principal) }))]);
  return {
    server,
    metrics,
    location,
    certificates: server.certificates,
    port: listener?.port ?? 0,
    waitFor: (event: string): Promise<LogFields> =>
      new Promise((resolve) => {
        const line = lines.find((candidate) => candidate.event === event);
        if (line === undefined) waiting.push({ event, resolve });
        else resolve(line.fields);
      }),
    [Symbol.dispose]: () => server.abort(),
  };
}

/** The principal that the server knows the client by; "closed" when it closes the connection. */
async function ask(port: number, tls: Partial<ClientTls> = {}): Promise<string> {
  const answer = Promise.withResolvers<string>();
  let received = Buffer.alloc(0);
  const connection = await new BunTransport(failOnBug).connect(
    "127.0.0.1",
    port,
    {
      data: (chunk) => {
        received = Buffer.concat([received, chunk]);
        const [complete] = received.length < 4 || received.length < 4 + received.readInt32BE(0) ? [] : answersIn(received);
        if (complete !== undefined) answer.resolve(complete.records.toString());
      },
      drained: () => {},
      ended: () => answer.resolve("closed"),
    },
    { ca: authority.cert, verify: "host", ...tls },
  );
  connection.write(frameOf(SERIAL_KEY, 0, 1, Buffer.alloc(0)));
  const principal = await answer.promise;
  connection.terminate();
  return principal;
}

const REQUIRED = { "ssl.client.auth": "required" };
const REQUESTED = { "ssl.client.auth": "requested" };

describe("clients are known by their certificates", () => {
  test("a principal that may not log in is closed, and others are served", async () => {
    using served = serve("objection", { ...REQUIRED, "ssl.principal.mapping.rules": "RULE:^CN=([^,]*).*$/$1/" });
    served.server.findObjection = (principal) => (principal === "User:alice" ? { reason: "the tenant is closed" } : undefined);
    const logIn = (own: Identity) => ask(served.port, { identity: own });
    expect([await logIn(alice), await logIn(authority.issue("bob"))]).toEqual(["closed", "User:bob"]);
  });

  const cases: readonly (readonly [string, Readonly<Record<string, string>>, Identity | undefined, string])[] = [
    ["none: not asked for", {}, alice, "User:ANONYMOUS"],
    ["requested and missing", REQUESTED, undefined, "User:ANONYMOUS"],
    ["requested and there", REQUESTED, alice, "User:CN=alice,O=Example\\, Inc."],
    ["requested and of a stranger", REQUESTED, stranger.issue("alice"), "closed"],
    ["required and there", REQUIRED, alice, "User:CN=alice,O=Example\\, Inc."],
    ["required and missing", REQUIRED, undefined, "closed"],
    ["required and expired", REQUIRED, authority.issue("alice", { days: -1 }), "closed"],
    ["named by a rule", { ...REQUIRED, "ssl.principal.mapping.rules": "RULE:^CN=(.*?),.*$/$1/U" }, alice, "User:ALICE"],
    ["named by no rule", { ...REQUIRED, "ssl.principal.mapping.rules": "RULE:^OU=(.*?),.*$/$1/" }, alice, "closed"],
  ];
  test.each(cases)("%s", async (name, settings, client, expected) => {
    using server = serve(name, settings);
    expect(await ask(server.port, { identity: client })).toBe(expected);
  });
});

test("a client without TLS is refused with the reason", async () => {
  using server = serve("plain");
  const closed = Promise.withResolvers<void>();
  const events = { data: () => {}, drained: () => {}, ended: () => closed.resolve() };
  const connection = await new BunTransport(failOnBug).connect("127.0.0.1", server.port, events);
  connection.write(frameOf(SERIAL_KEY, 0, 1, Buffer.alloc(0)));
  await closed.promise;
  expect((await server.waitFor("connection.tls-refused")).reason).toBe("the client does not speak TLS, and this listener does");
});

// Only a listener with a large backlog waits for the first bytes before it accepts a connection.
const LARGE_BACKLOG = 4096;

test.skipIf(!canLimitAccepting(LARGE_BACKLOG)).each([
  ["SSL", "PROXY TCP4 10.0.0.1 10.0.0.2 40000 9092\r\n", "connection.tls-refused", "Turn the PROXY protocol off"],
  ["SSL", "\r\n\r\n\0\r\nQUIT\n\x20\0\0\0", "connection.tls-refused", "Turn the PROXY protocol off"],
  ["SSL", "OPTIONS / HTTP/1.0\r\n\r\n", "connection.tls-refused", "/readyz"],
  ["PLAINTEXT", "\r\n\r\n\0\r\nQUIT\n\x20\0\0\0", "connection.closed-by-broker", "Turn the PROXY protocol off"],
  ["SASL_PLAINTEXT", "OPTIONS / HTTP/1.0\r\n\r\n", "login.failed", "/readyz"],
])("on a listener with %s, a load balancer's %j is logged with the remedy", async (protocol, bytes, event, remedy) => {
  const settings = { listeners: `${protocol}://127.0.0.1:0`, "sasl.enabled.mechanisms": "SCRAM-SHA-512" };
  using server = serve("balanced", settings, undefined, LARGE_BACKLOG);
  const closed = Promise.withResolvers<void>();
  const events = { data: () => {}, drained: () => {}, ended: () => closed.resolve() };
  (await new BunTransport(failOnBug).connect("127.0.0.1", server.port, events)).write(Buffer.from(bytes, "latin1"));
  await closed.promise;
  expect((await server.waitFor(event)).remedy).toContain(remedy);
});

test("an address whose failed handshakes use up the CPU is banned", async () => {
  const clock = new StoppedClock();
  using server = serve("failing", {}, clock);
  const fail = async (): Promise<void> => {
    const closed = Promise.withResolvers<void>();
    const events = { data: () => {}, drained: () => {}, ended: () => closed.resolve() };
    const connection = await new BunTransport(failOnBug).connect("127.0.0.1", server.port, events);
    connection.write(frameOf(SERIAL_KEY, 0, 1, Buffer.alloc(0)));
    await closed.promise;
  };
  for (let count = 0; count < MAX_FAILURES; count++) {
    await fail();
    clock.nowMs += 3;
  }
  expect((await server.waitFor("login.failed")).reason).toBe("failed-logins");
  expect(await ask(server.port).catch(() => "closed")).toBe("closed");
});

test("a connection ends when its client has closed its side and reads no more", async () => {
  const [full, closed] = [Promise.withResolvers<number>(), Promise.withResolvers<void>()];
  const answer = new Uint8Array(64 << 20);
  const listener = new BunTransport(failOnBug).listen(
    { host: "127.0.0.1", port: 0, backlog: 1, tls: { ...identity, clientAuth: "none", minVersion: "TLSv1.2", maxVersion: "TLSv1.3" } },
    {
      accept: (connection) => ({ data: () => full.resolve(connection.write(answer)), drained: () => {}, ended: () => closed.resolve() }),
      paused: () => {},
      resumed: () => {},
    },
  );
  const client = connectTls({ host: "127.0.0.1", port: listener.port, ca: authority.cert }).on("error", () => {});
  client.write("?");
  expect(await full.promise).toBeLessThan(answer.length);
  client.end();
  await closed.promise;
  client.destroy();
  listener.close();
});

test("a connection closes with its last answer, also when the client does not close it", async () => {
  const closed = Promise.withResolvers<void>();
  const answer = Buffer.alloc(100_000, "x");
  const transport = new BunTransport(failOnBug);
  const listener = transport.listen(
    { host: "127.0.0.1", port: 0, backlog: 1, tls: { ...identity, clientAuth: "none", minVersion: "TLSv1.2", maxVersion: "TLSv1.3" } },
    {
      accept: (connection) => ({
        data: () => {
          expect(connection.write(answer)).toBe(answer.length);
          connection.close();
        },
        drained: () => {},
        ended: () => closed.resolve(),
      }),
      paused: () => {},
      resumed: () => {},
    },
  );
  let received = 0;
  const ended = Promise.withResolvers<void>();
  const events = { data: (chunk: Uint8Array) => (received += chunk.length), drained: () => {}, ended: () => ended.resolve() };
  const client = await transport.connect("127.0.0.1", listener.port, events, { ca: authority.cert, verify: "host" });
  client.write(Buffer.from("question"));
  // It sees neither the answer nor the end.
  client.pause();
  await closed.promise;
  client.resume();
  await ended.promise;
  expect(received).toBe(answer.length);
  listener.close();
});

test("a command keeps to its ssl.enabled.protocols", async () => {
  using server = serve("versions", { "ssl.enabled.protocols": "TLSv1.2" });
  const askWith = (versions: string): Promise<string> => {
    const { version } = readClientTls((key) => (key === "ssl.enabled.protocols" ? versions : undefined));
    return ask(server.port, version === undefined ? {} : { version });
  };
  expect(await askWith("TLSv1.2, TLSv1.1")).toBe("User:ANONYMOUS");
  await expect(askWith("TLSv1.3")).rejects.toThrow();
  expect(() => askWith("TLSv1.1")).toThrow("ssl.enabled.protocols");
});

test("a command keeps to its ssl.cipher.suites", async () => {
  const suitesOf = (cipher: string): string => `TLS_ECDHE_ECDSA_WITH_${cipher},TLS_ECDHE_RSA_WITH_${cipher}`;
  using server = serve("suites", { "ssl.cipher.suites": suitesOf("AES_256_GCM_SHA384") });
  const askWith = (suites: string): Promise<string> => {
    const { ca: _, ...tls } = readClientTls((key) => (key === "ssl.cipher.suites" ? suites : undefined));
    return ask(server.port, tls);
  };
  const withUnusable = `TLS_AES_256_GCM_SHA384,TLS_DHE_RSA_WITH_AES_256_GCM_SHA384,${suitesOf("AES_256_GCM_SHA384")}`;
  expect(await askWith(withUnusable)).toBe("User:ANONYMOUS");
  expect(await askWith("ECDHE+AESGCM:!AES128:@SECLEVEL=1")).toBe("User:ANONYMOUS");
  await expect(askWith(suitesOf("AES_128_GCM_SHA256"))).rejects.toThrow();
  await expect(askWith("ECDHE+AESGCM:!AES256")).rejects.toThrow();
  await expect(askWith("TLS_AES_128_GCM_SHA256,TLS_AES_256_GCM_SHA384,TLS_CHACHA20_POLY1305_SHA256")).rejects.toThrow();
  for (const unusable of ["TLS_AES_256_GCM_SHA384", "nonsense"]) expect(() => askWith(unusable)).toThrow("ssl.cipher.suites");
});

describe("a new certificate in the file", () => {
  test("and its key in another file count when both have arrived", async () => {
    const keyFile = write("apart.key", identity.key);
    const chainFile = write("apart.crt", identity.cert);
    using server = serve("apart", { "ssl.keystore.location": chainFile, "ssl.keystore.key.location": keyFile });
    const renewed = stranger.issue("localhost");
    writeFileSync(chainFile, renewed.cert);
    await server.waitFor("certificate.renewal-failed");
    expect(await ask(server.port)).toBe("User:ANONYMOUS");
    writeFileSync(keyFile, renewed.key);
    await server.waitFor("certificate.renewed");
    expect(await ask(server.port, { ca: stranger.cert })).toBe("User:ANONYMOUS");
  });

  test("is what new connections see, without a restart; a bad one changes nothing", async () => {
    using server = serve("renewed");
    const byStranger = { ca: stranger.cert };
    await expect(ask(server.port, byStranger)).rejects.toThrow();
    writeFileSync(server.location, "nonsense");
    expect((await server.waitFor("certificate.renewal-failed")).error).toContain("neither PEM nor PKCS12");
    expect(await server.metrics.render()).toContain('weir_certificate_renewal_failed{listener="SSL"} 1');
    expect(await ask(server.port)).toBe("User:ANONYMOUS");
    writeFileSync(server.location, keystore(stranger.issue("localhost", { days: 3 })));
    await server.waitFor("certificate.renewed");
    expect(await ask(server.port, byStranger)).toBe("User:ANONYMOUS");
    expect((await server.waitFor("certificate.expires")).listener).toBe("SSL");
    const text = await server.metrics.render();
    expect(text).toContain('weir_certificate_renewal_failed{listener="SSL"} 0');
    const left = Number(/weir_certificate_expiry_seconds\{listener="SSL"\} (\d+)/.exec(text)?.[1]);
    expect(Math.round(left / 86_400)).toBe(3);
    expect(server.certificates.listWarnings()).toEqual([]);
  });

  test("is not loaded if it names another host, but a changed trust store is", async () => {
    const trusted = write("other-host-trusted.pem", authority.cert);
    using server = serve("other-host", { "ssl.client.auth": "required", "ssl.truststore.location": trusted });
    writeFileSync(server.location, keystore(stranger.issue("other", { host: "other.example" })));
    writeFileSync(trusted, stranger.cert);
    expect((await server.waitFor("certificate.renewal-failed")).error).toContain("DNS:other.example, and clients connect to 127.0.0.1");
    expect(await server.metrics.render()).toContain('weir_certificate_renewal_failed{listener="SSL"} 1');
    expect(await ask(server.port, { identity: stranger.issue("bob") })).toBe("User:CN=bob");
  });

  test("is loaded only when it has become valid", async () => {
    let aheadMs = 0;
    const clock = Object.assign(new HurriedClock(), { wallMs: () => Date.now() + aheadMs });
    using server = serve("early", {}, clock);
    writeFileSync(server.location, keystore(authority.issue("localhost", { ageDays: -1 })));
    expect((await server.waitFor("certificate.renewal-failed")).error).toContain("not valid before");
    expect(await ask(server.port)).toBe("User:ANONYMOUS");
    aheadMs = 2 * 86_400_000;
    await server.waitFor("certificate.renewed");
    expect(await server.metrics.render()).toContain('weir_certificate_renewal_failed{listener="SSL"} 0');
  });

  test("is not due yet if it is fresh and lasts seven days", async () => {
    const location = write("short-own.pem", keystore(stranger.issue("localhost", { days: 7, ageDays: 0 })));
    using server = serve("short", { "ssl.keystore.location": location });
    const due = /weir_certificate_renewal_due_seconds\{listener="SSL"\} (\S+)/.exec(await server.metrics.render())?.[1];
    expect(Math.round(Number(due) / 3_600)).toBe(7 * 24 - 42);
  });

  test("is a warning of /readyz when it has expired", () => {
    const location = write("expired-own.pem", keystore(stranger.issue("localhost", { days: -1 })));
    using server = serve("expired", { "ssl.keystore.location": location });
    expect(server.certificates.listWarnings()).toEqual([expect.stringContaining("the certificate of listener SSL has expired at")]);
  });
});
