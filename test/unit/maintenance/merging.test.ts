// Slow: `npm test` leaves this file to CI.
/** Compression that yields and catches up: a whole broker under the virtual clock, judged by its bucket and by what its clients read. */
import { expect, test } from "bun:test";
import type { Jobs } from "../../../src/base/jobs.ts";
import { isMergedKey, isYieldedKey } from "../../../src/storage/upload/object-keys.ts";
import { AgingBroker, MINUTE_MS } from "../../bench/storage-cost/aging-broker.ts";
import { fetchAll } from "../../support/raw-client.ts";
import { crc32c, syncJobs } from "../storage/storage-harness.ts";
import { makeTestJobs } from "../support/test-jobs.ts";

const SETTINGS = ["upload.interval.ms=1000", `merge.interval.ms=${MINUTE_MS}`, "replaced.object.retention.ms=0"];
const VALUES = Array.from({ length: 6 }, (_, at) => `value ${at}; `.repeat(60_000));
const RAW_BYTES = VALUES.join("").length;

/** Two cores, which are used up while `isBusy`. One compression spends the budget of many uploads. */
function runBusy(settings: readonly string[], work: (broker: AgingBroker, machine: { isBusy: boolean }) => Promise<void>): Promise<void> {
  const broker = new AgingBroker();
  const machine = { isBusy: true };
  let [usedMs, readMs] = [0, 0];
  const readUsedMs = (): number => {
    if (machine.isBusy) usedMs += broker.clock.monotonicMs() - readMs;
    readMs = broker.clock.monotonicMs();
    return usedMs;
  };
  const zstdCompressBlocks: Jobs["zstdCompressBlocks"] = async (...job) => (await syncJobs.zstdCompressBlocks(...job)) + 2_000;
  broker.world = {
    jobs: makeTestJobs({ clock: broker.clock, crc32c, blocks: { ...syncJobs, zstdCompressBlocks } }),
    processor: { readCores: () => 2, readBusyMs: () => 0, readUsedMs, readIdleMs: () => 2 * (readMs - usedMs) },
  };
  return broker.time.run(broker.restart([...SETTINGS, ...settings]).then(() => work(broker, machine)));
}

async function fill(broker: AgingBroker, values: readonly (string | Buffer)[] = VALUES, configs = {}): Promise<void> {
  await broker.createTopic("orders", configs);
  for (const value of values) {
    await broker.produce("orders", { values: [value] });
    await broker.clock.sleep(1_100);
  }
}

const listKeys = async (broker: AgingBroker): Promise<readonly string[]> => (await broker.listObjects()).map(({ key }) => key);
const read = async (broker: AgingBroker): Promise<readonly string[]> =>
  (await fetchAll(broker.connection, "orders", 0, 0)).map(({ value }) => value.toString());

for (const [name, idleAfterMs] of [
  ["before the uploads are merged", 0],
  ["after the uploads were merged", 5 * MINUTE_MS],
] as const) {
  test(`what a busy broker has stored is compressed when processors are spare: ${name}`, () =>
    runBusy([], async (broker, machine) => {
      await fill(broker, VALUES);
      await broker.clock.sleep(idleAfterMs);
      expect((await listKeys(broker)).filter(isYieldedKey).map(isMergedKey)).toContain(idleAfterMs > 0);
      expect(await broker.countDataBytes()).toBeGreaterThan(RAW_BYTES / 3);
      machine.isBusy = false;
      await broker.restart(SETTINGS);
      await broker.clock.sleep(5 * MINUTE_MS);
      expect((await listKeys(broker)).filter(isYieldedKey)).toEqual([]);
      expect(await broker.countDataBytes()).toBeLessThan(RAW_BYTES / 50);
      expect(await read(broker)).toEqual(VALUES);
      expect(broker.running.logger.names().includes("merge.compressed")).toBe(idleAfterMs > 0);
    }));
}

test("records that turn out not to compress are rewritten only once", () =>
  runBusy([], async (broker, machine) => {
    await fill(broker, [VALUES[0]!, ...VALUES.map(() => broker.makeValue("noise", 600_000))]);
    await broker.clock.sleep(5 * MINUTE_MS);
    machine.isBusy = false;
    await broker.clock.sleep(10 * MINUTE_MS);
    expect(broker.running.logger.names().filter((name) => name === "merge.compressed")).toHaveLength(1);
  }));

test("no copy is made of records that retention deletes about as soon as their replaced object", () =>
  runBusy([`replaced.object.retention.ms=${60 * MINUTE_MS}`], async (broker, machine) => {
    await fill(broker, VALUES, { "retention.ms": String(100 * MINUTE_MS) });
    await broker.clock.sleep(5 * MINUTE_MS);
    machine.isBusy = false;
    await broker.clock.sleep(10 * MINUTE_MS);
    expect((await listKeys(broker)).filter(isMergedKey).map(isYieldedKey)).toEqual([true]);
  }));

for (const [settings, yields] of [
  [["segment.zstd.yield=false"], false],
  [["segment.zstd.level=3"], false],
  [["segment.zstd.level=3", "segment.zstd.yield=true"], true],
] as const) {
  test(`compression ${yields ? "yields" : "does not yield"} with ${settings.join(" and ")}`, () =>
    runBusy(settings, async (broker) => {
      await fill(broker);
      expect((await listKeys(broker)).some(isYieldedKey)).toBe(yields);
    }));
}
