/**
 * Keeps retention and log compaction from removing records that an Iceberg table lacks, for at most `table.hold.ms`. A table that does not
 * exist yet, or cannot be loaded, counts as having no records.
 *
 * A table is always a little behind, so most such delays are short, and are tracked only in memory. A longer delay is logged, and its start
 * times (`hold-marks.ts`) are written to the metadata log.
 */
import type { Clock } from "../../base/clock.ts";
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import { ignoreTrouble } from "../../base/trouble.ts";
import type { Config } from "../../config/config.ts";
import type { ClusterMetadata, TopicView } from "../../metadata/cluster-metadata.ts";
import { TABLE_BINDINGS } from "../../metadata/maps/table-bindings.ts";
import { type HoldKey, type HoldMark, TABLE_HOLDS } from "../../metadata/maps/table-holds.ts";
import type { RecordHold, Removal } from "../../partition/record-hold.ts";
import type { Counter, Logger, Metrics } from "../../telemetry/telemetry.ts";
import { findLapsedEnd, updateMarks } from "./hold-marks.ts";
import { TableOffsets, type TableOffsetsOptions } from "./table-offsets.ts";

export interface TableHoldOptions extends TableOffsetsOptions {
  readonly config: Pick<Config, "table">;
  readonly metadata: Pick<ClusterMetadata, "image" | "alterConfigs">;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly onBug: (error: unknown) => void;
}

interface Held {
  readonly marks: readonly HoldMark[];
  /**
   * The stored text of this delayed deletion, as it was last read from the metadata log. If that text changes, another leader of the
   * partition may have written it.
   */
  readonly storedText: string | undefined;
  /**
   * Records below this offset have waited for the Iceberg table for all of `table.hold.ms`. They may be deleted even though the table lacks
   * them.
   */
  readonly lapsedEnd: number;
}

const LONG_WAIT_MS = 600_000;
const NOTE_WITHIN_MS = 30_000;
/**
 * The maximum number of cached entries about deletions that wait for an Iceberg table. An evicted entry is reloaded from the metadata log.
 * Only a wait that began recently is not stored there, so little is lost.
 */
const MAX_HELD = 100_000;

export function declareHoldMetrics(metrics: Metrics): Readonly<Record<Removal, { readonly waits: Counter; readonly lapses: Counter }>> {
  const declare = (by: Removal) => ({
    waits: metrics.counter("weir_table_hold_waits_total", "Delays of retention or compaction for an Iceberg table.", { by }),
    lapses: metrics.counter("weir_table_hold_lapses_total", "Times that `table.hold.ms` expired before a table caught up.", { by }),
  });
  return { retention: declare("retention"), compaction: declare("compaction") };
}

export class TableHold implements Pick<RecordHold, "findLimit"> {
  readonly #options: TableHoldOptions;
  readonly #offsets: TableOffsets;
  readonly #counters: ReturnType<typeof declareHoldMetrics>;
  readonly #held = new BoundedMap<string, Held>(MAX_HELD);
  readonly #storing = new Set<string>();

  constructor(options: TableHoldOptions) {
    this.#options = options;
    this.#offsets = new TableOffsets(options);
    this.#counters = declareHoldMetrics(options.metrics);
  }

  async findLimit(topic: TopicView, partition: number, removal: Removal, wantedOffset: number): Promise<number> {
    const { config, metadata, clock, logger } = this.#options;
    const { offset, problem } = await this.#offsets.read(topic, partition, wantedOffset);
    const key: HoldKey = [topic.topicId, partition, removal];
    const times = { holdMs: config.table.holdMs, latestMs: clock.latestWallMs(), earliestMs: clock.earliestWallMs() };
    const before = this.#recall(key);
    const marks = updateMarks(before.marks, offset, wantedOffset, times);
    const lapsedEnd = findLapsedEnd(marks, times);
    if (marks.length === 0) this.#held.delete(key.join());
    else this.#held.set(key.join(), { ...before, marks, lapsedEnd });

    const fields = { topic: topic.name, partition, by: removal, tableOffset: offset, dueOffset: wantedOffset };
    const cause = problem === undefined ? "its Iceberg table lacks" : `its Iceberg table may lack (${problem})`;
    if (lapsedEnd < wantedOffset && offset < wantedOffset) this.#counters[removal].waits.add(1);
    if (lapsedEnd > before.lapsedEnd) {
      this.#counters[removal].lapses.add(1);
      logger.warn("table.hold-lapsed", `table.hold.ms has expired, so ${removal} removes a topic's records that ${cause}`, fields);
    }
    const isLong = marks.length > 0 && times.earliestMs - marks[0]![1] >= Math.min(LONG_WAIT_MS, times.holdMs / 8);
    const stored = TABLE_HOLDS.get(metadata.image, key) ?? [];
    const wanted = isLong ? marks : [];
    // Each mark records since when the records below an offset have been due for deletion. The marks are written to the metadata log only
    // if their number or the oldest time has changed. A higher offset in the newest mark alone is not worth a write.
    if (wanted.length !== stored.length || wanted[0]?.[1] !== stored[0]?.[1]) {
      if (stored.length === 0) logger.warn("table.holding", `${removal} keeps a topic's records that ${cause}`, fields);
      this.#store(key, wanted).catch(this.#options.onBug);
    }
    return Math.max(offset, lapsedEnd);
  }

  /**
   * Returns since when a partition's records have been due for deletion, but kept because an Iceberg table lacks them. The times come from
   * memory or from the metadata log. Times before the table's creation are left out, so a table that was dropped and created again gets the
   * full `table.hold.ms` to catch up.
   */
  #recall(key: HoldKey): Held {
    const { image } = this.#options.metadata;
    const storedText = TABLE_HOLDS.getText(image, key);
    const held = this.#held.get(key.join());
    const isCurrent = held !== undefined && (held.storedText === storedText || storedText === undefined);
    const marks = isCurrent ? held.marks : (TABLE_HOLDS.get(image, key) ?? []);
    const boundAtMs = TABLE_BINDINGS.get(image, key[0])?.boundAtMs ?? 0;
    // Each mark is the time since which some records have been due for deletion, and marks from before the table's creation are discarded.
    // So ignore a creation time that lies in the future. It would discard every new mark, and delay the deletion for longer than
    // `table.hold.ms`.
    const beganMs = boundAtMs > this.#options.clock.latestWallMs() ? 0 : boundAtMs;
    return { marks: marks.filter(([, sinceMs]) => sinceMs >= beganMs), storedText, lapsedEnd: held?.lapsedEnd ?? 0 };
  }

  /**
   * Writes to the metadata log since when a partition's records have been due for deletion. A failed write is repeated when retention or
   * compaction next checks the partition.
   */
  async #store(key: HoldKey, marks: readonly HoldMark[]): Promise<void> {
    const { metadata } = this.#options;
    if (this.#storing.has(key.join()) || metadata.image.getTopicById(key[0]) === undefined) return;
    this.#storing.add(key.join());
    const change = TABLE_HOLDS.change(metadata.image, TABLE_HOLDS.layout.resource(key), [[key, marks.length === 0 ? undefined : marks]]);
    await metadata.alterConfigs([change], NOTE_WITHIN_MS).catch(ignoreTrouble);
    this.#storing.delete(key.join());
  }
}
