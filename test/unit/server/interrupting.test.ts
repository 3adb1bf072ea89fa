/** A handler interrupts its connection. The client must get a response to exactly those requests that have begun. */
import { expect, test } from "bun:test";
import { answersIn, frameOf, makeDeferred, makeServer, PIPELINED_KEY, pipelinedHandler, type TestResponse } from "./fakes.ts";

const frames = (ids: readonly number[], bytes = 1) =>
  Buffer.concat(ids.map((id) => frameOf(PIPELINED_KEY, 1, id, Buffer.alloc(bytes, id))));

/** Request 0 waits for `admitted`, and request 1 interrupts. All responses wait for `answer`. */
function prepare(memoryBytes?: number) {
  const [admitted, answer, begun] = [makeDeferred<void>(), makeDeferred<TestResponse>(), [] as number[]];
  const handler = pipelinedHandler(({ payload }, { connection }) => {
    begun.push(payload[0]!);
    if (payload[0] === 1) connection.interrupt?.("retry-order", "why");
    return { admitted: payload[0] === 0 ? admitted.promise : undefined, answer: answer.promise };
  });
  const server = makeServer([handler], {}, memoryBytes);
  const { socket, connection } = server.connect();
  const step = async (action: () => void): Promise<void> => {
    action();
    await server.clock.settle();
  };
  return {
    ...{ server, socket, connection, begun },
    admit: () => step(() => admitted.resolve()),
    answer: () => step(() => answer.resolve({ records: Buffer.alloc(0) })),
    listAnswered: () => answersIn(socket.sent).map(({ correlationId }) => correlationId),
  };
}

test("the begun requests are answered, the others are dropped, and the client's further bytes are read", async () => {
  const { server, socket, connection, begun, admit, answer, listAnswered } = prepare();
  connection.data(frames([0, 1, 2, 3]));
  await admit();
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

test("a request that waits for memory does not begin when it gets that memory", async () => {
  const { server, connection, begun, admit, answer, listAnswered } = prepare(1_000);
  connection.data(frames([0]));
  connection.data(frames([1]));
  connection.data(frames([2], 990));
  await admit();
  await answer();
  expect([begun, listAnswered(), server.gate.budget.usedBytes]).toEqual([[0, 1], [0, 1], 0]);
});

test("the dropped requests are not finished when the client leaves", async () => {
  const { server, connection, begun, answer } = prepare();
  connection.data(frames([1, 2, 3]));
  connection.ended();
  await answer();
  expect([begun, connection.isClosed, server.gate.budget.usedBytes]).toEqual([[1], true, 0]);
});

test("the last requests of a client that has left are not interrupted", async () => {
  const { server, connection, begun, admit, answer } = prepare();
  connection.data(frames([0, 1, 2]));
  connection.ended();
  await admit();
  await answer();
  expect([begun, connection.isClosed, server.closes]).toEqual([[0, 1, 2], true, []]);
});

test("a client that never closes is cut off after 30 s", async () => {
  const { server, socket, connection, answer } = prepare();
  connection.data(frames([1]));
  await answer();
  await server.clock.advance(29_000);
  expect(socket.state).toBe("half-closed");
  await server.clock.advance(1_000);
  expect(socket.state).toBe("terminated");
});
