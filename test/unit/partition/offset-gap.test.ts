/** Billions of offsets in few bytes are a gap only if the offsets were skipped, and not if log compaction has thinned them out. */
import { expect, test } from "bun:test";
import { countRecords, subtractGaps } from "../../../src/base/collections/offset-gaps.ts";
import type { PartitionState } from "../../../src/metadata/entities.ts";
import { RangeRun } from "../../../src/metadata/range-run.ts";
import { LEADER_EPOCH_DISTANCE } from "../../../src/metadata/topics/copied-topics.ts";
import { findStoredGaps } from "../../../src/metadata/topics/stored-gaps.ts";
import { LeaderEpochs } from "../../../src/partition/leader-epochs.ts";
import { findGaps } from "../../../src/partition/offset-gap.ts";

const GAP = 2 ** 32;
const COPY_EPOCH = LEADER_EPOCH_DISTANCE + 9;
const OBJECT = { number: 0, key: "a", sizeBytes: 1, nodeId: 1, walId: "w" };

interface Partition {
  /** The end offsets of the uploaded ranges. Each has 10 kB. */
  readonly ends: readonly number[];
  readonly compactedEndOffset?: number;
  readonly logStartOffset?: number;
  readonly highWatermark?: number;
  readonly epochs?: readonly (readonly [epoch: number, startOffset: number])[];
  readonly leaderEpoch?: number;
}

/** Returns the lag from `offset` on at a broker that has only the metadata, and at the leader with its open log. */
function findLag(partition: Partition, offset: number): { closed: number; open: number } {
  const { ends, compactedEndOffset, logStartOffset = 0, epochs: starts = [[0, 0]] } = partition;
  const committedEndOffset = ends.at(-1) ?? 0;
  const { highWatermark = committedEndOffset, leaderEpoch = starts.at(-1)![0] } = partition;
  const ranges = ends.reduce(
    (run, endOffset, at) => run.append({ baseOffset: ends[at - 1] ?? 0, endOffset, maxTimestampMs: 0, sizeBytes: 10_000, object: OBJECT }),
    RangeRun.EMPTY,
  );
  const state = { ranges, logStartOffset, committedEndOffset, compactedEndOffset } as PartitionState;
  const view = { committedEndOffset, ...findStoredGaps(state) };
  const epochs = new LeaderEpochs();
  for (const [epoch, startOffset] of starts) epochs.assign(epoch, startOffset);
  epochs.trimTo(logStartOffset);
  const epochOf = (at: number) => epochs.epochOf(at);
  const log = { logStartOffset, highWatermark, leaderEpoch, epochOf, endOfEpoch: (epoch: number) => epochs.endOf(epoch, highWatermark) };
  const open = countRecords(offset, highWatermark, findGaps(log, view));
  expect(subtractGaps(highWatermark - offset, offset, findGaps(log, view))).toBe(open);
  return { closed: countRecords(offset, committedEndOffset, findGaps(undefined, view)), open };
}

const LENGTHS = [2 ** 31, 2 ** 31 + 1_000, 3_000_000_000, GAP + 60_000, 5_000_000_000, 3 * GAP + 1_000_000];

test.each(LENGTHS)("a compacted range of %d offsets is no gap", (end) => {
  for (const epochs of [
    [[0, 0]],
    [
      [0, 0],
      [1, end],
    ],
  ] as const) {
    for (const offset of [0, 1_000_000_000, end - 5]) {
      const lag = end - offset;
      expect(findLag({ ends: [end], compactedEndOffset: end, epochs }, offset)).toEqual({ closed: lag, open: lag });
    }
  }
});

test("the same ranges are judged anew when the compacted end changes", () => {
  const ranges = RangeRun.EMPTY.append({ baseOffset: 0, endOffset: GAP + 9, maxTimestampMs: 0, sizeBytes: 900, object: OBJECT });
  const state = { ranges, logStartOffset: 0, committedEndOffset: GAP + 9 } as PartitionState;
  const found = [state, { ...state, compactedEndOffset: GAP + 9 }, state].map((each) => findStoredGaps(each)?.gaps);
  expect(found).toEqual([[[0, GAP + 9]], undefined, [[0, GAP + 9]]]);
});

test("a copy of a compacted topic has no gap, before and after its upload", () => {
  const [end, lag] = [5_000_000_000, 2_000_000_000];
  const copy = { epochs: [[4, 0]], leaderEpoch: COPY_EPOCH } as const;
  expect(findLag({ ...copy, ends: [end] }, end - lag)).toEqual({ closed: lag, open: lag });
  expect(findLag({ ...copy, ends: [100], highWatermark: end }, end - lag).open).toBe(lag);
  expect(
    findLag(
      {
        ...copy,
        ends: [end],
        epochs: [
          [4, 0],
          [5, end - 1],
        ],
      },
      end - lag,
    ).open,
  ).toBe(lag);
});

test("a copy that begins at a high offset of its source has no gap there, but has the source's later one", () => {
  const start = 5_000_000_000;
  expect(findLag({ ends: [start + 150], logStartOffset: start }, start)).toEqual({ closed: 150, open: 150 });
  expect(findLag({ ends: [70_000 + GAP + 150], logStartOffset: 70_000 }, 70_000)).toEqual({ closed: 150, open: 150 });
});

test("the leader finds a gap that compaction has joined with its neighbours, beside one that only the metadata shows", () => {
  const first = 300_000_000 + GAP + 50;
  const epochs = [
    [0, 0],
    [1, 300_000_000],
    [2, 300_000_000 + GAP],
  ] as const;
  expect(findLag({ ends: [first], compactedEndOffset: first, epochs }, 299_999_900).open).toBe(150);
  expect(findLag({ ends: [first, first + GAP + 7], compactedEndOffset: first, epochs }, 299_999_900).open).toBe(157);
});

test("the leader finds a copied gap in a compacted range", () => {
  const end = 9_000_000 + GAP + 50;
  const epochs = [
    [4, 0],
    [6, end - 50],
  ] as const;
  expect(findLag({ ends: [end], compactedEndOffset: end, epochs, leaderEpoch: COPY_EPOCH }, 8_999_900).open).toBe(150);
});
