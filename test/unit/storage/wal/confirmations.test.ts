import { describe, expect, test } from "bun:test";
import { ignoreTrouble, Trouble } from "../../../../src/base/trouble.ts";
import type { Lsn } from "../../../../src/storage/types.ts";
import { BILLED_CALLS_PER_S, BILLED_WINDOW_S, CONFIRM_WITHIN_MS, Confirmations } from "../../../../src/storage/wal/confirmations.ts";
import { confirmHeader, DEVICE_TAKEN } from "../../../../src/storage/wal/header-store.ts";
import { MemoryWalDevice } from "../../../../src/storage/wal/memory-wal-device.ts";
import { formatWal } from "../../../../src/storage/wal/open-wal.ts";
import { ManualClock, settle } from "../../support/manual-clock.ts";
import { onBug } from "../../support/on-bug.ts";
import { NO_METRICS, RecordingLogger } from "../../support/recording-telemetry.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { crc32c, deviceBytes, openTestWal } from "./wal-harness.ts";

function setUp({ isBilled = true } = {}) {
  const [clock, logger] = [new ManualClock(), new RecordingLogger()];
  const calls: PromiseWithResolvers<void>[] = [];
  const listeners: ((lsn: Lsn) => void)[] = [];
  const wal = { submittedLsn: 0 as Lsn, onReleased: (listener: (lsn: Lsn) => void) => void listeners.push(listener) };
  const confirm = () => calls[calls.push(Promise.withResolvers()) - 1]!.promise;
  const confirmations = new Confirmations({ wal, confirm, isBilled: () => isBilled, clock, logger, metrics: NO_METRICS, onBug });
  /** The outcome of each `ask`, or undefined while it waits. */
  const outcomes: (boolean | undefined)[] = [];
  const ask = (arrival = confirmations.noteArrival()) => {
    const index = outcomes.push(undefined) - 1;
    confirmations.confirm(arrival).then((outcome) => outcomes.splice(index, 1, outcome));
  };
  const answer = (index: number) => {
    calls[index]?.resolve();
    return settle();
  };
  const release = (lsn: number) => {
    for (const listener of listeners) listener(lsn as Lsn);
    return settle();
  };
  return { clock, logger, calls, wal, confirmations, outcomes, ask, answer, release };
}

describe("a confirmation", () => {
  test("comes only from a call that began after the arrival, and waiting requests share that call", async () => {
    const { calls, outcomes, ask, answer } = setUp();
    for (let count = 0; count < 3; count++) ask();
    await answer(0);
    expect(outcomes).toEqual([true, undefined, undefined]);
    await answer(1);
    expect([outcomes, calls.length]).toEqual([[true, true, true], 2]);
  });

  test("needs no call for a request that was queued while an earlier one was confirmed", async () => {
    const { calls, confirmations, outcomes, ask, answer } = setUp();
    const queued = confirmations.noteArrival();
    ask();
    await answer(0);
    ask(queued);
    await settle();
    expect([outcomes, calls.length]).toEqual([[true, true], 1]);
  });

  test("comes from the release of a commit only if that was submitted after the arrival", async () => {
    const { wal, outcomes, ask, release } = setUp();
    wal.submittedLsn = 4 as Lsn;
    ask();
    await release(4);
    expect(outcomes).toEqual([undefined]);
    wal.submittedLsn = 5 as Lsn;
    await release(5);
    expect(outcomes).toEqual([true]);
  });

  test("is tried again after a failure and beside a call that hangs, and is given up at its deadline with the reason", async () => {
    const { clock, logger, calls, outcomes, ask, answer } = setUp();
    ask();
    await clock.advance(500);
    await answer(1);
    expect(outcomes).toEqual([true]);
    ask();
    calls[2]!.reject(new Trouble({ code: "store-unavailable", message: "503", retryable: true }));
    await settle();
    await clock.advance(CONFIRM_WITHIN_MS);
    expect([outcomes, calls.length]).toEqual([[true, false], 6]);
    expect(logger.events).toMatchObject([{ event: "broker.unconfirmed", fields: { reason: "503" } }]);
  });

  test.each([
    [true, BILLED_CALLS_PER_S * (BILLED_WINDOW_S + 20)],
    [false, 2_000],
  ])("for a client that asks every 10 ms for 20 s: billed %p, %d calls at most", async (isBilled, most) => {
    const { clock, calls, outcomes, ask, answer } = setUp({ isBilled });
    for (let turn = 0; turn < 2_000; turn++) {
      ask();
      await answer(calls.length - 1);
      await clock.advance(10);
    }
    expect(calls.length).toBeWithin(most - 5, most + 1);
    expect(outcomes).not.toContain(false);
  });
});

test("a device confirms its opening until it is opened again or formatted", async () => {
  const device = new MemoryWalDevice(deviceBytes(256));
  const { wal } = await openTestWal(device);
  await wal.noteMetadataSlot(0, "h0");
  await confirmHeader(device, crc32c, wal);
  const { wal: next } = await openTestWal(device);
  await expect(confirmHeader(device, crc32c, wal)).rejects.toMatchObject({ code: DEVICE_TAKEN, exitCode: 70 });
  await formatWal(device, crc32c, new SeededRandom(8));
  await openTestWal(device);
  await expect(confirmHeader(device, crc32c, wal)).rejects.toMatchObject({ code: DEVICE_TAKEN });
  await expect(confirmHeader(device, crc32c, next)).rejects.toMatchObject({ code: DEVICE_TAKEN });
});

test("a probe of the volume does not overwrite the header of a later opening", async () => {
  const device = new MemoryWalDevice(deviceBytes(256));
  const { wal } = await openTestWal(device);
  await wal.rewriteHeader();
  const { wal: next } = await openTestWal(device);
  for (let probe = 0; probe < 4; probe++) await wal.rewriteHeader().catch(ignoreTrouble);
  await expect(confirmHeader(device, crc32c, wal)).rejects.toMatchObject({ code: DEVICE_TAKEN });
  await confirmHeader(device, crc32c, next);
});
