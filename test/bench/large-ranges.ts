/**
 * What a busy broker sends to a bucket with the latency of S3, in virtual time. Prints one JSON line.
 *
 *   bun test/bench/large-ranges.ts --load 50x1,1000x0.001 [--minutes 10] [--ring 512] [--set NAME=VALUE ...]
 *
 * `--load` lists topics as partitions and MB/s for each. `--ring` is in MiB. The records do not compress, and processors take no time. The
 * merge that is due at the end is included.
 *
 * All sizes, rates and the bucket's speed are a thirty-second of the real ones, and the figures are scaled back. Early cuts are not scaled,
 * so `--set cluster.brokers=many` shows only the limit on a cut.
 */
import { parseArgs } from "node:util";
import { BrokerConfig } from "../../src/config/broker-config.ts";
import type { GetOptions, PutResult } from "../../src/objectstore/object-store.ts";
import { priceOfRequests, S3_PRICES } from "../../src/objectstore/store-usage.ts";
import { isMergedKey } from "../../src/storage/upload/object-keys.ts";
import { NO_METRICS } from "../unit/support/recording-telemetry.ts";
import { SeededRandom } from "../unit/support/seeded-random.ts";
import { createTopic, type Load, Producers } from "./storage-cost/producers.ts";
import { SimulatedTime, startBroker } from "./storage-cost/simulated-broker.ts";
import { SparseStore } from "./storage-cost/sparse-store.ts";

const { values: flags } = parseArgs({
  options: {
    load: { type: "string", default: "10x1" },
    minutes: { type: "string", default: "10" },
    ring: { type: "string", default: "512" },
    set: { type: "string", multiple: true, default: [] },
  },
});

const SCALE = 32;
const MEBIBYTE = 2 ** 20;
const STORE_BYTES_PER_MS = 90_000 / SCALE;
/** Median and 99th percentile. */
const [PUT_MS, GET_MS] = [
  [30, 150],
  [25, 120],
] as const;
const time = new SimulatedTime();
const { clock } = time.process;

class SlowStore extends SparseStore {
  readonly #random = new SeededRandom(1);
  mergedBytes = 0;

  #wait([median, p99]: readonly [number, number], bytes: number): Promise<void> {
    const normal = Math.sqrt(-2 * Math.log(1 - this.#random.nextFloat())) * Math.cos(2 * Math.PI * this.#random.nextFloat());
    return clock.sleep(median * (p99 / median) ** (normal / 2.326) + bytes / STORE_BYTES_PER_MS);
  }

  /** Only data is scaled. */
  override async createOnce(key: string, bytes: Uint8Array): Promise<PutResult> {
    await this.#wait(PUT_MS, key.includes("/data/") ? bytes.length : bytes.length / SCALE);
    if (isMergedKey(key)) this.mergedBytes += bytes.length;
    return await super.createOnce(key, bytes);
  }

  override async get(key: string, range?: { start: number; end: number }, options?: GetOptions): Promise<Uint8Array | undefined> {
    await this.#wait(GET_MS, range === undefined ? 0 : range.end - range.start);
    return await super.get(key, range, options);
  }

  override async getTail(key: string, lengthBytes: number): ReturnType<SparseStore["getTail"]> {
    await this.#wait(GET_MS, 0);
    return await super.getTail(key, lengthBytes);
  }
}

const loads = flags.load.split(",").map((text, at): Load => {
  const [partitionCount = 1, megabytes = 1] = text.split("x").map(Number);
  const bytesPerSecond = (partitionCount * megabytes * 1e6) / SCALE;
  const batchBytes = Math.min(Math.max(2e6 / partitionCount, 2_000), 8_000);
  return { topic: `load-${at}`, partitionCount, bytesPerSecond, batchBytes, isCompressed: true, keyCount: 0, uploadIntervalMs: 200 };
});
const forMs = Number(flags.minutes) * 60_000;
const bytesPerSecond = SCALE * loads.reduce((sum, load) => sum + load.bytesPerSecond, 0);
const settings = [
  `upload.size.bytes=${(64 * MEBIBYTE) / SCALE}`,
  `ring.capacity.bytes=${(Number(flags.ring) * MEBIBYTE) / SCALE}`,
  // The default at full size. Reads at once and the size of merged objects follow it.
  `merge.bytes.per.second=${Math.round(100 * MEBIBYTE + 6 * bytesPerSecond)}`,
  `merge.interval.ms=${forMs + 20_000}`,
  ...flags.set,
];
// The scaled size of objects stands for the default.
const { isSet } = BrokerConfig.prototype;
BrokerConfig.prototype.isSet = function (name) {
  return name !== "upload.size.bytes" && isSet.call(this, name);
};

const gauges = new Map<string, () => number>();
const metrics = { ...NO_METRICS, observedGauge: (name: string, _help: string, read: () => number) => void gauges.set(name, read) };
const store = new SlowStore(clock, isMergedKey);
const { client, metadata, usage, logger } = await time.run(startBroker(time, store, settings, { metrics }));
for (const load of loads) await time.run(createTopic(client, load));
const before = { ...usage.requests };

const peaks = { mergeLagSeconds: 0, walMiB: 0 };
async function watch(untilMs: number): Promise<void> {
  for (let step = 0; clock.monotonicMs() < untilMs; step++) {
    await clock.sleep(100);
    peaks.mergeLagSeconds = Math.max(peaks.mergeLagSeconds, Math.round(gauges.get("weir_merge_lag_seconds")!()));
    peaks.walMiB = Math.max(peaks.walMiB, Math.round((gauges.get("weir_wal_used_blocks")!() * 4096 * SCALE) / MEBIBYTE));
    if (step % 100 !== 0) continue;
    const { clusterId, parts } = metadata.image;
    for (const { references, object } of parts.objects.values()) if (references === 0) await store.forget(`${clusterId}/${object.key}`);
  }
}
const startMs = clock.monotonicMs();
await time.run(Promise.all([watch(startMs + forMs), ...loads.map((load) => new Producers(client, time, load).run(forMs))]));
const perSecond = (bytes: number): number => Math.round((bytes * SCALE) / (clock.monotonicMs() - startMs) / 1_000);
const underLoad = { uploadedMBps: perSecond(usage.objectBytes), mergedMBps: perSecond(store.mergedBytes), ...peaks };
await time.run(watch(startMs + 2 * forMs + 120_000));

const gigabytes = (usage.payloadBytes * SCALE) / 1e9;
const [writes, reads] = [usage.requests.writes - before.writes, usage.requests.reads - before.reads];
const dollars = priceOfRequests("put", writes, S3_PRICES) + priceOfRequests("get", reads, S3_PRICES);
const warnings = logger.events.filter(({ level }) => level === "warn" || level === "error").map(({ event }) => event);
const result = {
  load: flags.load,
  sentPerUploaded: Number(((usage.objectBytes + store.mergedBytes) / usage.objectBytes).toFixed(2)),
  writesPerGb: Math.round(writes / gigabytes),
  readsPerGb: Math.round(reads / gigabytes),
  dollarsPerGb: Number((dollars / gigabytes).toFixed(5)),
  ...underLoad,
  warnings: [...new Set(warnings)],
};
console.log(JSON.stringify(result));
