import { expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import { MoveTurns } from "../../../../src/cluster/moves/move-turns.ts";
import type { PeerHandler } from "../../../../src/peer/peer-call.ts";
import { makeImage } from "../../support/make-image.ts";
import { ManualClock } from "../../support/manual-clock.ts";

/** Brokers 1 to 3. Their work ends when the test says so. */
function makeStage(machines = ["a", "a", "a"]) {
  const clock = new ManualClock();
  const nodeIds = [1, 2, 3];
  const image = makeImage({ brokers: machines.map((machineId, index) => ({ nodeId: index + 1, member: { machineId } })) });
  const handlers = new Map<number, PeerHandler>();
  const request = (to: number, _kind: string, _body: unknown, deadlineMs: number) =>
    Promise.race([
      handlers.get(to)!(0, null) as Promise<never>,
      clock.sleep(deadlineMs).then(() => Promise.reject(new Trouble({ code: "peer-timeout", message: "no answer", retryable: true }))),
    ]);
  const turns = nodeIds.map(
    (nodeId) =>
      new MoveTurns({
        ...{ nodeId, clock, metadata: { image } },
        peers: { handle: (_kind, handler) => handlers.set(nodeId, handler as PeerHandler), request },
        neighbours: { isNear: ({ machineId }) => machineId === machines[nodeId - 1] },
      }),
  );
  const working = new Map<number, PromiseWithResolvers<void>>();
  const start = async (...ids: number[]) => {
    for (const nodeId of ids) {
      const work = () => working.set(nodeId, Promise.withResolvers()).get(nodeId)!.promise;
      turns[nodeId - 1]!.take(work).catch(() => {});
    }
    await clock.endTurn();
  };
  const end = async (nodeId: number, failure?: Error) => {
    if (failure === undefined) working.get(nodeId)!.resolve();
    else working.get(nodeId)!.reject(failure);
    working.delete(nodeId);
    await clock.endTurn();
  };
  return { clock, turns, start, end, working: () => [...working.keys()].sort() };
}

test("brokers of one machine move one after the other, with time for producers to catch up", async () => {
  const { clock, start, end, working } = makeStage();
  await start(1, 2, 3);
  expect(working()).toEqual([1]);
  await end(1);
  await clock.advance(299);
  expect(working()).toEqual([]);
  await clock.advance(1);
  expect(working()).toEqual([2]);
  await end(2);
  await clock.advance(300);
  expect(working()).toEqual([3]);
});

test("a drain that begins right after a move belongs to the same turn", async () => {
  const { clock, turns, start, end, working } = makeStage();
  await start(1, 2);
  await end(1);
  const drain = Promise.withResolvers<void>();
  void turns[0]!.takeNow(drain.promise);
  await clock.advance(1_000);
  expect(working()).toEqual([]);
  drain.resolve();
  await clock.endTurn();
  await clock.advance(300);
  expect(working()).toEqual([2]);
});

test("nobody waits for a broker that moves nothing, has a higher id, or runs on another machine", async () => {
  const { start, working } = makeStage(["a", "b", "a"]);
  await start(3);
  await start(1, 2);
  expect(working()).toEqual([1, 2, 3]);
});

test("a move that hangs holds up the others for four seconds, and one that fails not at all", async () => {
  const { clock, start, end, working } = makeStage();
  await start(1, 2);
  await clock.advance(3_999);
  expect(working()).toEqual([1]);
  await clock.advance(1);
  expect(working()).toEqual([1, 2]);
  await start(3);
  await end(1, new Error("failed"));
  await end(2, new Error("failed"));
  expect(working()).toEqual([3]);
});
