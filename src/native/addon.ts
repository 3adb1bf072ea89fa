/**
 * The TypeScript interface of the Rust addon. The addon holds no Kafka logic. `load-addon.ts` loads it from inside the executable, through
 * a memfd and without extracting a file. Frequent small calls (crc32c) use bun:ffi, with function addresses that the addon exports. All
 * other calls use N-API.
 *
 * A buffer that is passed to an asynchronous call must not change, move or be freed until the call has completed. The memory of the WAL's
 * ring buffer is mapped once, and lives as long as the process.
 */
import type { BlockJobs } from "../base/jobs.ts";
import type { StreamCodec } from "../base/stream-codec.ts";

export interface Addon extends BlockJobs, StreamCodec {
  readonly version: string;

  /**
   * Maps the memory for the WAL's ring buffer, as an anonymous private mapping with MAP_NORESERVE. It is page-aligned, and a page takes no
   * physical memory until it is first used. Throws if the memory cannot be mapped.
   */
  mapRing(capacityBytes: number): Uint8Array;

  /**
   * Asks a background thread to fault in the pages of this part of the WAL's ring buffer, so that they are in physical memory. It is only a
   * hint. The part must begin at a page boundary. Its content does not change, so it may be in use meanwhile.
   */
  populateRing(part: Uint8Array): void;

  /**
   * Returns the CRC32C (Castagnoli) of bytes[start, end), as an unsigned 32-bit number. To continue a checksum, pass the result for the
   * preceding bytes as `seed`. Otherwise `seed` is 0.
   */
  crc32c(bytes: Uint8Array, start: number, end: number, seed?: number): number;

  /** CRC-64/NVME as 16 hexadecimal digits, the most significant first. `seed` is the result for the bytes before. */
  crc64Nvme(bytes: Uint8Array, seed?: string): string;

  /** Opens the file or block device of a WAL, probes which write method works on it, and locks it. Throws an AddonError if that fails. */
  openDevice(options: OpenDeviceOptions): NativeDevice;

  /** Inspects a path without opening it for writing, for `weir wal format` and for start-up errors. */
  inspectDevice(path: string): DeviceInspection;

  /**
   * These four methods compress and decompress lz4 and snappy. lz4 (Kafka's codec 3) uses the frame format, with independent blocks and no
   * content checksum. For snappy they handle only raw blocks, and TypeScript code adds Kafka's framing.
   */
  lz4FrameCompress(bytes: Uint8Array, hasLargeBlocks?: boolean): Uint8Array;
  lz4FrameDecompress(bytes: Uint8Array, maxBytes: number): Uint8Array;
  snappyCompress(bytes: Uint8Array): Uint8Array;
  snappyDecompress(bytes: Uint8Array, maxBytes: number): Uint8Array;
  /** Compresses with lz4's high-compression levels, in the same frame format. `level` is 1 to 17, and levels above 12 act as 12. */
  lz4HighCompress(bytes: Uint8Array, level: number): Uint8Array;

  /** Lowers the calling thread's scheduling priority to that of the addon's background threads. It cannot be raised again. */
  giveWay(): void;

  /**
   * Gives scheduling preference to the calling thread, which serves clients. The addon's background threads leave one CPU core free for it,
   * and the kernel reschedules it sooner after it was preempted.
   */
  favourThisThread(): void;

  /**
   * Walks the records of a batch (message format 2, `codec` 0 to 4), and decompresses them on the way. Returns null unless there are
   * `count` whole records with offsets 0, 1, 2, ..., at most `maxContentBytes` of content, and no timestamp beyond 2^53. Otherwise it
   * returns the greatest timestamp (-1 if none is set), the least one that is set (Infinity if none is), the number of records without a
   * key, the length of the longest record, and the length of the content.
   */
  scanRecords(codec: number, bytes: Uint8Array, count: number, baseTimestampMs: number, maxContentBytes: number): number[] | null;
  /** Whether a payload has a form that all clients decode. `scanRecords` returns null for any other. `records.rs` lists the forms. */
  isPortable(codec: number, bytes: Uint8Array, maxContentBytes: number): boolean;

  /**
   * This method and the next two serve log compaction. `table` is a hash table of record keys, with 24 bytes for each entry, and is zeroed
   * at first. `secret` has 16 bytes, and is always the same for a table. `records` are a batch's uncompressed records. All three methods
   * return null for damaged records.
   *
   * `noteKeys` stores the newest offset of each key in `table`, and returns the number of new keys. If there are more than `room` new keys,
   * it stores only some and returns -1. It returns null if an offset is lower than the one stored for its key. `room` must leave at least
   * one entry of the table empty.
   */
  noteKeys(table: Uint8Array, secret: Uint8Array, records: Uint8Array, count: number, baseOffset: number, room: number): number | null;
  /** Removes the records that have no key or whose key has a newer record, and also tombstones if `dropsTombstones` is set. */
  siftRecords(
    table: Uint8Array,
    secret: Uint8Array,
    records: Uint8Array,
    count: number,
    baseOffset: number,
    dropsTombstones: boolean,
  ): SiftedRecords | null;
  /** Returns the uncompressed records of a batch with `shiftMs` added to each record's timestamp delta, or null if they are damaged. */
  shiftTimestamps(records: Uint8Array, count: number, shiftMs: number): Uint8Array | null;
}

/** The addon's part for log compaction. */
export type KeyTables = Pick<Addon, "noteKeys" | "siftRecords" | "shiftTimestamps">;

export interface SiftedRecords {
  readonly kept: number;
  /** The number of tombstones among the kept records. */
  readonly tombstones: number;
  /** The number of removed records that have no key. */
  readonly keyless: number;
  readonly maxTimestampDelta: number;
  /** The kept records. The field is set only if some records are kept and some are not. */
  readonly records?: Uint8Array | null;
}

/**
 * How the WAL writes durably to its device.
 * - `aio`: Linux AIO. Writes are submitted and completed on the event loop. It works only for a raw block device.
 * - `threads`: pwritev2 on native threads.
 * - `auto`: `aio` for a block device on which it works, and otherwise `threads`.
 */
export type WriteMethod = "auto" | "aio" | "threads";

export interface OpenDeviceOptions {
  readonly path: string;
  /**
   * If the WAL file does not exist, it is created with this size, which must be a multiple of 4096. Its space is allocated in full, but not
   * written (docs/decisions/0003-file-wal-allocated-not-prewritten.md). An existing file keeps its size. The option never applies to a
   * block device.
   */
  readonly createSizeBytes?: number;
  /** The maximum number of writes in flight, from 1 to 64. */
  readonly writeDepth: number;
  /** How durable writes are made. The default is `auto`. If `aio` is requested and does not work on this device, that is an error. */
  readonly writeMethod?: WriteMethod;
  /**
   * Whether to lock the WAL device for this process, by flock on a file or O_EXCL on a block device. It is false only when the WAL is
   * merely inspected or verified.
   */
  readonly exclusive: boolean;
  readonly readOnly?: boolean;
}

/** Thrown by the addon; `code` is an errno name, or one of Weir's that README.md lists. */
export interface AddonError extends Error {
  readonly code: string;
}

export interface DeviceInspection {
  readonly exists: boolean;
  readonly kind: "file" | "block" | "other";
  readonly capacityBytes: number;
  /** What already uses the device or one of its partitions: mount points, swap, RAID or LVM. It is read from /proc/mounts and sysfs. */
  readonly usedBy: readonly string[];
  /**
   * What the device's first MiB contains: "" if it is all zero, "weir" for a WAL header, or else a guess ("ext4", "xfs", "partition table",
   * "data").
   */
  readonly content: string;
}

export interface NativeDevice {
  readonly kind: "file" | "block";
  readonly capacityBytes: number;
  /**
   * A description of how the device is written, for the log, such as "Linux AIO O_DIRECT|RWF_DSYNC x4". The method is chosen by a probe
   * that writes nothing, so it can still change at the first real write.
   */
  readonly strategy: string;
  readonly logicalBlockBytes: number;

  /**
   * Writes `bytes` at `deviceOffset`. The length and the offset must be multiples of 4096. It resolves only when the bytes are durable
   * (O_DIRECT with RWF_DSYNC). Concurrent writes may complete in any order. If it rejects with an AddonError, the content of that range is
   * unknown.
   */
  write(bytes: Uint8Array, deviceOffset: number): Promise<void>;
  /**
   * Reads a range of the device with O_DIRECT. The range may have any alignment. The returned array belongs to the caller, but cannot be
   * transferred to a worker thread. Rejects with an AddonError.
   */
  read(deviceOffset: number, lengthBytes: number): Promise<Uint8Array>;
  /** Calls fdatasync on the device. Afterwards everything that was written to the device, or read from it, is durable. */
  flush(): Promise<void>;
  /** Waits for the reads and writes in flight, and then unlocks and closes the device. */
  close(): Promise<void>;
}
