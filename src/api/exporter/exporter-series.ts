/** The names and labels of kafka_exporter's metrics, and the series that one scrape collects for them. */
import type { ObservedFamily, Series } from "../../telemetry/telemetry.ts";

/** The maximum number of series of one metric on one broker. */
export const SERIES_MAX = 20_000;

const PARTITION = ["topic", "partition"];
const GROUP_TOPIC = ["consumergroup", "topic"];
const GROUP_PARTITION = [...GROUP_TOPIC, "partition"];

const METRICS = [
  ["kafka_brokers", [], "Brokers that are listed to clients."],
  ["kafka_broker_info", ["id", "address"], "1 for each of the brokers that are listed to clients."],
  ["kafka_topic_partitions", ["topic"], "The topic's partition count."],
  ["kafka_topic_partition_current_offset", PARTITION, "The high watermark."],
  ["kafka_topic_partition_oldest_offset", PARTITION, "The log start offset."],
  ["kafka_topic_partition_leader", PARTITION, "The leader's node id. Absent without a leader."],
  ["kafka_topic_partition_leader_is_preferred", PARTITION, "1 while the partition has a leader, which is always its first replica."],
  ["kafka_topic_partition_replicas", PARTITION, "Replicas that are listed to clients."],
  ["kafka_topic_partition_in_sync_replica", PARTITION, "Listed replicas that run, or 0 without a leader."],
  ["kafka_topic_partition_under_replicated_partition", PARTITION, "1 while the partition has no leader, or lists an absent broker."],
  ["kafka_consumergroup_members", ["consumergroup"], "The size of a group of any type."],
  ["kafka_consumergroup_current_offset", GROUP_PARTITION, "The committed offset, or -1 without one."],
  ["kafka_consumergroup_current_offset_sum", GROUP_TOPIC, "The sum of a group's offsets in a topic. A partition without one counts as -1."],
  ["kafka_consumergroup_lag", GROUP_PARTITION, "The high watermark minus the committed offset, or -1 without one."],
  ["kafka_consumergroup_lag_sum", GROUP_TOPIC, "The sum of the lags of partitions with a committed offset."],
  ["weir_group_lags_omitted", [], "Lags of partitions that are not exposed because there are too many."],
  ["weir_exporter_series_omitted", [], "Series of `kafka_*` metrics that are not exposed because there are too many."],
] as const;

type Name = (typeof METRICS)[number][0];

export class ExporterSeries {
  readonly #series = new Map<Name, Series[]>(METRICS.map(([name]) => [name, []]));
  #omitted = 0;
  #omittedLags = 0;

  add(name: Name, labels: Series["labels"], value: number): void {
    const series = this.#series.get(name)!;
    if (series.length < SERIES_MAX) {
      series.push({ labels, value });
      return;
    }
    this.#omitted++;
    if (name === "kafka_consumergroup_lag") this.#omittedLags++;
  }

  /** Returns the collected metrics. Call it once, after the last `add`. */
  finish(): ObservedFamily[] {
    this.add("weir_group_lags_omitted", {}, this.#omittedLags);
    this.add("weir_exporter_series_omitted", {}, this.#omitted);
    return METRICS.map(([name, labelNames, help]) => ({ name, type: "gauge", help, labelNames, series: this.#series.get(name)! }));
  }
}
