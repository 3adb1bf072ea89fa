import { expect, test } from "bun:test";
import { planRelays } from "../../../../src/zones/routes/relay-plan.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

const plan = (held: readonly (number | undefined)[], relays: readonly number[]) => {
  const planned = planRelays(new Map(held.entries()), relays);
  return held.map((_, owner) => planned.get(owner));
};

test("vacant routes go to the relays with the fewest, and the others stay", () => {
  expect(plan([undefined, undefined, undefined], [11, 10])).toEqual([10, 11, 10]);
  expect(plan([10, 10, 12, undefined], [10, 11])).toEqual([10, 10, 11, 11]);
  expect(plan([10], [])).toEqual([undefined]);
});

test("a relay gives up a route only while it has three more than another", () => {
  expect(plan([10, 10], [10, 11])).toEqual([10, 10]);
  expect(plan([10, 10, 10, 10], [10, 11])).toEqual([10, 10, 10, 11]);
});

test("all relays compute the same balanced plan, which stays when it is followed", () => {
  const random = new SeededRandom(1);
  for (let round = 0; round < 500; round++) {
    const relays = [10, 11, 12, 13, 14].slice(random.nextInt(5));
    const held = Array.from({ length: random.nextInt(25) }, () => (random.chance(20) ? undefined : 14 - random.nextInt(1 + (round % 5))));
    const planned = planRelays(new Map(held.entries()), relays);
    const counts = relays.map((relay) => [...planned.values()].filter((each) => each === relay).length);
    expect([planned.size, Math.max(...counts) - Math.min(...counts) < 3]).toEqual([held.length, true]);
    expect(planRelays(new Map([...held.entries()].toReversed()), relays.toReversed())).toEqual(planned);
    expect(planRelays(planned, relays)).toEqual(planned);
  }
});
