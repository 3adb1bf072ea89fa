/** Stored data that no broker has written is a Trouble. A failed assertion would end the broker again at each start. */
import { expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import type { Lsn } from "../../../../src/storage/types.ts";
import { readHeader } from "../../../../src/storage/wal/header-store.ts";
import { MemoryWalDevice } from "../../../../src/storage/wal/memory-wal-device.ts";
import { BLANK_POSITION, formatWal } from "../../../../src/storage/wal/open-wal.ts";
import { combineSides, surveySide } from "../../../../src/storage/wal/sides/side-survey.ts";
import type { WalSide } from "../../../../src/storage/wal/sides/wal-side.ts";
import { WAL_BLOCK_BYTES } from "../../../../src/storage/wal/wal-device.ts";
import { decodeHeader, deviceOffsetOf, encodeHeader, sealCommit } from "../../../../src/storage/wal/wal-format.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { RecordingLogger } from "../../support/recording-telemetry.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { crc32c, deviceBytes, openTestWal } from "./wal-harness.ts";

const TOOLS = { crc32c, clock: new ManualClock(), logger: new RecordingLogger() };

async function format() {
  const device = new MemoryWalDevice(deviceBytes(128));
  return { device, header: await formatWal(device, crc32c, new SeededRandom(1), { regionBlocks: 0 }) };
}

async function expectTrouble(work: Promise<unknown>, code: string): Promise<void> {
  const error = await work.catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(Trouble);
  expect(error).toMatchObject({ code });
}

test("a commit with a good checksum and a bad entry is damage", async () => {
  const { device, header } = await format();
  const block = Buffer.alloc(WAL_BLOCK_BYTES, 0xab);
  const place = { walId: header.walId, walEpoch: 0, lsn: 0, predecessorChecksum: 0, durableLsn: 0 };
  sealCommit(block, 0, block.length, { ...place, kind: "entries", blockCount: 1, usedBytes: 200, entryCount: 1 }, crc32c);
  await device.write(block, deviceOffsetOf(0, header));
  await expectTrouble(openTestWal(device), "wal-damaged");
});

test("a takeover rejects a volume that was copied only in part", async () => {
  const { device, header } = await format();
  const part = new MemoryWalDevice(deviceBytes(64), await device.read(0, deviceBytes(64)));
  await expectTrouble(surveySide({ device: part, header }, BLANK_POSITION, TOOLS), "wal-device-too-small");
});

test("a replica that was closed before the committed position is behind", async () => {
  const { device, header } = await format();
  const closed = { ...header, side: { number: 1, first: BLANK_POSITION, endLsn: 3 as Lsn } };
  const committed = { lsn: 10 as Lsn, predecessorChecksum: 1, walEpoch: 1 };
  const survey = await surveySide({ device, header: closed }, committed, TOOLS);
  await expectTrouble(combineSides([survey], committed, TOOLS), "wal-behind");
});

test("a WAL that was opened before gets no first side, and its header stays as it is", async () => {
  const { device } = await format();
  await (await openTestWal(device)).wal.close();
  const before = await readHeader(device, crc32c);
  await expectTrouble(openTestWal(device, { side: {} as WalSide }), "wal-foreign");
  expect(await readHeader(device, crc32c)).toEqual(before);
});

test("a header with a good checksum and a text that is not ASCII is damaged", async () => {
  const { header } = await format();
  const block = Buffer.from(encodeHeader({ ...header, metadataSlot: { slot: 1, hash: "some-hash" } }, crc32c));
  const withFirstByte = (byte: number): string => {
    block[block.indexOf("ome-hash") - 1] = byte;
    block.writeUInt32LE(0, 12);
    block.writeUInt32LE(crc32c(block, 0, block.length), 12);
    return decodeHeader(block, crc32c).kind;
  };
  expect([withFirstByte(0x7f), withFirstByte(0x80)]).toEqual(["valid", "damaged"]);
});
