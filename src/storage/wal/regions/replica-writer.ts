/**
 * Writes the commits of another broker's WAL to a region of the local device, as their bytes arrive. The bytes are copied once, into a
 * small aligned ring buffer, and go to the device in pieces. So memory use does not depend on the size of a commit, and commits that wait
 * for the device share one write.
 *
 * These rules hold:
 * - A commit is accepted only if it belongs to this replica's WAL, begins where the previous one ended, and fits into the data area.
 * - The last piece of a commit is written only if the checksum of the whole commit matches.
 * - `durableLsn` passes a commit only when that commit and all earlier ones are durable. If the write of blocks 12 to 15 finishes before
 *   the write of blocks 8 to 11, `durableLsn` stays at 8.
 */
import { assert } from "../../../base/assert.ts";
import type { Crc32c } from "../../../base/crc32c.ts";
import { messageOf } from "../../../base/trouble.ts";
import type { Lsn } from "../../types.ts";
import { Prewriter } from "../prewriter.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "../wal-device.ts";
import { blocksFor, type CommitHeader, checksumOfCommitHeader, deviceOffsetOf, fitsAt, writtenBytesOf } from "../wal-format.ts";
import type { ReplicaHeader } from "./regions.ts";

/** The most device writes that one WAL replica has in flight. Commits that arrive meanwhile share the next write, which saves IOPS. */
export const REPLICA_WRITE_DEPTH = 2;
export const REPLICA_MEMORY_BYTES = 8 * 1024 * 1024;
/**
 * One device write takes at most a quarter of the receive buffer, so two writes can run while the bytes for two more arrive from the
 * network.
 */
const PIECES_IN_MEMORY = 4;

export interface ReplicaWriterOptions {
  readonly device: Pick<WalDevice, "write">;
  /** The header of the WAL replica. The caller must already have written it durably to the replica's area of the device. */
  readonly header: ReplicaHeader;
  /**
   * A page-aligned buffer that holds the WAL data received from another broker until it is written to disk. Nothing else may use the buffer
   * until `stop` has resolved.
   */
  readonly memory: Uint8Array;
  readonly crc32c: Crc32c;
  /**
   * True if the replica is stored in a file whose blocks were never written. The file is then filled with zeros ahead of the WAL's write
   * position (see `../prewriter.ts`).
   */
  readonly prewrites: boolean;
  /**
   * Is called after each write to the device has finished. More of the replicated WAL may then be durable (`durableLsn`), and the receive
   * buffer may have room for more data (`roomBytes`).
   */
  readonly onProgress: () => void;
  /**
   * Is called when a write of the replica to the device has failed. The write is not retried. The broker whose WAL is replicated here can
   * switch to another replica faster than a device recovers.
   */
  readonly onFailed: (reason: string) => void;
}

/** The blocks of one device write. They are consecutive both in memory and on the device. */
interface Piece {
  readonly lsn: number;
  readonly memoryAt: number;
  blocks: number;
  /**
   * The position up to which the replica is durable once this device write and all earlier ones have finished. It is always the end of a
   * complete commit, which may span several device writes.
   */
  completeLsn: Lsn;
  state: "waiting" | "writing" | "durable";
  /** A promise that is set when this device write begins, and resolves when the write has succeeded or failed. */
  ended: Promise<void> | undefined;
}

/** The state of a commit that this replica has only partly received. */
interface Arriving {
  readonly header: CommitHeader;
  missingBytes: number;
  checksum: number;
  /**
   * The WAL position (LSN) of this commit's first block that is not assigned to a disk write yet. One WAL commit may be split over several
   * disk writes.
   */
  lsn: number;
}

export class ReplicaWriter {
  readonly #options: ReplicaWriterOptions;
  readonly #pieceBytes: number;
  readonly #prewriter: Prewriter | undefined;
  /** The waiting, running and finished device writes whose bytes still occupy the receive buffer, in LSN order. */
  readonly #pieces: Piece[] = [];
  #writesInFlight = 0;
  #arriving: Arriving | undefined;
  /**
   * `#headAt` is the offset in the receive buffer at which the next byte is stored. `#usedBytes` counts the buffer's occupied bytes, and
   * `#looseBytes` those of them that are not assigned to a device write yet.
   */
  #headAt = 0;
  #usedBytes = 0;
  #looseBytes = 0;
  /**
   * `#completeLsn` is the WAL position at the end of the last WAL commit that this replica has received in full. `#chainChecksum` is the
   * checksum of that commit.
   */
  #completeLsn: Lsn;
  #chainChecksum: number;
  #durableLsn: Lsn;
  #isStopped = false;

  constructor(options: ReplicaWriterOptions) {
    const { device, header, memory, prewrites } = options;
    const { first } = header.side;
    this.#options = options;
    this.#pieceBytes = Math.floor(memory.length / PIECES_IN_MEMORY / WAL_BLOCK_BYTES) * WAL_BLOCK_BYTES;
    assert(this.#pieceBytes > 0 && memory.length % WAL_BLOCK_BYTES === 0, `${memory.length} bytes are no memory for a replica`);
    this.#completeLsn = first.lsn;
    this.#durableLsn = first.lsn;
    this.#chainChecksum = first.predecessorChecksum;
    this.#prewriter = prewrites
      ? new Prewriter({ device, header, firstLsn: first.lsn, onBegun: () => {}, onSettled: () => this.#pump() })
      : undefined;
  }

  get durableLsn(): Lsn {
    return this.#durableLsn;
  }

  /**
   * How many bytes of WAL data the receive buffer can accept in the next call of `begin` or `add`. When no commit is partly received, this
   * is either 0 or at least one WAL block.
   */
  get roomBytes(): number {
    const { length } = this.#options.memory;
    return Math.min(length - this.#usedBytes, length - this.#headAt, this.#pieceBytes - this.#looseBytes);
  }

  /**
   * Begins to receive one commit (a unit of WAL data) from the broker whose WAL is replicated here. `bytes` is the commit's encoded header.
   * If the commit is invalid, the reason is returned, and the caller must pass no more data.
   */
  begin(header: CommitHeader, bytes: Uint8Array): string | undefined {
    assert(this.#arriving === undefined, "a commit begins inside another", header.lsn);
    assert(!this.#isStopped, "a closed replica receives a commit", header.lsn);
    const fault = this.#findFault(header);
    if (fault !== undefined) return fault;
    // If the receive buffer is empty, it is filled from offset 0 again. So a light load keeps reusing the same few memory pages.
    if (this.#usedBytes === 0) this.#headAt = 0;
    const checksum = checksumOfCommitHeader(bytes, this.#options.crc32c);
    this.#arriving = { header, missingBytes: header.usedBytes, checksum, lsn: header.lsn };
    return this.#store(this.#arriving, bytes);
  }

  /**
   * Adds the next received bytes of the commit that `begin` has started. The sender leaves out the commit's padding. If the commit turns
   * out to be invalid, the reason is returned.
   */
  add(bytes: Uint8Array): string | undefined {
    const commit = this.#arriving;
    assert(commit !== undefined && bytes.length <= commit.missingBytes, "bytes arrive that belong to no commit");
    commit.checksum = this.#options.crc32c(bytes, 0, bytes.length, commit.checksum);
    return this.#store(commit, bytes);
  }

  /**
   * Starts device writes for the bytes that have arrived, up to the limit of concurrent writes. Call it after each group of bytes that
   * arrived together.
   */
  flush(): void {
    this.#pump();
  }

  /**
   * Stops the writer, which then starts no write and calls no callback. Resolves when the writes in flight have ended. `durableLsn` is
   * final then.
   */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all([...this.#pieces.map(({ ended }) => ended), this.#prewriter?.idle()]);
    assert(this.#writesInFlight === 0, "a write has begun after the seal", this.#writesInFlight);
  }

  #findFault(commit: CommitHeader): string | undefined {
    const { header } = this.#options;
    const { lsn, blockCount } = commit;
    if (commit.walId !== header.walId || commit.walEpoch !== header.walEpoch) return `the commit at LSN ${lsn} belongs to another WAL`;
    if (lsn !== this.#completeLsn || commit.predecessorChecksum !== this.#chainChecksum) {
      return `the commit at LSN ${lsn} does not follow the one that ended at ${this.#completeLsn}`;
    }
    if (!fitsAt(commit, lsn % header.capacityBlocks, header)) return `the commit at LSN ${lsn} does not fit into the data area`;
    if (blocksFor(commit.usedBytes) * WAL_BLOCK_BYTES !== writtenBytesOf(commit)) return `the commit at LSN ${lsn} has a wrong length`;
    // The WAL replica is a circular buffer on the device. A commit is rejected if it would wrap around onto blocks whose earlier write has
    // not finished, because two concurrent writes to one block could land in either order.
    if (lsn + blockCount - this.#durableLsn > header.capacityBlocks) return `the commit at LSN ${lsn} is a whole lap ahead`;
    return undefined;
  }

  #store(commit: Arriving, bytes: Uint8Array): string | undefined {
    const { memory } = this.#options;
    assert(bytes.length <= this.roomBytes, "bytes arrive without room", bytes.length);
    memory.set(bytes, this.#headAt);
    this.#advance(bytes.length);
    commit.missingBytes -= bytes.length;
    if (commit.missingBytes === 0) return this.#complete(commit);
    if (this.#looseBytes === this.#pieceBytes || this.#headAt === memory.length) this.#cutPiece(commit);
    return undefined;
  }

  #complete(commit: Arriving): string | undefined {
    const { memory, crc32c } = this.#options;
    const { header } = commit;
    const paddedAt = blocksFor(this.#headAt) * WAL_BLOCK_BYTES;
    memory.fill(0, this.#headAt, paddedAt);
    if (crc32c(memory, this.#headAt, paddedAt, commit.checksum) !== header.checksum) {
      return `the checksum of the commit at LSN ${header.lsn} does not match`;
    }
    this.#advance(paddedAt - this.#headAt);
    this.#arriving = undefined;
    this.#completeLsn = (header.lsn + header.blockCount) as Lsn;
    this.#chainChecksum = header.checksum;
    this.#cutPiece(commit);
    this.#prewriter?.noteCommit(header.blockCount, this.#completeLsn);
    return undefined;
  }

  #advance(bytes: number): void {
    this.#headAt += bytes;
    this.#usedBytes += bytes;
    this.#looseBytes += bytes;
  }

  /**
   * Assigns newly received WAL bytes to a disk write. The bytes are added to the last queued write if they directly follow its data and the
   * write stays within its size limit.
   */
  #cutPiece(commit: Arriving): void {
    const { header, memory } = this.#options;
    const { lsn } = commit;
    const [memoryAt, blocks] = [this.#headAt - this.#looseBytes, this.#looseBytes / WAL_BLOCK_BYTES];
    assert(blocks > 0 && Number.isInteger(blocks) && memoryAt % WAL_BLOCK_BYTES === 0, "a piece is not whole blocks", memoryAt, blocks);
    const last = this.#pieces.at(-1);
    const isAdjacent = last !== undefined && last.lsn + last.blocks === lsn && lsn % header.capacityBlocks !== 0 && memoryAt !== 0;
    if (isAdjacent && last.state === "waiting" && (last.blocks + blocks) * WAL_BLOCK_BYTES <= this.#pieceBytes) {
      last.blocks += blocks;
      last.completeLsn = this.#completeLsn;
    } else this.#pieces.push({ lsn, memoryAt, blocks, completeLsn: this.#completeLsn, state: "waiting", ended: undefined });
    commit.lsn += blocks;
    this.#looseBytes = 0;
    this.#headAt %= memory.length;
  }

  #pump(): void {
    for (const piece of this.#pieces) {
      if (this.#isStopped || this.#writesInFlight >= REPLICA_WRITE_DEPTH) return;
      if (piece.state !== "waiting") continue;
      if (this.#prewriter?.isInTheWay((piece.lsn + piece.blocks) as Lsn)) return;
      this.#write(piece);
    }
  }

  #write(piece: Piece): void {
    const { device, header, memory, onFailed } = this.#options;
    // A write must end within the replica's data area, because the blocks after it belong to the next region of the device, which may hold
    // another replica.
    assert(
      (piece.lsn % header.capacityBlocks) + piece.blocks <= header.capacityBlocks,
      "a piece leaves its region",
      piece.lsn,
      piece.blocks,
    );
    piece.state = "writing";
    const bytes = memory.subarray(piece.memoryAt, piece.memoryAt + piece.blocks * WAL_BLOCK_BYTES);
    this.#writesInFlight += 1;
    piece.ended = device.write(bytes, deviceOffsetOf(piece.lsn, header)).then(
      () => {
        this.#writesInFlight -= 1;
        this.#noteDurable(piece);
      },
      (error: unknown) => {
        this.#writesInFlight -= 1;
        if (this.#isStopped) return;
        this.#isStopped = true;
        onFailed(messageOf(error));
      },
    );
  }

  #noteDurable(piece: Piece): void {
    piece.state = "durable";
    for (let first = this.#pieces[0]; first?.state === "durable"; first = this.#pieces[0]) {
      assert(first.completeLsn >= this.#durableLsn, "the durable position of a replica falls", first.completeLsn, this.#durableLsn);
      this.#pieces.shift();
      this.#usedBytes -= first.blocks * WAL_BLOCK_BYTES;
      this.#durableLsn = first.completeLsn;
    }
    assert(
      this.#writesInFlight === 0 || this.#pieces[0]?.state === "writing",
      "a replica confirms past a write in flight",
      this.#durableLsn,
    );
    assert(this.#usedBytes >= this.#looseBytes, "a replica frees memory that it still needs", this.#usedBytes, this.#looseBytes);
    if (this.#isStopped) return;
    this.#options.onProgress();
    this.#pump();
  }
}
