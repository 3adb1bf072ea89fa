/**
 * Writes zeros ahead of the head during the first lap of a WAL file (docs/decisions/0003). The first durable write into an allocated block
 * also changes the file system's metadata, which doubles the device operations of a small commit. One large write pays that for many
 * commits.
 *
 * Invariants:
 * - Zeros are written only above the head and only in the first lap, where nothing acknowledged can lie.
 * - A commit is not submitted while zeros are being written to one of its blocks (`isInTheWay`). The zeros could land after it.
 */
import { assert } from "../../base/assert.ts";
import type { Lsn } from "../types.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "./wal-device.ts";
import { deviceOffsetOf, type WalHeader } from "./wal-format.ts";

const PIECE_BLOCKS = 128;
/** A piece begins at least so far above the head, so that it is finished before a commit needs its place. */
const DISTANCE_BLOCKS = 64;
const AHEAD_BLOCKS = 512;
/** Zeros double the bytes that are written. That pays only while commits are small. */
const SMALL_COMMIT_BLOCKS = 8;
/** A WAL that is hardly used is left alone. */
const SMALL_COMMITS_IN_A_ROW = 16;

export interface PrewriterOptions {
  readonly device: Pick<WalDevice, "write">;
  readonly header: WalHeader;
  /** Where the first lap begins, for a WAL replica. Default: 0. */
  readonly firstLsn?: Lsn;
  readonly onBegun: (bytes: number) => void;
  readonly onSettled: () => void;
}

export class Prewriter {
  readonly #options: PrewriterOptions;
  #zeros: Uint8Array | undefined;
  #smallCommits = 0;
  /** End of the last piece. */
  #writtenLsn = 0;
  #piece: { readonly lsn: number; readonly settled: Promise<void> } | undefined;
  #hasFailed = false;

  constructor(options: PrewriterOptions) {
    this.#options = options;
  }

  /** Whether a commit that ends at `endLsn` must wait for `onSettled`. */
  isInTheWay(endLsn: Lsn): boolean {
    return this.#piece !== undefined && endLsn > this.#piece.lsn;
  }

  /** A commit of `blocks` was submitted. Everything that has been appended lies below `headLsn`. */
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
        // Nothing depends on the zeros. If the device is failing, the commits report it.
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
