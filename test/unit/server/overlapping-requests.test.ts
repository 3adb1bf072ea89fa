/** The order of a connection's requests whose handlers have `mayOverlap`. */
import { expect, test } from "bun:test";
import type { ApiHandler, RequestContext } from "../../../src/api/handler.ts";
import { answersIn, frameOf, makeServer, PIPELINED_KEY, pipelinedHandler, SERIAL_KEY, serialHandler, type TestResponse } from "./fakes.ts";

const OVERLAPPING_KEY = 102;
const EMPTY = { records: new Uint8Array(0) };

function setUp(maxPendingRequests = 100) {
  /** By correlation id, in the order in which they have begun. */
  const running = new Map<number, { readonly apply: () => void } & PromiseWithResolvers<TestResponse>>();
  const handle = (_: unknown, { correlationId, onApplied }: RequestContext) => {
    running.set(correlationId, { ...Promise.withResolvers<TestResponse>(), apply: () => onApplied?.() });
    return running.get(correlationId)!.promise;
  };
  const pipelined = pipelinedHandler((request, context) => {
    const answer = handle(request, context);
    const { promise, resolve } = Promise.withResolvers<void>();
    running.set(context.correlationId, { ...running.get(context.correlationId)!, apply: resolve });
    return { admitted: promise, answer };
  });
  const overlapping = { ...serialHandler(handle, OVERLAPPING_KEY), mayOverlap: true } as ApiHandler;
  const server = makeServer([serialHandler(handle), pipelined, overlapping], { maxPendingRequests });
  const { connection, socket } = server.connect();
  const each = async (ids: number[], act: (id: number) => void) => {
    for (const id of ids) {
      act(id);
      await server.clock.settle();
    }
    return { begun: [...running.keys()], sent: answersIn(socket.sent).map(({ correlationId }) => correlationId) };
  };
  return {
    server,
    connection,
    socket,
    running,
    /** The requests get the correlation ids 1, 2 and so on. */
    send: (...keys: number[]) => connection.data(Buffer.concat(keys.map((key, at) => frameOf(key, 0, at + 1, new Uint8Array(8))))),
    apply: (...ids: number[]) => each(ids, (id) => running.get(id)!.apply()),
    answer: (...ids: number[]) => each(ids, (id) => running.get(id)!.resolve(EMPTY)),
  };
}

test("a request begins when the one before it is applied, and responses keep their order", async () => {
  const { send, apply, answer } = setUp();
  send(OVERLAPPING_KEY, OVERLAPPING_KEY, OVERLAPPING_KEY);
  expect(await apply(1)).toEqual({ begun: [1, 2], sent: [] });
  expect(await apply(2)).toEqual({ begun: [1, 2, 3], sent: [] });
  expect(await answer(3, 2)).toEqual({ begun: [1, 2, 3], sent: [] });
  expect(await answer(1)).toEqual({ begun: [1, 2, 3], sent: [1, 2, 3] });
});

test("the next request does not begin in the middle of a handler's step", async () => {
  const { send, running, apply } = setUp();
  send(OVERLAPPING_KEY, OVERLAPPING_KEY);
  running.get(1)!.apply();
  expect([...running.keys()]).toEqual([1]);
  expect((await apply(1)).begun).toEqual([1, 2]);
});

test("the answer of a request, or a late call of its onApplied, does not release the request behind a later one", async () => {
  const { send, apply, answer } = setUp();
  send(OVERLAPPING_KEY, OVERLAPPING_KEY, OVERLAPPING_KEY, OVERLAPPING_KEY);
  await answer(1);
  expect(await apply(1)).toEqual({ begun: [1, 2], sent: [1] });
  await apply(2);
  expect(await answer(2)).toEqual({ begun: [1, 2, 3], sent: [1, 2] });
});

test("a serial request waits for all earlier responses, and later requests wait for it", async () => {
  const { send, apply, answer } = setUp();
  send(OVERLAPPING_KEY, OVERLAPPING_KEY, SERIAL_KEY, OVERLAPPING_KEY);
  await apply(1, 2);
  expect(await answer(2)).toEqual({ begun: [1, 2], sent: [] });
  await answer(1);
  expect(await apply(3)).toEqual({ begun: [1, 2, 3], sent: [1, 2] });
  expect(await answer(3)).toEqual({ begun: [1, 2, 3, 4], sent: [1, 2, 3] });
});

test("it overlaps with pipelined requests on both sides, and passes none that waits for its admission", async () => {
  const { send, apply } = setUp();
  send(PIPELINED_KEY, OVERLAPPING_KEY, PIPELINED_KEY);
  expect((await apply()).begun).toEqual([1]);
  expect((await apply(1)).begun).toEqual([1, 2]);
  expect(await apply(2)).toEqual({ begun: [1, 2, 3], sent: [] });
});

test("max.pending.requests.per.connection limits the requests that overlap", async () => {
  const { send, apply, answer, socket } = setUp(2);
  send(OVERLAPPING_KEY, OVERLAPPING_KEY, OVERLAPPING_KEY);
  expect({ ...(await apply(1, 2)), isPaused: socket.isPaused }).toEqual({ begun: [1, 2], sent: [], isPaused: true });
  expect(await answer(1)).toEqual({ begun: [1, 2, 3], sent: [1] });
});

test("a request that fails ends the connection, nothing begins behind it, and all memory is returned", async () => {
  const { send, apply, answer, running, server, socket, connection } = setUp();
  send(OVERLAPPING_KEY, OVERLAPPING_KEY, OVERLAPPING_KEY);
  await apply(1);
  running.get(2)!.reject(new Error("broken"));
  await server.clock.settle();
  expect({ begun: (await answer(1)).begun, state: socket.state }).toEqual({ begun: [1, 2], state: "terminated" });
  connection.ended();
  expect(server.gate.budget.usedBytes).toBe(0);
});

test("after the broker has ended its connection, a request that is applied begins no other", async () => {
  const { send, apply, answer, server, connection } = setUp();
  send(OVERLAPPING_KEY, OVERLAPPING_KEY);
  connection.terminate();
  connection.ended();
  await apply(1);
  expect({ ...(await answer(1)), usedBytes: server.gate.budget.usedBytes }).toEqual({ begun: [1], sent: [], usedBytes: 0 });
});
