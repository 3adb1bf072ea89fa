/**
 * Collects the entries that a scan of the WAL finds, by partition. A WAL can have millions of entries, so there is no object for each.
 *
 * The scan can also keep the first bytes of each batch, its *head*. Opening a partition needs the heads of all its recovered batches. They
 * lie far apart on the device, so each would otherwise cost a read of its own.
 */
import { BatchIndex } from "../stream/batch-index.ts";
import type { StreamId, WalLocation } from "../types.ts";
import type { EntryFields } from "./wal-format.ts";

/** Returns how many of the first bytes of the batch at [start, end) are its head. */
export type CountHeadBytes = (bytes: Uint8Array, start: number, end: number) => number;

/** Recovered batches of one partition that have the same leader epoch, and whose offsets have no gap. There is at least one. */
export interface RecoveredRun {
  readonly stream: StreamId;
  readonly leaderEpoch: number;
  readonly index: BatchIndex;
  /** The heads of the batches, in offset order. Each array has whole heads, one after the other. */
  readonly heads: Uint8Array[];
}

interface GrowingRun extends RecoveredRun {
  nextOffset: number;
  /** The number of used bytes in the last array of `heads`. */
  filledBytes: number;
}

/** The arrays of heads double in size from the first to the largest, so that a partition with few batches takes little memory. */
const HEADS_BYTES = { first: 256, largest: 16 * 1024 };

export class RecoveredRuns {
  readonly #countHeadBytes: CountHeadBytes | undefined;
  readonly #runs: GrowingRun[] = [];
  /** The newest run of each partition, by topic id and partition. */
  readonly #newest = new Map<string, Map<number, GrowingRun>>();

  /** Without `countHeadBytes`, no heads are kept. */
  constructor(countHeadBytes?: CountHeadBytes) {
    this.#countHeadBytes = countHeadBytes;
  }

  /** Adds an entry, whose payload lies in `commit` at [offset, offset + length). Entries must be added in WAL order. */
  add(entry: EntryFields, location: WalLocation, commit: Uint8Array): void {
    const run = this.#findRun(entry);
    run.index.push(entry.baseOffset, entry.lastOffset, entry.maxTimestampMs, location);
    run.nextOffset = entry.lastOffset + 1;
    if (this.#countHeadBytes === undefined) return;
    const { offset, length } = location;
    addHead(run, commit.subarray(offset, offset + this.#countHeadBytes(commit, offset, offset + length)));
  }

  /** Returns the runs in the order in which they begin in the WAL. Nothing may be added afterwards. */
  finish(): readonly RecoveredRun[] {
    for (const run of this.#runs) closeHeads(run);
    return this.#runs;
  }

  #findRun({ stream, leaderEpoch, baseOffset }: EntryFields): GrowingRun {
    const ofTopic = this.#newest.getOrInsertComputed(stream.topicId, makeMap);
    const newest = ofTopic.get(stream.partition);
    if (newest?.leaderEpoch === leaderEpoch && newest.nextOffset === baseOffset) return newest;
    const run = { stream, leaderEpoch, index: new BatchIndex(), heads: [], nextOffset: baseOffset, filledBytes: 0 };
    ofTopic.set(stream.partition, run);
    this.#runs.push(run);
    return run;
  }
}

const makeMap = (): Map<number, GrowingRun> => new Map();

function addHead(run: GrowingRun, head: Uint8Array): void {
  const lastBytes = run.heads.at(-1)?.length ?? 0;
  if (run.filledBytes + head.length > lastBytes) {
    closeHeads(run);
    run.heads.push(new Uint8Array(Math.max(Math.min(2 * lastBytes, HEADS_BYTES.largest), HEADS_BYTES.first, head.length)));
    run.filledBytes = 0;
  }
  run.heads.at(-1)!.set(head, run.filledBytes);
  run.filledBytes += head.length;
}

/** Cuts the unused end off the last array of heads. */
function closeHeads({ heads, filledBytes }: GrowingRun): void {
  const last = heads.pop();
  if (last !== undefined) heads.push(last.subarray(0, filledBytes));
}

export function countBatches(runs: readonly RecoveredRun[]): number {
  return runs.reduce((sum, { index }) => sum + index.endSequence, 0);
}
