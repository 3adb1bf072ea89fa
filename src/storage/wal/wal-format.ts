/**
 * The format of a WAL device, byte by byte. No other file knows these offsets. All integers are little-endian. A 64-bit field holds a
 * number below 2^53, which is asserted when it is written and checked when it is read. Reserved bytes are zero.
 *
 * A later version of the format must follow these rules:
 * - A reader checks only the header's version. So the version rises in both header copies before the first commit of a higher version, or
 *   the first entry of a new kind, is written.
 * - Reserved fields of the header stay unused under version 1, because each release rewrites the whole header and would erase them.
 * - A commit of a later version keeps the first 48 bytes as drawn below. At byte 76 it has the CRC32C of the bytes before, without bytes 12
 *   to 15. An older reader then recognizes it as newer, and does not mistake it for damage or for the end of the log.
 * - A new kind of commit needs a later version too.
 *
 * Device, in blocks of 4096 bytes:
 *
 *   block 0, 1   two header copies, written in turn (generation mod 2), each durable before the next
 *   block 2      fence block: reserved; formatting fills it with zeros
 *   block 3      scratch: what the device probe may write to
 *   block 4..15  reserved
 *   block 16..   data area of `capacityBlocks`: LSN n lies at block dataStartBlock + n mod capacityBlocks
 *
 * Header copy (one block):
 *
 *   0    8   magic "WEIRWAL1"
 *   8    4   format version: 1, or 2 for a WAL with a remote side; a higher one is rejected
 *   12   4   CRC32C of the block with this field zero
 *   16   16  WAL id
 *   32   8   generation: the copy with the higher one counts
 *   40   1   state: 0 unclaimed, 1 claimed
 *   41   7   reserved
 *   48   8   WAL epoch: rises by one on each opening
 *   56   8   capacity of the data area, blocks; fixed while the WAL holds anything
 *   64   8   data start, blocks
 *   72   4   node id (claimed)
 *   76   4   reserved
 *   80   8   most bytes that were ever allowed in flight beyond the durable LSN: how far a scan looks past a break
 *   88   8   most blocks that a commit was ever allowed to have
 *   96   8   highest metadata slot seen
 *   104  2   length of the cluster id, then up to 62 bytes of it (ASCII)
 *   168  2   length of the hash of that slot, then up to 86 bytes of it (ASCII); length 0: no slot seen yet
 *
 * Version 2 adds these fields. A "side" is a replica of the WAL, and its "holder" is the broker that stores it:
 *
 *   256  8   blocks of a region; the device then has four, the first for this WAL and the others for replicas of other WALs; 0: no regions
 *   264  8   side number, in the header of a remote side; 0 on the owner's device
 *   272  8   LSN of that side's first commit
 *   280  8   WAL epoch of the commit before it
 *   288  4   CRC32C of the commit before it
 *   292  1   1: this side is a replica that its holder has closed, and the next field counts
 *   293  3   reserved
 *   296  8   LSN up to which that copy is complete; nothing after it was acknowledged as durable
 *
 * Commit (whole blocks; begins at LSN n; never crosses the end of the data area):
 *
 *   0    8   magic "WEIRCMT1"
 *   8    2   format version (1)
 *   10   1   kind: 0 entries follow, 1 skip: the stretch up to the end of the data area is unused and only this block is written
 *   11   1   reserved
 *   12   4   CRC32C of the written blocks with this field zero: names this commit in the chain
 *   16   16  WAL id
 *   32   8   WAL epoch
 *   40   8   LSN: its block number since the WAL began, which tells it from commits of earlier passes over the device
 *   48   4   blocks it takes
 *   52   4   bytes used (header and entries, without padding)
 *   56   4   entries
 *   60   4   CRC32C of the commit before it (0 for the first one ever)
 *   64   8   LSN below which everything was durable when this was sealed
 *   72   8   reserved
 *   80       entries, one after the other; then zeros to the end of the block
 *
 * Entry:
 *
 *   0    4   CRC32C of the 60 bytes that follow
 *   4    1   kind (0: a batch)
 *   5    3   reserved
 *   8    16  topic id
 *   24   4   partition
 *   28   4   leader epoch
 *   32   8   base offset
 *   40   8   last offset
 *   48   8   max timestamp, ms, signed (the only field that may be negative)
 *   56   4   payload bytes
 *   60   4   CRC32C of the payload
 *   64       payload
 */
import { assert, assertSafe } from "../../base/assert.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { writeUuidBytes } from "../../base/uuid-bytes.ts";
import type { Lsn, StreamId, WalPosition } from "../types.ts";
import { WAL_BLOCK_BYTES } from "./wal-device.ts";

/** The format version of all commits, and of the header of a WAL that has no remote replica. */
export const WAL_FORMAT_VERSION = 1;
/** The header version of a WAL that has a remote replica. It is the newest version that this build can read. */
export const SIDES_HEADER_VERSION = 2;
export const HEADER_COPIES = 2;
export const DATA_START_BLOCK = 16;
/** A device is too small to be a WAL if its data area would have fewer blocks of 4 KiB than this. */
export const MIN_CAPACITY_BLOCKS = 64;
export const COMMIT_HEADER_BYTES = 80;
export const ENTRY_HEADER_BYTES = 64;
/**
 * One commit may fill at most a quarter of the WAL's device. If it has several record batches, it is also limited to a quarter of the WAL's
 * memory buffer.
 */
export const MAX_COMMIT_FRACTION = 4;

const HEADER_MAGIC = "WEIRWAL1";
const COMMIT_MAGIC = "WEIRCMT1";
const CHECKSUM_AT = 12;
const NEWER_CHECKSUM_AT = 76;
const CLUSTER_ID_AT = 104;
const CLUSTER_ID_MAX_BYTES = 62;
const SLOT_HASH_AT = 168;
const SLOT_HASH_MAX_BYTES = 86;
const TWO_32 = 0x1_0000_0000;
const ZERO_4 = new Uint8Array(4);

export interface WalHeader {
  /** The WAL's id: 16 bytes, as 22 characters of base64url. */
  readonly walId: string;
  readonly generation: number;
  readonly claimedBy: { readonly clusterId: string; readonly nodeId: number } | undefined;
  readonly walEpoch: number;
  readonly capacityBlocks: number;
  readonly dataStartBlock: number;
  readonly maxInFlightBytes: number;
  readonly maxCommitBlocks: number;
  readonly metadataSlot: { readonly slot: number; readonly hash: string } | undefined;
  /**
   * A device can be divided into equal parts (regions) to store other brokers' WAL replicas. This is the size of each part in blocks, or 0
   * if the device is not divided. The field is absent if the WAL has no remote replica.
   */
  readonly regionBlocks?: number;
  /**
   * Set only in the header of a WAL's remote replica. A WAL can get a new replica, and `number` is this replica's sequence number. `first`
   * is the position of its first commit. `endLsn` is where it ends, once it is closed or fenced.
   */
  readonly side?: { readonly number: number; readonly first: WalPosition; readonly endLsn?: Lsn };
}

export function hasRemoteSide(header: WalHeader): boolean {
  return header.regionBlocks !== undefined;
}

export function headerVersionOf(header: WalHeader): number {
  return hasRemoteSide(header) ? SIDES_HEADER_VERSION : WAL_FORMAT_VERSION;
}

/**
 * The result of decoding one copy of the WAL's header. "blank" means that the block lacks Weir's magic bytes. "damaged" means that the
 * checksum fails or a field is invalid. "newer" means that a later format version wrote it.
 */
export type DecodedHeader =
  | { readonly kind: "valid"; readonly header: WalHeader }
  | { readonly kind: "blank" | "damaged" }
  | { readonly kind: "newer"; readonly version: number };

export type CommitKind = "entries" | "skip";

export interface CommitHeader {
  readonly kind: CommitKind;
  readonly checksum: number;
  readonly walId: string;
  readonly walEpoch: number;
  readonly lsn: number;
  readonly blockCount: number;
  readonly usedBytes: number;
  readonly entryCount: number;
  readonly predecessorChecksum: number;
  readonly durableLsn: number;
}

export interface EntryFields {
  readonly kind: number;
  readonly stream: StreamId;
  readonly leaderEpoch: number;
  /** The first offset of the record batch. `lastOffset` is its last offset, inclusive. */
  readonly baseOffset: number;
  readonly lastOffset: number;
  readonly maxTimestampMs: number;
}

export interface EntryHeader extends EntryFields {
  readonly payloadBytes: number;
  readonly payloadChecksum: number;
}

/** Returns how many blocks of 4 KiB are needed for `bytes`. */
export function blocksFor(bytes: number): number {
  return Math.ceil(bytes / WAL_BLOCK_BYTES);
}

/** Returns the byte offset of an LSN on the device. LSNs wrap around: with 1,000 data blocks, LSNs 5 and 1,005 have the same offset. */
export function deviceOffsetOf(lsn: number, layout: { readonly capacityBlocks: number; readonly dataStartBlock: number }): number {
  const place = assertSafe(lsn, "LSN") % layout.capacityBlocks;
  return assertSafe((layout.dataStartBlock + place) * WAL_BLOCK_BYTES, "device offset");
}

/** Returns the space in bytes that a WAL with this header takes on its device. */
export function deviceBytesOf({ dataStartBlock, capacityBlocks }: WalHeader): number {
  return (dataStartBlock + capacityBlocks) * WAL_BLOCK_BYTES;
}

/** Returns how many data blocks fit on a device of this size, or 0 if the device is too small to be a WAL. */
export function capacityBlocksOf(deviceBytes: number): number {
  const blocks = Math.floor(deviceBytes / WAL_BLOCK_BYTES) - DATA_START_BLOCK;
  return blocks < MIN_CAPACITY_BLOCKS ? 0 : blocks;
}

/** Encodes one copy of the WAL's header as a block of 4 KiB. */
export function encodeHeader(header: WalHeader, crc32c: Crc32c): Uint8Array {
  const block = Buffer.alloc(WAL_BLOCK_BYTES);
  block.write(HEADER_MAGIC, 0, "latin1");
  block.writeUInt32LE(headerVersionOf(header), 8);
  writeId(block, 16, header.walId);
  writeU64(block, 32, header.generation, "generation");
  block[40] = header.claimedBy === undefined ? 0 : 1;
  writeU64(block, 48, header.walEpoch, "WAL epoch");
  writeU64(block, 56, header.capacityBlocks, "capacity");
  writeU64(block, 64, header.dataStartBlock, "data start");
  writeU64(block, 80, header.maxInFlightBytes, "max in-flight bytes");
  writeU64(block, 88, header.maxCommitBlocks, "max commit blocks");
  if (header.claimedBy !== undefined) {
    block.writeUInt32LE(header.claimedBy.nodeId, 72);
    writeText(block, CLUSTER_ID_AT, header.claimedBy.clusterId, CLUSTER_ID_MAX_BYTES, "cluster id");
  }
  if (header.metadataSlot !== undefined) {
    writeU64(block, 96, header.metadataSlot.slot, "metadata slot");
    assert(header.metadataSlot.hash.length > 0, "a metadata slot has a hash");
    writeText(block, SLOT_HASH_AT, header.metadataSlot.hash, SLOT_HASH_MAX_BYTES, "metadata slot hash");
  }
  writeSideFields(block, header);
  block.writeUInt32LE(crc32c(block, 0, block.length), CHECKSUM_AT);
  return block;
}

export function decodeHeader(bytes: Uint8Array, crc32c: Crc32c): DecodedHeader {
  const block = asBuffer(bytes);
  if (block.toString("latin1", 0, 8) !== HEADER_MAGIC) return { kind: "blank" };
  const version = block.readUInt32LE(8);
  if (version > SIDES_HEADER_VERSION) return { kind: "newer", version };
  if (block.readUInt32LE(CHECKSUM_AT) !== checksumOf(block, WAL_BLOCK_BYTES, crc32c)) return { kind: "damaged" };
  const numbers = [32, 48, 56, 64, 80, 88, 96].map((at) => readU64(block, at));
  if (numbers.some((value) => value === undefined)) return { kind: "damaged" };
  const [generation = 0, walEpoch = 0, capacityBlocks = 0, dataStartBlock = 0, maxInFlightBytes = 0, maxCommitBlocks = 0, slot = 0] =
    numbers;
  const clusterId = readText(block, CLUSTER_ID_AT, CLUSTER_ID_MAX_BYTES);
  const hash = readText(block, SLOT_HASH_AT, SLOT_HASH_MAX_BYTES);
  if (clusterId === undefined || hash === undefined || capacityBlocks < MIN_CAPACITY_BLOCKS || dataStartBlock < DATA_START_BLOCK) {
    return { kind: "damaged" };
  }
  const claimedBy = block[40] === 0 ? undefined : { clusterId, nodeId: block.readUInt32LE(72) };
  const header = {
    walId: readId(block, 16),
    generation,
    claimedBy,
    walEpoch,
    capacityBlocks,
    dataStartBlock,
    maxInFlightBytes,
    maxCommitBlocks,
    metadataSlot: hash === "" ? undefined : { slot, hash },
  };
  const sideFields = version === SIDES_HEADER_VERSION ? readSideFields(block) : {};
  return sideFields === undefined ? { kind: "damaged" } : { kind: "valid", header: { ...header, ...sideFields } };
}

function writeSideFields(block: Buffer, { regionBlocks, side }: WalHeader): void {
  assert(side === undefined || (regionBlocks !== undefined && side.number > 0), "a side has a number, and a header of version 2");
  writeU64(block, 256, regionBlocks ?? 0, "region blocks");
  if (side === undefined) return;
  writeU64(block, 264, side.number, "side number");
  writeU64(block, 272, side.first.lsn, "first LSN");
  writeU64(block, 280, side.first.walEpoch, "first WAL epoch");
  block.writeUInt32LE(side.first.predecessorChecksum, 288);
  block[292] = side.endLsn === undefined ? 0 : 1;
  writeU64(block, 296, side.endLsn ?? 0, "end LSN");
}

function readSideFields(block: Buffer): Pick<WalHeader, "regionBlocks" | "side"> | undefined {
  const [regionBlocks, number, lsn, walEpoch, endLsn] = [256, 264, 272, 280, 296].map((at) => readU64(block, at));
  if (regionBlocks === undefined || number === undefined || lsn === undefined || walEpoch === undefined) return undefined;
  if (number === 0) return { regionBlocks };
  const side = { number, first: { lsn: lsn as Lsn, walEpoch, predecessorChecksum: block.readUInt32LE(288) } };
  if (block[292] === 0) return { regionBlocks, side };
  return endLsn === undefined ? undefined : { regionBlocks, side: { ...side, endLsn: endLsn as Lsn } };
}

/**
 * Writes a commit's header into `target` at offset `at`, and returns the commit's checksum. The checksum covers all `writtenBytes` that go
 * to the device, so the entries and the padding must be in place already.
 */
export function sealCommit(
  target: Buffer,
  at: number,
  writtenBytes: number,
  header: Omit<CommitHeader, "checksum">,
  crc32c: Crc32c,
): number {
  target.write(COMMIT_MAGIC, at, "latin1");
  target.writeUInt16LE(WAL_FORMAT_VERSION, at + 8);
  target[at + 10] = header.kind === "skip" ? 1 : 0;
  target[at + 11] = 0;
  target.writeUInt32LE(0, at + CHECKSUM_AT);
  writeId(target, at + 16, header.walId);
  writeU64(target, at + 32, header.walEpoch, "WAL epoch");
  writeU64(target, at + 40, header.lsn, "LSN");
  target.writeUInt32LE(header.blockCount, at + 48);
  target.writeUInt32LE(header.usedBytes, at + 52);
  target.writeUInt32LE(header.entryCount, at + 56);
  target.writeUInt32LE(header.predecessorChecksum, at + 60);
  writeU64(target, at + 64, header.durableLsn, "durable LSN");
  target.fill(0, at + 72, at + COMMIT_HEADER_BYTES);
  const checksum = crc32c(target, at, at + writtenBytes);
  target.writeUInt32LE(checksum, at + CHECKSUM_AT);
  return checksum;
}

/**
 * Returns whether the byte at offset `at` is the first magic byte of a WAL commit. A scan of the WAL uses this cheap test to skip most
 * blocks that do not begin a commit.
 */
export function mayBeginCommit(bytes: Uint8Array, at: number): boolean {
  return bytes[at] === COMMIT_MAGIC.charCodeAt(0);
}

/**
 * Returns whether a block that is not a valid commit looks like a torn or damaged copy of the commit that is expected at `position`. At
 * least two of three header fields must match: the WAL id, the LSN and the previous commit's checksum. Old data from before the WAL wrapped
 * around does not match.
 */
export function resemblesCommit(bytes: Uint8Array, walId: string, position: WalPosition): boolean {
  const block = asBuffer(bytes);
  const isOurs = block.toString("latin1", 0, 8) === COMMIT_MAGIC;
  const marks = [readId(block, 16) === walId, readU64(block, 40) === position.lsn, block.readUInt32LE(60) === position.predecessorChecksum];
  return marks.filter(Boolean).length >= 2 && (marks[0] === true || (isOurs && position.lsn > 0));
}

/**
 * Decodes the commit header at the start of `bytes`, or returns undefined if there is none. It does not verify the checksum, so call
 * `commitChecksumMatches` before trusting the commit.
 */
export function decodeCommitHeader(bytes: Uint8Array): CommitHeader | undefined {
  const block = asBuffer(bytes);
  if (block.length < COMMIT_HEADER_BYTES || block.toString("latin1", 0, 8) !== COMMIT_MAGIC) return undefined;
  if (block.readUInt16LE(8) !== WAL_FORMAT_VERSION) return undefined;
  const walEpoch = readU64(block, 32);
  const lsn = readU64(block, 40);
  const durableLsn = readU64(block, 64);
  const kindByte = block[10] ?? 255;
  if (walEpoch === undefined || lsn === undefined || durableLsn === undefined || kindByte > 1) return undefined;
  const kind: CommitKind = kindByte === 1 ? "skip" : "entries";
  const blockCount = block.readUInt32LE(48);
  const usedBytes = block.readUInt32LE(52);
  if (blockCount === 0 || usedBytes < COMMIT_HEADER_BYTES || usedBytes > blockCount * WAL_BLOCK_BYTES) return undefined;
  return {
    kind,
    checksum: block.readUInt32LE(CHECKSUM_AT),
    walId: readId(block, 16),
    walEpoch,
    lsn,
    blockCount,
    usedBytes,
    entryCount: block.readUInt32LE(56),
    predecessorChecksum: block.readUInt32LE(60),
    durableLsn,
  };
}

/** The fields that can be read from a commit of a later format version, because every version keeps them at the same offsets. */
export interface NewerCommit {
  readonly version: number;
  readonly walId: string;
  readonly lsn: number;
}

/**
 * Recognizes a commit that a later format version wrote. Returns undefined if `bytes` does not begin with an intact header of such a
 * commit.
 */
export function decodeNewerCommit(bytes: Uint8Array, crc32c: Crc32c): NewerCommit | undefined {
  const block = asBuffer(bytes);
  if (block.length < WAL_BLOCK_BYTES || block.toString("latin1", 0, 8) !== COMMIT_MAGIC) return undefined;
  const version = block.readUInt16LE(8);
  const lsn = readU64(block, 40);
  if (version <= WAL_FORMAT_VERSION || lsn === undefined) return undefined;
  const checksum = crc32c(block, CHECKSUM_AT + 4, NEWER_CHECKSUM_AT, crc32c(block, 0, CHECKSUM_AT));
  return block.readUInt32LE(NEWER_CHECKSUM_AT) === checksum ? { version, walId: readId(block, 16), lsn } : undefined;
}

/**
 * Returns how many bytes of a commit are written to the device. A commit of the kind "skip" is a filler before the WAL wraps around. It
 * takes up all blocks to the end of the device, but only its first block is written.
 */
export function writtenBytesOf(header: { readonly kind: CommitKind; readonly blockCount: number }): number {
  return header.kind === "skip" ? WAL_BLOCK_BYTES : header.blockCount * WAL_BLOCK_BYTES;
}

/**
 * Returns the size of the commit at the start of `bytes`. The size includes its header and entries, but not the padding to whole blocks.
 */
export function usedBytesOf(bytes: Uint8Array): number {
  return asBuffer(bytes).readUInt32LE(52);
}

/**
 * Returns whether a commit fits into the device's data area if it begins at block number `place`. It must end inside the area, and may take
 * at most a quarter of it.
 */
export function fitsAt(commit: Pick<CommitHeader, "blockCount">, place: number, wal: WalHeader): boolean {
  return commit.blockCount <= wal.capacityBlocks / MAX_COMMIT_FRACTION && place + commit.blockCount <= wal.capacityBlocks;
}

/**
 * Returns the checksum of only the header of a commit. It is meant for a commit that arrives in several parts. The caller extends the
 * checksum over the rest of the commit, including its padding.
 */
export function checksumOfCommitHeader(bytes: Uint8Array, crc32c: Crc32c): number {
  return checksumOf(asBuffer(bytes), COMMIT_HEADER_BYTES, crc32c);
}

/** Verifies a commit's checksum. `bytes` must begin with the commit and contain all of it, including the padding. */
export function commitChecksumMatches(bytes: Uint8Array, header: CommitHeader, crc32c: Crc32c): boolean {
  return checksumOf(asBuffer(bytes), writtenBytesOf(header), crc32c) === header.checksum;
}

/**
 * Writes the 64-byte header of a WAL entry into `target` at offset `at`. The payload must already be in place after the header, because the
 * header stores the payload's checksum.
 */
export function encodeEntryHeader(target: Buffer, at: number, entry: EntryFields, payloadBytes: number, crc32c: Crc32c): void {
  assert(entry.kind >= 0 && entry.kind <= 255, "entry kind out of range", entry.kind);
  assert(Number.isSafeInteger(entry.maxTimestampMs), "max timestamp is not a safe integer", entry.maxTimestampMs);
  target.writeUInt32LE(entry.kind, at + 4);
  writeId(target, at + 8, entry.stream.topicId);
  target.writeUInt32LE(entry.stream.partition, at + 24);
  target.writeUInt32LE(entry.leaderEpoch, at + 28);
  writeU64(target, at + 32, entry.baseOffset, "base offset");
  writeU64(target, at + 40, entry.lastOffset, "last offset");
  const timestampHigh = Math.floor(entry.maxTimestampMs / TWO_32);
  target.writeUInt32LE(entry.maxTimestampMs - timestampHigh * TWO_32, at + 48);
  target.writeInt32LE(timestampHigh, at + 52);
  target.writeUInt32LE(payloadBytes, at + 56);
  const payloadAt = at + ENTRY_HEADER_BYTES;
  target.writeUInt32LE(crc32c(target, payloadAt, payloadAt + payloadBytes), at + 60);
  target.writeUInt32LE(crc32c(target, at + 4, payloadAt), at);
}

/** Decodes the entry header at offset `at`. Returns undefined if the header's checksum does not match or a field is invalid. */
export function decodeEntryHeader(bytes: Uint8Array, at: number, crc32c: Crc32c): EntryHeader | undefined {
  const source = asBuffer(bytes);
  if (at + ENTRY_HEADER_BYTES > source.length) return undefined;
  if (source.readUInt32LE(at) !== crc32c(source, at + 4, at + ENTRY_HEADER_BYTES)) return undefined;
  const baseOffset = readU64(source, at + 32);
  const lastOffset = readU64(source, at + 40);
  const maxTimestampMs = source.readInt32LE(at + 52) * TWO_32 + source.readUInt32LE(at + 48);
  if (baseOffset === undefined || lastOffset === undefined || !Number.isSafeInteger(maxTimestampMs)) return undefined;
  return {
    kind: source[at + 4] ?? 0,
    stream: { topicId: readId(source, at + 8), partition: source.readUInt32LE(at + 24) },
    leaderEpoch: source.readUInt32LE(at + 28),
    baseOffset,
    lastOffset,
    maxTimestampMs,
    payloadBytes: source.readUInt32LE(at + 56),
    payloadChecksum: source.readUInt32LE(at + 60),
  };
}

export function asBuffer(bytes: Uint8Array): Buffer {
  return bytes instanceof Buffer ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

function checksumOf(bytes: Buffer, length: number, crc32c: Crc32c): number {
  const before = crc32c(bytes, 0, CHECKSUM_AT);
  return crc32c(bytes, CHECKSUM_AT + 4, length, crc32c(ZERO_4, 0, 4, before));
}

function writeU64(target: Buffer, at: number, value: number, name: string): void {
  assertSafe(value, name);
  target.writeUInt32LE(value >>> 0, at);
  target.writeUInt32LE(Math.floor(value / TWO_32), at + 4);
}

/** Reads a 64-bit number. Returns undefined if it is 2^53 or more, because Weir never writes such a number. */
function readU64(source: Buffer, at: number): number | undefined {
  const value = source.readUInt32LE(at + 4) * TWO_32 + source.readUInt32LE(at);
  return Number.isSafeInteger(value) ? value : undefined;
}

function writeId(target: Buffer, at: number, id: string): void {
  const isId = writeUuidBytes(target, at, id);
  assert(isId, "not a 22-character id", id);
}

function readId(source: Buffer, at: number): string {
  return source.toString("base64url", at, at + 16);
}

function writeText(target: Buffer, at: number, text: string, maxBytes: number, name: string): void {
  assert(Buffer.byteLength(text, "latin1") === Buffer.byteLength(text, "utf8") && text.length <= maxBytes, `${name} does not fit: ${text}`);
  target.writeUInt16LE(text.length, at);
  target.write(text, at + 2, "latin1");
}

/**
 * Reads a length-prefixed ASCII text from the WAL's header. Returns undefined if the text is too long or is not ASCII. Such a text must not
 * be accepted, because the header is written back later and `writeText` would fail on it.
 */
function readText(source: Buffer, at: number, maxBytes: number): string | undefined {
  const length = source.readUInt16LE(at);
  const text = source.subarray(at + 2, at + 2 + length);
  return length > maxBytes || text.some((byte) => byte > 0x7f) ? undefined : text.toString("latin1");
}
