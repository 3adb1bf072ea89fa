/**
 * Derives each broker's configuration when one `weir start` runs several brokers (`brokers=N|auto`). Node ids and ports count up from the
 * configured ones, and each broker gets its own WAL file or device. The setting `machine.brokers` makes each broker use only its share of
 * the machine (`machine-share.ts`). All other settings are the same for all brokers.
 */

import { formatHostAndPort } from "../base/ip-address.ts";
import type { BrokerConfig } from "./broker-config.ts";
import type { Config, HttpListenerConfig, ListenerConfig } from "./config.ts";
import { MOST_BROKERS } from "./limits.ts";
import { listHttpListeners } from "./security/http-listeners.ts";
import { isDeviceList, listDevices, parseWalSides, renderWalSides } from "./storage-urls.ts";
import { badValue, parseBrokerCount } from "./values.ts";
import { getWalKind, needsOwnDevice } from "./wal-kinds.ts";

export interface Machine {
  /** The number of cores that this process may use. */
  readonly cores: number;
  readonly memoryLimitBytes: number;
}

export interface BrokerShare {
  readonly nodeId: number;
  /** True if the broker chooses its node id at the start. `nodeId` then only tells the brokers of this machine apart. */
  readonly choosesId: boolean;
  /** The broker's WAL file or device in the syntax of the setting `wal`, without the remote replica. */
  readonly wal: string;
  /** The settings in which this broker differs from the shared configuration, each as "KEY=VALUE". */
  readonly overrides: readonly string[];
}

/**
 * Maps each existing WAL on this machine to the node id in its header. A key is a device that the setting `wal` lists, or the first
 * broker's WAL file.
 */
export type DeviceOwners = ReadonlyMap<string, number>;

/**
 * With `brokers=auto`, each broker must have at least this much memory. A broker with less would accept only small batches (`limits.ts`).
 */
const BYTES_PER_BROKER = 1024 ** 3;
const LARGEST_PORT = 65535;

/**
 * Returns whether `weir start` runs its brokers as child processes of a supervisor. With `brokers=auto` or a list of devices, it does so
 * even for a single broker, because the machine may have had more brokers before.
 */
export function isSupervised(config: Config): boolean {
  return (
    parseBrokerCount(config.get("brokers"), "the configuration") !== 1 ||
    isDeviceList(parseWalSides(config.get("wal"), "the configuration").local)
  );
}

/**
 * Returns the settings of each broker of this machine. The list is empty for a single broker, which uses the configuration unchanged.
 * Throws Trouble "config-bad-value".
 */
export function shareAmongBrokers(config: BrokerConfig, machine: Machine, owners: DeviceOwners = new Map()): readonly BrokerShare[] {
  const asked = parseBrokerCount(config.get("brokers"), config.sourceOf("brokers"));
  const count = asked === "auto" ? findLimits(config, machine)[0]!.count : asked;
  if (!isSupervised(config)) return [];
  if (config.objectStore.keptIn === "memory") {
    if (asked === "auto" || asked === 1) return [];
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
  const choosesId = isNodeIdChosen(config) || hasChosenBefore(config, owners);
  return wals.map((wal, index) => {
    const nodeId = config.nodeId + index;
    const settings: readonly (readonly [string, string | number])[] = [
      ["brokers", 1],
      ["cluster.brokers", "many"],
      ["machine.brokers", Math.max(count, config.getNumber("machine.brokers"))],
      ...(choosesId ? [] : [["node.id", nodeId] as const]),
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
    ];
    return { nodeId, choosesId, wal, overrides: settings.map(([key, value]) => `${key}=${value}`) };
  });
}

/**
 * Returns whether the brokers choose their node ids at the start. They do with a remote WAL replica and without `node.id`, so that all
 * machines of a cluster can share one configuration.
 */
export function isNodeIdChosen(config: Config): boolean {
  return config.walRemote !== undefined && !isNodeIdGiven(config);
}

/**
 * Returns whether an existing WAL on this machine belongs to a broker that chose its node id automatically. A single broker with
 * `cluster.brokers=many` does that. Any brokers that are added to the machine must then choose their ids too.
 */
function hasChosenBefore(config: Config, owners: DeviceOwners): boolean {
  const isShared = config.getStatic("cluster.brokers") === "many";
  return isShared && !isNodeIdGiven(config) && owners.size > 0 && ![...owners.values()].includes(config.nodeId);
}

const isNodeIdGiven = (config: Config): boolean => config.isSet("node.id") || config.isSet("broker.id");

/** Says why `brokers=auto` starts fewer brokers than the machine has cores for. Returns undefined if it does not. */
export function explainFewerBrokers(config: BrokerConfig, machine: Machine): string | undefined {
  if (config.get("brokers") !== "auto") return undefined;
  const limits = findLimits(config, machine);
  const [lowest, ofCores] = [limits[0]!, limits.find(({ reason }) => reason === undefined)!];
  if (lowest.count >= ofCores.count) return undefined;
  return `brokers=auto starts ${lowest.count} instead of the ${ofCores.count} brokers that ${machine.cores} cores could run, because ${lowest.reason}`;
}

/**
 * Lists the limits on the number of brokers for `brokers=auto`, the lowest first. Each has a `reason` for the log, except the limit by CPU
 * cores.
 */
function findLimits(config: BrokerConfig, { cores, memoryLimitBytes }: Machine): readonly { count: number; reason?: string }[] {
  const gibibytes = memoryLimitBytes / BYTES_PER_BROKER;
  const limits = [
    { count: cores / config.getNumber("broker.cores") },
    config.objectStore.keptIn === "memory" && { count: 1, reason: "several processes cannot share an object store in memory" },
    needsOwnDevice(config.wal) && {
      count: listDevices(config).length,
      reason: "each needs a device of its own; list more in `wal`, as in block:/dev/nvme1n1,/dev/nvme2n1, or use a file",
    },
    { count: gibibytes, reason: `each needs 1 GiB of memory, and the limit is ${gibibytes.toFixed(1)} GiB` },
    { count: MOST_BROKERS, reason: "that is the maximum" },
  ];
  return limits
    .filter((limit) => limit !== false)
    .map((limit) => ({ ...limit, count: Math.max(1, Math.floor(limit.count)) }))
    .sort((left, right) => left.count - right.count);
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

/**
 * Assigns a WAL device to each broker. Devices change their names at a reboot, so each broker gets the device whose header has its node id,
 * or else the next unassigned one.
 */
function assignDevices(devices: readonly string[], firstId: number, count: number, owners: DeviceOwners): readonly string[] {
  const used = Array.from({ length: count }, (_, index) => {
    const own = devices.filter((device) => owners.get(device) === firstId + index);
    return own.find((device) => device === devices[index]) ?? own[0];
  });
  const others = devices.filter((device) => !used.includes(device));
  const free = [...others.filter((device) => !owners.has(device)), ...others.filter((device) => owners.has(device))];
  return used.map((device) => device ?? free.shift()!);
}

/**
 * Throws if two configured ports are closer together than the number of brokers, or a port is too high. Each further broker adds 1 to every
 * port, so such ports would collide. For example, 9092 and 9093 collide with two brokers.
 */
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

/**
 * Returns HOST:PORT for the broker with the number `index` on this machine, by adding `index` to the port. Port 0, which means any free
 * port, stays 0.
 */
function renderPlace({ host, port }: { readonly host: string; readonly port: number }, index: number): string {
  return formatHostAndPort(host, port === 0 ? 0 : port + index);
}
