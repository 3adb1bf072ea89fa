/**
 * Log events and metrics that were renamed, as new name and older name. Scripts and dashboards may still use the older name, so the
 * logger writes each such line under both names, and /metrics shows each such metric under both. Other code uses only the new name.
 */
const EVENT_PAIRS = [
  ["balance.wanted", "share.wanted"],
  ["balance.taken", "share.taken"],
] as const;

export type OlderEventName = (typeof EVENT_PAIRS)[number][1];

export const OLDER_EVENT_NAMES: ReadonlyMap<string, OlderEventName> = new Map(EVENT_PAIRS);

export const OLDER_METRIC_NAMES: ReadonlyMap<string, string> = new Map([["weir_balance_partitions_total", "weir_share_partitions_total"]]);
