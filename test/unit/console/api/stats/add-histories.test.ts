/** Brokers' samplers and ownership logs over one metadata log, and the sum of their reports. */
import { expect, test } from "bun:test";
import type { ApiServices } from "../../../../../src/api/services.ts";
import { OwnershipLog } from "../../../../../src/api/stats/ownership-log.ts";
import { reportTopicHistory } from "../../../../../src/api/stats/report-history.ts";
import { StatsSampler } from "../../../../../src/api/stats/stats-sampler.ts";
import type { StatsSources } from "../../../../../src/api/stats/stats-sources.ts";
import { addHistories } from "../../../../../src/console/api/stats/add-histories.ts";
import { Flow, Flows } from "../../../../../src/partition/flows.ts";
import { Ownership } from "../../../../../src/partition/ownership.ts";
import { DAY_STEPS, HISTORY_STEPS, STEP_MS } from "../../../../../src/protocol/stats-report.ts";
import { FakeMetadata } from "../../../support/fake-metadata.ts";
import { ManualClock } from "../../../support/manual-clock.ts";
import { onBug } from "../../../support/on-bug.ts";

/** The fake's images are views of one state. These keep the partitions that there were. */
function withLastingImages(metadata: FakeMetadata) {
  return {
    onChange: metadata.onChange.bind(metadata),
    get image() {
      const partitions = structuredClone(metadata.partitions);
      return { ...metadata.image, getPartition: (topicId: string, partition: number) => partitions.get(topicId)?.[partition] };
    },
  };
}

class Cluster {
  readonly clock = new ManualClock();
  readonly metadata = new FakeMetadata();
  readonly brokers = new Map<number, { flows: Flows; stats: StatsSources }>();
  topicId = "";

  /** Brokers 1 and 2 have run for a minute, and broker 1 owns a new topic. */
  static async start(partitions: number): Promise<Cluster> {
    const cluster = new Cluster();
    for (const nodeId of [1, 2]) cluster.startBroker(nodeId);
    await cluster.clock.advance(6 * STEP_MS);
    cluster.topicId = cluster.metadata.addTopic("orders", partitions).topicId;
    return cluster;
  }

  startBroker(nodeId: number): void {
    const { clock, metadata } = this;
    const flows = new Flows();
    const sampler = new StatsSampler({
      clock,
      onBug,
      flows,
      getTopic: () => ({ isInternal: false }),
      latencyBuckets: 0,
      countLatencies: () => [],
    });
    const ownershipLog = new OwnershipLog({ clock, metadata: withLastingImages(metadata), ownership: new Ownership({ metadata, nodeId }) });
    this.brokers.set(nodeId, { flows, stats: { sampler, ownershipLog } as StatsSources });
  }

  move(partition: number, ownerNodeId: number): void {
    this.metadata.setPartition(this.topicId, partition, { ownerNodeId });
  }

  /** Each of the partitions receives one byte a second. */
  async run(steps: number, partitions: readonly number[]): Promise<void> {
    for (let step = 0; step < steps; step++) {
      for (const partition of partitions) {
        const { ownerNodeId } = this.metadata.image.getPartition(this.topicId, partition)!;
        new Flow(this.topicId, this.brokers.get(ownerNodeId)!.flows).countProduced(10, 1);
      }
      await this.clock.advance(STEP_MS);
    }
  }

  /** The last points. A partial one is a string. */
  async read(count: number, steps = HISTORY_STEPS) {
    const { clock, metadata } = this;
    const span = { endStep: clock.wallMs() / STEP_MS, steps };
    const histories = [...this.brokers].map(([nodeId, { stats }]) =>
      reportTopicHistory({ clock, metadata, config: { nodeId } } as unknown as ApiServices, stats, [this.topicId], false, span),
    );
    const reports = (await Promise.all(histories)).map((history) => ({ rates: [], tailBytes: 0, topics: [], history }));
    const { producedBytes, isPartial } = addHistories(reports, span, true);
    return producedBytes.map((rate, at) => (isPartial[at] && rate !== null ? `${rate}+` : rate)).slice(-count);
  }
}

test("a history begins with its topic, is 0 without traffic, and does not show moves or new brokers", async () => {
  const cluster = await Cluster.start(2);
  await cluster.run(2, [0, 1]);
  cluster.move(1, 2);
  await cluster.run(2, [0, 1]);
  cluster.startBroker(3);
  cluster.move(0, 3);
  await cluster.run(1, [0, 1]);
  await cluster.run(1, []);
  expect(await cluster.read(7)).toEqual([null, 2, 2, 2, 2, 2, 0]);
});

test("what a lost broker has counted is a gap, not 0", async () => {
  const cluster = await Cluster.start(1);
  await cluster.run(2, [0]);
  cluster.brokers.delete(1);
  cluster.move(0, 2);
  await cluster.run(2, [0]);
  expect(await cluster.read(4)).toEqual([null, null, 1, 1]);
});

test("the share of the other brokers is marked as partial after a restart, and is a gap where it is 0", async () => {
  const cluster = await Cluster.start(2);
  await cluster.run(1, []);
  cluster.move(1, 2);
  await cluster.run(1, []);
  await cluster.run(2, [0, 1]);
  await cluster.run(1, [1]);
  cluster.startBroker(2);
  await cluster.run(3, [0, 1]);
  expect(await cluster.read(6)).toEqual(["1+", "1+", null, "2+", 2, 2]);
});

test("added partitions and the restart of a broker without a share leave the past complete", async () => {
  const cluster = await Cluster.start(1);
  await cluster.run(2, [0]);
  cluster.startBroker(2);
  await cluster.metadata.createPartitions([{ topicId: cluster.topicId, totalCount: 2 }]);
  await cluster.run(2, [0, 1]);
  expect(await cluster.read(4)).toEqual([1, 1, 2, 2]);
});

test("a steady rate is the same in cells of every length, also in the one that the topic was created in", async () => {
  const cluster = await Cluster.start(1);
  await cluster.run(750, [0]);
  expect(new Set(await cluster.read(360))).toEqual(new Set([1]));
  expect(await cluster.read(26, DAY_STEPS)).toEqual([null, ...Array(25).fill(1)]);
});

test("the step in which a topic was created is partial too, if one of its first owners is lost", async () => {
  const cluster = await Cluster.start(1);
  await cluster.metadata.createPartitions([{ topicId: cluster.topicId, totalCount: 2, owners: [2] }]);
  await cluster.run(1, [0, 1]);
  cluster.brokers.delete(2);
  expect(await cluster.read(2)).toEqual([null, "1+"]);
});
