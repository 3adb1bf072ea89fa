/** Connections to a server on loopback whose bytes the test writes. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { ConnectionPool } from "../../../../../src/objectstore/s3/direct/connection-pool.ts";
import { NotConnected } from "../../../../../src/objectstore/s3/direct/http-connection.ts";
import { ManualClock } from "../../../support/manual-clock.ts";

const HEAD = "PUT / HTTP/1.1\r\n\r\n";
const answerWith = (status: number, more = "") => `HTTP/1.1 ${status} X\r\n${more}content-length: 0\r\n\r\n`;

let server: Server;
let clock: ManualClock;
let pool: ConnectionPool;
let sockets: Socket[];

const openPool = (isSecure: boolean) =>
  new ConnectionPool({ hostname: "127.0.0.1", port: (server.address() as AddressInfo).port, isSecure, ca: undefined }, clock);

beforeEach(async () => {
  [clock, sockets] = [new ManualClock(), []];
  server = createServer((socket) => {
    sockets.push(socket);
    socket.on("error", () => {}).on("data", (chunk) => server.emit("bytes", socket, chunk));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  pool = openPool(false);
});
afterEach(() => {
  pool.close();
  for (const socket of sockets) socket.destroy();
  server.close();
});

/** Resolves when the server has the first bytes. `status` is the answer's, or the error. */
async function begin(body: Uint8Array = Uint8Array.of(1)) {
  const controller = new AbortController();
  const arrived = once(server, "bytes");
  const status = pool.send({ head: HEAD, body, maxAnswerBytes: 100 }, controller.signal).then(
    (answer) => answer.status,
    (error: unknown) => error,
  );
  const [socket, first] = (await arrived) as [Socket, Buffer];
  const closed = new Promise((resolve) => socket.once("close", resolve));
  return { socket, first, status, closed, abort: () => controller.abort("given up") };
}

async function exchange(more = "") {
  const request = await begin();
  request.socket.write(answerWith(200, more));
  expect(await request.status).toBe(200);
  return request;
}

test("a connection is reused until the server says close, and ends when it is idle for long", async () => {
  await exchange();
  await exchange("connection: close\r\n");
  expect(sockets).toHaveLength(1);
  const { closed } = await exchange();
  expect(sockets).toHaveLength(2);
  await clock.advance(20_000);
  await closed;
});

test("bytes on an idle connection end it, and are no answer to the next request", async () => {
  const { socket, closed } = await exchange();
  socket.write(answerWith(408));
  await closed;
  await exchange();
});

test("a connection that breaks fails its request, which is not sent again", async () => {
  await exchange();
  const { socket, status } = await begin();
  socket.end("HTTP/1.1 200 OK\r\n");
  expect(await status).toMatchObject({ name: "Error", message: expect.stringContaining("closed") });
  expect(sockets).toHaveLength(1);
});

test("the late answer to a cancelled request goes to nobody else, and its connection is kept", async () => {
  const cancelled = await begin();
  cancelled.abort();
  expect(await cancelled.status).toBe("given up");
  const next = await begin();
  expect(next.socket).not.toBe(cancelled.socket);
  await new Promise((resolve) => cancelled.socket.write(answerWith(500), resolve));
  next.socket.write(answerWith(200));
  expect(await next.status).toBe(200);
  await clock.advance(1_000);
  await begin();
  await begin();
  expect(sockets).toHaveLength(2);
});

test("a cancelled request without an answer loses its connection after a second", async () => {
  const { abort, closed } = await begin();
  abort();
  await clock.advance(1_000);
  await closed;
});

test("while a request gets no answer, connections that were idle before it are not trusted", async () => {
  const both = [await begin(), await begin()];
  for (const { socket } of both) socket.write(answerWith(200));
  await Promise.all(both.map(({ status }) => status));
  await begin();
  await clock.advance(500);
  expect((await begin()).socket).toBe(sockets[2]!);
});

test.each(["whole", "cancelled", "answered early"])("a body larger than the socket takes is not read after its call: %s", async (fate) => {
  const body = new Uint8Array(24 * 1024 * 1024).fill(7);
  const { socket, first, status, closed, abort } = await begin(body);
  let [count, isChanged] = [first.length, false];
  socket.on("data", (chunk: Buffer) => {
    count += chunk.length;
    isChanged ||= chunk.includes(0xdb);
    if (count === HEAD.length + body.length) socket.end(answerWith(200));
  });
  if (fate === "cancelled") abort();
  if (fate === "answered early") {
    socket.pause();
    socket.write(answerWith(403));
  }
  expect(await status).toBe({ whole: 200, cancelled: "given up", "answered early": 403 }[fate]);
  body.fill(0xdb);
  socket.resume();
  await closed;
  expect([isChanged, count === HEAD.length + body.length]).toEqual([false, fate === "whole"]);
});

test("a success that comes before the body has left does not count as one", async () => {
  const { socket, status } = await begin(new Uint8Array(24 * 1024 * 1024));
  socket.pause();
  socket.write(answerWith(200));
  expect(await status).toMatchObject({ name: "BadAnswer" });
});

test("a handshake that hangs ends after 3 s, and says that nothing was sent", async () => {
  pool = openPool(true);
  const { status, closed } = await begin();
  await clock.advance(3_000);
  expect(await status).toBeInstanceOf(NotConnected);
  await closed;
});

test("a spare connection is opened once, serves the next request, and is replaced before it expires", async () => {
  const connected = once(server, "connection");
  pool.keepSpare();
  pool.keepSpare();
  await connected;
  await exchange();
  await clock.advance(9_000);
  pool.keepSpare(5_000);
  await exchange();
  expect(sockets).toHaveLength(1);
  await clock.advance(11_000);
  const replaced = once(server, "connection");
  pool.keepSpare(5_000);
  await replaced;
});
