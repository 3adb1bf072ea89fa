/**
 * Compares the replicas of a failed broker's WAL, and combines them into one. One process wrote them all, so they have the same bytes at
 * the same LSN. A commit that is whole on any replica is therefore correct, and the longest replica says where the WAL ends.
 */
import type { Clock } from "../../../base/clock.ts";
import type { Crc32c } from "../../../base/crc32c.ts";
import { Trouble } from "../../../base/trouble.ts";
import type { Logger } from "../../../telemetry/telemetry.ts";
import type { Lsn, WalPosition } from "../../types.ts";
import { type ScanResult, WalScanner } from "../scan.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "../wal-device.ts";
import { deviceOffsetOf, type WalHeader } from "../wal-format.ts";
import { SealedSide } from "./sealed-side.ts";
import { cutStretch, joinPieces, type SidePiece, type Stretch } from "./side-pieces.ts";

/** Nobody writes commits to it any more. */
export interface ReadableSide {
  readonly device: WalDevice;
  readonly header: WalHeader;
}

export interface SurveyTools {
  readonly crc32c: Crc32c;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface SideSurvey {
  readonly side: ReadableSide;
  readonly scan: ScanResult;
  /** Where its commits are whole, in LSN order. */
  readonly whole: readonly Stretch[];
  /** It ends below the position from which it was read, so it is an old snapshot. */
  readonly isBehind: boolean;
}

const READ_ATTEMPTS = 3;
const READ_PAUSE_MS = 200;

/** Rejects with a Trouble if the side cannot be read. */
export async function surveySide(side: ReadableSide, from: WalPosition, tools: SurveyTools): Promise<SideSurvey> {
  for (let attempt = 1; ; attempt++) {
    const scanner = new WalScanner({ ...tools, ...side });
    try {
      const scan = await scanner.scan(from);
      const isBehind = scan.remainsEndLsn === from.lsn && !(await scanner.continues(from, scan));
      return { side, scan, whole: listWhole(from, scan), isBehind };
    } catch (error) {
      if (!(error instanceof Trouble) || !error.retryable || attempt === READ_ATTEMPTS) throw error;
    } finally {
      scanner.close();
    }
    await tools.clock.sleep(READ_PAUSE_MS);
  }
}

function listWhole(from: WalPosition, { damage, end }: ScanResult): readonly Stretch[] {
  const gaps = damage?.gaps ?? [];
  const starts = [from.lsn, ...gaps.map(({ toLsn }) => toLsn)];
  return starts.map((fromLsn, index) => ({ fromLsn, toLsn: gaps[index]?.fromLsn ?? end.lsn })).filter((each) => each.fromLsn < each.toLsn);
}

/** Where the side ends if nothing is damaged. */
export function getToldEndLsn({ side, scan }: SideSurvey): number {
  return side.header.side?.endLsn ?? scan.end.lsn;
}

/**
 * Each commit comes from the first of `surveys` that has it whole. What is whole on no side is damage, up to the end of the longest one.
 * `surveys` are from `from` on. Rejects with a Trouble of a side.
 */
export async function combineSides(surveys: readonly SideSurvey[], from: WalPosition, tools: SurveyTools): Promise<SealedSide> {
  const all = [...surveys];
  let end = findLongest(all).scan.end;
  // A side may go on behind a broken commit that another one has whole.
  for (let isGrowing = true; isGrowing; isGrowing = end !== findLongest(all).scan.end) {
    end = findLongest(all).scan.end;
    for (const { side, scan } of surveys) {
      if (scan.end.lsn < end.lsn && scan.remainsEndLsn > end.lsn) all.push(await surveySide(side, end, tools));
    }
  }
  const endLsn = Math.max(...all.map(getToldEndLsn)) as Lsn;
  const { header } = surveys.map(({ side }) => side).reduce((best, side) => (side.header.walEpoch > best.header.walEpoch ? side : best));
  const description = surveys.map(({ side }) => side.device.description).join(" and ");
  // A damaged stretch may be as long as the tail.
  const shown = { ...header, maxInFlightBytes: (endLsn - from.lsn) * WAL_BLOCK_BYTES, side: { number: 1, first: from, endLsn } };
  return new SealedSide(joinPieces(description, header, choosePieces(all, from.lsn, header)), shown, tools.crc32c);
}

function findLongest(surveys: readonly SideSurvey[]): SideSurvey {
  return surveys.reduce((longest, survey) => (survey.scan.end.lsn > longest.scan.end.lsn ? survey : longest));
}

function choosePieces(surveys: readonly SideSurvey[], fromLsn: number, header: WalHeader): readonly SidePiece[] {
  const offers = surveys.flatMap(({ side: { device }, whole }) => whole.map((stretch) => ({ ...stretch, device })));
  const pieces: SidePiece[] = [];
  for (let lsn = fromLsn; Number.isFinite(lsn); ) {
    const offer = offers.find((each) => each.fromLsn <= lsn && lsn < each.toLsn);
    if (offer === undefined) {
      lsn = Math.min(...offers.map((each) => each.fromLsn).filter((start) => start > lsn));
      continue;
    }
    for (const stretch of cutStretch({ fromLsn: lsn, toLsn: offer.toLsn }, header)) {
      const offset = deviceOffsetOf(stretch.fromLsn, header);
      pieces.push({ ...stretch, read: (at, lengthBytes) => offer.device.read(offset + at, lengthBytes) });
    }
    lsn = offer.toLsn;
  }
  return pieces;
}
