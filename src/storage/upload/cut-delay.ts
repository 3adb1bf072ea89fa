/**
 * Decides whether a WAL upload that is due by size waits for more records. It then writes large objects that need no merging (decision
 * 0028), or adds less metadata in a cluster with many partitions (decision 0029). Pure.
 *
 * The WAL is reused in order. So a partition's range can only grow if the whole cut does, and all partitions wait together.
 */
import type { StreamLog } from "../stream/stream-log.ts";

/** What bounds the WAL's bytes between two cuts. */
export interface CutRoom {
  readonly maxBytes: number;
  /** An upload reads what has left the ring from the device, in small pieces. */
  readonly ringBytes: number;
  /** Only among several brokers. */
  readonly crowding?: Crowding | undefined;
}

export interface Crowding {
  /** In the place of `CutRoom.maxBytes`. */
  readonly maxBytes: number;
  /** Returns how long a cut waits for each of its ranges. It is 0 if the cluster is not crowded. */
  getMsPerRange(): number;
}

export interface DueCut {
  readonly logs: readonly Pick<StreamLog, "dirtyBytes">[];
  /** What was written to the WAL since the last cut. */
  readonly walBytes: number;
  /** The age of its oldest record. */
  readonly ageMs: number;
}

export interface CutLimits {
  readonly room: CutRoom;
  readonly intervalMs: number;
  readonly largeBytes: number;
}

/** The ring also needs room for what arrives during the upload, which takes about this long. */
const UPLOAD_MS = 1_000;
/** Ranges of twice the least size halve the PUTs. */
const GOAL_SHARE = 2;
/** So small a part of the bytes is not worth a longer tail. */
const MIN_GAIN_SHARE = 1 / 16;

/** The cut may have about `largeBytes` more when this is asked again. */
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
