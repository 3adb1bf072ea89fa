import { expect, test } from "bun:test";
import { WholeObjects } from "../../../../src/maintenance/paging/whole-objects.ts";
import type { TopicState } from "../../../../src/metadata/entities.ts";
import type { SegmentIndex } from "../../../../src/storage/segment/segment-index.ts";

/** For each stream its topic, its partition and the borders of its blocks. */
type Section = readonly [string, number, ...number[]];

function isWhole(sections: readonly Section[], topic: Partial<TopicState> = {}): boolean | undefined {
  const blocks: { baseOffset: number; endOffset: number }[] = [];
  const streams = sections.map(([topicId, partition, ...borders]) => {
    const firstBlock = blocks.length;
    for (const [at, endOffset] of borders.slice(1).entries()) blocks.push({ baseOffset: borders[at]!, endOffset });
    return { stream: { topicId, partition }, firstBlock, blockCount: blocks.length - firstBlock };
  });
  const index = { streamCount: streams.length, getStream: (at: number) => streams[at], getBlock: (at: number) => blocks[at] };
  const object = { number: 1, key: "object", sizeBytes: 1, nodeId: 1, walId: "wal" };
  const range = { object, baseOffset: 10, endOffset: 20, maxTimestampMs: 0, sizeBytes: 1 };
  const wholeObjects = new WholeObjects(() => 0);
  const ask = () => wholeObjects.isWhole({ topicId: "a", ...topic } as TopicState, 0, range);
  expect(ask()).toBeUndefined();
  wholeObjects.note(object, index as unknown as SegmentIndex);
  return ask();
}

test("an object is whole if all its blocks lie within the range", () => {
  expect(isWhole([["a", 0, 10, 15, 20]])).toBe(true);
  expect(isWhole([["a", 0, 12, 20]])).toBe(true);
  expect(isWhole([["a", 0, 9, 15, 20]])).toBe(false);
  expect(isWhole([["a", 0, 10, 15, 21]])).toBe(false);
});

test("blocks of another stream count, and its checkpoint does not", () => {
  const own: Section = ["a", 0, 10, 20];
  expect(isWhole([own, ["b", 0, 10, 20]])).toBe(false);
  expect(isWhole([["a", 1, 10, 20]])).toBe(false);
  expect(isWhole([own, ["b", 0]])).toBe(true);
});

test("a fork's older objects hold its blocks under the source's id", () => {
  const fork = { sources: [{ topicId: "source", objectNumber: 2, endOffsets: [20] }] };
  expect(isWhole([["source", 0, 10, 20]], { fork })).toBe(true);
  expect(isWhole([["source", 0, 10, 20]])).toBe(false);
});
