/** Tracks which partitions wait for which WAL commit, so that only these are notified when it is durable. It keeps nothing per batch. */
import { assert } from "../../base/assert.ts";
import type { Lsn } from "../types.ts";
import type { StreamLog } from "./stream-log.ts";

interface OpenCommit {
  readonly lsn: Lsn;
  readonly streams: StreamLog[];
  readonly endOffsets: number[];
}

export class ReleaseTracker {
  readonly #commits: OpenCommit[] = [];
  #first = 0;
  #releases = 0;

  /**
   * Records that a partition has appended a batch. `endOffset` is the offset after its last record. `lsn` is the position at which the WAL
   * commit with that batch begins.
   */
  noteAppend(stream: StreamLog, lsn: Lsn, endOffset: number): void {
    assert(endOffset > stream.durableEndOffset, "a batch can be read before its release", stream.key, endOffset);
    let commit = this.#commits.at(-1);
    if (commit === undefined || commit.lsn !== lsn) {
      assert(commit === undefined || lsn > commit.lsn, "commits follow each other");
      commit = { lsn, streams: [], endOffsets: [] };
      this.#commits.push(commit);
    }
    if (stream.trackedLsn !== lsn) {
      stream.trackedLsn = lsn;
      stream.trackedSlot = commit.streams.length;
      commit.streams.push(stream);
      commit.endOffsets.push(endOffset);
    } else {
      commit.endOffsets[stream.trackedSlot] = endOffset;
    }
  }

  /**
   * Advances the durable end offset of each partition that has batches in WAL commits below the position `releasedThrough`. Returns those
   * partitions, each of them once.
   */
  release(releasedThrough: Lsn): readonly StreamLog[] {
    const risen: StreamLog[] = [];
    this.#releases += 1;
    let commit = this.#commits[this.#first];
    while (commit !== undefined && commit.lsn < releasedThrough) {
      for (let i = 0; i < commit.streams.length; i += 1) {
        const stream = commit.streams[i];
        if (stream === undefined) continue;
        stream.advanceDurable(commit.endOffsets[i] ?? 0);
        if (stream.listedRelease !== this.#releases) risen.push(stream);
        stream.listedRelease = this.#releases;
      }
      this.#first += 1;
      commit = this.#commits[this.#first];
    }
    if (this.#first === this.#commits.length) {
      this.#commits.length = 0;
      this.#first = 0;
    } else if (this.#first > 64) {
      this.#commits.splice(0, this.#first);
      this.#first = 0;
    }
    return risen;
  }
}
