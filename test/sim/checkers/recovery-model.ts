/**
 * What clients may expect of logs whose WALs are lost now and then. `weir restore` and `weir wal abandon` announce a loss before they
 * change anything. The model allows that loss and no other.
 *
 *   lost-write            a reader does not get an acknowledged record that was neither in an announced tail, deleted nor superseded
 *   aborted-read          a read_committed reader gets a record of a transaction that nobody has asked to commit
 *   inconsistent-offsets  two records have one offset, or a new record has an offset below one that was in use before
 *   duplicate             one record has two offsets, and the first one was not lost
 *   corrupt-value         a reader gets a record that nobody has sent to this log
 *
 * A transaction that was committed can be aborted in a partition in two cases, because nobody knows its outcome any more. Its marker may
 * have been in the lost tail of that partition and the command has named it, or the tail of its coordinator was lost before all markers
 * were written.
 */
import { SKIPPED_OFFSETS } from "../../../src/partition/offset-gap.ts";
import type { History } from "./history.ts";

/** One transaction, or one batch without a transaction. */
export class Write {
  readonly number: number;
  readonly transactionalId: string | null;
  readonly producerId: number;
  readonly beganMs: number;
  /** When a commit was first requested. undefined: never, or the request was refused. */
  commitSentMs: number | undefined;
  /** The commit was acknowledged, or a read_committed reader has seen a record of it. */
  isCommitted = false;
  /** A record of it was acknowledged. So all markers of the producer's earlier transactions are written. */
  isAcknowledged = false;
  /** It is of the first generation of the protocol, in which a log does not say which of a producer's transactions a record belongs to. */
  sharesEpoch = false;
  /** Its coordinator lost the tail of its log when the commit may have been under way. */
  isOrphaned = false;

  constructor(number: number, transactionalId: string | null, producerId: number, beganMs: number) {
    this.number = number;
    this.transactionalId = transactionalId;
    this.producerId = producerId;
    this.beganMs = beganMs;
  }
}

export interface SentRecord {
  /** Counts all records of the run. */
  readonly id: number;
  readonly key: number;
  readonly write: Write;
  readonly log: RecoveryLog;
  /** Offsets below this one were in use before the record was sent. */
  readonly lowestOffset: number;
}

interface Placed {
  readonly record: SentRecord;
  readonly offset: number;
}

/** The tail of one partition, which a command has announced as lost. */
export interface Gap {
  readonly from: number;
  /** When the WAL was lost. */
  readonly lostMs: number;
  /** The command has named their open transactions, and has not promised to commit them. */
  readonly doubtfulProducerIds: ReadonlySet<number>;
  /** Records with a higher id were sent after the announcement. */
  readonly lastRecordId: number;
}

export class RecoveryLog {
  readonly topic: string;
  readonly partition: number;
  readonly name: string;
  readonly isCompacted: boolean;
  /** One above the highest offset that a client was told. */
  seenEnd = 0;
  /** The highest offset of a DeleteRecords request, and the highest log start that an answer has confirmed. */
  deletedEnd = 0;
  confirmedStart = 0;
  /** Its topic is being deleted. */
  isGone = false;
  readonly #model: RecoveryModel;
  /** In the order of offsets. */
  #placed: Placed[] = [];
  readonly #offsets = new Map<SentRecord, number>();
  /** Offsets of the markers that readers have seen, by producer id. */
  readonly #markers = new Map<number, Set<number>>();
  /** What a read_committed reader has passed without getting it, and when. It is judged at the end, when outcomes and markers are known. */
  readonly #absent = new Map<Placed, number>();
  #fork: { readonly source: RecoveryLog; readonly end: number } | undefined;

  constructor(topic: string, partition: number, isCompacted: boolean, model: RecoveryModel) {
    this.topic = topic;
    this.partition = partition;
    this.name = `${topic}-${partition}`;
    this.isCompacted = isCompacted;
    this.#model = model;
  }

  /** Makes this log a fork that has the records of `source` below `end`. */
  forkFrom(source: RecoveryLog, end: number): void {
    this.#fork = { source, end };
    this.#placed = source.#placed.slice(0, source.#indexOf(end));
    for (const { record, offset } of this.#placed) this.#offsets.set(record, offset);
    this.deletedEnd = Math.min(source.deletedEnd, end);
    this.seenEnd = end;
  }

  /** The offset of the `count`-th known record from the end, or 0. */
  getOffsetFromEnd(count: number): number {
    return this.#placed.at(-count)?.offset ?? 0;
  }

  /** The record was acknowledged or read at this offset. */
  place(record: SentRecord, offset: number, how: string): void {
    const index = this.#indexOf(offset);
    const there = this.#placed[index];
    if (there?.offset === offset && there.record === record) return;
    const what = `record ${record.id} ${how} ${offset}`;
    if (there?.offset === offset) {
      this.find("inconsistent-offsets", `${what}, where record ${there.record.id} was before`);
      return;
    }
    if (record.log !== this.#getOrigin(offset)) this.find("corrupt-value", `${what}, and was sent to ${record.log.name}`);
    if (offset < record.lowestOffset)
      this.find("inconsistent-offsets", `${what}, and offset ${record.lowestOffset - 1} was in use before it was sent`);
    const other = this.#offsets.get(record);
    if (other !== undefined && !this.#isLost({ record, offset: Math.min(other, offset) }))
      this.find("duplicate", `${what} and at ${other}`);
    this.#offsets.set(record, Math.max(other ?? 0, offset));
    this.#placed.splice(index, 0, { record, offset });
    this.seenEnd = Math.max(this.seenEnd, offset + 1);
  }

  seeMarker(producerId: number, offset: number): void {
    this.#markers.set(producerId, (this.#markers.get(producerId) ?? new Set<number>()).add(offset));
    this.seenEnd = Math.max(this.seenEnd, offset + 1);
  }

  /** A read_committed reader got the record. */
  seeCommitted({ id, write }: SentRecord, offset: number): void {
    if (write.transactionalId !== null && write.commitSentMs === undefined)
      this.find("aborted-read", `record ${id} at ${offset} is visible, and nobody has committed ${describe(write)}`);
    else write.isCommitted = true;
  }

  /** A reader went from `from` to `to`, and got the records at the offsets `given`. */
  pass(from: number, to: number, given: ReadonlySet<number>, isCommitted: boolean): void {
    for (let index = this.#indexOf(Math.max(from, this.deletedEnd)); index < this.#placed.length; index++) {
      const placed = this.#placed[index]!;
      if (placed.offset >= to) return;
      if (given.has(placed.offset) || this.#isLost(placed)) continue;
      if (isCommitted) this.#absent.set(placed, this.#absent.get(placed) ?? this.#model.history.nowMs);
      else if (!this.isCompacted)
        this.find("lost-write", `record ${placed.record.id} at ${placed.offset} is missing. ${this.#describeGaps()}`);
    }
  }

  /** Nobody writes any more. `newest`: the highest offset of each key that a read_committed reader of the whole log got. */
  checkAbsent(newest: ReadonlyMap<number, number>): void {
    for (const [placed, absentMs] of this.#absent) {
      const { offset, record } = placed;
      if (!record.write.isCommitted || record.write.isOrphaned || this.#isLost(placed) || this.#mayLackMarker(placed, absentMs)) continue;
      if (this.isCompacted && (newest.get(record.key) ?? -1) > offset) continue;
      const later = this.#placed.filter((other) => this.isCompacted && other.record.key === record.key && other.offset > offset);
      const sameKey = later.map((other) => `Its key is also at ${other.offset}, in ${describe(other.record.write)}. `).join("");
      const what = `read_committed leaves out record ${record.id} at ${offset} of ${describe(record.write)}`;
      this.find("lost-write", `${what}. ${sameKey}${this.#describeGaps()}`);
    }
    this.#absent.clear();
  }

  find(anomaly: string, detail: string): void {
    this.#model.history.find(anomaly, `${this.name}: ${detail}`);
  }

  /** The log to which the record at this offset was sent. */
  #getOrigin(offset: number): RecoveryLog {
    return this.#fork !== undefined && offset < this.#fork.end ? this.#fork.source.#getOrigin(offset) : this;
  }

  #isLost({ record, offset }: Placed): boolean {
    const isWithin = ({ from, lastRecordId }: Gap): boolean =>
      offset >= from && offset < from + SKIPPED_OFFSETS && record.id <= lastRecordId;
    return this.#model.getGaps(record.log.name).some(isWithin);
  }

  /** The record's transaction was open where a fork was cut, or its marker may have been in a lost tail. */
  #mayLackMarker(placed: Placed, absentMs: number): boolean {
    const { transactionalId, producerId, sharesEpoch, commitSentMs = 0 } = placed.record.write;
    if (transactionalId === null) return false;
    const isOpenAt = (cut: number): boolean => placed.offset < cut && !this.#hasMarker(producerId, placed.offset, cut);
    if (this.#fork !== undefined && placed.offset < this.#fork.end)
      return isOpenAt(this.#fork.end) || this.#fork.source.#mayLackMarker(placed, absentMs);
    // With a shared epoch, the server cannot always tell this transaction from an earlier one whose marker was lost. Once it has aborted
    // it, no commit may succeed.
    const isInDoubt = (lostMs: number): boolean => commitSentMs <= (sharesEpoch ? absentMs : lostMs);
    return this.#model
      .getGaps(this.name)
      .some(({ from, lostMs, doubtfulProducerIds }) => isInDoubt(lostMs) && doubtfulProducerIds.has(producerId) && isOpenAt(from));
  }

  #hasMarker(producerId: number, above: number, below: number): boolean {
    for (const offset of this.#markers.get(producerId) ?? []) if (offset > above && offset < below) return true;
    if (this.#fork === undefined) return false;
    return this.#fork.source.#hasMarker(producerId, above, Math.min(below, this.#fork.end));
  }

  #describeGaps(): string {
    const gaps = this.#model.getGaps(this.name);
    return gaps.length === 0 ? "No loss was announced" : `Announced losses begin at ${gaps.map(({ from }) => from).join(", ")}`;
  }

  /** Of the first record at `offset` or above. */
  #indexOf(offset: number): number {
    let [low, high] = [0, this.#placed.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#placed[middle]!.offset < offset) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function describe({ number, transactionalId, producerId }: Write): string {
  return transactionalId === null ? `write ${number}` : `transaction ${number} (${transactionalId}, producer id ${producerId})`;
}

const NO_GAPS: readonly Gap[] = [];

export class RecoveryModel {
  readonly history: History;
  /** Those that clients write and read now. */
  logs: readonly RecoveryLog[] = [];
  readonly #records: SentRecord[] = [];
  readonly #writes: Write[] = [];
  /** By the name of the partition. Internal topics are among them, and forks whose creation was not answered yet. */
  readonly #gaps = new Map<string, readonly Gap[]>();

  constructor(history: History) {
    this.history = history;
  }

  beginWrite(transactionalId: string | null, producerId: number): Write {
    const write = new Write(this.#writes.length, transactionalId, producerId, this.history.nowMs);
    this.#writes.push(write);
    return write;
  }

  getWrite(number: number): Write | undefined {
    return this.#writes[number];
  }

  send(log: RecoveryLog, write: Write, key: number): SentRecord {
    const record = { id: this.#records.length, key, write, log, lowestOffset: log.seenEnd };
    this.#records.push(record);
    return record;
  }

  get recordCount(): number {
    return this.#records.length;
  }

  getRecord(id: number): SentRecord | undefined {
    return this.#records[id];
  }

  getGaps(name: string): readonly Gap[] {
    return this.#gaps.get(name) ?? NO_GAPS;
  }

  announce(name: string, gap: Omit<Gap, "lastRecordId">): void {
    this.#gaps.set(name, [...this.getGaps(name), { ...gap, lastRecordId: this.#records.length - 1 }]);
  }

  /** The coordinator of these transactional ids has lost its tail. */
  orphan(isAffected: (transactionalId: string) => boolean, lostMs: number): void {
    const ended = new Set<string>();
    for (const write of this.#writes.toReversed()) {
      const { transactionalId, commitSentMs = Number.POSITIVE_INFINITY } = write;
      if (transactionalId === null || ended.has(transactionalId)) continue;
      if (commitSentMs <= lostMs && isAffected(transactionalId)) write.isOrphaned = true;
      if (write.isAcknowledged) ended.add(transactionalId);
    }
  }
}
