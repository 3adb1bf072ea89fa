/** A connection is interrupted. The client must get a response to exactly those requests that have begun. */
import { expect, test } from "bun:test";
import { answersIn, frameOf, makeDeferred, makeServer, PIPELINED_KEY, pipelinedHandler, type TestResponse } from "./fakes.ts";

const frames = (ids: readonly number[], bytes = 1) =>
  Buffer.concat(ids.map((id) => frameOf(PIPELINED_KEY, 1, id, Buffer.alloc(bytes, id))));

/** Request 1 holds up the later ones until `answer`, which also sends all responses. */
function prepare(memoryBytes?: number) {
  const [response, begun] = [makeDeferred<TestResponse>(), [] as number[]];
  const handler = pipelinedHandler(({ payload }) => {
    begun.push(payload[0]!);
    return { admitted: payload[0] === 1 ? response.promise.then(() => {}) : undefined, answer: response.promise };
  });
  const server = makeServer([handler], {}, memoryBytes);
  const { socket, connection } = server.connect();
  return {
    ...{ server, socket, connection, begun },
    interrupt: () => connection.interrupt("retry-order", "why"),
    answer: async () => {
      response.resolve({ records: Buffer.alloc(0) });
      await server.clock.settle();
    },
    listAnswered: () => answersIn(socket.sent).map(({ correlationId }) => correlationId),
  };
}

test("the begun requests are answered, the others are dropped, and the client's further bytes are read", async () => {
  const { server, socket, connection, begun, interrupt, answer, listAnswered } = prepare();
  connection.data(frames([0, 1, 2, 3]));
  interrupt();
  expect([socket.state, socket.isPaused]).toEqual(["open", true]);
  await answer();
  connection.data(frames([4]));
  await server.clock.advance(1_000);
  connection.checkDeadlines(server.clock.monotonicMs());
  expect([begun, listAnswered(), socket.state, socket.isPaused]).toEqual([[0, 1], [0, 1], "half-closed", false]);
  expect([server.gate.budget.usedBytes, server.gate.heldBytes]).toEqual([0, 0]);
  expect(server.closes).toEqual([{ reason: "retry-order", message: "why", clientId: "test" }]);
  connection.ended();
  expect([connection.isClosed, begun]).toEqual([true, [0, 1]]);
});

test("a request that waits for memory does not begin when that memory is free", async () => {
  const { server, connection, begun, interrupt, answer, listAnswered } = prepare(1_000);
  connection.data(frames([0], 600));
  connection.data(frames([2], 600));
  interrupt();
  await answer();
  expect([begun, listAnswered(), server.gate.budget.usedBytes]).toEqual([[0], [0], 0]);
});

test("the dropped requests are not finished when the client leaves", async () => {
  const { server, connection, begun, interrupt, answer } = prepare();
  connection.data(frames([1, 2, 3]));
  interrupt();
  connection.ended();
  await answer();
  expect([begun, connection.isClosed, server.gate.budget.usedBytes]).toEqual([[1], true, 0]);
});

test("the last requests of a client that has left are not interrupted", async () => {
  const { server, connection, begun, interrupt, answer } = prepare();
  connection.data(frames([0, 1, 2]));
  connection.ended();
  interrupt();
  await answer();
  expect([begun, connection.isClosed, server.closes]).toEqual([[0, 1, 2], true, []]);
});

test("a drain does not cut the wait for the client's close short, which lasts at most 30 s", async () => {
  const { server, socket, connection, interrupt, answer } = prepare();
  connection.data(frames([1]));
  interrupt();
  connection.drain();
  await answer();
  await server.clock.advance(29_000);
  expect(socket.state).toBe("half-closed");
  await server.clock.advance(1_000);
  expect(socket.state).toBe("terminated");
});
