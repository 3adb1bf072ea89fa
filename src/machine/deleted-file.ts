/** Notices that a file which this process writes was deleted or replaced. Writes to it still succeed, and are lost with the process. */
import { closeSync, fstat, fstatSync, openSync } from "node:fs";
import type { Clock } from "../base/clock.ts";

/**
 * The flag of open(2) for a descriptor that only refers to a file, and does not affect its locks. It has the same value on x64 and arm64.
 */
const O_PATH = 0x20_0000;
const CHECK_INTERVAL_MS = 2_000;

/**
 * Resolves when the file is deleted. A renamed file does not count. It never resolves if the file system reports no link count, and never
 * rejects.
 *
 * Call it right after opening the file. It takes hold of the file before it returns, so it misses no later deletion.
 */
export async function whenDeleted(path: string, clock: Pick<Clock, "sleep">): Promise<void> {
  const descriptor = tryOpenLinked(path);
  if (descriptor === undefined) return new Promise(() => {});
  while ((await readLinkCount(descriptor)) !== 0) await clock.sleep(CHECK_INTERVAL_MS);
  closeSync(descriptor);
}

/** Returns a descriptor of the file, or undefined if the file cannot be opened or has no link count. */
function tryOpenLinked(path: string): number | undefined {
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, O_PATH);
    if (fstatSync(descriptor).nlink > 0) return descriptor;
  } catch {
    // The file is then not watched. An error of its file system shows when the file is written.
  }
  if (descriptor !== undefined) closeSync(descriptor);
  return undefined;
}

/** Reads on another thread, because the file system may hang. Resolves with undefined after an error. */
function readLinkCount(descriptor: number): Promise<number | undefined> {
  return new Promise((resolve) => fstat(descriptor, (error, stats) => resolve(error === null ? stats.nlink : undefined)));
}
