/**
 * A file on a file system without O_DIRECT, over a disk whose writes fail now and then. The kernel writes back from its
 * page cache and reports each failure once to each open file description, so it must reach the write that it is about.
 */
import { describe, expect } from "bun:test";
import { closeSync, openSync, readSync } from "node:fs";
import { loadAddon } from "../../../src/native/load-addon.ts";
import { openNativeWalDevice } from "../../../src/storage/wal/native-wal-device.ts";
import { WAL_BLOCK_BYTES } from "../../../src/storage/wal/wal-device.ts";
import { canUseFaultyDisks, FaultyDisk, noFaultyDisks } from "../../support/faulty-disk.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";

const BLOCKS = 16_384;
const WRITERS = 4;
const addon = loadAddon();
const testFaulty = testIf(canUseFaultyDisks, noFaultyDisks);

function blockOf(index: number): Uint8Array {
  return new Uint8Array(WAL_BLOCK_BYTES).fill(1 + (index % 250));
}

describe("a disk behind the page cache that fails writes", () => {
  testFaulty(
    "never makes a lost write look durable, and takes the same bytes when they are written again",
    async () => {
      using folder = new TemporaryFolder("lost-writes");
      await using disk = await FaultyDisk.create(folder.path, BLOCKS * WAL_BLOCK_BYTES, "buffered");
      const device = openNativeWalDevice(addon, { path: disk.path, kind: "file", writeDepth: WRITERS });
      expect(device.description).toContain("buffered");
      // Another process syncs the file, as the kernel does by itself: then a write finds its block written back, or lost.
      const other = openNativeWalDevice(addon, { path: disk.path, kind: "file", writeDepth: 1, readOnly: true });
      await disk.failWrites(3);
      const content = openSync(disk.contentPath, "r");
      const found = new Uint8Array(WAL_BLOCK_BYTES);
      const lost: number[] = [];
      let failures = 0;
      let next = 0;
      const write = async (): Promise<void> => {
        for (let index = next++; index < BLOCKS && lost.length === 0; index = next++) {
          const bytes = blockOf(index);
          const isWritten = (): Promise<boolean> =>
            device.write(bytes, index * WAL_BLOCK_BYTES).then(
              () => true,
              () => false,
            );
          while (!(await isWritten())) failures += 1;
          readSync(content, found, 0, found.length, index * WAL_BLOCK_BYTES);
          if (Buffer.compare(found, bytes) !== 0) lost.push(index);
        }
      };
      let isDone = false;
      const sync = async (): Promise<void> => {
        while (!isDone) await other.flush().catch(() => {});
      };
      const syncs = [sync(), sync()];
      await Promise.all(Array.from({ length: WRITERS }, write));
      isDone = true;
      await Promise.all(syncs);
      expect(lost).toEqual([]);
      expect(failures).toBeGreaterThan(BLOCKS / 10);
      closeSync(content);
      await Promise.all([other.close(), device.close()]);
    },
    300_000,
  );

  testFaulty("what was lost is not read back from the cache by the process that opens the file next", async () => {
    using folder = new TemporaryFolder("lost-writes");
    await using disk = await FaultyDisk.create(folder.path, 64 * WAL_BLOCK_BYTES, "buffered");
    const open = { path: disk.path, kind: "file", writeDepth: 1 } as const;
    const first = openNativeWalDevice(addon, open);
    await first.write(blockOf(1), 0);
    await disk.failWrites(1);
    await expect(first.write(blockOf(2), 0)).rejects.toMatchObject({ code: "wal-device-io" });
    await first.close();
    const second = openNativeWalDevice(addon, open);
    expect(await second.read(0, WAL_BLOCK_BYTES)).toEqual(blockOf(1));
    await second.close();
  });
});
