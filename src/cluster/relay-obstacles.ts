/** Says why a broker is no relay although `zone.relay` asks for that. Otherwise only the bill would show it. */
import type { Config } from "../config/config.ts";
import { listOpenListeners } from "../config/zones/relay-settings.ts";
import { allows, FORMAT_FEATURE, FORMAT_LEVELS } from "../metadata/cluster-format.ts";
import type { Logger } from "../telemetry/telemetry.ts";

export interface RelayObstacle {
  readonly cause: "alone" | "rack" | "ports" | "format" | "login";
  readonly text: string;
  readonly remedy: string;
}

export interface RelayObstacleOptions {
  readonly config: Pick<Config, "get" | "rack" | "listeners">;
  readonly metadata: { readonly image: { readonly formatLevel: number }; onChange(listener: () => void): unknown };
  /** True if the cluster may have other brokers (`cluster.brokers=many`). */
  readonly isShared: boolean;
  readonly logger: Logger;
}

export const NO_RELAY_PORTS: RelayObstacle = {
  cause: "ports",
  text: "zone.relay.ports is not set",
  remedy: "set zone.relay.ports=19100-19199, and open those ports to the clients",
};

/** Returns undefined if the cluster's format allows relays. */
export function findFormatObstacle(formatLevel: number): RelayObstacle | undefined {
  if (allows({ formatLevel }, "relays")) return undefined;
  return {
    cause: "format",
    text: `relays need cluster format ${FORMAT_LEVELS.relays}, and the cluster has ${formatLevel}`,
    remedy: `when all brokers are upgraded, run \`weir features upgrade ${FORMAT_FEATURE}=${FORMAT_LEVELS.relays}\`; that ends the way back to 0.7.0`,
  };
}

/** Lists what would keep this broker, or one of its listeners, from relaying. It does not look at `zone.relay`. */
export function listRelayObstacles(
  config: RelayObstacleOptions["config"],
  isShared: boolean,
  formatLevel: number,
): readonly RelayObstacle[] {
  const ofPorts = config.get("zone.relay.ports") === "" ? NO_RELAY_PORTS : undefined;
  const open = listOpenListeners(config).join(", ");
  const obstacles: (RelayObstacle | false | undefined)[] = [
    !isShared && { cause: "alone", text: "this broker has cluster.brokers=one", remedy: "set cluster.brokers=many, or zone.relay=none" },
    isShared && config.rack === undefined && { cause: "rack", text: "this broker has no zone", remedy: "set broker.rack" },
    ofPorts,
    findFormatObstacle(formatLevel),
    open !== "" && {
      cause: "login",
      text: `these listeners get no relay ports, because they need no login and others do: ${open}`,
      remedy: "give them a login, or name the listeners that get ports in zone.relay.listeners",
    },
  ];
  return obstacles.filter((obstacle) => typeof obstacle === "object");
}

/** Logs a warning for each obstacle, once. It checks again at each metadata change, because `zone.relay` may change at run time. */
export function logRelayObstacles({ config, metadata, isShared, logger }: RelayObstacleOptions): void {
  let isLogged = false;
  const check = (): void => {
    if (isLogged || config.get("zone.relay").trim() === "none") return;
    isLogged = true;
    for (const { cause, text, remedy } of listRelayObstacles(config, isShared, metadata.image.formatLevel))
      logger.warn("zone.relay-off", `clients are not relayed: ${text}`, { cause, remedy });
  };
  check();
  metadata.onChange(check);
}
