import { expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import { StallWatch } from "../../../../src/cluster/fitness/stall-watch.ts";
import { StoreWork, WORKS } from "../../../../src/cluster/fitness/store-work.ts";
import { Bandwidth } from "../../../../src/flow/network/bandwidth.ts";
import type { ObjectStore } from "../../../../src/objectstore/object-store.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { NO_METRICS, RecordingLogger } from "../../support/recording-telemetry.ts";

const DENIED = new Trouble({ code: "store-access-denied", message: "403", retryable: false });

function watch() {
  const clock = new ManualClock();
  const work = new StoreWork({ clock, bandwidth: new Bandwidth(clock) });
  const answer = (key: string): Promise<unknown> =>
    key.endsWith("hangs") ? new Promise(() => {}) : key.endsWith("fails") ? Promise.reject(DENIED) : Promise.resolve();
  const store = work.watch({ createOnce: answer, get: answer } as unknown as ObjectStore);
  const put = (key: string, bytes = 0, signal?: AbortSignal) =>
    store.createOnce(`cluster/${key}`, new Uint8Array(bytes), signal && { signal }).catch(() => {});
  return { clock, work, store, put, listStalled: () => WORKS.filter((each) => work.findStall(each) !== undefined) };
}

test("each kind of work is judged by itself, and other keys do not count", async () => {
  const { store, put, listStalled } = watch();
  for (const key of ["meta/snapshot/fails", "parcels/fails", "probe/fails"]) await put(key);
  expect(listStalled()).toEqual([]);
  await put("data/fails");
  await Promise.all([put("wal/a"), put("meta/log/1"), store.get("cluster/data/a")]);
  expect(listStalled()).toEqual(["uploads"]);
  await put("data/a");
  expect(listStalled()).toEqual([]);
});

test("failures count from the first one while they are repeated, and not when they are given up or aborted", async () => {
  const { clock, work, put } = watch();
  for (let attempt = 0; attempt < 4; attempt++) {
    await put("data/fails");
    await clock.advance(5_000);
  }
  expect(work.findStall("uploads")).toMatchObject({ forMs: 20_000, key: "data/fails", trouble: DENIED });
  await clock.advance(5_000);
  await put("data/fails", 0, AbortSignal.abort());
  expect(work.findStall("uploads")).toBeUndefined();
});

test("a large request may take longer, and a hang counts from the last success", async () => {
  const { clock, work, put } = watch();
  void put("data/hangs", 4_000_000);
  await clock.advance(5_000);
  expect(work.findStall("uploads")?.forMs).toBe(1_000);
  await put("data/a");
  expect(work.findStall("uploads")).toBeUndefined();
});

test("time in which the process stood still is no stall", async () => {
  const { clock, work, put } = watch();
  const logger = new RecordingLogger();
  const stalls = new StallWatch({ work, sides: undefined, clock, logger, metrics: NO_METRICS });
  void put("meta/log/hangs");
  await clock.advance(60_000);
  expect(stalls.find("log")).toBeUndefined();
  stalls.check();
  expect(stalls.describe("log", 3_000)).toBeUndefined();
});
