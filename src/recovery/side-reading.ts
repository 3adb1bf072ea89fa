/**
 * Reads a failed broker's WAL from all replicas (*sides*) that can be reached. It does not rely on one replica if another may have more
 * records.
 *
 * The end of a WAL is *known* in these cases:
 * - The replica is in a bucket, where the object that fences the writer marks the end.
 * - The broker that stores the replica has closed it, and has written the end into its header.
 * - Both the failed broker's device and the remote replica were read.
 *
 * Otherwise the end is only *assumed*. For example, the last valid commit on a device is number 7. The device may be an old snapshot of the
 * volume, or commit 8 may have been acknowledged and damaged later.
 */
import { Trouble } from "../base/trouble.ts";
import type { World } from "../broker/world.ts";
import type { WalPosition } from "../storage/types.ts";
import { walBehind } from "../storage/wal/open-wal.ts";
import { SealedSide } from "../storage/wal/sides/sealed-side.ts";
import { combineSides, type SideSurvey, surveySide } from "../storage/wal/sides/side-survey.ts";
import type { WalDevice } from "../storage/wal/wal-device.ts";
import type { WalSource } from "./wal-sources.ts";

export interface SourceSurvey extends SideSurvey {
  readonly source: WalSource;
}

interface FailedSurvey {
  readonly source: WalSource;
  readonly trouble: Trouble;
}

export interface SealStep {
  readonly world: World;
  /**
   * True if the broker whose WAL is being recovered may still be running. Recovery must then block that broker's writes to the WAL's remote
   * replica, and fails if it cannot.
   */
  readonly mustSeal: boolean;
  /** If true, a temporarily unreadable WAL replica fails this failover attempt instead of being skipped, so that a retry can read it. */
  readonly isPatient: boolean;
}

export interface Surveys {
  /**
   * The WAL replicas that could be read. A disk restored from an outdated snapshot is left out, because it cannot show where the WAL ends.
   */
  readonly read: readonly SourceSurvey[];
  readonly failed: readonly FailedSurvey[];
}

export interface SealedWal {
  readonly device: WalDevice;
  readonly isEndKnown: boolean;
}

/** Closes each replica of the WAL to writes, and scans it from the position `from`. */
export async function surveySources(sources: readonly WalSource[], from: WalPosition, world: World): Promise<Surveys> {
  const survey = async (source: WalSource): Promise<SourceSurvey | FailedSurvey> => {
    try {
      const device = await source.seal(from);
      const found = await surveySide({ device, header: device instanceof SealedSide ? device.header : source.header }, from, world);
      if (found.isBehind && !source.notesEnd) throw walBehind(device, source.header, from);
      return { ...found, source };
    } catch (trouble) {
      if (!(trouble instanceof Trouble)) throw trouble;
      return { source, trouble };
    }
  };
  const outcomes = await Promise.all(sources.map(survey));
  return { read: outcomes.filter((each) => "scan" in each), failed: outcomes.filter((each) => "trouble" in each) };
}

export function isEndKnown(sources: readonly WalSource[]): boolean {
  const has = (kind: WalSource["claim"]["kind"]): boolean => sources.some(({ claim }) => claim.kind === kind);
  return sources.some(({ notesEnd, isMoved }) => notesEnd && isMoved !== true) || (has("device") && has("side"));
}

/**
 * Blocks further writes to the replicas of a failed broker's WAL, and presents the replicas as one device for recovery to read. The broker
 * must be fenced first.
 */
export async function sealSources(sources: readonly WalSource[], from: WalPosition, step: SealStep): Promise<SealedWal> {
  const { world, mustSeal, isPatient } = step;
  if (sources.length === 1) return { device: await sources[0]!.seal(from), isEndKnown: isEndKnown(sources) };
  const { read, failed } = await surveySources(sources, from, world);
  const isKnown = isEndKnown(read.map(({ source }) => source));
  for (const { source, trouble } of failed) {
    const isNeeded = !isKnown && ((isPatient && trouble.retryable) || (mustSeal && source.claim.kind === "side"));
    if (isNeeded || read.length === 0) throw trouble;
    world.logger.warn(
      "takeover.side-unreachable",
      `one replica of the failed broker's WAL is unavailable, so the other one is read: ${trouble.message}`,
      { code: trouble.code },
    );
  }
  reportDifferences(read, world);
  return { device: await combineSides(read, from, world), isEndKnown: isKnown };
}

/**
 * Logs a warning for each WAL replica that is damaged or outdated. Replicas may also differ by the WAL commits that were in flight when the
 * broker failed. That is normal, and is not reported as long as no later commit shows that they were acknowledged.
 */
function reportDifferences(surveys: readonly SideSurvey[], { logger }: World): void {
  const releasedLsn = Math.max(...surveys.map(({ scan }) => scan.releasedLsn));
  const endLsn = Math.max(...surveys.map(({ scan }) => scan.end.lsn));
  for (const { side, scan } of surveys) {
    const isCut = scan.end.lsn < releasedLsn || (scan.end.lsn < endLsn && scan.remainsEndLsn > scan.end.lsn);
    const lsn = scan.gaps[0]?.fromLsn ?? (isCut ? scan.end.lsn : undefined);
    if (lsn === undefined) continue;
    const message = `${side.device.description} is damaged, torn or old from LSN ${lsn} on; the missing records are read from the other WAL replica`;
    logger.warn("wal.side-incomplete", message, { walId: side.header.walId, lsn, endLsn });
  }
}
