/**
 * The defaults of `wal` and `object.store`. Both lie in a folder `weir-data`, below Kafka's `log.dirs` or else in the working folder.
 *
 * Invariant: a default never moves away from existing data. A WAL that gains a remote replica keeps its file, and is recovered first
 * (`broker/start/wal-renewal.ts`).
 */
import { dirname, join } from "node:path";
import { codeOf, mistake } from "../base/trouble.ts";
import type { Config } from "./config.ts";
import { DEFAULT_REGION_BYTES, deriveQuickStartWalBytes, REGION_COUNT } from "./limits.ts";
import type { ConfigFiles } from "./sources/config-files.ts";
import { parseObjectStore } from "./storage-urls.ts";
import { type SetValue, splitList } from "./values.ts";

type Settings = Pick<Config, "get" | "getNumber" | "isSet" | "getStatic">;

const FOLDER = "weir-data";
const WORKING_FOLDER = ".";
const FILE_NAMES = { wal: "wal", "object.store": "objects" } as const;
/** `log.dirs` wins over `log.dir`. */
const KEYS = ["log.dirs", "log.dir"] as const;
/** The folders that a container has without any volume. */
const SYSTEM_FOLDERS = ["/", "/tmp", "/var", "/var/lib", "/var/log", "/var/tmp", "/opt", "/home", "/mnt"];

const listFolders = (text: string | undefined): readonly string[] => splitList(text ?? "").filter((folder) => folder !== "");

function getDefaultPath(config: Settings, key: keyof typeof FILE_NAMES): string {
  const [parent = WORKING_FOLDER] = KEYS.flatMap((name) => listFolders(config.getStatic(name)));
  return `${parent.replace(/\/+$/, "")}/${FOLDER}/${FILE_NAMES[key]}`;
}

export const getDefaultStore = (config: Settings): string => `file:${getDefaultPath(config, "object.store")}`;

export function getDefaultWal(config: Settings): string {
  const file = `file:${getDefaultPath(config, "wal")}`;
  if (findSignOfMachines(config) !== undefined) {
    const regionBytes = config.isSet("wal.region.bytes") ? config.getNumber("wal.region.bytes") : DEFAULT_REGION_BYTES;
    return `mirror:${file}?size=${Math.ceil((REGION_COUNT * regionBytes) / 1024 ** 2)}MiB,auto:`;
  }
  if (config.isSet("object.store")) return `${file}?size=4GiB`;
  const sizes = { ringCapacityBytes: config.getNumber("ring.capacity.bytes"), maxFrameBytes: config.getNumber("socket.request.max.bytes") };
  return `${file}?size=${deriveQuickStartWalBytes(sizes) / 1024 ** 2}MiB`;
}

/**
 * Returns the setting which shows that the cluster has several machines, or undefined. `brokers=N` joins other machines without
 * `cluster.brokers=many`. But those then need a bucket, and node ids or zones of their own.
 */
function findSignOfMachines(config: Settings): "cluster.brokers" | "brokers" | "zone.subnets" | undefined {
  if (!config.isSet("object.store")) return undefined;
  const { keptIn } = parseObjectStore(config.get("object.store"), "the configuration");
  if (keptIn === "memory") return undefined;
  const shared = config.getStatic("cluster.brokers");
  if (shared === "many") return "cluster.brokers";
  if (keptIn === "directory") return undefined;
  if (config.get("brokers") !== "1" && (config.isSet("node.id") || config.isSet("broker.id"))) return "brokers";
  return shared === undefined && config.get("zone.subnets") !== "" ? "zone.subnets" : undefined;
}

/**
 * A cluster that is described by its subnets is reached by addresses, so its brokers advertise those. This is stored in `values`, because
 * the brokers of a machine get `cluster.brokers=many` from their supervisor, and could not tell any more. Returns whether it was stored.
 */
export function settleAdvertisedHost(values: Map<string, SetValue>, config: Settings): boolean {
  if (config.isSet("wal") || config.isSet("advertised.host") || findSignOfMachines(config) !== "zone.subnets") return false;
  values.set("advertised.host", { value: "route", source: "default" });
  return true;
}

/**
 * Reduces `log.dirs` in `values` to the one folder that has the default places. If they are in the working folder, it removes the setting.
 * Returns the keys that have no effect. Throws a Trouble with exit code 2.
 */
export function settleLogDirs(values: Map<string, SetValue>, files: ConfigFiles): readonly string[] {
  const keys = KEYS.filter((name) => listFolders(values.get(name)?.value).length > 0);
  const names = Object.entries(FILE_NAMES).flatMap(([setting, name]) => (values.has(setting) ? [] : [name]));
  const [key] = keys;
  if (key === undefined || names.length === 0) return keys;
  const set = values.get(key)!;
  const folders = listFolders(set.value);
  const subject = `${key} (${set.source})`;

  const used = [WORKING_FOLDER, ...folders].filter((folder) => names.some((name) => tryLocate(files, join(folder, FOLDER, name))));
  if (new Set(used.map((folder) => tryLocate(files, join(folder, FOLDER)))).size > 1) {
    const message = `${subject} is ambiguous, because there is data in ${used.map((folder) => `${folder}/${FOLDER}`).join(" and in ")}`;
    throw mistake("config-bad-value", message, "set wal and object.store to the ones that are meant, or move the other folder away");
  }
  const chosen = used[0] ?? folders.find((folder) => isLasting(folder, set, files)) ?? WORKING_FOLDER;
  if (chosen === WORKING_FOLDER) {
    for (const each of keys) values.delete(each);
    return keys;
  }
  // Kafka does not start if its folder has a foreign subfolder, so Weir would also block the way back.
  if (used.length === 0 && tryLocate(files, join(chosen, "meta.properties"))) {
    const remedy = `set ${key} to an empty folder; docs/migration.md shows how to copy the topics from a running Kafka`;
    throw mistake("config-bad-value", `${subject} holds the data of Apache Kafka, which Weir cannot read`, remedy);
  }
  values.set(key, { ...set, value: chosen });
  return keys.slice(1);
}

/**
 * Returns false for a missing folder that would be lost sooner than the working folder. Kafka's sample files name one in /tmp. Compose
 * files name the path of another image, such as KAFKA_LOG_DIRS=/var/lib/kafka/data, also if they mount no volume there.
 */
function isLasting(folder: string, { source }: SetValue, files: ConfigFiles): boolean {
  let existing = folder;
  while (existing !== dirname(existing) && !tryLocate(files, existing)) existing = dirname(existing);
  return !(source.includes(" KAFKA_") ? SYSTEM_FOLDERS : ["/tmp"]).includes(existing);
}

/** Returns the real path of a file, or undefined if there is none. A path that cannot be read counts as existing. */
function tryLocate(files: ConfigFiles, path: string): string | undefined {
  try {
    return files.getRealPath(path);
  } catch (error) {
    return ["ENOENT", "ENOTDIR"].includes(codeOf(error) ?? "") ? undefined : path;
  }
}
