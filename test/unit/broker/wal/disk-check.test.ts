import { expect, test } from "bun:test";
import { makeDiskCheck, UNREADABLE_LIMIT_MS } from "../../../../src/broker/wal/disk-check.ts";
import type { Lsn } from "../../../../src/storage/types.ts";
import { formatWal } from "../../../../src/storage/wal/open-wal.ts";
import { crc32c, deviceBytes } from "../../storage/wal/wal-harness.ts";
import { JournalingWalDevice } from "../../support/journaling-wal-device.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

async function makeDisk() {
  const disk = new JournalingWalDevice(deviceBytes(256));
  const { walId, walEpoch } = await formatWal(disk, crc32c, new SeededRandom(1));
  const wal = { walId, walEpoch, submittedLsn: 0 as Lsn };
  const losses: string[] = [];
  let [nowMs, isAttached] = [0, true];
  const check = makeDiskCheck({
    device: { description: "disk", read: (at, length) => (isAttached ? disk.read(at, length) : Promise.reject(new Error("EIO"))) },
    clock: { monotonicMs: () => nowMs },
    onLost: ({ code, exitCode }) => losses.push(`${code} ${exitCode}`),
    wal,
    crc32c,
  });
  const checkAt = async (atMs: number, state: "attached" | "detached"): Promise<void> => {
    [nowMs, isAttached] = [atMs, state === "attached"];
    await (isAttached ? check() : expect(check()).rejects.toThrow("EIO"));
  };
  return { wal, losses, checkAt };
}

test("a broker that writes nothing ends when its disk stays unreadable", async () => {
  const { losses, checkAt } = await makeDisk();
  await checkAt(0, "detached");
  await checkAt(UNREADABLE_LIMIT_MS - 1, "detached");
  expect(losses).toEqual([]);
  await checkAt(UNREADABLE_LIMIT_MS, "detached");
  expect(losses).toEqual(["wal-failed 70"]);
});

test("failures do not add up across a successful read or a write", async () => {
  const { wal, losses, checkAt } = await makeDisk();
  await checkAt(0, "detached");
  await checkAt(1, "attached");
  await checkAt(UNREADABLE_LIMIT_MS, "detached");
  wal.submittedLsn = 1 as Lsn;
  await checkAt(2 * UNREADABLE_LIMIT_MS, "detached");
  expect(losses).toEqual([]);
});
