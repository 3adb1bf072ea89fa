import { expect, test } from "bun:test";
import { ProgressReports } from "../../../src/recovery/progress-reports.ts";
import type { WalSource } from "../../../src/recovery/wal-sources.ts";
import { MemoryWalDevice } from "../../../src/storage/wal/memory-wal-device.ts";
import { BLANK_POSITION } from "../../../src/storage/wal/open-wal.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { onBug } from "../support/on-bug.ts";
import { tableCrc32c } from "../support/table-crc32c.ts";

async function start() {
  const clock = new ManualClock();
  const reports: string[] = [];
  const progress = new ProgressReports({ clock, onBug, crc32c: tableCrc32c }, () => void reports.push("parent"));
  const source = { seal: async () => new MemoryWalDevice(1 << 20) } as Partial<WalSource> as WalSource;
  const device = await progress.watch(source).seal(BLANK_POSITION);
  /** Returns the reports of the next 10 s. */
  const wait = async (): Promise<string[]> => {
    await clock.advance(10_000);
    return reports.splice(0);
  };
  return { progress, device, reports, wait };
}

test("a scan before the registration is reported to the parent, and only while its reads end", async () => {
  const { device, wait } = await start();
  expect(await wait()).toEqual([]);
  await device.read(0, 4096);
  expect(await wait()).toEqual(["parent"]);
  expect(await wait()).toEqual([]);
});

test("opening partitions is progress, although it reads nothing from the WAL", async () => {
  const { progress, reports, wait } = await start();
  const work = { partitions: { openingProgress: 0 }, storage: { storeTrouble: undefined } };
  progress.work = work;
  progress.report = async () => void reports.push("log");
  work.partitions.openingProgress++;
  expect(await wait()).toEqual(["log"]);
  work.partitions.openingProgress++;
  progress.close();
  expect(await wait()).toEqual([]);
});
