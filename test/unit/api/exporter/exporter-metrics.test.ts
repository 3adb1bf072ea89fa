/** What a cluster at rest does not show: slow leaders, logs that are not open, shards that load, and the limit. */
import { expect, test } from "bun:test";
import { declareExporterMetrics, type ExporterSources } from "../../../../src/api/exporter/exporter-metrics.ts";
import { SERIES_MAX } from "../../../../src/api/exporter/exporter-series.ts";
import type { TimeSlices } from "../../../../src/base/time-slices.ts";
import { OffsetStore } from "../../../../src/group/offsets/offset-store.ts";
import { PrometheusMetrics } from "../../../../src/telemetry/prometheus-metrics.ts";
import { readSamples } from "../../../support/metric-samples.ts";

interface Scene {
  readonly partitionCount?: number;
  readonly ownerOf?: (partition: number) => number;
  readonly committedTopicId?: string;
  readonly shard?: object;
  readonly sources?: object;
  readonly slices?: TimeSlices;
}

const NO_CONFIGS = new Map();

/** Broker 1 of 3. The bucket ends at 10, the logs at 30, and the group has committed 20. No log is open here. */
async function scrape({ partitionCount = 2, ownerOf = () => 1, committedTopicId = "id", ...scene }: Scene) {
  const topic = { name: "orders", topicId: "id", partitionCount, replicationFactor: 1 };
  const image = {
    brokers: () => [1, 2, 3].map((nodeId) => ({ nodeId, isFenced: false, lastSequence: 1, listeners: [{ host: "::1", port: nodeId }] })),
    topics: () => [topic],
    getTopic: () => topic,
    getConfigs: () => NO_CONFIGS,
    getPartition: (_: string, partition: number) => ({
      ownerNodeId: ownerOf(partition),
      leaderEpoch: 0,
      logStartOffset: 0,
      committedEndOffset: 10,
    }),
  };
  const offsets = new OffsetStore();
  for (let partition = 0; partition < partitionCount; partition++)
    offsets.put("g", { topic: "orders", partition }, {
      topicId: committedTopicId,
      offset: 20n,
      metadata: "",
      commitTimestampMs: 0,
    } as never);
  const shard = { isServing: true, state: "active", offsets, groups: () => [{ groupId: "g", kind: "streams", size: 4 }], ...scene.shard };
  const metrics = new PrometheusMetrics();
  declareExporterMetrics(metrics, {
    nodeId: 1,
    clock: { schedule: () => ({ cancel() {} }), wallMs: () => 0 },
    metadata: { image },
    admin: { isDown: () => false },
    partitions: { find: () => undefined, isFrozen: () => false },
    storage: { getWaitingBytes: () => 0 },
    listShards: () => [shard],
    sampler: { getPartition: () => undefined, readBounds: async (_: number, places: unknown[]) => places.map(() => [0, 30, 30]) },
    ...scene.sources,
  } as unknown as ExporterSources);
  const text = await metrics.render(scene.slices);
  return { text, valuesOf: (name: string) => readSamples(text, name).map(({ value }) => value) };
}

test("an IPv6 address has brackets, and a streams group has members", async () => {
  const { text, valuesOf } = await scrape({});
  expect(text).toContain('kafka_broker_info{id="2",address="[::1]:2"} 1\n');
  expect(valuesOf("kafka_consumergroup_members")).toEqual([4]);
});

test("a log that is not open has no offsets while the bucket lacks its newest records", async () => {
  const partitions = { find: () => undefined, isFrozen: ({ partition }: { partition: number }) => partition === 1 };
  const storage = { getWaitingBytes: ([id]: { partition: number }[]) => (id?.partition === 2 ? 100 : 0) };
  const { valuesOf } = await scrape({ partitionCount: 3, sources: { partitions, storage } });
  expect(valuesOf("kafka_topic_partition_current_offset")).toEqual([10]);
  expect(valuesOf("kafka_topic_partition_leader")).toEqual([1, 1, 1]);
});

test("a silent leader's partitions have the last known lag, which is never negative", async () => {
  const schedule = (_: number, run: () => void) => {
    const timer = setImmediate(run);
    return { cancel: () => clearImmediate(timer) };
  };
  const clock = { wallMs: () => 0, schedule };
  const sampler = {
    getPartition: (_: string, partition: number) => (partition === 1 ? { end: 25 } : undefined),
    readBounds: (leaderId: number) => (leaderId === 2 ? Promise.resolve([[0, 30, 30]]) : new Promise(() => {})),
  };
  const { valuesOf } = await scrape({ partitionCount: 3, ownerOf: (partition) => (partition === 0 ? 2 : 3), sources: { clock, sampler } });
  expect(valuesOf("kafka_consumergroup_lag")).toEqual([10, 5, 0]);
});

test("offsets are left out while their shard loads or leaves, and if they are of a former topic", async () => {
  expect((await scrape({})).valuesOf("kafka_consumergroup_lag")).toEqual([10, 10]);
  for (const scene of [{ shard: { state: "loading" } }, { shard: { isServing: false } }, { committedTopicId: "former" }])
    expect((await scrape(scene)).valuesOf("kafka_consumergroup_lag")).toEqual([]);
});

test("series above the limit are counted, and the sums include them", async () => {
  const { valuesOf } = await scrape({ partitionCount: SERIES_MAX + 3, ownerOf: () => 2 });
  expect(valuesOf("kafka_consumergroup_lag").length).toBe(SERIES_MAX);
  expect(valuesOf("kafka_consumergroup_lag_sum")).toEqual([10 * (SERIES_MAX + 3)]);
  expect([valuesOf("weir_group_lags_omitted"), valuesOf("weir_exporter_series_omitted")]).toEqual([[3], [6]]);
});

test("a scrape can yield after each partition", async () => {
  let [unbroken, longest] = [0, 0];
  const ownerOf = (): number => {
    longest = Math.max(longest, ++unbroken);
    return 1;
  };
  const next = async (): Promise<void> => {
    unbroken = 0;
  };
  await scrape({ partitionCount: 100, ownerOf, slices: { isOver: true, next } as unknown as TimeSlices });
  expect(longest).toBeLessThan(5);
});
