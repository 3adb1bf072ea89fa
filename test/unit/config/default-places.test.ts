/** Where a broker without `wal` or `object.store` keeps its data, and when it refuses to guess. */
import { describe, expect, test } from "bun:test";
import { overrideConfig } from "../../../src/config/load-config.ts";
import { shareAmongBrokers } from "../../../src/config/several-brokers.ts";
import { getWalKind } from "../../../src/config/wal-kinds.ts";
import { findOwnZone } from "../../../src/config/zones/own-zone.ts";
import { load, refusalOf, type Setup } from "./config-rig.ts";

const BUCKET = "object.store=s3://bucket/weir?region=us-east-1";
const SUBNETS = "zone.subnets=a=10.0.1.0/24,b=10.0.2.0/24";
const VOTERS = "controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093";

const configOf = (setup: Setup) => load({ ...setup, inMemory: false }).config;
const refusalOnDisk = (setup: Setup): string => refusalOf({ ...setup, inMemory: false });
const existing = (...paths: string[]) => Object.fromEntries(paths.map((path) => [path, ""]));

describe("log.dirs", () => {
  const lines = ["log.dirs=/a/,/b"];
  const ofImage = { KAFKA_LOG_DIRS: "/var/lib/kafka/data" };

  test.each<[string, Setup, string]>([
    ["has the data in its first folder", { lines }, "/a"],
    ["wins over log.dir", { lines: [...lines, "log.dir=/c"] }, "/a"],
    ["may be spelled log.dir", { lines: ["log.dir=/c"] }, "/c"],
    ["keeps existing data in a later folder", { lines, files: existing("/b/weir-data/wal") }, "/b"],
    ["leaves existing objects in the working folder", { lines, files: existing("weir-data/objects/x", "/a/meta.properties") }, "."],
    ["leaves an existing WAL in the working folder", { lines, files: existing("weir-data/wal") }, "."],
    ["of Kafka's sample file does not put data into /tmp", { lines: ["log.dirs=/tmp/kafka-logs"], files: existing("/tmp/x") }, "."],
    ["of another image does not count without a volume", { environment: ofImage, files: existing("/var/lib/weir") }, "."],
    ["of another image counts with a volume", { environment: ofImage, files: existing("/var/lib/kafka") }, "/var/lib/kafka/data"],
  ])("%s", (_, setup, parent) => {
    const { wal, objectStore } = configOf(setup);
    expect([getWalKind(wal).path, objectStore.name]).toEqual([`${parent}/weir-data/wal`, `file:${parent}/weir-data/objects`]);
  });

  test("stops the start if two folders have data, or if it has Kafka's", () => {
    expect(refusalOnDisk({ lines, files: existing("weir-data/wal", "/a/weir-data/wal") })).toContain("./weir-data and in /a/");
    expect(refusalOnDisk({ lines, files: existing("/a/meta.properties") })).toContain("the data of Apache Kafka");
  });

  test("does not matter beside wal and object.store", () => {
    const config = configOf({ lines: [...lines, BUCKET, "wal=file:/w"], files: existing("/a/meta.properties") });
    expect(config.get("wal")).toBe("file:/w");
  });
});

describe("the settings of one of several brokers", () => {
  test.each<Setup>([
    { lines: [VOTERS] },
    { lines: ["controller.quorum.bootstrap.servers=a:9093,b:9093"] },
    { environment: { KAFKA_ZOOKEEPER_CONNECT: "a:2181,b:2181/kafka" } },
    { lines: ["zookeeper.connect=a:2181", "offsets.topic.replication.factor=3"] },
    { lines: ["cluster.brokers=many", "log.dirs=/a"] },
  ])("need an object.store: %j", (setup) => {
    expect(refusalOnDisk(setup)).toContain("each broker would be a separate cluster");
    expect(configOf({ ...setup, overrides: [BUCKET] }).isSet("object.store")).toBe(true);
  });

  test("name the existing store as the way for a single broker", () => {
    const setup = { lines: [VOTERS, "log.dirs=/a"], files: existing("weir-data/wal") };
    expect(refusalOnDisk(setup)).toContain("set object.store=file:./weir-data/objects");
  });

  test.each<Setup>([
    { lines: ["controller.quorum.voters=1@a:9093", "offsets.topic.replication.factor=1"] },
    { lines: ["default.replication.factor=3"] },
    { lines: [VOTERS], opensNoListener: true },
  ])("are not assumed in %j", (setup) => {
    expect(configOf(setup).objectStore.name).toBe("file:./weir-data/objects");
  });
});

describe("the default WAL", () => {
  test.each<[string[], string | undefined, number, string]>([
    [[BUCKET, "cluster.brokers=many"], "auto", 16, "hostname"],
    [[BUCKET, "cluster.brokers=many", SUBNETS, "wal.region.bytes=256MiB"], "auto", 1, "hostname"],
    [[BUCKET, "brokers=2", "node.id=100"], "auto", 16, "hostname"],
    [[BUCKET, SUBNETS], "auto", 16, "route"],
    [[BUCKET, SUBNETS, "brokers=2"], "auto", 16, "route"],
    [[BUCKET, SUBNETS, "cluster.brokers=one"], undefined, 4, "hostname"],
    [[BUCKET, SUBNETS, "wal=file:./weir-data/wal"], undefined, 4, "hostname"],
    [["object.store=file:objects", SUBNETS], undefined, 4, "hostname"],
    [[BUCKET, "cluster.brokers=many", "wal=file:./weir-data/wal"], undefined, 4, "hostname"],
    [[BUCKET, "brokers=2"], undefined, 4, "hostname"],
    [[BUCKET], undefined, 4, "hostname"],
  ])("with %j keeps its path, and has the remote side %p, %d GiB and the advertised %s", (lines, kind, gibibytes, host) => {
    const config = configOf({ lines });
    const machine = { cores: 4, memoryLimitBytes: 4 * 1024 ** 3, hostName: "here" };
    const [first] = shareAmongBrokers(config, machine);
    const broker = overrideConfig(config.values, { ...machine, overrides: first?.overrides ?? [] });
    expect<unknown>({ remote: broker.walRemote?.kind, wal: broker.wal, host: broker.advertisedHost.method }).toEqual({
      remote: kind,
      wal: { kind: "file", path: "./weir-data/wal", sizeBytes: gibibytes * 1024 ** 3 },
      host,
    });
  });
});

describe("the default zone", () => {
  const find = (addresses: string[], ...lines: string[]) => findOwnZone(configOf({ lines: [BUCKET, SUBNETS, ...lines] }), addresses);

  test("is that of the machine's address, or of the one that the listener binds", () => {
    expect(find(["172.17.0.1", "10.0.2.7", "10.0.2.8"])).toBe("b");
    expect(find(["10.0.1.7", "10.0.2.7"], "listeners=PLAINTEXT://10.0.1.7:9092")).toBe("a");
  });

  test("is not guessed for a WAL whose replica needs it", () => {
    expect(() => find(["10.0.3.7"])).toThrow("(10.0.3.7) are in no subnet");
    expect(() => find(["10.0.1.7", "10.0.2.7"])).toThrow("in the zones a and b");
    expect(find(["10.0.3.7"], "wal=s3:")).toBeUndefined();
  });

  test("may come with a later start if the machine has no such address yet", () => {
    expect(() => find([])).toThrow(expect.objectContaining({ mayBeLate: true }));
    expect(() => find(["10.0.1.7", "10.0.2.7"])).toThrow(expect.objectContaining({ mayBeLate: false }));
  });
});
