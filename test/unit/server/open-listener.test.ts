import { expect, test } from "bun:test";
import type { AcceptEvents, ListenOptions, TlsSettings, Transport } from "../../../src/base/transport.ts";
import { OpenListener } from "../../../src/server/open-listener.ts";
import type { RelayedSocket } from "../../../src/zones/relayed-clients.ts";
import { ManualClock } from "../support/manual-clock.ts";

const EVENTS = { data() {}, drained() {}, ended() {} };
const makeTls = (clientAuth: TlsSettings["clientAuth"], cert = "first") => ({ cert, clientAuth }) as TlsSettings;

function setUp(tls?: TlsSettings) {
  const clock = new ManualClock();
  /** By port. */
  const open = new Map<number, ListenOptions & { isHeld?: boolean }>();
  const listen: Transport["listen"] = (options) => {
    const state = { ...options };
    open.set(options.port, state);
    return {
      port: options.port,
      hold: (isHeld) => Object.assign(state, { isHeld }),
      renewTls: (renewed) => Object.assign(state, { tls: renewed }),
      close: () => open.delete(options.port),
    };
  };
  const events: AcceptEvents = { accept: () => EVENTS, paused() {}, resumed() {} };
  const listener = new OpenListener({ listen } as Transport, clock, { host: "h", port: 9092, backlog: 2, tls }, events);
  const arrive = (fields: Partial<RelayedSocket> = {}) => {
    const socket = {
      ...{ isTls: false, isGone: false, ...fields, state: "waiting" },
      start: () => Object.assign(socket, { state: "served" }),
      terminate: () => Object.assign(socket, { state: "refused" }),
    };
    listener.acceptRelayed(socket as unknown as RelayedSocket);
    return socket;
  };
  return { clock, open, listener, arrive };
}

test.each([
  [undefined, ["served", "refused", "refused"]],
  ["none", ["refused", "served", "refused"]],
  ["requested", ["refused", "served", "served"]],
  ["required", ["refused", "refused", "served"]],
] as const)("with ssl.client.auth=%s, relayed clients without TLS, with TLS and with a certificate are %j", (clientAuth, states) => {
  const { arrive } = setUp(clientAuth && makeTls(clientAuth));
  expect([{}, { isTls: true }, { isTls: true, peerSubject: "CN=ann" }].map((fields) => arrive(fields).state)).toEqual([...states]);
});

test("while accepting is paused, relayed clients wait in a backlog, in which one that has left takes no place", async () => {
  const { clock, listener, arrive } = setUp();
  listener.hold(true);
  const sockets = [arrive(), arrive(), arrive()];
  sockets[0]!.isGone = true;
  sockets.push(arrive());
  listener.hold(false);
  expect(sockets.map(({ state }) => state)).toEqual(["waiting", "waiting", "refused", "waiting"]);
  await clock.settle();
  expect(sockets.map(({ state }) => state)).toEqual(["waiting", "served", "refused", "served"]);
});

test("relay ports have the listener's host and its latest certificate, are never paused, and close with it", () => {
  const { open, listener, arrive } = setUp(makeTls("none"));
  listener.openBeside(100, () => EVENTS);
  listener.renewTls(makeTls("none", "second"));
  listener.openBeside(101, () => EVENTS);
  listener.openBeside(102, () => EVENTS).close();
  listener.hold(true);
  expect([...open.values()].map(({ host, port, tls, isHeld }) => [host, port, tls?.cert, isHeld])).toEqual([
    ["h", 9092, "second", true],
    ["h", 100, "second", undefined],
    ["h", 101, "second", undefined],
  ]);
  const waiting = arrive({ isTls: true });
  listener.close();
  expect([open.size, waiting.state]).toEqual([0, "refused"]);
});
