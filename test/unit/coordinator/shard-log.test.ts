import { expect, spyOn, test } from "bun:test";
import type { CheckedBatch } from "../../../src/partition/batch/batch-validation.ts";
import { ManualClock, settle } from "../support/manual-clock.ts";
import { CrashingLog, NOTHING } from "./crashing-log.ts";

test("an append behind a large batch that waits for room does not spin, although its own room is free", async () => {
  const { shardLog, storage } = new CrashingLog(1_000_000, new ManualClock(), NOTHING);
  storage.hasRoom = false;
  shardLog.append([{ bytes: new Uint8Array(100_000) } as CheckedBatch], () => {});
  storage.hasRoom = true;
  const reserve = storage.reserve.bind(storage);
  let asked = 0;
  spyOn(storage, "reserve").mockImplementation((...args) => (++asked > 100 ? Promise.reject(new Error("it spins")) : reserve(...args)));
  const outcome = shardLog.appendInTurn(100, () => "written");
  await settle();
  expect(asked).toBeLessThan(2);
  shardLog.close();
  expect(await outcome).toBeUndefined();
});
