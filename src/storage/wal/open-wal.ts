/**
 * Opens a WAL in four steps:
 *
 * 1. Read the newest valid copy of the header. Reject a WAL that belongs to another broker, has a newer format, has no intact header, or
 *    contradicts the metadata log.
 * 2. Recover the records. The scan begins at the position up to which the metadata log says that the WAL is uploaded.
 * 3. Flush the device, because the scan may have read data that was only in the device's volatile cache.
 * 4. Write this broker as the owner, and the WAL epoch plus 1, to both header copies. Appends are allowed only once both are durable.
 */
import { assert } from "../../base/assert.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { type Random, randomUuid } from "../../base/random.ts";
import { mistake, type Trouble } from "../../base/trouble.ts";
import { LARGE_BATCH_BYTES } from "../../config/limits.ts";
import { MemoryRing } from "../ring/memory-ring.ts";
import type { Lsn, WalPosition } from "../types.ts";
import { type GroupCommitOptions, inFlightBytesOf } from "./group-commit-options.ts";
import { GroupCommitWal } from "./group-commit-wal.ts";
import { deviceTooShort, readHeader, writeBothHeaders } from "./header-store.ts";
import { countBatches } from "./recovered-runs.ts";
import { type ScanResult, WalScanner } from "./scan.ts";
import { MIRROR_DEVICE_LIMIT_MS, type OpenedWal, type OpenWalOptions } from "./wal.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "./wal-device.ts";
import {
  capacityBlocksOf,
  DATA_START_BLOCK,
  deviceBytesOf,
  hasRemoteSide,
  MAX_COMMIT_FRACTION,
  MIN_CAPACITY_BLOCKS,
  type WalHeader,
} from "./wal-format.ts";

const DEFAULT_WRITE_DEPTH = 4;
const DEFAULT_FAIL_AFTER_MS = 30_000;
/**
 * One record batch may fill at most a third of the WAL's ring buffer in memory. It then fits in one piece wherever the previous commit
 * ended, and leaves room for other batches.
 */
const MAX_COMMIT_RING_FRACTION = 3;
/** The most bytes that may be in flight to the WAL's remote replica, in addition to one large batch. */
const REMOTE_IN_FLIGHT_BYTES = 64 * 1024 * 1024;

/** The position at which a new, empty WAL begins. */
export const BLANK_POSITION: WalPosition = { lsn: 0 as Lsn, predecessorChecksum: 0, walEpoch: 0 };

/**
 * Optional fields for the header of a new WAL. By default the WAL has a random id, no owner and no remote replica, and uses the whole
 * device.
 */
export type WalLayout = Partial<Pick<WalHeader, "walId" | "claimedBy" | "regionBlocks">> & {
  /** The most bytes of its device, or of its region of the device, that the new WAL may use. */
  readonly maxBytes?: number | undefined;
};

/**
 * Formats the device as a new, empty WAL by overwriting its header. Replicas of other brokers' WALs on the device are not touched. Rejects
 * with the error code "wal-device-too-small" if a WAL does not fit.
 */
export async function formatWal(device: WalDevice, crc32c: Crc32c, random: Random, layout: WalLayout = {}): Promise<WalHeader> {
  const { maxBytes = Number.POSITIVE_INFINITY, ...fields } = layout;
  const capacityBlocks = capacityBlocksOf(Math.min(maxBytes, (layout.regionBlocks ?? 0) * WAL_BLOCK_BYTES || device.capacityBytes));
  if (capacityBlocks === 0) {
    const neededBytes = (MIN_CAPACITY_BLOCKS + DATA_START_BLOCK) * WAL_BLOCK_BYTES;
    const message = `WAL ${device.description} has ${device.capacityBytes} bytes; at least ${neededBytes} are needed`;
    throw mistake("wal-device-too-small", message);
  }
  // Also zero the reserved blocks between the header and the data area. The WAL format reserves one of them for a marker that fences the
  // WAL's writer. Old data on the device must never be mistaken for that marker.
  await device.write(new Uint8Array((DATA_START_BLOCK - 2) * WAL_BLOCK_BYTES), 2 * WAL_BLOCK_BYTES);
  return writeBothHeaders(device, crc32c, {
    walId: randomUuid(random),
    generation: 0,
    claimedBy: undefined,
    walEpoch: 0,
    capacityBlocks,
    dataStartBlock: DATA_START_BLOCK,
    maxInFlightBytes: 0,
    maxCommitBlocks: 0,
    metadataSlot: undefined,
    ...fields,
  });
}

/**
 * Opens the WAL and recovers its records. If the WAL is rejected, for example because it belongs to another broker, the device stays
 * unchanged, and the error names the cause and a remedy.
 */
export async function openWal(options: OpenWalOptions): Promise<OpenedWal> {
  const { device, crc32c, clock, logger } = options;
  const header = await readOrFormat(options);
  assertOwn(options, header);
  if (options.side !== undefined) refuseUsed(device, header);
  assertSlotNotBehind(options, header);
  const known = options.getCommittedPosition(header.walId);
  const from = known ?? BLANK_POSITION;
  const ring = new MemoryRing(options.ring, options.poisonReused ?? false, options.populateRing);
  const scanner = new WalScanner({ device, header, crc32c, clock, logger, ring, countHeadBytes: options.countHeadBytes });
  const startedMs = clock.monotonicMs();
  const result = await scanner.scan(from);
  await assertHistoriesAgree(options, header, known, result, scanner);
  scanner.close();
  await device.flush();
  const limits = deriveLimits(options, header);
  const claimed = await writeBothHeaders(device, crc32c, {
    ...header,
    claimedBy: { clusterId: options.clusterId, nodeId: options.nodeId },
    walEpoch: header.walEpoch + 1,
    ...(options.side === undefined ? raiseLimits(header, limits) : fixLimits(ring, limits)),
  });
  if (options.side !== undefined) {
    await options.side.begin({ ...claimed, side: { number: options.side.listing.number, first: from } });
  }
  // The new WAL epoch must be higher than that of the last recovered commit. Otherwise the next recovery would take the new commits for
  // leftovers of an earlier epoch.
  assert(result.commitCount === 0 || result.end.walEpoch < claimed.walEpoch, "the WAL's epoch does not rise", claimed.walEpoch);
  logRecovery(options, claimed, from, result, clock.monotonicMs() - startedMs);
  const wal = new GroupCommitWal({
    ...options,
    ...limits,
    ring,
    header: claimed,
    trimmed: from,
    head: result.end,
    entryCount: countBatches(result.runs),
    failAfterMs: options.failAfterMs ?? (options.changesSides && !options.isRingOnly ? MIRROR_DEVICE_LIMIT_MS : DEFAULT_FAIL_AFTER_MS),
  });
  return { wal, recovered: result.runs, damage: result.damage, start: from, end: result.end };
}

async function readOrFormat(options: OpenWalOptions): Promise<WalHeader> {
  const { device, crc32c, logger } = options;
  const read = await readHeader(device, crc32c);
  if (read.kind === "valid") {
    if (read.oneCopyDamaged)
      logger.warn("wal.header-copy-damaged", "one of the two copies of the WAL header is damaged and is rewritten", {
        walId: read.header.walId,
      });
    if (device.capacityBytes >= deviceBytesOf(read.header)) return read.header;
    throw deviceTooShort(device, read.header);
  }
  if (options.formatBlankWith !== undefined) return formatWal(device, crc32c, options.formatBlankWith);
  const message = `WAL ${device.description} has no Weir header`;
  const remedy = "run `weir wal format DEVICE` once for a new volume; if it should hold data, this is the wrong device";
  throw mistake("wal-not-formatted", message, remedy);
}

function assertOwn(options: OpenWalOptions, header: WalHeader): void {
  const owner = header.claimedBy;
  if (owner === undefined || (owner.clusterId === options.clusterId && owner.nodeId === options.nodeId)) return;
  const message = `WAL ${options.device.description} (${header.walId}) belongs to cluster ${owner.clusterId} node ${owner.nodeId}; this broker is cluster ${options.clusterId} node ${options.nodeId}`;
  throw mistake("wal-foreign", message, "give this broker its own device, or set node.id and the object store of the WAL's owner");
}

/**
 * Rejects a header that does not belong to a freshly formatted WAL. A WAL with a remote replica is opened only once, directly after this
 * process has formatted it. So any other header is not the one that this process wrote.
 */
function refuseUsed(device: WalDevice, header: WalHeader): void {
  if (hasRemoteSide(header) && header.walEpoch === 0) return;
  const message = `WAL ${device.description} was just formatted, but holds epoch ${header.walEpoch} of WAL ${header.walId}`;
  throw mistake("wal-foreign", message, "check that the volume keeps what is written to it, and that no other machine has it");
}

/**
 * Throws if the bucket is an older copy, or the wrong one. The WAL's header stores the number and hash of the newest metadata log entry
 * that the broker has seen. For example, it names entry 500, but the log in the bucket ends at entry 480, or its entry 500 has another
 * hash.
 */
function assertSlotNotBehind(options: OpenWalOptions, header: WalHeader): void {
  const seen = header.metadataSlot;
  if (seen === undefined || seen.slot < options.metadataSlot) return;
  if (seen.slot === options.metadataSlot && seen.hash === options.metadataSlotHash) return;
  throw bucketBehind(
    options,
    seen.slot > options.metadataSlot
      ? `WAL ${header.walId} has seen metadata log entry ${seen.slot}; the bucket ends at entry ${options.metadataSlot}`
      : `WAL ${header.walId} has seen another metadata log entry ${seen.slot} (hash ${seen.hash}) than the bucket holds (hash ${options.metadataSlotHash})`,
  );
}

async function assertHistoriesAgree(
  options: OpenWalOptions,
  header: WalHeader,
  known: WalPosition | undefined,
  result: ScanResult,
  scanner: WalScanner,
): Promise<void> {
  if (known === undefined) {
    if (!(await scanner.wasEverWritten())) return;
    throw bucketBehind(options, `the bucket does not know WAL ${header.walId}, which has been written to (epoch ${header.walEpoch})`);
  }
  if (!(await scanner.continues(known, result))) throw walBehind(options.device, header, known);
}

export function walBehind(device: Pick<WalDevice, "description">, header: WalHeader, known: WalPosition): Trouble {
  const message = `WAL ${device.description} (${header.walId}, epoch ${header.walEpoch}) does not hold LSN ${known.lsn} of epoch ${known.walEpoch}, up to which the bucket has its data`;
  return mistake("wal-behind", message, "this is an older copy of the volume or another one: attach the volume that the broker used last");
}

function bucketBehind(options: OpenWalOptions, message: string): Trouble {
  const remedy = "the bucket is an older copy or another one: point object.store at the one that this WAL was used with";
  return mistake("bucket-behind", `${message} (${options.device.description})`, remedy);
}

type CommitLimits = Pick<GroupCommitOptions, "writeDepth" | "maxCommitBlocks" | "largestCommitBlocks">;

type ScanLimits = Pick<WalHeader, "maxInFlightBytes" | "maxCommitBlocks">;

/**
 * Returns two limits for the header of a WAL without a remote replica: the largest size of one commit, and the most bytes in flight. Crash
 * recovery relies on these limits when it scans the device. They never shrink, because the device may still hold commits made under the old
 * limits. They leave no room for an oversized record batch. The WAL raises them when the first such batch arrives.
 */
function raiseLimits(header: WalHeader, limits: CommitLimits): ScanLimits {
  return {
    maxInFlightBytes: Math.max(header.maxInFlightBytes, inFlightBytesOf(limits, limits.maxCommitBlocks)),
    maxCommitBlocks: Math.max(header.maxCommitBlocks, limits.maxCommitBlocks),
  };
}

/**
 * Returns two limits for the header of a WAL with a remote replica: the largest size of one commit, and the most bytes in flight. The
 * replica's header is written only once, so the limits cannot be raised later and must allow the largest possible commit.
 */
function fixLimits(ring: MemoryRing, { largestCommitBlocks }: CommitLimits): ScanLimits {
  const inFlightBlocks = Math.min(REMOTE_IN_FLIGHT_BYTES / WAL_BLOCK_BYTES, Math.floor(ring.capacityBlocks / MAX_COMMIT_RING_FRACTION));
  return { maxInFlightBytes: (inFlightBlocks + largestCommitBlocks) * WAL_BLOCK_BYTES, maxCommitBlocks: largestCommitBlocks };
}

function deriveLimits(options: OpenWalOptions, header: WalHeader): CommitLimits {
  const ringBlocks = options.ring.length / WAL_BLOCK_BYTES;
  const wantedBlocks = Math.ceil((options.maxCommitBytes ?? LARGE_BATCH_BYTES) / WAL_BLOCK_BYTES);
  const maxCommitBlocks = Math.floor(Math.min(wantedBlocks, ringBlocks / MAX_COMMIT_FRACTION, header.capacityBlocks / MAX_COMMIT_FRACTION));
  const largestCommitBlocks = Math.floor(
    Math.min(
      (options.largestCommitBytes ?? 0) / WAL_BLOCK_BYTES,
      ringBlocks / MAX_COMMIT_RING_FRACTION,
      header.capacityBlocks / MAX_COMMIT_FRACTION,
    ),
  );
  if (maxCommitBlocks < 2) {
    throw mistake("ring-too-small", `the memory ring has ${options.ring.length} bytes; at least ${8 * WAL_BLOCK_BYTES} are needed`);
  }
  return {
    writeDepth: options.writeDepth ?? DEFAULT_WRITE_DEPTH,
    maxCommitBlocks,
    largestCommitBlocks: Math.max(maxCommitBlocks, largestCommitBlocks),
  };
}

function logRecovery(options: OpenWalOptions, header: WalHeader, from: WalPosition, result: ScanResult, elapsedMs: number): void {
  const fields = {
    walId: header.walId,
    walEpoch: header.walEpoch,
    fromLsn: from.lsn,
    endLsn: result.end.lsn,
    commits: result.commitCount,
    entries: countBatches(result.runs),
    elapsedMs: Math.round(elapsedMs),
  };
  options.logger.info("wal.recovered", "the WAL is open", fields);
  for (const gap of result.damage?.gaps ?? []) {
    const lost = result.damage?.streams.map((each) => `${each.stream.topicId}-${each.stream.partition}`).join(",") ?? "";
    options.logger.error("wal.damaged", `the WAL is damaged, and acknowledged records may be lost: ${gap.reason}`, {
      walId: header.walId,
      fromLsn: gap.fromLsn,
      toLsn: gap.toLsn,
      streams: lost,
    });
  }
}
