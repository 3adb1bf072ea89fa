/**
 * Some WAL disks can be moved between machines. This file checks that such a disk still belongs to this broker, by reading the WAL's
 * header. If the disk was forcibly attached to another machine, the read fails. This broker must then exit even if it is idle, because the
 * broker on the other machine refuses to start while this one responds.
 */
import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { messageOf, Trouble } from "../../base/trouble.ts";
import { confirmHeader, DEVICE_TAKEN } from "../../storage/wal/header-store.ts";
import type { Wal } from "../../storage/wal/wal.ts";
import type { WalDevice } from "../../storage/wal/wal-device.ts";

/** How long the WAL's header may stay unreadable before the WAL counts as failed. Failing writes are tolerated for the same time. */
export const UNREADABLE_LIMIT_MS = 30_000;

export interface DiskCheckOptions {
  readonly device: Pick<WalDevice, "description" | "read">;
  readonly wal: Pick<Wal, "walId" | "walEpoch" | "submittedLsn">;
  readonly crc32c: Crc32c;
  readonly clock: Pick<Clock, "monotonicMs">;
  /** Called when another process has taken the disk, or its header stays unreadable. It may be called several times. */
  readonly onLost: (trouble: Trouble) => void;
}

/**
 * Returns a function that checks the disk once. It rejects with Trouble DEVICE_TAKEN if another process has the WAL, or with the error of
 * the read.
 */
export function makeDiskCheck({ device, wal, crc32c, clock, onLost }: DiskCheckOptions): () => Promise<void> {
  let failing: { readonly sinceMs: number; readonly submittedLsn: number } | undefined;
  const noteUnreadable = (error: unknown): void => {
    // Restart the timeout whenever the WAL has submitted new writes. While it is being written, the WAL's writer decides whether the disk
    // has failed.
    if (failing?.submittedLsn !== wal.submittedLsn) failing = { sinceMs: clock.monotonicMs(), submittedLsn: wal.submittedLsn };
    const failingMs = Math.round(clock.monotonicMs() - failing.sinceMs);
    if (failingMs < UNREADABLE_LIMIT_MS) return;
    onLost(
      new Trouble({
        code: "wal-failed",
        message: `WAL ${device.description}: its header has been unreadable for ${failingMs} ms: ${messageOf(error)}`,
        remedy: "If the volume was moved to another machine, no action is needed. Otherwise check that it is attached and healthy.",
        retryable: false,
        exitCode: 70,
        cause: error,
      }),
    );
  };
  return async () => {
    try {
      await confirmHeader(device, crc32c, wal);
      failing = undefined;
    } catch (error) {
      if (error instanceof Trouble && error.code === DEVICE_TAKEN) onLost(error);
      else noteUnreadable(error);
      throw error;
    }
  };
}
