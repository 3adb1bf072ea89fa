/** The output of `weir wal inspect` and `weir wal verify` about the regions of a device that store replicas of other brokers' WALs. */
import type { Crc32c } from "../../base/crc32c.ts";
import { listRegions, type Region, type ReplicaHeader, readReplicaHeader } from "../../storage/wal/regions/regions.ts";
import type { ScanOptions } from "../../storage/wal/scan.ts";
import { verifyWal } from "../../storage/wal/verify.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "../../storage/wal/wal-device.ts";
import type { WalHeader } from "../../storage/wal/wal-format.ts";

type Row = Readonly<Record<string, string | number | null>>;

/**
 * Describes each region of the device that can hold another broker's WAL replica. Returns {} for a device without such regions. The state
 * "open" does not prove that a replica is still written, because a replica also stays open if the broker that stores it crashes.
 */
export async function describeRegions(
  device: WalDevice,
  { regionBlocks }: WalHeader,
  crc32c: Crc32c,
): Promise<{ readonly regionBytes?: number; readonly regions?: readonly Row[] }> {
  if (!regionBlocks) return {};
  const regions: Row[] = [];
  for (const region of listRegions(device, regionBlocks)) {
    const copy = await readReplicaHeader(region, crc32c);
    const place = { region: region.index, offsetBytes: region.offsetBytes };
    if (typeof copy === "string") regions.push({ ...place, state: copy });
    else {
      const { first, endLsn = null } = copy.side;
      regions.push({ ...place, state: endLsn === null ? "open" : "closed", ...nameCopy(region, copy), firstLsn: first.lsn, endLsn });
    }
  }
  return { regionBytes: regionBlocks * WAL_BLOCK_BYTES, regions };
}

/** Verifies the WAL replicas of other brokers on this device, and returns a row for each region that is not free. */
export async function verifyCopies(
  device: WalDevice,
  { regionBlocks }: WalHeader,
  parts: Pick<ScanOptions, "crc32c" | "clock" | "logger">,
): Promise<readonly Row[]> {
  const rows: Row[] = [];
  for (const region of listRegions(device, regionBlocks)) {
    const header = await readReplicaHeader(region, parts.crc32c);
    if (header === "damaged") rows.push({ region: region.index, damage: "header", verdict: "damaged" });
    if (typeof header === "string") continue;
    const { log, damage } = await verifyWal({ ...parts, device: region, header });
    rows.push({
      ...nameCopy(region, header),
      firstLsn: log?.firstLsn ?? null,
      endLsn: log?.endLsn ?? null,
      commits: log?.commits ?? 0,
      damage: damage.map(({ fromLsn, toLsn }) => `${fromLsn}-${toLsn}`).join(",") || "none",
      verdict: damage.length === 0 ? "sound" : "damaged",
    });
  }
  return rows;
}

function nameCopy({ index }: Region, { claimedBy, walId, side }: ReplicaHeader): Row {
  return { region: index, nodeId: claimedBy?.nodeId ?? null, walId, side: side.number };
}
