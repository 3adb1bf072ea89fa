/** Simultaneous creates of one key: what is a breach, and what is only trouble. */
import { expect, test } from "bun:test";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import type { PutResult } from "../../../src/objectstore/object-store.ts";
import { raceCreates } from "../../../src/objectstore/race-probe.ts";
import { storeTrouble } from "../../../src/objectstore/troubles.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { SeededRandom } from "../support/seeded-random.ts";

type Create = (store: MemoryStore, key: string, bytes: Uint8Array) => Promise<PutResult>;
const honest: Create = (store, key, bytes) => MemoryStore.prototype.createOnce.call(store, key, bytes);
const fail = (code: "store-conflict" | "store-outcome-unknown" | "store-unavailable"): never => {
  throw storeTrouble(code, { store: "s", operation: "createOnce", key: "k", detail: "" });
};

const CASES: readonly [string, string, Create][] = [
  ["is atomic", "passed", honest],
  ["answers losers with 409", "passed", async (store, key, bytes) => (bytes[0] === 3 ? honest(store, key, bytes) : fail("store-conflict"))],
  [
    "loses the winner's answer",
    "passed",
    async (store, key, bytes) =>
      (await honest(store, key, bytes)).outcome === "created" ? fail("store-outcome-unknown") : { outcome: "exists" },
  ],
  ["is away", "store-unavailable", async () => fail("store-unavailable")],
  [
    "looks first and writes later",
    "store-no-conditional-writes",
    async (store, key, bytes) =>
      (await store.head(key)) ? { outcome: "exists" } : store.put(key, bytes).then(() => ({ outcome: "created" })),
  ],
  [
    "stores a loser's bytes",
    "store-no-conditional-writes",
    (store, key, bytes) => store.put(key, bytes).then(() => ({ outcome: bytes[0] === 0 ? "created" : "exists" })),
  ],
];

test.each(CASES)("racing creates at a store that %s end with %s, and leave no object behind", async (_, expected, create) => {
  const store = new MemoryStore(new ManualClock());
  store.createOnce = (key, bytes) => create(store, key, bytes);
  const outcome = await raceCreates(store, new SeededRandom(1)).then(
    () => "passed",
    ({ code }) => code,
  );
  expect({ outcome, objects: (await store.list("")).objects }).toEqual({ outcome: expected, objects: [] });
});

test.each([
  ["once, by a sweep", [1], "passed"],
  ["in two races that are not consecutive", [1, 4], "store-no-conditional-writes"],
])("the winner's object disappears %s", async (_, races, expected) => {
  const store = new MemoryStore(new ManualClock());
  const keys = new Set<string>();
  store.createOnce = async (key, bytes) => {
    keys.add(key);
    if (races.includes(keys.size) && bytes[0] === 5) await store.delete([key]);
    return honest(store, key, bytes);
  };
  const outcome = await raceCreates(store, new SeededRandom(1)).then(
    () => "passed",
    ({ code }) => code,
  );
  expect(outcome).toBe(expected);
});
