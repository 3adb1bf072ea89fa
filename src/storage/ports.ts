/**
 * The interfaces through which storage reads the cluster's metadata, and records its segment objects there. `metadata/` implements them.
 */
import type { StreamId, WalPosition } from "./types.ts";

/** Says that the consecutive offsets [baseOffset, endOffset) of one partition are stored in the segment object `objectKey`. */
export interface CommittedRange {
  readonly objectKey: string;
  readonly baseOffset: number;
  readonly endOffset: number;
  readonly maxTimestampMs: number;
  /** The size of the range's batches before Weir's own compression. */
  readonly sizeBytes: number;
  /**
   * This is set if the partition was cloned from another one, and the object stores the batches under that source partition's id. The range
   * may then end inside a block, at a batch boundary.
   */
  readonly storedAs?: StreamId;
  /**
   * The size of the whole segment object that holds this range. It is set only for an old range whose metadata was read from a page. For
   * other ranges, `CommittedRangesPort.getObjectBytes` returns the size.
   */
  readonly objectBytes?: number;
  /**
   * This is set if `objectKey` names a page instead of a segment object. A page holds no records. It lists the smaller
   * offset ranges that make up this range, and their objects (`CommittedRangesPort.readPage`).
   */
  readonly page?: { readonly depth: number; readonly hash: string; readonly hasYielded: boolean; readonly storedBytes?: number };
}

export interface CheckpointPlace {
  readonly objectKey: string;
  /**
   * The partition's end offset when this producer state checkpoint was first written. Maintenance may later rewrite the checkpoint with the
   * state at another offset (`maintenance/reclaiming/restating.ts`). This field then keeps its value, and the new offset is stored inside
   * the checkpoint.
   */
  readonly endOffset: number;
  /** This is set if the partition was cloned from another one, and the object stores the checkpoint under that source partition's id. */
  readonly storedAs?: StreamId;
  /** The offset below which a cloned partition has the same records as its source, `storedAs`. It is set together with `storedAs`. */
  readonly sharedEnd?: number;
}

export interface CommitRange {
  readonly stream: StreamId;
  readonly leaderEpoch: number;
  readonly baseOffset: number;
  readonly endOffset: number;
  readonly maxTimestampMs: number;
  readonly sizeBytes: number;
  /** True if the object also has a checkpoint of the partition's producer state, taken at `endOffset`. */
  readonly hasCheckpoint: boolean;
}

export interface ObjectCommit {
  readonly objectKey: string;
  readonly objectSizeBytes: number;
  readonly walId: string;
  /**
   * The position up to which the WAL is uploaded once this object is recorded in the metadata log. Every WAL entry below it is then in an
   * object, or belongs to a partition that was deleted or has moved.
   */
  readonly walCommitted: WalPosition;
  readonly ranges: readonly CommitRange[];
}

/** An offset range of a partition that merging or log compaction has copied into a new object. */
export interface Replacement {
  readonly stream: StreamId;
  /**
   * The first offset that was copied. `baseOffset` and `endOffset` must be boundaries of offset ranges that the metadata already lists.
   * They are equal if only the producer state checkpoint was copied, and no records.
   */
  readonly baseOffset: number;
  readonly endOffset: number;
  readonly maxTimestampMs: number;
  readonly sizeBytes: number;
  /** The objects that hold [baseOffset, endOffset) at present, in offset order. */
  readonly objectKeys: readonly string[];
  /**
   * The key of the old object from which the partition's producer state checkpoint was copied. It is undefined if no checkpoint was copied.
   */
  readonly checkpointKey: string | undefined;
}

export interface ObjectReplacement {
  readonly objectKey: string;
  readonly objectSizeBytes: number;
  readonly replacements: readonly Replacement[];
  /** Set if log compaction wrote the new object and left records out. `replacements` then has exactly one entry. */
  readonly compaction?: RangeCompaction;
}

export interface RangeCompaction {
  /**
   * The `cleanup.policy` that was set on the topic when the compaction run began, or undefined if none was set. If the setting has changed
   * since, the controller rejects the result.
   */
  readonly policy: string | undefined;
  /**
   * The new offset up to which the partition is compacted. Below it, no record is superseded by another one. If this is undefined, the
   * stored offset does not change.
   */
  readonly endOffset: number | undefined;
  /**
   * The lowest offset up to which the partition can still be cloned (forked) after this compaction. For example, if compaction has removed
   * a key's record at offset 10 in favour of one at 50, a clone up to offset 30 would lack the key. So would a clone that ends before the
   * commit marker of the newer record's transaction.
   */
  readonly forkLimit: number;
}

/** A segment object as the metadata log knows it. */
export interface ObjectSummary {
  /** The sequence number of the segment object. Objects are numbered in the order in which the metadata log records them. */
  readonly number: number;
  readonly sizeBytes: number;
  /** The number of offset ranges and producer state checkpoints in the object that are still in use, over all partitions. */
  readonly references: number;
}

export interface ObjectReplacementPort extends Pick<ObjectCommitPort, "writeOffObject"> {
  /** Returns undefined if the metadata log does not know the object. */
  describeObject(objectKey: string): ObjectSummary | undefined;
  /** Returns the offset up to which the log is compacted, or 0 if it was never compacted. */
  getCompactedEnd(stream: StreamId): number;
  /**
   * Asks the controller to point offset ranges at a new object that merging or log compaction has written. Returns for each partition
   * whether that was done. The ranges of a rejected partition stay in their old objects.
   */
  replaceRanges(replacement: ObjectReplacement): Promise<readonly boolean[]>;
}

/** The WAL and leader epoch of the partition's leader. */
export interface StreamOwner {
  /** The id of the WAL that has the partition's acknowledged records which are not uploaded yet. */
  readonly walId: string;
  readonly leaderEpoch: number;
}

/**
 * The controller's decision about one partition's offset range in an uploaded object.
 *
 * - "accepted": The topic id and the leader epoch are current, and the range begins where the partition's uploaded records end.
 * - "gone": The topic was deleted, or the partition has another leader epoch. A new epoch begins only when all records of the previous one
 *   are uploaded.
 */
export type RangeOutcome = "accepted" | "gone";

export interface ObjectCommitPort {
  /**
   * Records an uploaded object in the metadata log. Resolves with an outcome for each offset range, once the entry is certainly in the log.
   * Transient errors of the object store are retried.
   *
   * Objects must be submitted in WAL order. Calls that are made in the same event-loop iteration are decided in the order of the calls. A
   * call in a later iteration must wait for the results of the earlier ones.
   */
  commitObject(commit: ObjectCommit): Promise<readonly RangeOutcome[]>;
  /**
   * Declares that the writer will never record this uploaded object in the metadata log, so that it may be deleted. This is best effort.
   */
  writeOffObject(objectKey: string): Promise<void>;
}

export interface CommittedRangesPort {
  /**
   * The number of the newest metadata log entry that this broker has applied. The methods below answer with the metadata as of that entry.
   */
  readonly imageSlot?: number;
  /**
   * Returns the uploaded offset range that contains `offset`, or else the first one above it, or else undefined. The result may point to a
   * page that lists smaller ranges (`CommittedRange.page`).
   */
  findRange(stream: StreamId, offset: number): CommittedRange | undefined;
  /**
   * Returns all uploaded offset ranges of a partition that are in the in-memory metadata, in offset order. Some may point to pages
   * that list smaller ranges (`CommittedRange.page`).
   */
  getRanges(stream: StreamId): readonly CommittedRange[];
  /**
   * Reads a page, which lists old offset ranges of a partition. Some of the listed ranges may point
   * to further pages. Returns undefined if the page is not in the bucket, or if the partition was deleted. Rejects with a Trouble if the
   * page cannot be read.
   */
  readPage(stream: StreamId, range: CommittedRange): Promise<readonly CommittedRange[] | undefined>;
  /**
   * Returns the offset ranges that a page lists, or undefined if the page is not cached in memory. If `offset` is given,
   * the result may contain only the first range that ends above it.
   */
  getCachedPage(stream: StreamId, range: CommittedRange, offset?: number): readonly CommittedRange[] | undefined;
  /**
   * Returns an opaque object for use as a cache key. As long as the same object is returned for a partition, its offset ranges are
   * unchanged. If there is no such object, the caller must assume that they have changed.
   */
  getRangesToken?(stream: StreamId): object | undefined;
  /** Returns the size of a segment object. The size is unknown if this method is missing or returns undefined. */
  getObjectBytes?(objectKey: string): number | undefined;
  /** Returns whether a segment object is known to hold data of several partitions. If this method is missing, that is unknown. */
  isShared?(objectKey: string): boolean;
  /** Returns how many ranges and checkpoints of a segment object are in use. An object that only a page lists has none. */
  countReferences?(objectKey: string): number;
  getCommittedEnd(stream: StreamId): number;
  /** Returns the WAL id and the leader epoch of the partition's leader, or undefined if the partition was deleted. */
  getOwner(stream: StreamId): StreamOwner | undefined;
  /** Returns the location of the partition's newest producer state checkpoint, or undefined if it has none. */
  getCheckpoint(stream: StreamId): CheckpointPlace | undefined;
  /** Returns the offset at which the partition was cloned from another one, or undefined if it is not a clone. */
  getForkedEnd(stream: StreamId): number | undefined;
  /**
   * Returns the offset up to which the partition's newest producer state checkpoint applies, or 0 if there is no checkpoint. A cloned
   * partition starts with the checkpoint of its source partition, which may also cover records that the clone lacks. So the result can be
   * below the checkpoint's own offset.
   */
  getStateEnd(stream: StreamId): number;
}
