/**
 * Checks the records that one consumer of `weir bench` reads against those that were written. Each record carries its producer id's number
 * (the *writer*) and a sequence number. This class remembers the next expected sequence number of each writer in each partition.
 *
 * If sequence number 7 follows 4, then 5 and 6 are missing. They count as out of order if they arrive within `MISSING_MS`, and otherwise as
 * lost.
 */
import type { Crc32c } from "../../base/crc32c.ts";
import { getInt64Number, getUint32, viewOf } from "../../protocol/big-endian.ts";
import { DecodeError } from "../../protocol/codec-error.ts";
import { type BlockCodecs, decompress } from "../../protocol/compression.ts";
import type { Reader } from "../../protocol/reader.ts";
import { BATCH_CRC_START, CRC_AT } from "../../protocol/record-batch.ts";
import { openBatch } from "../../protocol/records.ts";
import type { RecordViolationKind } from "../bench-result.ts";
import type { Measurements } from "../measure/measurements.ts";
import { ABORTED_SEQUENCE, LEAST_RECORD_BYTES, PLANNED_AT, type RecordValues, SEQUENCE_AT, WRITER_AT } from "./record-values.ts";
import type { Retention } from "./retention.ts";
import type { Violations } from "./violations.ts";
import type { WriteCounts, Writer } from "./write-counts.ts";

export const MISSING_MS = 10_000;
const MAX_MISSING = 1_000;
const MAX_BATCH_CONTENT_BYTES = 64 * 1024 * 1024;

export interface GroupCheckOptions {
  readonly writes: WriteCounts;
  readonly values: RecordValues;
  readonly violations: Violations;
  readonly measurements: Pick<Measurements, "nowMs" | "noteDelivered">;
  readonly codecs: BlockCodecs & { readonly crc32c: Crc32c };
  readonly retention?: Pick<Retention, "excusesGap">;
  /** Called when the reader has read an acknowledged record for the first time. */
  onFound?(partition: number, writer: number, sequence: number, offset: number): void;
  onSkipped?(partition: number, from: number, to: number): void;
}

/**
 * Describes a reader's jump over deleted records of a partition, to the log start offset `start`. `writers` lists the producers whose
 * records the reader has not seen since the jump. The next record of such a producer may skip sequence numbers, and that is not an error.
 */
interface Skip {
  readonly start: number;
  readonly writers: Set<number>;
}

/** A range [from, to) of sequence numbers of one producer that the reader has not received. `offset` is where they were expected. */
interface Missing {
  readonly writer: number;
  readonly partition: number;
  from: number;
  readonly to: number;
  readonly offset: number;
  readonly sinceMs: number;
}

export class GroupCheck {
  /** The name of the consumer group. It is "" for a reader without a group, which rereads earlier records (`rereading.ts`). */
  readonly group: string;
  readCount = 0;
  /** The number of records that the reader has moved past: read, skipped as deleted, or found missing. */
  passedCount = 0;
  /** The number of records that were deleted before the reader reached them. */
  skippedCount = 0;
  readonly #options: GroupCheckOptions;
  /** The sequence number that the reader expects next, indexed first by producer (`Writer.id`) and then by partition. */
  readonly #next: Float64Array[] = [];
  /** The ranges of sequence numbers that were skipped and may still arrive out of order, the oldest first. */
  readonly #missing: Missing[] = [];
  /**
   * For each partition, the reader's last jump over records that retention had deleted. The entry is removed once a later record of every
   * producer has been read.
   */
  readonly #skips: (Skip | undefined)[] = [];
  #changedCount = 0;

  constructor(group: string, options: GroupCheckOptions) {
    this.group = group;
    this.#options = options;
  }

  /** Checks a batch that a consumer would deliver. Records below `fromOffset` are skipped. */
  checkBatch(partition: number, batch: Uint8Array, fromOffset = 0): void {
    const { codecs, measurements } = this.#options;
    const [baseOffset, changedBefore, nowMs] = [getInt64Number(batch, 0), this.#changedCount, measurements.nowMs];
    let isIntact = getUint32(batch, CRC_AT) === codecs.crc32c(batch, BATCH_CRC_START, batch.length);
    try {
      const { reader, count } = openBatch(batch, 0, (codec, payload) => decompress(codec, payload, MAX_BATCH_CONTENT_BYTES, codecs));
      const view = viewOf(reader.bytes);
      for (let index = 0; index < count; index++) this.#checkRecord(reader, view, partition, baseOffset, fromOffset, nowMs);
      reader.expectEnd();
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      isIntact = false;
    }
    if (!isIntact && this.#changedCount === changedBefore) this.report("changed", partition, baseOffset);
  }

  /**
   * Notes that the reader skips from `offset` to the log start offset `start`, because the records in between were deleted. The class
   * `Retention` has already checked whether that deletion was allowed.
   */
  skip(partition: number, offset: number, start: number): void {
    this.#skips[partition] = { start, writers: new Set(this.#options.writes.writers.keys()) };
    this.#options.onSkipped?.(partition, offset, start);
  }

  /**
   * Called when the log has no batches between the offsets `from` and `to`. Any records that were acknowledged there are reported as lost.
   * This check is needed only right after the reader has jumped over deleted records. At other times the gap in the records' sequence
   * numbers reveals the loss.
   */
  noteHole(partition: number, from: number, to: number): void {
    const { writes, retention } = this.#options;
    const skip = this.#skips[partition];
    if (skip === undefined || !writes.writers.some(({ id, ends }) => skip.writers.has(id) && ends[partition]! > from)) return;
    const lost = writes.ledger.findBetween(partition, from, to);
    if (lost !== undefined && retention?.excusesGap(partition) !== true) this.report("lost", partition, lost.offset, lost.count);
  }

  /** Returns whether the partition has an acknowledged record that this reader has not reached yet. */
  awaits(partition: number): boolean {
    return this.#options.writes.writers.some((writer) => this.#countAwaited(writer, partition) > 0);
  }

  /** Reports the records that have been missing since before `untilMs`. */
  reportMissing(untilMs: number): void {
    while ((this.#missing[0]?.sinceMs ?? Number.POSITIVE_INFINITY) < untilMs) this.#reportLost(this.#missing.shift()!);
  }

  /**
   * Called when the reader has reached the end of the partition, at `offset`. Acknowledged records that it has still not seen are reported
   * as lost, unless retention has deleted them.
   */
  endPartition(partition: number, offset: number): void {
    for (const writer of this.#options.writes.writers) {
      const { id, acknowledged } = writer;
      const [next, to] = [this.#getNext(id)[partition]!, acknowledged[partition]!];
      if (next >= to) continue;
      const from = to - this.#countAwaited(writer, partition);
      this.skippedCount += from - next;
      this.#getNext(id)[partition] = to;
      if (from < to) this.#reportLost({ writer: id, partition, from, to, offset, sinceMs: 0 });
    }
  }

  report(kind: RecordViolationKind, partition: number, offset: number, records = 1): void {
    if (kind === "changed") this.#changedCount++;
    this.#options.violations.add(kind, this.group, partition, offset, records);
  }

  /**
   * Counts one producer's acknowledged records in the partition that the reader has yet to read. Right after a jump over deleted records,
   * the exact number is unknown. The result is then capped at the number of offsets between the log start and that producer's last record.
   */
  #countAwaited({ id, acknowledged, ends }: Writer, partition: number): number {
    const skip = this.#skips[partition];
    const unread = acknowledged[partition]! - this.#getNext(id)[partition]!;
    return Math.max(0, skip?.writers.has(id) === true ? Math.min(unread, ends[partition]! - skip.start) : unread);
  }

  /** Parses and checks one record of a batch. It does not use `iterateRecords`, which would allocate memory for each record. */
  #checkRecord(reader: Reader, view: DataView, partition: number, baseOffset: number, fromOffset: number, nowMs: number): void {
    const { values, writes, measurements } = this.#options;
    const { bytes } = reader;
    const end = reader.readVarint() + reader.pos;
    if (end <= reader.pos || end > bytes.length) throw new DecodeError("a record ends outside its batch");
    reader.readInt8();
    // The timestamp is skipped, because the broker may have set it.
    while (reader.readInt8() < 0);
    const offset = baseOffset + reader.readVarint();
    const keyBytes = Math.max(0, reader.readVarint());
    const keyAt = reader.pos;
    if (keyAt + keyBytes >= end) throw new DecodeError("a key ends outside its record");
    reader.pos += keyBytes;
    const valueBytes = reader.readVarint();
    const at = reader.pos;
    reader.pos = end;
    if (offset < fromOffset) return;

    const hasFields = valueBytes >= LEAST_RECORD_BYTES && at + valueBytes < end;
    const isKnown = hasFields && values.hasIntactFields(bytes, view, at, partition, keyAt, keyAt + keyBytes);
    const writer = isKnown ? writes.writers[view.getUint32(at + WRITER_AT, true)] : undefined;
    const hasNoHeaders = at + valueBytes + 1 === end && bytes[end - 1] === 0;
    if (writer === undefined || !hasNoHeaders || !values.hasIntactFiller(bytes, view, at, at + valueBytes))
      this.report("changed", partition, offset);
    if (writer === undefined) return;
    const sequence = view.getFloat64(at + SEQUENCE_AT, true);
    if (sequence === ABORTED_SEQUENCE || sequence >= writer.readable[partition]!) this.report("aborted", partition, offset);
    else if (this.#follow(writer.id, partition, sequence, offset, nowMs)) {
      this.readCount++;
      if (sequence < writer.acknowledged[partition]!) this.#options.onFound?.(partition, writer.id, sequence, offset);
      measurements.noteDelivered(partition, view.getFloat64(at + PLANNED_AT, true), nowMs);
    }
  }

  /**
   * Checks a record's sequence number against the one that is expected next from its producer. It notes skipped numbers as missing, and
   * reports duplicates and late records. Returns false for a duplicate.
   */
  #follow(writer: number, partition: number, sequence: number, offset: number, nowMs: number): boolean {
    const next = this.#getNext(writer);
    const from = next[partition]!;
    if (sequence < from) return this.#takeLate(writer, partition, sequence, offset);
    const skip = this.#skips[partition];
    if (skip?.writers.delete(writer) === true) {
      this.skippedCount += sequence - from;
      if (skip.writers.size === 0) this.#skips[partition] = undefined;
    } else if (sequence > from)
      this.#missing.push({ writer, partition, from, to: sequence, offset: Math.max(0, offset - sequence + from), sinceMs: nowMs });
    if (this.#missing.length > MAX_MISSING) this.#reportLost(this.#missing.shift()!);
    next[partition] = sequence + 1;
    this.passedCount += sequence + 1 - from;
    return true;
  }

  #takeLate(writer: number, partition: number, sequence: number, offset: number): boolean {
    const at = this.#missing.findIndex(
      (each) => each.writer === writer && each.partition === partition && each.from <= sequence && sequence < each.to,
    );
    this.report(at < 0 ? "duplicate" : "out-of-order", partition, offset);
    if (at < 0) return false;
    const missing = this.#missing[at]!;
    const rest = [
      { ...missing, to: sequence },
      { ...missing, from: sequence + 1, offset: missing.offset + sequence + 1 - missing.from },
    ];
    this.#missing.splice(at, 1, ...rest.filter(({ from, to }) => from < to));
    return true;
  }

  #reportLost({ writer, partition, from, to, offset }: Missing): void {
    const { writes, violations, retention } = this.#options;
    if (retention?.excusesGap(partition) === true) return;
    this.report("lost", partition, (violations.isFull ? undefined : writes.findOffset(writer, partition, from)) ?? offset, to - from);
  }

  #getNext(writer: number): Float64Array {
    this.#next[writer] ??= new Float64Array(this.#options.writes.partitions);
    return this.#next[writer];
  }
}
