/** Notices that a file which this process writes was deleted or replaced. Writes to it still succeed, and are lost with the process. */
import { open } from "node:fs/promises";
import type { Clock } from "../base/clock.ts";

/**
 * The flag of open(2) for a descriptor that only refers to a file, and does not affect its locks. It has the same value on x64 and arm64.
 */
const O_PATH = 0x20_0000;
const CHECK_INTERVAL_MS = 2_000;

/**
 * Resolves when the file is deleted. A renamed file does not count. It never resolves if the file system reports no link count, and never
 * rejects.
 */
export async function whenDeleted(path: string, clock: Pick<Clock, "sleep">): Promise<void> {
  await using file = await open(path, O_PATH).catch(() => undefined);
  const countLinks = async (): Promise<number | undefined> => (await file?.stat().catch(() => undefined))?.nlink;
  if (!(await countLinks())) return new Promise(() => {});
  while ((await countLinks()) !== 0) await clock.sleep(CHECK_INTERVAL_MS);
}
