/**
 * Derives each broker's configuration when one `weir start` runs several brokers (`brokers=N|auto`). Node ids and ports count up, each WAL
 * has a place of its own, and memory and cores are divided. Everything else is the same for all.
 */

import { formatHostAndPort } from "../base/ip-address.ts";
import type { BrokerConfig } from "./broker-config.ts";
import type { Config, HttpListenerConfig, ListenerConfig } from "./config.ts";
import { deriveMemoryDefaults } from "./limits.ts";
import { listHttpListeners } from "./security/http-listeners.ts";
import { listDevices, renderWalSides } from "./storage-urls.ts";
import { deriveWorkerCount } from "./tables/read-table-config.ts";
import { badValue, MOST_BROKERS, parseBrokerCount } from "./values.ts";
import { getWalKind } from "./wal-kinds.ts";

export interface Machine {
  /** The number of cores that this process may use. */
  readonly cores: number;
  readonly memoryLimitBytes: number;
}

export interface BrokerShare {
  readonly nodeId: number;
  /** Each entry is "KEY=VALUE". They override the configuration that they were derived from. */
  readonly overrides: readonly string[];
}

/** Maps each listed device to the node id in its header. */
export type DeviceOwners = ReadonlyMap<string, number>;

/** The cores for each broker with `auto`. A busy broker uses about four cores: event loop, compression, WAL and TLS. */
const CORES_PER_BROKER = 4;
/** The memory for each broker with `auto`. With less, a broker accepts only small batches (`limits.ts`). */
const BYTES_PER_BROKER = 1024 ** 3;
const LARGEST_PORT = 65535;

/**
 * Returns one share for each broker. The list is empty for a single broker, which uses the configuration unchanged. `auto` has a share even
 * for one broker, because the cluster may have had more on a larger machine. Throws Trouble "config-bad-value".
 */
export function shareAmongBrokers(config: BrokerConfig, machine: Machine, owners: DeviceOwners = new Map()): readonly BrokerShare[] {
  const asked = parseBrokerCount(config.get("brokers"), config.sourceOf("brokers"));
  const count = asked === "auto" ? chooseCount(config, machine) : asked;
  if (asked === 1) return [];
  if (config.objectStore.keptIn === "memory") {
    if (asked === "auto") return [];
    const store = `object.store=memory: (${config.sourceOf("object.store")})`;
    throw badValue(
      "brokers",
      config.get("brokers"),
      `1 with ${store}, because several brokers share one object store, and this one is the memory of a single process`,
      config.sourceOf("brokers"),
    );
  }
  checkPorts(config, count);
  const wals = listWals(config, count, owners);
  const memoryBytes = machine.memoryLimitBytes / count;
  const workers = deriveWorkerCount(machine.cores / count, memoryBytes, config.table.workerMemoryBytes);
  const divided = Object.entries({ ...deriveMemoryDefaults(memoryBytes), "table.workers": workers }).filter(
    ([key]) => config.getStatic(key) === undefined,
  );
  return wals.map((wal, index) => {
    const nodeId = config.nodeId + index;
    const settings: readonly (readonly [string, string | number])[] = [
      ["brokers", 1],
      ["cluster.brokers", "many"],
      ...(isNodeIdChosen(config) ? [] : [["node.id", nodeId] as const]),
      ...(config.isSet("broker.id") ? [["broker.id", nodeId] as const] : []),
      ["wal", renderWalSides({ local: wal, remote: config.walRemote }, config.get("wal"))],
      ["listeners", renderListeners(config.listeners, index)],
      ...(config.isSet("advertised.listeners")
        ? [["advertised.listeners", renderListeners(config.advertisedListeners, index)] as const]
        : []),
      ["http.listener", renderHttpListener(config.httpListener, index)],
      ...(config.registryListener === undefined
        ? []
        : [["schema.registry.listener", renderHttpListener(config.registryListener, index)] as const]),
      ...(config.isSet("peer.listener") ? [["peer.listener", renderPlace(config.peerListener, index)] as const] : []),
      ...divided,
    ];
    return { nodeId, overrides: settings.map(([key, value]) => `${key}=${value}`) };
  });
}

/** The machines of one cluster share a configuration, so each broker with a remote WAL replica chooses its id. */
export function isNodeIdChosen(config: Config): boolean {
  return config.walRemote !== undefined && !config.isSet("node.id") && !config.isSet("broker.id");
}

/** Chooses the number of brokers for `auto`. It is never more than the number of devices. */
function chooseCount(config: BrokerConfig, { cores, memoryLimitBytes }: Machine): number {
  const devices = getWalKind(config.wal).deriveForBroker(0) === undefined ? listDevices(config).length : MOST_BROKERS;
  return Math.max(
    1,
    Math.min(Math.floor(cores / CORES_PER_BROKER), Math.floor(memoryLimitBytes / BYTES_PER_BROKER), devices, MOST_BROKERS),
  );
}

function listWals(config: BrokerConfig, count: number, owners: DeviceOwners): readonly string[] {
  const kind = getWalKind(config.wal);
  const derived = Array.from({ length: count }, (_, index) => kind.deriveForBroker(index)?.renderSetting());
  if (derived.every((setting) => setting !== undefined)) return derived;
  const devices = listDevices(config);
  if (devices.length >= count && new Set(devices).size === devices.length) return assignDevices(devices, config.nodeId, count, owners);
  const expected = `a list of ${count} different devices, because brokers=${count} and each broker needs one, such as block:/dev/nvme1n1,/dev/nvme2n1`;
  throw badValue("wal", config.get("wal"), expected, config.sourceOf("wal"));
}

/** Devices change their names at a reboot. So each broker gets the one that it has used, or else the next one of the others. */
function assignDevices(devices: readonly string[], firstId: number, count: number, owners: DeviceOwners): readonly string[] {
  const used = Array.from({ length: count }, (_, index) => {
    const own = devices.filter((device) => owners.get(device) === firstId + index);
    return own.find((device) => device === devices[index]) ?? own[0];
  });
  const others = devices.filter((device) => !used.includes(device));
  const free = [...others.filter((device) => !owners.has(device)), ...others.filter((device) => owners.has(device))];
  return used.map((device) => device ?? free.shift()!);
}

/** Ports that are close together would collide when they are incremented for each broker. */
function checkPorts(config: BrokerConfig, count: number): void {
  const places = [
    ...config.listeners.map(({ host, port }) => ({ key: "listeners" as const, host, port })),
    ...listHttpListeners(config).map(({ setting, host, port }) => ({ key: setting, host, port })),
    { key: "peer.listener" as const, ...config.peerListener },
  ].filter(({ port }) => port !== 0);
  for (const [index, { key, port }] of places.entries()) {
    const near = places.slice(0, index).find((other) => other.port !== port && Math.abs(other.port - port) < count);
    if (near === undefined && port + count - 1 <= LARGEST_PORT) continue;
    const why = `because the ports of brokers=${count} count up from it`;
    const expected =
      near === undefined
        ? `at most port ${LARGEST_PORT - count + 1}, ${why}`
        : `at least ${count} ports away from ${near.port} (${near.key}), ${why}`;
    throw badValue(key, config.get(key), expected, config.sourceOf(key));
  }
}

const renderListeners = (listeners: readonly ListenerConfig[], index: number): string =>
  listeners.map((listener) => `${listener.name}://${renderPlace(listener, index)}`).join(",");

const renderHttpListener = (http: HttpListenerConfig | undefined, index: number): string =>
  http === undefined ? "" : `${http.tls === undefined ? "" : "https://"}${renderPlace(http, index)}`;

/** Port 0, which means any free port, is not incremented. */
function renderPlace({ host, port }: { readonly host: string; readonly port: number }, index: number): string {
  return formatHostAndPort(host, port === 0 ? 0 : port + index);
}
