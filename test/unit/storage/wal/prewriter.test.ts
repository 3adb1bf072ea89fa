import { describe, expect, test } from "bun:test";
import { WAL_BLOCK_BYTES } from "../../../../src/storage/wal/wal-device.ts";
import { JournalingWalDevice } from "../../support/journaling-wal-device.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { appendOne, deviceBytes, entryOf, makePayload, openTestWal, TOPIC_A, tryAppend } from "./wal-harness.ts";

const STREAM = { topicId: TOPIC_A, partition: 0 };
const BLOCKS = 1024;

async function open() {
  const device = new JournalingWalDevice(deviceBytes(BLOCKS));
  const opened = await openTestWal(device, { prewrites: true, ring: new Uint8Array(512 * WAL_BLOCK_BYTES) });
  const first = device.journal.length;
  let offset = 0;
  const commit = async (bytes: number): Promise<void> => {
    appendOne(opened.wal, entryOf(STREAM, offset, makePayload(offset++, bytes)));
    await opened.clock.settle();
  };
  const listWrites = () => device.journal.slice(first).filter((entry) => entry.kind === "write");
  const listZeros = () => listWrites().filter(({ bytes }) => bytes.every((byte) => byte === 0));
  return { ...opened, device, commit, listWrites, listZeros };
}

describe("zeros ahead of the head", () => {
  test("small commits land on blocks that were written before, and the second lap gets no zeros", async () => {
    const { wal, commit, listWrites, listZeros } = await open();
    for (let index = 0; index < 2 * BLOCKS; index++) {
      await commit(100);
      wal.trimTo(await wal.cut().durable);
    }
    const written = new Set<number>();
    let firstWrites = 0;
    for (const { deviceOffset, bytes } of listWrites()) {
      const isZeros = bytes.length > WAL_BLOCK_BYTES;
      for (let at = deviceOffset; at < deviceOffset + bytes.length; at += WAL_BLOCK_BYTES) {
        if (isZeros) expect(written.has(at)).toBe(false);
        else if (!written.has(at)) firstWrites += 1;
        written.add(at);
      }
    }
    expect(listZeros().length).toBeGreaterThan(0);
    expect(firstWrites).toBeLessThan(100);
  });

  test("large commits get none", async () => {
    const { commit, listZeros } = await open();
    for (let index = 0; index < 40; index++) await commit(40_000);
    expect(listZeros()).toEqual([]);
  });

  test("a failed piece fails no commit", async () => {
    const { wal, device, clock, commit } = await open();
    for (let index = 0; index < 15; index++) await commit(100);
    device.holds = true;
    await commit(100);
    device.fail(1, new SeededRandom(1));
    device.holds = false;
    device.completeAll();
    await clock.settle();
    await commit(400_000);
    await wal.whenDurable();
    expect(wal.state.kind).toBe("serving");
  });

  test("whatever order the device chooses, a power cut loses nothing that was released", async () => {
    for (let seed = 0; seed < 20; seed++) {
      const random = new SeededRandom(seed);
      const { wal, device, clock, listWrites } = await open();
      device.holds = true;
      let [appended, released] = [0, 0];
      while (wal.headLsn < 700) {
        const entry = entryOf(STREAM, appended, makePayload(appended, random.chance(3) ? 300_000 : 100));
        if (tryAppend(wal, entry) !== undefined) {
          const count = ++appended;
          void wal.whenDurable().then(() => {
            released = count;
          });
        }
        await clock.settle();
        // Zeros mostly stay behind the commits that follow them.
        const held = listWrites().filter(({ state }) => state === "held");
        for (const [index, { bytes }] of [...held.entries()].reverse()) if (bytes[0] !== 0 || random.chance(3)) device.complete(index);
        await clock.settle();
      }
      while (device.heldWrites > 0) {
        device.completeAll();
        await clock.settle();
      }
      const { recovered } = await openTestWal(new JournalingWalDevice(deviceBytes(BLOCKS), device.crashImage(random)));
      expect([seed, released, recovered.length]).toEqual([seed, appended, appended]);
    }
  });
});
