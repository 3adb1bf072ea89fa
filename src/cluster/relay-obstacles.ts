/** Warns when `zone.relay` is set but this broker cannot proxy requests between zones. Otherwise only the bill would show it. */
import type { Config } from "../config/config.ts";
import type { Logger } from "../telemetry/telemetry.ts";

export interface RelayObstacleOptions {
  readonly config: Pick<Config, "get" | "rack">;
  readonly metadata: { onChange(listener: () => void): unknown };
  /** True if the cluster may have other brokers (`cluster.brokers=many`). */
  readonly isShared: boolean;
  readonly logger: Logger;
}

/**
 * Logs a warning for each reason why `zone.relay` has no effect, once. It checks again at each metadata change, because the setting may
 * change at run time.
 */
export function logRelayObstacles({ config, metadata, isShared, logger }: RelayObstacleOptions): void {
  const logged = new Set<string>();
  const log = (cause: "alone" | "rack", obstacle: string): void => {
    if (!logged.has(cause)) logger.warn("zone.relay-off", `zone.relay has no effect: ${obstacle}`, { cause });
    logged.add(cause);
  };
  const check = (): void => {
    if (config.get("zone.relay").trim() === "none") return;
    if (!isShared) log("alone", "this broker has cluster.brokers=one, so there is no other broker to relay requests to");
    else if (config.rack === undefined) log("rack", "this broker has no zone. Set broker.rack");
  };
  check();
  metadata.onChange(check);
}
