/**
 * Logs with a long past and one writer each, so that every offset is known. A record may be missing only below the offset that DeleteRecords
 * or a retention allows. The anomalies are those of `history.ts`, and:
 *
 *   early-deletion  the log begins above that offset
 *   wrong-time      ListOffsets does not name the first record at or after the time
 */
import { findFirstIndex } from "../../../src/base/collections/lists.ts";
import type { SimRecord } from "../workloads/sim-batch.ts";
import type { History } from "./history.ts";

export interface ArchivedRecord {
  readonly producer: number;
  readonly counter: number;
  /** They never fall. */
  readonly timestampMs: number;
  readonly valueBytes: number;
}

/** -1: no limit. */
export interface Limits {
  readonly retentionMs: number;
  readonly retentionBytes: number;
}

export const NO_LIMITS: Limits = { retentionMs: -1, retentionBytes: -1 };

/** Retention counts headers, and estimates the size of a range that a fork has cut. */
const BYTES_MARGIN = 2;

/** A topic. Its limits only become shorter, because a request that was repeated may be carried out at any later time. */
export class Archive {
  readonly name: string;
  readonly logs: ArchiveLog[] = [];
  limits: Limits;
  /** Somebody has asked for its deletion. */
  isGone = false;

  constructor(name: string, limits: Limits) {
    this.name = name;
    this.limits = limits;
  }
}

export class ArchiveLog {
  readonly of: Archive;
  readonly partition: number;
  /** By offset. The last ones may be on their way. */
  readonly records: ArchivedRecord[];
  acknowledgedEnd: number;
  /** The highest log start that anybody was told. */
  startOffset = 0;
  /** Records below it may have been deleted by request, or before the log was forked. */
  deletedEnd = 0;
  readonly #history: History;

  constructor(of: Archive, partition: number, history: History, records: ArchivedRecord[] = []) {
    this.of = of;
    this.partition = partition;
    this.records = records;
    this.acknowledgedEnd = records.length;
    this.#history = history;
  }

  get topic(): string {
    return this.of.name;
  }

  find(anomaly: string, detail: string): void {
    this.#history.find(anomaly, `${this.topic}-${this.partition}: ${detail}`);
  }

  /** No record from this offset on may have been deleted by `nowMs`, the wall time. */
  findKeptStart(nowMs: number, { retentionMs, retentionBytes } = this.of.limits): number {
    const expiredEnd = retentionMs < 0 ? 0 : this.#findFirstAt(nowMs - retentionMs);
    let surplusEnd = retentionBytes < 0 ? 0 : this.records.length;
    for (let bytes = 0; surplusEnd > 0 && bytes * BYTES_MARGIN < retentionBytes;) bytes += this.records[--surplusEnd]!.valueBytes;
    return Math.max(this.deletedEnd, expiredEnd, surplusEnd);
  }

  noteStart(offset: number, nowMs: number): void {
    if (offset <= this.startOffset) return;
    const keptStart = this.findKeptStart(nowMs);
    if (offset > keptStart) this.find("early-deletion", `the log begins at ${offset}, and nothing may delete offset ${keptStart}`);
    this.startOffset = offset;
  }

  /** The answer to a Fetch at `position`. Returns the next position. */
  see(position: number, given: readonly SimRecord[]): number {
    let next = position;
    for (const { offset, producer, counter } of given) {
      if (offset < position) continue;
      const sent = this.records[offset];
      if (offset !== next) this.find("lost-write", `a reader at offset ${next} was given offset ${offset}`);
      if (sent?.producer !== producer || sent.counter !== counter)
        this.find("inconsistent-offsets", `offset ${offset} has record ${counter} of ${producer}, and not ${JSON.stringify(sent)}`);
      next = offset + 1;
    }
    return next;
  }

  /** ListOffsets has answered `offset` for the time of an acknowledged record. The log may begin behind that record by now. */
  checkTime(timestampMs: number, offset: number, nowMs: number, endWhenAsked: number): void {
    const first = this.#findFirstAt(timestampMs);
    const keptStart = this.findKeptStart(nowMs);
    const isRight = offset < 0 ? keptStart >= endWhenAsked : offset >= first && offset <= Math.max(first, keptStart);
    if (!isRight) this.find("wrong-time", `time ${timestampMs} is at offset ${first}, and ListOffsets says ${offset}`);
  }

  #findFirstAt(timestampMs: number): number {
    return findFirstIndex(0, this.records.length, (at) => this.records[at]!.timestampMs >= timestampMs);
  }
}
