import { expect, test } from "bun:test";
import { Trouble } from "../../../src/base/trouble.ts";
import { judgeCluster } from "../../../src/client/admin/attention.ts";
import { FAULT_RETRY_MS, PartitionFaults } from "../../../src/partition/partition-faults.ts";
import type { PartitionLog } from "../../../src/partition/partition-log.ts";
import type { BrokerReportFields } from "../../../src/protocol/broker-report.ts";
import { ApiHarness } from "../support/api-harness.ts";
import { NO_METRICS } from "../support/recording-telemetry.ts";

const MISSING = new Trouble({ code: "segment-missing", message: "an object is missing", retryable: true });

function watch() {
  const api = new ApiHarness();
  const onBug = (error: unknown) => expect(error).toBeUndefined();
  const faults = new PartitionFaults({ clock: api.clock, onBug, partitions: api.partitions, metrics: NO_METRICS });
  const afterRetry = () => api.clock.advance(FAULT_RETRY_MS).then(() => faults.list());
  return { api, faults, afterRetry, topicId: api.metadata.addTopic("t").topicId };
}

test("a log that does not open is a fault from the retry on, until it opens without a client", async () => {
  const { api, faults, afterRetry, topicId } = watch();
  const { readCheckpoint } = api.storage;
  api.storage.readCheckpoint = () => Promise.reject(MISSING);
  await expect(api.partitions.open(topicId, 0)).rejects.toBe(MISSING);
  expect(faults.list()).toEqual([]);
  expect(await afterRetry()).toEqual([{ topicId, partition: 0, offset: undefined, trouble: MISSING }]);
  api.storage.readCheckpoint = readCheckpoint;
  expect(await afterRetry()).toEqual([]);
});

test("records that cannot be read are a fault, until the partition moves away", async () => {
  const { api, faults, afterRetry, topicId } = watch();
  const log = (await api.partitions.open(topicId, 0)) as PartitionLog;
  log.noteFailedRead(0);
  expect(await afterRetry()).toEqual([]);
  log.stream.read = () => Promise.reject(MISSING);
  log.noteFailedRead(0);
  expect(await afterRetry()).toMatchObject([{ offset: 0, trouble: MISSING }]);
  api.metadata.setPartition(topicId, 0, { ownerNodeId: 2, leaderEpoch: 1 });
  expect(faults.list()).toEqual([]);
});

test("a failing partition makes the cluster unhealthy", () => {
  const failing = { count: 1, topic: "t", partition: 0, offset: null, reason: MISSING.message, remedy: null };
  const vitals = new Map([[1, { problems: [], warnings: [], walUsedBytes: 0, walCapacityBytes: 1, failing }]]);
  const brokers = [{ id: 1, state: "serving" } as BrokerReportFields];
  expect(judgeCluster({ offlinePartitions: 0, missing: [], cluster: { brokers, vitals } }).health).toMatchObject({
    status: "unhealthy",
    reasons: ["Partition t-0 of broker 1 takes no reads or writes: an object is missing."],
  });
});
