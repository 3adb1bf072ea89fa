/**
 * What the clients of compacted topics wrote, and what their readers must have when they reach the end: the newest committed record of each key or a newer one, or
 * nothing where the newest is a tombstone. Older records may be missing. A fork begins with the records of its source, each at the same offset.
 * Anomalies, besides those of `history.ts`:
 *
 *   stale-value   a reader that has reached the end has an older record of a key than the newest committed one, or none
 *   aborted-read  a read_committed reader was given a record of a transaction that was aborted
 *   wrong-time    ListOffsets by time passes over a record, or tells another time than the record has
 *   resurrected   a record is read after it was gone from the log
 */

import { type ChangelogRecord, isTombstone, type ReadChangelogRecord } from "../workloads/changelogs/changelog-batch.ts";
import type { History } from "./history.ts";

/** Records are as old as this at most when they are sent: times do not rise with offsets. */
export const OLDEST_MS = 400;

type Outcome = "open" | "committed" | "aborted" | "unknown";

/** Records that count together or not at all. */
export class ChangelogWrite {
  outcome: Outcome = "open";
  readonly records: SentRecord[] = [];
  /** null: it is no transaction. */
  readonly transactionalId: string | null;

  constructor(transactionalId: string | null) {
    this.transactionalId = transactionalId;
  }
}

export interface SentRecord extends ChangelogRecord {
  readonly log: ChangelogLog;
  readonly write: ChangelogWrite;
  readonly sentMs: number;
  /** undefined: nobody was told it yet. */
  offset: number | undefined;
  wasReadCommitted: boolean;
}

export class ChangelogModel {
  readonly topics: ChangelogTopic[] = [];
  readonly history: History;
  readonly transactionalIds = new Set<string>();
  /** By id. */
  private readonly records: SentRecord[] = [];
  private readonly openWrites = new Set<ChangelogWrite>();

  constructor(history: History) {
    this.history = history;
  }

  /** Of all topics that are there. */
  get logs(): readonly ChangelogLog[] {
    return this.topics.flatMap(({ logs }) => logs);
  }

  /** Of topics that stay for a while. */
  get openLogs(): readonly ChangelogLog[] {
    return this.logs.filter(({ of }) => !of.isLeaving);
  }

  send(log: ChangelogLog, write: ChangelogWrite, record: Omit<ChangelogRecord, "id">): SentRecord {
    const { nowMs } = this.history;
    const sent = { ...record, id: this.records.length, log, write, sentMs: nowMs, offset: undefined, wasReadCommitted: false };
    this.records.push(sent);
    write.records.push(sent);
    this.openWrites.add(write);
    if (write.transactionalId !== null) this.transactionalIds.add(write.transactionalId);
    log.add(sent);
    return sent;
  }

  get(id: number): SentRecord | undefined {
    return this.records[id];
  }

  settle(write: ChangelogWrite, outcome: Outcome): void {
    write.outcome = outcome;
    this.openWrites.delete(write);
    const seen = outcome === "aborted" ? write.records.find(({ wasReadCommitted }) => wasReadCommitted) : undefined;
    seen?.log.find("aborted-read", `${describe(seen)} was aborted, and a read_committed reader had been given it`);
  }

  isWritten(topic: ChangelogTopic): boolean {
    return [...this.openWrites].some(({ records }) => records.some(({ log }) => log.of === topic));
  }
}

/** A topic as the one client that changes it knows it. */
export class ChangelogTopic {
  readonly name: string;
  readonly logs: ChangelogLog[] = [];
  readonly retentionMs: number;
  policy: string;
  /** Since then log compaction removes nothing; undefined: it may. */
  keptSinceMs: number | undefined;
  /** Until every broker has read that change, an owner may serve records whose removal was committed before it. */
  isKeptKnown = (): boolean => true;
  /** A change of its settings was asked for twice: the first request may still be carried out, after later ones. */
  mayChangeLate = false;
  /** Writers begin nothing more with it. */
  isLeaving = false;
  /** Somebody has asked for its deletion. */
  isGone = false;

  constructor(name: string, policy: string, retentionMs: number) {
    this.name = name;
    this.policy = policy;
    this.retentionMs = retentionMs;
  }
}

export interface ForkPoint {
  readonly source: ChangelogLog;
  readonly endOffset: number;
  /** Of a restored log: the broker has said that no record is missing from there on. */
  readonly completeFrom: number | undefined;
}

/** A reader has been from one offset to the end of the log. */
export interface ChangelogReading {
  readonly reader: string;
  readonly from: number;
  readonly end: number;
  readonly isCommitted: boolean;
  readonly newest: ReadonlyMap<number, SentRecord>;
  readonly given: ReadonlySet<SentRecord>;
  /** `ChangelogTopic.keptSinceMs` when it began. */
  readonly keptSinceMs: number | undefined;
  /** `ChangelogTopic.isKeptKnown` when it began. */
  readonly isKeptKnown: boolean;
}

export class ChangelogLog {
  readonly of: ChangelogTopic;
  readonly partition: number;
  /** The highest log start that anybody was told. */
  startOffset: number;
  /** What somebody has asked to delete ends here. */
  deletedEnd: number;
  private readonly model: ChangelogModel;
  private readonly fork: ForkPoint | undefined;
  private readonly byKey = new Map<number, SentRecord[]>();
  private readonly byOffset = new Map<number, SentRecord>();
  /** Records that a reader was not given, and when. */
  private readonly gone = new Map<SentRecord, number>();
  /** Records that were there while nothing was removed, since `keptSinceMs`. */
  private readonly kept = new Set<SentRecord>();
  private keptSinceMs: number | undefined;

  constructor(of: ChangelogTopic, partition: number, model: ChangelogModel, fork?: ForkPoint) {
    this.of = of;
    this.partition = partition;
    this.model = model;
    this.fork = fork;
    // Retention may have moved the source's start beyond the cut before anybody asked for it.
    this.startOffset = fork === undefined ? 0 : Math.min(fork.source.startOffset, fork.endOffset);
    this.deletedEnd = fork?.source.deletedEnd ?? 0;
    this.keptSinceMs = of.keptSinceMs;
    // The fork has all that its source had.
    if (fork !== undefined) for (const record of fork.source.listKept(fork.endOffset)) this.kept.add(record);
    if (fork?.completeFrom === undefined) return;
    for (let offset = fork.completeFrom; offset < fork.endOffset; offset++) {
      const record = fork.source.getAt(offset);
      if (record !== undefined) this.kept.add(record);
    }
  }

  get topic(): string {
    return this.of.name;
  }

  find(anomaly: string, detail: string): void {
    this.model.history.find(anomaly, `${this.topic}-${this.partition}: ${detail}`);
  }

  /** Records of which somebody knows the offset. */
  get knownCount(): number {
    return this.byOffset.size;
  }

  /** One above the highest offset that somebody knows. */
  get knownEnd(): number {
    let end = this.fork?.endOffset ?? 0;
    for (const offset of this.byOffset.keys()) end = Math.max(end, offset + 1);
    return end;
  }

  add(record: SentRecord): void {
    this.byKey.set(record.key, [...(this.byKey.get(record.key) ?? []), record]);
  }

  /** A record lies at `offset`. */
  place(record: SentRecord, offset: number, how: string): void {
    if (record.log !== this) {
      record.log.place(record, offset, how);
      return;
    }
    const other = this.getAt(offset);
    if (other !== undefined && other !== record)
      this.find("inconsistent-offsets", `${describe(record)} ${how} ${offset}, where ${describe(other)} was`);
    if (record.offset !== undefined && record.offset !== offset) this.find("duplicate", `${describe(record)} ${how} ${offset} too`);
    if (offset < (this.fork?.endOffset ?? 0))
      this.find("inconsistent-offsets", `${describe(record)} ${how} ${offset}, below the fork's beginning at ${this.fork?.endOffset}`);
    record.offset = offset;
    this.byOffset.set(offset, record);
  }

  /**
   * A reader was given it in answer to a request that it sent at `sentMs`: it must be as it was sent, wherever merges, forks and log compaction have copied it.
   */
  see(read: ReadChangelogRecord, reader: string, isCommitted: boolean, sentMs: number): SentRecord | undefined {
    const sent = this.model.get(read.id);
    const isSame =
      sent !== undefined &&
      this.holds(sent, read.offset) &&
      sent.key === read.key &&
      sent.timestampMs === read.timestampMs &&
      sent.valueBytes === read.valueBytes;
    if (!isSame) {
      this.find(
        "corrupt-value",
        `${reader} was given ${JSON.stringify(read)}, and ${sent === undefined ? "nothing" : describe(sent)} was sent`,
      );
      return undefined;
    }
    this.place(sent, read.offset, `was read by ${reader} at`);
    const goneMs = this.gone.get(sent);
    if (goneMs !== undefined && goneMs < sentMs) {
      this.find("resurrected", `${reader} was given ${describe(sent)}, which was gone at ${goneMs.toFixed(1)} ms`);
      this.gone.delete(sent);
    }
    if (isCommitted) {
      sent.wasReadCommitted = true;
      if (sent.write.outcome === "aborted") this.find("aborted-read", `${reader} was given ${describe(sent)}, which was aborted`);
    }
    return sent;
  }

  /** The log begins at `offset`, as somebody was told. */
  noteStart(offset: number): void {
    if (offset <= this.startOffset) return;
    const { retentionMs } = this.of;
    const oldestMs = this.model.history.nowMs - retentionMs + OLDEST_MS;
    const isLost = (record: SentRecord): boolean =>
      record.offset! >= this.deletedEnd && record.offset! < offset && (retentionMs < 0 || record.sentMs > oldestMs);
    // Retention does not look at records that log compaction has removed.
    const lost = this.listLasting().find(isLost);
    if (lost !== undefined) this.find("lost-write", `the log begins at ${offset}, and nobody has asked to delete ${describe(lost)}`);
    this.startOffset = offset;
  }

  check(reading: ChangelogReading): void {
    const { reader, end, newest } = reading;
    const from = Math.max(reading.from, this.startOffset);
    const undecided = this.listUndecided();
    for (const key of this.listKeys()) {
      const records = this.listOfKey(key).filter(({ offset }) => offset === undefined || offset >= from);
      const isThere = ({ offset = -1 }: SentRecord): boolean => offset >= from && offset < end;
      const isDue = (record: SentRecord): boolean =>
        record.write.outcome === "committed" && isThere(record) && !undecided.has(record.write);
      const due = newestOf(records.filter(isDue));
      const found = newest.get(key);
      if (due === undefined || (found?.offset ?? -1) >= due.offset!) continue;
      // A tombstone goes after some time, also one of which its producer does not know yet that it is committed.
      const mayBeDeleted = [due, ...records.filter((record) => mayFollow(record, due))].some(isTombstone);
      if (found === undefined && mayBeDeleted) continue;
      const has = found === undefined ? "nothing" : describe(found);
      this.find("stale-value", `${reader} read [${from}, ${end}) and has ${has} of key ${key}, where the newest is ${describe(due)}`);
    }
    if (!reading.isCommitted) this.checkGone({ ...reading, from });
  }

  /** Records that no run can have removed: each the newest of its key, and no tombstone. */
  listLasting(): readonly SentRecord[] {
    const undecided = this.listUndecided();
    return this.listKeys().flatMap((key) => {
      const records = this.listOfKey(key);
      const due = newestOf(records.filter(({ write }) => write.outcome === "committed" && !undecided.has(write)));
      const isLasting = due !== undefined && due.offset! >= this.startOffset && !isTombstone(due);
      return isLasting && !records.some((record) => mayFollow(record, due)) ? [due] : [];
    });
  }

  getAt(offset: number): SentRecord | undefined {
    return this.byOffset.get(offset) ?? (offset < (this.fork?.endOffset ?? 0) ? this.fork?.source.getAt(offset) : undefined);
  }

  /** What is missing is gone for good, and while log compaction leaves the topic alone, nothing may be missing. */
  private checkGone({ reader, from, end, given, keptSinceMs, isKeptKnown }: ChangelogReading): void {
    const { nowMs } = this.model.history;
    if (this.keptSinceMs !== this.of.keptSinceMs) this.kept.clear();
    this.keptSinceMs = this.of.keptSinceMs;
    const isKept = keptSinceMs !== undefined && keptSinceMs === this.keptSinceMs;
    for (let offset = from; offset < end; offset++) {
      const record = this.getAt(offset);
      if (record === undefined) continue;
      if (given.has(record)) {
        if (isKept && isKeptKnown) this.kept.add(record);
      } else if (isKept && (this.kept.has(record) || record.sentMs > keptSinceMs)) {
        this.find("lost-write", `${reader} was not given ${describe(record)}, which nothing may remove`);
        return;
      } else if (!this.gone.has(record)) this.gone.set(record, nowMs);
    }
  }

  /** What must be there below `end`, because nothing was removed since somebody has seen or sent it. */
  private listKept(end: number): readonly SentRecord[] {
    const { keptSinceMs } = this.of;
    if (keptSinceMs === undefined) return [];
    const isKept = (record: SentRecord): boolean =>
      (this.keptSinceMs === keptSinceMs && this.kept.has(record)) || record.sentMs > keptSinceMs;
    const found: SentRecord[] = [];
    for (let at = this.startOffset; at < end; at++) {
      const record = this.getAt(at);
      if (record !== undefined && isKept(record)) found.push(record);
    }
    return found;
  }

  private holds(record: SentRecord, offset: number): boolean {
    if (record.log === this) return true;
    return this.fork !== undefined && offset < this.fork.endOffset && this.fork.source.holds(record, offset);
  }

  private listKeys(): readonly number[] {
    return [...new Set([...this.byKey.keys(), ...(this.fork?.source.listKeys() ?? [])])];
  }

  private listOfKey(key: number): readonly SentRecord[] {
    const own = this.byKey.get(key) ?? [];
    if (this.fork === undefined) return own;
    const { source, endOffset } = this.fork;
    return [...source.listOfKey(key).filter(({ offset }) => offset !== undefined && offset < endOffset), ...own];
  }

  /** Transactions that may have been open where the log was forked: each producer's last one below. In the fork they may have ended otherwise than in the source. */
  private listUndecided(): ReadonlySet<ChangelogWrite> {
    const undecided = new Set<ChangelogWrite>();
    if (this.fork === undefined) return undecided;
    const { source, endOffset } = this.fork;
    for (const write of source.listUndecided()) undecided.add(write);
    const seen = new Set<string>();
    for (let at = endOffset - 1; at >= 0 && seen.size < this.model.transactionalIds.size; at--) {
      const write = source.getAt(at)?.write;
      if (write === undefined || write.transactionalId === null || seen.has(write.transactionalId)) continue;
      seen.add(write.transactionalId);
      undecided.add(write);
    }
    return undecided;
  }
}

/** It may count, and be newer, as far as clients know. */
function mayFollow({ write, offset }: SentRecord, due: SentRecord): boolean {
  return write.outcome !== "aborted" && (offset === undefined || offset > due.offset!);
}

function newestOf(records: readonly SentRecord[]): SentRecord | undefined {
  return records.reduce<SentRecord | undefined>((newest, record) => (record.offset! > (newest?.offset ?? -1) ? record : newest), undefined);
}

export function describe(record: SentRecord): string {
  const { id, key, offset, write } = record;
  return `${isTombstone(record) ? "tombstone" : "record"} ${id} of key ${key} (offset ${offset}, ${write.outcome})`;
}
