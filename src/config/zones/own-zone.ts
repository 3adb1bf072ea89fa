/** The default of `broker.rack`, which is the zone of the machine's own address in `zone.subnets`. */
import { mayBeLate, mistake } from "../../base/trouble.ts";
import type { Config } from "../config.ts";
import { isEveryInterface } from "../values.ts";
import { findZoneOf, readZoneSubnets } from "./zone-settings.ts";

/**
 * Returns the zone of the address that the first listener binds, or else the zone of `addresses`, which are the machine's. Returns
 * undefined if there is none. The zone is never guessed, because a wrong one could put both replicas of a WAL into one zone. So this throws
 * Trouble "config-bad-value" if the WAL needs a zone, and the subnets do not name exactly one.
 */
export function findOwnZone(config: Pick<Config, "get" | "listeners" | "walRemote">, addresses: readonly string[]): string | undefined {
  const subnets = readZoneSubnets(config);
  if (subnets.length === 0) return undefined;
  const listZones = (hosts: readonly string[]): string[] => [...new Set(hosts.flatMap((host) => findZoneOf(host, subnets) ?? []))];
  const bound = config.listeners.slice(0, 1).flatMap(({ host }) => (isEveryInterface(host) ? [] : listZones([host])));
  const zones = bound.length > 0 ? bound : listZones(addresses);
  if (zones.length === 1) return zones[0];
  if (config.walRemote === undefined || config.walRemote.kind === "bucket") return undefined;
  const problem = zones.length === 0 ? "are in no subnet of zone.subnets" : `are in the zones ${zones.join(" and ")} of zone.subnets`;
  const refusal = mistake(
    "config-bad-value",
    `this broker's zone is unknown, because the addresses of its machine (${addresses.join(", ")}) ${problem}`,
    "correct zone.subnets, or set broker.rack",
  );
  // After a boot, an interface may get its address later than the service starts.
  throw zones.length === 0 ? mayBeLate(refusal) : refusal;
}
