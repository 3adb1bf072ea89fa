/** What becomes of the requests of a connection that its client has closed. */
import { expect, test } from "bun:test";
import { REQUEST_EFFECTS } from "../../../src/api/request-effects.ts";
import { GIVEN_UP_MS, hasLastingEffect } from "../../../src/server/lasting-effects.ts";
import { ApiHarness } from "../support/api-harness.ts";
import { frameOf, makeServer, PIPELINED_KEY, pipelinedHandler, SERIAL_KEY, serialHandler, testApi } from "./fakes.ts";

const READ_KEY = 102;

/** The first Produce waits until `admit` is called. Behind it come another one, a read, a commit, and half of a request. */
async function sendAndWait({ acks = 0, failing = "" } = {}) {
  const done: string[] = [];
  const room = Promise.withResolvers<void>();
  const produce = pipelinedHandler((request, { connection }) => {
    const { payload } = Object.assign(request, { acks });
    const admitted = room.promise.then(() => void (connection.closed.aborted || done.push(`${Buffer.from(payload)}`)));
    return {
      admitted,
      answer: admitted.then(() => (`${Buffer.from(payload)}` === failing ? Promise.reject(new Error("moved")) : { records: payload })),
    };
  });
  const serial = serialHandler(({ payload }) => {
    done.push(`${Buffer.from(payload)}`);
    return { records: payload };
  });
  const server = makeServer([produce, serial, { ...serial, api: testApi(READ_KEY, "DescribeGroups") } as never]);
  const { socket, connection } = server.connect();
  const requests = [
    [PIPELINED_KEY, "first"],
    [PIPELINED_KEY, "second"],
    [READ_KEY, "read"],
    [SERIAL_KEY, "commit"],
    [SERIAL_KEY, "half"],
  ] as const;
  connection.data(Buffer.concat(requests.map(([key, text], id) => frameOf(key, 1, id, Buffer.from(text)))).subarray(0, -2));
  await server.clock.settle();
  const admit = async () => {
    room.resolve();
    await server.clock.settle();
    return {
      done,
      isClosed: connection.isClosed,
      usedBytes: server.gate.budget.usedBytes + server.gate.heldBytes,
      sent: socket.sent.length,
    };
  };
  return { server, socket, connection, admit };
}

const RELEASED = { isClosed: true, usedBytes: 0, sent: 0 };

test("whole requests with an effect are finished in order, and then everything is released", async () => {
  const { server, connection, admit } = await sendAndWait();
  connection.ended();
  for (let hour = 0; hour < 3; hour++) connection.checkDeadlines(server.clock.monotonicMs() + hour * 3_600_000);
  expect([connection.isClosed, server.gate.budget.usedBytes > 0]).toEqual([false, true]);
  expect(await admit()).toEqual({ done: ["first", "second", "commit"], ...RELEASED });
  expect(server.closes).toEqual([]);
});

test("the same requests are finished if the close is found while the socket is paused", async () => {
  const { server, socket, connection, admit } = await sendAndWait();
  socket.peer = "closed";
  connection.checkDeadlines(server.clock.monotonicMs());
  expect((await admit()).done).toEqual(["first", "second", "commit"]);
  expect(socket.isPaused).toBe(false);
  connection.ended();
  expect(await admit()).toMatchObject(RELEASED);
});

test("neither a drain nor the failure of one of them drops the others", async () => {
  const { server, connection, admit } = await sendAndWait({ failing: "first" });
  connection.ended();
  connection.drain();
  expect(await admit()).toEqual({ done: ["first", "second", "commit"], ...RELEASED });
  expect(server.failures).toHaveLength(1);
});

test.each([
  [0, GIVEN_UP_MS, 3],
  [-1, GIVEN_UP_MS - 1, 3],
  [-1, GIVEN_UP_MS, 0],
])("a producer with acks=%d that closes after %d ms has %d of them finished", async (acks, waitMs, count) => {
  const { server, connection, admit } = await sendAndWait({ acks });
  await server.clock.advance(waitMs);
  connection.ended();
  expect((await admit()).done).toHaveLength(count);
});

test("they are dropped if they are stuck while the broker is short of connections, with a log line", async () => {
  const { server, connection, admit } = await sendAndWait();
  connection.ended();
  connection.checkDeadlines(server.clock.monotonicMs(), true);
  expect(connection.isClosed).toBe(false);
  connection.checkDeadlines(server.clock.monotonicMs(), true);
  expect(await admit()).toEqual({ done: [], ...RELEASED });
  expect(server.closes).toMatchObject([{ reason: "slow", message: expect.stringContaining("dropped") }]);
});

test.each([
  ["terminate", "ended"],
  ["ended", "terminate"],
] as const)("they are dropped if the broker ends the connection: %s, %s", async (first, second) => {
  const { connection, admit } = await sendAndWait();
  for (const step of [first, second]) connection[step]();
  expect(await admit()).toEqual({ done: [], ...RELEASED });
});

test("the table of effects has a decision for each served API, and for no other", () => {
  expect(Object.keys(REQUEST_EFFECTS).sort()).toEqual([...new ApiHarness().handlers.values()].map(({ api }) => api.name).sort());
});

test("the APIs that change something are finished, but no step of a transaction", () => {
  const handlers = [...new ApiHarness().handlers.values()];
  const isFinished = (name: string, message?: object) =>
    hasLastingEffect({ handler: handlers.find(({ api }) => api.name === name), message } as never);
  const changes = ["Produce", "OffsetCommit", "LeaveGroup", "ConsumerGroupHeartbeat", "ShareAcknowledge", "CreateTopics", "DeleteGroups"];
  const others = [
    "Fetch",
    "ShareFetch",
    "OffsetFetch",
    "Metadata",
    "ListOffsets",
    "ConsumerGroupDescribe",
    "JoinGroup",
    "SaslAuthenticate",
  ];
  expect([...changes, ...others].filter((name) => isFinished(name))).toEqual(changes);
  expect([null, "id"].map((transactionalId) => isFinished("Produce", { transactionalId }))).toEqual([true, false]);
  expect(["AddPartitionsToTxn", "AddOffsetsToTxn", "TxnOffsetCommit", "EndTxn"].filter((name) => isFinished(name))).toEqual([]);
  expect([-1, 0].map((memberEpoch) => isFinished("ConsumerGroupHeartbeat", { memberEpoch }))).toEqual([true, false]);
});
