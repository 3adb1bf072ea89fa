/**
 * The offsets and WAL index of one partition log. They outlive the leader's handle (`LocalStream`), because the records of a closed
 * partition are still uploaded. The uploader and the release tracker work on them directly.
 *
 * Invariant: committedEndOffset <= cutOffset <= nextOffset, durableEndOffset <= nextOffset; none of them ever decreases.
 */
import { assert } from "../../base/assert.ts";
import type { CheckpointSource, StreamId, StreamKey } from "../types.ts";
import { streamKey } from "../types.ts";
import { BatchIndex } from "./batch-index.ts";

export class StreamLog {
  readonly id: StreamId;
  readonly key: StreamKey;
  readonly index = new BatchIndex();
  /** The leader epoch never changes for this log. Object commits are checked against it. */
  readonly leaderEpoch: number;
  checkpointSource: CheckpointSource | undefined;
  nextOffset: number;
  durableEndOffset: number;
  committedEndOffset: number;
  logStartOffset: number;
  /**
   * Log compaction may have removed records below this offset. Objects may then have fewer records than the ring and the WAL, and new reads
   * use the objects. Responses that were built earlier still take their bytes from the ring and the WAL.
   */
  get compactedEndOffset(): number {
    return Math.min(this.#notedCompactedEnd, this.committedEndOffset);
  }
  /** This offset may be ahead of the committed end, because the metadata log commits an object before this log is notified. */
  #notedCompactedEnd = 0;

  /** The uploader has taken the batches below this offset for objects. `cutSequence` is the first batch that it has not taken. */
  cutOffset: number;
  cutSequence = 0;
  /** The batches below this sequence are in objects, or are gone. The uploader maintains it. */
  committedSequence = 0;
  /** True while the stream is in the uploader's list of streams that have batches above `cutOffset`. */
  isDirty = false;
  /** The size of the batches above `cutOffset`. */
  dirtyBytes = 0;

  /**
   * For the release tracker. `trackedLsn` is the last WAL commit that took a batch of this stream. `trackedSlot` is the stream's position
   * in that commit's list.
   */
  trackedLsn = -1;
  trackedSlot = 0;
  /** The number of the last release in which the release tracker returned this stream. It prevents duplicates in the result. */
  listedRelease = 0;

  constructor(id: StreamId, leaderEpoch: number, committedEndOffset: number, logStartOffset: number) {
    this.id = id;
    this.key = streamKey(id);
    this.leaderEpoch = leaderEpoch;
    this.logStartOffset = logStartOffset;
    this.committedEndOffset = committedEndOffset;
    const start = Math.max(committedEndOffset, logStartOffset);
    this.nextOffset = start;
    this.durableEndOffset = start;
    this.cutOffset = committedEndOffset;
  }

  /** True if no batch waits for an upload or an object commit. */
  get isCommitted(): boolean {
    return this.committedSequence === this.index.endSequence;
  }

  /** The end of the batches that were appended in this leader epoch. If there are none, it is the committed end from before the epoch. */
  get writtenEndOffset(): number {
    return this.cutSequence === this.index.endSequence ? this.cutOffset : this.nextOffset;
  }

  /** The size of the batches that are not committed yet. */
  get waitingBytes(): number {
    let bytes = 0;
    for (let sequence = this.committedSequence; sequence < this.index.endSequence; sequence += 1) bytes += this.index.lengthBytes(sequence);
    return bytes;
  }

  /** Reads at or above this offset are served from the ring or the WAL. */
  get tailStartOffset(): number {
    return Math.max(this.indexStartOffset, this.compactedEndOffset);
  }

  /** The base offset of the first batch whose location in the WAL is known. It is `nextOffset` if there is none. */
  get indexStartOffset(): number {
    const head = this.index.headSequence;
    return this.index.holds(head) ? this.index.baseOffset(head) : this.nextOffset;
  }

  /** Committed batches below `endOffset` are read from objects from now on. */
  noteCompacted(endOffset: number): void {
    this.#notedCompactedEnd = Math.max(this.#notedCompactedEnd, endOffset);
  }

  advanceDurable(endOffset: number): void {
    assert(endOffset >= this.durableEndOffset && endOffset <= this.nextOffset, "the durable end only rises", this.key);
    this.durableEndOffset = endOffset;
  }

  /** The committed end never decreases (rule M3). */
  advanceCommitted(endOffset: number): void {
    assert(endOffset <= this.durableEndOffset, "what is committed is durable", this.key);
    if (endOffset > this.committedEndOffset) this.committedEndOffset = endOffset;
  }
}
