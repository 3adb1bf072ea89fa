import { expect, test } from "bun:test";
import { CostMeter } from "../../../../src/bench/cluster/cost-meter.ts";
import type { CostReportFields, ZonePairFields } from "../../../../src/protocol/cost-report.ts";

/** The broker has made one PUT a second, which is $12.96 a month, and has uploaded 1 MB a second at half its size. */
function report(seconds: number, changes: Partial<CostReportFields> = {}): CostReportFields {
  return {
    ...{ elapsedMs: seconds * 1_000, sentBytes: 0, objectShare: 0.5, prices: { writes: 0.005, reads: 0.0004, storage: 0.02 } },
    service: "S3",
    requests: { writes: seconds, reads: 0, deletions: 0 },
    topics: [{ name: "topic", producedBytes: seconds * 1e6, storedBytes: 0, objectBytes: 0, tableBytes: 0, unknownTables: 0 }],
    ...changes,
  };
}

function measure(...samples: readonly (readonly [atSeconds: number, nodeId: number, report: CostReportFields | undefined])[]) {
  const meter = new CostMeter(0);
  for (const [at, nodeId, each] of samples) meter.add(nodeId, each, { askedMs: at * 1_000, receivedMs: at * 1_000 + 5 });
  return meter.getBill();
}

test("the bill has only what was spent during the run, with the compression of that time", () => {
  const before = report(100, { requests: { writes: 1e6, reads: 0, deletions: 0 }, objectShare: 1 });
  const after = report(200, { requests: { writes: 1e6 + 100, reads: 1_000, deletions: 500 }, objectShare: 0.625 });
  expect(measure([0, 1, before], [100, 1, after])).toMatchObject({
    dollarsPerMonth: { requests: 23.33, zoneBuckets: 0, zoneTraffic: 0, storage: 3.02, total: 26.35 },
    ...{ measuredMs: 100_000, objectShare: 0.25, storedBytes: 151.2e9, hasZones: false, partialBrokers: [] },
  });
});

test("a broker that restarts counts from zero again, also if it has run longer than before", () => {
  expect(measure([0, 1, report(500)], [50, 1, report(550)], [100, 1, report(50)])).toMatchObject({
    dollarsPerMonth: { requests: 12.96 },
    partialBrokers: [1],
  });
  expect(measure([0, 1, report(10)], [100, 1, report(50)]).dollarsPerMonth.requests).toBe(6.48);
});

test("a broker that dies keeps its costs, and one that starts during the run counts fully", () => {
  const bill = measure([0, 1, report(500)], [50, 1, report(550)], [60, 1, undefined], [60, 2, report(10)], [100, 2, report(50)]);
  expect(bill).toMatchObject({ dollarsPerMonth: { requests: 12.96 }, partialBrokers: [1] });
});

test("the history of a broker that responds late or never is not billed", () => {
  const bill = measure([0, 1, undefined], [0, 2, undefined], [50, 1, report(9_000)], [100, 1, report(9_050)]);
  expect(bill).toMatchObject({ dollarsPerMonth: { requests: 6.48 }, partialBrokers: [1, 2] });
});

test("traffic is billed only between known zones, and the WAL's PUTs to a zone bucket only once", () => {
  const withZones = (seconds: number): CostReportFields => {
    const pairs = Object.entries({ a: 9e6, b: 1e6, unknown: 2e6 }).map(
      ([to, rate]): ZonePairFields => ({ from: "a", to, kind: "clients", bytes: rate * seconds }),
    );
    const prices = { writes: 0.001, reads: 0, writtenGb: 0.001, readGb: 0, crossedGb: 0 };
    const counts = { writes: seconds, walWrites: seconds, reads: 0, sentBytes: seconds * 1e6, receivedBytes: 0, crossedBytes: 0 };
    const zones = {
      zone: "a",
      price: 0.02,
      pairs,
      topics: [],
      parcels: 0,
      parcelDelay: { intervalMs: 250, requestsMs: 100 },
    };
    return report(seconds, { zones, zoneBuckets: { ...counts, hasParcels: false, prices } });
  };
  expect(measure([0, 1, withZones(10)], [100, 1, withZones(110)])).toMatchObject({
    dollarsPerMonth: { requests: 12.96, zoneBuckets: 5.18, zoneTraffic: 51.84, storage: 6.05, total: 76.03 },
    unknownZoneDollarsPerMonth: 103.68,
    hasZones: true,
  });
});
