import { expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import { MoveQueue } from "../../../../src/cluster/moves/move-queue.ts";
import type { BrokerState } from "../../../../src/metadata/entities.ts";
import type { HandOverResult } from "../../../../src/partition/hand-over.ts";
import type { StreamId } from "../../../../src/storage/types.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { RecordingLogger } from "../../support/recording-telemetry.ts";

const id = (partition: number): StreamId => ({ topicId: "t", partition });

/** Broker 1 with partitions 0 to 9 of one topic; each hand-over waits until the test ends it. */
class Stage {
  readonly clock = new ManualClock();
  readonly logger = new RecordingLogger();
  readonly owned = new Set([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
  readonly living = new Set([1, 2, 3]);
  readonly asked: { readonly partitions: readonly number[]; readonly to: number | undefined }[] = [];
  readonly causes: unknown[] = [];
  readonly pinned: StreamId[] = [];
  #pending: PromiseWithResolvers<HandOverResult> | undefined;
  readonly queue = new MoveQueue({
    ownership: { leaderEpochOf: (_topicId, partition) => (this.owned.has(partition) ? 1 : undefined) },
    handOver: {
      handOver: (ids, { toNodeId: to, cause } = {}) => {
        this.causes.push(cause?.kind);
        this.asked.push({ partitions: ids.map(({ partition }) => partition), to });
        this.#pending = Promise.withResolvers();
        return this.#pending.promise;
      },
    },
    pinMs: 1_000,
    metadata: {
      pin: async (ids) => void this.pinned.push(...ids),
      image: {
        getConfigs: () => new Map(),
        getBroker: (nodeId: number) =>
          ({ nodeId, brokerEpoch: 1, isFenced: !this.living.has(nodeId), listeners: [{}], lastSequence: 1 }) as unknown as BrokerState,
      },
    },
    nodeId: 1,
    clock: this.clock,
    logger: this.logger,
    onBug: (error) => {
      throw error;
    },
  });

  async start(toNodeId: number, ...partitions: number[]): Promise<readonly boolean[]> {
    const started = await Promise.all(partitions.map((partition) => this.queue.start({ ...id(partition), toNodeId })));
    await this.clock.endTurn();
    return started;
  }

  async end(moved: readonly number[], kept: readonly number[] = []): Promise<void> {
    for (const partition of moved) this.owned.delete(partition);
    this.#pending?.resolve({ moved: moved.map(id), kept: kept.map(id), pauseMs: 1 });
    await this.clock.endTurn();
  }

  async fail(): Promise<void> {
    this.#pending?.reject(new Trouble({ code: "store-unavailable", message: "the store is away", retryable: true }));
    await this.clock.endTurn();
  }

  get waiting(): readonly number[] {
    return this.queue.list().map(({ partition }) => partition);
  }
}

test("moves to one broker are handed over together, and those to another one after them", async () => {
  const stage = new Stage();
  await Promise.all([stage.start(2, 0, 1), stage.start(3, 5)]);
  expect(stage.waiting).toEqual([0, 1, 5]);
  await stage.end([0, 1]);
  expect(stage.asked).toEqual([
    { partitions: [0, 1], to: 2 },
    { partitions: [5], to: 3 },
  ]);
  await stage.end([5]);
  expect(stage.waiting).toEqual([]);
});

test("a partition of another broker is not taken, and one that stays here ends its move", async () => {
  const stage = new Stage();
  stage.owned.delete(4);
  expect(await stage.start(2, 4)).toEqual([false]);
  await stage.start(2, 0);
  await stage.fail();
  expect(await stage.start(1, 0)).toEqual([true]);
  expect(stage.waiting).toEqual([]);
});

test("a move that fails is tried again until it is cancelled", async () => {
  const stage = new Stage();
  await stage.start(2, 0, 1);
  await stage.fail();
  expect(stage.waiting).toEqual([0, 1]);
  expect(await stage.queue.cancel(id(0))).toBe(true);
  expect(await stage.queue.cancel(id(0))).toBe(false);
  await stage.clock.advance(500);
  expect(stage.asked.at(-1)).toEqual({ partitions: [1], to: 2 });
  await stage.end([], [1]);
  expect(stage.waiting).toEqual([1]);
});

test("a broker that takes nothing holds up no move to another one", async () => {
  const stage = new Stage();
  await Promise.all([stage.start(2, 0), stage.start(3, 1)]);
  await stage.end([], [0]);
  await stage.clock.advance(500);
  expect(stage.asked.at(-1)).toEqual({ partitions: [1], to: 3 });
});

test("a cancellation waits for the hand-over that is under way, and says when it came too late", async () => {
  const stage = new Stage();
  await stage.start(2, 0);
  const cancelled = stage.queue.cancel(id(0));
  await stage.end([0]);
  expect(await cancelled).toBe(false);
});

test("a partition stays when its target has left the cluster", async () => {
  const stage = new Stage();
  stage.living.delete(2);
  await stage.start(2, 0);
  expect(stage.asked).toEqual([]);
  expect(stage.waiting).toEqual([]);
  expect(stage.logger.names()).toEqual(["partition.move-dropped"]);
});

const planned = (...partitions: number[]) => partitions.map((partition) => ({ ...id(partition), leaderEpoch: 1 }));

test("the balancer's moves are not listed, cannot be cancelled, and are tried once", async () => {
  const stage = new Stage();
  const giving = stage.queue.give(planned(0, 1), 2);
  const cancelled = stage.queue.cancel(id(0));
  await stage.clock.endTurn();
  expect([stage.waiting, stage.queue.isBusy]).toEqual([[], true]);
  await stage.end([0], [1]);
  expect([await giving, await cancelled, stage.queue.isBusy]).toEqual([[id(0)], false, false]);
  await stage.clock.advance(60_000);
  expect(stage.causes).toEqual(["balancer"]);
});

test("a requested move replaces the balancer's, and never shares its batch", async () => {
  const stage = new Stage();
  await stage.start(2, 0);
  const giving = stage.queue.give(planned(0, 1, 2), 3);
  await stage.start(3, 1);
  await stage.end([0]);
  await stage.end([1]);
  await stage.end([2]);
  expect(stage.asked.map(({ partitions }) => partitions)).toEqual([[0], [1], [2]]);
  expect([stage.causes, await giving]).toEqual([["operator", "operator", "balancer"], [id(2)]]);
});

test("a planned move is dropped after 10 s, under another leader epoch, and when the broker drains", async () => {
  const stage = new Stage();
  expect(await stage.queue.give([{ ...id(5), leaderEpoch: 0 }], 2)).toEqual([]);
  await stage.start(2, 0);
  const late = stage.queue.give(planned(2), 3);
  await stage.clock.advance(10_001);
  await stage.end([0]);
  expect(await late).toEqual([]);
  await stage.start(2, 1);
  const closed = stage.queue.give(planned(3), 3);
  stage.queue.close();
  await stage.end([1]);
  expect([await closed, stage.asked.length]).toEqual([[], 2]);
});

test("a drain's moves pin nothing, and a move to the present owner pins at once", async () => {
  const stage = new Stage();
  await stage.queue.start({ ...id(0), toNodeId: 2 }, true);
  await stage.clock.endTurn();
  await stage.end([0]);
  await stage.queue.pinStaying([id(0), id(1)]);
  expect([stage.causes, stage.pinned]).toEqual([[undefined], [id(1)]]);
});

test("the balancer's batch of coordinators waits until the clients of the batch before it have followed", async () => {
  const stage = new Stage();
  void stage.queue.give(planned(0), 2);
  void stage.queue.give(planned(1), 2, "", true);
  void stage.queue.give(planned(2), 3, "", true);
  await stage.clock.endTurn();
  await stage.end([0]);
  await stage.clock.advance(749);
  expect(stage.asked).toHaveLength(1);
  await stage.clock.advance(1);
  await stage.end([1]);
  expect(stage.asked.map(({ partitions }) => partitions)).toEqual([[0], [1], [2]]);
});
