import { expect, test } from "bun:test";
import { Trouble } from "../../../../../src/base/trouble.ts";
import type { ObjectStore } from "../../../../../src/objectstore/object-store.ts";
import type { Lsn } from "../../../../../src/storage/types.ts";
import { BucketTrimmer } from "../../../../../src/storage/wal/sides/bucket-trimmer.ts";
import { ManualClock } from "../../../support/manual-clock.ts";
import { RecordingLogger } from "../../../support/recording-telemetry.ts";

test("a long trim takes several requests, and the next trim deletes what a failed one has left", async () => {
  const requests: (readonly string[])[] = [];
  const deleteKeys: ObjectStore["delete"] = async (keys) => {
    if (requests.push(keys) === 2) throw new Trouble({ code: "store-unavailable", message: "503", retryable: true });
    return [];
  };
  const clock = new ManualClock();
  const bugs: unknown[] = [];
  const store = { delete: deleteKeys } as ObjectStore;
  const trimmer = new BucketTrimmer({ store, clock, logger: new RecordingLogger(), onBug: (bug) => bugs.push(bug) });
  const keys = Array.from({ length: 260 }, (_, at) => `key-${at}`);
  for (const [at, key] of keys.entries()) trimmer.add({ key, endLsn: (at + 1) as Lsn, hasLateCopies: false });
  for (const _ of ["fails", "repeats"]) {
    trimmer.trim(250 as Lsn);
    await new Promise(setImmediate);
  }
  expect(requests).toEqual([keys.slice(0, 100), keys.slice(100, 200), keys.slice(100, 200), keys.slice(200, 250)]);
  expect(bugs).toEqual([]);
});
