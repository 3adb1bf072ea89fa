/**
 * The share group metrics of a partition leader. The lag metric is in `state/stored-lag.ts`.
 *
 * A share-partition without members is unloaded from memory, but the age of its oldest unfinished record must still be reported. So that
 * record's offset is remembered here. It is forgotten when the partition moves or the broker stops, and `Shares.watch` then looks it up
 * again.
 */
import { BoundedMap } from "../base/collections/bounded-map.ts";
import type { SharePartitionKey } from "../coordinator/share-state-port.ts";
import { readStoredBatch } from "../partition/batch/batch-layout.ts";
import { copySlice } from "../partition/batch/stored-batches.ts";
import type { PartitionLog } from "../partition/partition-log.ts";
import { viewOf } from "../protocol/big-endian.ts";
import { BATCH_HEADER_BYTES } from "../protocol/record-batch.ts";
import type { Series } from "../telemetry/telemetry.ts";
import type { SharePartition } from "./share-partition.ts";
import type { ShareParts } from "./share-parts.ts";
import type { Loss, Outcome } from "./window.ts";

/** The maximum number of series of each metric, as for the lag of consumer groups. */
const MAX_SERIES = 5_000;
const OUTCOMES: readonly Outcome[] = ["accepted", "released", "rejected", "expired", "abandoned", "gap"];
const LOSSES: readonly Loss[] = ["delivery_limit", "retention"];
const MAX_COUNTED = Math.floor(MAX_SERIES / OUTCOMES.length);
/**
 * The metric for the age of a share group's oldest unfinished record needs that record's timestamp from the log. At most this many such
 * reads run at once.
 */
const MAX_OPEN_READS = 8;

type Counted = Outcome | Loss | "malformed";

interface Counts {
  readonly key: SharePartitionKey;
  readonly values: Partial<Record<Counted, number>>;
}

interface Position {
  readonly key: SharePartitionKey;
  readonly log: PartitionLog;
  readonly oldest: { readonly offset: number; readonly dueMs: number };
  /**
   * Whether `oldest.dueMs`, the delivery time of the oldest unfinished record, is known. It is false until that record has been read. With
   * delayed delivery, such a record may not be due yet.
   */
  readonly hasDue: boolean;
}

export interface ShareMetricsSources {
  listPartitions(): readonly SharePartition[];
  readonly sessions: { readonly size: number };
  readonly deferred: { readonly count: number };
  readonly memory: { readonly bytes: number };
}

const nameOf = ({ groupId, topicId, partition }: SharePartitionKey): string => `${topicId}:${partition}:${groupId}`;

export class ShareMetrics {
  readonly #parts: ShareParts;
  readonly #sources: ShareMetricsSources;
  /**
   * The counts of delivery outcomes for each pair of a topic and a share group. If there are too many pairs, the least recently loaded one
   * is evicted.
   */
  readonly #counts = new BoundedMap<string, Counts>(MAX_COUNTED);
  readonly #unloaded = new Map<string, Position>();
  /** The offset and timestamp of each share-partition's oldest unfinished record, as they were last read from the log. */
  readonly #times = new Map<string, { readonly offset: number; readonly timestampMs: number }>();
  #openReads = 0;

  constructor(parts: ShareParts, sources: ShareMetricsSources) {
    this.#parts = parts;
    this.#sources = sources;
    const { metrics } = parts;
    metrics.observedSeries(
      "weir_share_oldest_unfinished_seconds",
      "Age of the oldest record that is due and that a share group has not finished. 0 if there is none.",
      ["group", "topic", "partition"],
      () => this.#listAges(),
    );
    metrics.observedSeries(
      "weir_share_deliveries_total",
      "Deliveries to share groups by their end: accepted, released, rejected, expired (the lock), abandoned (the share session ended) or gap.",
      ["group", "topic", "outcome"],
      () => this.#listCounts(OUTCOMES, "outcome"),
    );
    metrics.observedSeries(
      "weir_share_unprocessed_records_total",
      "Records that a share group ended without a member's decision, by cause: delivery_limit or retention.",
      ["group", "topic", "cause"],
      () => this.#listCounts(LOSSES, "cause"),
    );
    metrics.observedSeries(
      "weir_share_malformed_delays_total",
      "Records that were due at once because their header weir.deliver-at is not a number.",
      ["group", "topic"],
      () => this.#listCounts(["malformed"]),
    );
    metrics.observedGauge("weir_share_sessions", "Share sessions held.", () => sources.sessions.size);
    metrics.observedGauge(
      "weir_share_partitions",
      "Partitions of share groups whose window is in memory.",
      () => sources.listPartitions().length,
    );
    metrics.observedGauge(
      "weir_share_deferred_records",
      "Records that wait in memory for their time of delivery.",
      () => sources.deferred.count,
    );
    metrics.observedGauge("weir_share_loaded_bytes", "Batches that were read ahead for share groups.", () => sources.memory.bytes);
  }

  counterOf(key: SharePartitionKey): (what: Counted, records: number) => void {
    const name = `${key.topicId}:${key.groupId}`;
    const counts = this.#counts.get(name) ?? { key, values: {} };
    this.#counts.set(name, counts);
    return (what, records) => {
      counts.values[what] = (counts.values[what] ?? 0) + records;
    };
  }

  remember(partition: SharePartition): void {
    const position = findPosition(partition);
    if (position === undefined) return;
    this.#unloaded.set(nameOf(partition.key), position);
    if (this.#unloaded.size > MAX_SERIES) this.forget(this.#unloaded.values().next().value!.key);
  }

  /**
   * Returns true if the age of a share-partition's oldest unfinished record is unknown, so that the share-partition should be loaded to
   * find it. Returns false if the age could not be remembered, because `MAX_SERIES` unloaded share-partitions are already tracked.
   */
  lacksAge(key: SharePartitionKey, log: PartitionLog, isDelayed: boolean): boolean {
    const position = this.#unloaded.get(nameOf(key));
    return position === undefined ? this.#unloaded.size < MAX_SERIES : position.log !== log || (isDelayed && !position.hasDue);
  }

  forget(key: SharePartitionKey): void {
    this.#unloaded.delete(nameOf(key));
    this.#times.delete(nameOf(key));
  }

  #listAges(): Series[] {
    for (const { key, log } of this.#unloaded.values()) if (!this.#parts.partitions.isCurrent(log)) this.forget(key);
    const positions = new Map(this.#unloaded);
    for (const position of this.#sources.listPartitions().map(findPosition))
      if (position !== undefined) positions.set(nameOf(position.key), position);
    return [...positions.values()].slice(-MAX_SERIES).flatMap((position) => {
      const labels = this.#label(position.key);
      const value = position.log.isServing ? this.#findAgeS(position) : undefined;
      return labels === undefined || value === undefined ? [] : { labels: { ...labels, partition: String(position.key.partition) }, value };
    });
  }

  #listCounts(counted: readonly Counted[], label?: string): Series[] {
    return [...this.#counts.values()].flatMap(({ key, values }) => {
      const labels = this.#label(key);
      if (labels === undefined) return [];
      return counted.map((what) => ({ labels: label === undefined ? labels : { ...labels, [label]: what }, value: values[what] ?? 0 }));
    });
  }

  #label({ groupId, topicId }: SharePartitionKey): Record<string, string> | undefined {
    const topic = this.#parts.metadata.image.getTopicById(topicId);
    return topic && { group: groupId, topic: topic.name };
  }

  /**
   * Returns the age in seconds of the share group's oldest unfinished record, going by the highest timestamp in its batch. If that batch is
   * not in memory, it is read in the background for the next metrics scrape. This scrape then uses the timestamp that was read last.
   */
  #findAgeS({ key, log, oldest }: Position): number | undefined {
    const offset = Math.max(oldest.offset, log.logStartOffset);
    if (offset >= log.highWatermark) {
      this.#times.delete(nameOf(key));
      return 0;
    }
    if (this.#times.get(nameOf(key))?.offset !== offset) this.#readTime(key, log, offset);
    const known = this.#times.get(nameOf(key));
    return known && Math.max(0, this.#parts.clock.wallMs() - Math.max(known.timestampMs, oldest.dueMs)) / 1000;
  }

  #readTime(key: SharePartitionKey, log: PartitionLog, offset: number): void {
    const limits = { endOffset: log.highWatermark, maxBytes: 0, atLeastOneBatch: true, emptyBatchBytes: BATCH_HEADER_BYTES };
    const note = (bytes: Uint8Array): void => {
      const timestampMs = bytes.length === 0 ? -1 : readStoredBatch(viewOf(bytes), 0).maxTimestampMs;
      if (timestampMs >= 0 && log.isServing) this.#times.set(nameOf(key), { offset, timestampMs });
    };
    const header = new Uint8Array(BATCH_HEADER_BYTES);
    const slice = log.tryRead(offset, limits);
    const isCopied = slice !== undefined && slice.sizeBytes > 0 && slice.tryCopy(0, header.length, header, 0);
    slice?.release();
    if (isCopied) note(header);
    else if (this.#openReads < MAX_OPEN_READS) {
      this.#openReads += 1;
      log
        .read(offset, limits)
        .then((read) => copySlice(read).finally(() => read.release()))
        // A failed read is ignored, because the next scrape tries again.
        .then(note, () => {})
        .finally(() => this.#openReads--)
        .catch(this.#parts.onBug);
    }
  }
}

function findPosition({ key, log, window }: SharePartition): Position | undefined {
  return window && { key, log, oldest: window.oldest, hasDue: window.hasDue };
}
