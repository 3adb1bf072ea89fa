import { expect, test } from "bun:test";
import { findYieldedPages, type PageRules, planPageIns, planPageOuts } from "../../../../src/maintenance/paging/page-plan.ts";
import { CowMap } from "../../../../src/metadata/cow-map.ts";
import { ObjectMap } from "../../../../src/metadata/edits/object-map.ts";
import type { ObjectState, PartitionState, TopicState } from "../../../../src/metadata/entities.ts";
import { ClusterImage } from "../../../../src/metadata/image.ts";
import { type RangeEntry, RangeRun } from "../../../../src/metadata/range-run.ts";
import { MAX_EMPTY_OFFSETS } from "../../../../src/partition/batch/empty-batch.ts";
import { BATCH_HEADER_BYTES } from "../../../../src/protocol/record-batch.ts";
import { yieldedKey } from "../../../../src/storage/upload/object-keys.ts";
import { makeImage } from "../../support/make-image.ts";

/** Every range has as many offsets as a gap. */
const SPAN = MAX_EMPTY_OFFSETS;
const FORK_NUMBER = 1_000;
const HIDDEN = { hiddenAtMs: 0, cause: "retention", slot: 1, sizeBytes: 0, oldestMs: 0 };

/** A digit is a depth. g: a gap. s: its object is shared. n: not final. u: unfit. y: yielded. Y: a page with such objects. */
function rangesOf(shape: string): RangeEntry[] {
  return [...shape].map((kind, at) => {
    const depth = kind === "Y" ? 1 : Number(kind);
    const page = depth > 0 ? { depth, hash: "", objectCount: 3, storedBytes: 3, hasYielded: kind === "Y" } : undefined;
    const key = kind === "y" ? yieldedKey(`y${at}`) : `${kind}${at}`;
    const object = { number: at, key, sizeBytes: 1, nodeId: 1, walId: "wal", page };
    return {
      baseOffset: at * SPAN,
      endOffset: (at + 1) * SPAN,
      maxTimestampMs: 1,
      sizeBytes: kind === "g" ? BATCH_HEADER_BYTES : 1,
      object,
    };
  });
}

function logOf(topicId: string, shape: string, own: Partial<PartitionState> = {}, topic: Partial<TopicState> = {}): TopicState {
  const ranges = rangesOf(shape).reduce((run, range) => run.append(range), RangeRun.EMPTY);
  const endOffset = shape.length * SPAN;
  const checkpoint = { object: { number: FORK_NUMBER, key: "checkpoint", sizeBytes: 1, nodeId: 1, walId: "wal" }, endOffset };
  const partition = {
    ownerNodeId: 1,
    ownerWalId: "wal",
    leaderEpoch: 0,
    logStartOffset: 0,
    committedEndOffset: endOffset,
    ranges,
    checkpoint,
  };
  const partitions = [{ ...partition, ...own }];
  return {
    topicId,
    name: topicId,
    tenantName: undefined,
    partitionCount: 1,
    replicationFactor: 1,
    isInternal: false,
    configs: new Map(),
    partitions,
    ...topic,
  };
}

function forkedAt(rangeCount: number): Partial<TopicState> {
  return { fork: { sources: [{ topicId: "a", objectNumber: FORK_NUMBER, endOffsets: [rangeCount * SPAN] }] } };
}

function imageOf(topics: readonly TopicState[]): ClusterImage {
  const [live, hidden, objects] = [CowMap.empty<TopicState>().edit(), CowMap.empty<TopicState>().edit(), new Map<string, ObjectState>()];
  for (const topic of topics) {
    (topic.hidden === undefined ? live : hidden).set(topic.topicId, topic);
    for (const { object } of topic.partitions[0]!.ranges) {
      const references = (objects.get(object.key)?.references ?? Number(object.key.startsWith("s"))) + 1;
      objects.set(object.key, { object, references });
    }
  }
  const table = ObjectMap.EMPTY.edit();
  for (const state of objects.values()) table.set(state);
  const { parts } = makeImage({ brokers: [] });
  return new ClusterImage({ ...parts, topicsById: live.done(), hiddenById: hidden.done(), objects: table.done() });
}

/** The runs as "first index-last index". */
function plan(topics: readonly TopicState[], topicId = "a", rules: Partial<PageRules> = {}): string[] {
  const isFinal = ({ object }: RangeEntry): boolean => !object.key.startsWith("n");
  const isUnfit = ({ object }: RangeEntry): boolean => object.key.startsWith("u");
  const runs = planPageOuts(imageOf(topics), { topicId, partition: 0 }, { width: 3, isFinal, isUnfit, ...rules });
  return runs.map((run) => `${run[0]!.baseOffset / SPAN}-${run.at(-1)!.baseOffset / SPAN}`);
}

const SHAPES: Record<string, readonly [string, ...string[]]> = {
  "neither the first ranges nor the newest one leave": ["000000"],
  "full runs leave, and the rest waits": ["000000000000", "3-5", "6-8"],
  "pages of equal depth leave in turn": ["0002111100", "4-6"],
  "what was paged in at the front stays": ["0001122300"],
  "a short run between deeper pages leaves": ["00020211200", "4-4", "6-7"],
  "a short run between ranges that stay leaves": ["000s00u0s0", "4-5"],
  "a short run beside a range that is not final waits for it": ["000100n0010"],
  "a page does not end with a gap": ["00000gg0000", "3-7"],
  "neither does a short one": ["00010g10", "4-4"],
  "a gap at the front does not count among the first ranges": ["gg000000"],
};
for (const [title, [shape, ...runs]] of Object.entries(SHAPES)) test(title, () => expect(plan([logOf("a", shape)])).toEqual(runs));

test("nothing leaves of an internal topic", () => {
  expect(plan([logOf("a", "0000000")])).toEqual(["3-5"]);
  for (const topic of [{ isInternal: true }, { name: "_schemas" }]) expect(plan([logOf("a", "0000000", {}, topic)])).toEqual([]);
});

test("ranges above the checkpoint stay, and so does its object", () => {
  const shape = "0000000000000";
  const checkpointIn = (at: number) => ({ checkpoint: { object: rangesOf(shape)[at]!.object, endOffset: (at + 1) * SPAN } });
  expect(plan([logOf("a", shape, checkpointIn(8))])).toEqual(["3-5"]);
  expect(plan([logOf("a", shape, { checkpoint: undefined })])).toEqual([]);
});

test("ranges stay where log compaction can be undone, where it has ended, and where it has a deadline", () => {
  const shape = "0000000000000";
  const step = { slot: 1, replacedAtMs: 0, compactedEndOffset: 0, forkLimitOffset: 0, ranges: rangesOf(shape).slice(3, 5) };
  expect(plan([logOf("a", shape, { uncleaned: [step] })])).toEqual(["5-7", "8-10"]);
  const compacted = [logOf("a", shape, { compactedEndOffset: 8 * SPAN })];
  expect(plan(compacted)).toEqual(["3-5", "8-10"]);
  expect(plan(compacted, "a", { holdsDirty: true })).toEqual(["3-5"]);
});

test("one of the forks that share a run writes its page, and spares the first ranges of all", () => {
  const shape = "00000000000";
  const late = logOf("b", shape, { logStartOffset: 2 * SPAN }, forkedAt(11));
  expect([plan([logOf("a", shape), late]), plan([logOf("a", shape), late], "b")]).toEqual([["5-7"], []]);
});

test("a hidden fork pages out only what no topic has, final or not", () => {
  const shape = "000nnn00000000";
  const ranges = logOf("a", shape).partitions[0]!.ranges.dropBelow(7 * SPAN);
  const hidden = logOf("0", shape, {}, { ...forkedAt(14), hidden: HIDDEN });
  const topics = [logOf("a", shape, { ranges, logStartOffset: 7 * SPAN }), hidden];
  expect([plan(topics, "0"), plan(topics)]).toEqual([["3-5"], ["10-12"]]);
});

test("a page that a fork may have cut does not become a member", () => {
  expect(plan([logOf("b", "0001110", {}, forkedAt(5))], "b")).toEqual([]);
  expect(plan([logOf("b", "0001110", {}, forkedAt(7))], "b")).toEqual(["3-5"]);
});

test("while processors are spare, a limited number of uncompressed objects is in the image", () => {
  const count = (shape: string): number => findYieldedPages(imageOf([logOf("a", shape)]), { topicId: "a", partition: 0 }, 3).length;
  expect([count(`1Y${"y".repeat(23)}`), count(`1Y${"y".repeat(24)}`)]).toEqual([1, 0]);
  expect(plan([logOf("a", "000yyy0")])).toEqual(["3-5"]);
  expect(plan([logOf("a", `000${"y".repeat(30)}0`)], "a", { holdsYielded: true })).toEqual(["30-32"]);
});

test("a page returns if it is first, contains the log start, or ends a fork's shared part (rule I4)", () => {
  const due = (topic: TopicState): number[] =>
    planPageIns(imageOf([topic]), { topicId: topic.topicId, partition: 0 }).map(({ baseOffset }) => baseOffset / SPAN);
  expect(due(logOf("a", "0110"))).toEqual([]);
  expect(due(logOf("a", "1110"))).toEqual([0]);
  expect(due(logOf("a", "g110"))).toEqual([1]);
  expect(due(logOf("a", "0110", { logStartOffset: SPAN + 1 }))).toEqual([1]);
  expect(due(logOf("b", "0110", {}, forkedAt(3)))).toEqual([2]);
  expect(due(logOf("b", "1110", {}, { ...forkedAt(3), hidden: HIDDEN }))).toEqual([]);
});

test("fewer of the first ranges stay if the rules say so, and a page that was paged in does not leave again", () => {
  expect(plan([logOf("a", "00000")], "a", { keptCount: 1 })).toEqual(["1-3"]);
  expect(plan([logOf("a", "000110")], "a", { keptCount: 1 })).toEqual([]);
});
