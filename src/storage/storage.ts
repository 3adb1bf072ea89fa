/** The interface of a broker's record storage: append, read, upload to the bucket, recover. It knows no Kafka messages. */

import type { Admission } from "../flow/admission.ts";
import type { CatchUpShare } from "../flow/catch-up-share.ts";
import type { CommittedRange } from "./ports.ts";
import type { CheckpointSource, ReadLimits, RecordsSlice, Reservation, Stream, StreamId } from "./types.ts";

export interface OpenStreamOptions {
  readonly leaderEpoch: number;
  readonly committedEndOffset: number;
  readonly logStartOffset: number;
  /**
   * The offset up to which log compaction may have removed records. Uploaded batches below it are read only from segment objects, and never
   * from the WAL. The default is 0.
   */
  readonly compactedEndOffset?: number;
  /** Supplies the producer state checkpoints for uploads. If it is undefined, uploads have none. */
  readonly checkpointSource: CheckpointSource | undefined;
}

export interface StorageState {
  /**
   * The state of the broker's storage:
   * - "serving": Storage works normally.
   * - "wal-full": Appends wait until uploads free space in the WAL.
   * - "device-failing": Writes to the WAL device are being retried, or the device cannot be read.
   * - "failed": Storage has stopped for good, for example because the broker is fenced. No more appends are acknowledged.
   */
  readonly kind: "serving" | "wal-full" | "device-failing" | "failed";
  readonly reason?: string;
}

/** Reads the uploaded records of a partition that another broker leads, for one sequential consumer. */
export interface RangeReader {
  /**
   * Reads batches from `fromOffset` on. It reads only from `ranges`, which the partition's leader has supplied and which must be in offset
   * order. Rejects with the same errors as `Stream.read`.
   */
  read(ranges: readonly CommittedRange[], fromOffset: number, limits: ReadLimits): Promise<RecordsSlice>;
}

export interface Storage {
  readonly state: StorageState;

  /**
   * Reserves space for an append in the WAL and in its memory buffer. Returns undefined if there is no space now. `sender` is any object
   * that identifies the client. If it is given, admission control (`flow/admission.ts`) must accept that client's append too.
   */
  tryReserve(bytes: number, batches: number, sender?: object): Reservation | undefined;
  /**
   * Reserves space for an append, and waits until there is some. Callers are served in the order of their arrival. Rejects if `signal`
   * aborts or storage has failed. A request that could never fit is rejected with the error code "batch-too-large".
   */
  reserve(bytes: number, batches: number, signal?: AbortSignal, sender?: object): Promise<Reservation>;
  readonly admission: Pick<Admission, "mustBackgroundWait" | "throttle" | "silentMs" | "waitedMs"> & {
    readonly catchUp: Pick<CatchUpShare, "findLimit" | "noteResponse">;
  };

  /**
   * Opens a partition's log. It includes the records above `committedEndOffset` that were recovered from the WAL. A partition must not be
   * open twice at the same time.
   */
  openStream(id: StreamId, options: OpenStreamOptions): Stream;
  closeStream(id: StreamId): void;

  /**
   * Lists the partitions for which WAL recovery has found records that are not uploaded yet, so that they can be opened first. It also
   * lists the partitions that may have lost records in a damaged WAL. For those, `openStream` throws an error with the code
   * "stream-damaged".
   */
  getRecoveredStreams(): readonly StreamId[];

  /**
   * Resolves when everything that was appended so far is durable and may be acknowledged. Appends reach that state strictly in WAL order.
   * Rejects with a `Trouble` error if storage has failed.
   */
  whenDurable(): Promise<void>;

  /**
   * Calls `listener` whenever WAL commits have become durable, with the partitions whose `durableEndOffset` has risen. The call comes
   * before any `whenDurable` promise for those commits resolves.
   */
  onReleased(listener: (streams: readonly Stream[]) => void): void;

  /** How many reads of segment objects the bucket has answered. The count does not rise while the bucket is unresponsive. */
  readonly answeredReadCount: number;

  /** Reads a partition's newest producer state checkpoint from its segment object. Returns undefined if the partition has none. */
  readCheckpoint(id: StreamId): Promise<Uint8Array | undefined>;

  /**
   * Returns `offset` if it is a boundary between two uploaded batches, and otherwise the last such boundary below it. This broker need not
   * lead the partition. Rejects with a `Trouble` error if the batch cannot be read.
   */
  findBorder(id: StreamId, offset: number): Promise<number>;

  /**
   * Returns a reader for the uploaded records of a partition that another broker leads. The reader holds no resources, and need not be
   * closed.
   */
  openRanges(id: StreamId): RangeReader;

  /**
   * Notes that the partition is compacted up to `endOffset`. From now on, uploaded batches below that offset are read from segment objects,
   * because the WAL may still have records that compaction has removed.
   */
  noteCompacted(id: StreamId, endOffset: number): void;

  /** Uploads everything that was appended so far, and records the uploads in the metadata log. */
  flushToObjects(signal?: AbortSignal): Promise<void>;
  close(): Promise<void>;
}

/** The storage operations that a broker needs, in addition to `Storage`, to hand over partitions to another leader. */
export interface MovableStorage extends Pick<Storage, "flushToObjects" | "openStream" | "closeStream"> {
  /** Returns the size of the partition's newest producer state checkpoint, from the index of its object. It is 0 if none is found there. */
  readCheckpointSize(id: StreamId): Promise<number>;
  /**
   * Returns whether WAL recovery has left something to do for this partition, which has not been opened since. Recovery has either found
   * records that are not uploaded, or found that records may be lost.
   */
  isRecovering(id: StreamId): boolean;
  /** Returns whether some of the recovered records that this partition has to upload did not fit into the ring. */
  isRecoveredFromDevice(id: StreamId): boolean;
  /** The total size of the objects that were uploaded and recorded in the metadata log. It shows that uploads make progress. */
  readonly uploadedBytes: number;
  /**
   * Returns the size of these partitions' records that are not yet uploaded and recorded in the metadata log. It is 0 if no record exists
   * only in the WAL.
   */
  getWaitingBytes(ids: readonly StreamId[]): number;
  /**
   * Uploads all records of these partitions with their producer state checkpoints, and records the uploads in the metadata log. Appends to
   * the partitions must have stopped. `onCommitting` is called in the event-loop iteration in which the last object is submitted to the
   * metadata log. It is not called if everything was submitted earlier.
   */
  flushStreams(ids: readonly StreamId[], onCommitting: () => void, signal: AbortSignal): Promise<void>;
  /** Returns the offset at which the partition's uploaded records will end once all running uploads have finished. */
  getCutOffset(id: StreamId): number;
  /**
   * Drops the state that was kept for a partition under `leaderEpoch`. Call it once the metadata log shows another leader for the
   * partition.
   */
  endStream(id: StreamId, leaderEpoch: number): void;
}
