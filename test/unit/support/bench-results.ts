/** A result of `weir bench` and the facts of its cluster, for the tests of what shows them. */
import type { BenchLoad } from "../../../src/bench/bench-options.ts";
import type { BenchResult, Percentiles, Stall, TimelinePoint } from "../../../src/bench/bench-result.ts";
import type { ClusterFacts } from "../../../src/bench/cluster/cluster-facts.ts";
import type { Bill } from "../../../src/bench/cluster/cost-meter.ts";
import type { RunEvent } from "../../../src/bench/cluster/run-events.ts";

export const LOAD: BenchLoad = {
  ...{ durationMs: 60_000, rate: 1_000, recordBytes: 1_000, values: "json", keys: 0, compression: "none", transactions: false },
  ...{ partitions: 12, replicationFactor: undefined, producers: 1, groups: 1, stallMs: 500, topicConfigs: [] },
};
export const FAST: Percentiles = { p50: 2, p90: 3, p99: 8, p999: 12, max: 20 };
export const STALL: Stall = {
  ...{ startMs: 20_000, lengthMs: 2_040, acknowledgementMs: 2_040, deliveryMs: 2_040 },
  ...{ partitions: 4, brokers: [2], isOwnPause: false },
};
export const BILL: Bill = {
  ...{ measuredMs: 50_000, service: "S3", retentionDays: 7, storedBytes: 151e9, objectShare: 0.25 },
  ...{ hasZones: true, unknownZoneDollarsPerMonth: 0, partialBrokers: [] },
  dollarsPerMonth: { requests: 1_200, zoneBuckets: 0, zoneTraffic: 52, storage: 3.5, total: 1_255.5 },
};

export const makeEvent = (atMs: number, message: string): RunEvent => ({ atMs, kind: "failed", severity: "error", broker: 2, message });

export function makeTimeline(count: number, lengthMs: number): TimelinePoint[] {
  const same = { lengthMs, acknowledged: lengthMs, delivered: lengthMs, acknowledgementMs: FAST, deliveryMs: FAST, busyShare: 0.1 };
  return Array.from({ length: count }, (_, at) => ({ startMs: at * lengthMs, ...same }));
}

export function makeResult(changes: Partial<BenchResult> = {}): BenchResult {
  return {
    ...{ verdict: "passed", failure: null, isInterrupted: false, topic: "weir-bench-1", load: LOAD },
    ...{ startedAtMs: 1_700_000_000_000, elapsedMs: 60_000, acknowledgementMs: FAST, deliveryMs: FAST },
    ...{ stalls: [], stallCount: 0, violations: [], violationCount: 0, errors: [] },
    records: { acknowledged: 60_000, read: [60_000], deletedUnread: [0], aborted: 0, unacknowledged: 0, unsent: 0 },
    secondReading: { read: 60_000, atOffsets: 60_000, deleted: 0, unfinishedPartitions: 0, elapsedMs: 400, readFarBehind: 0 },
    retention: { settings: [{ retentionMs: 3_600_000, retentionBytes: -1, isDeleted: true, isCompacted: false }], unknownReason: null },
    batches: { maxBytes: 524_288, lingerMs: 0, meanRecords: 1.2 },
    rate: { recordsPerSecond: 1_000, bytesPerSecond: 1_000_000 },
    cpu: { busyShare: 0.1, isLimit: false },
    timeline: makeTimeline(60, 1_000),
    ...changes,
  };
}

export function makeFacts(changes: Partial<ClusterFacts> = {}): ClusterFacts {
  return {
    ...{ server: "weir", clusterId: "cluster", features: {}, events: [], eventCount: changes.events?.length ?? 0, bill: null, missing: [] },
    brokers: [
      { id: 1, zone: "a", versions: ["0.4.0 (abc)"], wal: "s3:", walReplicas: [], survives: "all-machines", caveat: null, isGone: false },
    ],
    ...changes,
  };
}
