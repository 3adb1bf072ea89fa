/**
 * The metrics of Iceberg tables, by topic. Only a table's current committer reports its gauges. Every broker that has been its committer
 * keeps reporting its own counters.
 */
import type { Metrics } from "../../telemetry/telemetry.ts";
import type { CommitterState } from "./table-committer.ts";
import type { TableCounts } from "./table-journal.ts";

const MAX_SERIES = 5_000;

export interface MeasuredTable {
  readonly topic: string;
  readonly counts: TableCounts;
  /** This is undefined if this broker is not the table's committer at present. */
  readonly state: CommitterState | undefined;
}

const hasStopped = ({ trouble }: CommitterState): boolean => trouble?.retryable === false;
/**
 * Returns the table's lag for the metrics. If the lag is unknown, it returns the time since this broker began trying to commit to the
 * table. So an alert on the lag also fires for a table that cannot even be loaded.
 */
const getLagMs = ({ lag, ageMs }: CommitterState): number => lag?.ms ?? ageMs;

export function declareTableMetrics(metrics: Metrics, listTables: () => readonly MeasuredTable[]): void {
  const rank = ({ state }: MeasuredTable) => (state === undefined ? -1 : hasStopped(state) ? Number.MAX_VALUE : getLagMs(state));
  const declare = (name: string, help: string, read: (table: MeasuredTable) => number | undefined): void =>
    metrics.observedSeries(name, help, ["topic"], () => {
      const tables = listTables();
      const shown = tables.length <= MAX_SERIES ? tables : tables.toSorted((left, right) => rank(right) - rank(left)).slice(0, MAX_SERIES);
      return shown.flatMap((table) => {
        const value = read(table);
        return value === undefined ? [] : { labels: { topic: table.topic }, value };
      });
    });
  const gauge = (name: string, help: string, read: (state: CommitterState) => number | undefined): void =>
    declare(name, help, ({ state }) => state && read(state));
  const counter = (name: string, help: string, field: keyof TableCounts): void => declare(name, help, ({ counts }) => counts[field]);

  gauge(
    "weir_table_lag_seconds",
    "The age of the oldest uploaded offset that an Iceberg table lacks. If the table cannot be loaded, the time since the first attempt.",
    (state) => getLagMs(state) / 1000,
  );
  gauge("weir_table_lag_offsets", "Uploaded offsets that an Iceberg table lacks.", ({ lag }) => lag?.offsets);
  gauge(
    "weir_table_interval_seconds",
    "An Iceberg table's `weir.table.interval.ms`. That much lag is normal.",
    ({ settings }) => settings.intervalMs / 1000,
  );
  gauge("weir_table_stopped", "1 if an Iceberg table has stopped. See `weir table describe`.", (state) => Number(hasStopped(state)));
  gauge("weir_table_files", "Data files and delete files in an Iceberg table's current snapshot.", ({ version }) => version?.totals.files);
  gauge("weir_table_size_bytes", "The size of the files in an Iceberg table's current snapshot.", ({ version }) => version?.totals.bytes);
  counter("weir_table_commits_total", "Commits to an Iceberg table, with new rows or merged files.", "commits");
  counter("weir_table_conflicts_total", "Commits that were retried because the Iceberg table had changed.", "conflicts");
  counter("weir_table_merged_files_total", "Files that merges have replaced in an Iceberg table.", "mergedFiles");
  counter("weir_table_error_rows_total", "Rows of records that could not be decoded. They have the column `_kafka_error`.", "errorRows");
  counter("weir_table_gap_offsets_total", "Offsets that a topic deleted or compacted before they reached its Iceberg table.", "gapOffsets");
  counter("weir_table_upkeep_failures_total", "Failed merges and cleanups of an Iceberg table. They are retried.", "upkeepFailures");
}
