/**
 * What the clients of both regions did and saw in one round, and what must follow from it.
 *
 *   inconsistent-offsets  one offset with two records, in one region or in both. So a copy differs, or a lost offset was used again.
 *   different-bytes       the batches at one offset differ
 *   lost-write            acknowledged, and missing where it must be
 *   aborted-read          `read_committed` shows a record of a transaction that nobody has committed
 *   duplicate, nonmonotonic-send  as in `checkers/history.ts`
 *   different-logs        a copy that has caught up is not the source's log
 */
import type { History } from "../checkers/history.ts";
import type { AnnouncedLoss } from "../faults/disasters.ts";
import type { Place, ReadLog } from "./link-reads.ts";

export const PLAIN: Place = { topic: "plain", partition: 0 };
export const TRIMMED: Place = { topic: "plain", partition: 1 };
/** It is compacted, and has few keys. */
export const TABLE: Place = { topic: "table", partition: 0 };
/** Each key is used once. */
export const TRANSACTIONS: Place = { topic: "transactions", partition: 0 };
export const PLACES = [PLAIN, TRIMMED, TABLE, TRANSACTIONS];

export interface Acknowledged {
  readonly writer: string;
  /** That of the broker which has answered. */
  readonly region: string;
  readonly key: string;
  readonly value: string;
  readonly offset: number;
  readonly atMs: number;
}

export interface Switch {
  /** The former copy. */
  readonly region: string;
  /** What the source has acknowledged from then on may be missing. Infinity after a promotion. */
  readonly safeBeforeMs: number;
}

const nameOf = ({ topic, partition }: Place): string => `${topic}-${partition}`;
const listRecords = ({ batches }: ReadLog) => batches.flatMap(({ records }) => records);
const listVisible = ({ batches }: ReadLog) => batches.flatMap(({ records, isAborted }) => (isAborted ? [] : records));

export class LinkModel {
  /** In either region. */
  hasLostWal = false;
  readonly #history: History;
  /** Log compaction rewrites their batches, in each region by itself. */
  readonly #compacted: ReadonlySet<Place>;
  readonly #values = new Map<string, string>();
  readonly #batches = new Map<string, Buffer>();
  readonly #acknowledged = new Map<Place, Acknowledged[]>();
  /** Acknowledged by the source, and not in the copy after its failover. */
  readonly #stranded = new Map<Place, Acknowledged[]>();
  readonly #commits = new Map<string, "asked" | "acknowledged" | "inherited">();
  readonly #readEnds = new Map<string, number>();
  readonly #trimmedBelow = new Map<Place, number>();
  readonly #losses: { readonly name: string; readonly fromOffset: number; readonly atMs: number }[] = [];

  constructor(history: History, compacted: ReadonlySet<Place>) {
    this.#history = history;
    this.#compacted = compacted;
  }

  /** Both regions have these records when the round begins. `log` was read with `read_committed`. */
  inherit(copyName: string, place: Place, log: ReadLog): void {
    for (const record of listVisible(log)) {
      this.acknowledge(place, { ...record, writer: "an earlier round", region: copyName, atMs: this.#history.nowMs });
      this.#commits.set(record.value, "inherited");
    }
  }

  acknowledge(place: Place, record: Acknowledged): void {
    this.#acknowledged.getOrInsertComputed(place, () => []).push(record);
    this.#note(place, record.offset, record.value);
  }

  noteCommit(values: readonly string[], state: "asked" | "acknowledged"): void {
    for (const value of values) this.#commits.set(value, state);
  }

  noteTrim(place: Place, offset: number): void {
    this.#trimmedBelow.set(place, Math.max(offset, this.#trimmedBelow.get(place) ?? 0));
  }

  noteLoss({ partitions }: AnnouncedLoss): void {
    for (const each of partitions)
      this.#losses.push({ name: nameOf(each), fromOffset: each.committedEndOffset, atMs: this.#history.nowMs });
  }

  see(region: string, place: Place, log: ReadLog): void {
    this.#readEnds.set(`${region} ${nameOf(place)}`, log.endOffset);
    for (const { baseOffset, bytes, records } of log.batches) {
      for (const { offset, value } of records) this.#note(place, offset, value);
      if (this.#compacted.has(place)) continue;
      const at = `${nameOf(place)}@${baseOffset}`;
      if (!this.#batches.getOrInsert(at, bytes).equals(bytes)) this.#history.find("different-bytes", `${at} in ${region}`);
    }
  }

  /** `log` was read from `TRANSACTIONS` with `read_committed`. */
  checkVisible(region: string, log: ReadLog): void {
    for (const { offset, value } of listVisible(log))
      if (!this.#commits.has(value)) this.#history.find("aborted-read", `"${value}" at ${offset} in ${region}`);
  }

  getReadEnd(region: string, place: Place): number {
    return this.#readEnds.get(`${region} ${nameOf(place)}`) ?? 0;
  }

  /** `log` is the whole former copy, read with `read_committed`. */
  checkSwitched(place: Place, log: ReadLog, { region, safeBeforeMs }: Switch): void {
    const name = nameOf(place);
    this.see(region, place, log);
    if (place === TRANSACTIONS) this.checkVisible(region, log);
    const offsets = new Map<string, number>();
    for (const { offset, value } of listRecords(log)) {
      if (offsets.has(value)) this.#history.find("duplicate", `"${value}" is at ${offsets.get(value)} and ${offset} of ${name}`);
      offsets.set(value, offset);
    }
    const visible = new Set(listVisible(log).map(({ offset }) => offset));
    const newest = new Map(listRecords(log).map(({ key, offset }) => [key, offset]));
    const lastOffsets = new Map<string, number>();
    for (const record of this.#acknowledged.get(place) ?? []) {
      const { writer, key, value, offset, atMs } = record;
      if (offset <= (lastOffsets.get(writer) ?? -1)) this.#history.find("nonmonotonic-send", `"${value}" is at ${offset} of ${name}`);
      lastOffsets.set(writer, offset);
      const isDeleted = offset < (this.#trimmedBelow.get(place) ?? 0) || (place === TABLE && (newest.get(key) ?? -1) > offset);
      if (visible.has(offset) || isDeleted) continue;
      const isInLostWal = this.#losses.some((loss) => loss.name === name && offset >= loss.fromOffset && atMs <= loss.atMs);
      const isOwn = record.region === region && !isInLostWal;
      if (!isOwn && atMs >= safeBeforeMs) this.#stranded.getOrInsertComputed(place, () => []).push(record);
      else if (place === TRANSACTIONS && this.#mayBeAborted(record, { region, safeBeforeMs })) {
        if (!offsets.has(value) && !this.#compacted.has(place)) this.#history.find("lost-write", `"${value}" at ${offset} of ${name}`);
      } else this.#history.find("lost-write", `"${value}" at ${offset} of ${name}, from ${atMs} ms, and safe before ${safeBeforeMs} ms`);
    }
  }

  /** `log` is the fork that a resync has made in the former source. */
  checkFork(place: Place, log: ReadLog): void {
    const values = new Map(listRecords(log).map(({ offset, value }) => [offset, value]));
    const newest = new Map(listRecords(log).map(({ key, offset }) => [key, offset]));
    for (const { key, value, offset } of this.#stranded.get(place) ?? []) {
      const isAborted = place === TRANSACTIONS && this.#commits.get(value) !== "acknowledged";
      const isCleaned = this.#compacted.has(place) && (isAborted || (newest.get(key) ?? -1) > offset);
      if (values.get(offset) === value) this.#history.tally("stranded");
      else if (!isCleaned && offset >= (this.#trimmedBelow.get(place) ?? 0))
        this.#history.find("lost-write", `"${value}" is not at ${offset} of the fork of ${nameOf(place)}`);
    }
  }

  /** A commit is acknowledged before its marker is written, so a failover may abort it. */
  #mayBeAborted({ value, region }: Acknowledged, after: Switch): boolean {
    const state = this.#commits.get(value);
    if (state === undefined || state === "asked") return true;
    if (Number.isFinite(after.safeBeforeMs) && this.hasLostWal) return true;
    return state === "acknowledged" && region !== after.region && Number.isFinite(after.safeBeforeMs);
  }

  #note(place: Place, offset: number, value: string): void {
    const at = `${nameOf(place)}@${offset}`;
    const before = this.#values.getOrInsert(at, value);
    if (before !== value) this.#history.find("inconsistent-offsets", `${at} has "${before}" and "${value}"`);
  }
}

/** What differs from `fromOffset` on, or undefined. Of a compacted topic only the newest visible record of each key counts. */
export function findDifference(isCompacted: boolean, wanted: ReadLog, found: ReadLog, fromOffset: number): string | undefined {
  const [left = [], right = []] = [wanted, found].map((log) => {
    if (isCompacted) return [...new Map(listVisible(log).map((each) => [each.key, JSON.stringify(each)])).values()].sort();
    const batches = log.batches.filter(({ baseOffset }) => baseOffset >= fromOffset);
    return batches.map(({ baseOffset, bytes, isAborted, marker }) => {
      return `${baseOffset}${isAborted && marker === undefined ? " aborted" : ""} ${bytes.toString("base64")}`;
    });
  });
  const index = Array.from({ length: Math.max(left.length, right.length) }).findIndex((_, at) => left[at] !== right[at]);
  return index < 0 ? undefined : `wanted ${left[index]}, found ${right[index]}`;
}
