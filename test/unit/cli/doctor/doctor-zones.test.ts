/** The machine is in use1-az4, says a stand-in for the metadata service on loopback. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { SystemRandom } from "../../../../src/base/system/system-random.ts";
import { checkZoneBucketRules } from "../../../../src/cli/doctor/doctor-lifecycle.ts";
import { checkZoneBuckets } from "../../../../src/cli/doctor/doctor-sides.ts";
import { checkZones } from "../../../../src/cli/doctor/doctor-zones.ts";
import { tryFindCloud } from "../../../../src/cloud/find-cloud.ts";
import { connectMetadataService } from "../../../../src/cloud/system-metadata-service.ts";
import { loadConfig } from "../../../../src/config/load-config.ts";
import { MemoryStore } from "../../../../src/objectstore/memory-store.ts";
import { MetadataService } from "../../../support/metadata-service.ts";
import { ManualClock } from "../../support/manual-clock.ts";

const clock = new ManualClock();
const [RACK, IDS, LOSS] = ["zone of this broker", "zone ids", "loss of a zone"];
const EXPRESS = "mirror:block:/dev/wal,express:";

let service: MetadataService;
beforeEach(() => {
  service = new MetadataService();
});
afterEach(() => service[Symbol.asyncDispose]());

const bucketIn = (number: number, name = "fast"): string => `s3://${name}--use1-az${number}--x-s3/weir`;
/** Of the zones a, b and c. */
const buckets = (...numbers: number[]): string => numbers.map((number, at) => `${"abc"[at]}=${bucketIn(number, `fast${at}`)}`).join(",");

function configure(settings: Record<string, string>) {
  const overrides = Object.entries(settings).map(([name, value]) => `${name}=${value}`);
  return loadConfig({ environment: {}, overrides, inMemory: false, memoryLimitBytes: 2 ** 31, hostName: "here" }).config;
}

function examine(settings: Record<string, string>) {
  const config = configure({ wal: EXPRESS, "broker.rack": "a", cloud: "aws", "cloud.metadata.url": service.url, ...settings });
  const findCloud = () => tryFindCloud(config, { connect: connectMetadataService, clock, readTextFile: () => undefined });
  return checkZones(config, { findCloud });
}

const judge = async (settings: Record<string, string>) =>
  Object.fromEntries((await examine(settings)).map(({ check, verdict }) => [check, verdict]));

test.each([
  ["three zones", { "zone.buckets": buckets(4, 5, 6) }, "ok", "ok", "ok"],
  ["a zone without directory buckets", { "zone.buckets": buckets(5, 6), "broker.rack": "c" }, "ok", "ok", "ok"],
  ["the zone names of another account", { "zone.buckets": buckets(5, 4, 6) }, "ok", "failed", "failed"],
  ["the second choice is in the own zone", { "zone.buckets": buckets(5, 6, 4) }, "ok", "failed", "failed"],
  ["a mistyped rack", { "zone.buckets": buckets(4, 5, 6), "broker.rack": "A" }, "warning", "failed", "failed"],
  ["two other buckets in one zone", { "zone.buckets": buckets(4, 5, 5) }, "ok", "failed", "ok"],
  ["the only bucket is in the own zone", { "zone.buckets": buckets(4) }, "ok", "ok", "warning"],
  ["no rack", { "zone.buckets": buckets(4, 5, 6), "broker.rack": "" }, "warning", "ok", "warning"],
  ["no cloud", { "zone.buckets": buckets(4, 5, 6), cloud: "none" }, "ok", "ok", "unknown"],
  ["no cloud, and all buckets in one zone", { "zone.buckets": buckets(4, 4), cloud: "none" }, "ok", "failed", "unknown"],
  ["a bucket without a zone id", { "zone.buckets": `${buckets(4, 5)},c=s3://plain` }, "ok", "ok", "unknown"],
])("express: with %s", async (_, settings, rack, ids, loss) => {
  expect<object>(await judge(settings)).toEqual({ [RACK]: rack, [IDS]: ids, [LOSS]: loss });
});

test("a wrong zone is named with both ids, and is only a warning for parcels", async () => {
  const detail = expect.stringContaining("the bucket of a is in use1-az5, and this machine of a is in use1-az4");
  expect(await examine({ wal: "s3:", "zone.buckets": buckets(5, 4) })).toMatchObject([{}, { verdict: "warning", detail }]);
});

test("one directory bucket survives a zone only with a device in another zone", async () => {
  const mirror = (number: number): string => `mirror:block:/dev/wal,${bucketIn(number)}`;
  expect(await judge({ wal: mirror(5) })).toEqual({ [LOSS]: "ok" });
  expect(await judge({ wal: mirror(4) })).toEqual({ [LOSS]: "warning" });
  expect(await judge({ wal: bucketIn(5) })).toEqual({ [LOSS]: "warning" });
  expect(await judge({ wal: mirror(5), cloud: "none" })).toEqual({ [LOSS]: "unknown" });
});

test("the metadata service is asked only if the setting allows it and a bucket has a zone id", async () => {
  expect(await examine({ wal: "s3:" })).toEqual([]);
  expect(await judge({ "zone.buckets": "a=s3://one,b=s3://two" })).toEqual({ [RACK]: "ok", [LOSS]: "unknown" });
  await examine({ "zone.buckets": buckets(4, 5), cloud: "none" });
  expect(service.requests).toEqual([]);
});

test("an answer that is no zone id proves nothing", async () => {
  service.zoneId = "us-east-1a";
  const rows = await examine({ "zone.buckets": buckets(5, 4) });
  expect(rows.at(-1)).toMatchObject({ check: LOSS, verdict: "unknown", detail: expect.stringContaining("not the id of a zone") });
});

test("each bucket is tried and left empty, and a slow, an overwriting and an unreachable one are found", async () => {
  let nowMs = 0;
  const stores = { good: new MemoryStore(clock), slow: new MemoryStore(clock), careless: new MemoryStore(clock) };
  const createOnce = stores.slow.createOnce.bind(stores.slow);
  stores.slow.createOnce = (...call) => {
    nowMs += 30;
    return createOnce(...call);
  };
  const create = stores.careless.createOnce.bind(stores.careless);
  stores.careless.createOnce = async (key, bytes) => {
    await stores.careless.delete([key]);
    return create(key, bytes);
  };
  const world = {
    clock: { monotonicMs: () => nowMs },
    random: new SystemRandom(),
    openSideStore: async (url: string) => stores[url.slice(5) as keyof typeof stores] ?? Promise.reject(new Error("no route")),
  };
  const config = configure({ "zone.buckets": "a=s3://good,b=s3://slow,c=s3://careless,d=s3://gone" });
  const rows = await checkZoneBuckets(config, world as never, "cluster");
  expect(rows.filter(({ verdict }) => verdict !== "ok").map(({ check, verdict }) => `${check}: ${verdict}`)).toEqual([
    "zone bucket b latency: warning",
    "zone bucket c conditional writes: failed",
    "zone bucket d: failed",
  ]);
  expect(rows.filter(({ check }) => check.startsWith("zone bucket a"))).toHaveLength(4);
  expect((await stores.good.list("")).objects).toEqual([]);
});

test("a lifecycle rule that expires objects fails a zone bucket", async () => {
  const rules = [{ id: "tidy", prefix: "", isEnabled: true, harms: true }];
  const open = async () => ({ readLifecycleRules: async () => rules, readIsVersioned: async () => false });
  expect(await checkZoneBucketRules(configure({ "zone.buckets": buckets(4) }), open)).toMatchObject([
    { check: "zone bucket a lifecycle rules", verdict: "failed", detail: expect.stringContaining("fence objects") },
  ]);
});
