/**
 * Writes zeros ahead of the WAL's head during the first pass over a WAL file (docs/decisions/0003). The first durable write into an
 * allocated block also changes the file system's metadata, which doubles the device operations of a small commit. One large write of zeros
 * pays that cost once for many commits.
 *
 * Two rules keep the zeros from destroying records:
 * - Zeros are written only ahead of the head, and only in the first pass, where no acknowledged record can be.
 * - A commit waits while zeros are being written to one of its blocks (`isInTheWay`). For example, zeros are in flight to blocks 200 to
 *   327. A commit for blocks 198 to 201 waits, because the zeros could reach the disk after it.
 */
import { assert } from "../../base/assert.ts";
import type { Lsn } from "../types.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "./wal-device.ts";
import { deviceOffsetOf, type WalHeader } from "./wal-format.ts";

const PIECE_BLOCKS = 128;
/** Zeros are written at least this many blocks ahead of the WAL's head, so that they usually finish before a commit needs those blocks. */
const DISTANCE_BLOCKS = 64;
const AHEAD_BLOCKS = 512;
/**
 * Zeros are written ahead only while commits have at most this many blocks. Zeros double the bytes written, which pays only for small
 * commits.
 */
const SMALL_COMMIT_BLOCKS = 8;
/** Zeros are written ahead only after this many small commits in a row, so a WAL that is hardly used gets none. */
const SMALL_COMMITS_IN_A_ROW = 16;

export interface PrewriterOptions {
  readonly device: Pick<WalDevice, "write">;
  readonly header: WalHeader;
  /** The LSN at which the first pass over the file begins. The default is 0, but a WAL replica may begin later. */
  readonly firstLsn?: Lsn;
  readonly onBegun: (bytes: number) => void;
  readonly onSettled: () => void;
}

export class Prewriter {
  readonly #options: PrewriterOptions;
  #zeros: Uint8Array | undefined;
  #smallCommits = 0;
  /** The LSN at which the latest write of zeros ends. */
  #writtenLsn = 0;
  #piece: { readonly lsn: number; readonly settled: Promise<void> } | undefined;
  #hasFailed = false;

  constructor(options: PrewriterOptions) {
    this.#options = options;
  }

  /** Whether a commit that ends at `endLsn` could overlap the zeros that are being written. Such a commit must wait for `onSettled`. */
  isInTheWay(endLsn: Lsn): boolean {
    return this.#piece !== undefined && endLsn > this.#piece.lsn;
  }

  /**
   * Is called after each commit is submitted, and may start the next write of zeros. Everything that was appended must lie below `headLsn`.
   */
  noteCommit(blocks: number, headLsn: Lsn): void {
    this.#smallCommits = blocks <= SMALL_COMMIT_BLOCKS ? this.#smallCommits + 1 : 0;
    if (this.#smallCommits < SMALL_COMMITS_IN_A_ROW || this.#piece !== undefined || this.#hasFailed) return;
    const lsn = Math.max(this.#writtenLsn, headLsn + DISTANCE_BLOCKS);
    const { capacityBlocks } = this.#options.header;
    const endLsn = Math.min(lsn + PIECE_BLOCKS, this.#secondLapLsn, lsn - (lsn % capacityBlocks) + capacityBlocks);
    if (lsn < endLsn && lsn < headLsn + AHEAD_BLOCKS) this.#write(lsn, endLsn);
  }

  /** Resolves when no zeros are being written. */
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
        // A failed write of zeros is harmless, so it only turns the prewriter off. If the device is failing, the writes of commits report
        // that.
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
