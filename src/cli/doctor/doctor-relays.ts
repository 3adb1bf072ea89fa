/** The checks of `weir doctor` that this machine's brokers can be relays. `doctor-peers.ts` connects to the running ones. */
import { tryReadFile } from "../../base/system/try-read-file.ts";
import type { Transport } from "../../base/transport.ts";
import { keepTrouble } from "../../base/trouble.ts";
import { NOBODY } from "../../broker/start/choose-http-port.ts";
import { listLiving } from "../../broker/start/migration.ts";
import { findOldRelays } from "../../broker/start/old-relays.ts";
import type { World } from "../../broker/world.ts";
import { listRelayObstacles, NO_RELAY_PORTS } from "../../cluster/relay-obstacles.ts";
import type { Config } from "../../config/config.ts";
import { formatPortRange, listRelayedListeners, type PortRange, tryParsePortRange } from "../../config/zones/relay-settings.ts";
import { isRunning } from "../../metadata/broker-status.ts";
import { NEWEST_FORMAT } from "../../metadata/cluster-format.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { listRelayPorts } from "../../metadata/maps/relay-ports.ts";
import { counted } from "../output.ts";
import { asksForRelaying } from "./doctor-cluster.ts";
import { listPlaces } from "./doctor-ports.ts";
import { type Check, failed, failedBy, ok, warning } from "./doctor-rows.ts";

export interface RelayMachine {
  /** The configuration of each broker on this machine. */
  readonly configs: readonly Config[];
  /** Undefined if there is no cluster yet. */
  readonly image: ClusterImage | undefined;
  /** The node ids of this machine's brokers, as far as they are known. */
  readonly ownNodeIds: ReadonlySet<number>;
}

type Listening = Pick<Transport, "listen">;

const [RELAYS, PORTS] = ["relays", "relay ports"];
/** A port stays reserved after its broker has gone, and a restarted broker may get a new id. */
const PORTS_FOR_EACH_ROUTE = 2;
/** While no broker of another zone runs, the cluster is taken to have two more machines like this one. */
const ASSUMED_MACHINES = 2;

export async function checkRelays(machine: RelayMachine, world: World): Promise<readonly Check[]> {
  const { configs, image, ownNodeIds } = machine;
  // This machine's brokers stop before they are upgraded.
  const isOther = ({ nodeId }: BrokerState): boolean => !ownNodeIds.has(nodeId);
  const refusal = image && (await findOldRelays(configs[0]!, image, (old) => listLiving(old.filter(isOther), image, world)));
  return [
    ...(refusal === undefined ? [] : [failedBy(RELAYS, refusal, "")]),
    ...checkRelaySettings(machine),
    ...checkRelayRange(machine, world.transport, tryReadFile),
  ];
}

/** A value of the cluster that turns relays off hides no mistake in the file, because an upgrade removes that value at its end. */
export function checkRelaySettings({ configs, image }: RelayMachine): readonly Check[] {
  const config = configs[0]!;
  const isOn = asksForRelaying(config, image);
  if (!isOn && config.get("zone.relay") === "none") return [];
  const obstacles = listRelayObstacles(config, config.get("cluster.brokers") === "many", image?.formatLevel ?? NEWEST_FORMAT);
  const rows = obstacles.map(({ cause, text, remedy }) =>
    (isOn && cause === NO_RELAY_PORTS.cause ? failed : warning)(RELAYS, text, remedy),
  );
  if (!isOn) {
    const remedy = "to turn them on, run `weir config unset broker all zone.relay`, but not before an upgrade is finished";
    rows.push(warning(RELAYS, "the cluster's zone.relay=none overrides this configuration, so there are no relays", remedy));
  }
  const relayed = listRelayedListeners(config);
  for (const { name, port } of config.advertisedListeners) {
    if (!relayed.includes(name) || config.listeners.some((bound) => bound.name === name && bound.port === port)) continue;
    const remedy = "forward zone.relay.ports to the same ports, or leave that listener out of zone.relay.listeners";
    rows.push(warning(RELAYS, `listener ${name} is behind a forwarded port, and relays advertise their ports unchanged`, remedy));
  }
  return rows.length > 0 ? rows : [ok(RELAYS, `for the clients of ${config.rack}, on the listeners ${relayed.join(", ")}`)];
}

/** `readFile` reads the kernel's settings. */
export function checkRelayRange(machine: RelayMachine, transport: Listening, readFile: typeof tryReadFile): readonly Check[] {
  const config = machine.configs[0]!;
  const range = tryParsePortRange(config.get("zone.relay.ports"));
  if (range === undefined || (config.get("zone.relay") === "none" && !asksForRelaying(config, machine.image))) return [];
  const named = formatPortRange(range);
  const taken = machine.configs.flatMap(listPlaces).filter(({ port }) => contains(range, port));
  if (taken.length > 0) {
    const detail = `${named} includes ${taken.map(({ setting, port }) => `${port} (${setting})`).join(", ")}`;
    return [failed(PORTS, detail, "choose another range, because a relay could take such a port while its broker restarts")];
  }
  const ephemeral = findEphemeralOverlap(range, readFile);
  const remedy = "choose a range below them, or add it to net.ipv4.ip_local_reserved_ports";
  const ofKernel =
    ephemeral && warning(PORTS, `${named} overlaps the ports of outgoing connections, ${formatPortRange(ephemeral)}`, remedy);
  return [judgeRoom(machine, range, transport), ...(ofKernel ? [ofKernel] : [])];
}

const contains = ({ from, to }: PortRange, port: number): boolean => port >= from && port <= to;

/** Returns the kernel's range of ephemeral ports, if the kernel may take one of them from `range`. */
function findEphemeralOverlap(range: PortRange, readFile: typeof tryReadFile): PortRange | undefined {
  const read = (name: string): string => readFile(`/proc/sys/net/ipv4/${name}`)?.trim() ?? "";
  const ephemeral = tryParsePortRange(read("ip_local_port_range").replace(/\s+/, "-"));
  if (ephemeral === undefined) return undefined;
  const reserved = read("ip_local_reserved_ports")
    .split(",")
    .flatMap((part) => tryParsePortRange(part.includes("-") ? part : `${part}-${part}`) ?? []);
  for (let port = Math.max(range.from, ephemeral.from); port <= Math.min(range.to, ephemeral.to); port++)
    if (!reserved.some((each) => contains(each, port))) return ephemeral;
  return undefined;
}

/** The machine needs ports for its part of the zone's routes. It should have enough for all, because the zone's other machines can fail. */
function judgeRoom(machine: RelayMachine, range: PortRange, transport: Listening): Check {
  const { configs, image, ownNodeIds } = machine;
  const config = configs[0]!;
  const others = (image?.brokers() ?? []).filter((broker) => isRunning(broker) && !ownNodeIds.has(broker.nodeId));
  const remote = others.filter(({ rack }) => rack !== undefined && rack !== config.rack).length;
  const neighbours = others.filter(({ rack }) => rack === config.rack).length;
  const listeners = Math.max(1, listRelayedListeners(config).length);
  const needed = Math.max(1, Math.ceil((remote * configs.length) / (configs.length + neighbours))) * listeners;
  const owners = remote || ASSUMED_MACHINES * configs.length;
  const wanted = PORTS_FOR_EACH_ROUTE * owners * listeners;
  const free = countFree(machine, range, wanted, transport);
  const demand = `${counted(owners, "broker")} in other zones and ${counted(listeners, "listener")}`;
  if (free >= wanted) return ok(PORTS, `${formatPortRange(range)} has enough free ports for ${demand}`);
  const detail = `${formatPortRange(range)} has ${counted(free, "free port")}, and should have ${wanted} for ${demand}`;
  return (free < needed ? failed : warning)(PORTS, detail, "widen zone.relay.ports, or choose a range that no other program uses");
}

/** Counts up to `most` ports that can be opened, or that this machine's relays have open. */
function countFree({ configs, image, ownNodeIds }: RelayMachine, { from, to }: PortRange, most: number, transport: Listening): number {
  const own = new Set((image === undefined ? [] : listRelayPorts(image)).flatMap(({ relay, port }) => (ownNodeIds.has(relay) ? port : [])));
  const relayed = listRelayedListeners(configs[0]!);
  const hosts = new Set(configs[0]!.listeners.flatMap(({ name, host }) => (relayed.includes(name) ? host : [])));
  const opens = (host: string, port: number): boolean => {
    try {
      transport.listen({ host, port, setting: "zone.relay.ports", backlog: 1 }, NOBODY).close();
      return true;
    } catch (error) {
      keepTrouble(error);
      return false;
    }
  };
  let free = 0;
  for (let port = from; port <= to && free < most; port++) if (own.has(port) || hosts.values().every((host) => opens(host, port))) free++;
  return free;
}
