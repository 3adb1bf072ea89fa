/** The packed list of aborted transactions, against a plain array, and what it costs. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import type { Crc32c } from "../../../../src/base/crc32c.ts";
import { joinInSteps, PIECE_BYTES } from "../../../../src/base/pieced-bytes.ts";
import { finishSteps, type Steps } from "../../../../src/base/work/steps.ts";
import { decodeCheckpoint, encodeCheckpoint } from "../../../../src/partition/checkpoint-format.ts";
import { type AbortedTransaction, AbortedTransactions, PAGE_ENTRIES } from "../../../../src/partition/producers/aborted-transactions.ts";
import { decodePlain, packAborted, toBytes, unpackAborted } from "../../support/checkpoints.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";
import { abortMany, type Measured, type Shape, USUAL, WIDE } from "./abort-many.ts";

const SHAPES: [string, Shape][] = [
  ["one producer", { producers: 1, base: 0, stride: 1 }],
  ["eight producers", USUAL],
  ["more producers than a page has entries", { producers: 300, base: 0, stride: 2 }],
  ["a transaction that outlasts all others", { ...USUAL, hasLongOne: true }],
  ["ids and distances beyond 32 bits", WIDE],
];

test.each(SHAPES)("searches, copies and trimming agree with a plain array: %s", (_, shape) => {
  for (const count of [0, 1, PAGE_ENTRIES - 1, PAGE_ENTRIES, PAGE_ENTRIES + 1, 5 * PAGE_ENTRIES + 7]) {
    const random = new SeededRandom(count);
    const all = [...abortMany(count, shape, count)];
    const pick = (): number => {
      const { firstOffset = 0, lastOffset = 0 } = all[random.nextInt(count + 1)] ?? all.at(-1) ?? {};
      return Math.max(0, (random.nextInt(2) === 0 ? firstOffset : lastOffset) + random.nextInt(3) - 1);
    };
    const aborted = new AbortedTransactions();
    let plain: AbortedTransaction[] = [];
    for (let round = 0, added = 0; round < 40; round++) {
      const before = { copy: aborted.copy(), plain: [...plain] };
      const fresh = all.slice(added, added + random.nextInt(count + 2));
      added += fresh.length;
      for (const transaction of fresh) aborted.add(transaction);
      plain.push(...fresh);
      const [from, end] = [pick(), pick()].sort((left, right) => left - right) as [number, number];
      const overlapping = plain.filter(({ firstOffset, lastOffset }) => lastOffset >= from && firstOffset < end);
      expect(aborted.list(from, end)).toEqual(overlapping);
      const below = plain.filter(({ lastOffset }) => lastOffset < end);
      const cut = aborted.copy(end);
      expect({ size: cut.size, entries: unpackAborted(cut) }).toEqual({ size: below.length, entries: below });
      if (round % 5 === 4) {
        const start = round === 39 ? Number.MAX_SAFE_INTEGER : Math.min(from, pick(), pick());
        aborted.trimTo(start);
        plain = plain.filter(({ lastOffset }) => lastOffset >= start);
      }
      expect(unpackAborted(aborted)).toEqual(plain);
      expect([aborted.size, aborted.firstMarkerOffset]).toEqual([plain.length, plain[0]?.lastOffset ?? Number.POSITIVE_INFINITY]);
      expect(unpackAborted(before.copy)).toEqual(before.plain);
    }
    expect(aborted.memoryBytes).toBe(0);
  }
});

test.each(SHAPES)("the test of batches finds exactly the aborted ones, in any order: %s", (_, shape) => {
  const all = [...abortMany(3 * PAGE_ENTRIES + 9, shape)];
  const isAborted = packAborted(all).makeSearch();
  const batches = all.flatMap(({ producerId, firstOffset, lastOffset }) =>
    [firstOffset - 1, firstOffset, lastOffset - 1, lastOffset + 1].map((baseOffset) => ({ producerId, baseOffset })),
  );
  const isWrong = (batch: (typeof batches)[number]): boolean =>
    isAborted(batch) !==
    all.some((each) => each.producerId === batch.producerId && each.firstOffset <= batch.baseOffset && batch.baseOffset <= each.lastOffset);
  expect([...batches, ...batches.toSorted((left, right) => left.baseOffset - right.baseOffset)].filter(isWrong)).toEqual([]);
});

test("an entry takes at most 32 bytes, and about as much as is reported", async () => {
  const child = Bun.spawn([process.execPath, join(import.meta.dir, "abort-many.ts")]);
  const measured = (await new Response(child.stdout).json()) as Measured[];
  expect(measured).toHaveLength(4);
  const isWrong = ({ takenBytes, reportedBytes }: Measured): boolean =>
    takenBytes > 32 || takenBytes > 1.5 * reportedBytes || takenBytes < reportedBytes / 1.5;
  expect(measured.filter(isWrong)).toEqual([]);
});

const STATE = { endOffset: 2 ** 40, leaderEpochs: [{ epoch: 3, startOffset: 0 }], producers: [] };

test("a checkpoint has the state at its cut, whatever changes before and while it is encoded", () => {
  const all = [...abortMany(7_000, USUAL)];
  const aborted = packAborted(all.slice(0, 5_000));
  const leaderEpochs = [...STATE.leaderEpochs];
  const checkpoint = encodeCheckpoint({ ...STATE, leaderEpochs, aborted }, tableCrc32c);
  leaderEpochs.push({ epoch: 4, startOffset: 9 });
  encodeCheckpoint({ ...STATE, leaderEpochs, aborted: packAborted() }, tableCrc32c);
  const steps = joinInSteps(checkpoint);
  let step: ReturnType<typeof steps.next>;
  do {
    aborted.add(all[5_000 + (aborted.size % 2_000)]!);
    aborted.trimTo(aborted.firstMarkerOffset + 1_000);
    step = steps.next();
  } while (step.done !== true);
  expect(decodePlain(step.value, tableCrc32c)).toEqual({ ...STATE, aborted: all.slice(0, 5_000) });
  expect(toBytes(checkpoint)).toEqual(step.value);
});

test("a large checkpoint is taken at once, and is encoded and loaded in short steps", () => {
  const count = 20_000;
  let [stepBytes, mostBytes] = [0, 0];
  const counting: Crc32c = (bytes, start, end, seed) => {
    stepBytes += end - start;
    mostBytes = Math.max(mostBytes, stepBytes);
    return tableCrc32c(bytes, start, end, seed);
  };
  const run = <Result>(steps: Steps<Result>): { result: Result; stepCount: number } => {
    for (let stepCount = 1; ; stepCount++) {
      stepBytes = 0;
      const step = steps.next();
      if (step.done === true) return { result: step.value, stepCount };
    }
  };
  const checkpoint = encodeCheckpoint({ ...STATE, aborted: packAborted(abortMany(count, USUAL)) }, counting);
  expect(mostBytes).toBe(0);
  const stored = run(joinInSteps(checkpoint)).result;
  const loaded = run(decodeCheckpoint(stored, counting));
  expect(loaded.result.aborted.size).toBe(count);
  expect(mostBytes).toBeLessThanOrEqual(2 * PIECE_BYTES);
  // The checksum and the entries each take a step for each piece.
  expect(loaded.stepCount).toBeGreaterThanOrEqual(2 * Math.floor(stored.length / PIECE_BYTES));
});

test("a checkpoint whose count of aborted transactions is wrong is damaged, although its checksum fits", () => {
  for (const count of [2, 4, 2 ** 32 - 1]) {
    const bytes = toBytes(encodeCheckpoint({ ...STATE, aborted: packAborted(abortMany(3, USUAL)) }, tableCrc32c));
    const view = new DataView(bytes.buffer);
    view.setUint32(24, count);
    view.setUint32(bytes.length - 4, tableCrc32c(bytes, 0, bytes.length - 4));
    expect(() => finishSteps(decodeCheckpoint(bytes, tableCrc32c))).toThrow("checkpoint cannot be read");
  }
});
