/** The interfaces through which storage reads and commits the cluster's metadata. `metadata/` implements them. */
import type { StreamId, WalPosition } from "./types.ts";

/** A run of offsets [baseOffset, endOffset) of one stream inside one segment object. */
export interface CommittedRange {
  readonly objectKey: string;
  readonly baseOffset: number;
  readonly endOffset: number;
  readonly maxTimestampMs: number;
  /** Bytes of its batches before our compression. */
  readonly sizeBytes: number;
  /**
   * The stream under whose id the object holds the batches, when it is another one: this stream began as a copy of it. The range may then
   * end within a block, at the border of a batch.
   */
  readonly storedAs?: StreamId;
  /** The size of the whole object, for a member of a page. `CommittedRangesPort.getObjectBytes` knows only the image's objects. */
  readonly objectBytes?: number;
  /** The object is a page: it has no blocks, and lists the ranges that make up this one (`CommittedRangesPort.readPage`). */
  readonly page?: { readonly depth: number; readonly hash: string; readonly hasYielded: boolean; readonly storedBytes?: number };
}

export interface CheckpointPlace {
  readonly objectKey: string;
  /**
   * Where it was taken. A restated checkpoint keeps this number, and its content names its real end
   * (`maintenance/reclaiming/restating.ts`).
   */
  readonly endOffset: number;
  /** As in `CommittedRange`. */
  readonly storedAs?: StreamId;
  /** With `storedAs`: the end of what both streams have in common. */
  readonly sharedEnd?: number;
}

export interface CommitRange {
  readonly stream: StreamId;
  readonly leaderEpoch: number;
  readonly baseOffset: number;
  readonly endOffset: number;
  readonly maxTimestampMs: number;
  readonly sizeBytes: number;
  /** The object holds a checkpoint of this stream taken at `endOffset`. */
  readonly hasCheckpoint: boolean;
}

export interface ObjectCommit {
  readonly objectKey: string;
  readonly objectSizeBytes: number;
  readonly walId: string;
  /** With this commit everything of the WAL below `walCommitted` is in objects (or gone, or moved). */
  readonly walCommitted: WalPosition;
  readonly ranges: readonly CommitRange[];
}

/** A part of a stream that was copied into a new object. */
export interface Replacement {
  readonly stream: StreamId;
  /** Both borders are those of committed ranges. Equal: only the checkpoint was copied. */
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
  /** The new object lacks what log compaction has removed: only with one replacement. */
  readonly compaction?: RangeCompaction;
}

export interface RangeCompaction {
  /** The topic's own setting `cleanup.policy`, as the run has seen it: with another one nothing is replaced. */
  readonly policy: string | undefined;
  /** Below it, no record is superseded by another one below it. undefined: it stays where it is. */
  readonly endOffset: number | undefined;
  /** A log that ended below it would lack records: others have superseded them that lie, or are committed, behind its end. */
  readonly forkLimit: number;
}

/** A segment object as the metadata log knows it. */
export interface ObjectSummary {
  /** In the order of commits. */
  readonly number: number;
  readonly sizeBytes: number;
  /** Ranges and checkpoints, of all streams, that are in it. */
  readonly references: number;
}

export interface ObjectReplacementPort extends Pick<ObjectCommitPort, "writeOffObject"> {
  /** False: the cluster's format does not know replacements yet. */
  readonly canReplace: boolean;
  /** Undefined: the metadata log does not know the object. */
  describeObject(objectKey: string): ObjectSummary | undefined;
  /** Up to which offset log compaction has been; 0 when it has not. */
  getCompactedEnd(stream: StreamId): number;
  /** Answers per replacement whether it took place. What did not stays where it was. */
  replaceRanges(replacement: ObjectReplacement): Promise<readonly boolean[]>;
}

/** Whose a stream is. */
export interface StreamOwner {
  /** What is acknowledged above the committed end lies in this WAL. */
  readonly walId: string;
  readonly leaderEpoch: number;
}

/**
 * "accepted": topic id and leader epoch are current and the base equals the committed end. "gone": topic deleted, or owned under another
 * leader epoch, which begins only when everything of the earlier one is committed.
 */
export type RangeOutcome = "accepted" | "gone";

export interface ObjectCommitPort {
  /**
   * Answers per range, after the metadata log holds the commit for certain. Calls are made in LSN order. Those of one turn
   * are decided in that order, and the next ones wait for their responses. Waits out transient store faults.
   */
  commitObject(commit: ObjectCommit): Promise<readonly RangeOutcome[]>;
  /** The writer will never commit this object: it may be deleted. Best effort. */
  writeOffObject(objectKey: string): Promise<void>;
}

export interface CommittedRangesPort {
  /** The newest slot of the metadata log that the answers are from. */
  readonly imageSlot?: number;
  /** The committed range that contains `offset`; else the first above it; undefined when none. It may be a page. */
  findRange(stream: StreamId, offset: number): CommittedRange | undefined;
  /** All committed ranges in offset order, as the image has them. Some may be pages. */
  getRanges(stream: StreamId): readonly CommittedRange[];
  /**
   * The ranges that make up a range of the stream that is a page. Some may be pages again. Undefined: the bucket lacks the page, or the
   * stream was deleted. Rejects with a Trouble.
   */
  readPage(stream: StreamId, range: CommittedRange): Promise<readonly CommittedRange[] | undefined>;
  /** As `readPage`. Undefined: the page is not in memory. With `offset`, only the first range that ends above it is needed. */
  getCachedPage(stream: StreamId, range: CommittedRange, offset?: number): readonly CommittedRange[] | undefined;
  /** The same object only as long as the stream's ranges are the same. Absent or undefined: they may have changed. */
  getRangesToken?(stream: StreamId): object | undefined;
  /** The size of a segment object. Absent or undefined: it is not known. */
  getObjectBytes?(objectKey: string): number | undefined;
  /** Whether more than one range and its checkpoint are in the object. Absent: that is not known. */
  isShared?(objectKey: string): boolean;
  getCommittedEnd(stream: StreamId): number;
  /** Undefined: the stream was deleted. */
  getOwner(stream: StreamId): StreamOwner | undefined;
  /** Where the newest checkpoint lies. */
  getCheckpoint(stream: StreamId): CheckpointPlace | undefined;
  /** The stream began as a copy of another one up to this offset; undefined: it began empty. */
  getForkedEnd(stream: StreamId): number | undefined;
  /**
   * Up to where the newest checkpoint tells of the stream; 0: there is none. That of another stream, which a fork has at first, may lie
   * above it.
   */
  getStateEnd(stream: StreamId): number;
}
