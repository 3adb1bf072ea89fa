// Slow: `npm test` leaves this file to CI.
/**
 * Two and three brokers on one bucket: producers write while partitions are handed over to and fro, brokers are killed and started again, and the bucket is away at
 * times. The checker knows every acknowledged batch: in the end each is there once, at the offset that was acknowledged, and each producer's batches are in order.
 */
import { expect, test } from "bun:test";
import { Trouble } from "../../../src/base/trouble.ts";
import { createTopic } from "../controller/cluster-harness.ts";
import { SeededRandom } from "../support/seeded-random.ts";
import { checkedBatch, type FoundBatch, type MovingBroker, MovingCluster, readAll, tryAppend } from "./moving-harness.ts";

const PARTITIONS = 5;

/** One idempotent producer for one partition, which sends the next batch when the last one is acknowledged. */
class Writer {
  readonly producerId: number;
  readonly partition: number;
  readonly acknowledged = new Map<number, number>();
  sequence = 0;
  /** The broker that has the batch and has not answered. */
  waitsFor: MovingBroker | undefined;

  constructor(producerId: number, partition: number) {
    this.producerId = producerId;
    this.partition = partition;
  }
}

class Model {
  readonly cluster: MovingCluster;
  readonly random: SeededRandom;
  readonly writers: Writer[];
  topicId = "";
  readonly seen = { acknowledged: 0, moved: 0, failedMoves: 0, kills: 0, refused: 0 };
  readonly handOvers = new Map<MovingBroker, Promise<void>>();

  constructor(seed: number) {
    this.cluster = new MovingCluster(seed);
    this.random = new SeededRandom(seed + 1_000);
    this.writers = Array.from({ length: 2 * PARTITIONS }, (_, index) => new Writer(100 + index, index % PARTITIONS));
  }

  async begin(nodeIds: readonly number[]): Promise<void> {
    for (const nodeId of nodeIds) await this.cluster.start(nodeId);
    const [first] = this.cluster.brokers.values();
    this.topicId = await this.cluster.drive(createTopic(first!.metadata, "t", PARTITIONS));
    this.cluster.maxDelayMs = 4;
  }

  /** As a client: whoever a broker names as the leader, if it says so itself. */
  findOwner(partition: number): MovingBroker | undefined {
    const owners = [...this.cluster.brokers.values()].filter(
      (broker) => broker.ownership.leaderEpochOf(this.topicId, partition) !== undefined,
    );
    return owners[0];
  }

  async send(writer: Writer): Promise<void> {
    const broker = this.findOwner(writer.partition);
    if (writer.waitsFor !== undefined || broker === undefined) return;
    writer.waitsFor = broker;
    const { sequence } = writer;
    const offset = await this.append(broker, writer).catch((error: unknown) => {
      if (!(error instanceof Trouble)) throw error;
      return undefined;
    });
    // The client has given up on a broker that was killed, and has sent the batch elsewhere.
    if (writer.waitsFor !== broker || writer.sequence !== sequence || broker.life.isOver) return;
    writer.waitsFor = undefined;
    if (offset === undefined) {
      this.seen.refused += 1;
      return;
    }
    writer.acknowledged.set(sequence, offset);
    writer.sequence += 1;
    this.seen.acknowledged += 1;
  }

  /** The offset, once it is durable; undefined when the batch was refused. */
  async append(broker: MovingBroker, { partition, producerId, sequence }: Writer): Promise<number | undefined> {
    const log = broker.partitions.findForAppend(this.topicId, partition) ?? (await broker.partitions.open(this.topicId, partition));
    if (typeof log === "string") return undefined;
    const outcome = tryAppend(broker, log, checkedBatch(producerId, sequence, `${producerId}:${sequence}`));
    if (outcome?.kind !== "appended" && outcome?.kind !== "duplicate") {
      expect(outcome?.kind ?? "not-owner").toBe("not-owner");
      return undefined;
    }
    await broker.storage.whenDurable();
    return outcome.baseOffset;
  }

  startHandOver(): void {
    const broker = this.random.pick([...this.cluster.brokers.values()]);
    if (this.handOvers.has(broker)) return;
    const ids = [...broker.ownership.list()].filter(() => this.random.chance(60));
    const toNodeId = this.random.chance(50) ? undefined : this.random.pick([1, 2, 3]);
    const work = broker.handOver.handOver(ids, { toNodeId }).then(
      ({ moved }) => {
        this.seen.moved += moved.length;
      },
      (error: unknown) => {
        if (!(error instanceof Trouble)) throw error;
        this.seen.failedMoves += 1;
      },
    );
    this.handOvers.set(broker, work);
    void work.finally(() => this.handOvers.delete(broker));
  }

  async killAndRestart(): Promise<void> {
    const { nodeId } = this.random.pick([...this.cluster.brokers.values()]);
    const killed = this.cluster.get(nodeId);
    this.cluster.kill(nodeId);
    this.cluster.isBucketAway = false;
    for (const writer of this.writers) if (writer.waitsFor === killed) writer.waitsFor = undefined;
    this.seen.kills += 1;
    await this.cluster.start(nodeId);
  }

  async step(): Promise<void> {
    const kind = this.random.nextInt(100);
    if (kind < 70) void this.send(this.random.pick(this.writers));
    else if (kind < 76) this.startHandOver();
    else if (kind < 78) await this.killAndRestart();
    else if (kind < 80) this.cluster.isBucketAway = !this.cluster.isBucketAway;
    else if (kind < 95) await this.cluster.clock.advance(this.random.nextInt(8));
    else await this.cluster.clock.advance(this.random.nextInt(1_500));
    await this.cluster.clock.endTurn();
  }

  async check(): Promise<void> {
    const { cluster } = this;
    cluster.maxDelayMs = 0;
    cluster.isBucketAway = false;
    // Those of killed brokers never end.
    await cluster.drive(Promise.all([...this.handOvers].filter(([broker]) => !broker.life.isOver).map(([, work]) => work)));
    const brokers = [...cluster.brokers.values()];
    const slot = Math.max(...brokers.map(({ metadata }) => metadata.image.slot));
    for (const { metadata } of brokers) await cluster.drive(metadata.reach(slot));
    for (let partition = 0; partition < PARTITIONS; partition++) {
      const broker = this.findOwner(partition);
      expect(broker).toBeDefined();
      const log = await cluster.drive(broker!.open(this.topicId, partition));
      let found = await cluster.drive(readAll(log));
      // The clock moves on after the read, so a batch that was in flight can be acknowledged then.
      while (found.length < log.highWatermark) found = await cluster.drive(readAll(log));
      this.compare(partition, found);
    }
  }

  compare(partition: number, found: readonly FoundBatch[]): void {
    for (const writer of this.writers.filter((one) => one.partition === partition)) {
      const own = found.filter(({ producerId }) => producerId === writer.producerId);
      // Each once and in order; the last one may be there without an answer.
      expect(own.map(({ sequence }) => sequence)).toEqual(own.map((_, index) => index));
      expect(own.length).toBeGreaterThanOrEqual(writer.sequence);
      expect(own.length).toBeLessThanOrEqual(writer.sequence + 1);
      for (const [sequence, offset] of writer.acknowledged) expect(own[sequence]?.offset).toBe(offset);
    }
  }
}

const SEEDS = 12;

for (let seed = 1; seed <= SEEDS; seed++) {
  test(`what was acknowledged outlives hand-overs and kills, seed ${seed}`, async () => {
    const model = new Model(seed);
    await model.begin(seed % 2 === 0 ? [1, 2] : [1, 2, 3]);
    for (let round = 0; round < 3; round++) {
      for (let step = 0; step < 250; step++) await model.step();
      await model.check();
      model.cluster.maxDelayMs = 4;
    }
    const { acknowledged, moved, kills } = model.seen;
    expect(Math.min(acknowledged, moved, kills)).toBeGreaterThan(3);
  });
}
