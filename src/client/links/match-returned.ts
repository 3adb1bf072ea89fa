/**
 * `weir link return` takes the records that a mirror topic has received since its promotion, and writes them back to the link's source
 * cluster. This file finds out which of those records the source already has, using only the two logs.
 *
 * All batches that are written back carry one producer id, which is derived from the promotion. So a write by any other producer is
 * detected. The source's records are matched with this cluster's by their content.
 */
import { createHash } from "node:crypto";
import type { DecodedRecord } from "../../protocol/records.ts";
import type { Both, LogBounds, WhichCluster } from "./cluster-view.ts";
import { type LinkClusters, refusal } from "./link-clusters.ts";
import { decodeBatch, type LogBatch, LogCursor } from "./log-cursor.ts";

export interface PromotedPartition {
  readonly topic: string;
  readonly partition: number;
  /** The end offset that the partition had in both clusters when its topic was promoted, that is, made writable in this cluster. */
  readonly switchedAt: number;
  readonly bounds: Both<LogBounds>;
  readonly producerId: bigint;
  readonly isCompacted: boolean;
  /** Whether the source overwrites the timestamps of appended records. */
  readonly isRestamped: boolean;
}

export interface ReturnedSoFar {
  /** The offset, in this cluster, of the first record that the source cluster lacks. It is the end offset if the source lacks none. */
  readonly nextOffset: number;
  /** The producer epoch and the sequence number for the next batch that is written back to the source cluster. */
  readonly producerEpoch: number;
  readonly sequence: number;
  /** Whether any record that was written back has another offset at the source than in this cluster. */
  readonly isShifted: boolean;
  /**
   * Maps each requested offset of this cluster, up to `nextOffset`, to the source's offset from which a consumer would read the same
   * records.
   */
  readonly translated: ReadonlyMap<number, number>;
}

interface Fingerprint {
  readonly offset: number;
  readonly digest: string;
}

const SEQUENCES = 2 ** 31;
/**
 * How many of this cluster's records are searched, at most, to find the match for one record of the source. A search is needed where log
 * compaction has removed records at the source.
 */
const MAX_LOOK_AHEAD = 500_000;

/**
 * Returns the producer id with which `weir link return` writes a partition's records back to the source. Every run derives the same id. It
 * is far above the ids that clusters assign, and below 2^53.
 */
export function deriveProducerId(clusterId: string, topic: string, partition: number, switchedAt: number): bigint {
  const digest = createHash("sha256")
    .update(JSON.stringify([clusterId, topic, partition, switchedAt]))
    .digest();
  return 3n * 2n ** 51n + (digest.readBigUInt64BE() >> 13n);
}

export const addToSequence = (sequence: number, count: number): number => (sequence + count) % SEQUENCES;

/** Yields the batches of one of the two clusters, from the offset `start` on. */
export async function* readBatches(
  { views }: LinkClusters,
  promoted: PromotedPartition,
  side: WhichCluster,
  start: number,
): AsyncGenerator<LogBatch> {
  const { topic, partition, bounds } = promoted;
  const cursor = new LogCursor(views[side], { ...bounds[side], topic, partition, start: Math.max(start, bounds[side].start) });
  for (let batch = await cursor.next(); batch !== undefined; batch = await cursor.next()) yield batch;
}

export function writtenByOthers({ topic, partition }: PromotedPartition, offset: number) {
  const message = `somebody else has written to ${topic}-${partition} at the source since the promotion, at offset ${offset}`;
  return refusal("source-written", message, "stop that producer; the two logs have to be merged by hand");
}

/**
 * Finds how far `weir link return` has written a promoted partition back to the source, by matching the source's newer records with this
 * cluster's. `asked` are offsets of this cluster to translate to the source's offsets, such as those of consumer groups. Rejects with a
 * Trouble if a record at the source has no match.
 */
export async function matchReturned(
  clusters: LinkClusters,
  promoted: PromotedPartition,
  asked: readonly number[] = [],
): Promise<ReturnedSoFar> {
  const { switchedAt, bounds, producerId } = promoted;
  const unmatched = (offset: number) => {
    const message = `offset ${offset} of ${promoted.topic}-${promoted.partition} at the source cannot be matched with a record of this cluster`;
    return refusal("return-unmatched", message, "records were deleted or replaced since the promotion; the logs have to be merged by hand");
  };
  const own = new OwnRecords(clusters, promoted);
  const waiting = asked.toSorted((left, right) => right - left);
  const translated = new Map<number, number>();
  let [expected, holes, producerEpoch, sequence, isShifted] = [switchedAt, 0, 0, 0, false];
  let mayBeGone = promoted.isCompacted || bounds.copy.start > switchedAt;
  for await (const batch of readBatches(clusters, promoted, "source", switchedAt)) {
    if (batch.producerId !== producerId) throw writtenByOthers(promoted, batch.baseOffset);
    [producerEpoch, sequence] = [batch.producerEpoch, addToSequence(batch.baseSequence, batch.nextOffset - batch.baseOffset)];
    for (const record of decodeBatch(batch, switchedAt, clusters.codecs)) {
      const { offset, digest } = takeFingerprint(record, promoted);
      [holes, expected] = [holes + offset - expected, offset + 1];
      // `holes` counts the offsets that are missing at the source before this record. Each stands for a record that was written back to the
      // source and then deleted there. So skip that many of this cluster's records, unless they may be gone from this cluster too
      // (`mayBeGone`).
      if (!mayBeGone) for (; holes > 0; holes--) await own.take();
      const index = await own.find(digest, Math.min(holes, MAX_LOOK_AHEAD));
      if (index === undefined && (!mayBeGone || holes > MAX_LOOK_AHEAD)) throw unmatched(offset);
      if (index === undefined) continue;
      for (let skipped = 0; skipped < index; skipped++) await own.take();
      const origin = (await own.take())!.offset;
      while (waiting.length > 0 && waiting.at(-1)! <= origin) translated.set(waiting.pop()!, offset);
      [holes, mayBeGone] = [holes - index, promoted.isCompacted];
      isShifted ||= origin !== offset;
    }
  }
  if (expected !== bounds.source.end) throw unmatched(Math.min(expected, bounds.source.end));
  const nextOffset = (await own.take())?.offset ?? bounds.copy.stable;
  for (const offset of waiting) if (offset <= nextOffset || nextOffset === bounds.copy.end) translated.set(offset, bounds.source.end);
  return { nextOffset, producerEpoch, sequence, isShifted, translated };
}

function takeFingerprint({ offset, timestamp, key, value, headers }: DecodedRecord, { isRestamped }: PromotedPartition): Fingerprint {
  const parts = [key, value, ...headers.map((header) => header.value)];
  const shape = [isRestamped ? "" : String(timestamp), headers.map((header) => header.key), parts.map((part) => part?.length)];
  const hash = createHash("sha256").update(JSON.stringify(shape));
  for (const part of parts) if (part !== null) hash.update(part);
  return { offset: Number(offset), digest: hash.digest("base64") };
}

/** Reads the committed records that this cluster has appended to a partition since its mirror topic was promoted. */
class OwnRecords {
  readonly #clusters: LinkClusters;
  readonly #promoted: PromotedPartition;
  readonly #batches: AsyncGenerator<LogBatch>;
  /** Fingerprints of the records that were read ahead but not yet consumed by `take`. The key counts the records from 0, in log order. */
  readonly #ahead = new Map<number, Fingerprint>();
  /** An index of `#ahead` by the hash of a record's content. If several records have the same hash, it points to the last one. */
  readonly #numbers = new Map<string, number>();
  #takenCount = 0;

  constructor(clusters: LinkClusters, promoted: PromotedPartition) {
    this.#clusters = clusters;
    this.#promoted = promoted;
    this.#batches = readBatches(clusters, promoted, "copy", promoted.switchedAt);
  }

  /**
   * Searches the records that `take` has not returned yet for one with this digest. Returns how many records come before it, or undefined
   * if there is none within `most`.
   */
  async find(digest: string, most: number): Promise<number | undefined> {
    await this.#readAhead(most + 1);
    if (this.#ahead.get(this.#takenCount + most)?.digest === digest) return most;
    const index = (this.#numbers.get(digest) ?? Number.POSITIVE_INFINITY) - this.#takenCount;
    return index <= most ? index : undefined;
  }

  async take(): Promise<Fingerprint | undefined> {
    await this.#readAhead(1);
    const first = this.#ahead.get(this.#takenCount);
    if (first === undefined) return undefined;
    if (this.#numbers.get(first.digest) === this.#takenCount) this.#numbers.delete(first.digest);
    this.#ahead.delete(this.#takenCount++);
    return first;
  }

  async #readAhead(count: number): Promise<void> {
    const { switchedAt, bounds } = this.#promoted;
    while (this.#ahead.size < count) {
      const { value: batch, done } = await this.#batches.next();
      if (done || batch.baseOffset >= bounds.copy.stable) return;
      if (batch.kind !== "committed") continue;
      for (const record of decodeBatch(batch, Math.max(switchedAt, bounds.copy.start), this.#clusters.codecs)) {
        const [number, fingerprint] = [this.#takenCount + this.#ahead.size, takeFingerprint(record, this.#promoted)];
        this.#ahead.set(number, fingerprint);
        this.#numbers.set(fingerprint.digest, number);
      }
    }
  }
}
