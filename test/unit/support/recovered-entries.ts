/** Converts between the runs that a scan of the WAL gives and a list of entries in WAL order, which is easier to write and to compare. */
import type { WalLocation } from "../../../src/storage/types.ts";
import { addressOf } from "../../../src/storage/wal/payload-reader.ts";
import { type RecoveredRun, RecoveredRuns } from "../../../src/storage/wal/recovered-runs.ts";
import { BATCH_ENTRY_KIND } from "../../../src/storage/wal/wal.ts";
import type { EntryFields } from "../../../src/storage/wal/wal-format.ts";

export interface RecoveredEntry extends EntryFields {
  readonly location: WalLocation;
}

export function listEntries(runs: readonly RecoveredRun[]): readonly RecoveredEntry[] {
  const entries = runs.flatMap(({ stream, leaderEpoch, index }) =>
    Array.from({ length: index.endSequence }, (_, at) => ({
      ...{ stream, kind: BATCH_ENTRY_KIND, leaderEpoch, baseOffset: index.baseOffset(at), lastOffset: index.lastOffset(at) },
      ...{ maxTimestampMs: index.maxTimestampMs(at), location: index.location(at) },
    })),
  );
  return entries.sort((left, right) => addressOf(left) - addressOf(right));
}

/** Each batch gets a head of one byte. */
export function toRuns(entries: readonly RecoveredEntry[]): readonly RecoveredRun[] {
  const runs = new RecoveredRuns(() => 1);
  for (const entry of entries) runs.add(entry, entry.location, new Uint8Array(entry.location.offset + 1));
  return runs.finish();
}
