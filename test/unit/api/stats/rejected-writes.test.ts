import { expect, test } from "bun:test";
import { FORGET_MS, LASTING_MS, RejectedWrites } from "../../../../src/api/stats/rejected-writes.ts";
import { reportStats } from "../../../../src/api/stats/report-stats.ts";
import type { StatsSources } from "../../../../src/api/stats/stats-sources.ts";
import { judgeCluster } from "../../../../src/client/admin/attention.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { ApiHarness } from "../../support/api-harness.ts";
import { HEALTHY_VITALS, SERVING_BROKER } from "../../support/reports.ts";
import { produce, ScriptedGate } from "../../support/transactions.ts";

/** A broker whose transaction coordinator is unavailable for each `reject`. */
function setUp() {
  const gate = new ScriptedGate();
  const api = new ApiHarness({}, undefined, undefined, gate);
  const { topicId } = api.metadata.addTopic("t");
  const stats = {
    rejectedWrites: new RejectedWrites(api.clock, (name) => api.metadata.image.getTopic(name)?.topicId),
    sampler: { readRecent: () => ({ rates: new Map(), latencies: [] }) },
    getVitals: () => HEALTHY_VITALS,
    getTailBytes: () => 0,
  } as unknown as StatsSources;
  Object.assign(api.services, { stats });
  const write = () => produce(api, { producerId: 7, sequence: 0, isTransactional: true });
  const reject = async (...pausesMs: number[]) => {
    for (const pauseMs of pausesMs) {
      await api.clock.advance(pauseMs);
      gate.answers.push(ErrorCodes.COORDINATOR_NOT_AVAILABLE);
      await write();
    }
  };
  const judge = async () => {
    const { vitals } = await reportStats(api.services, stats, api.context(2), {});
    const brokers = [SERVING_BROKER];
    return judgeCluster({ offlinePartitions: 0, missing: [], cluster: { brokers, vitals: new Map([[1, vitals!]]) } }).health;
  };
  return { api, topicId, write, reject, judge };
}

test("a partition that keeps rejecting writes makes the cluster unhealthy, until it accepts one", async () => {
  const { write, reject, judge } = setUp();
  await reject(0, 1, LASTING_MS - 2);
  expect((await judge()).status).toBe("healthy");
  await reject(1);
  expect(await judge()).toMatchObject({
    status: "unhealthy",
    reasons: [expect.stringMatching(/^Partition t-0 of broker 1 keeps rejecting writes: .*COORDINATOR_NOT_AVAILABLE/)],
  });
  await write();
  expect((await judge()).status).toBe("healthy");
});

test("rare rejections do not count, and lasting ones end with their producer or a move", async () => {
  const { api, topicId, reject, judge } = setUp();
  await reject(0, FORGET_MS, LASTING_MS);
  expect((await judge()).status).toBe("healthy");
  await reject(1);
  expect((await judge()).status).toBe("unhealthy");
  await api.clock.advance(FORGET_MS);
  expect((await judge()).status).toBe("healthy");
  await reject(0, 1, LASTING_MS);
  api.metadata.setPartition(topicId, 0, { ownerNodeId: 2, leaderEpoch: 1 });
  expect((await judge()).status).toBe("healthy");
});
