/** A client at a former address is turned away. It must get a response to exactly those requests that have begun. */
import { expect, test } from "bun:test";
import { TURN_AWAY_MS } from "../../../src/zones/relayed-clients.ts";
import {
  answersIn,
  frameOf,
  makeDeferred,
  makeServer,
  PIPELINED_KEY,
  pipelinedHandler,
  serialHandler,
  type TestResponse,
} from "./fakes.ts";

const [FETCH_KEY, METADATA_KEY, LIST_OFFSETS_KEY] = [1, 3, 2];
const NO_RECORDS = { records: Buffer.alloc(0) };

const frames = (ids: readonly number[], bytes = 1) =>
  Buffer.concat(ids.map((id) => frameOf(PIPELINED_KEY, 1, id, Buffer.alloc(bytes, id))));

/** The client has been turned away, and `interrupt` ends its time to leave. Request 1 holds up the later ones until `answer`, which also sends all responses. */
async function prepare(memoryBytes?: number) {
  const [response, begun] = [makeDeferred<TestResponse>(), [] as number[]];
  const handler = pipelinedHandler(({ payload }) => {
    begun.push(payload[0]!);
    return { admitted: payload[0] === 1 ? response.promise.then(() => {}) : undefined, answer: response.promise };
  });
  const server = makeServer([handler, serialHandler(() => NO_RECORDS, FETCH_KEY)], {}, memoryBytes);
  server.shared.addresses = { isOutdated: () => true, getChangedMs: () => server.clock.monotonicMs() };
  const { socket, connection } = server.connect();
  connection.data(frameOf(FETCH_KEY, 1, 9, Buffer.alloc(0)));
  await server.clock.settle();
  socket.writes.length = 0;
  return {
    ...{ server, socket, connection, begun },
    interrupt: () => server.clock.advance(TURN_AWAY_MS.close),
    answer: async () => {
      response.resolve(NO_RECORDS);
      await server.clock.settle();
    },
    listAnswered: () => answersIn(socket.sent).map(({ correlationId }) => correlationId),
  };
}

test("a client has time to pause before its batches are rejected", async () => {
  const { server, connection } = await prepare();
  await server.clock.advance(TURN_AWAY_MS.reject - 1);
  expect(connection.turnAway).toBe("pause");
  await server.clock.advance(1);
  expect(connection.turnAway).toBe("reject");
});

test.each([
  ["before", 1, "reject"],
  ["after", -1, "pause"],
])("a connection that was opened %s the change, and is first used much later, begins with the right step", async (_, laterMs, step) => {
  const server = makeServer([serialHandler(() => NO_RECORDS, FETCH_KEY)]);
  const { connection } = server.connect();
  server.shared.addresses = { isOutdated: () => true, getChangedMs: () => connection.openedMs + laterMs };
  await server.clock.advance(1_000);
  connection.data(frameOf(FETCH_KEY, 1, 9, Buffer.alloc(0)));
  await server.clock.settle();
  expect(connection.turnAway).toBe(step as typeof connection.turnAway);
});

test("the begun requests are answered, the others are dropped, and the client's further bytes are read", async () => {
  const { server, socket, connection, begun, interrupt, answer, listAnswered } = await prepare();
  connection.data(frames([0, 1, 2, 3]));
  await interrupt();
  expect([socket.state, socket.isPaused]).toEqual(["open", true]);
  await answer();
  connection.data(frames([4]));
  await server.clock.advance(1_000);
  connection.checkDeadlines(server.clock.monotonicMs());
  expect([begun, listAnswered(), socket.state, socket.isPaused]).toEqual([[0, 1], [0, 1], "half-closed", false]);
  expect([server.gate.budget.usedBytes, server.gate.heldBytes]).toEqual([0, 0]);
  expect(server.closes).toMatchObject([{ reason: "former-address" }]);
  connection.ended();
  expect([connection.isClosed, begun]).toEqual([true, [0, 1]]);
});

test("a request that waits for memory does not begin when that memory is free", async () => {
  const { server, connection, begun, interrupt, answer, listAnswered } = await prepare(1_000);
  connection.data(frames([0], 600));
  connection.data(frames([2], 600));
  await interrupt();
  await answer();
  expect([begun, listAnswered(), server.gate.budget.usedBytes]).toEqual([[0], [0], 0]);
});

test("the dropped requests are not finished when the client leaves", async () => {
  const { server, connection, begun, interrupt, answer } = await prepare();
  connection.data(frames([1, 2, 3]));
  await interrupt();
  connection.ended();
  await answer();
  expect([begun, connection.isClosed, server.gate.budget.usedBytes]).toEqual([[1], true, 0]);
});

test("the last requests of a client that has left are not interrupted", async () => {
  const { server, connection, begun, interrupt, answer } = await prepare();
  connection.data(frames([0, 1, 2]));
  connection.ended();
  await interrupt();
  await answer();
  expect([begun, connection.isClosed, server.closes]).toEqual([[0, 1, 2], true, []]);
});

test("a drain does not cut the wait for the client's close short, which lasts at most 30 s", async () => {
  const { server, socket, connection, interrupt, answer } = await prepare();
  connection.data(frames([1]));
  await interrupt();
  connection.drain();
  await answer();
  await server.clock.advance(29_000);
  expect(socket.state).toBe("half-closed");
  await server.clock.advance(1_000);
  expect(socket.state).toBe("terminated");
});

test.each([
  [FETCH_KEY, ["bound"], "half-closed"],
  [METADATA_KEY, ["metadata"], "open"],
  [LIST_OFFSETS_KEY, [], "open"],
])("a request with the API key %d is checked as %j, and leaves the connection %s", async (key, checks, state) => {
  const server = makeServer([serialHandler(() => NO_RECORDS, key)]);
  const asked: string[] = [];
  server.shared.addresses = { isOutdated: (_, request) => asked.push(request) > 0 && request === "bound", getChangedMs: () => 0 };
  const { socket, connection } = server.connect();
  connection.data(frameOf(key, 1, 9, Buffer.alloc(0)));
  await server.clock.advance(TURN_AWAY_MS.close);
  expect<unknown>([asked, connection.turnAway !== undefined, socket.state]).toEqual([checks, state !== "open", state]);
});

test("a Fetch that waits for records gets its response when the connection is interrupted", async () => {
  const handler = serialHandler(
    (_, { stopWaiting }) => new Promise((resolve) => stopWaiting!.addEventListener("abort", () => resolve(NO_RECORDS))),
    FETCH_KEY,
  );
  const server = makeServer([handler]);
  server.shared.addresses = { isOutdated: () => true, getChangedMs: () => server.clock.monotonicMs() };
  const { socket, connection } = server.connect();
  connection.data(frameOf(FETCH_KEY, 1, 9, Buffer.alloc(0)));
  await server.clock.advance(TURN_AWAY_MS.close);
  await server.clock.settle();
  expect([answersIn(socket.sent).length, socket.state]).toEqual([1, "half-closed"]);
});
