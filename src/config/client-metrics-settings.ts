/**
 * Validates and reads the settings of a client metrics subscription (KIP-714, `kafka-client-metrics.sh`). The checks and error messages are
 * those of Kafka's ClientMetricsConfigs.
 */
import { compilePattern, type LinearPattern } from "../base/linear-pattern.ts";
import { CLIENT_ATTRIBUTES, type ClientAttribute, type ClientMetricsSubscription } from "../telemetry/clients/subscription.ts";
import { findValueError, type SettingValueType } from "./checks/setting-checks.ts";
import { splitList } from "./values.ts";

export interface ClientMetricsSetting {
  readonly name: string;
  readonly type: Extract<SettingValueType, "int" | "list">;
  readonly default: string;
  readonly doc: string;
}

export const CLIENT_METRICS_SETTINGS: readonly ClientMetricsSetting[] = [
  { name: "interval.ms", type: "int", default: "300000", doc: "Metrics push interval in milliseconds" },
  { name: "match", type: "list", default: "", doc: "Client match criteria" },
  { name: "metrics", type: "list", default: "", doc: "Telemetry metric name prefix list" },
];

/** An invalid setting of a client metrics subscription. `kind` selects the error code, INVALID_REQUEST or INVALID_CONFIG. */
export interface ClientMetricsError {
  readonly kind: "request" | "config";
  readonly message: string;
}

const MIN_INTERVAL_MS = 100;
const MAX_INTERVAL_MS = 3_600_000;

/** Validates the complete set of settings of a client metrics subscription, and returns the first error. */
export function findClientMetricsError(configs: ReadonlyMap<string, string>): ClientMetricsError | undefined {
  for (const name of configs.keys()) {
    if (CLIENT_METRICS_SETTINGS.some((setting) => setting.name === name)) continue;
    return { kind: "request", message: `Unknown client metrics configuration: ${name}` };
  }
  for (const { name, type } of CLIENT_METRICS_SETTINGS) {
    const text = configs.get(name);
    if (text === undefined) continue;
    const error = findValueError(type, name, text, undefined);
    if (error !== undefined) return { kind: "config", message: error };
    if (type === "list" && splitList(text).includes(""))
      return { kind: "config", message: `Configuration '${name}' values must not be empty.` };
  }
  const interval = Number(configs.get("interval.ms") ?? MAX_INTERVAL_MS);
  if (interval < MIN_INTERVAL_MS || interval > MAX_INTERVAL_MS) {
    return { kind: "request", message: `Invalid value ${interval} for interval.ms, interval must be between 100 and 3600000 (1 hour)` };
  }
  const wrong = splitList(configs.get("match") ?? "").find((text) => parseMatch(text) === undefined);
  return wrong === undefined ? undefined : { kind: "config", message: `Illegal client matching pattern: ${wrong}` };
}

export function readClientMetricsSubscription(configs: ReadonlyMap<string, string>): ClientMetricsSubscription {
  const get = (name: string): string =>
    configs.get(name) ?? CLIENT_METRICS_SETTINGS.find((setting) => setting.name === name)?.default ?? "";
  return {
    metrics: splitList(get("metrics")),
    intervalMs: Number(get("interval.ms")),
    match: splitList(get("match")).flatMap((text) => [parseMatch(text)].filter((match) => match !== undefined)),
  };
}

/** Parses a match such as "client_id=shop-.*". */
function parseMatch(text: string): readonly [ClientAttribute, LinearPattern] | undefined {
  const [name = "", expression = "", ...rest] = text.split("=").map((part) => part.trim());
  const attribute = CLIENT_ATTRIBUTES.find((known) => known === name);
  if (attribute === undefined || expression === "" || rest.length > 0) return undefined;
  const pattern = compilePattern(expression);
  return pattern.kind === "pattern" ? [attribute, pattern] : undefined;
}
