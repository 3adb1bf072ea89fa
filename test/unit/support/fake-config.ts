/** Kafka's defaults, and what a test sets. */
import type { Config } from "../../../src/config/config.ts";
import { deriveSizeLimits } from "../../../src/config/limits.ts";
import { SETTINGS } from "../../../src/config/settings.ts";
import { parseObjectStore } from "../../../src/config/storage-urls.ts";

export function fakeConfig(set: Readonly<Record<string, string>> = {}): Config {
  const get = (name: string): string => set[name] ?? SETTINGS.get(name)?.default ?? "";
  return {
    get,
    getNumber: (name) => Number(get(name)),
    getBoolean: (name) => get(name) === "true",
    getList: (name) => get(name).split(","),
    isSet: (name) => set[name] !== undefined,
    revision: 0,
    getDynamic: () => ({ own: undefined, forAll: undefined }),
    getStatic: (name) => set[name],
    isIndirect: () => false,
    listSources: () => new Map(Object.keys(set).map((name) => [name, "the test"])),
    nodeId: Number(get("node.id")),
    rack: set["broker.rack"],
    listeners: [],
    advertisedListeners: [],
    advertisedHost: { method: "hostname", host: "localhost", isSet: false },
    httpListener: undefined,
    registryListener: undefined,
    peerListener: { host: "127.0.0.1", port: 0 },
    wal: { kind: "memory" },
    walRemote: undefined,
    zoneBuckets: [],
    table: {
      store: parseObjectStore("memory:", "the test"),
      namespace: get("table.namespace"),
      workers: Number(set["table.workers"] ?? 1),
      workerMemoryBytes: Number(get("table.worker.memory.bytes")),
      holdMs: Number(get("table.hold.ms")),
      credentialsRole: undefined,
      catalog: undefined,
    },
    walWriteMethod: "auto",
    objectStore: parseObjectStore("memory:", "the test"),
    ringCapacityBytes: 1 << 20,
    requestMemoryBytes: 1 << 20,
    blockCacheBytes: 1 << 20,
    memoryBytes: 1 << 30,
    catchUpMemoryBytes: Number(set["catch.up.memory.bytes"] ?? 1 << 20),
    uploadSizeBytes: 1 << 20,
    uploadIntervalMs: 1000,
    segmentZstdLevel: 1,
    sizeLimits: deriveSizeLimits({ ringCapacityBytes: 512 * 1024 ** 2, maxFrameBytes: 100 * 1024 ** 2 }),
  };
}
