import { describe, expect, test } from "bun:test";
import { MemoryBudget } from "../../../src/storage/cache/memory-budget.ts";
import type { RecordsSlice } from "../../../src/storage/types.ts";
import { RelayBuffers } from "../../../src/zones/relay-buffers.ts";
import { RelayedSlices } from "../../../src/zones/relayed-slices.ts";
import { BusyClock } from "./busy-clock.ts";

function setUp() {
  const clock = new BusyClock();
  const budget = new MemoryBudget(100);
  const slices = new RelayedSlices(budget, new RelayBuffers(clock), clock);
  const load = async (fill: number, canReadAgain: boolean, withinMs = 0) => {
    const read = async (target: Uint8Array) => target.fill(fill).length === 60;
    const loading = slices.load({ firstOffset: 0, nextOffset: 1, sizeBytes: 60, read, canReadAgain });
    await clock.advance(withinMs);
    return (Bun.peek.status(loading) === "pending" ? "pending" : await loading) as RecordsSlice;
  };
  return { clock, budget, load };
}

test("records from a lane wait for room only up to the size of the budget", async () => {
  const { load } = setUp();
  const outcomes: unknown[] = [];
  for (let count = 0; count < 4; count++) outcomes.push(await load(count, false));
  expect(outcomes.slice(1)).toEqual(["pending", "pending", "no-room"]);
});

describe("a consumer that does not read", () => {
  test("gives its memory to one that waits, and gets the same records when it goes on", async () => {
    const { budget, load } = setUp();
    const stalled = await load(1, true);
    const other = await load(2, true, 1_000);
    expect([stalled.tryView?.(0), other.tryView?.(59)]).toEqual([undefined, Uint8Array.of(2)]);
    other.release();
    await stalled.load();
    expect(stalled.tryView?.(59)).toEqual(Uint8Array.of(1));
    stalled.release();
    expect(budget.usedBytes).toBe(0);
  });

  test("keeps it as long as nobody waits", async () => {
    const { clock, load } = setUp();
    const stalled = await load(1, true);
    await clock.advance(20_000);
    expect(stalled.tryView?.(59)).toEqual(Uint8Array.of(1));
  });

  test("keeps records without a parcel for ten seconds, and then loses its connection", async () => {
    const { clock, load } = setUp();
    const stalled = await load(1, false);
    expect<unknown>(await load(2, true, 2_000)).toBe("no-room");
    await clock.advance(8_000);
    expect((await load(2, true)).sizeBytes).toBe(60);
    await expect(stalled.load()).rejects.toMatchObject({ code: "relay-records-dropped" });
  });
});
