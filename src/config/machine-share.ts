/**
 * One broker's share of the limits that are configured for its machine. The brokers of a machine (`machine.brokers`) get equal shares. For
 * example, with `machine.capacity=800000000` and four brokers, each broker's capacity is at most 200 MB/s.
 *
 * Memory is divided in `broker-config.ts`, and cores in `machine/processor.ts`.
 */
import type { StatedVolumeLimits } from "../flow/volume/volume-budget.ts";
import type { Config } from "./config.ts";
import type { ConfigWarning } from "./config-warnings.ts";
import type { SettingName } from "./settings.ts";
import { getWalKind } from "./wal-kinds.ts";

type Settings = Pick<Config, "isSet" | "getNumber">;

/** Maps each setting that limits one broker to the setting that limits its whole machine. */
const MACHINE_SETTINGS = {
  "broker.capacity": "machine.capacity",
  "wal.volume.iops": "machine.volume.iops",
  "wal.volume.bytes.per.second": "machine.volume.bytes.per.second",
} as const satisfies Partial<Record<SettingName, SettingName>>;

type Limit = keyof typeof MACHINE_SETTINGS;

/** The load in bytes a second that one CPU core is assumed to handle. */
const CORE_CAPACITY = 250_000_000;
/**
 * The number of CPU cores that one broker can use. More do not help, because the event loop becomes the bottleneck. For a given throughput,
 * reads from the object store load the event loop most (docs/performance.md#throughput-and-cpu-time).
 */
const USABLE_CORES = 2;
/**
 * The load in bytes a second that a machine's network is assumed to carry for each core. A machine cannot read its bandwidth, but clouds
 * sell it by the core. This is a third of what AWS's network-optimized types sustain (docs/scaling.md#size-the-network).
 */
const NETWORK_CAPACITY_PER_CORE = 65_000_000;

/** Returns the load in bytes a second at which the broker counts as full. `cores` is its share of the machine's cores. */
export function readCapacity(config: Settings, cores: number): number {
  const ofNetwork = config.isSet("machine.capacity") ? Number.POSITIVE_INFINITY : NETWORK_CAPACITY_PER_CORE * cores;
  return readLimit(config, "broker.capacity", Math.round(Math.min(CORE_CAPACITY * Math.min(USABLE_CORES, cores), ofNetwork)));
}

/**
 * Returns the configured IOPS and throughput limits of the WAL's volume. Returns undefined if the WAL is in memory and no limit is set, in
 * which case its writes are not rate-limited.
 */
export function readVolumeLimits(config: Settings & Pick<Config, "wal">): StatedVolumeLimits | undefined {
  const read = (name: Limit): number | undefined => {
    const limit = readLimit(config, name, Number.POSITIVE_INFINITY);
    return Number.isFinite(limit) ? limit : undefined;
  };
  const [iops, bytesPerSecond] = [read("wal.volume.iops"), read("wal.volume.bytes.per.second")];
  const { path, filePath } = getWalKind(config.wal);
  if (path === undefined && (iops ?? bytesPerSecond) === undefined) return undefined;
  // The WAL files of a machine's brokers are in one folder, so they all share one volume.
  return { iops, bytesPerSecond, walCount: filePath === undefined ? 1 : config.getNumber("machine.brokers") };
}

/**
 * An IOPS or throughput limit of a whole volume. `setting` is the setting that it follows from, and `source` describes that for messages.
 */
export interface VolumeTotal {
  readonly value: number;
  readonly setting: SettingName;
  readonly source: string;
}

/**
 * Returns the configured IOPS or throughput limit of the broker's whole volume, which covers all WAL files on it. Returns undefined if no
 * limit is configured.
 */
export function readVolumeTotal(config: Settings & Pick<Config, "wal">, name: Exclude<Limit, "broker.capacity">): VolumeTotal | undefined {
  const share = readLimit(config, name, Number.POSITIVE_INFINITY);
  if (!Number.isFinite(share)) return undefined;
  const walCount = readVolumeLimits(config)?.walCount ?? 1;
  const setting = config.isSet(name) && config.getNumber(name) === share ? name : MACHINE_SETTINGS[name];
  const each = setting === name && walCount > 1 ? ` for each of ${walCount} WAL files` : "";
  return { value: share * walCount, setting, source: `${setting} is ${config.getNumber(setting)}${each}` };
}

/**
 * Warns if a per-broker limit such as `broker.capacity` is set on a machine with several brokers, and its counterpart `machine.*` is not.
 * The operator may have meant the whole machine, but each broker applies the value in full.
 */
export function listUndividedLimits(config: Settings & Pick<Config, "wal">, brokerCount: number): readonly ConfigWarning[] {
  const sharesVolume = getWalKind(config.wal).filePath !== undefined;
  return (Object.keys(MACHINE_SETTINGS) as Limit[])
    .filter((name) => brokerCount > 1 && (name === "broker.capacity" || sharesVolume))
    .filter((name) => config.isSet(name) && !config.isSet(MACHINE_SETTINGS[name]))
    .map((name) => ({
      message: `${name} applies to each of the ${brokerCount} brokers; if it describes the whole machine, set ${MACHINE_SETTINGS[name]} instead`,
      names: [name],
    }));
}

/** Returns the lower of the broker's own limit and its share of the machine's. */
function readLimit(config: Settings, name: Limit, ownDefault: number): number {
  const own = config.isSet(name) ? config.getNumber(name) : ownDefault;
  const ofMachine = MACHINE_SETTINGS[name];
  return config.isSet(ofMachine) ? Math.min(own, Math.ceil(config.getNumber(ofMachine) / config.getNumber("machine.brokers"))) : own;
}
