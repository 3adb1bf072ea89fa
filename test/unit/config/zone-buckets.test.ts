/** `zone.buckets` and `express:`, whose spellings are promises, and the buckets and paces that follow from them. */
import { expect, test } from "bun:test";
import { chooseTiming, explainNoBucket, listSweptBuckets, listWantedBuckets } from "../../../src/broker/wal/wanted-buckets.ts";
import { loadConfig } from "../../../src/config/load-config.ts";
import { shareAmongBrokers } from "../../../src/config/several-brokers.ts";

const MACHINE = { cores: 16, memoryLimitBytes: 12 * 1024 ** 3 };
const load = (...overrides: string[]) => loadConfig({ environment: {}, overrides, inMemory: false, ...MACHINE, hostName: "h" }).config;
const THREE = "zone.buckets=a=s3://bucket-a/weir,b=s3://bucket-b/weir,c=s3://bucket-c/weir";
const refusal = (remedy: string) => expect.objectContaining({ exitCode: 2, remedy: expect.stringContaining(remedy) });

test.each([
  ["express:", "memory"],
  ["mirror:block:/dev/nvme1n1,express:", "block"],
  [" mirror:file:w?size=1GiB, express: ", "file"],
])("wal=%s", (value, kind) => {
  const config = load(`wal=${value}`, THREE);
  expect<unknown>([config.wal.kind, config.walRemote, config.get("cluster.brokers")]).toEqual([kind, { kind: "express" }, "many"]);
  expect(() => load(`wal=${value}`)).toThrow(refusal("writes to those buckets"));
});

test("express: takes nothing after its colon, and no second remote side", () => {
  expect(() => load("wal=express://bucket", THREE)).toThrow(refusal("nothing after the colon"));
  expect(() => load("wal=mirror:block:/dev/a,express:,peer:", THREE)).toThrow(refusal("one remote replica"));
});

test("brokers=N keeps express:", () => {
  const shares = shareAmongBrokers(load("brokers=2", "wal=mirror:block:/dev/a,/dev/b,express:", THREE), MACHINE);
  expect(shares[1]!.overrides).toContain("wal=mirror:block:/dev/b,express:");
});

test("entries may have options, spaces and a last comma", () => {
  const store = "s3://w--use1-az4--x-s3/weir?region=us-east-1&endpoint=http://127.0.0.1:9000&pathStyle=true";
  expect(load(`zone.buckets= us-east-1b = ${store} , us-east-1a=s3://other,`).zoneBuckets).toEqual([
    { zone: "us-east-1a", store: "s3://other" },
    { zone: "us-east-1b", store },
  ]);
});

test.each([
  ["s3://bucket-a/weir?region=r", "names no zone"],
  ["a=bucket-a", "zone a needs s3://"],
  ["a=file:/tmp/a", "zone a needs s3://"],
  ["a=s3://bucket-a?regoin=x", "regoin is not an option"],
  ["a=s3://bucket-a b=s3://bucket-b", "separated by commas"],
  ["a=s3://bucket-a,a=s3://bucket-b", "listed twice"],
  ["a=s3://bucket-a/weir,b=s3://bucket-a/weir", "the same bucket"],
  ["a=s3://main/weir", "the same location as object.store"],
])("zone.buckets=%s is refused", (value, remedy) => {
  expect(() => load("object.store=s3://main/weir", `zone.buckets=${value}`)).toThrow(refusal(remedy));
});

test("each zone begins with the bucket of the next one, and never uses its own", () => {
  const zonesOf = (rack: string) => listWantedBuckets(load("wal=express:", THREE, `broker.rack=${rack}`)).map(({ name }) => name.at(-1));
  expect(["a", "b", "c", "d"].map((rack) => zonesOf(rack).join(""))).toEqual(["bc", "ca", "ab", "abc"]);
});

test.each(["wal=express:", "wal=mirror:block:/dev/a,peer:"])("a broker with %s sweeps the bucket of every zone", (wal) => {
  expect(listSweptBuckets(load(wal, THREE, "broker.rack=a"))).toEqual(["a", "b", "c"].map((zone) => `s3://bucket-${zone}/weir`));
});

test.each([
  [[THREE], "broker.rack is not set"],
  [["zone.buckets=a=s3://bucket-a", "broker.rack=a"], "is in this broker's zone a"],
])("with %p no bucket is used", (settings, reason) => {
  const config = load("wal=express:", ...settings);
  expect([listWantedBuckets(config), explainNoBucket(config)]).toEqual([[], expect.stringContaining(reason)]);
});

test("the pace belongs to the place: the cluster's bucket never stands in at the fast one", () => {
  const intervalsOf = (...settings: string[]) =>
    ["s3://bucket-b/weir", ""].map((store) => chooseTiming(load(THREE, ...settings), store).intervalMs);
  expect(intervalsOf("wal=express:")).toEqual([5, 50]);
  expect(intervalsOf("wal=express:", "wal.s3.interval.ms=1")).toEqual([1, 50]);
  expect(intervalsOf("wal=express:", "wal.s3.interval.ms=200")).toEqual([200, 200]);
  expect(intervalsOf("wal=s3:", "wal.s3.interval.ms=1")).toEqual([1, 1]);
  expect(chooseTiming(load(THREE, "wal=express:"), "").sendBytes).toBeUndefined();
});

test("auto: needs a device, and no zone buckets", () => {
  const auto = "wal=mirror:block:/dev/a, auto:";
  expect([load(auto).walRemote, listWantedBuckets(load(auto, "broker.rack=a"))]).toEqual([{ kind: "auto" }, []]);
  expect(listWantedBuckets(load(auto, THREE, "broker.rack=a")).map(({ name }) => name.at(-1))).toEqual(["b", "c"]);
  expect(() => load("wal=auto:")).toThrow(refusal("mirror:DEVICE,auto:"));
  expect(() => load("wal=mirror:block:/dev/a,auto:peer")).toThrow(refusal("nothing after the colon"));
  expect(() => load("wal=mirror:block:/dev/a,auto:,peer:")).toThrow(refusal("one remote replica"));
  const shares = shareAmongBrokers(load("brokers=2", "wal=mirror:block:/dev/a,/dev/b,auto:"), MACHINE);
  expect(shares[1]!.overrides).toContain("wal=mirror:block:/dev/b,auto:");
});
