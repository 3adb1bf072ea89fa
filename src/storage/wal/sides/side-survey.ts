/**
 * Compares the replicas of a failed broker's WAL, and combines them into one. One process wrote them all, so they have the same bytes at
 * the same LSN. A commit that is intact on any replica is therefore correct, and the longest replica says where the WAL ends.
 *
 * For example, the local device has commits 10, 11 and 13, and its commit 12 is damaged. The remote replica has commits 10 to 12. The
 * combined WAL has commits 10 to 13, and no damage.
 */
import { assert } from "../../../base/assert.ts";
import type { Clock } from "../../../base/clock.ts";
import type { Crc32c } from "../../../base/crc32c.ts";
import { Trouble } from "../../../base/trouble.ts";
import type { Logger } from "../../../telemetry/telemetry.ts";
import type { Lsn, WalPosition } from "../../types.ts";
import { walBehind } from "../open-wal.ts";
import { type Chain, WalScanner } from "../scan.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "../wal-device.ts";
import { deviceOffsetOf, type WalHeader } from "../wal-format.ts";
import { SealedSide } from "./sealed-side.ts";
import { cutStretch, joinPieces, type SidePiece, type Stretch } from "./side-pieces.ts";

/** A WAL replica that recovery can read, and to which nobody writes commits any more. */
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
  readonly scan: Chain;
  /** The ranges of WAL positions (LSNs) in which this replica has intact data, in ascending order. */
  readonly whole: readonly Stretch[];
  /** True if this WAL replica ends before the position from which recovery must read. The replica is then an outdated copy. */
  readonly isBehind: boolean;
}

const READ_ATTEMPTS = 3;
const READ_PAUSE_MS = 200;

/** Scans one WAL replica from `from` on, to find its intact commits. Rejects with a Trouble if the replica cannot be read. */
export async function surveySide(side: ReadableSide, from: WalPosition, tools: SurveyTools): Promise<SideSurvey> {
  for (let attempt = 1; ; attempt++) {
    const scanner = new WalScanner({ ...tools, ...side });
    try {
      const scan = await scanner.check(from);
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

function listWhole(from: WalPosition, { gaps, end }: Chain): readonly Stretch[] {
  const starts = [from.lsn, ...gaps.map(({ toLsn }) => toLsn)];
  return starts.map((fromLsn, index) => ({ fromLsn, toLsn: gaps[index]?.fromLsn ?? end.lsn })).filter((each) => each.fromLsn < each.toLsn);
}

/**
 * Returns the log sequence number at which a WAL replica is expected to end. A closed replica states its end in its header. For any other
 * replica, the result is the position at which a scan of its contents ended.
 */
export function getToldEndLsn({ side, scan }: SideSurvey): number {
  return side.header.side?.endLsn ?? scan.end.lsn;
}

/**
 * Combines the replicas of a failed broker's WAL into one readable WAL, which ends where the longest replica ends. Each commit is taken
 * from the first replica that has it intact. A commit that is intact on no replica counts as damaged. Every replica must have been scanned
 * from the position `from`. Throws if a replica cannot be read, or if all of them were closed before `from`.
 */
export async function combineSides(surveys: readonly SideSurvey[], from: WalPosition, tools: SurveyTools): Promise<SealedSide> {
  const all = [...surveys];
  let end = findLongest(all).scan.end;
  // A replica's scan stops at a damaged commit, but that replica may have later commits that the others lack. If another replica has the
  // damaged commit intact, its scan gets further. So the first replica is scanned again, from the furthest position that any scan has
  // reached.
  for (let isGrowing = true; isGrowing; isGrowing = end !== findLongest(all).scan.end) {
    end = findLongest(all).scan.end;
    for (const { side, scan } of surveys) {
      if (scan.end.lsn < end.lsn && scan.remainsEndLsn > end.lsn) all.push(await surveySide(side, end, tools));
    }
  }
  const endLsn = Math.max(...all.map(getToldEndLsn)) as Lsn;
  if (endLsn < from.lsn) throw walBehind(surveys[0]!.side.device, surveys[0]!.side.header, from);
  const { header } = surveys.map(({ side }) => side).reduce((best, side) => (side.header.walEpoch > best.header.walEpoch ? side : best));
  assert(
    surveys.every(({ scan }) => scan.end.lsn <= endLsn),
    "the combined WAL is shorter than one of its sides",
    endLsn,
  );
  const description = surveys.map(({ side }) => side.device.description).join(" and ");
  // WAL recovery looks for intact commits only up to `maxInFlightBytes` past a damaged one. A WAL that is combined from several replicas
  // can have a damaged stretch of any length. So the limit is set to reach the end of the WAL.
  const shown = { ...header, maxInFlightBytes: (endLsn - from.lsn) * WAL_BLOCK_BYTES, side: { number: 1, first: from, endLsn } };
  return new SealedSide(joinPieces(description, header, choosePieces(all, from.lsn, header)), shown, tools.crc32c);
}

function findLongest(surveys: readonly SideSurvey[]): SideSurvey {
  return surveys.reduce((longest, survey) => (survey.scan.end.lsn > longest.scan.end.lsn ? survey : longest));
}

function choosePieces(surveys: readonly SideSurvey[], fromLsn: number, header: WalHeader): readonly SidePiece[] {
  const offers = surveys.flatMap(({ side: { device }, whole }) => whole.map((stretch) => ({ ...stretch, device })));
  const pieces: SidePiece[] = [];
  for (let lsn = fromLsn; Number.isFinite(lsn);) {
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
