/**
 * Decides whether an upload of the WAL should wait for more records, although enough bytes have accumulated to trigger it. A delayed upload
 * writes large objects that need no merging (decision 0028), or adds less metadata in a cluster with many partitions (decision 0029). The
 * code has no side effects.
 *
 * A *cut* is the set of records that one upload takes. The WAL's space is freed in order, so an upload cannot leave out single partitions.
 * All partitions therefore wait together.
 */
import type { StreamLog } from "../stream/stream-log.ts";

/** The limits on how many bytes may accumulate in the WAL between two uploads. */
export interface CutRoom {
  readonly maxBytes: number;
  /**
   * The size of the WAL's memory buffer. An upload should not wait until its records are overwritten there, because it must then read them
   * from the device in small pieces.
   */
  readonly ringBytes: number;
  /** The rules for a cluster with very many partitions. They are set only in a cluster of several brokers. */
  readonly crowding?: Crowding | undefined;
}

export interface Crowding {
  /**
   * The most bytes that may accumulate between two uploads in a cluster with very many partitions. It applies instead of
   * `CutRoom.maxBytes`.
   */
  readonly maxBytes: number;
  /**
   * Returns how many milliseconds an upload waits for each partition that has new records. For example, with 10 ms and 500 such partitions,
   * the upload waits until its oldest record is 5 s old. It is 0 unless the cluster has very many partitions and stored offset ranges.
   */
  getMsPerRange(): number;
}

export interface DueCut {
  readonly logs: readonly Pick<StreamLog, "dirtyBytes">[];
  /** The bytes that were written to the WAL since the last upload began. */
  readonly walBytes: number;
  /** The age of the oldest record that waits for this upload. */
  readonly ageMs: number;
}

export interface CutLimits {
  readonly room: CutRoom;
  readonly intervalMs: number;
  readonly largeBytes: number;
}

/** About how long an upload takes. The WAL's memory buffer must also have space for the records that arrive during that time. */
const UPLOAD_MS = 1_000;
/**
 * In an upload, a partition with at least `largeBytes` of records gets an object of its own. The upload keeps waiting until the partition
 * has this many times `largeBytes`, because objects of twice the size need half as many PUT requests.
 */
const GOAL_SHARE = 2;
/**
 * An upload can be delayed so that more partitions collect enough bytes for objects of their own. It is delayed only if the partitions that
 * would benefit hold more than this fraction of the upload's bytes. A smaller gain is not worth keeping records only in the WAL for longer.
 */
const MIN_GAIN_SHARE = 1 / 16;

/**
 * Returns whether an upload should wait for more records. The caller asks again after about `largeBytes` more have been appended, so the
 * limits must leave space for that much.
 */
export function shouldDelayCut({ logs, walBytes, ageMs }: DueCut, { room, intervalMs, largeBytes }: CutLimits): boolean {
  const bytesPerMs = walBytes / Math.max(ageMs, 1);
  const { crowding } = room;
  const inRingBytes = room.ringBytes - bytesPerMs * UPLOAD_MS;
  const isTooEarly = crowding !== undefined && ageMs < logs.length * crowding.getMsPerRange();
  if (isTooEarly && walBytes + largeBytes <= Math.min(crowding.maxBytes, inRingBytes)) return true;
  const maxBytes = Math.min(room.maxBytes, inRingBytes);
  if (walBytes + largeBytes > maxBytes) return false;
  const growth = Math.min(maxBytes / walBytes, intervalMs / Math.max(ageMs, 1));
  let totalBytes = 0;
  let gainBytes = 0;
  for (const { dirtyBytes } of logs) {
    totalBytes += dirtyBytes;
    if (dirtyBytes < GOAL_SHARE * largeBytes && dirtyBytes * growth >= largeBytes) gainBytes += dirtyBytes;
  }
  return gainBytes > MIN_GAIN_SHARE * totalBytes;
}
