/**
 * Crash recovery of the WAL. Each commit stores the checksum of the one before it, so the commits form a chain. The scan follows that chain
 * up to the first break. Then it searches beyond the break, as far as commits can have been in flight.
 *
 * Each commit also states the LSN below which everything was durable when it was written. That tells damage from the end of the log.
 * Suppose that the commit at LSN 10 is unreadable, and the commit at LSN 12 is intact:
 * - If commit 12 states a durable LSN of 10, both commits were in flight at the crash. Neither was acknowledged, so the log ends at 10.
 * - If commit 12 states a durable LSN of 12, commit 10 was durable and is now damaged. The scan reports that, and continues at 12.
 *
 * A commit continues the chain only if all of this is true:
 * - Its LSN is the expected one, so it is not left over from an earlier pass over the device.
 * - It has this WAL's id, and the checksum of its predecessor.
 * - Its epoch is not below its predecessor's, and not above the header's.
 * - It ends inside the data area, and its own checksum matches.
 *
 * The header of a closed WAL replica states where the replica ends. The scan stops there, and every break before that end is damage.
 *
 * The scanned commits are kept in the memory ring as far as they fit, because opening the partitions and the first upload need them again.
 *
 * There is one known limit. Damage to the very last commits looks like a torn write, because no later commit states that they were durable.
 * Only a comparison with another replica can tell (`sides/side-survey.ts`).
 */
import { assert } from "../../base/assert.ts";
import { freeNow } from "../../base/buffer-pool.ts";
import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { nonRetryable } from "../../base/trouble.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import type { MemoryRing } from "../ring/memory-ring.ts";
import { type Lsn, streamKey, type WalPosition } from "../types.ts";
import { deviceTooShort, newerFormat } from "./header-store.ts";
import { type CountHeadBytes, type RecoveredRun, RecoveredRuns } from "./recovered-runs.ts";
import { BATCH_ENTRY_KIND, type DamageReport } from "./wal.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "./wal-device.ts";
import {
  asBuffer,
  COMMIT_HEADER_BYTES,
  type CommitHeader,
  commitChecksumMatches,
  decodeCommitHeader,
  decodeEntryHeader,
  decodeNewerCommit,
  deviceOffsetOf,
  ENTRY_HEADER_BYTES,
  fitsAt,
  mayBeginCommit,
  resemblesCommit,
  type WalHeader,
  writtenBytesOf,
} from "./wal-format.ts";

const READ_BYTES = 8 * 1024 * 1024;
const PROGRESS_EVERY_MS = 2_000;

export interface ScanOptions {
  readonly device: WalDevice;
  readonly header: WalHeader;
  readonly crc32c: Crc32c;
  readonly clock: Clock;
  readonly logger: Logger;
  /**
   * A ring buffer in which the recovery scan keeps the WAL commits that it reads. Without it, the scan only reports where on the disk each
   * record batch is.
   */
  readonly ring?: MemoryRing;
  readonly countHeadBytes?: CountHeadBytes | undefined;
}

/** What the chain of a WAL's commits shows. */
export interface Chain {
  /** The position after the last valid commit that the scan has found in the WAL. New records are appended there. */
  readonly end: WalPosition;
  /**
   * The WAL position up to which the recovery scan has seen any data of this WAL, even incomplete data. It is above `end` if torn commits
   * or damage follow the last valid commit.
   */
  readonly remainsEndLsn: number;
  /**
   * The durable position that the header of the last valid commit states. When that commit began, everything below this position was
   * durable, and may have been acknowledged to producers.
   */
  readonly releasedLsn: number;
  readonly commitCount: number;
  readonly gaps: DamageReport["gaps"];
}

export interface ScanResult extends Chain {
  readonly runs: readonly RecoveredRun[];
  readonly damage: DamageReport | undefined;
}

/** The result of reading the WAL at one position during recovery: a valid commit, or the reason why there is none. */
type CommitAt = { readonly header: CommitHeader; readonly bytes: Buffer } | { readonly reason: string };

export class WalScanner {
  readonly #options: ScanOptions;
  /**
   * A cache of the WAL blocks that were last read from the disk. The first block has the log sequence number `#windowLsn`. The next read of
   * the disk frees this buffer, so no subarray of it may be used after that.
   */
  #window: Buffer = Buffer.alloc(0);
  #windowLsn = 0;
  #startedMs = 0;
  #reportedMs = 0;
  #remainsEndLsn = 0;

  constructor(options: ScanOptions) {
    this.#options = options;
  }

  /** Follows the chain, and indexes all its batches. The result takes memory for each batch. */
  async scan(from: WalPosition): Promise<ScanResult> {
    const entries = new RecoveredRuns(this.#options.countHeadBytes);
    const chain = await this.#follow(from, entries);
    const [runs, { gaps }] = [entries.finish(), chain];
    return { ...chain, runs, damage: gaps.length === 0 ? undefined : { gaps, streams: findDiscontinuities(runs, gaps) } };
  }

  /** Checks the same as `scan`, and keeps nothing of the batches. */
  check(from: WalPosition): Promise<Chain> {
    return this.#follow(from, undefined);
  }

  async #follow(from: WalPosition, entries: RecoveredRuns | undefined): Promise<Chain> {
    const { clock, header } = this.#options;
    const endLsn = header.side?.endLsn;
    this.#startedMs = clock.monotonicMs();
    this.#reportedMs = this.#startedMs;
    const gaps: { fromLsn: Lsn; toLsn: Lsn; reason: string }[] = [];
    let position = from;
    let [commitCount, releasedLsn] = [0, 0];
    // The recovery scan goes around the circular device at most once, because the WAL never overwrites records that are not uploaded yet,
    // and the scan starts at the first of those.
    const lastLsn = Math.min(from.lsn + header.capacityBlocks, endLsn ?? Number.POSITIVE_INFINITY);
    for (;;) {
      const found = await this.#readCommit(position, lastLsn);
      if ("reason" in found) {
        this.#remainsEndLsn = position.lsn + (position.lsn < lastLsn && (await this.#hasRemains(position)) ? 1 : 0);
        const resumed = await this.#findBehind(position, lastLsn);
        const toLsn = resumed?.lsn ?? endLsn ?? position.lsn;
        if (toLsn > position.lsn) gaps.push({ fromLsn: position.lsn, toLsn, reason: found.reason });
        if (resumed === undefined) break;
        position = resumed;
        continue;
      }
      this.#collectEntries(found.header, found.bytes, entries);
      position = positionAfter(found.header);
      commitCount += 1;
      releasedLsn = found.header.durableLsn;
      this.#reportProgress(from.lsn, position.lsn);
    }
    assert(releasedLsn <= position.lsn, "the scan ends before a commit that was released", position.lsn, releasedLsn);
    const isAccountedFor = endLsn === undefined || position.lsn >= endLsn || gaps.at(-1)?.toLsn === endLsn;
    assert(isAccountedFor, "a break before the noted end is taken for the end", position.lsn, endLsn);
    return { end: position, remainsEndLsn: this.#remainsEndLsn, releasedLsn, commitCount, gaps };
  }

  /**
   * Returns whether the data on the disk reaches `committed`, the position up to which the metadata log says that this WAL was uploaded.
   * The result is false for a disk that was restored from an old snapshot, because its data ends earlier.
   */
  async continues(committed: WalPosition, { commitCount }: Chain): Promise<boolean> {
    const { side, claimedBy, walEpoch } = this.#options.header;
    if (committed.lsn === 0 || commitCount > 0) return true;
    // The check below looks for the last uploaded commit on the disk. But a remote replica that was created directly after that commit does
    // not contain it. The replica's header has that commit's checksum instead, which is compared with the checksum in the metadata log.
    if (side?.first.lsn === committed.lsn && side.first.predecessorChecksum === committed.predecessorChecksum) return true;
    return claimedBy !== undefined && committed.walEpoch <= walEpoch && this.holdsCommitBefore(committed);
  }

  /**
   * Returns whether the device holds the commit that ends at `position`, with the expected checksum and epoch. The search goes backwards
   * from `position`, by at most the maximum size of a commit. The WAL never overwrites its last uploaded commit. So a device that lacks
   * that commit does not hold the WAL that the metadata log describes.
   */
  async holdsCommitBefore(position: WalPosition): Promise<boolean> {
    const { header } = this.#options;
    const lapStart = position.lsn - 1 - ((position.lsn - 1) % header.capacityBlocks);
    const first = Math.max(lapStart, position.lsn - header.maxCommitBlocks);
    for (let lsn = position.lsn - 1; lsn >= first; lsn--) {
      const commit = this.#decodeHeader(await this.#blocks(lsn, 1, Math.max(first, lsn + 1 - READ_BYTES / WAL_BLOCK_BYTES)), lsn);
      if (commit?.walId !== header.walId || commit.lsn !== lsn || lsn + commit.blockCount !== position.lsn) continue;
      return commit.checksum === position.predecessorChecksum && commit.walEpoch === position.walEpoch;
    }
    return false;
  }

  /**
   * Returns whether anything was ever appended to this WAL. It is enough to look at the first data block. The first commit goes there, and
   * a commit begins there again each time that the WAL wraps around.
   */
  async wasEverWritten(): Promise<boolean> {
    const { header, crc32c } = this.#options;
    const block = await this.#blocks(0, 1);
    return (decodeCommitHeader(block) ?? decodeNewerCommit(block, crc32c))?.walId === header.walId;
  }

  /**
   * Returns the header of the intact commit of this WAL at block `place` of the data area, if there is one. The commit may be from any pass
   * over the circular device. `weir wal verify` uses this.
   */
  async readCommitAtPlace(place: number): Promise<CommitHeader | undefined> {
    const { header: wal, crc32c } = this.#options;
    const header = this.#decodeHeader(await this.#blocks(place, 1), place);
    if (header?.walId !== wal.walId || header.lsn % wal.capacityBlocks !== place || !fitsAt(header, place, wal)) return undefined;
    const bytes = await this.#blocks(place, writtenBytesOf(header) / WAL_BLOCK_BYTES);
    return commitChecksumMatches(bytes, header, crc32c) ? header : undefined;
  }

  async #hasRemains(position: WalPosition): Promise<boolean> {
    return resemblesCommit(await this.#blocks(position.lsn, 1), this.#options.header.walId, position);
  }

  /**
   * Reads the commit at `position`, and verifies its checksum. It also verifies that the commit names the previous commit's checksum, and
   * has no lower WAL epoch.
   */
  async #readCommit(position: WalPosition, lastLsn: number): Promise<CommitAt> {
    const found = await this.#readCommitAt(position.lsn, lastLsn);
    if ("reason" in found) return found;
    if (found.header.predecessorChecksum !== position.predecessorChecksum) return { reason: "the commit names another predecessor" };
    if (found.header.walEpoch < position.walEpoch) return { reason: "the commit belongs to an earlier epoch" };
    return found;
  }

  /** Reads the commit at `lsn`, and verifies its header and checksum. It does not check that the commit follows the previous one. */
  async #readCommitAt(lsn: number, lastLsn: number): Promise<CommitAt> {
    const { header: wal, crc32c } = this.#options;
    if (lsn >= lastLsn) return { reason: "the whole WAL was scanned" };
    const header = this.#decodeHeader(await this.#blocks(lsn, 1), lsn);
    if (header === undefined) return { reason: "no commit header" };
    if (header.walId !== wal.walId) return { reason: "the commit belongs to another WAL" };
    if (header.lsn !== lsn) return { reason: "the commit is left over from an earlier pass over the device" };
    if (header.walEpoch > wal.walEpoch) return { reason: "the commit belongs to an epoch that this WAL has not reached" };
    const end = lsn + header.blockCount;
    if (!fitsAt(header, lsn % wal.capacityBlocks, wal) || end > lastLsn || header.durableLsn > lsn) {
      return { reason: "the commit header is invalid" };
    }
    const bytes = await this.#blocks(lsn, writtenBytesOf(header) / WAL_BLOCK_BYTES);
    if (!commitChecksumMatches(bytes, header, crc32c)) return { reason: "the commit's checksum does not match" };
    return { header, bytes };
  }

  /**
   * Decodes the header of a commit, or returns undefined if the block has none. Throws the error "wal-newer-format" if a later release
   * wrote it in a format that this build cannot read.
   */
  #decodeHeader(block: Buffer, lsn: number): CommitHeader | undefined {
    const header = decodeCommitHeader(block);
    if (header !== undefined) return header;
    const { device, header: wal, crc32c } = this.#options;
    const newer = decodeNewerCommit(block, crc32c);
    if (newer?.walId !== wal.walId || newer.lsn % wal.capacityBlocks !== lsn % wal.capacityBlocks) return undefined;
    throw newerFormat(device, `holds a commit of version ${newer.version} at LSN ${newer.lsn}, which this build cannot read`);
  }

  /**
   * Decides whether the unreadable WAL commit at `broken` is damage or just the end of the log. For damage, it returns the position at
   * which the recovery scan should continue. Otherwise it returns undefined.
   *
   * Each commit states up to where the WAL was durable when it was written. Damage is proven by a later intact commit which states that
   * `broken` was durable. That commit must not be from an earlier WAL epoch. The scan continues at the first of the consecutive intact
   * commits that lead up to it.
   *
   * For example, commit 10 is unreadable, 11 and 12 are intact, and 12 states that everything below 11 was durable. The scan continues at
   * 11.
   */
  async #findBehind(broken: WalPosition, lastLsn: number): Promise<WalPosition | undefined> {
    const { header: wal } = this.#options;
    const windowEnd = Math.min(lastLsn, broken.lsn + Math.ceil(wal.maxInFlightBytes / WAL_BLOCK_BYTES));
    const candidates = new Map<number, CommitHeader>();
    let proof: CommitHeader | undefined;
    for (let lsn = this.#skipBlank(broken.lsn + 1); lsn < windowEnd && proof === undefined; lsn = this.#skipBlank(lsn + 1)) {
      const found = await this.#readCommitAt(lsn, lastLsn);
      if ("reason" in found || found.header.walEpoch < broken.walEpoch) continue;
      candidates.set(lsn, found.header);
      this.#remainsEndLsn = lsn + found.header.blockCount;
      if (found.header.durableLsn > broken.lsn) proof = found.header;
    }
    if (proof === undefined) return undefined;
    for (const first of candidates.values()) {
      let commit: CommitHeader = first;
      while (commit.lsn < proof.lsn) {
        const next = candidates.get(commit.lsn + commit.blockCount);
        if (next === undefined || next.predecessorChecksum !== commit.checksum) break;
        commit = next;
      }
      if (commit === proof) return { lsn: first.lsn as Lsn, predecessorChecksum: first.predecessorChecksum, walEpoch: first.walEpoch };
    }
    return undefined;
  }

  /**
   * Skips the cached WAL blocks, from `lsn` on, that cannot be the start of a commit. Returns the position of the first block that may be
   * one, or that is not cached. The test looks at only the first byte of each block, and rules out nearly all blocks after the end of the
   * log.
   */
  #skipBlank(lsn: number): number {
    const windowEnd = this.#windowLsn + this.#window.length / WAL_BLOCK_BYTES;
    let next = lsn;
    while (next >= this.#windowLsn && next < windowEnd && !mayBeginCommit(this.#window, (next - this.#windowLsn) * WAL_BLOCK_BYTES)) next++;
    return next;
  }

  /**
   * Returns `count` blocks of the WAL, beginning at the log sequence number `lsn`. If they are not cached, one large read of the disk
   * fetches them, beginning at `readFrom`. The blocks must not cross the point at which the circular WAL wraps around.
   */
  async #blocks(lsn: number, count: number, readFrom = lsn): Promise<Buffer> {
    const { device, header } = this.#options;
    const windowBlocks = this.#window.length / WAL_BLOCK_BYTES;
    if (lsn < this.#windowLsn || lsn + count > this.#windowLsn + windowBlocks) {
      const toEnd = header.capacityBlocks - (readFrom % header.capacityBlocks);
      assert(readFrom <= lsn && lsn + count <= readFrom + toEnd, "a read of the scan crosses the end of the data area", lsn, count);
      const length = Math.min(toEnd, Math.max(lsn + count - readFrom, READ_BYTES / WAL_BLOCK_BYTES));
      const offset = deviceOffsetOf(readFrom, header);
      if (offset + length * WAL_BLOCK_BYTES > device.capacityBytes) throw deviceTooShort(device, header);
      this.close();
      this.#window = asBuffer(await device.read(offset, length * WAL_BLOCK_BYTES));
      this.#windowLsn = readFrom;
    }
    const at = (lsn - this.#windowLsn) * WAL_BLOCK_BYTES;
    return this.#window.subarray(at, at + count * WAL_BLOCK_BYTES);
  }

  /** Frees the read buffer, which makes all views of it invalid. The scanner stays usable, and reads from the device again when needed. */
  close(): void {
    freeNow(this.#window);
    this.#window = Buffer.alloc(0);
  }

  /**
   * Adds the record batches of one commit to `into`. Throws the error "wal-damaged" if the header of a batch is invalid. The commit's
   * checksum has already matched, so this cannot be a torn write, and must not be taken for the end of the log.
   */
  #collectEntries(commit: CommitHeader, bytes: Buffer, into: RecoveredRuns | undefined): void {
    const { device, crc32c, ring } = this.#options;
    const ringBlock = commit.entryCount === 0 ? -1 : (ring?.keep(bytes) ?? -1);
    let at = COMMIT_HEADER_BYTES;
    for (let index = 0; index < commit.entryCount; index++) {
      const entry = decodeEntryHeader(bytes, at, crc32c);
      const payloadAt = at + ENTRY_HEADER_BYTES;
      if (entry === undefined || payloadAt + entry.payloadBytes > commit.usedBytes) {
        const message = `WAL ${device.description}: the commit at LSN ${commit.lsn} has a good checksum and a bad entry ${index}`;
        throw nonRetryable("wal-damaged", message, "check the volume and the machine's memory");
      }
      if (entry.kind !== BATCH_ENTRY_KIND) {
        throw newerFormat(device, `holds an entry of kind ${entry.kind} at LSN ${commit.lsn}, which this build does not know`);
      }
      into?.add(entry, { lsn: commit.lsn as Lsn, ringBlock, offset: payloadAt, length: entry.payloadBytes }, bytes);
      at = payloadAt + entry.payloadBytes;
    }
  }

  #reportProgress(fromLsn: number, lsn: number): void {
    const now = this.#options.clock.monotonicMs();
    if (now - this.#reportedMs < PROGRESS_EVERY_MS) return;
    this.#reportedMs = now;
    const fields = { fromLsn, lsn, bytes: (lsn - fromLsn) * WAL_BLOCK_BYTES, elapsedMs: Math.round(now - this.#startedMs) };
    this.#options.logger.info("wal.recovering", "scanning the WAL", fields);
  }
}

function positionAfter(commit: CommitHeader): WalPosition {
  return { lsn: (commit.lsn + commit.blockCount) as Lsn, predecessorChecksum: commit.checksum, walEpoch: commit.walEpoch };
}

/** Finds the partitions whose offsets jump across a damaged part of the WAL, for example from 99 before the damage to 120 after it. */
function findDiscontinuities(runs: readonly RecoveredRun[], gaps: DamageReport["gaps"]): DamageReport["streams"] {
  const found: DamageReport["streams"][number][] = [];
  const lastBefore = new Map<string, RecoveredRun>();
  for (const run of runs) {
    const { stream, index } = run;
    const before = lastBefore.get(streamKey(stream))?.index;
    lastBefore.set(streamKey(stream), run);
    if (before === undefined) continue;
    const [expectedOffset, foundOffset] = [before.lastOffset(before.endSequence - 1) + 1, index.baseOffset(0)];
    const crossesGap = gaps.some((gap) => before.lsn(before.endSequence - 1) < gap.fromLsn && index.lsn(0) >= gap.toLsn);
    if (crossesGap && expectedOffset !== foundOffset) found.push({ stream, expectedOffset, foundOffset });
  }
  return found;
}
