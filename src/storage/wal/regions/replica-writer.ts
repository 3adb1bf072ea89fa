/**
 * Writes the commits of another broker's WAL into a region, as their bytes arrive. They are copied once, into a small aligned ring, and go
 * to the device in pieces. So the memory does not depend on the size of a commit, and commits that wait for the device share one write.
 *
 * Invariants:
 * - Only commits of the header's WAL are taken, each one where the one before it ended, and none that leaves the data area.
 * - The last piece of a commit is written only if the checksum of the whole commit holds.
 * - `durableLsn` is the end of a commit that is durable together with all commits before it.
 */
import { assert } from "../../../base/assert.ts";
import type { Crc32c } from "../../../base/crc32c.ts";
import { messageOf } from "../../../base/trouble.ts";
import type { Lsn } from "../../types.ts";
import { Prewriter } from "../prewriter.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "../wal-device.ts";
import { blocksFor, type CommitHeader, checksumOfCommitHeader, deviceOffsetOf, fitsAt, writtenBytesOf } from "../wal-format.ts";
import type { ReplicaHeader } from "./regions.ts";

/** Device writes of one replica in flight. Commits that find both busy gather, which saves the volume's operations. */
export const REPLICA_WRITE_DEPTH = 2;
export const REPLICA_MEMORY_BYTES = 8 * 1024 * 1024;
/** Two pieces are being written while two more arrive. */
const PIECES_IN_MEMORY = 4;

export interface ReplicaWriterOptions {
  readonly device: Pick<WalDevice, "write">;
  /** It is durable in the region. */
  readonly header: ReplicaHeader;
  /** Page-aligned. Nobody else uses it until `stop` has resolved. */
  readonly memory: Uint8Array;
  readonly crc32c: Crc32c;
  /** As in `OpenWalOptions`. */
  readonly prewrites: boolean;
  /** `durableLsn` or `roomBytes` may have risen. */
  readonly onProgress: () => void;
  /** A write has failed. It is not repeated, because the owner has another side sooner than a device recovers. */
  readonly onFailed: (reason: string) => void;
}

/** Consecutive blocks, both in memory and on the device. */
interface Piece {
  readonly lsn: number;
  readonly memoryAt: number;
  blocks: number;
  /** The end of the last commit that is complete with this piece. */
  completeLsn: Lsn;
  state: "waiting" | "writing" | "durable";
}

/** The commit whose bytes are arriving. */
interface Arriving {
  readonly header: CommitHeader;
  missingBytes: number;
  checksum: number;
  /** The LSN of the first block that is in no piece yet. */
  lsn: number;
}

export class ReplicaWriter {
  readonly #options: ReplicaWriterOptions;
  readonly #pieceBytes: number;
  readonly #prewriter: Prewriter | undefined;
  /** In LSN order. */
  readonly #pieces: Piece[] = [];
  readonly #writes = new Set<Promise<void>>();
  #arriving: Arriving | undefined;
  /** In the memory: where the next byte goes, the bytes in use, and those of them that are in no piece yet. */
  #headAt = 0;
  #usedBytes = 0;
  #looseBytes = 0;
  /** End and checksum of the last commit that has arrived whole. */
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

  /** What `begin` or `add` may bring now. Between two commits it is 0 or at least a block. */
  get roomBytes(): number {
    const { length } = this.#options.memory;
    return Math.min(length - this.#usedBytes, length - this.#headAt, this.#pieceBytes - this.#looseBytes);
  }

  /** `bytes`: the header as it is stored. Returns why the commit is rejected, and nothing may follow then. */
  begin(header: CommitHeader, bytes: Uint8Array): string | undefined {
    assert(this.#arriving === undefined, `the commit at LSN ${header.lsn} begins inside another`);
    const fault = this.#findFault(header);
    if (fault !== undefined) return fault;
    // Under light load the same few pages are used again and again.
    if (this.#usedBytes === 0) this.#headAt = 0;
    const checksum = checksumOfCommitHeader(bytes, this.#options.crc32c);
    this.#arriving = { header, missingBytes: header.usedBytes, checksum, lsn: header.lsn };
    return this.#store(this.#arriving, bytes);
  }

  /** The next bytes of the commit's entries, without its padding. Answers as `begin` does. */
  add(bytes: Uint8Array): string | undefined {
    const commit = this.#arriving;
    assert(commit !== undefined && bytes.length <= commit.missingBytes, "bytes arrive that belong to no commit");
    commit.checksum = this.#options.crc32c(bytes, 0, bytes.length, commit.checksum);
    return this.#store(commit, bytes);
  }

  /** Writes what has arrived, as far as the depth allows. Call it after the last of the bytes that came together. */
  flush(): void {
    this.#pump();
  }

  /** No write begins any more, and nothing is reported. Resolves when the writes in flight have ended. `durableLsn` is final then. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all([...this.#writes, this.#prewriter?.idle()]);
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
    // Two writes in flight to one place could land in either order.
    if (lsn + blockCount - this.#durableLsn > header.capacityBlocks) return `the commit at LSN ${lsn} is a whole lap ahead`;
    return undefined;
  }

  #store(commit: Arriving, bytes: Uint8Array): string | undefined {
    const { memory } = this.#options;
    assert(bytes.length <= this.roomBytes, `${bytes.length} bytes arrive without room`);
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

  /** The loose bytes become a piece, or the end of the piece that waits before them. */
  #cutPiece(commit: Arriving): void {
    const { header, memory } = this.#options;
    const { lsn } = commit;
    const [memoryAt, blocks] = [this.#headAt - this.#looseBytes, this.#looseBytes / WAL_BLOCK_BYTES];
    const last = this.#pieces.at(-1);
    const isAdjacent = last !== undefined && last.lsn + last.blocks === lsn && lsn % header.capacityBlocks !== 0 && memoryAt !== 0;
    if (isAdjacent && last.state === "waiting" && (last.blocks + blocks) * WAL_BLOCK_BYTES <= this.#pieceBytes) {
      last.blocks += blocks;
      last.completeLsn = this.#completeLsn;
    } else this.#pieces.push({ lsn, memoryAt, blocks, completeLsn: this.#completeLsn, state: "waiting" });
    commit.lsn += blocks;
    this.#looseBytes = 0;
    this.#headAt %= memory.length;
  }

  #pump(): void {
    for (const piece of this.#pieces) {
      if (this.#isStopped || this.#writes.size >= REPLICA_WRITE_DEPTH) return;
      if (piece.state !== "waiting") continue;
      if (this.#prewriter?.isInTheWay((piece.lsn + piece.blocks) as Lsn)) return;
      this.#write(piece);
    }
  }

  #write(piece: Piece): void {
    const { device, header, memory, onFailed } = this.#options;
    piece.state = "writing";
    const bytes = memory.subarray(piece.memoryAt, piece.memoryAt + piece.blocks * WAL_BLOCK_BYTES);
    const write: Promise<void> = device.write(bytes, deviceOffsetOf(piece.lsn, header)).then(
      () => {
        this.#writes.delete(write);
        this.#noteDurable(piece);
      },
      (error: unknown) => {
        this.#writes.delete(write);
        if (this.#isStopped) return;
        this.#isStopped = true;
        onFailed(messageOf(error));
      },
    );
    this.#writes.add(write);
  }

  #noteDurable(piece: Piece): void {
    piece.state = "durable";
    for (let first = this.#pieces[0]; first?.state === "durable"; first = this.#pieces[0]) {
      this.#pieces.shift();
      this.#usedBytes -= first.blocks * WAL_BLOCK_BYTES;
      this.#durableLsn = first.completeLsn;
    }
    if (this.#isStopped) return;
    this.#options.onProgress();
    this.#pump();
  }
}
