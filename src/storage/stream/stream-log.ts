/**
 * The offsets and WAL index of one partition log. They outlive the leader's handle (`LocalStream`), because the records of a closed
 * partition are still uploaded. The uploader and the release tracker work on them directly.
 *
 * Invariant: committedEndOffset <= cutOffset <= nextOffset, durableEndOffset <= nextOffset; none of them ever falls.
 */
import { assert } from "../../base/assert.ts";
import type { CheckpointSource, StreamId, StreamKey } from "../types.ts";
import { streamKey } from "../types.ts";
import { BatchIndex } from "./batch-index.ts";

export class StreamLog {
  readonly id: StreamId;
  readonly key: StreamKey;
  readonly index = new BatchIndex();
  /** It never changes for this log. Commits are checked against it. */
  readonly leaderEpoch: number;
  checkpointSource: CheckpointSource | undefined;
  nextOffset: number;
  durableEndOffset: number;
  committedEndOffset: number;
  logStartOffset: number;
  /**
   * Log compaction may have been below: objects may hold less than ring and WAL, and whoever reads gets what objects hold. Answers that
   * were put together before still take their bytes from ring and WAL.
   */
  get compactedEndOffset(): number {
    return Math.min(this.#notedCompactedEnd, this.committedEndOffset);
  }
  /** May be ahead of the committed end: the metadata log names an object before this log is notified. */
  #notedCompactedEnd = 0;

  /** Uploader: cuts were taken up to here; the first batch above is `cutSequence`. */
  cutOffset: number;
  cutSequence = 0;
  /** Uploader: batches below are in objects (or gone). */
  committedSequence = 0;
  /** Uploader: in its list of streams with batches above `cutOffset`. */
  isDirty = false;
  /** Payload bytes above `cutOffset`. */
  dirtyBytes = 0;

  /** Release tracker: the open commit that last took a batch of this stream, and its place in that commit's list. */
  trackedLsn = -1;
  trackedSlot = 0;
  /** Release tracker: the last release that has listed this stream. */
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

  /** Nothing of it waits for an upload or a commit. */
  get isCommitted(): boolean {
    return this.committedSequence === this.index.endSequence;
  }

  /** End of what was appended under this ownership; the end that was committed before it when nothing was. */
  get writtenEndOffset(): number {
    return this.cutSequence === this.index.endSequence ? this.cutOffset : this.nextOffset;
  }

  /** Payload bytes that are not committed. */
  get waitingBytes(): number {
    let bytes = 0;
    for (let sequence = this.committedSequence; sequence < this.index.endSequence; sequence += 1) bytes += this.index.lengthBytes(sequence);
    return bytes;
  }

  /** From here on, readers get what ring and WAL hold. */
  get tailStartOffset(): number {
    return Math.max(this.indexStartOffset, this.compactedEndOffset);
  }

  /** Offset of the first batch whose place in the WAL is known; `nextOffset` when none is. */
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

  /** M3: the committed end never moves back. */
  advanceCommitted(endOffset: number): void {
    assert(endOffset <= this.durableEndOffset, "what is committed is durable", this.key);
    if (endOffset > this.committedEndOffset) this.committedEndOffset = endOffset;
  }
}
