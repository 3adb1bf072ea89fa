import { expect, test } from "bun:test";
import { exposeLag, type StoredLagOptions } from "../../../../src/share/state/stored-lag.ts";
import { StoredState } from "../../../../src/share/state/stored-state.ts";
import { PrometheusMetrics } from "../../../../src/telemetry/prometheus-metrics.ts";

function makeState(groupId: string, startOffset: number, writtenMs: number): StoredState {
  const state = new StoredState({ groupId, topicId: "id", partition: 0 }, { stateEpoch: 1, createdMs: 1 });
  state.ranges.merge(startOffset, []);
  return Object.assign(state, { writtenMs });
}

test.each([6_000, 60_000])("%d abandoned share groups do not hide the smaller lag of a running one", async (count) => {
  const states = [...Array.from({ length: count }, (_, at) => makeState(`gone-${at}`, 0, 0)), makeState("running", 90, 1.8e12)];
  const image = { getTopicById: () => ({ name: "t" }), getPartition: () => ({ committedEndOffset: 100, logStartOffset: 0 }) };
  const metrics = new PrometheusMetrics();
  exposeLag({ metrics, metadata: { image }, partitions: { find: () => undefined } } as unknown as StoredLagOptions, () => states);
  const text = await metrics.render();
  expect(text.match(/^weir_share_lag\{group="running".*/gm)).toEqual(['weir_share_lag{group="running",topic="t",partition="0"} 10']);
  expect(text.match(/^weir_share_lag\{/gm)).toHaveLength(5_000);
});
