/**
 * The basic types of storage. A *stream* is one partition log. To storage, a *batch* is opaque bytes that cover consecutive offsets.
 * Offsets and LSNs (positions in the WAL) are JavaScript numbers, which are asserted to be below 2^53. Timestamps are numbers too, and
 * their range is checked where they come from clients.
 */
import type { ByteSource } from "../base/byte-source.ts";
import type { PiecedBytes } from "../base/pieced-bytes.ts";

/** Identifies a partition. In memory, a topic id is always Kafka's UUID as 22 characters of base64url. */
export interface StreamId {
  readonly topicId: string;
  readonly partition: number;
}

export type StreamKey = string & { readonly __brand: "StreamKey" };

export function streamKey(id: StreamId): StreamKey {
  return `${id.topicId}-${id.partition}` as StreamKey;
}

/** A log sequence number, which is a position in a WAL in blocks of 4 KiB. It keeps growing when the WAL wraps around on its device. */
export type Lsn = number & { readonly __brand: "Lsn" };

/**
 * A position between two WAL commits, with what is needed to verify the commit that follows. The metadata log stores such a position to say
 * that all records below it are uploaded.
 */
export interface WalPosition {
  readonly lsn: Lsn;
  /**
   * The checksum of the WAL commit that ends at `lsn`, or 0 for a blank WAL. The next commit stores this value, which chains the commits
   * together.
   */
  readonly predecessorChecksum: number;
  /**
   * The WAL epoch of the commit that ends at `lsn`. The epoch rises each time that the WAL is opened, so later commits never have a lower
   * one.
   */
  readonly walEpoch: number;
}

/** Where the payload of a WAL entry is stored, on the device and in the memory ring. */
export interface WalLocation {
  /** The block number in the WAL (LSN) at which the commit that contains this entry begins. One commit holds a group of entries. */
  readonly lsn: Lsn;
  /**
   * The position, in blocks, of the commit that holds this WAL entry in the WAL's in-memory ring buffer. Positions keep rising when the
   * buffer wraps. -1 means that the entry is only on disk.
   */
  readonly ringBlock: number;
  /**
   * The byte offset of the record batch from the start of the WAL commit that contains it. The batch's WAL entry header lies directly
   * before it.
   */
  readonly offset: number;
  /** The length of the payload in bytes. */
  readonly length: number;
}

export interface AppendInput {
  /** The batch's first offset. The batch covers all offsets from this one up to and including `lastOffset`. */
  readonly baseOffset: number;
  readonly lastOffset: number;
  readonly maxTimestampMs: number;
  /** The leader epoch under which the batch is appended. */
  readonly leaderEpoch: number;
  /** The buffer that holds the batch, at [start, end). The bytes are copied before `append` returns. */
  readonly source: Uint8Array;
  readonly start: number;
  readonly end: number;
}

/** Reserved space for appends in the WAL and in its memory buffer. `release` returns the unused space, and must be called exactly once. */
export interface Reservation {
  readonly bytes: number;
  release(): void;
}

/** The bytes of consecutive, whole record batches of one partition, in offset order. */
export interface RecordsSlice extends ByteSource {
  readonly firstOffset: number;
  /** The offset that follows the last batch of this slice. */
  readonly nextOffset: number;
}

export interface ReadLimits {
  /**
   * The offset at which the read stops, such as the high watermark or the last stable offset. Only batches that lie entirely below it are
   * returned.
   */
  readonly endOffset: number;
  /** The most bytes that the read returns. If `atLeastOneBatch` is true, the first batch is returned even if it is larger. */
  readonly maxBytes: number;
  readonly atLeastOneBatch: boolean;
  /**
   * The size of an empty batch, which has no records and only covers offsets. Such batches exist only in segment objects. The read leaves
   * them out, and they do not count against the limits. If a read finds only empty batches, its result has no bytes, and its `nextOffset`
   * is their end.
   */
  readonly emptyBatchBytes?: number | undefined;
  /** True if the reader will continue up to `endOffset`. Segment objects are then prefetched from its first read on. */
  readonly isScan?: boolean;
  /**
   * Set for a consumer that reads several partitions in turn: the number of those partitions. They share the cache space for the consumer's
   * prefetched blocks. Such a consumer calls `Stream.announceRead` before each read.
   */
  readonly streamsInRotation?: number | undefined;
}

/**
 * Says whether the first batch of a read is available without waiting for the object store.
 * - "ready": It needs no request to the object store.
 * - "coming": The request for it is in flight.
 * - "failed": It was prefetched, but the request failed or the data has since been evicted from the cache.
 * - "absent": It has not been requested.
 */
export type Readiness = "ready" | "coming" | "failed" | "absent";

/** The result of a read for monitoring. It is a copy of consecutive, whole record batches that belongs to the caller. */
export interface Glance {
  readonly bytes: Uint8Array;
  readonly nextOffset: number;
}

export interface TimeEstimate {
  readonly maxTimestampMs: number;
  /** The size of the batch that `maxTimestampMs` belongs to. It is absent if the timestamp is that of a whole block or offset range. */
  readonly batchBytes?: number;
}

/** One partition log, opened by its leader with `Storage.openStream`. */
export interface Stream {
  readonly id: StreamId;
  /** The offset that the next appended batch gets. It rises at the append, before the batch is durable. */
  readonly nextOffset: number;
  /** All records below this offset are durable and may be acknowledged. It rises strictly in the order of the WAL's commits. */
  readonly durableEndOffset: number;
  /** All records below this offset are in segment objects that the metadata log has recorded. */
  readonly committedEndOffset: number;
  /**
   * The first offset that can still be read from the WAL's memory buffer or its device. It corresponds to Kafka's local log start offset.
   */
  readonly localStartOffset: number;
  /**
   * The heads of the batches that were recovered from the WAL (`wal/recovered-runs.ts`). They include all batches from `localStartOffset`
   * on. The list is empty after `dropRecoveredHeads`, which must be called before the first append.
   */
  readonly recoveredHeads: readonly Uint8Array[];
  dropRecoveredHeads(): void;

  /**
   * Appends a batch by copying it synchronously into the WAL's memory buffer. `reservation` must cover the batch, and its `baseOffset` must
   * equal `nextOffset`. The batch becomes durable later (`Storage.whenDurable`).
   */
  append(input: AppendInput, reservation: Reservation): void;

  /**
   * Reads synchronously from the WAL's memory buffer, starting with the batch that contains `fromOffset`. Returns undefined if that batch
   * is not in the buffer, and the caller must then use `read`. Returns an empty slice if there is no batch within the limits.
   */
  tryRead(fromOffset: number, limits: ReadLimits): RecordsSlice | undefined;
  /**
   * Reads batches, starting with the one that contains `fromOffset`. They come from the WAL's memory buffer, its device, the block cache or
   * the bucket. A read of older records waits a limited time for memory. If other responses hold all of it, the call rejects with the
   * retryable Trouble "catch-up-busy". It may also reject with another Trouble, or with `signal.reason`.
   */
  read(fromOffset: number, limits: ReadLimits, signal?: AbortSignal): Promise<RecordsSlice>;
  /**
   * Announces that a `read` with these arguments will follow soon. If that read needs segment objects and the cache has space, their blocks
   * are prefetched now. The call never fails.
   */
  announceRead(fromOffset: number, limits: ReadLimits): void;
  /**
   * Returns whether a read at `fromOffset` would have to wait for the object store. It considers only blocks that were prefetched for a
   * read at this offset.
   */
  getReadiness(fromOffset: number): Readiness;
  /**
   * Returns the number of the window of the WAL in which the batch at `offset` lies, if that batch must be read from the WAL's device.
   * Reads of different partitions are cheapest if they take one window after the other (`wal/chunk-cache.ts`).
   */
  findWalWindow(offset: number): number | undefined;
  /**
   * If the batch at `offset` must be read from a small range of an unmerged upload, returns when that was uploaded, as a slot of the
   * metadata log. Partitions share the GETs for such ranges if the one with the oldest upload is read first.
   */
  findUploadSlot(offset: number): number | undefined;
  /**
   * Reads batches for monitoring, without disturbing the caches and the read-ahead of consumers. The result may exceed `limits.maxBytes`.
   * All records below `limits.endOffset` must be durable.
   */
  glance(fromOffset: number, limits: ReadLimits): Promise<Glance>;
  /**
   * Estimates the timestamp of the record at `offset` without any I/O. The result is the greatest timestamp of the batch, block or stored
   * offset range that contains it, whichever is known in memory.
   */
  estimateTime(offset: number): TimeEstimate | undefined;

  /**
   * Returns the base offset of the first batch whose maximum timestamp is at least `timestampMs`, or undefined if there is none. Only
   * batches between `fromOffset` and `endOffset` are searched. It usually takes at most two ranged reads from the object store.
   */
  findBatchByTimestamp(timestampMs: number, fromOffset: number, endOffset: number): Promise<number | undefined>;
  /**
   * Returns the batch with the highest timestamp between `fromOffset` and `endOffset`, for a ListOffsets request with MAX_TIMESTAMP. If
   * several batches have that timestamp, the earliest one is returned.
   */
  findMaxTimestampBatch(fromOffset: number, endOffset: number): Promise<{ baseOffset: number; maxTimestampMs: number } | undefined>;

  /**
   * Raises the log start offset, and forgets the batches below it. Call it after the metadata log has recorded the effect of DeleteRecords
   * or retention.
   */
  trimTo(logStartOffset: number): void;
}

/** A checkpoint's content. It is fixed when the checkpoint is taken, but may be encoded only when its segment object is written. */
export type CheckpointBytes = Uint8Array | PiecedBytes;

/**
 * Supplies the state that a partition's leader saves with its uploaded records, namely the producer state and the history of leader epochs.
 * Storage asks for it synchronously when an upload begins, so it is exactly the state after the last appended batch.
 */
export interface CheckpointSource {
  /**
   * Returns a new checkpoint of the partition's producer state if enough has changed since the last one, and otherwise undefined. `force`
   * asks for one even after a small change. It is set when the partition is closed or the broker is drained.
   */
  takeCheckpoint(force: boolean): CheckpointBytes | undefined;
}

/** Converts a WAL position from the plain numbers that the metadata log stores to the type `WalPosition`. */
export function toWalPosition({ lsn, predecessorChecksum, walEpoch }: Record<keyof WalPosition, number>): WalPosition {
  return { lsn: lsn as Lsn, predecessorChecksum, walEpoch };
}
