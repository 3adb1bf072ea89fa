/**
 * Compares a partition that a cluster link copies with its source, and finds the first difference. Batches must be equal byte for byte. The
 * exceptions are the batches of a compacted topic, and the batch that contains a log start offset. A cluster may have rewritten those, so
 * they are compared record by record.
 */
import { createHash } from "node:crypto";
import { keepTrouble } from "../../base/trouble.ts";
import type { DecodedRecord } from "../../protocol/records.ts";
import type { Both, ClusterView, LogBounds, WhichCluster } from "./cluster-view.ts";
import { type Codecs, decodeBatch, hasValidCrc, isSameBytes, type LogBatch, LogCursor, OUT_OF_LOG } from "./log-cursor.ts";
import { ALL_KEYS, type KeySlice, MissingKeys } from "./missing-keys.ts";

export interface LogComparison {
  readonly views: Both<ClusterView>;
  readonly codecs: Codecs;
  readonly topic: string;
  readonly partition: number;
  readonly bounds: Both<LogBounds>;
  /** The first offset to compare. If the source's log start passes it during the comparison, the deleted offsets are skipped. */
  readonly start: number;
  readonly end: number;
  /**
   * The topic's state in the cluster link. Once the topic is promoted or failed over, the copied topic applies its own retention. A
   * failover also aborts the transactions that were open.
   */
  readonly state: "linked" | "promoted" | "failed-over";
  /**
   * Set only for a compacted topic. Compaction may have removed tombstones with a timestamp below `expiredBeforeMs`. `maxKeys` limits how
   * many keys of missing records one pass over the log keeps in memory.
   */
  readonly compaction: { readonly expiredBeforeMs: number; readonly maxKeys: number } | undefined;
  /**
   * Receives the offset that the comparison has reached, and the bytes that were compared since the last call. Only the first pass over the
   * log calls it.
   */
  readonly onProgress: (offset: number, bytes: number) => void;
}

export interface LogDifference {
  readonly code: "record-differs" | "record-missing" | "batch-differs" | "batch-damaged" | "transaction-differs";
  readonly offset: number;
  readonly message: string;
}

export interface ComparedLog {
  /** The number of offsets that could not be compared, because retention deleted them during the comparison. */
  readonly overtakenOffsets: number;
  /** The hash of the batches that both clusters have. It is null if some were compared record by record, or if there is a difference. */
  readonly sha256: string | null;
  readonly difference: LogDifference | undefined;
}

/** The read position in the log of one cluster, the link's source or the copy, while the two logs are compared. */
interface Head {
  readonly side: WhichCluster;
  readonly cursor: LogCursor;
  batch: LogBatch | undefined;
  /** The remaining records of `batch`, in reverse order. Undefined if the batch is not decoded. */
  records: DecodedRecord[] | undefined;
}

const CLUSTERS = ["source", "copy"] as const;
/**
 * A hole of at least this many offsets in a log is taken for the gap that a cluster link's failover leaves. A failover skips 2^32 offsets,
 * and no other hole is nearly as large.
 */
const LEAST_GAP_OFFSETS = 2 ** 31;

/** Compares one partition in both clusters. Rejects with a Trouble if one of them cannot be read. */
export async function compareLogs(comparison: LogComparison): Promise<ComparedLog> {
  const first = new Pass(comparison, ALL_KEYS);
  const result = await first.run();
  const slices = first.laterSlices;
  for (let slice = slices.pop(); slice !== undefined && result.difference === undefined; slice = slices.pop()) {
    const pass = new Pass({ ...comparison, onProgress: () => {} }, slice);
    const { difference } = await pass.run();
    if (difference !== undefined) return { ...result, difference };
    slices.push(...pass.laterSlices);
  }
  return result;
}

/**
 * Estimates where the copied records end in a partition that was failed over. The failover has skipped 2^32 offsets after them, and newer
 * records follow that gap. The result is an upper bound.
 */
export async function findGap(copy: ClusterView, topic: string, partition: number, bounds: Both<LogBounds>): Promise<number> {
  const probe = Math.max(bounds.source.end, bounds.copy.start);
  if (probe >= bounds.copy.end) return Math.min(bounds.source.end, bounds.copy.end);
  const next = await new LogCursor(copy, { ...bounds.copy, topic, partition, start: probe }).next();
  const behindGap = next?.baseOffset ?? bounds.copy.end;
  return behindGap - probe < LEAST_GAP_OFFSETS ? bounds.source.end : Math.min(bounds.source.end, behindGap - 2 * LEAST_GAP_OFFSETS);
}

class Pass {
  readonly #task: LogComparison;
  readonly #missing: MissingKeys;
  readonly #hash = createHash("sha256");
  /**
   * Holds, by producer id, the transactions that are aborted in the copied log but not in the source's, each as a difference to report. A
   * failover aborts open transactions, so such a mismatch can be harmless. It is reported only if the transaction's marker turns out to
   * have been copied from the source.
   */
  readonly #abortedHere = new Map<bigint, LogDifference>();
  #isHashed = true;
  /** All offsets below this one have been compared. */
  #position: number;

  constructor(task: LogComparison, slice: KeySlice) {
    this.#task = task;
    this.#missing = new MissingKeys(slice, task.compaction?.maxKeys ?? 0);
    this.#position = task.start;
  }

  get laterSlices(): KeySlice[] {
    return this.#missing.laterSlices;
  }

  async run(): Promise<ComparedLog> {
    let [{ bounds }, overtakenOffsets] = [this.#task, 0];
    for (;;) {
      try {
        const difference = (await this.#walk(bounds)) ?? (await this.#explainMissing());
        const sha256 = this.#isHashed && difference === undefined ? this.#hash.digest("hex") : null;
        return { overtakenOffsets, sha256, difference };
      } catch (error) {
        if (keepTrouble(error).code !== OUT_OF_LOG) throw error;
        // Retention has deleted records during the comparison, so the bounds are read again. The copy is read first, because its log start
        // follows the source's.
        const [copy, source] = [await this.#readBounds("copy"), await this.#readBounds("source")];
        if (copy.start <= bounds.copy.start && source.start <= bounds.source.start) throw error;
        bounds = { source: { ...bounds.source, start: source.start }, copy: { ...bounds.copy, start: copy.start } };
        const start = Math.min(this.#task.end, Math.max(source.start, this.#task.state === "linked" ? 0 : copy.start));
        overtakenOffsets += Math.max(0, start - this.#position);
        this.#position = Math.max(this.#position, start);
      }
    }
  }

  async #readBounds(side: WhichCluster): Promise<LogBounds> {
    const { views, topic, partition, bounds } = this.#task;
    return (await views[side].readBounds(topic))[partition] ?? bounds[side];
  }

  async #walk(bounds: Both<LogBounds>): Promise<LogDifference | undefined> {
    const { views, topic, partition, end, compaction, state } = this.#task;
    const start = this.#position;
    const [source, copy] = CLUSTERS.map((side): Head => {
      const range = { topic, partition, start: Math.max(start, bounds[side].start), stable: bounds[side].stable, end };
      return { side, cursor: new LogCursor(views[side], range), batch: undefined, records: undefined };
    }) as [Head, Head];
    for (;;) {
      [source.batch, copy.batch] = await Promise.all([source.batch ?? source.cursor.next(), copy.batch ?? copy.cursor.next()]);
      // After a failover, the copy of a compacted topic may end before the source does. That is not reported as a difference. The exact
      // offset at which copying stopped is unknown, because log compaction may have removed the last copied records.
      const isAtGap = state === "failed-over" && compaction !== undefined;
      if (copy.batch === undefined && (source.batch === undefined || isAtGap)) break;
      const isWhole = source.records === undefined && copy.records === undefined;
      const difference =
        isWhole && isSameBytes(source.batch?.bytes ?? null, copy.batch?.bytes ?? null)
          ? this.#passBatch(source, copy)
          : this.#passRecords(source, copy, start);
      if (difference !== undefined) return difference;
    }
    this.#position = end;
    return undefined;
  }

  #passBatch(source: Head, copy: Head): LogDifference | undefined {
    const batch = copy.batch!;
    const difference = this.#compareOutcomes(source.batch!, batch, Math.max(batch.baseOffset, this.#position));
    if (difference !== undefined) return difference;
    if (!this.#missing.isEmpty) {
      const damage = this.#decode(copy);
      if (damage !== undefined) return damage;
      this.#supersede(batch, copy.records!);
    }
    this.#hash.update(batch.bytes);
    this.#position = batch.nextOffset;
    this.#task.onProgress(this.#position, batch.bytes.length);
    for (const head of [source, copy]) [head.batch, head.records] = [undefined, undefined];
    return undefined;
  }

  /** Compares the current batch of the source with that of the copy, record by record, until one of the two batches has no records left. */
  #passRecords(source: Head, copy: Head, start: number): LogDifference | undefined {
    this.#isHashed = false;
    const heads = [source, copy].filter(({ batch }) => batch !== undefined);
    const damage = this.#decode(source) ?? this.#decode(copy);
    if (damage !== undefined) return damage;
    const baseOffset = Math.min(...heads.map(({ batch }) => batch!.baseOffset));
    while (heads.every(({ records }) => records!.length > 0)) {
      const offset = Math.min(...heads.map(({ records }) => Number(records!.at(-1)!.offset)));
      const holders = heads.filter(({ records }) => Number(records!.at(-1)!.offset) === offset);
      const [record, other] = holders.map(({ records }) => records!.pop()!);
      const difference =
        other === undefined ? this.#noteMissing(holders[0]!, record!) : this.#compareRecords(source.batch!, copy.batch!, record!, other);
      if (difference !== undefined) return difference;
      this.#position = offset + 1;
    }
    for (const head of heads.filter(({ records }) => records!.length === 0)) {
      if (!hasValidCrc(head.batch!, this.#task.codecs)) return this.#damaged(head, "its checksum is wrong");
      this.#task.onProgress(this.#position, head.side === "copy" ? head.batch!.bytes.length : 0);
      [head.batch, head.records] = [undefined, undefined];
    }
    // The two batches have equal records but different bytes. That is allowed in a compacted topic, whose batches get rewritten. It is also
    // allowed in the batch that contains the log start offset, from which a cluster may have removed the deleted records.
    if (this.#task.compaction !== undefined || baseOffset < start) return undefined;
    return { code: "batch-differs", offset: baseOffset, message: "the batches have equal records, but different bytes" };
  }

  #decode(head: Head): LogDifference | undefined {
    if (head.batch === undefined || head.records !== undefined) return undefined;
    try {
      head.records = decodeBatch(head.batch, this.#position, this.#task.codecs).reverse();
      return undefined;
    } catch (error) {
      return this.#damaged(head, keepTrouble(error).message);
    }
  }

  #damaged({ side, batch }: Head, detail: string): LogDifference {
    return { code: "batch-damaged", offset: batch!.baseOffset, message: `the batch of the ${side} is damaged: ${detail}` };
  }

  #compareRecords(sourceBatch: LogBatch, copyBatch: LogBatch, left: DecodedRecord, right: DecodedRecord): LogDifference | undefined {
    const offset = Number(left.offset);
    const part = findDifferentPart(left, right) ?? findDifferentOrigin(sourceBatch, copyBatch);
    if (part !== undefined) return { code: "record-differs", offset, message: `the records differ in their ${part}` };
    this.#supersede(copyBatch, [left]);
    return this.#compareOutcomes(sourceBatch, copyBatch, offset);
  }

  #compareOutcomes(source: LogBatch, copy: LogBatch, offset: number): LogDifference | undefined {
    if (copy.kind === "marker") return this.#abortedHere.get(copy.producerId);
    if (source.kind === copy.kind || source.kind === "open" || copy.kind === "open") return undefined;
    const message = `the transaction is ${source.kind} at the source, and ${copy.kind} in the copy`;
    const difference = { code: "transaction-differs", offset, message } as const;
    if (this.#task.state !== "failed-over" || copy.kind !== "aborted") return difference;
    this.#abortedHere.getOrInsert(copy.producerId, difference);
    return undefined;
  }

  #noteMissing({ side, batch }: Head, record: DecodedRecord): LogDifference | undefined {
    const { compaction } = this.#task;
    const missing = { offset: Number(record.offset), lacking: side === "source" ? "copy" : "source" } as const;
    if (compaction === undefined)
      return { code: "record-missing", offset: missing.offset, message: `the ${missing.lacking} lacks the record` };
    this.#supersede(batch!, [record]);
    // One cluster lacks this record of a compacted topic. That is harmless for a marker, an aborted record or a record without a key, all
    // of which log compaction may remove. It is also harmless in an open transaction, which may have been aborted since. But a committed
    // record with a key must have been replaced by a later record with the same key.
    if (batch!.kind !== "committed" || record.key === null) return undefined;
    if (record.value !== null || record.timestamp >= compaction.expiredBeforeMs) this.#missing.add(record.key, missing);
    return undefined;
  }

  #supersede({ kind }: LogBatch, records: readonly DecodedRecord[]): void {
    if (kind === "committed" || kind === "open") for (const { key } of records) this.#missing.supersede(key);
  }

  /**
   * Checks that log compaction explains each record that only one cluster has. It does if a later record has the same key. That later
   * record may lie beyond the compared range, so both logs are read to their current end. Returns a difference for the first missing record
   * that has no such successor.
   */
  async #explainMissing(): Promise<LogDifference | undefined> {
    const { views, topic, partition, end, codecs } = this.#task;
    for (const side of CLUSTERS) {
      if (this.#missing.isEmpty) return undefined;
      const bounds = await this.#readBounds(side);
      const cursor = new LogCursor(views[side], { ...bounds, topic, partition, start: Math.max(end, bounds.start) });
      for (let batch = await cursor.next(); batch !== undefined && !this.#missing.isEmpty; batch = await cursor.next())
        this.#supersede(batch, decodeBatch(batch, end, codecs));
    }
    const { first } = this.#missing;
    if (first === undefined) return undefined;
    const message = `the ${first.lacking} lacks the record, which is neither aborted, superseded nor an expired tombstone`;
    return { code: "record-missing", offset: first.offset, message };
  }
}

function findDifferentPart(left: DecodedRecord, right: DecodedRecord): string | undefined {
  if (!isSameBytes(left.key, right.key)) return "key";
  if (!isSameBytes(left.value, right.value)) return "value";
  if (left.timestamp !== right.timestamp) return "timestamp";
  const hasSameHeaders =
    left.headers.length === right.headers.length &&
    left.headers.every(({ key, value }, index) => key === right.headers[index]!.key && isSameBytes(value, right.headers[index]!.value));
  return hasSameHeaders ? undefined : "headers";
}

function findDifferentOrigin(left: LogBatch, right: LogBatch): string | undefined {
  if (left.producerId !== right.producerId || left.producerEpoch !== right.producerEpoch) return "producer";
  if ((left.kind === "marker") !== (right.kind === "marker")) return "type";
  return left.leaderEpoch === right.leaderEpoch ? undefined : "leader epoch";
}
