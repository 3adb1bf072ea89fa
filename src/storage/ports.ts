/** The interfaces through which storage reads and commits the cluster's metadata. `metadata/` implements them. */
import type { StreamId, WalPosition } from "./types.ts";

/** The consecutive offsets [baseOffset, endOffset) of one stream in one segment object. */
export interface CommittedRange {
  readonly objectKey: string;
  readonly baseOffset: number;
  readonly endOffset: number;
  readonly maxTimestampMs: number;
  /** The size of the range's batches before Weir's own compression. */
  readonly sizeBytes: number;
  /**
   * Set if this stream began as a copy of another one, and the object stores the batches under that stream's id. The range may then end
   * inside a block, at a batch boundary.
   */
  readonly storedAs?: StreamId;
  /**
   * The size of the whole object. It is set for a range in a page, because `CommittedRangesPort.getObjectBytes` knows only the image's
   * objects.
   */
  readonly objectBytes?: number;
  /** Set if the object is a page. A page has no blocks, and lists the ranges that make up this one (`CommittedRangesPort.readPage`). */
  readonly page?: { readonly depth: number; readonly hash: string; readonly hasYielded: boolean; readonly storedBytes?: number };
}

export interface CheckpointPlace {
  readonly objectKey: string;
  /**
   * The offset at which the checkpoint was taken. A restated checkpoint keeps this offset, and has its real end in its content
   * (`maintenance/reclaiming/restating.ts`).
   */
  readonly endOffset: number;
  /** See `CommittedRange.storedAs`. */
  readonly storedAs?: StreamId;
  /** Set together with `storedAs`. Both streams have the same records below this offset. */
  readonly sharedEnd?: number;
}

export interface CommitRange {
  readonly stream: StreamId;
  readonly leaderEpoch: number;
  readonly baseOffset: number;
  readonly endOffset: number;
  readonly maxTimestampMs: number;
  readonly sizeBytes: number;
  /** True if the object has a checkpoint of this stream that was taken at `endOffset`. */
  readonly hasCheckpoint: boolean;
}

export interface ObjectCommit {
  readonly objectKey: string;
  readonly objectSizeBytes: number;
  readonly walId: string;
  /** After this commit, all WAL entries below this position are in objects, or belong to streams that were deleted or have moved. */
  readonly walCommitted: WalPosition;
  readonly ranges: readonly CommitRange[];
}

/** A part of a stream that was copied into a new object. */
export interface Replacement {
  readonly stream: StreamId;
  /** Both offsets are boundaries of committed ranges. They are equal if only the checkpoint was copied. */
  readonly baseOffset: number;
  readonly endOffset: number;
  readonly maxTimestampMs: number;
  readonly sizeBytes: number;
  /** The objects that hold [baseOffset, endOffset) at present, in offset order. */
  readonly objectKeys: readonly string[];
  /** The object whose checkpoint was copied as well. */
  readonly checkpointKey: string | undefined;
}

export interface ObjectReplacement {
  readonly objectKey: string;
  readonly objectSizeBytes: number;
  readonly replacements: readonly Replacement[];
  /** Set if log compaction has removed records from the new object. There is then exactly one replacement. */
  readonly compaction?: RangeCompaction;
}

export interface RangeCompaction {
  /** The topic's own `cleanup.policy`, as the compaction run saw it. If the setting has changed since, nothing is replaced. */
  readonly policy: string | undefined;
  /** The new compacted end. Below this offset, no record supersedes another one. If it is undefined, the compacted end does not change. */
  readonly endOffset: number | undefined;
  /**
   * The lowest offset at which a fork may end. A fork that ended earlier would lack records, because the records that superseded them lie
   * after its end, or are committed after it.
   */
  readonly forkLimit: number;
}

/** A segment object as the metadata log knows it. */
export interface ObjectSummary {
  /** Objects are numbered in the order of their commits. */
  readonly number: number;
  readonly sizeBytes: number;
  /** The number of ranges and checkpoints in the object, over all streams. */
  readonly references: number;
}

export interface ObjectReplacementPort extends Pick<ObjectCommitPort, "writeOffObject"> {
  /** False if the cluster's format level does not support replacements yet. */
  readonly canReplace: boolean;
  /** Returns undefined if the metadata log does not know the object. */
  describeObject(objectKey: string): ObjectSummary | undefined;
  /** Returns the offset up to which the log is compacted, or 0 if it was never compacted. */
  getCompactedEnd(stream: StreamId): number;
  /** Returns for each replacement whether it was applied. The ranges of a rejected replacement stay in their old objects. */
  replaceRanges(replacement: ObjectReplacement): Promise<readonly boolean[]>;
}

/** The WAL and leader epoch of the partition's leader. */
export interface StreamOwner {
  /** This WAL has the acknowledged records above the committed end. */
  readonly walId: string;
  readonly leaderEpoch: number;
}

/**
 * The result of committing one range.
 *
 * - "accepted": the topic id and the leader epoch are current, and the base offset equals the committed end.
 * - "gone": the topic was deleted, or the partition has another leader epoch. A new epoch begins only when all records of the previous one
 *   are committed.
 */
export type RangeOutcome = "accepted" | "gone";

export interface ObjectCommitPort {
  /**
   * Returns an outcome for each range, once the commit is certainly in the metadata log. Transient errors of the object store are retried.
   *
   * Calls must be made in LSN order. The calls of one event-loop iteration are decided in that order. Later calls must wait for their
   * results.
   */
  commitObject(commit: ObjectCommit): Promise<readonly RangeOutcome[]>;
  /** Declares that the writer will never commit this object, so that it may be deleted. This is best effort. */
  writeOffObject(objectKey: string): Promise<void>;
}

export interface CommittedRangesPort {
  /** The newest slot of the metadata log that the results reflect. */
  readonly imageSlot?: number;
  /** Returns the committed range that contains `offset`, or else the first one above it, or else undefined. The range may be a page. */
  findRange(stream: StreamId, offset: number): CommittedRange | undefined;
  /** All committed ranges in offset order, as the image has them. Some may be pages. */
  getRanges(stream: StreamId): readonly CommittedRange[];
  /**
   * Reads the ranges that a page of the stream lists. Some of them may be pages too. Returns undefined if the page is not in the bucket, or
   * if the stream was deleted. Rejects with a Trouble if the page cannot be read.
   */
  readPage(stream: StreamId, range: CommittedRange): Promise<readonly CommittedRange[] | undefined>;
  /**
   * Works like `readPage`, but returns undefined if the page is not in memory. If `offset` is given, the result needs to contain only the
   * first range that ends above it.
   */
  getCachedPage(stream: StreamId, range: CommittedRange, offset?: number): readonly CommittedRange[] | undefined;
  /**
   * Returns a token that stays the same object only while the stream's ranges are unchanged. Without a token, the caller must assume that
   * they have changed.
   */
  getRangesToken?(stream: StreamId): object | undefined;
  /** Returns the size of a segment object. The size is unknown if this method is missing or returns undefined. */
  getObjectBytes?(objectKey: string): number | undefined;
  /** Returns whether the object contains more than one range and its checkpoint. That is unknown if this method is missing. */
  isShared?(objectKey: string): boolean;
  getCommittedEnd(stream: StreamId): number;
  /** Returns undefined if the stream was deleted. */
  getOwner(stream: StreamId): StreamOwner | undefined;
  /** Returns the location of the stream's newest checkpoint. */
  getCheckpoint(stream: StreamId): CheckpointPlace | undefined;
  /** Returns the offset up to which the stream is a copy of another one, or undefined if the stream began empty. */
  getForkedEnd(stream: StreamId): number | undefined;
  /**
   * Returns the offset up to which the newest checkpoint describes this stream, or 0 if there is no checkpoint. A fork starts with the
   * checkpoint of another stream, which may have been taken above this offset.
   */
  getStateEnd(stream: StreamId): number;
}
