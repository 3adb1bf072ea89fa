import { beforeEach, expect, test } from "bun:test";
import type { TransportConnection } from "../../../../src/base/transport.ts";
import { USER_STREAM_BYTE } from "../../../../src/console/users/http-user.ts";
import type { AdmitResponse } from "../../../../src/console/users/response-gate.ts";
import { UserStream } from "../../../../src/console/users/user-stream.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { RecordedEnd } from "../../support/recorded-end.ts";

let clock: ManualClock;
let opener: UserStream;
let server: UserStream;
let accepted: (RecordedEnd & { principal: string })[];
/** What a socket takes of one write. */
let roomBytes: number;

function wire(from: UserStream, to: UserStream): TransportConnection {
  const close = (): void => clock.defer(() => to.ended());
  const write = (bytes: Uint8Array): number => {
    const taken = Uint8Array.from(bytes.subarray(0, roomBytes));
    if (taken.length > 0) clock.defer(() => to.data(taken));
    if (taken.length > 0 && taken.length < bytes.length) clock.defer(() => from.drained());
    return taken.length;
  };
  return { remoteAddress: "peer", write, close, terminate: close, pause: () => {}, resume: () => {} };
}

beforeEach(() => {
  [clock, accepted, roomBytes] = [new ManualClock(), [], 100_000];
  opener = new UserStream(clock);
  server = new UserStream(clock, (connection, principal) => {
    accepted.push(Object.assign(new RecordedEnd(), { connection, principal }));
    return accepted.at(-1)!;
  });
  opener.attach(wire(opener, server));
  server.attach(wire(server, opener));
});

function scope(name: string, admit: AdmitResponse = () => undefined): RecordedEnd {
  const end = new RecordedEnd();
  end.connection = opener.open({ principal: `User:${name}`, remoteAddress: "10.0.0.9:1" }, end, admit);
  return end;
}

test("each connection keeps its principal, its address and its order, however the stream is cut", async () => {
  roomBytes = 1;
  const [vera, bob] = [scope('vé"ra'), scope("bob")];
  for (const text of ["1", "2"]) for (const end of [vera, bob]) end.say(`${end === vera ? "v" : "b"}${text}`);
  await clock.settle();
  accepted[1]!.say("answer");
  await clock.settle();
  expect(accepted.map(({ principal, connection, events }) => [principal, connection.remoteAddress, ...events])).toEqual([
    ['User:vé"ra', "10.0.0.9:1", "v1", "v2"],
    ["User:bob", "10.0.0.9:1", "b1", "b2"],
  ]);
  expect([vera.events, bob.events]).toEqual([[], ["answer"]]);
});

test("large writes arrive whole in both directions", async () => {
  const text = Array.from({ length: 150_000 }, (_, at) => at).join();
  const end = scope("vera");
  end.say(text);
  await clock.settle();
  respond(accepted[0]!, Buffer.from(text));
  await clock.settle();
  expect([accepted[0]!.events.join("") === text, end.events.join("") === text]).toEqual([true, true]);
});

/** Writes as a broker does, which keeps what the connection does not take. Returns a function that counts the kept bytes. */
function respond(end: RecordedEnd, bytes: Buffer): () => number {
  let rest = bytes;
  end.drained = () => {
    rest = rest.subarray(end.connection.write(rest));
  };
  end.drained();
  return () => rest.length;
}

/** A Kafka response of 1 MiB, whose length prefix is ASCII. */
const LARGE = Buffer.alloc(4 + 2 ** 20, "x").fill("\0\x10\0\0", 0, 4);

test("a large response stays at its broker until the HTTP request has the memory for it, or has given up", async () => {
  const [rooms, offered] = [[Promise.withResolvers<void>(), Promise.withResolvers<void>()], [] as number[]];
  const ends = rooms.map(({ promise }) => scope("vera", (sizeBytes) => (offered.push(sizeBytes) ? promise : undefined)));
  await clock.settle();
  const [countKept] = accepted.map((end) => respond(end, LARGE));
  await clock.settle();
  expect({ offered, arrived: ends.flatMap(({ events }) => events) }).toEqual({ offered: [2 ** 20, 2 ** 20], arrived: [] });
  expect(countKept!()).toBeGreaterThan(700_000);
  rooms[0]!.resolve();
  rooms[1]!.reject();
  await clock.settle();
  expect([ends[0]!.events.join("") === LARGE.toString(), ends[1]!.events, accepted[1]!.events]).toEqual([true, ["ended"], ["ended"]]);
});

test("a broker of 0.7.0, which knows no offers, gets a large response at once", async () => {
  const sent: Uint8Array[] = [];
  const stream = new UserStream(clock, (connection) => {
    accepted.push(Object.assign(new RecordedEnd(), { connection, principal: "" }));
    return accepted[0]!;
  });
  stream.attach({ write: (bytes: Uint8Array) => sent.push(bytes.slice()) && bytes.length } as TransportConnection);
  stream.data(Uint8Array.from([USER_STREAM_BYTE, ...frame(0, 1, '["User:root","10.0.0.9:1"]')]));
  const countKept = respond(accepted[0]!, LARGE);
  await clock.settle();
  expect({ keptBytes: countKept(), firstType: sent[0]![4] }).toEqual({ keptBytes: 0, firstType: 1 });
});

const LAST = "\0\0\0\x04last";

test("a paused connection holds up no other, and gets its data before its end", async () => {
  const [paused, other] = [scope("a"), scope("b")];
  await clock.settle();
  paused.connection.pause();
  for (const end of accepted) end.say(LAST);
  accepted[0]!.connection.close();
  await clock.settle();
  expect([paused.events, other.events]).toEqual([[], [LAST]]);
  paused.connection.resume();
  await clock.settle();
  expect([paused.events, other.events]).toEqual([[LAST, "ended"], [LAST]]);
});

test("terminate ends one connection at both brokers", async () => {
  const [first] = [scope("a"), scope("b")];
  first.say("lost");
  first.connection.terminate();
  await clock.settle();
  expect([first.events, ...accepted.map(({ events }) => events), opener.isClosed]).toEqual([["ended"], ["ended"], [], false]);
});

test("a lost stream ends its connections, and those that are opened later", async () => {
  const early = scope("a");
  await clock.settle();
  opener.ended();
  const late = scope("b");
  await clock.settle();
  expect([early.events, late.events, ...accepted.map(({ events }) => events)]).toEqual([["ended"], ["ended"], ["ended"]]);
});

test("a peer that reads nothing loses its stream", async () => {
  const end = scope("a");
  roomBytes = 0;
  for (let count = 0; count <= 4000; count++) end.say("x");
  await clock.settle();
  expect([opener.isClosed, end.events]).toEqual([true, ["ended"]]);
});

const frame = (type: number, number: number, text: string) => [0, 0, 0, 5 + text.length, type, 0, 0, 0, number, ...Buffer.from(text)];

test.each([
  ["an enormous frame", [255, 255, 255, 255]],
  ["a frame without a header", [0, 0, 0, 1, 1]],
  ["an unknown type", frame(9, 2, "")],
  ["a user that is no JSON", frame(0, 2, "{")],
  ["a user that is no list", frame(0, 2, "null")],
  ["a user without a name", frame(0, 2, "[1,2]")],
  ["a number that is in use", frame(0, 1, '["User:root","10.0.0.9:1"]')],
])("%s ends the stream, and not the process", async (_, bytes) => {
  const end = scope("a");
  await clock.settle();
  server.data(Uint8Array.from(bytes));
  await clock.settle();
  expect([server.isClosed, end.events, ...accepted.map(({ events }) => events)]).toEqual([true, ["ended"], ["ended"]]);
});
