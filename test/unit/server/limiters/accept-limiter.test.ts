/** Real sockets, and a clock whose turns end only when the test says so. */
import { expect, test } from "bun:test";
import type { TlsSettings } from "../../../../src/base/transport.ts";
import { BunTransport } from "../../../../src/server/bun-transport.ts";
import { AcceptLimiter } from "../../../../src/server/limiters/accept-limiter.ts";
import { TestAuthority } from "../../../support/certificates.ts";
import { ManualClock } from "../../support/manual-clock.ts";

const SILENT = { data: () => {}, drained: () => {}, ended: () => {} };

async function connectMany(backlog: number, tls?: TlsSettings) {
  const clock = new ManualClock();
  const transport = new BunTransport((error) => expect.unreachable(String(error)), undefined, clock);
  let accepted = 0;
  let ended = 0;
  const accept = () => {
    accepted++;
    return { ...SILENT, ended: () => ended++ };
  };
  const listen = (port: number) =>
    transport.listen({ host: "127.0.0.1", port, backlog, tls }, { accept, paused: () => {}, resumed: () => {} });
  const listener = listen(0);
  const clients = await Promise.all(Array.from({ length: 60 }, () => transport.connect("127.0.0.1", listener.port, SILENT)));
  /** All clients are in the backlog, so the runtime accepts what it can when it next polls. */
  const countAccepted = async () => {
    for (let poll = 0; poll < 3; poll++) await new Promise(setImmediate);
    return accepted;
  };
  const close = () => {
    listener.close();
    for (const client of clients) client.terminate();
  };
  return { clock, listener, listen, clients, countAccepted, countEnded: () => countAccepted().then(() => ended), [Symbol.dispose]: close };
}

test("a listener accepts few connections in a turn, more after a long turn, and all in the end", async () => {
  using crowd = await connectMany(4096);
  const counts = [];
  for (const turnMs of [0, 4, 1000, 0]) {
    counts.push(await crowd.countAccepted());
    crowd.clock.standStill(turnMs);
    await crowd.clock.endTurn();
  }
  expect(counts).toEqual([8, 16, 32, 60]);
});

test("a listener with TLS accepts a client that has spoken after each idle turn, and two in each turn of a busy loop", async () => {
  using crowd = await connectMany(4096, {
    ...new TestAuthority().issue("broker"),
    clientAuth: "none",
    minVersion: "TLSv1.2",
    maxVersion: "TLSv1.3",
  });
  // The first byte of a handshake.
  for (const client of crowd.clients) client.write(Uint8Array.of(0x16));
  const counts = [];
  for (const turnMs of [0, 1, 1, 0, 1000, 1000, 0]) {
    counts.push(await crowd.countAccepted());
    crowd.clock.standStill(turnMs);
    await crowd.clock.endTurn();
  }
  expect(counts).toEqual([1, 1, 1, 1, 2, 4, 6]);
});

test("a listener is backlogged from its third long and full turn on, until a second after its last full one", async () => {
  const clock = new ManualClock();
  const pace = new AcceptLimiter(clock, true);
  const states = [];
  for (const [turnMs, count] of [
    [5, 2],
    [5, 2],
    [5, 2],
    [50, 2],
    [50, 2],
    [50, 2],
    [5, 2],
    [999, 1],
    [5, 1],
  ] as const) {
    clock.standStill(turnMs);
    for (let index = 0; index < count; index++) pace.noteAccepted(-1);
    await clock.endTurn();
    states.push(pace.isBacklogged);
  }
  expect(states).toEqual([false, false, false, false, false, true, true, true, false]);
  pace.close();
});

test("a listener that has had its share of a turn can be held, resumed and closed", async () => {
  using crowd = await connectMany(4096);
  await crowd.countAccepted();
  crowd.listener.hold!(true);
  await crowd.clock.endTurn();
  expect(await crowd.countAccepted()).toBe(8);
  crowd.listener.hold!(false);
  expect(await crowd.countAccepted()).toBe(16);
  crowd.listener.close();
  expect(() => crowd.listen(crowd.listener.port).close()).not.toThrow();
});

test("no connection is left waiting in a short backlog", async () => {
  using crowd = await connectMany(100);
  expect(await crowd.countAccepted()).toBe(60);
});

test("of many clients that leave at once, a few are closed at once and the others when no more leave", async () => {
  using crowd = await connectMany(100);
  await crowd.countAccepted();
  for (const client of crowd.clients) client.close();
  expect(await crowd.countEnded()).toBe(8);
  await crowd.clock.advance(10);
  expect(await crowd.countEnded()).toBe(8);
  await crowd.clock.advance(10);
  expect(await crowd.countEnded()).toBe(60);
});
