/** The fast path for encoding a commit must give the same bytes as the generated encoders. */
import { expect, test } from "bun:test";
import { buildBatches, encodeOffset } from "../../../../src/group/group-records.ts";
import type { OffsetToCommit } from "../../../../src/group/group-types.ts";
import { tryBuildOffsetBatch } from "../../../../src/group/offsets/offset-batch.ts";
import { toCommitted } from "../../../../src/group/offsets/sort-offsets.ts";
import { loadAddon } from "../../../../src/native/load-addon.ts";
import { ZERO_UUID } from "../../../../src/protocol/reader.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

const { crc32c } = loadAddon();
const random = new SeededRandom(95);
const below = (limit: number): number => Math.floor(random.nextFloat() * limit);
const pick = <T>(items: readonly T[]): T => items[below(items.length)] as T;

const NOW_MS = 1_700_000_000_123;
const NAMES = ["g", "orders", "", "größe", "消費者", "\ud800", "x".repeat(47), "x".repeat(249), "x".repeat(600)];
const METADATA = ["", "", "m", "ü", "x".repeat(21), "x".repeat(22), "x".repeat(126), "x".repeat(127), "ü".repeat(500)];
const OFFSETS = [0n, 1n, -1n, 2n ** 40n, 2n ** 63n - 1n, -(2n ** 63n)];
const IDS = [ZERO_UUID, "AAAAAAAAAAAAAAAAAAAADg", "_-zZ09zZ09zZ09zZ09zZ0A"];

function makeOffsets(count: number): OffsetToCommit[] {
  return Array.from({ length: count }, () => ({
    topic: pick(NAMES),
    topicId: pick(IDS),
    partition: below(2 ** 31),
    offset: pick(OFFSETS),
    leaderEpoch: below(100) - 1,
    metadata: pick(METADATA),
  }));
}

function buildSlowly(groupId: string, offsets: OffsetToCommit[], maxBatchBytes: number) {
  const records = offsets.map((at) => encodeOffset(groupId, at, toCommitted(at, NOW_MS)));
  return buildBatches(records, NOW_MS, maxBatchBytes, crc32c);
}

test("a batch equals that of the generated encoders, also after later batches were built", () => {
  const samples = Array.from({ length: 200 }, () => ({ groupId: pick(NAMES), offsets: makeOffsets(pick([1, 1, 2, 5, 70])) }));
  samples.push({ groupId: "g".repeat(9_000), offsets: [{ ...makeOffsets(1)[0]!, metadata: "m".repeat(17_000) }] });
  const batches = samples.map(({ groupId, offsets }) => tryBuildOffsetBatch(groupId, offsets, NOW_MS, 2 ** 24, crc32c));
  for (const [index, { groupId, offsets }] of samples.entries()) expect(buildSlowly(groupId, offsets, 2 ** 24)).toEqual([batches[index]!]);
});

test("it declines exactly the commits that must be split or rejected", () => {
  const offsets = makeOffsets(2);
  const { length } = buildSlowly("g", offsets, 2 ** 24)![0]!.bytes;
  const outcomes = new Set<boolean>();
  for (let maxBatchBytes = length; maxBatchBytes < length + 256; maxBatchBytes++) {
    const fits = buildSlowly("g", offsets, maxBatchBytes)?.length === 1;
    expect(tryBuildOffsetBatch("g", offsets, NOW_MS, maxBatchBytes, crc32c) !== undefined).toBe(fits);
    outcomes.add(fits);
  }
  expect(outcomes.size).toBe(2);
});

test("it declines a commit that exceeds its memory, a name that is too long, and an invalid topic id", () => {
  const offset = { topic: "t", topicId: ZERO_UUID, partition: 0, offset: 1n, leaderEpoch: -1, metadata: "" };
  const build = (groupId: string, offsets: OffsetToCommit[]) => tryBuildOffsetBatch(groupId, offsets, NOW_MS, 2 ** 24, crc32c);
  expect(build("g", new Array(1_000).fill(offset))?.recordCount).toBe(1_000);
  expect(build("g", new Array(10_000).fill(offset))).toBeUndefined();
  expect(build("\ufffd".repeat(11_000), [offset])).toBeUndefined();
  expect(build("g", [{ ...offset, topicId: "no id" }])).toBeUndefined();
});
