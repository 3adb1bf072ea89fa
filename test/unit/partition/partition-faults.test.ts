import { expect, test } from "bun:test";
import { codeOf, Trouble } from "../../../src/base/trouble.ts";
import { judgeCluster } from "../../../src/client/admin/attention.ts";
import { readRange } from "../../../src/coordinator/load-to-end.ts";
import type { ShardLog } from "../../../src/coordinator/shard-log.ts";
import { SILENT_MS } from "../../../src/partition/opening/running-openings.ts";
import { FAULT_RETRY_MS, PartitionFaults } from "../../../src/partition/partition-faults.ts";
import type { PartitionLog } from "../../../src/partition/partition-log.ts";
import { DecodeError } from "../../../src/protocol/codec-error.ts";
import { ApiHarness } from "../support/api-harness.ts";
import { NO_METRICS } from "../support/recording-telemetry.ts";
import { HEALTHY_VITALS, SERVING_BROKER } from "../support/reports.ts";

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

test("an opening that never ends is a fault once a client has given up on it", async () => {
  const { api, afterRetry, topicId } = watch();
  api.storage.readCheckpoint = () => new Promise(() => {});
  const opening = api.partitions.openForClient(topicId, 0).catch(codeOf);
  await api.clock.advance(SILENT_MS);
  expect(await opening).toBe("partition-not-open");
  expect(await afterRetry()).toMatchObject([{ offset: undefined, trouble: { code: "partition-not-open" } }]);
});

test("a move that does not end is a fault, until the partition takes records again", async () => {
  const { api, afterRetry, topicId } = watch();
  await api.partitions.open(topicId, 0);
  const frozen = api.partitions.freeze([{ topicId, partition: 0 }]);
  const opening = api.partitions.openForClient(topicId, 0);
  await api.clock.advance(1_000);
  expect(await opening).toBe("not-owner");
  expect(await afterRetry()).toMatchObject([{ offset: undefined, trouble: { code: "partition-frozen" } }]);
  api.partitions.unfreeze(frozen);
  expect(await afterRetry()).toEqual([]);
});

test("a coordinator's log that can be read but not replayed is a fault, until it is loaded", async () => {
  const { api, afterRetry, topicId } = watch();
  const log = (await api.partitions.open(topicId, 0)) as PartitionLog;
  let isMalformed = true;
  const loading = readRange({
    log: { log, read: async () => ({ bytes: new Uint8Array(1), nextOffset: 1 }) } as unknown as ShardLog,
    clock: api.clock,
    bufferBytes: 1,
    fromOffset: 0,
    endOffset: 1,
    take: () => (isMalformed ? Promise.reject(new DecodeError("a batch is cut off")) : Promise.resolve()),
    onProblem: () => {},
    isClosed: () => false,
  });
  await api.clock.settle();
  expect(await afterRetry()).toMatchObject([{ offset: 0, trouble: { message: expect.stringContaining("a batch is cut off") } }]);
  isMalformed = false;
  await afterRetry();
  await loading;
  expect(await afterRetry()).toEqual([]);
});

test("a failing partition makes the cluster unhealthy", () => {
  const failing = { count: 1, topic: "t", partition: 0, offset: null, code: MISSING.code, reason: MISSING.message, remedy: null };
  const vitals = new Map([[1, { ...HEALTHY_VITALS, failing }]]);
  const brokers = [SERVING_BROKER];
  expect(judgeCluster({ offlinePartitions: 0, missing: [], cluster: { brokers, vitals } }).health).toMatchObject({
    status: "unhealthy",
    reasons: ["Partition t-0 of broker 1 takes no reads or writes: an object is missing."],
  });
});
