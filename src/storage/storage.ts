/** The interface of a broker's record storage: append, read, upload to the bucket, recover. It knows no Kafka messages. */

import type { Admission } from "../flow/admission.ts";
import type { CatchUpShare } from "../flow/catch-up-share.ts";
import type { CommittedRange } from "./ports.ts";
import type { CheckpointSource, ReadLimits, RecordsSlice, Reservation, Stream, StreamId } from "./types.ts";

export interface OpenStreamOptions {
  readonly leaderEpoch: number;
  readonly committedEndOffset: number;
  readonly logStartOffset: number;
  /** Log compaction may have been below: committed batches there are read from objects alone. Default: 0. */
  readonly compactedEndOffset?: number;
  readonly checkpointSource: CheckpointSource;
}

export interface StorageState {
  /**
   * "serving" | "wal-full": appends wait for uploads | "device-failing": writes are being repeated, or nothing can be read | "failed":
   * fenced, nothing is released any more.
   */
  readonly kind: "serving" | "wal-full" | "device-failing" | "failed";
  readonly reason?: string;
}

/** One sequential reader of a stream that another broker owns. */
export interface RangeReader {
  /** Reads only from `ranges`, which that owner has named, in offset order. Rejects as `Stream.read` does. */
  read(ranges: readonly CommittedRange[], fromOffset: number, limits: ReadLimits): Promise<RecordsSlice>;
}

export interface Storage {
  readonly state: StorageState;

  /** Space in ring and WAL, or undefined if there is none. `sender` is any object for the client, whom `flow/admission.ts` must admit too. */
  tryReserve(bytes: number, batches: number, sender?: object): Reservation | undefined;
  /**
   * Waits, first come first served. Rejects when `signal` aborts or storage has failed. A request larger than could ever fit rejects with
   * Trouble "batch-too-large".
   */
  reserve(bytes: number, batches: number, signal?: AbortSignal, sender?: object): Promise<Reservation>;
  readonly admission: Pick<Admission, "mustBackgroundWait" | "throttle" | "silentMs" | "waitedMs"> & {
    readonly catchUp: Pick<CatchUpShare, "findLimit" | "noteResponse">;
  };

  /** Opens a stream; what the WAL scan recovered of it above `committedEndOffset` is in it. One at a time per stream. */
  openStream(id: StreamId, options: OpenStreamOptions): Stream;
  closeStream(id: StreamId): void;

  /**
   * Streams that the recovery scan found data of (above their committed end), for opening them first; and those that a damaged WAL holds
   * back, whose `openStream` throws Trouble "stream-damaged".
   */
  getRecoveredStreams(): readonly StreamId[];

  /**
   * Resolves when everything appended so far is durable and released (strictly in LSN order). Rejects with a Trouble when storage has
   * failed.
   */
  whenDurable(): Promise<void>;

  /** Called after each release, with the streams whose `durableEndOffset` rose, before any `whenDurable` of that commit resolves. */
  onReleased(listener: (streams: readonly Stream[]) => void): void;

  /** How many reads of segment objects the bucket has answered. It stands still while the bucket is silent. */
  readonly answeredReadCount: number;

  /** The checkpoint of a stream from its object; undefined when there is none. */
  readCheckpoint(id: StreamId): Promise<Uint8Array | undefined>;

  /**
   * The border of batches at `offset`, else the last one below it, in what is committed of any stream, whoever owns it. Rejects with a
   * Trouble when the batch cannot be read.
   */
  findBorder(id: StreamId, offset: number): Promise<number>;

  /** It holds nothing, and needs no closing. */
  openRanges(id: StreamId): RangeReader;

  /** Committed batches below `endOffset` are read from objects from now on, where they may be fewer. */
  noteCompacted(id: StreamId, endOffset: number): void;

  /** Uploads and commits everything appended so far (drain). */
  flushToObjects(signal?: AbortSignal): Promise<void>;
  close(): Promise<void>;
}

/** What moving streams to another owner needs besides. */
export interface MovableStorage extends Pick<Storage, "flushToObjects"> {
  /** The WAL holds data of the stream that recovery found, or may have lost some, and the stream was not opened since. */
  isRecovering(id: StreamId): boolean;
  /** Bytes of these streams that are not committed: 0 when nothing of them lies in the WAL alone. */
  getWaitingBytes(ids: readonly StreamId[]): number;
  /**
   * Uploads and commits everything of these streams, with their checkpoints, whose appends have ended. `onCommitting` runs in the iteration
   * in which the last of it is given to the metadata log; not at all when all of it was given before.
   */
  flushStreams(ids: readonly StreamId[], onCommitting: () => void, signal: AbortSignal): Promise<void>;
  /** Offset up to which the stream is committed once all uploads that have begun are. */
  getCutOffset(id: StreamId): number;
  /** The metadata log has another owner for the stream: what was kept of it under `leaderEpoch` is dropped. */
  endStream(id: StreamId, leaderEpoch: number): void;
}
