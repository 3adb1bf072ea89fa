import { expect, test } from "bun:test";
import { LagHistory } from "../../../../src/api/stats/lag-history.ts";
import { OwnershipLog } from "../../../../src/api/stats/ownership-log.ts";
import { reportStats } from "../../../../src/api/stats/report-stats.ts";
import { StatsSampler } from "../../../../src/api/stats/stats-sampler.ts";
import type { StatsSources } from "../../../../src/api/stats/stats-sources.ts";
import { Flow, Flows } from "../../../../src/partition/flows.ts";
import { HIDDEN_TOPICS } from "../../../../src/protocol/cost-report.ts";
import { HISTORY_STEPS, STATS_CALL, STEP_MS, type StatsRequest } from "../../../../src/protocol/stats-report.ts";
import { ALLOW_ALL, CLUSTER_NAME } from "../../../../src/security/authorizer.ts";
import { ApiHarness } from "../../support/api-harness.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { HEALTHY_VITALS } from "../../support/reports.ts";

test("the histories and the moves tell nothing of a hidden topic, even with DESCRIBE on the cluster", async () => {
  const [harness, clock, flows] = [new ApiHarness(), new ManualClock(), new Flows()];
  for (const name of ["open", "secret"]) harness.metadata.addTopic(name, 1);
  const idOf = (name: string) => harness.metadata.image.getTopic(name)!.topicId;
  const onBug = (error: unknown) => expect.unreachable(String(error));
  const stats: StatsSources = {
    sampler: new StatsSampler({
      clock,
      onBug,
      flows,
      getTopic: () => ({ isInternal: false }),
      latencyBuckets: 0,
      countLatencies: () => [],
    }),
    ownershipLog: new OwnershipLog({ clock, metadata: harness.metadata, ownership: { onChange() {} } }),
    lagHistory: new LagHistory({ clock, hasTopic: () => true }),
    getVitals: () => HEALTHY_VITALS,
    getTailBytes: () => 0,
    listHandOvers: () => [],
    listRequestedMoves: () => ["open", "secret"].map((name) => ({ topicId: idOf(name), partition: 0, toNodeId: 2 })),
  };
  const ask = (allowed: readonly string[], question: StatsRequest) => {
    const authorizer = { ...ALLOW_ALL, isEnabled: true, isAllowed: (...asked: unknown[]) => allowed.includes(asked[3] as string) };
    const context = { ...harness.context(2), connection: { ...harness.connection } };
    return reportStats({ ...harness.services, clock, authorizer }, stats, context, question);
  };
  const bytesOf = async (allowed: readonly string[], history: string | null) =>
    (await ask(allowed, { history, span: { endStep: clock.wallMs() / STEP_MS, steps: HISTORY_STEPS } })).history?.rows.map((row) => row[1]);
  new Flow(idOf("open"), flows).countProduced(10, 1);
  new Flow(idOf("secret"), flows).countProduced(700, 1);
  const lagOf = (topic: string, lag: number) => ({ groupId: "billing", topic, topicId: idOf(topic), lag, lagMs: lag * 2 });
  stats.lagHistory.record([lagOf("open", 9), lagOf("secret", 900)], clock.wallMs());
  await clock.advance(STEP_MS);
  const ofGroup = { group: "billing", span: { endStep: clock.wallMs() / STEP_MS, steps: HISTORY_STEPS } };
  expect((await ask(["open", "secret", "billing"], ofGroup)).lagHistory?.cells).toMatchObject([{ lag: 909, lagMs: 1800 }]);
  expect((await ask(["open", "billing"], ofGroup)).lagHistory?.cells).toMatchObject([{ lag: 9, lagMs: 18, isPartial: false }]);
  expect((await ask(["open", "secret", CLUSTER_NAME], ofGroup)).lagHistory).toBeUndefined();
  expect(await bytesOf(["open", "secret", CLUSTER_NAME], null)).toEqual([710]);
  expect(await bytesOf(["open", CLUSTER_NAME], null)).toEqual([10]);
  expect(await bytesOf(["open", CLUSTER_NAME], "secret")).toBeUndefined();
  expect(await bytesOf([], null)).toBeUndefined();
  expect(await ask(["open", CLUSTER_NAME], { hasMoves: true, topics: "all", isSurveyed: true })).toMatchObject({
    rates: [1, 0.1, 0, 0],
    topics: [{ name: "open" }],
    vitals: { moves: [{ state: "waiting", partitions: [{ topic: "open" }, { topic: HIDDEN_TOPICS }] }] },
  });
});

test("a malformed question is ignored", () => {
  const { tag } = STATS_CALL.request.write({})[0]!;
  const read = (text: string) => STATS_CALL.request.read({ unknownTaggedFields: [{ tag, data: Buffer.from(text) }] });
  expect(read("{")).toBeUndefined();
  expect(read("null")).toEqual({ isSurveyed: false, hasMoves: false });
  expect(read('{"topics":[1,"a",{}],"history":5,"span":{"endStep":1,"steps":1e9}}')).toEqual({
    topics: ["a"],
    isSurveyed: false,
    hasMoves: false,
  });
});
