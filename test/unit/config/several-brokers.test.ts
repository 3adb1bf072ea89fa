/** `brokers=N|auto`: what each broker has for itself, read back as the broker reads it, and the mistakes. */
import { describe, expect, test } from "bun:test";
import { Trouble } from "../../../src/base/trouble.ts";
import { loadConfig } from "../../../src/config/load-config.ts";
import { listUndividedLimits, readCapacity, readVolumeLimits } from "../../../src/config/machine-share.ts";
import { explainFewerBrokers, type Machine, shareAmongBrokers } from "../../../src/config/several-brokers.ts";

const GIBIBYTE = 1024 ** 3;
const MACHINE: Machine = { cores: 16, memoryLimitBytes: 12 * GIBIBYTE };

const load = (overrides: readonly string[], inMemory = false) =>
  loadConfig({ environment: {}, overrides, inMemory, memoryLimitBytes: MACHINE.memoryLimitBytes, hostName: "host.example" }).config;

/** The configurations that the processes come to. */
const configsOf = (overrides: readonly string[], machine = MACHINE) =>
  shareAmongBrokers(load(overrides), machine).map((share) => load([...overrides, ...share.overrides]));

function mistakeOf(overrides: readonly string[], inMemory = false): string {
  try {
    shareAmongBrokers(load(overrides, inMemory), MACHINE);
  } catch (error) {
    if (error instanceof Trouble && error.exitCode === 2) return `${error.message}; ${error.remedy}`;
    throw error;
  }
  throw new Error("no mistake");
}

describe("brokers=N", () => {
  test("one broker takes the configuration as it is", () => {
    expect(shareAmongBrokers(load([]), MACHINE)).toEqual([]);
    expect(shareAmongBrokers(load(["brokers=1"], true), MACHINE)).toEqual([]);
    expect(load(["wal=block:/dev/disk/a,b"]).wal).toEqual({ kind: "block", path: "/dev/disk/a,b" });
  });

  test("the port of the registry counts up", () => {
    const configs = configsOf(["brokers=2", "schema.registry.listener=:8090"]);
    expect(configs.map((config) => config.registryListener?.port)).toEqual([8090, 8091]);
  });

  test("node ids and ports count up, and the first WAL keeps its path", () => {
    const configs = configsOf(["brokers=3", "node.id=5", "wal=file:/data/wal?size=64MiB"]);
    expect(configs.map((config) => config.nodeId)).toEqual([5, 6, 7]);
    expect(configs.map((config) => config.listeners[0]?.port)).toEqual([9092, 9093, 9094]);
    expect(configs.map((config) => config.advertisedListeners[0]?.port)).toEqual([9092, 9093, 9094]);
    expect(configs.map((config) => config.httpListener?.port)).toEqual([8080, 8081, 8082]);
    expect(configs.map((config) => config.peerListener.port)).toEqual([0, 0, 0]);
    expect(configs.map((config) => config.wal)).toEqual(
      ["/data/wal", "/data/wal-2", "/data/wal-3"].map((path) => ({ kind: "file", path, sizeBytes: 64 * 1024 ** 2 })),
    );
    for (const config of configs) expect([config.get("brokers"), config.get("cluster.brokers")]).toEqual(["1", "many"]);
  });

  test("what is advertised and the older name of the node id follow, and a port that the system chooses stays so", () => {
    const configs = configsOf([
      "brokers=2",
      "broker.id=3",
      "listeners=IN://[::1]:0,OUT://:9192",
      "listener.security.protocol.map=IN:PLAINTEXT,OUT:PLAINTEXT",
      "advertised.listeners=OUT://public.example:19092",
      "http.listener=",
      "peer.listener=:7000",
    ]);
    expect(configs.map((config) => config.nodeId)).toEqual([3, 4]);
    expect(configs.map((config) => config.listeners.map(({ host, port }) => `${host} ${port}`))).toEqual([
      ["::1 0", " 9192"],
      ["::1 0", " 9193"],
    ]);
    expect(configs.map((config) => config.advertisedListeners.map(({ host, port }) => `${host} ${port}`))).toEqual([
      ["public.example 19092"],
      ["public.example 19093"],
    ]);
    expect(configs.map((config) => config.httpListener)).toEqual([undefined, undefined]);
    expect(configs.map((config) => config.peerListener.port)).toEqual([7000, 7001]);
  });

  test("memory is divided, except what is set", () => {
    const configs = configsOf(["brokers=3", "block.cache.bytes=64MiB"]);
    const alone = loadConfig({ environment: {}, overrides: [], inMemory: false, memoryLimitBytes: 4 * GIBIBYTE, hostName: "" }).config;
    for (const config of configs) {
      expect(config.ringCapacityBytes).toBe(alone.ringCapacityBytes);
      expect(config.catchUpMemoryBytes).toBe(alone.catchUpMemoryBytes);
      expect(config.blockCacheBytes).toBe(64 * 1024 ** 2);
      // A size that is set would switch off the early uploads, which keep a takeover short.
      expect(config.isSet("upload.size.bytes")).toBe(false);
    }
  });

  test("each broker gets a device", () => {
    const configs = configsOf(["brokers=2", "wal=block:/dev/a, /dev/b,/dev/c"]);
    expect(configs.map((config) => config.wal)).toEqual([
      { kind: "block", path: "/dev/a" },
      { kind: "block", path: "/dev/b" },
    ]);
  });

  test("a list of devices also works with one broker", () => {
    expect(configsOf(["brokers=1", "wal=mirror:block:/dev/a,/dev/b,auto:"]).map(({ wal }) => wal)).toEqual([
      { kind: "block", path: "/dev/a" },
    ]);
  });

  test("brokers that join one with a chosen id choose theirs", () => {
    const idsOf = (firstId: number, ...overrides: string[]) =>
      shareAmongBrokers(load(["brokers=2", "wal=file:/wal", ...overrides]), MACHINE, new Map([["file:/wal", firstId]])).map((share) =>
        share.overrides.find((override) => override.startsWith("node.id=")),
      );
    expect(idsOf(7, "cluster.brokers=many")).toEqual([undefined, undefined]);
    expect(idsOf(1, "cluster.brokers=many")).toEqual(["node.id=1", "node.id=2"]);
    expect(idsOf(7, "cluster.brokers=many", "node.id=7")).toEqual(["node.id=7", "node.id=8"]);
  });

  test("the ports for other brokers follow the first listener's, unless no firewall can be in the way", () => {
    const portsOf = (...overrides: string[]) => configsOf(["brokers=2", ...overrides]).map(({ peerListener }) => peerListener.port);
    expect(portsOf("listeners=PLAINTEXT://:9092")).toEqual([9192, 9193]);
    expect(portsOf("listeners=PLAINTEXT://:9092", "peer.listener=:0")).toEqual([0, 0]);
    expect(portsOf("listeners=PLAINTEXT://:65500")).toEqual([0, 0]);
    expect(load(["listeners=PLAINTEXT://:9092"]).peerListener.port).toBe(0);
    expect(load(["listeners=PLAINTEXT://[fd00::1]:9092", "cluster.brokers=many"]).peerListener).toEqual({ host: "fd00::1", port: 9192 });
  });

  test("the limits of the machine are divided, and those of a broker are not", () => {
    const capacity = (cores: number, ...overrides: string[]) => readCapacity(configsOf(["brokers=4", ...overrides])[3]!, cores);
    expect([capacity(2), capacity(16)]).toEqual([130e6, 500e6]);
    expect(capacity(2, "machine.capacity=800000000")).toBe(200e6);
    expect(capacity(0.5, "machine.capacity=800000000")).toBe(125e6);
    expect(capacity(4, "machine.capacity=800000000", "broker.capacity=150000000")).toBe(150e6);
    expect(capacity(4, "broker.capacity=800000000")).toBe(800e6);
    const volume = (...overrides: string[]) => readVolumeLimits(configsOf(["brokers=2", ...overrides])[1]!);
    expect(volume("machine.volume.iops=6000", "wal.volume.bytes.per.second=2000000")).toEqual({
      iops: 3000,
      bytesPerSecond: 2e6,
      walCount: 2,
    });
    expect(volume("wal=block:/dev/a,/dev/b")).toEqual({ iops: undefined, bytesPerSecond: undefined, walCount: 1 });
  });

  test("a limit that each broker applies in full gets a warning", () => {
    const warned = (count: number, ...overrides: string[]) => listUndividedLimits(load(overrides), count).flatMap(({ names }) => names);
    const limits = ["broker.capacity=1000000", "wal.volume.iops=3000"];
    expect(warned(2, ...limits)).toEqual(["broker.capacity", "wal.volume.iops"]);
    expect(warned(2, ...limits, "wal=block:/dev/a", "machine.capacity=1000000")).toEqual([]);
    expect(warned(1, ...limits)).toEqual([]);
  });

  test("auto says why it starts fewer", () => {
    const explain = (machine: Partial<Machine>, ...overrides: string[]) =>
      explainFewerBrokers(load(["brokers=auto", ...overrides]), { ...MACHINE, ...machine });
    expect(explain({})).toBeUndefined();
    expect(explain({ cores: 2 }, "wal=block:/dev/a")).toBeUndefined();
    expect(explain({}, "wal=block:/dev/a")).toMatch(/starts 1 instead of the 8 brokers .* each needs a device/);
    expect(explain({ memoryLimitBytes: 2.5 * GIBIBYTE })).toMatch(/starts 2 instead of the 8 .* limit is 2.5 GiB/);
    expect(explain({}, "object.store=memory:")).toMatch(/starts 1 .* in memory/);
  });

  test("auto: by cores, memory and devices", () => {
    const count = (machine: Partial<Machine>, ...overrides: string[]): number =>
      configsOf(["brokers=auto", ...overrides], { ...MACHINE, ...machine }).length;
    expect(count({})).toBe(8);
    expect(count({}, "broker.cores=4")).toBe(4);
    expect(count({ cores: 2 })).toBe(1);
    expect(count({ memoryLimitBytes: 2.5 * GIBIBYTE })).toBe(2);
    expect(count({}, "wal=block:/dev/a,/dev/b")).toBe(2);
    expect(count({}, "object.store=memory:")).toBe(0);
    expect(configsOf(["brokers=auto"], { ...MACHINE, cores: 2 })[0]?.get("cluster.brokers")).toBe("many");
  });
});

describe("mistakes", () => {
  test.each([
    [["brokers=0"], "brokers must be an integer from 1 to 64, or auto"],
    [["brokers=many"], "brokers must be an integer from 1 to 64, or auto"],
    [["brokers=3", "wal=block:/dev/a,/dev/b"], "wal must be a list of 3 different devices, because brokers=3"],
    [["brokers=2", "wal=block:/dev/a,/dev/a"], "wal must be a list of 2 different devices"],
    [["brokers=2", "wal=block:/dev/a,b"], "absolute path"],
    [
      ["brokers=3", "listeners=A://:9092,B://:9094", "listener.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT"],
      "at least 3 ports away from 9092",
    ],
    [["brokers=2", "schema.registry.listener=:8081"], "at least 2 ports away from 8080 (http.listener)"],
    [["brokers=3", "http.listener=127.0.0.1:9091"], "at least 3 ports away from 9092 (listeners)"],
    [["brokers=3", "listeners=PLAINTEXT://:65534"], "at most port 65533"],
    [["brokers=2", "object.store=memory:"], "brokers must be 1 with object.store=memory: (--override)"],
  ])("%p", (overrides, words) => {
    expect(mistakeOf(overrides)).toContain(words);
  });

  test("--memory with several brokers", () => {
    expect(mistakeOf(["brokers=3"], true)).toContain("object.store=memory: (--memory), because several brokers share one object store");
  });
});

test.each([
  [{ a: 2, b: 1 }, ["b", "a"]],
  [{ c: 1 }, ["c", "a"]],
  [{ a: 2 }, ["b", "a"]],
  [{ a: 3, b: 1 }, ["b", "c"]],
  [{ a: 2, b: 2, c: 1 }, ["c", "b"]],
])("with the node ids %j in their headers, two brokers get the devices %j", (ids, names) => {
  const owners = new Map(Object.entries(ids).map(([name, nodeId]) => [`block:/dev/${name}`, nodeId]));
  const shares = shareAmongBrokers(load(["brokers=2", "wal=block:/dev/a,/dev/b,/dev/c"]), MACHINE, owners);
  expect(shares.map(({ overrides }) => load(overrides).get("wal"))).toEqual(names.map((name) => `block:/dev/${name}`));
});
