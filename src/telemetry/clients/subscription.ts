/**
 * A client metrics subscription (KIP-714), which says which clients push which metrics. `config/client-metrics-settings.ts` builds it from
 * the subscription's settings.
 */
import type { LinearPattern } from "../../base/linear-pattern.ts";

/** The attributes by which a subscription can select clients. */
export const CLIENT_ATTRIBUTES = [
  "client_instance_id",
  "client_id",
  "client_software_name",
  "client_software_version",
  "client_source_address",
  "client_source_port",
] as const;
export type ClientAttribute = (typeof CLIENT_ATTRIBUTES)[number];

export interface ClientMetricsSubscription {
  /** The prefixes of the metric names. "*" means all metrics. */
  readonly metrics: readonly string[];
  readonly intervalMs: number;
  /** The patterns that select clients. Each pattern must match the whole value of its client attribute. */
  readonly match: readonly (readonly [ClientAttribute, LinearPattern])[];
}
