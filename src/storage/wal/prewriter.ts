/**
 * Fills the unused blocks of a new WAL file with zeros, shortly before records are written there (docs/decisions/0003). The first durable
 * write into an allocated block also changes the file system's metadata, which doubles the device operations of a small commit. One large
 * write of zeros pays that cost once for many commits.
 *
 * Two rules keep the zeros from destroying records:
 * - Zeros are written only ahead of the append position, and only until the WAL wraps around for the first time. No acknowledged record can
 *   be there.
 * - A commit waits while zeros are being written to one of its blocks (`isInTheWay`). For example, zeros are in flight to blocks 200 to
 *   327. A commit in blocks 198 to 201 waits, because the zeros could reach the disk after it.
 */
import { assert } from "../../base/assert.ts";
import type { Lsn } from "../types.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "./wal-device.ts";
import { deviceOffsetOf, type WalHeader } from "./wal-format.ts";

const PIECE_BLOCKS = 128;
/**
 * Unused blocks of a new WAL file are filled with zeros in advance. The zeros begin at least this many blocks ahead of the append position,
 * so that they are usually written before records need those blocks.
 */
const DISTANCE_BLOCKS = 64;
const AHEAD_BLOCKS = 512;
/**
 * Unused blocks of a new WAL file are filled with zeros in advance, but only while the WAL's commits are small: at most this many blocks.
 * The zeros speed up later writes to those blocks, and double the bytes written. That pays off only for small commits.
 */
const SMALL_COMMIT_BLOCKS = 8;
/**
 * Unused blocks of a new WAL file are filled with zeros in advance, which speeds up small commits. That begins only after this many small
 * commits in a row, so a WAL that is hardly used is spared the extra writes.
 */
const SMALL_COMMITS_IN_A_ROW = 16;

export interface PrewriterOptions {
  readonly device: Pick<WalDevice, "write">;
  readonly header: WalHeader;
  /**
   * The WAL position (LSN) of the first block that is ever written to this file. The default is 0. A replica of a WAL may be created later
   * in the WAL's life, and then begins at a higher position.
   */
  readonly firstLsn?: Lsn;
  readonly onBegun: (bytes: number) => void;
  readonly onSettled: () => void;
}

export class Prewriter {
  readonly #options: PrewriterOptions;
  #zeros: Uint8Array | undefined;
  #smallCommits = 0;
  /**
   * The WAL position (log sequence number) at which the latest write of zeros ends. Such writes fill unused blocks of the WAL file in
   * advance.
   */
  #writtenLsn = 0;
  #piece: { readonly lsn: number; readonly settled: Promise<void> } | undefined;
  #hasFailed = false;

  constructor(options: PrewriterOptions) {
    this.#options = options;
  }

  /**
   * Whether a commit that ends at `endLsn` could overlap a running write that fills unused blocks of the WAL file with zeros. Such a commit
   * must wait until that write has ended, or the zeros could overwrite it.
   */
  isInTheWay(endLsn: Lsn): boolean {
    return this.#piece !== undefined && endLsn > this.#piece.lsn;
  }

  /**
   * Is called after the write of each commit has begun, and may start to fill further unused blocks of the WAL file with zeros. `headLsn`
   * is the WAL's append position, so no appended data may lie beyond it.
   */
  noteCommit(blocks: number, headLsn: Lsn): void {
    this.#smallCommits = blocks <= SMALL_COMMIT_BLOCKS ? this.#smallCommits + 1 : 0;
    if (this.#smallCommits < SMALL_COMMITS_IN_A_ROW || this.#piece !== undefined || this.#hasFailed) return;
    const lsn = Math.max(this.#writtenLsn, headLsn + DISTANCE_BLOCKS);
    const { capacityBlocks } = this.#options.header;
    const endLsn = Math.min(lsn + PIECE_BLOCKS, this.#secondLapLsn, lsn - (lsn % capacityBlocks) + capacityBlocks);
    if (lsn < endLsn && lsn < headLsn + AHEAD_BLOCKS) this.#write(lsn, endLsn);
  }

  /** Resolves when no write that fills unused blocks of the WAL file with zeros is in flight. */
  async idle(): Promise<void> {
    await this.#piece?.settled;
  }

  get #secondLapLsn(): number {
    return (this.#options.firstLsn ?? 0) + this.#options.header.capacityBlocks;
  }

  #write(lsn: number, endLsn: number): void {
    const { device, header, onBegun, onSettled } = this.#options;
    assert(endLsn <= this.#secondLapLsn, `zeros up to LSN ${endLsn} would reach the second lap`);
    this.#zeros ??= new Uint8Array(PIECE_BLOCKS * WAL_BLOCK_BYTES);
    const zeros = this.#zeros.subarray(0, (endLsn - lsn) * WAL_BLOCK_BYTES);
    const settled = device
      .write(zeros, deviceOffsetOf(lsn, header))
      .catch(() => {
        // Filling unused blocks with zeros is only an optimization, so a failure just turns it off. If the device is failing, the writes of
        // commits report that.
        this.#hasFailed = true;
      })
      .then(() => {
        this.#piece = undefined;
        onSettled();
      });
    this.#piece = { lsn, settled };
    this.#writtenLsn = endLsn;
    onBegun(zeros.length);
  }
}
