import { expect, test } from "bun:test";
import { MemoryGate, watchMemoryWaits } from "../../../src/server/memory-gate.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";
import { SeededRandom } from "../support/seeded-random.ts";
import { answersIn, frameOf, makeDeferred, makeServer, PIPELINED_KEY, pipelinedHandler, SERIAL_KEY, serialHandler } from "./fakes.ts";

test("waits for request memory are reported only if they last for seconds, and short gaps do not end the report", async () => {
  const [gate, clock, logger] = [new MemoryGate(1_000), new ManualClock(), new RecordingLogger()];
  const waits = watchMemoryWaits(gate, clock, logger);
  const wait = async (forMs: number, gapMs: number) => {
    gate.budget.tryClaim(1_000);
    gate.budget.waitFor(1_000, () => gate.budget.release(1_000));
    waits.watch();
    await clock.advance(forMs);
    gate.budget.release(1_000);
    await clock.advance(gapMs);
    return { isLasting: waits.isLasting, events: logger.names() };
  };
  for (let round = 0; round < 3; round++) expect(await wait(3_500, 1_500)).toEqual({ isLasting: false, events: [] });
  expect(await wait(6_000, 2_000)).toEqual({ isLasting: true, events: ["server.memory-full"] });
  expect(await wait(2_000, 6_000)).toEqual({ isLasting: false, events: ["server.memory-full", "server.memory-sufficient"] });
});

const RESPONSE = { records: Buffer.alloc(0) };

test.each([1, 2, 3, 4, 5])("no response is lost when its request's memory lets the next request in, with the seed %d", async (seed) => {
  const random = new SeededRandom(seed);
  const running: (() => void)[] = [];
  const respond = () => new Promise<typeof RESPONSE>((resolve) => running.push(() => resolve(RESPONSE)));
  const server = makeServer([serialHandler(respond), pipelinedHandler(() => ({ admitted: undefined, answer: respond() }))], {}, 1_000);
  const clients = [server.connect(), server.connect()];
  const ids = Array.from({ length: 40 }, (_, id) => id);
  for (const id of ids) {
    for (const { connection } of clients) {
      connection.data(frameOf(random.chance(80) ? PIPELINED_KEY : SERIAL_KEY, 1, id, Buffer.alloc(random.nextInt(700))));
    }
  }
  while (running.length > 0) {
    running.splice(random.nextInt(running.length), 1)[0]!();
    await server.clock.settle();
  }
  expect(clients.map(({ socket }) => answersIn(socket.sent).map(({ correlationId }) => correlationId))).toEqual([ids, ids]);
  expect(server.gate.budget.usedBytes).toBe(0);
});

test("a connection ends after a rejected request, also if its next one waits for memory", async () => {
  const [first, others] = [makeDeferred<typeof RESPONSE>(), makeDeferred<typeof RESPONSE>()];
  const server = makeServer([serialHandler(({ payload }) => (payload.length === 1 ? first : others).promise)], {}, 1_000);
  server.connect().connection.data(frameOf(SERIAL_KEY, 1, 0, Buffer.alloc(600)));
  const { socket, connection } = server.connect();
  const UNKNOWN_KEY = 999;
  connection.data(Buffer.concat([frameOf(SERIAL_KEY, 1, 0, Buffer.alloc(1)), frameOf(UNKNOWN_KEY, 1, 1, Buffer.alloc(1))]));
  connection.data(frameOf(SERIAL_KEY, 1, 2, Buffer.alloc(600)));
  socket.room = 0;
  for (const deferred of [first, others]) {
    deferred.resolve(RESPONSE);
    await server.clock.settle();
  }
  socket.room = Number.POSITIVE_INFINITY;
  connection.drained();
  expect([answersIn(socket.sent).length, socket.state]).toEqual([1, "closed"]);
});
