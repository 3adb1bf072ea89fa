import { expect, test } from "bun:test";
import type { DeliveryState, StateRange } from "../../../../src/coordinator/share-state-port.ts";
import { EXACT_RANGES, StoredRanges } from "../../../../src/share/state/stored-ranges.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { range } from "./state-world.ts";

const STATES: readonly DeliveryState[] = [0, 2, 3, 4];

test("any order and repetition of changes gives what a plain array of offsets gives", () => {
  const random = new SeededRandom(4);
  const below = (bound: number): number => random.nextInt(bound);
  for (let round = 0; round < 500; round++) {
    const changes = Array.from({ length: 1 + below(12) }, () => {
      const first = below(40);
      return { startOffset: below(3) === 0 ? below(20) : -1, added: range(first, first + below(10), STATES[below(4)]!, below(3)) };
    });
    const startOffset = Math.max(...changes.map((change) => change.startOffset));
    const expected: StateRange[] = [];
    let finishedCount = 0;
    for (let offset = Math.max(0, startOffset); offset < 50; offset++) {
      const covering = changes.map(({ added }) => added).filter((each) => each.firstOffset <= offset && offset <= each.lastOffset);
      const best = covering.sort((left, right) => right.deliveryCount - left.deliveryCount || right.state - left.state)[0];
      if (best === undefined) continue;
      if (best.state === 2 || best.state === 4) finishedCount++;
      const last = expected.at(-1);
      const isJoined = last?.lastOffset === offset - 1 && last.state === best.state && last.deliveryCount === best.deliveryCount;
      expected.push(range(isJoined ? expected.pop()!.firstOffset : offset, offset, best.state, best.deliveryCount));
    }
    for (const order of [changes, changes.toReversed(), [...changes.slice(below(changes.length)), ...changes]]) {
      const stored = new StoredRanges();
      for (const change of order) stored.merge(change.startOffset, [change.added]);
      expect({ startOffset: stored.startOffset, finishedCount: stored.finishedCount, ranges: stored.list() }).toEqual({
        startOffset,
        finishedCount,
        ranges: expected,
      });
    }
  }
});

test("the number of stored ranges stays bounded while the start offset is stuck", () => {
  const stored = new StoredRanges();
  stored.merge(0, []);
  const last = 3 * EXACT_RANGES;
  for (let offset = 1; offset <= last; offset++) stored.merge(0, [range(offset, offset, offset % 2 === 0 ? 2 : 4, 1 + (offset % 3))]);
  stored.merge(0, [range(last + 1, last + 1, 0, 1), range(last - 5, last - 5, 3, 2)]);
  expect(stored.length).toBe(EXACT_RANGES + 1);
  expect(stored.finishedCount).toBe(last);
  expect(stored.list().at(-1)).toEqual(range(last + 1, last + 1, 0, 1));
});

test("one range can fill more gaps than a call has arguments", () => {
  const stored = new StoredRanges();
  const count = 150_000;
  stored.merge(0, [...Array.from({ length: count }, (_, index) => range(2 * index, 2 * index, 2, 2)), range(3 * count, 3 * count, 2, 1)]);
  stored.merge(0, [range(3, 2 * count - 1, 0, 1)]);
  expect(stored.length).toBe(2 * count);
  expect(stored.list().slice(0, 3)).toEqual([range(0, 0, 2, 2), range(2, 2, 2, 2), range(3, 3, 0, 1)]);
  expect(stored.list().at(-1)).toEqual(range(3 * count, 3 * count, 2, 1));
});
