/** A producer gives its requests up while the broker does not read its socket. */
import { expect, test } from "bun:test";
import { GIVEN_UP_MS } from "../../../src/server/lasting-effects.ts";
import { answersIn, frameOf, makeServer, PIPELINED_KEY, pipelinedHandler, testApi } from "./fakes.ts";

const NAMES = ["a", "b", "c", "d"];

/** Each Produce waits for `room`, and is answered as soon as it is stored. The sweep of the server runs once a second. */
function begin({ acks = -1, memoryBytes = 10_000_000 } = {}) {
  const stored: string[] = [];
  const room = Promise.withResolvers<void>();
  const produce = pipelinedHandler(({ payload }, { connection }) => {
    const name = `${Buffer.from(payload).subarray(0, 1)}`;
    const admitted = room.promise.then(() => void (connection.closed.aborted || stored.push(name)));
    const ended = new Promise<void>((resolve) => connection.closed.addEventListener("abort", () => resolve()));
    return { admitted, answer: Promise.race([admitted, ended]).then(() => (acks === 0 ? undefined : { records: payload })) } as never;
  });
  const plain = testApi(PIPELINED_KEY, "Pipelined");
  const api = { ...plain, readRequest: (...parts: Parameters<typeof plain.readRequest>) => ({ ...plain.readRequest(...parts), acks }) };
  const server = makeServer([{ ...produce, api } as never], {}, memoryBytes);
  const { socket, connection } = server.connect();
  const settle = async () => {
    for (const _ of NAMES) await server.clock.settle();
  };
  return {
    server,
    socket,
    connection,
    stored,
    send: () => connection.data(Buffer.concat(NAMES.map((name, id) => frameOf(PIPELINED_KEY, 1, id, Buffer.from(name))))),
    async wait(ms: number) {
      for (let passedMs = 0; passedMs < ms; passedMs += 1_000) {
        await server.clock.advance(1_000);
        await settle();
        connection.checkDeadlines(server.clock.monotonicMs());
      }
    },
    async makeRoom() {
      room.resolve();
      await settle();
    },
  };
}

test.each([
  [-1, []],
  [0, NAMES],
])("a close that waits behind unread bytes is found; with acks=%d, %j is stored", async (acks, expected) => {
  const { socket, stored, send, wait, makeRoom } = begin({ acks });
  send();
  await wait(2_000);
  expect(socket.isPaused).toBe(true);
  socket.peer = "closed";
  await wait(GIVEN_UP_MS);
  await makeRoom();
  expect(stored).toEqual(expected);
});

test.each([
  ["closed", ["a"]],
  ["open", NAMES],
] as const)("after a long wait, the queue waits until one byte has shown that the client is %s", async (peer, expected) => {
  const { server, socket, stored, send, wait, makeRoom } = begin();
  send();
  await wait(GIVEN_UP_MS);
  socket.peer = "awaited";
  await makeRoom();
  await wait(3_000);
  expect([stored, answersIn(socket.sent).length, socket.sent.at(-1)]).toEqual([["a"], 1, 0]);
  socket.peer = peer;
  await wait(2_000);
  expect(stored).toEqual([...expected]);
  expect(answersIn(socket.sent).map(({ records }) => `${records}`)).toEqual([...expected]);
  expect(server.gate.budget.usedBytes).toBe(0);
});

test("a close that is stuck in the client's kernel is found before anything is stored", async () => {
  const { server, socket, connection, stored, send, wait, makeRoom } = begin();
  await makeRoom();
  connection.noteStandstill(server.clock.monotonicMs() - GIVEN_UP_MS);
  send();
  expect([...socket.sent]).toEqual([0]);
  socket.peer = "closed";
  await wait(1_000);
  expect([stored, connection.isClosed]).toEqual([[], true]);
});

test("after a short wait, the queue goes on at once", async () => {
  const { socket, stored, send, wait, makeRoom } = begin();
  send();
  await wait(GIVEN_UP_MS - 1_000);
  socket.peer = "awaited";
  await makeRoom();
  expect(stored).toEqual(NAMES);
});

test("a client that has left while the process stood still has nothing stored", async () => {
  const { server, socket, connection, stored, send, makeRoom } = begin();
  await makeRoom();
  connection.noteStandstill(server.clock.monotonicMs() - GIVEN_UP_MS);
  socket.peer = "closed";
  send();
  await server.clock.settle();
  expect([stored, connection.isClosed, server.gate.budget.usedBytes]).toEqual([[], true, 0]);
});

test("an old pause does not count against a client that later closes without waiting", async () => {
  const { connection, stored, send, wait, makeRoom } = begin();
  await makeRoom();
  connection.pauseReading(1_000);
  await wait(2 * GIVEN_UP_MS);
  send();
  connection.ended();
  await wait(1_000);
  expect(stored).toEqual(NAMES);
});

test("stuck requests with acks=0 give their memory to a connected client", async () => {
  const { server, connection, send, wait } = begin({ acks: 0, memoryBytes: 1_000 });
  send();
  connection.ended();
  await wait(10_000);
  expect(connection.isClosed).toBe(false);
  const other = server.connect().connection;
  other.data(frameOf(PIPELINED_KEY, 1, 1, Buffer.alloc(950)));
  expect(server.gate.budget.waitingCount).toBe(1);
  await wait(1_000);
  await server.clock.settle();
  expect([connection.isClosed, server.gate.budget.waitingCount]).toEqual([true, 0]);
  expect(server.closes).toMatchObject([{ reason: "slow", message: expect.stringContaining("needed their room") }]);
});

test("a client whose machine is lost during a probe gives its memory to a connected client", async () => {
  const { server, socket, connection, stored, send, wait, makeRoom } = begin({ memoryBytes: 1_000 });
  await makeRoom();
  connection.noteStandstill(server.clock.monotonicMs() - GIVEN_UP_MS);
  socket.peer = "awaited";
  send();
  await wait(2 * GIVEN_UP_MS);
  expect(connection.isClosed).toBe(false);
  server.connect().connection.data(frameOf(PIPELINED_KEY, 1, 1, Buffer.alloc(950, "z")));
  expect(server.gate.budget.waitingCount).toBe(1);
  await wait(2_000);
  expect([stored, connection.isClosed]).toEqual([["z"], true]);
  expect(server.closes).toMatchObject([{ reason: "slow", message: expect.stringContaining("needed their room") }]);
});

test("a probe that is answered late costs its client nothing, although memory is short", async () => {
  const { server, socket, connection, stored, send, wait, makeRoom } = begin({ memoryBytes: 1_000 });
  await makeRoom();
  connection.noteStandstill(server.clock.monotonicMs() - GIVEN_UP_MS);
  socket.peer = "awaited";
  send();
  server.connect().connection.data(frameOf(PIPELINED_KEY, 1, 1, Buffer.alloc(950, "z")));
  await wait(GIVEN_UP_MS - 2_000);
  socket.peer = "open";
  await wait(3_000);
  expect(stored.toSorted()).toEqual([...NAMES, "z"]);
});
