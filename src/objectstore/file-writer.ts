/**
 * Writes one new file durably. Large files bypass the page cache (O_DIRECT). Copying a segment object into new cache pages costs several
 * times as much as the write itself. The cache would not help either, because recent records are read from the WAL or its memory. If the
 * file system rejects O_DIRECT, or the memory is not aligned, an ordinary write is used.
 */
import { constants as fsConstants } from "node:fs";
import { type FileHandle, open, unlink } from "node:fs/promises";
import type { Clock } from "../base/clock.ts";

const DIRECT_FROM_BYTES = 256 * 1024;
/** The alignment of offsets and lengths that satisfies O_DIRECT on every device, because no logical block is larger. */
const DIRECT_BLOCK_BYTES = 4096;
/**
 * The minimum and maximum size of one write system call when an object is written to a file. Other writes to the same device, such as a
 * WAL's, wait behind each call. So small objects are written in small pieces: writes of 4 MiB nearly doubled the p99 latency of producers.
 * Large objects occur under high load. They are written in larger pieces, because each call is slow on a busy disk.
 */
const MIN_WRITE_BYTES = 256 * 1024;
const MAX_WRITE_BYTES = 4 * 1024 * 1024;
const WRITES_OF_OBJECT = 32;
/**
 * A file is written in pieces. If one write takes longer than this, the following pieces are four times as large. The reason is that each
 * write waits for an event-loop iteration. On a busy event loop, small pieces would let uploads fall behind producers, and the WAL would
 * fill up.
 */
const BUSY_WRITE_MS = 8;
const NEW_FILE = fsConstants.O_WRONLY | fsConstants.O_CREAT | fsConstants.O_EXCL;
const MODE = 0o644;

/**
 * Resolves when `bytes` are durable under `path`, which must not exist. Rejects with the error of the system call, and may then leave a
 * partial file.
 */
export async function writeNewFile(path: string, bytes: Uint8Array, clock: Clock): Promise<void> {
  if (bytes.length >= DIRECT_FROM_BYTES && (await tryWriteDirect(path, bytes, clock))) return;
  const file = await open(path, NEW_FILE, MODE);
  try {
    await writeFully(file, bytes, 0, bytes.length, 0, clock);
    await file.sync();
  } finally {
    await file.close();
  }
}

/** Writes the file with O_DIRECT. Returns false, and leaves no file behind, if the operating system rejects O_DIRECT for this write. */
async function tryWriteDirect(path: string, bytes: Uint8Array, clock: Clock): Promise<boolean> {
  if (await writeDirect(path, bytes, clock)) return true;
  await unlink(path).catch(() => {});
  return false;
}

async function writeDirect(path: string, bytes: Uint8Array, clock: Clock): Promise<boolean> {
  let file: FileHandle;
  try {
    file = await open(path, NEW_FILE | fsConstants.O_DIRECT, MODE);
  } catch (error) {
    if (isRefusal(error)) return false;
    throw error;
  }
  try {
    const wholeBytes = bytes.length - (bytes.length % DIRECT_BLOCK_BYTES);
    await writeFully(file, bytes, 0, wholeBytes, 0, clock);
    if (wholeBytes < bytes.length) {
      const lastBlock = Buffer.allocUnsafeSlow(DIRECT_BLOCK_BYTES);
      lastBlock.set(bytes.subarray(wholeBytes));
      lastBlock.fill(0, bytes.length - wholeBytes);
      await writeFully(file, lastBlock, 0, DIRECT_BLOCK_BYTES, wholeBytes, clock);
      await file.truncate(bytes.length);
    }
    await file.sync();
    return true;
  } catch (error) {
    if (isRefusal(error)) return false;
    throw error;
  } finally {
    await file.close();
  }
}

/** The size of each write for a file of this size. */
export function chooseWriteBytes(totalBytes: number): number {
  const share = Math.ceil(totalBytes / WRITES_OF_OBJECT / DIRECT_BLOCK_BYTES) * DIRECT_BLOCK_BYTES;
  return Math.min(Math.max(share, MIN_WRITE_BYTES), MAX_WRITE_BYTES);
}

async function writeFully(file: FileHandle, bytes: Uint8Array, start: number, end: number, position: number, clock: Clock): Promise<void> {
  let writeBytes = chooseWriteBytes(end - start);
  for (let done = start; done < end;) {
    const startedMs = clock.monotonicMs();
    const { bytesWritten } = await file.write(bytes, done, Math.min(end - done, writeBytes), position + done - start);
    done += bytesWritten;
    if (clock.monotonicMs() - startedMs > BUSY_WRITE_MS) writeBytes *= 4;
  }
}

function isRefusal(error: unknown): boolean {
  return error instanceof Error && "code" in error && (error.code === "EINVAL" || error.code === "EOPNOTSUPP");
}
