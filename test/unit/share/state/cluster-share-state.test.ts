import { expect, test } from "bun:test";
import { MESSAGE_BYTES_MAX } from "../../../../src/peer/messages.ts";
import { ClusterShareState } from "../../../../src/share/state/cluster-share-state.ts";
import { ApiHarness } from "../../support/api-harness.ts";
import { FakeStorage } from "../../support/fake-storage.ts";
import { onBug } from "../../support/on-bug.ts";
import { FakePeers } from "../fake-peers.ts";
import { HOLDER, range, StateWorld } from "./state-world.ts";

/** Broker 2 asks for the state, and broker 1 has it. */
async function start() {
  const world = new StateWorld();
  const version = await world.begin();
  const peers = new FakePeers();
  new ClusterShareState({ ...world.api.services, local: world.local, peers: peers.of(1), nodeId: 1, onBug });
  const { services, clock } = new ApiHarness({ "node.id": "2" }, new FakeStorage(), world.metadata);
  const port = new ClusterShareState({ ...services, local: services.shareCoordinator, peers: peers.of(2), nodeId: 2, onBug });
  const inTurn = async <Value>(answer: Promise<Value>): Promise<Value> => {
    await clock.endTurn();
    return answer;
  };
  return { world, version, peers, port, key: world.key, inTurn };
}

test("the calls of one turn share a request and a batch, and each gets its own answer", async () => {
  const { world, version, peers, port, key, inTurn } = await start();
  const before = world.stream.batches.length;
  const answers = Promise.all([
    port.write(key, HOLDER, version, { startOffset: 2, ranges: [range(3, 4, 2, 1), range(2 ** 40, 2 ** 41, 4, 0)] }),
    port.write(key, { leaderEpoch: 2, brokerEpoch: 1 }, version, { startOffset: 9, ranges: [] }),
    port.write(key, HOLDER, version, { startOffset: 2, ranges: [range(5, 5, 0, 2)] }),
    port.summarize({ ...key, partition: 1 }),
    port.read(key, HOLDER),
  ]);
  const ranges = [range(3, 4, 2, 1), range(5, 5, 0, 2), range(2 ** 40, 2 ** 41, 4, 0)];
  expect(await inTurn(answers)).toEqual(["done", "holder-fenced", "done", "not-initialized", { ...version, startOffset: 2, ranges }]);
  expect([peers.requestCount, world.stream.batches.length - before]).toEqual([1, 1]);
});

test.each(["request", "reply"] as const)(
  "after a lost %s a write of share state gets a retryable answer, and can be repeated",
  async (loses) => {
    const { world, version, peers, port, key, inTurn } = await start();
    const change = { startOffset: 0, ranges: [range(1, 1, 2, 1)] };
    peers.loses = loses;
    expect(await inTurn(port.write(key, HOLDER, version, change))).toBe("not-now");
    peers.loses = "nothing";
    expect(await inTurn(port.write(key, HOLDER, version, change))).toBe("done");
    expect(await world.read()).toMatchObject(change);
  },
);

test("the largest state of delayed delivery fits a frame three times, and needs no large batch", async () => {
  const { world, version, peers, port, key, inTurn } = await start();
  const ranges = Array.from({ length: 110_000 }, (_, index) => range(2 ** 40 + 100 * index, 2 ** 40 + 100 * index + 98, 2, 1));
  expect(await inTurn(port.write(key, HOLDER, version, { startOffset: 0, ranges }))).toBe("done");
  const state = await inTurn(port.read(key, HOLDER));
  expect(Bun.deepEquals(state, { ...version, startOffset: 0, ranges })).toBe(true);
  expect(3 * peers.largestBytes).toBeLessThan(MESSAGE_BYTES_MAX);
  expect(Math.max(...world.stream.batches.map(({ bytes }) => bytes.length))).toBeLessThanOrEqual(1_048_588);
});
