/** Properties of plans in random clusters of several zones. The load is constant, and every round is carried out at once. */
import { expect, test } from "bun:test";
import type { Batch } from "../../../../src/cluster/balance/round.ts";
import { Situation } from "../../../../src/cluster/balance/situation.ts";
import { areUneven, FINE_TOLERANCE, type Usage } from "../../../../src/cluster/balance/usage.ts";
import { IDLE_WORK, type PartitionWork } from "../../../../src/cluster/load/load-report.ts";
import { makeImage } from "../../support/make-image.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

const CAPACITY = 100_000_000;
const SEEDS = Array.from({ length: 100 }, (_, seed) => seed + 1);
const MAX_ROUNDS = 60;

class RandomCluster {
  racks: (string | undefined)[];
  readonly topics: Record<string, number[]> = {};
  readonly localIds = new Set<string>();
  readonly #works: Record<string, number[]> = {};

  /** Topics begin on a few brokers. `use` is the mean. */
  constructor(seed: number, use: number) {
    const random = new SeededRandom(seed);
    this.racks = ["a", "b", ...Array.from({ length: 1 + random.nextInt(6) }, () => "abcc"[random.nextInt(4)])];
    for (let left = 2 + random.nextInt(6); left > 0; left--) {
      const reach = 1 + random.nextInt(this.racks.length);
      this.topics[`t${left}`] = Array.from({ length: 1 + random.nextInt(30) }, () => 1 + random.nextInt(reach));
      this.#works[`t${left}`] = this.topics[`t${left}`]!.map(() => random.nextFloat() ** 3);
      if (random.nextInt(3) === 0) this.localIds.add(`t${left}`);
    }
    const total = Object.values(this.#works)
      .flat()
      .reduce((sum, work) => sum + work, 0);
    for (const [topicId, works] of Object.entries(this.#works))
      this.#works[topicId] = works.map((work) => (work / total) * use * CAPACITY * this.racks.length);
  }

  get zones(): string[] {
    return [...new Set(this.racks.flatMap((rack) => rack ?? []))];
  }

  zoneOf(nodeId: number): string | undefined {
    return this.racks[nodeId - 1];
  }

  /** As `TOPIC ZONE`, where a topic has enough partitions and none in the zone. */
  listMissing(): string[] {
    const large = Object.entries(this.topics).filter(([, owners]) => owners.length >= this.zones.length);
    return large.flatMap(([topicId, owners]) =>
      this.zones.filter((zone) => !owners.some((owner) => this.zoneOf(owner) === zone)).map((zone) => `${topicId} ${zone}`),
    );
  }

  getUse(nodeId: number): number {
    return this.#listWork(nodeId).reduce((sum, { short }) => sum + short + IDLE_WORK, 0) / CAPACITY;
  }

  /** Plans a round and carries it out. */
  async runRound(): Promise<readonly Batch[]> {
    const brokers = this.racks.map((rack, index) => ({ nodeId: index + 1, rack }));
    const usages = brokers.map(({ nodeId, rack: zone }): Usage => {
      const work = this.getUse(nodeId) * CAPACITY;
      const hottest = Math.max(0, ...this.#listWork(nodeId).map(({ short }) => short));
      const loads = { work: { short: work, long: work }, hottest: { short: hottest, long: hottest }, capacity: CAPACITY };
      return { nodeId, zone, ...loads, marks: [], share: "taken", isBalanced: true };
    });
    const image = makeImage({ brokers, topics: this.topics });
    const situation = new Situation(image, usages, 0, this.localIds);
    const { batches } = await situation.plan({
      isDue: (giver, taker) => areUneven(giver, taker, situation.mean, FINE_TOLERANCE),
      isHomeDue: () => true,
      gapZones: this.zones,
      getStuckMs: () => 0,
      askWork: async (nodeId) => this.#listWork(nodeId),
    });
    for (const { fromNodeId, toNodeId, partitions } of batches) {
      for (const { topicId, partition } of partitions) {
        expect(this.topics[topicId]![partition]).toBe(fromNodeId);
        this.topics[topicId]![partition] = toNodeId;
      }
    }
    return batches;
  }

  #listWork(nodeId: number): PartitionWork[] {
    return Object.entries(this.topics).flatMap(([topicId, owners]) =>
      this.#works[topicId]!.flatMap((work, partition) =>
        owners[partition] === nodeId ? [{ topicId, partition, short: work, long: work }] : [],
      ),
    );
  }
}

test("with room everywhere, every topic ends in every zone, and no round takes a zone's last partition", async () => {
  for (const seed of SEEDS) {
    const cluster = new RandomCluster(seed, 0.08);
    for (let rounds = 0, missing = cluster.listMissing(); (await cluster.runRound()).length > 0; missing = cluster.listMissing()) {
      expect(missing, `seed ${seed}`).toEqual(expect.arrayContaining(cluster.listMissing()));
      expect(++rounds, `seed ${seed}`).toBeLessThan(MAX_ROUNDS);
    }
    expect(cluster.listMissing(), `seed ${seed}`).toEqual([]);
  }
});

test.each([0.5, 0.75, 0.95])("at a use of %d plans end, spreading stops at 0.7, and local load stays in its zone", async (use) => {
  for (const seed of SEEDS) {
    const cluster = new RandomCluster(seed, use);
    const isHeld = (topicId: string): boolean => cluster.localIds.has(topicId) && cluster.topics[topicId]!.length >= cluster.zones.length;
    for (let rounds = 0, batches = await cluster.runRound(); batches.length > 0; batches = await cluster.runRound()) {
      expect(++rounds, `seed ${seed}`).toBeLessThan(MAX_ROUNDS);
      for (const { reason, fromNodeId, toNodeId, partitions } of batches) {
        if (reason === "spread") expect(cluster.getUse(toNodeId), `seed ${seed}`).toBeLessThanOrEqual(0.7001);
        else if (cluster.zoneOf(fromNodeId) !== cluster.zoneOf(toNodeId))
          expect(
            partitions.filter(({ topicId }) => isHeld(topicId)),
            `seed ${seed}`,
          ).toEqual([]);
      }
    }
  }
});

test("one zone is planned as no zone is", async () => {
  for (const seed of SEEDS.slice(0, 30)) {
    const [zoned, plain] = [new RandomCluster(seed, 0.5), new RandomCluster(seed, 0.5)];
    zoned.racks = zoned.racks.map(() => "a");
    plain.racks = plain.racks.map(() => undefined);
    for (let rounds = 0; rounds < 3; rounds++) expect(await zoned.runRound(), `seed ${seed}`).toEqual(await plain.runRound());
  }
});
