import { afterEach, expect, test } from "bun:test";
import { connect, type Socket } from "node:net";
import tls from "node:tls";
import { SystemClock } from "../../../src/base/system/system-clock.ts";
import type { TransportConnection, TransportListener } from "../../../src/base/transport.ts";
import { makeCertificate } from "../../../src/peer/certificate.ts";
import { PendingHandshakes, TlsTransport } from "../../../src/peer/tls-transport.ts";
import { ManualClock } from "../support/manual-clock.ts";

const LOOPBACK = { host: "127.0.0.1", port: 0 };
const listeners: TransportListener[] = [];
const sockets: Socket[] = [];

afterEach(() => {
  for (const listener of listeners.splice(0)) listener.close();
  for (const socket of sockets.splice(0)) socket.destroy();
});

function makeTransport(clock = new SystemClock() as ConstructorParameters<typeof TlsTransport>[1]): TlsTransport {
  return new TlsTransport(makeCertificate(), clock, (error) => {
    throw error;
  });
}

/** Sends back what it gets; `next` gives what happened, in order. */
function serve(transport: TlsTransport) {
  const happened: string[] = [];
  const waiting: ((line: string) => void)[] = [];
  const note = (line: string): void => {
    const waiter = waiting.shift();
    if (waiter === undefined) happened.push(line);
    else waiter(line);
  };
  const listener = transport.listen(LOOPBACK, {
    accept: (connection, fingerprint) => {
      note(`accepted ${fingerprint}`);
      return { data: (chunk) => void connection.write(chunk), drained: () => {}, ended: () => note("ended") };
    },
    refused: (_, reason) => note(reason),
  });
  listeners.push(listener);
  const next = async (): Promise<string> => happened.shift() ?? (await new Promise((resolve) => waiting.push(resolve)));
  return { port: listener.port, next };
}

function dial(from: TlsTransport, port: number, fingerprint: string) {
  const { promise: answer, resolve } = Promise.withResolvers<string>();
  const { promise: ended, resolve: end } = Promise.withResolvers<void>();
  const events = { data: (chunk: Uint8Array) => resolve(Buffer.from(chunk).toString()), drained: () => {}, ended: end };
  const connected: Promise<TransportConnection> = from.connect({ host: "127.0.0.1", port, fingerprint }, 10_000, events);
  return { connected, answer, ended };
}

test("two processes with certificates of their own know each other by them", async () => {
  const [server, client] = [makeTransport(), makeTransport()];
  expect(client.fingerprint).toMatch(/^[0-9a-f]{64}$/);
  expect(client.fingerprint).not.toBe(server.fingerprint);
  const { port, next } = serve(server);
  const { connected, answer } = dial(client, port, server.fingerprint);
  const connection = await connected;
  expect(await next()).toBe(`accepted ${client.fingerprint}`);
  expect(connection.write(Buffer.from("hello"))).toBe(5);
  expect(await answer).toBe("hello");
  connection.close();
  expect(await next()).toBe("ended");
});

test("a process with another certificate than the registered one is not connected to", async () => {
  const [server, client] = [makeTransport(), makeTransport()];
  const { port } = serve(server);
  const { connected, ended } = dial(client, port, makeTransport().fingerprint);
  await expect(connected).rejects.toThrow("its certificate is not the registered one");
  await ended;
});

test("a port where nobody listens refuses at once", async () => {
  const server = makeTransport();
  const listener = server.listen(LOOPBACK, { accept: () => ({}) as never, refused: () => {} });
  listener.close();
  await expect(dial(makeTransport(), listener.port, server.fingerprint).connected).rejects.toThrow();
});

test("a client without a certificate is refused, whatever it has sent already", async () => {
  const { port, next } = serve(makeTransport());
  const socket = tls.connect({ host: "127.0.0.1", port, rejectUnauthorized: false });
  sockets.push(socket);
  socket.on("error", () => {});
  socket.write("early");
  expect(await next()).toBe("it has no certificate");
  await new Promise<void>((resolve) => socket.on("close", () => resolve()));
});

test("a client that does not speak TLS is refused", async () => {
  const { port, next } = serve(makeTransport());
  const socket = connect(port, "127.0.0.1");
  sockets.push(socket);
  socket.on("error", () => {});
  // ApiVersions, as every Kafka client begins.
  socket.write(Buffer.from("0000000a00120000000000010000", "hex"));
  expect(await next()).toStartWith("the TLS handshake failed: ");
});

test("a client that goes away during the handshake is not refused", async () => {
  const transport = makeTransport();
  const { port, next } = serve(transport);
  const socket = connect(port, "127.0.0.1");
  socket.write(Buffer.from("1603010200", "hex"));
  await new Promise<void>((resolve) => socket.end(resolve));
  dial(transport, port, transport.fingerprint);
  expect(await next()).toBe(`accepted ${transport.fingerprint}`);
});

test("a handshake that does not go on ends, on both sides", async () => {
  const clock = new ManualClock();
  const { port, next } = serve(makeTransport(clock));
  const socket = connect(port, "127.0.0.1");
  sockets.push(socket);
  socket.write(Buffer.from("1603010200", "hex"));
  const closed = new Promise<void>((resolve) => socket.on("close", () => resolve()));
  const refused = next();
  // Time moves until the listener has seen the connection.
  for (let isOver = false; !isOver;)
    isOver = await Promise.race([
      refused.then(() => true),
      clock
        .advance(5000)
        .then(() => Bun.sleep(1))
        .then(() => false),
    ]);
  expect(await refused).toBe("no TLS handshake within 5000 ms");
  await closed;

  const silent = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data: () => {} } });
  const events = { data: () => {}, drained: () => {}, ended: () => {} };
  const connecting = makeTransport(clock).connect({ host: "127.0.0.1", port: silent.port, fingerprint: "" }, 2000, events);
  connecting.catch(() => {});
  await clock.advance(2000);
  await expect(connecting).rejects.toThrow("no connection within 2000 ms");
  silent.stop(true);
});

test("a place that cannot be listened on is named", () => {
  const { port } = serve(makeTransport());
  const events = { accept: () => ({}) as never, refused: () => {} };
  expect(() => makeTransport().listen({ host: "127.0.0.1", port }, events)).toThrow(
    `peer.listener: cannot listen on 127.0.0.1:${port}: the port is in use`,
  );
});

test("any number of idle connections keeps no broker out", async () => {
  const [server, client] = [makeTransport(new ManualClock()), makeTransport()];
  const { port, next } = serve(server);
  for (let count = 0; count < 300; count++) sockets.push(connect(port, "127.0.0.1").on("error", () => {}));
  expect(await next()).toBe("too many handshakes at once");
  const { connected, answer } = dial(client, port, server.fingerprint);
  (await connected).write(Buffer.from("hello"));
  expect(await answer).toBe("hello");
});

test("an address with many handshakes loses its own, and not the older one of another address", () => {
  const pending = new PendingHandshakes<string>(3);
  const add = (name: string, host: number): string | undefined => pending.add(name, `10.0.0.${host}:${name.length}`);
  expect([add("broker", 1), add("a", 2), add("bb", 2), add("ccc", 2), add("dddd", 3)]).toEqual([
    undefined,
    undefined,
    undefined,
    "a",
    "bb",
  ]);
});
