/**
 * What the clients of both regions did and saw between one resync and the next, and what must follow from it.
 *
 *   inconsistent-offsets  one offset with two records, in one region or in both. So a copy differs, or a lost offset was used again.
 *   different-bytes       the batches at one offset differ
 *   lost-write            acknowledged, and missing where it must be
 *   duplicate, nonmonotonic-send  as in `checkers/history.ts`
 *   different-logs        a copy that has caught up is not the source's log
 */
import { MAX_TIMESTAMP_AT } from "../../../src/protocol/record-batch.ts";
import type { History } from "../checkers/history.ts";
import type { Place, ReadLog } from "./link-reads.ts";

/** Log compaction rewrites its batches, in each region by itself. */
export const COMPACTED = "table";

export interface Acknowledged {
  readonly writer: string;
  readonly key: string;
  readonly value: string;
  readonly offset: number;
  readonly atMs: number;
  readonly isForwarded: boolean;
}

const nameOf = ({ topic, partition }: Place): string => `${topic}-${partition}`;
const listRecords = ({ batches }: ReadLog) => batches.flatMap(({ records }) => records);

export class LinkModel {
  /** Of the group, at the source. */
  committedOffset: number | undefined;
  readonly #history: History;
  readonly #values = new Map<string, string>();
  readonly #batches = new Map<string, Buffer>();
  readonly #acknowledged = new Map<string, Acknowledged[]>();
  readonly #readEnds = new Map<string, number>();

  constructor(history: History) {
    this.#history = history;
  }

  acknowledge(place: Place, record: Acknowledged): void {
    this.#acknowledged.getOrInsertComputed(nameOf(place), () => []).push(record);
    this.#note(place, record.offset, record.value);
  }

  see(region: string, place: Place, log: ReadLog): void {
    this.#readEnds.set(`${region} ${nameOf(place)}`, log.endOffset);
    for (const { baseOffset, bytes, records } of log.batches) {
      for (const { offset, value } of records) this.#note(place, offset, value);
      // A copy writes markers without a time at offsets that its source has deleted.
      if (place.topic === COMPACTED || (records.length === 0 && bytes.readBigInt64BE(MAX_TIMESTAMP_AT) < 0n)) continue;
      const at = `${nameOf(place)}@${baseOffset}`;
      if (!this.#batches.getOrInsert(at, bytes).equals(bytes)) this.#history.find("different-bytes", `${at} in ${region}`);
    }
  }

  getReadEnd(region: string, place: Place): number {
    return this.#readEnds.get(`${region} ${nameOf(place)}`) ?? 0;
  }

  /** `log` is the former copy. What the source itself acknowledged from `safeBeforeMs` on may be missing. */
  checkSwitched(place: Place, log: ReadLog, safeBeforeMs: number): void {
    const name = nameOf(place);
    const records = listRecords(log);
    const offsets = new Map<string, number>();
    for (const { offset, value } of records) {
      if (offsets.has(value)) this.#history.find("duplicate", `"${value}" is at ${offsets.get(value)} and ${offset} of ${name}`);
      offsets.set(value, offset);
    }
    const newest = new Map(records.map(({ key, offset }) => [key, offset]));
    const lastOffsets = new Map<string, number>();
    for (const { writer, key, value, offset, atMs, isForwarded } of this.#acknowledged.get(name) ?? []) {
      if (offset <= (lastOffsets.get(writer) ?? -1)) this.#history.find("nonmonotonic-send", `"${value}" is at ${offset} of ${name}`);
      lastOffsets.set(writer, offset);
      const isGone = offset < log.startOffset || (place.topic === COMPACTED && (newest.get(key) ?? -1) > offset);
      if (offsets.get(value) === offset || isGone) continue;
      if (isForwarded || atMs < safeBeforeMs) this.#history.find("lost-write", `"${value}" at ${offset} of ${name}, from ${atMs} ms`);
      else this.#history.tally("stranded");
    }
  }

  #note(place: Place, offset: number, value: string): void {
    const at = `${nameOf(place)}@${offset}`;
    const before = this.#values.getOrInsert(at, value);
    if (before !== value) this.#history.find("inconsistent-offsets", `${at} has "${before}" and "${value}"`);
  }
}

/** What differs from `fromOffset` on, or undefined. Of a compacted topic only the newest record of each key counts. */
export function findDifference({ topic }: Place, wanted: ReadLog, found: ReadLog, fromOffset: number): string | undefined {
  const [left = [], right = []] = [wanted, found].map((log) => {
    if (topic === COMPACTED) return [...new Map(listRecords(log).map((each) => [each.key, JSON.stringify(each)])).values()].sort();
    const batches = log.batches.filter(({ baseOffset }) => baseOffset >= fromOffset);
    return batches.map(({ baseOffset, bytes, isAborted, marker }) => {
      return `${baseOffset}${isAborted && marker === undefined ? " aborted" : ""} ${bytes.toString("base64")}`;
    });
  });
  const index = Array.from({ length: Math.max(left.length, right.length) }).findIndex((_, at) => left[at] !== right[at]);
  return index < 0 ? undefined : `wanted ${left[index]}, found ${right[index]}`;
}
