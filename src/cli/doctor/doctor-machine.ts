/** `weir doctor`: the checks that concern all brokers of this machine together. */
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import type { World } from "../../broker/world.ts";
import type { Config } from "../../config/config.ts";
import { isLoopbackHost } from "../../config/values.ts";
import { getWalKind } from "../../config/wal-kinds.ts";
import { findRelayPorts, formatPortRange } from "../../config/zones/relay-settings.ts";
import { inTime, refuseFullDisk } from "./doctor-checks.ts";
import { listPlaces } from "./doctor-ports.ts";
import { type Check, failedBy, ok } from "./doctor-rows.ts";

const CALLERS: Readonly<Record<string, string>> = {
  listeners: "clients",
  "http.listener": "monitoring and the console",
  "schema.registry.listener": "clients of the schema registry",
  "peer.listener": "other brokers",
};

/**
 * Returns a row that lists the TCP ports to open in a firewall, or no row if all listeners are on loopback. `configs` has the configuration
 * of each broker on this machine.
 */
export function namePortsToOpen(configs: readonly Config[]): readonly Check[] {
  const [first, last] = [configs[0]!, configs.at(-1)!];
  const lastPlaces = listPlaces(last);
  const hasPeers = first.get("cluster.brokers") === "many";
  const ranges = listPlaces(first).flatMap(({ setting, host, port }, at) => {
    if (isLoopbackHost(host) || (setting === "peer.listener" && !hasPeers)) return [];
    if (port === 0) return [`a random port for ${CALLERS[setting]} (give ${setting} a fixed port if there is a firewall)`];
    return [`${configs.length === 1 ? port : `${port}-${lastPlaces[at]!.port}`} for ${CALLERS[setting]}`];
  });
  const relayPorts = findRelayPorts(first);
  if (relayPorts !== undefined && hasPeers && first.listeners.some(({ host }) => !isLoopbackHost(host)))
    ranges.push(`${formatPortRange(relayPorts)} for clients of relays`);
  return ranges.length === 0 ? [] : [ok("ports to open", `TCP ${ranges.join(", ")}`)];
}

/**
 * Checks that the file system has room for all WAL files that this machine's brokers have yet to create. The files are in one folder.
 * `checkDevice` only checks that each one would fit alone.
 */
export async function checkRoomForWals(configs: readonly Config[], world: World, devices: readonly Check[]): Promise<readonly Check[]> {
  // If the check of a device has failed, its file system may hang, so it is not touched again.
  if (devices.some(({ check, verdict }) => check === "device" && verdict === "failed")) return [];
  const missing = configs.map(({ wal }) => getWalKind(wal)).filter(({ filePath }) => filePath !== undefined && !existsSync(filePath));
  if (missing.length < 2) return [];
  const path = missing[0]!.filePath!;
  const sizeBytes = missing.reduce((sum, { createSizeBytes = 0 }) => sum + createSizeBytes, 0);
  const what = `${missing.length} new WAL files in ${dirname(path)}`;
  try {
    await inTime(refuseFullDisk(`creating ${what}`, path, sizeBytes), world, `looking at ${path}`);
    return [];
  } catch (error) {
    return [failedBy("free space", error, "check the path and the permissions of this user")];
  }
}
