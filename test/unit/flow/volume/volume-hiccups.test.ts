// Slow: `npm test` leaves this file to CI.
/** Regular stalls look like a limit of the volume, also when they have another cause. */
import { describe, expect, test } from "bun:test";
import { type Load, type VolumeModel, VolumeRig } from "./volume-rig.ts";

const LIGHT: Load = { bytes: 16_000, perSecond: 300, isRandom: true };
const READER = { purpose: "catch-up", every: 1 } as const;
const LONG_STALLS: VolumeModel = { stalls: { everyMs: 1_500, forMs: 1_000 } };
const SHORT_STALLS: VolumeModel = { stalls: { everyMs: 100, forMs: 40 } };
const QUOTA: VolumeModel = { stalls: { everyMs: 100, forMs: 60, isQuota: true } };

async function runWith(rig: VolumeRig, model: VolumeModel, seconds: number, load: Load) {
  rig.model = model;
  return await rig.run(seconds, load, 0);
}

/** Returns 5 s after the last hiccup. Each is a number of seconds, with so many calm ones between two of them. */
async function openAfterHiccups(model: VolumeModel, load: Load, hiccups: readonly number[]): Promise<VolumeRig> {
  const rig = await VolumeRig.open({});
  await runWith(rig, {}, 1, load);
  for (const seconds of hiccups) {
    await runWith(rig, model, seconds, load);
    await runWith(rig, {}, 5, load);
  }
  return rig;
}

describe("5 s after regular stalls", () => {
  const cases = [
    ["of the volume for 1 s", LONG_STALLS, [20]],
    ["of the volume for 40 ms", SHORT_STALLS, [10]],
    ["under a CPU quota", QUOTA, [10]],
    ["that ended when they were first noticed, three times", SHORT_STALLS, [0.5, 0.5, 0.5]],
  ] as const;
  for (const [name, model, hiccups] of cases) {
    test(`${name}, a producer that sends more and a consumer are served as usual`, async () => {
      const rig = await openAfterHiccups(model, LIGHT, hiccups);
      const more = { ...LIGHT, perSecond: 600, reader: READER };
      const usual = await (await openAfterHiccups({}, LIGHT, [])).run(0.5, more);
      const after = await rig.run(0.5, more);
      expect(rig.logger.names()).toContain("wal.volume-limited");
      expect(after.readBytesPerSecond).toBeGreaterThan(0.9 * usual.readBytesPerSecond);
      expect(after.p99).toBeLessThan(usual.p99 + 1);
      expect(await rig.readMetric("weir_wal_volume_limit_iops")).toBe(0);
      await rig.run(4, LIGHT);
      expect(rig.isLimiting).toBe(false);
    });
  }

  test("a client that waits for each acknowledgement has its rate", async () => {
    const load = { bytes: 1000, inFlight: 1 };
    const usual = await (await openAfterHiccups({}, load, [])).run(0.5, load);
    const after = await (await openAfterHiccups(SHORT_STALLS, load, [8])).run(0.5, load);
    expect(after.requestsPerSecond).toBeGreaterThan(0.9 * usual.requestsPerSecond);
  });
});

test("under a CPU quota that lasts, a consumer is not held to the rate of the light load", async () => {
  const rig = await VolumeRig.open({});
  await runWith(rig, {}, 1, LIGHT);
  await runWith(rig, QUOTA, 5, LIGHT);
  expect((await runWith(rig, QUOTA, 6, { ...LIGHT, reader: READER })).readBytesPerSecond).toBeGreaterThan(20e6);
});

test("a few writes that are slow at regular times are not reported as the limit of the volume", async () => {
  const rig = await VolumeRig.open({});
  const few: Load = { bytes: 1000, perSecond: 20 };
  await runWith(rig, {}, 5, few);
  await runWith(rig, SHORT_STALLS, 10, few);
  expect(await rig.readMetric("weir_wal_volume_stalled_seconds_total")).toBeGreaterThan(0);
  expect(rig.logger.names()).not.toContain("wal.volume-limited");
});

describe("a volume that has a limit", () => {
  const SMALL_VOLUME = { iops: 500 };
  const TOO_MUCH: Load = { bytes: 1000, perSecond: 700 };

  test("stalls in three short rounds and then no more, shows as limiting, and may be enlarged", async () => {
    const rig = await VolumeRig.open(SMALL_VOLUME);
    await rig.run(12, TOO_MUCH, 0);
    const stalledSeconds = await rig.readMetric("weir_wal_volume_stalled_seconds_total");
    expect(stalledSeconds).toBeLessThan(0.4);
    await rig.run(28, TOO_MUCH, 0);
    expect(await rig.readMetric("weir_wal_volume_stalled_seconds_total")).toBe(stalledSeconds);
    expect(rig.isLimiting).toBe(true);
    await runWith(rig, {}, 10, TOO_MUCH);
    expect(await rig.readMetric("weir_wal_volume_limit_iops")).toBe(0);
  });

  test("and queues is confirmed, although writes still wait behind reads", async () => {
    const rig = await VolumeRig.open({ bytesPerSecond: 30e6, kind: "queued" });
    const load = { bytes: 16_000, perSecond: 300, reader: READER };
    await rig.run(13, load, 0);
    expect((await rig.run(6, load)).peakBytes).toBeLessThan(28e6);
  });

  test("is also known after short bursts", async () => {
    const rig = await VolumeRig.open(SMALL_VOLUME);
    for (let burst = 0; burst < 3; burst++) await rig.run(1.5, TOO_MUCH, 10_000);
    expect((await rig.run(1, TOO_MUCH)).p99).toBeLessThan(5);
  });

  test("has that limit again after a hiccup", async () => {
    const rig = await VolumeRig.open(SMALL_VOLUME);
    await rig.run(6, TOO_MUCH, 0);
    await runWith(rig, { ...SMALL_VOLUME, ...LONG_STALLS }, 15, TOO_MUCH);
    await runWith(rig, SMALL_VOLUME, 5, TOO_MUCH);
    expect(await rig.readMetric("weir_wal_volume_limit_iops")).toBeWithin(490, 510);
  });
});
