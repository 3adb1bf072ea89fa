import { expect, test } from "bun:test";
import { Trials } from "../../../../src/cluster/fitness/trials.ts";
import { addSample, findLongestPause } from "../../../../src/cluster/load/activity.ts";
import type { Activity, PartitionWork } from "../../../../src/cluster/load/load-report.ts";
import type { StreamId } from "../../../../src/storage/types.ts";

/** The oldest sample is first. */
const bits = (samples: string): number => [...samples].reduce((sum, sample) => addSample(sum, sample === "x"), 0);
const STEADY = "xxxxxxxx";
const [SILENT, WRITTEN, READ] = [
  { writes: 0, reads: 0 },
  { writes: 1, reads: 0 },
  { writes: 0, reads: 1 },
];

function arrive(topicId: string, writes: string, reads = "", partition = 0): PartitionWork {
  return { topicId, partition, short: 1, long: 1, writes: bits(writes), reads: bits(reads) };
}

/** After how many samples the move has failed. Undefined: not within 100. */
function failAfter(arrived: readonly PartitionWork[], getActivity: (id: StreamId) => Activity | undefined, counts = true) {
  const trials = new Trials();
  trials.begin(arrived);
  for (let samples = 1; samples <= 100; samples++) {
    trials.advance(getActivity, counts);
    if (trials.findFailed() !== undefined) return samples;
  }
  return undefined;
}

test.each([
  ["xxxxx", 0],
  ["x..x..x.", 2],
  [`x${".".repeat(20)}${"x".repeat(30)}`, 0],
  ["", undefined],
  ["xxxx", undefined],
  ["x......x", undefined],
  ["xxxxxxx..", 0],
  ["xxxxxxx...", undefined],
])("the longest pause of the samples %p is %p", (samples, pause) => {
  expect(findLongestPause(bits(samples))).toBe(pause);
});

test("steady clients have 5 samples, and those that pause have four times their rhythm", () => {
  expect(failAfter([arrive("a", STEADY)], () => SILENT)).toBe(5);
  expect(failAfter([arrive("a", "x....x....x")], () => SILENT)).toBe(20);
});

test("a move proves nothing and fails nothing without steady clients, or if an earlier release has made it", () => {
  expect(failAfter([arrive("a", "xx"), { topicId: "b", partition: 0, short: 9e6, long: 9e6 }], () => SILENT)).toBeUndefined();
});

test("time in which the broker could not serve does not count, and a partition that has left is not awaited", () => {
  expect(failAfter([arrive("a", STEADY)], () => SILENT, false)).toBeUndefined();
  expect(failAfter([arrive("a", STEADY)], () => undefined)).toBeUndefined();
});

test("one partition speaks for its topic, and one silent topic among four is chance", () => {
  const ofOneTopic = [0, 1, 2].map((partition) => arrive("a", STEADY, "", partition));
  expect(failAfter(ofOneTopic, ({ partition }) => (partition === 0 ? WRITTEN : SILENT))).toBeUndefined();
  const topics = ["a", "b", "c", "d"].map((topicId) => arrive(topicId, STEADY));
  expect(failAfter(topics, ({ topicId }) => (topicId < "b" ? SILENT : WRITTEN))).toBeUndefined();
  expect(failAfter(topics, ({ topicId }) => (topicId < "c" ? SILENT : WRITTEN))).toBe(5);
});

test("producers do not speak for consumers, nor consumers for producers", () => {
  for (const activity of [WRITTEN, READ]) expect(failAfter([arrive("a", STEADY, STEADY)], () => activity)).toBe(5);
});

test("topics that are each used seldom are steady together", () => {
  const seldom = ["x....", ".x...", "..x..", "...x.", "....x"].map((samples) => arrive(samples, samples));
  expect(failAfter(seldom, () => SILENT)).toBe(5);
});

test("a trial is late after two samples, and counts once when its clients come", () => {
  const trials = new Trials();
  trials.begin([arrive("a", STEADY)]);
  const seen = [SILENT, SILENT, WRITTEN, WRITTEN].map((activity) => [trials.advance(() => activity, true), trials.isLate]);
  expect(seen).toEqual([
    [0, false],
    [0, true],
    [1, false],
    [0, false],
  ]);
});

test("a younger trial keeps its partitions and goes on when an older one has failed", () => {
  const trials = new Trials();
  const advance = (samples: number): void => {
    for (let count = 0; count < samples; count++) trials.advance(() => SILENT, true);
  };
  trials.begin([arrive("older", STEADY)]);
  advance(4);
  trials.begin([arrive("younger", STEADY)]);
  advance(1);
  const failed = trials.findFailed()!;
  expect(failed.partitions).toEqual([{ topicId: "older", partition: 0 }]);
  trials.close(failed);
  expect(trials.findFailed()).toBeUndefined();
  advance(4);
  expect(trials.findFailed()?.partitions).toEqual([{ topicId: "younger", partition: 0 }]);
});
