// Slow: `npm test` leaves this file to CI.
/** The limit that merging and log compaction share, and the metrics that show whether merging keeps up. Under the virtual clock. */
import { describe, expect, test } from "bun:test";
import { loadConfig } from "../../../src/config/load-config.ts";
import { MergeLimit } from "../../../src/maintenance/merge-limit.ts";
import { storeTrouble } from "../../../src/objectstore/troubles.ts";
import { isMergedKey } from "../../../src/storage/upload/object-keys.ts";
import { AgingBroker, HOUR_MS, MINUTE_MS } from "../../bench/storage-cost/aging-broker.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { NO_METRICS } from "../support/recording-telemetry.ts";

const DEFAULT_LIMIT = 100 * 1024 * 1024;
/** The default of `broker.capacity`. */
const CAPACITY = 250e6;

/** `run` uploads at a rate, and answers the bytes that still wait to be moved. An uploaded byte must be moved `moves` times. */
function makeModel(overrides: readonly string[] = []) {
  const { config } = loadConfig({ environment: {}, overrides, inMemory: true, memoryLimitBytes: 2 ** 31, hostName: "host" });
  const clock = new ManualClock();
  let [uploadedBytes, waitingBytes] = [0, 0];
  const limit = new MergeLimit({ config, clock, metrics: NO_METRICS, getUploadedBytes: () => uploadedBytes });
  const run = async (minutes: number, bytesPerSecond: number, moves = 2): Promise<number> => {
    for (let minute = 0; minute < minutes; minute++) {
      await clock.advance(MINUTE_MS);
      uploadedBytes += 60 * bytesPerSecond;
      waitingBytes = Math.max(0, waitingBytes + 60 * (moves * bytesPerSecond - limit.getBytesPerSecond()));
    }
    return waitingBytes;
  };
  return { limit, run };
}

describe("the default limit", () => {
  test.each([1, 10])("allows for merging within minutes of a start at %d times the capacity", async (times) => {
    expect(await makeModel().run(5, times * CAPACITY)).toBe(0);
  });

  test("is divided among the brokers of a machine", () => {
    expect(makeModel(["machine.brokers=4"]).limit.getBytesPerSecond()).toBe(makeModel().limit.getBytesPerSecond() / 4);
  });

  test("allows for log compaction of all uploads too", async () => {
    expect(await makeModel().run(90, CAPACITY, 6)).toBe(0);
  });

  test("returns to the setting's default when uploads end", async () => {
    const { limit, run } = makeModel();
    expect(limit.getBytesPerSecond()).toBe(DEFAULT_LIMIT);
    await run(60, CAPACITY);
    expect(limit.getBytesPerSecond() / (DEFAULT_LIMIT + 6 * CAPACITY)).toBeCloseTo(1);
    await run(120, 0);
    expect(limit.getBytesPerSecond()).toBe(DEFAULT_LIMIT);
  });
});

test("a limit that is set is fixed, even if it equals the default", async () => {
  const { limit, run } = makeModel([`merge.bytes.per.second=${DEFAULT_LIMIT}`]);
  expect(await run(60, CAPACITY)).toBe(3600 * (2 * CAPACITY - DEFAULT_LIMIT));
  expect(limit.getBytesPerSecond()).toBe(DEFAULT_LIMIT);
});

describe("a broker", () => {
  type ReadGauge = (name: string) => number;

  function runBroker(settings: readonly string[], work: (broker: AgingBroker, read: ReadGauge) => Promise<void>): Promise<void> {
    const broker = new AgingBroker();
    const gauges = new Map<string, () => number>();
    broker.world = { metrics: { ...NO_METRICS, observedGauge: (name, _help, read) => void gauges.set(name, read) } };
    const run = async (): Promise<void> => {
      await broker.restart(["upload.interval.ms=100", ...settings]);
      await broker.createTopic("orders");
      await work(broker, (name) => gauges.get(name)!());
    };
    return broker.time.run(run());
  }

  async function upload(broker: AgingBroker, count: number, sizeBytes: number): Promise<void> {
    for (let at = 0; at < count; at++) {
      await broker.produce("orders", { values: [broker.makeValue(String(at), sizeBytes)] });
      await broker.clock.sleep(150);
    }
  }

  test("raises its limit by what it uploads, and not by what it merges", () =>
    runBroker([`merge.interval.ms=${MINUTE_MS}`], async (broker, read) => {
      await upload(broker, 10, 500_000);
      const added = read("weir_merge_limit_bytes_per_second") - DEFAULT_LIMIT;
      expect(added / ((6 * 5e6) / 300)).toBeCloseTo(1, 1);
      await broker.clock.sleep(5 * MINUTE_MS);
      expect(broker.countRanges("orders")).toBe(1);
      expect((read("weir_merge_limit_bytes_per_second") - DEFAULT_LIMIT) / added).toBeCloseTo(1 / Math.E, 1);
    }));

  test("has no lag while few uploads wait for the interval", () =>
    runBroker([], async (broker, read) => {
      await upload(broker, 10, 100);
      await broker.clock.sleep(HOUR_MS / 2);
      expect([read("weir_metadata_ranges"), read("weir_merge_lag_seconds")]).toEqual([10, 0]);
    }));

  test("has no lag while merging is off", () =>
    runBroker(["merge.interval.ms=-1"], async (broker, read) => {
      await broker.clock.sleep(10 * MINUTE_MS);
      expect(read("weir_merge_lag_seconds")).toBe(0);
    }));

  test("has a lag while its limit holds a pass back", () =>
    runBroker(["merge.bytes.per.second=64KiB"], async (broker, read) => {
      // Reading and writing these takes about six minutes.
      await upload(broker, 360, 32 * 1024);
      await broker.clock.sleep(5 * MINUTE_MS);
      expect(read("weir_merge_lag_seconds")).toBeGreaterThan(4 * 60);
      await broker.clock.sleep(5 * MINUTE_MS);
      expect(read("weir_merge_lag_seconds")).toBe(0);
    }));

  test("has a lag while merging fails, and none when it has caught up", () =>
    runBroker([], async (broker, read) => {
      const { store } = broker;
      const createOnce = store.createOnce.bind(store);
      store.createOnce = (key, bytes) =>
        isMergedKey(key)
          ? Promise.reject(storeTrouble("store-access-denied", { store: "test", operation: "createOnce", key, detail: "denied" }))
          : createOnce(key, bytes);
      await upload(broker, 360, 100);
      await broker.clock.sleep(10 * MINUTE_MS);
      expect(read("weir_merge_lag_seconds")).toBeGreaterThan(9 * 60);
      expect(read("weir_metadata_ranges")).toBe(360);
      store.createOnce = createOnce;
      await broker.clock.sleep(3 * MINUTE_MS);
      expect([read("weir_metadata_ranges"), read("weir_merge_lag_seconds")]).toEqual([1, 0]);
    }));
});
