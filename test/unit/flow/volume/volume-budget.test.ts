// Slow: `npm test` leaves this file to CI.
import { describe, expect, test } from "bun:test";
import { GP3, type Load, VolumeRig } from "./volume-rig.ts";

const SMALL: Load = { bytes: 1000, perSecond: 10_000 };
const BATCHES: Load = { bytes: 16_000, perSecond: 3125 };
const ONE_AT_A_TIME: Load = { bytes: 1000, inFlight: 1 };
const catchUp = (every: number) => ({ purpose: "catch-up", every }) as const;
/** Its batches lie so far apart that the WAL reads each by itself, and no whole chunks. */
const SCATTERED = catchUp(200);
const volumeEvents = (rig: VolumeRig): string[] => rig.logger.names().filter((name) => name.startsWith("wal.volume"));

describe("without any setting", () => {
  test("the model throttles a WAL that does not pace", async () => {
    expect((await (await VolumeRig.open(GP3, null)).run(1, SMALL)).p99).toBeGreaterThan(50);
  });

  const loads: readonly Load[] = [SMALL, BATCHES, { ...BATCHES, isRandom: true }, { bytes: 1000, perSecond: 1200, isRandom: true }];
  for (const load of loads) {
    test(`a volume with 1,000 IOPS is never throttled: ${JSON.stringify(load)}`, async () => {
      const rig = await VolumeRig.open({ ...GP3, iops: 1000 });
      const { p99, peakIops } = await rig.run(3, load);
      expect(p99).toBeLessThan(5);
      expect(peakIops).toBeLessThan(950);
      expect(volumeEvents(rig)).toEqual([]);
      expect(await rig.readMetric("weir_wal_volume_limited")).toBe(0);
    });
  }

  test("one of four WALs on a volume keeps to a quarter of its IOPS, with the replica of another", async () => {
    const rig = await VolumeRig.open({ ...GP3, iops: 750 }, { walCount: 4 });
    rig.holdCopy(250, 8192);
    const { p99, peakIops } = await rig.run(3, SMALL);
    expect(p99).toBeLessThan(5);
    expect(peakIops).toBeLessThan(750);
    expect(volumeEvents(rig)).toEqual([]);
  });

  test("load that catches up after pauses of the process is not taken for clients that wait", async () => {
    const rig = await VolumeRig.open({ pausesPerSecond: 5 });
    expect((await rig.run(20, { bytes: 1000, perSecond: 1300, isRandom: true })).peakIops).toBeLessThan(950);
  });

  test("light load is acknowledged after one write", async () => {
    const load = { bytes: 1000, perSecond: 100, isRandom: true };
    const [paced, unpaced] = [await (await VolumeRig.open(GP3)).run(10, load), await (await VolumeRig.open(GP3, null)).run(10, load)];
    expect(paced).toEqual(unpaced);
  });

  for (const noise of [0, 0.002, 0.02]) {
    test(`a client that waits for each acknowledgement keeps its speed when a share of ${noise} of the writes is slow`, async () => {
      const paced = await (await VolumeRig.open({ noise })).run(5, ONE_AT_A_TIME);
      const unpaced = await (await VolumeRig.open({ noise }, null)).run(5, ONE_AT_A_TIME);
      expect(paced.requestsPerSecond).toBeGreaterThan(0.92 * unpaced.requestsPerSecond);
    });
  }

  test("the pace returns when the load no longer waits for acknowledgements", async () => {
    const rig = await VolumeRig.open({});
    await rig.run(1, ONE_AT_A_TIME);
    expect((await rig.run(2, SMALL)).peakIops).toBeLessThan(1200);
  });

  test("it also returns when the load changes without a pause", async () => {
    const rig = await VolumeRig.open({});
    const steady = { bytes: 1000, perSecond: 3000 };
    await rig.run(1, ONE_AT_A_TIME, 0);
    expect((await rig.run(10, steady, 0)).peakIops).toBeGreaterThan(2500);
    expect((await rig.run(2, steady)).peakIops).toBeLessThan(950);
  });

  test("a volume that takes more than gp3's throughput is not paced", async () => {
    const { p50 } = await (await VolumeRig.open({})).run(1, { bytes: 16_000, perSecond: 10_000 });
    expect(p50).toBeLessThan(0.3);
  });

  test("slow writes that have another cause are not taken for a limit", async () => {
    const rig = await VolumeRig.open({ noise: 0.1 });
    await rig.run(5, { bytes: 1000, perSecond: 2000 });
    expect(await rig.readMetric("weir_wal_volume_stalled_seconds_total")).toBeGreaterThan(1);
    expect(await rig.readMetric("weir_wal_volume_limit_iops")).toBe(0);
  });

  test("a smaller volume is measured and reported, and the report ends with the load", async () => {
    const rig = await VolumeRig.open({ iops: 500 });
    await rig.run(1, SMALL);
    expect((await rig.run(3, SMALL)).p99).toBeLessThan(5);
    expect(await rig.readMetric("weir_wal_volume_limit_iops")).toBeWithin(490, 510);
    expect(await rig.readMetric("weir_wal_volume_limited")).toBe(1);
    await rig.time.advance(31_000);
    expect(await rig.readMetric("weir_wal_volume_limited")).toBe(0);
    expect(volumeEvents(rig)).toEqual(["wal.volume-limited", "wal.volume-sufficient"]);
  });

  test("a measured limit is forgotten when the volume has been enlarged", async () => {
    const rig = await VolumeRig.open({ iops: 1500 });
    expect((await rig.run(2, ONE_AT_A_TIME)).requestsPerSecond).toBeWithin(1150, 1500);
    rig.model = {};
    await rig.run(12, ONE_AT_A_TIME);
    expect(await rig.readMetric("weir_wal_volume_limit_iops")).toBe(0);
    expect((await rig.run(1, ONE_AT_A_TIME)).requestsPerSecond).toBeGreaterThan(3000);
  });

  test("producers that send more than the volume's throughput get all of it, and it is reported", async () => {
    const rig = await VolumeRig.open(GP3);
    expect((await rig.run(3, { bytes: 1e6, inFlight: 10 })).requestsPerSecond).toBeGreaterThan(110);
    expect(rig.logger.events.find(({ event }) => event === "wal.volume-limited")?.fields.bytesPerSecond).toBeWithin(110e6, 130e6);
  });
});

describe("reads share the budget", () => {
  for (const kind of ["periodic", "queued"] as const) {
    test(`a catch-up leaves acknowledgements fast on a gp3 volume that throttles ${kind}`, async () => {
      const load = { ...BATCHES, reader: catchUp(1) };
      expect((await (await VolumeRig.open({ ...GP3, kind }, null)).run(1, load)).p99).toBeGreaterThan(10);
      const { p99, peakBytes, readBytesPerSecond } = await (await VolumeRig.open({ ...GP3, kind })).run(3, load);
      expect(p99).toBeLessThan(10);
      expect(peakBytes).toBeLessThan(GP3.bytesPerSecond);
      expect(readBytesPerSecond).toBeGreaterThan(45e6);
    });

    test(`a lower throughput of a volume that throttles ${kind} is measured`, async () => {
      const rig = await VolumeRig.open({ iops: 3000, bytesPerSecond: 60e6, kind });
      const load = { bytes: 16_000, perSecond: 1000, reader: catchUp(1) };
      await rig.run(2, load);
      expect(await rig.readMetric("weir_wal_volume_limit_bytes_per_second")).toBeWithin(55e6, 65e6);
      expect((await rig.run(2, load)).peakBytes).toBeLessThan(55e6);
    });
  }

  test("small reads count as operations", async () => {
    const { p99, peakIops } = await (await VolumeRig.open(GP3)).run(2, { ...SMALL, reader: SCATTERED });
    expect(p99).toBeLessThan(5);
    expect(peakIops).toBeWithin(2300, 3000);
  });

  test("a long catch-up finds that a volume is faster than gp3", async () => {
    const rig = await VolumeRig.open({});
    const load = { bytes: 16_000, perSecond: 200, reader: catchUp(1) };
    await rig.run(13, load);
    expect((await rig.run(1, load)).readBytesPerSecond).toBeGreaterThan(170e6);
  });

  test("uploads can read as fast as producers write", async () => {
    const load = { bytes: 250_000, perSecond: 800, reader: { purpose: "upload", every: 1 } } as const;
    expect((await (await VolumeRig.open({})).run(1.5, load)).readBytesPerSecond).toBeGreaterThan(200e6);
  });
});

describe("stated limits", () => {
  test("are kept by reads and writes together, on a volume that would take more", async () => {
    const rig = await VolumeRig.open({}, { iops: 1200, bytesPerSecond: 40e6 });
    expect((await rig.run(2, { ...SMALL, reader: SCATTERED })).peakIops).toBeWithin(1050, 1200);
    expect((await rig.run(2, { bytes: 16_000, perSecond: 1000, reader: catchUp(1) })).peakBytes).toBeWithin(35e6, 40e6);
    expect((await rig.run(2, ONE_AT_A_TIME)).peakIops).toBeWithin(1050, 1200);
    expect((await rig.run(2, { bytes: 300_000, inFlight: 2 })).peakBytes).toBeWithin(35e6, 40e6);
    expect(rig.logger.events.find(({ event }) => event === "wal.volume-limited")?.fields.cause).toBe("limit");
  });

  test("let a fast volume write more often", async () => {
    const { p50 } = await (await VolumeRig.open({}, { iops: 100_000 })).run(0.5, SMALL);
    expect(p50).toBeLessThan(0.3);
  });
});

describe("beside the copy of another broker", () => {
  test("the WAL leaves the copy its part of a stated limit", async () => {
    const rig = await VolumeRig.open({ iops: 1000 }, { iops: 1000 });
    rig.holdCopy(500, 4096);
    const { p99, peakIops } = await rig.run(1, { bytes: 1000, perSecond: 2000 }, 0);
    expect(p99).toBeLessThan(10);
    expect(peakIops).toBeLessThan(1000);
  });

  test("the limit that is learned is that of the whole volume, and the WAL takes what the copy leaves of it", async () => {
    const rig = await VolumeRig.open({ iops: 1000 });
    rig.holdCopy(500, 4096);
    await rig.run(2, { bytes: 1000, perSecond: 2000 }, 0);
    expect(await rig.readMetric("weir_wal_volume_limit_iops")).toBeWithin(900, 1100);
    expect((await rig.run(1, { bytes: 1000, perSecond: 2000 }, 0)).p99).toBeLessThan(10);
  });

  test("a copy that exceeds a stated limit by itself does not starve the WAL", async () => {
    const rig = await VolumeRig.open({}, { bytesPerSecond: 50e6 });
    rig.holdCopy(400, 250_000);
    expect((await rig.run(2, { bytes: 1000, perSecond: 200 }, 0)).p99).toBeLessThan(50);
  });
});
