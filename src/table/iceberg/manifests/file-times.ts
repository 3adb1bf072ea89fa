/**
 * Finds the age of a data file in an Iceberg table. A manifest entry has the id of the snapshot that added its file, even after that
 * snapshot has expired and another engine has rewritten the manifest. So Weir encodes the time in its snapshot ids. An id is the time of
 * the commit in milliseconds, followed by two more digits. The ids stay below 2^53.
 */
import type { Random } from "../../../base/random.ts";
import { parseFileName } from "../../files/file-names.ts";
import type { ManifestEntry } from "./manifest-format.ts";

/**
 * The time that is used for a data file whose age is unknown. It is so far in the future that the table's retention never removes the file.
 */
export const NEVER_MS = Number.MAX_SAFE_INTEGER;

const IDS_PER_MS = 100n;
/** The earliest plausible timestamp, as in `maintenance/retention.ts`. Earlier ones are mostly seconds that were taken for milliseconds. */
const FIRST_PLAUSIBLE_MS = Date.UTC(2011, 0);
const LAST_ID_MS = Date.UTC(4000, 0);
/**
 * Snapshot ids encode the commit time, and this is the distance between two ids that are one minute apart. If the clock is less than a
 * minute behind the last id, the new id is the last id plus one, so that ids keep rising.
 */
const SMALL_STEP = 60_000n * IDS_PER_MS;

export function makeSnapshotId(nowMs: number, last: bigint | undefined, taken: ReadonlySet<bigint>, random: Random): bigint {
  let id = BigInt(Math.min(Math.max(nowMs, 1), LAST_ID_MS)) * IDS_PER_MS + BigInt(random.nextInt(Number(IDS_PER_MS)));
  if (last !== undefined && id <= last && last - id < SMALL_STEP) id = last + 1n;
  while (taken.has(id)) id++;
  return id;
}

/** Returns the time in a snapshot id, or undefined if it is not one of Weir's ids or the clock was absurd. */
export function findIdTimeMs(snapshotId: bigint): number | undefined {
  const timeMs = Number(snapshotId / IDS_PER_MS);
  return timeMs >= FIRST_PLAUSIBLE_MS && timeMs < LAST_ID_MS ? timeMs : undefined;
}

/** Returns when the file was added, or undefined if another engine has added it. */
export function findAddedMs(location: string, { snapshot_id: id, data_file: file }: ManifestEntry): number | undefined {
  return id === undefined || parseFileName(location, file.file_path) === undefined ? undefined : findIdTimeMs(id);
}

/** Returns the time of the file's newest row, from which retention counts. A row without a plausible timestamp is as old as its file. */
export function findNewestRowMs(location: string, timestampId: number, entry: ManifestEntry): number {
  const { lower_bounds: lower, upper_bounds: upper, null_value_counts: nulls } = entry.data_file;
  const [oldestMs, newestMs] = [lower, upper].map((bounds) => {
    const bound = bounds?.find(({ key }) => key === timestampId)?.value;
    return bound?.length === 8 ? Math.ceil(Number(new DataView(bound.buffer, bound.byteOffset).getBigInt64(0, true)) / 1_000) : undefined;
  });
  const hasNulls = nulls?.find(({ key }) => key === timestampId)?.value !== 0;
  const areAllPlausible = !hasNulls && newestMs !== undefined && (oldestMs ?? newestMs) >= FIRST_PLAUSIBLE_MS;
  return Math.min(Math.max(newestMs ?? 0, areAllPlausible ? 0 : (findAddedMs(location, entry) ?? NEVER_MS)), NEVER_MS);
}
