/**
 * Reads the batches of an object's blocks from the WAL's device, in the WAL's order. The batches of different blocks lie between each other
 * there, so one read serves many blocks.
 */
import { addressOf } from "../wal/payload-reader.ts";
import type { Wal } from "../wal/wal.ts";
import { WAL_BLOCK_BYTES } from "../wal/wal-device.ts";
import type { GatheredBlock, UnreadBatch } from "./gathered-block.ts";

/** The batches are listed and sorted for this much of the WAL at a time, which keeps the event loop's work short. */
const STEP_BLOCKS = (4 * 1024 * 1024) / WAL_BLOCK_BYTES;
/** After a step with fewer batches, the next one is twice as long, so that the reads of scattered batches run side by side. */
const FEW_BATCHES = 256;

/**
 * Reads the batches of `blocks` below `endLsn` that have not been read yet, and copies each to its place in `object`. Rejects if a read
 * fails.
 */
export async function gatherFromDevice(wal: Wal, object: Uint8Array, blocks: readonly GatheredBlock[], endLsn: number): Promise<void> {
  for (let stepBlocks = STEP_BLOCKS; ;) {
    const fromLsn = blocks.reduce((least, { unreadLsn }) => Math.min(least, unreadLsn), endLsn);
    if (fromLsn === endLsn) return;
    const batches: UnreadBatch[] = [];
    for (const block of blocks) block.takeUnread(Math.min(fromLsn + stepBlocks, endLsn), batches);
    batches.sort((left, right) => addressOf(left) - addressOf(right));
    await wal.readAll(batches, (at, bytes) => object.set(bytes, batches[at]!.position), "upload");
    stepBlocks = batches.length < FEW_BATCHES ? 2 * stepBlocks : STEP_BLOCKS;
  }
}
