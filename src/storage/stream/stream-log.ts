/**
 * The state of one partition log at its leader: its offsets, and the index of where its recent batches lie in the WAL. The state remains
 * after the partition is closed, until its last records are uploaded. `Uploader` and `ReleaseTracker` change its fields directly.
 *
 * Invariant: committedEndOffset <= cutOffset <= nextOffset, and durableEndOffset <= nextOffset. None of them ever decreases.
 */
import { assert } from "../../base/assert.ts";
import type { CheckpointSource, StreamId, StreamKey } from "../types.ts";
import { streamKey } from "../types.ts";
import { BatchIndex } from "./batch-index.ts";

export const NO_HEADS: readonly Uint8Array[] = [];

export class StreamLog {
  readonly id: StreamId;
  readonly key: StreamKey;
  readonly index: BatchIndex;
  /** See `Stream.recoveredHeads`. */
  recoveredHeads: readonly Uint8Array[] = NO_HEADS;
  /** The number of recovered batches that were already uploaded. It is 0 once the heads are dropped. */
  recoveredUploadCount = 0;
  /** The leader epoch, which never changes for this log. The controller checks it when it records an upload. */
  readonly leaderEpoch: number;
  checkpointSource: CheckpointSource | undefined;
  nextOffset: number;
  durableEndOffset: number;
  committedEndOffset: number;
  logStartOffset: number;
  /**
   * The offset below which log compaction may have removed records from the segment objects. The WAL may still have the removed records, so
   * new reads below this offset use the objects. Fetch responses that were built earlier still take their bytes from the WAL.
   */
  get compactedEndOffset(): number {
    return Math.min(this.#notedCompactedEnd, this.committedEndOffset);
  }
  /**
   * The offset up to which the partition is compacted, as last passed to `noteCompacted`. It can exceed `committedEndOffset`, the end of
   * the uploaded records, because that field is raised only some time after the metadata log has recorded an upload.
   */
  #notedCompactedEnd = 0;

  /**
   * The batches below this offset are uploaded or are part of a running upload. `cutSequence` is the sequence number of the first batch
   * that is not.
   */
  cutOffset: number;
  cutSequence = 0;
  /**
   * The batches with a sequence number below this one are uploaded and recorded in the metadata log, or are no longer needed. The uploader
   * updates it.
   */
  committedSequence = 0;
  /** True while the partition is in the uploader's list of partitions that have batches which are not part of any upload yet. */
  isDirty = false;
  /** The size of the partition's batches that are not part of any upload yet. */
  dirtyBytes = 0;
  /** The size of the partition's batches that are part of an upload, and are not recorded in the metadata log yet. */
  cutBytes = 0;

  /**
   * Two fields for `ReleaseTracker`, which notifies partitions when their appends are durable. `trackedLsn` is the position of the last WAL
   * commit with a batch of this partition. `trackedSlot` is the partition's index in the tracker's list for that commit.
   */
  trackedLsn = -1;
  trackedSlot = 0;
  /**
   * The number of the last `ReleaseTracker.release` call that listed this partition. Each such call lists the partitions whose appends have
   * become durable, and uses this field to list each of them only once.
   */
  listedRelease = 0;

  constructor(id: StreamId, leaderEpoch: number, committedEndOffset: number, logStartOffset: number, index = new BatchIndex()) {
    this.id = id;
    this.index = index;
    this.key = streamKey(id);
    this.leaderEpoch = leaderEpoch;
    this.logStartOffset = logStartOffset;
    this.committedEndOffset = committedEndOffset;
    const start = Math.max(committedEndOffset, logStartOffset);
    this.nextOffset = start;
    this.durableEndOffset = start;
    this.cutOffset = committedEndOffset;
  }

  /** True if all batches of the partition are uploaded and recorded in the metadata log. */
  get isCommitted(): boolean {
    return this.committedSequence === this.index.endSequence;
  }

  /**
   * The end offset of the batches that were appended in this leader epoch. If there are none, it is the end of the records that were
   * uploaded before the epoch.
   */
  get writtenEndOffset(): number {
    return this.cutSequence === this.index.endSequence ? this.cutOffset : this.nextOffset;
  }

  /** The size of the partition's batches that are not yet uploaded and recorded in the metadata log. */
  get waitingBytes(): number {
    return this.dirtyBytes + this.cutBytes;
  }

  /** Reads at or above this offset are served from the WAL or its memory buffer. Reads below it use segment objects. */
  get tailStartOffset(): number {
    return Math.max(this.indexStartOffset, this.compactedEndOffset);
  }

  /** The base offset of the first batch whose location in the WAL is known. It is `nextOffset` if there is none. */
  get indexStartOffset(): number {
    const head = this.index.headSequence;
    return this.index.holds(head) ? this.index.baseOffset(head) : this.nextOffset;
  }

  /**
   * Notes that the partition is compacted up to `endOffset`. From now on, uploaded batches below that offset are read from segment objects.
   */
  noteCompacted(endOffset: number): void {
    this.#notedCompactedEnd = Math.max(this.#notedCompactedEnd, endOffset);
  }

  advanceDurable(endOffset: number): void {
    assert(endOffset >= this.durableEndOffset && endOffset <= this.nextOffset, "the durable end only rises", this.key);
    this.durableEndOffset = endOffset;
  }

  /** Raises the offset up to which the partition's records are uploaded. A lower value is ignored, because that offset never decreases. */
  advanceCommitted(endOffset: number): void {
    assert(endOffset <= this.durableEndOffset, "what is committed is durable", this.key);
    if (endOffset > this.committedEndOffset) this.committedEndOffset = endOffset;
  }
}
