/**
 * Checks that no other broker still uses a WAL disk. The check is needed if the disk's last broker did not stop cleanly, and ran on another
 * machine or before a reboot. Holding the disk's lock then does not prove that the former broker is gone. It may be alive even if its
 * address does not answer.
 *
 * The check only reads, and runs before this broker registers. So if it refuses the start, nobody has been fenced, and the next start is
 * refused too.
 *
 * It misses two cases: a shared disk whose other broker writes nothing during the check, and a copy of the disk that was made after the
 * last upload.
 */
import { mistake, nonRetryable } from "../../base/trouble.ts";
import { getWalKind } from "../../config/wal-kinds.ts";
import type { OpenedCluster } from "../../controller/open-cluster-metadata.ts";
import type { WalState } from "../../metadata/entities.ts";
import type { Lsn, WalPosition } from "../../storage/types.ts";
import { readHeader } from "../../storage/wal/header-store.ts";
import { walBehind } from "../../storage/wal/open-wal.ts";
import { type ScanOptions, WalScanner } from "../../storage/wal/scan.ts";
import type { WalDevice } from "../../storage/wal/wal-device.ts";
import { hasRemoteSide } from "../../storage/wal/wal-format.ts";
import type { ClusterStep } from "./start-steps.ts";

const WATCH_MS = 1_000;

interface MoveStep extends Pick<ClusterStep, "config" | "world" | "header"> {
  readonly cluster: OpenedCluster;
}

/**
 * Rejects with the error "wal-shared" if another machine writes to the disk, or "wal-behind" if the disk is an old copy. A WAL with a
 * remote replica needs no check, because its failover fences the former broker.
 */
export async function checkMovedDisk({ config, world, cluster, header }: MoveStep, device: WalDevice): Promise<void> {
  const { image, previous, nodeId } = cluster;
  const known = image.getWal(header.walId);
  if (!getWalKind(config.wal).canMove || hasRemoteSide(header) || known === undefined) return;
  if (previous?.walId !== header.walId || previous.listeners.length === 0) return;
  if (image.getMember(nodeId)?.machineId === world.describeProcess(config).machineId) return;
  await checkDisk({ crc32c: world.crc32c, clock: world.clock, logger: world.logger, device, header }, known);
}

/**
 * Scans the WAL twice, `WATCH_MS` apart, and compares it with `known`, its state in the metadata log. Rejects with:
 * - the error "wal-shared" if another machine wrote to the WAL between the scans.
 * - the error "wal-behind" if the disk holds an old copy of the WAL.
 * - the device's own error.
 */
async function checkDisk(options: ScanOptions, known: WalState): Promise<void> {
  const { device, header, clock, crc32c } = options;
  const committed = { ...known.committed, lsn: known.committed.lsn as Lsn };
  const first = await scanFrom(options, committed);
  await clock.sleep(WATCH_MS);
  const second = await scanFrom(options, first.end);
  const read = await readHeader(device, crc32c);
  if (second.end.lsn > first.end.lsn || read.kind !== "valid" || read.header.generation !== header.generation) {
    throw nonRetryable(
      "wal-shared",
      `WAL ${device.description} (${header.walId}) was written by another machine while this broker held its lock`,
      "stop the other broker, and use a disk that only one machine can write to: not a shared, multi-writer or Multi-Attach disk",
    );
  }
  if (!first.continues) throw walBehind(device, header, committed);
  // Opening a WAL raises its epoch on the disk first, and then in the metadata log. So a lower epoch on the disk means an old copy.
  if (header.walEpoch < known.walEpoch) {
    throw mistake(
      "wal-behind",
      `WAL ${device.description} (${header.walId}) has epoch ${header.walEpoch}, and its broker has since opened epoch ${known.walEpoch}`,
      "this is an older copy of the volume: attach the volume that the broker used last",
    );
  }
}

/**
 * Scans the WAL on the disk from `from` to its end. Each call uses a new scanner, because a scanner caches what it has read and would miss
 * new writes.
 */
async function scanFrom(options: ScanOptions, from: WalPosition): Promise<{ readonly end: WalPosition; readonly continues: boolean }> {
  const scanner = new WalScanner(options);
  try {
    const result = await scanner.check(from);
    return { end: result.end, continues: await scanner.continues(from, result) };
  } finally {
    scanner.close();
  }
}
