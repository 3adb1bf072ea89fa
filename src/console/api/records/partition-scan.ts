/**
 * Scans one partition for a read over HTTP, in either direction. Every record up to the offset `scanned` has been examined. `found` holds
 * the matching records that are not in the response yet. The next read continues at `position`, which lies before the records in `found`.
 * So no record is lost or repeated, wherever the read stops.
 *
 * Kafka's protocol reads only forwards. To go backwards, the scan fetches a window, which is a range of offsets that ends at `scanned`. If
 * one Fetch response does not cover the window, the response is discarded, and a smaller window is fetched. A window of one offset always
 * fits.
 */

import { countBigRecords, type Gaps } from "../../../base/collections/offset-gaps.ts";
import type { RunningJob } from "../../../base/jobs.ts";
import type { TimeSlices } from "../../../base/time-slices.ts";
import { earlierOf, laterOf } from "../../../client/admin/groups/partition-bounds.ts";
import type { ConsumedRecord, FetchedBatch } from "../../../client/consumer.ts";
import type { RecordFilter, Verdict } from "../../../client/records/record-filter.ts";
import { isUndecoded } from "../../../client/registry/record-codec.ts";
import { DecodeError } from "../../../protocol/codec-error.ts";
import { batchAttributes, COMPRESSION_MASK } from "../../../protocol/record-batch.ts";
import type { Decompress, RecordBody } from "../../../protocol/records.ts";
import { FREE_BYTES } from "../../access/http-memory.ts";
import { type DecodedParts, RECORDS_AT_ONCE } from "./decode-records.ts";
import { IndexedBatch } from "./indexed-batch.ts";
import type { RecordPage } from "./record-schemas.ts";
import { needsDecoder, tryMakeKeyTest } from "./record-tests.ts";
import type { SearchJob } from "./search-job.ts";

const WINDOW_GROWTH = 16;
/**
 * The share of a Fetch's size limit that a backward scan aims to fill, when it estimates how many offsets to fetch next. The rest is a
 * margin, because records differ in size.
 */
const WINDOW_SHARE = 0.9;
const MAX_PIECES_WHEN_LATE = 1000;
const KEYS_IN_A_RUN = 1000;
/**
 * A search collects records from several batches, and sends them to the schema decoder together. They are sent once more than this many
 * decompressed bytes have been scanned, which limits their memory.
 */
const MAX_WAITING_BYTES = 1024 * 1024;
/**
 * The minimum total size of the batches that are handed to the background search job. Smaller amounts are searched on the event loop,
 * because calling the job would not pay off.
 */
const MIN_SKIMMED_BYTES = 64 * 1024;
const HEADER_OBJECT_BYTES = 100;
const RECORD_OBJECT_BYTES = 600;
/** The size of a compressed batch is known only afterwards. Any charge above `FREE_BYTES` makes its scan wait for room. */
const ASSUMED_CONTENT_BYTES = FREE_BYTES;

/** The settings, counters and limits of one HTTP read, which the scans of all its partitions share. */
export interface ScanRules {
  readonly isBackwards: boolean;
  readonly limit: number;
  readonly filter: RecordFilter | undefined;
  /** Decodes records by their schemas for the filter. If it is undefined, the filter sees the raw bytes. */
  readonly decode: ((records: readonly RecordBody[]) => Promise<readonly DecodedParts[]>) | undefined;
  /**
   * Whether records without a schema id are decoded too. That applies to the coordinators' internal topics, and if the request names a
   * subject.
   */
  readonly decodesAll: boolean;
  /** The background job that skips batches without a match. If it is undefined, every record is examined on the event loop. */
  readonly job: RunningJob<SearchJob> | undefined;
  readonly slices: TimeSlices;
  readonly expand: Decompress;
  readonly scanned: RecordPage["scanned"];
  readonly skipped: RecordPage["skipped"];
  /**
   * Is called whenever the scan of a partition advances. Until the first such call, the HTTP read continues even beyond its limits of time
   * and bytes, so that each request makes progress.
   */
  noteProgress(): void;
  /** Counts `bytes` against the broker's memory limit for reads. */
  hold(bytes: number): void;
  /** Reserves memory before a batch is scanned. Returns a promise if the scan must wait, which rejects if the memory stays full. */
  reserve(bytes: number): Promise<void> | undefined;
  /** Returns whether the read has reached its limit of scanned bytes or of memory. It is called between batches. */
  isSpent(): boolean;
  isLate(): boolean;
}

/** A record that is queued for the schema decoder. Records without a schema queue behind it too, so that the order is kept. */
interface Waiting {
  readonly batch: IndexedBatch;
  readonly index: number;
  readonly body: RecordBody;
}

export class PartitionScan {
  readonly partition: number;
  readonly start: bigint;
  end: bigint;
  readonly found: ConsumedRecord[] = [];
  readonly #rules: ScanRules;
  #scanned: bigint;
  #windowOffsets = 1;
  /**
   * The records that are queued for the schema decoder. It runs in another process, so it receives many at once, also from several batches.
   */
  readonly #waiting: Waiting[] = [];

  constructor(rules: ScanRules, partition: number, start: bigint, end: bigint, position: bigint) {
    this.#rules = rules;
    this.partition = partition;
    this.start = start;
    this.end = end;
    this.#scanned = position;
  }

  get position(): bigint {
    const next = this.found[0];
    if (next === undefined) return this.#scanned;
    return this.#rules.isBackwards ? next.offset + 1n : next.offset;
  }

  get remaining(): bigint {
    return laterOf(0n, this.#rules.isBackwards ? this.position - this.start : this.end - this.position);
  }

  /**
   * Counts the offsets that are left to read, without the gaps in the partition's offsets. It returns 0 only at the end, because clients
   * stop at 0.
   */
  countRemaining(gaps: Gaps): bigint {
    const [from, to] = this.#rules.isBackwards ? [this.start, this.position] : [this.position, this.end];
    return from < to ? laterOf(1n, countBigRecords(from, to, gaps)) : 0n;
  }

  get needsFetch(): boolean {
    return this.found.length === 0 && this.remaining > 0n;
  }

  get fetchOffset(): bigint {
    return this.#rules.isBackwards ? laterOf(this.start, this.#scanned - BigInt(this.#windowOffsets)) : this.#scanned;
  }

  /**
   * Scans the `batches` that a Fetch at `fetchOffset` has returned. `roomBytes` is the size limit of the next Fetch for this partition. A
   * backward scan uses it to choose how many offsets to fetch next.
   */
  async take(batches: readonly FetchedBatch[], roomBytes: number): Promise<void> {
    const last = batches.at(-1);
    if (last === undefined) return;
    if (!this.#rules.isBackwards) {
      await this.#scanBatches(batches.filter(({ baseOffset }) => baseOffset < this.end));
      return;
    }
    const { fetchOffset } = this;
    if (last.nextOffset < this.#scanned) {
      this.#windowOffsets = Math.max(1, Math.floor(Number(last.nextOffset - fetchOffset) / 2));
      return;
    }
    const window = batches.filter(({ baseOffset }) => baseOffset < this.#scanned);
    const offsets = Number(this.#scanned - earlierOf(fetchOffset, window[0]?.baseOffset ?? fetchOffset));
    const bytes = window.reduce((sum, batch) => sum + batch.bytes.length, 1);
    // `growth` is the factor by which the next window of offsets may be larger than this one. The Fetch must keep room for one extra batch
    // of average size, because the window may begin inside a batch, which is then fetched whole.
    const growth = (WINDOW_SHARE * (roomBytes - bytes / Math.max(1, window.length))) / bytes;
    this.#windowOffsets = Math.max(1, Math.floor(offsets * (this.#rules.filter === undefined ? Math.min(WINDOW_GROWTH, growth) : growth)));
    if (await this.#scanBatches(window.reverse())) this.#moveTo(fetchOffset);
  }

  #moveTo(offset: bigint): void {
    const scanned = this.#rules.isBackwards ? earlierOf(this.#scanned, laterOf(offset, this.start)) : laterOf(this.#scanned, offset);
    if (scanned !== this.#scanned) this.#rules.noteProgress();
    this.#scanned = scanned;
  }

  #movePast(batch: IndexedBatch, index: number): void {
    this.#moveTo(batch.getOffset(index) + (this.#rules.isBackwards ? 0n : 1n));
  }

  get #mayGoOn(): boolean {
    return this.found.length < this.#rules.limit && !this.#rules.isLate();
  }

  /**
   * Scans the batches for matching records. Returns false if a limit has stopped the scan before the last record. `#scanRecords` and
   * `#scanWaiting` return false in the same case.
   */
  async #scanBatches(batches: readonly FetchedBatch[]): Promise<boolean> {
    const { isBackwards, skipped, scanned, slices, isSpent, expand } = this.#rules;
    const getFarEnd = (batch: FetchedBatch): bigint => (isBackwards ? batch.baseOffset : batch.nextOffset);
    let bytesBefore = scanned.bytes;
    // The background search job skips batches without a match. It is offered only the batches from this index on. Whenever the job skips
    // nothing, the index moves ahead. Otherwise, if matches are frequent, both the job and this loop would examine every batch.
    let skimsFrom = 0;
    for (let at = 0; at < batches.length; at++) {
      const batch = batches[at]!;
      if (slices.isOver) await slices.next();
      if (scanned.bytes - bytesBefore > MAX_WAITING_BYTES) {
        if (!(await this.#scanWaiting())) return false;
        bytesBefore = scanned.bytes;
      }
      if (isSpent() || (!batch.isHidden && !this.#mayGoOn)) {
        await this.#scanWaiting();
        return false;
      }
      if (at >= skimsFrom && this.#waiting.length === 0 && this.#rules.job !== undefined && this.#isUnseen(batch)) {
        const count = await this.#skim(this.#rules.job, batches, at);
        if (count > 0) {
          at += count - 1;
          this.#moveTo(getFarEnd(batches[at]!));
          continue;
        }
        skimsFrom = 2 * at + 2;
      }
      const waiting = batch.isHidden ? undefined : this.#rules.reserve(this.#estimate(batch));
      if (waiting !== undefined) await waiting;
      try {
        if (!batch.isHidden && !(await this.#scanRecords(new IndexedBatch(batch.bytes, expand)))) return false;
      } catch (error) {
        if (!(error instanceof DecodeError)) throw error;
        if (!(await this.#scanWaiting())) return false;
        skipped.push({ partition: this.partition, start: `${batch.baseOffset}`, end: `${batch.nextOffset}`, reason: "unreadable" });
      }
      if (this.#waiting.length === 0) this.#moveTo(getFarEnd(batch));
    }
    if (!(await this.#scanWaiting())) return false;
    if (batches.length > 0) this.#moveTo(getFarEnd(batches.at(-1)!));
    return true;
  }

  /** Estimates the memory that the matches of a batch can take. */
  #estimate({ bytes, baseOffset, nextOffset }: FetchedBatch): number {
    const isCompressed = (batchAttributes(bytes, 0) & COMPRESSION_MASK) !== 0;
    return RECORD_OBJECT_BYTES * Math.min(Number(nextOffset - baseOffset), this.#rules.limit) + (isCompressed ? ASSUMED_CONTENT_BYTES : 0);
  }

  /** Returns whether the read wants all records of the batch, and has examined none of them yet. */
  #isUnseen({ isHidden, baseOffset, nextOffset }: FetchedBatch): boolean {
    return !isHidden && (this.#rules.isBackwards ? nextOffset <= this.#scanned && baseOffset >= this.start : baseOffset >= this.#scanned);
  }

  /** Lets the background job search the batches from index `first` on. Returns how many consecutive batches have no match. */
  async #skim(job: RunningJob<SearchJob>, batches: readonly FetchedBatch[], first: number): Promise<number> {
    const { buffer } = batches[first]!.bytes;
    const spans: number[] = [];
    let sizeBytes = 0;
    for (const batch of batches.values().drop(first)) {
      if (!this.#isUnseen(batch) || batch.bytes.buffer !== buffer) break;
      spans.push(batch.bytes.byteOffset, batch.bytes.byteOffset + batch.bytes.length);
      sizeBytes += batch.bytes.length;
    }
    if (sizeBytes < MIN_SKIMMED_BYTES) return 0;
    const skimmed = await job.step("skim", { bytes: new Uint8Array(buffer), spans });
    this.#rules.scanned.records += skimmed.records;
    this.#rules.scanned.bytes += skimmed.contentBytes;
    return skimmed.batches;
  }

  /**
   * Applies the search filter to the records of one batch. This is the hot loop of a search, so it does not await for each record. It
   * awaits only when its time slice is over, or when a record is long or must be decoded by its schema.
   */
  async #scanRecords(batch: IndexedBatch): Promise<boolean> {
    const { isBackwards, decodesAll, slices, filter, decode, scanned } = this.#rules;
    const next = batch.findIndex(this.#scanned);
    const [first, end, step] = isBackwards ? [next - 1, Math.min(next, batch.findIndex(this.start)) - 1, -1] : [next, batch.count, 1];
    const decodes = decode !== undefined;
    const mayBeKey = filter === undefined || (decodes && decodesAll) ? undefined : tryMakeKeyTest(filter, batch, decodes);
    for (let index = first; index !== end; index += step) {
      if (mayBeKey !== undefined && this.#waiting.length === 0) {
        // In a search by key, `findKey` skips records whose keys cannot match, in runs of up to KEYS_IN_A_RUN. It never skips the last
        // record of a run. The code below needs that record to advance the scan's position, and to yield to the event loop.
        const found = batch.findKey(index, index + step * (Math.min(KEYS_IN_A_RUN, Math.abs(end - index)) - 1), mayBeKey);
        scanned.records += Math.abs(found - index);
        index = found;
      }
      const body = batch.getBody(index);
      if (this.#waiting.length > 0 || (decode !== undefined && this.#needsDecoder(body))) {
        if (this.#waiting.push({ batch, index, body }) === RECORDS_AT_ONCE && !(await this.#scanWaiting())) return false;
        if (slices.isOver) await slices.next();
        continue;
      }
      scanned.records++;
      const check = filter?.check(body);
      const verdict = check === undefined ? "match" : (this.#checkWithinSlice(check) ?? (await this.#continueCheck(check)));
      if (verdict === "none" && !slices.isOver) continue;
      this.#note(verdict, batch, index, body);
      if (slices.isOver) await slices.next();
      if (index + step !== end && !this.#mayGoOn) return false;
    }
    return true;
  }

  #needsDecoder(body: RecordBody): boolean {
    const { filter, decodesAll } = this.#rules;
    return decodesAll ? filter!.parts.length > 0 : needsDecoder(filter!, body);
  }

  async #scanWaiting(): Promise<boolean> {
    const { slices, filter, decode, scanned } = this.#rules;
    const waiting = this.#waiting.splice(0);
    if (waiting.length === 0 || filter === undefined || decode === undefined) return true;
    if (!this.#mayGoOn) return false;
    const hasValue = filter.parts.includes("value");
    const decoded = await decode(waiting.map(({ body }) => (hasValue ? body : { ...body, value: null })));
    for (const [at, { batch, index, body }] of waiting.entries()) {
      const { key, value } = decoded[at]!;
      scanned.records++;
      if (hasFailed(key) || hasFailed(value)) scanned.undecoded = (scanned.undecoded ?? 0) + 1;
      else if (filter.parts.some((part) => isUndecoded(decoded[at]![part], body[part])))
        scanned.undecodable = (scanned.undecodable ?? 0) + 1;
      const check = filter.check(body, { key: tryGetJson(key), value: tryGetJson(value) });
      const verdict = this.#checkWithinSlice(check) ?? (await this.#continueCheck(check));
      if (verdict === "none" && !slices.isOver && at + 1 < waiting.length) continue;
      this.#note(verdict, batch, index, body);
      if (slices.isOver) await slices.next();
      if (!this.#mayGoOn) return false;
    }
    return true;
  }

  #note(verdict: Verdict, batch: IndexedBatch, index: number, body: RecordBody): void {
    if (verdict === "partly") this.#rules.scanned.partly++;
    if (verdict === "match") {
      this.found.push({ ...batch.getRecord(index, body), partition: this.partition });
      this.#rules.hold(RECORD_OBJECT_BYTES + HEADER_OBJECT_BYTES * body.headers.length);
    }
    this.#movePast(batch, index);
  }

  #checkWithinSlice(check: Generator<void, Verdict>): Verdict | undefined {
    for (;;) {
      const step = check.next();
      if (step.done) return step.value;
      if (this.#rules.slices.isOver) return undefined;
    }
  }

  async #continueCheck(check: Generator<void, Verdict>): Promise<Verdict> {
    const { slices, isLate } = this.#rules;
    // The filter checks a record in pieces, and a record with very many headers has very many pieces. If the read is past its deadline
    // after MAX_PIECES_WHEN_LATE pieces, the check stops, and the record counts as partly searched.
    for (let pieces = 0; pieces < MAX_PIECES_WHEN_LATE || !isLate(); pieces++) {
      if (slices.isOver) await slices.next();
      const step = check.next();
      if (step.done) return step.value;
    }
    return "partly";
  }
}

type Part = DecodedParts["key"];
const hasFailed = (part: Part): boolean => part.kind === "problem" && part.outage !== undefined;
const tryGetJson = (part: Part): string | undefined => (part.kind === "decoded" ? part.json : undefined);
