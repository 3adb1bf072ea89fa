import { expect, test } from "bun:test";
import { OffsetLedger } from "../../../../src/bench/check/offset-ledger.ts";

const RECORDS = 100_000;
/** As after a lost WAL of Weir. */
const toOffset = (sequence: number): number => (sequence < RECORDS / 2 ? sequence : sequence + 2 ** 32);

function fill(): OffsetLedger {
  const ledger = new OffsetLedger(1);
  for (let first = 0; first < RECORDS; first += 100)
    ledger.add(0, { partition: 0, firstSequence: first, count: 100, baseOffset: toOffset(first), timestampMs: first, bytes: 1_000 });
  return ledger;
}

function read(ledger: OffsetLedger, findOffset: (sequence: number) => number, from = 0) {
  for (let sequence = from; sequence < RECORDS; sequence++) ledger.noteFound(0, 0, sequence, findOffset(sequence));
  return ledger.compare(0);
}

test("the number of spans is bounded, and records at their offsets match", () => {
  const ledger = fill();
  expect(ledger.listSpans(0).length).toBeLessThanOrEqual(1_024);
  expect(read(ledger, toOffset)).toEqual({ matchingCount: RECORDS, differing: [] });
});

test("two records that have changed places make their span differ", () => {
  const { differing } = read(fill(), (sequence) => toOffset({ 300: 301, 301: 300 }[sequence] ?? sequence));
  expect(differing).toMatchObject([{ first: 256, last: 383 }]);
});

test("a span that is partly deleted neither matches nor differs", () => {
  const ledger = fill();
  ledger.noteSkipped(0, 0, 300);
  expect(read(ledger, toOffset, 300)).toEqual({ matchingCount: RECORDS - 384, differing: [] });
});

test("spans stay narrow in an endless run with retention", () => {
  const ledger = new OffsetLedger(1);
  for (let first = 0; first < RECORDS; first += 100) {
    ledger.add(0, { partition: 0, firstSequence: first, count: 100, baseOffset: first, timestampMs: 0, bytes: 0 });
    ledger.forgetBelow(0, first - 500);
  }
  expect(ledger.listSpans(0)).toHaveLength(600);
});
