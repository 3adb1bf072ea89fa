import { expect, test } from "bun:test";
import { Bandwidth, type Priority } from "../../../src/flow/network/bandwidth.ts";
import type { ObjectStore, StoreCallOptions } from "../../../src/objectstore/object-store.ts";
import { ScheduledStore } from "../../../src/objectstore/scheduled-store.ts";
import { ManualClock } from "../support/manual-clock.ts";

const LARGE = new Uint8Array(2 * 1024 * 1024);

function makeStore() {
  const clock = new ManualClock();
  const bandwidth = new Bandwidth(clock);
  const open = new Map<string, () => void>();
  const inner = { put: (key: string) => new Promise<void>((resolve) => open.set(key, resolve)) } as unknown as ObjectStore;
  const store = new ScheduledStore(inner, bandwidth, "metadata");
  const put = (key: string, priority: Priority, bytes = LARGE, signal = new AbortController().signal) =>
    store.put(key, bytes, { priority, signal });
  const stayFull = async (forMs: number): Promise<void> => {
    for (let ms = 0; ms < forMs; ms += 1_000) {
      bandwidth.noteSideQueued();
      await clock.advance(1_000);
    }
  };
  return { clock, bandwidth, open, put, stayFull };
}

test("nothing waits while the network has room", () => {
  const { open, put } = makeStore();
  for (const priority of ["uploads", "reads", "background"] as const) for (const name of "ab") void put(priority + name, priority);
  expect(open.size).toBe(6);
});

test("on a full network uploads take turns, background work pays first, and the log and small requests never wait", async () => {
  const { bandwidth, open, put, stayFull } = makeStore();
  bandwidth.noteSideQueued();
  void put("merge", "background");
  for (const key of ["first", "second"]) void put(key, "uploads");
  void put("small", "uploads", new Uint8Array(100));
  void put("slot", "metadata");
  await stayFull(5_000);
  expect([...open.keys()]).toEqual(["first", "small", "slot"]);
  open.get("first")!();
  await stayFull(1_000);
  expect([open.has("second"), open.has("merge")]).toEqual([true, false]);
  await stayFull(60_000);
  expect(open.has("merge")).toBe(true);
});

test("a request that is given up while it waits is never sent, and the others begin when the network has room", async () => {
  const { clock, bandwidth, open, put } = makeStore();
  bandwidth.noteSideQueued();
  const givingUp = new AbortController();
  const given = put("given-up", "background", LARGE, givingUp.signal).catch(String);
  void put("next", "background");
  givingUp.abort("enough");
  expect(await given).toBe("enough");
  await clock.advance(15_200);
  expect([...open.keys()]).toEqual(["next"]);
});

test("an upload that is late because it was repeated leaves the window as it is", async () => {
  const { clock, bandwidth, open } = makeStore();
  const windowBytes = bandwidth.uploads.window.bytes;
  const inner = {
    put: (key: string, _bytes: Uint8Array, { progress }: StoreCallOptions) => {
      for (const _attempt of [1, 2]) progress?.beginAttempt();
      return new Promise<void>((resolve) => open.set(key, resolve));
    },
  } as unknown as ObjectStore;
  const stored = new ScheduledStore(inner, bandwidth, "uploads").put("hung", LARGE);
  await clock.advance(30_000);
  open.get("hung")!();
  await stored;
  expect(bandwidth.uploads.window.bytes).toBe(windowBytes);
});
