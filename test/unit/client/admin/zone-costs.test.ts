/** Each broker has run for a month. A GB that crosses costs $0.02, and 1,000 parcels cost $0.005 and $0.0004 for each other zone. */
import { expect, test } from "bun:test";
import { renderZoneCosts } from "../../../../src/cli/remote/cost/render-zone-costs.ts";
import { sumCosts } from "../../../../src/client/admin/costs.ts";
import { sumZoneCosts } from "../../../../src/client/admin/zones/zone-costs.ts";
import { EXPRESS_PRICES } from "../../../../src/objectstore/store-usage.ts";
import {
  type CostReportFields,
  MONTH_MS,
  type RelayCostFields,
  type TopicZoneFields,
  type ZoneCostFields,
} from "../../../../src/protocol/cost-report.ts";

const WITHOUT_ZONE: CostReportFields = {
  elapsedMs: MONTH_MS,
  service: "S3",
  requests: { writes: 0, reads: 0, deletions: 0 },
  sentBytes: 0,
  objectShare: 1,
  prices: { writes: 0.005, reads: 0.0004, storage: 0.02 },
  topics: [],
};
const NOTHING = { local: 0, crossed: 0, relayed: 0, unknown: 0 };
/** Parcels for $58 among three zones. */
const BUSY = 10_000_000;

const broker = (zone: string, fields: Partial<ZoneCostFields> = {}): CostReportFields => ({
  ...WITHOUT_ZONE,
  zones: {
    zone,
    price: 0.02,
    pairs: [],
    topics: [],
    parcels: { reads: 0, all: 0 },
    parcelDelay: { intervalMs: 250, requestsMs: 100 },
    ...fields,
  },
});

/** The fees of its produced and its fetched bytes, in dollars. */
function topic(name: string, produced: number, fetched: number, relay: TopicZoneFields["relay"] = "none"): TopicZoneFields {
  const paths = (dollars: number, isRelayed: boolean) => ({ ...NOTHING, [isRelayed ? "relayed" : "crossed"]: dollars * 50e9 });
  const parcels = { reads: fetched > 0 ? BUSY : 0, all: BUSY };
  return { name, relay, produced: paths(produced, relay === "all"), fetched: paths(fetched, relay !== "none"), keyedBytes: 0, parcels };
}

function costsOf(reports: readonly CostReportFields[]) {
  return sumZoneCosts(reports) ?? expect.unreachable("nothing is said about zones");
}

const withTopics = (...topics: TopicZoneFields[]) =>
  costsOf([broker("a", { topics, parcels: { reads: BUSY, all: BUSY } }), broker("b"), broker("c")]);

function withRelay(fields: Partial<RelayCostFields>, ...topics: TopicZoneFields[]) {
  const relay = {
    bucketBytes: 0,
    laneBytes: 0,
    bytes: 0,
    sentBytes: 0,
    repeatedBytes: 0,
    failedBytes: 0,
    parcelDollars: 0,
    laneShare: 1,
    ...fields,
  };
  return costsOf([broker("a", { topics, parcels: { reads: BUSY, all: BUSY }, relay }), broker("b"), broker("c")]);
}

test("one zone, or none, adds nothing to the output", () => {
  const pairs = [{ from: "unknown", to: "a", kind: "clients", bytes: 5 }] as const;
  for (const reports of [[WITHOUT_ZONE], [broker("a", { pairs }), broker("a"), WITHOUT_ZONE]]) {
    expect(sumCosts(reports)).not.toHaveProperty("zones");
  }
  expect(sumCosts([broker("a"), broker("b")])).toHaveProperty("zones");
});

test("pairs are added at each broker's rate and price; bytes within a zone are free, and unknown ones have no price", () => {
  const pair = (from: string, to: string, kind: "clients" | "brokers") => ({ from, to, kind, bytes: 100e9 });
  const costs = costsOf([
    broker("a", { pairs: [pair("unknown", "a", "clients"), pair("a", "b", "clients"), pair("a", "a", "clients")] }),
    { ...broker("b", { price: 0.01, pairs: [pair("a", "b", "brokers")] }), elapsedMs: MONTH_MS / 4 },
    WITHOUT_ZONE,
  ]);
  expect(costs.pairs).toEqual([
    { from: "a", to: "a", clientBytes: 100e9, brokerBytes: 0, dollarsPerMonth: 0 },
    { from: "a", to: "b", clientBytes: 100e9, brokerBytes: 100e9, dollarsPerMonth: 6 },
    { from: "unknown", to: "a", clientBytes: 100e9, brokerBytes: 0, dollarsPerMonth: null },
  ]);
  expect(renderZoneCosts(costs).split("\n")).toEqual([
    "fees between zones per month  $6.00",
    "brokers that count nothing    1 (no broker.rack)",
    "",
    "FROM     TO  CLIENTS   BROKERS   PER MONTH",
    "a        b   93.1 GiB  93.1 GiB  $6.00",
    "unknown  a   93.1 GiB  0 B       -",
    "",
  ]);
});

test("a saving is the fee less the parcels, added over the owners", () => {
  const owner = (zone: string) => broker(zone, { topics: [topic("orders", 100, 50)], parcels: { reads: BUSY, all: BUSY } });
  const costs = costsOf([owner("a"), owner("b"), broker("c")]);
  expect(costs.topics[0]?.savedDollarsPerMonth).toEqual({ reads: expect.closeTo(-16), all: expect.closeTo(184) });
  expect(renderZoneCosts(costs)).toMatch(/^orders +none +0 B +13\.6 TiB +0 B +0 B +-\$16\.00 +\$184\.00 +all would pay$/m);
});

test.each([
  [100, 100, "none", "all would pay"],
  [0, 100, "none", "reads would pay"],
  [10, 10, "none", "relaying would not pay"],
  [100, 100, "all", "all pays"],
  [0, 100, "all", "all pays"],
  [0, 100, "reads", "reads pays"],
  [100, 100, "reads", "all would pay more"],
  [100, 10, "reads", "all would pay"],
  [10, 10, "all", "all does not pay"],
  [0, 0, "none", "nothing crosses"],
] as const)("fees of $%d for writes and $%d for reads, with %s: %s", (produced, fetched, relay, advice) => {
  expect(withTopics(topic("t", produced, fetched, relay)).topics[0]?.advice).toBe(advice);
});

test("topics share the parcels by their bytes", () => {
  const costs = withTopics(topic("large", 30, 30), topic("small", 10, 10));
  expect(costs.allTopics.savedDollarsPerMonth.all).toBeCloseTo(22);
  expect(costs.topics.map(({ parcelDollarsPerMonth }) => parcelDollarsPerMonth.all)).toEqual([expect.closeTo(43.5), expect.closeTo(14.5)]);
});

test.each([
  [10, 0.25, 15, "all would pay"],
  [10, 1, 0, "relaying would not pay"],
  [100, 1, 142, "all would pay"],
])("fees of $%d each way, and lanes that send a share of %d: the cheaper way would save $%d", (fee, laneShare, saved, advice) => {
  const costs = withRelay({ laneShare }, topic("t", fee, fee));
  expect(costs.topics).toMatchObject([{ savedDollarsPerMonth: { all: expect.closeTo(saved) }, advice }]);
});

/** A topic with `all` and without parcels, whose writes would cost this fee on lanes that do not compress. */
function onLanes(name: string, fee: number, fields: Partial<TopicZoneFields> = {}): TopicZoneFields {
  const plain = topic(name, fee, 0);
  return { ...plain, relay: "all", allowsParcels: false, onLanes: { produced: plain.produced.crossed, fetched: 0 }, ...fields };
}

/** Each of the first `leaders` brokers has all these topics. */
function withLanes(topics: readonly TopicZoneFields[], { leaders = 1, sentShare = 1, parcelDollars = 0, parcels = BUSY } = {}) {
  const bytes = topics.reduce((sum, each) => sum + (each.onLanes?.produced ?? 0), 0);
  const bucketBytes = topics.reduce((sum, each) => sum + each.produced.relayed, 0);
  const relay = { bucketBytes, laneBytes: bytes, bytes, sentBytes: bytes * sentShare, repeatedBytes: 0, failedBytes: 0, parcelDollars };
  const parcelDelay = { intervalMs: 100, requestsMs: 100 };
  const fields = { topics, parcels: { reads: 0, all: parcels }, parcelDelay, relay: { ...relay, laneShare: sentShare } };
  return costsOf(["a", "b", "c"].map((zone, index) => broker(zone, index < leaders ? fields : {})));
}

test("the topics for which parcels would save real money are named, with the saving of all leaders and the latency", () => {
  const costs = withLanes([onLanes("quiet", 1), onLanes("logs", 158), onLanes("clicks", 558)], { leaders: 2 });
  expect(costs.parcelAdvice).toEqual([
    { name: "clicks", savedDollarsPerMonth: expect.closeTo(1000), addedLatencyMs: 200 },
    { name: "logs", savedDollarsPerMonth: expect.closeTo(200), addedLatencyMs: 200 },
  ]);
  expect(renderZoneCosts(costs).split("\n").slice(-5)).toEqual([
    "",
    "PARCELS FOR  WOULD SAVE PER MONTH  WOULD ADD     ADVICE",
    "clicks       $1000.00              about 200 ms  set weir.zone.parcels=true if its clients can wait",
    "logs         $200.00               about 200 ms  set weir.zone.parcels=true if its clients can wait",
    "",
  ]);
});

test.each([
  ["saves less than a fifth, so that its broker would stay on lanes", [onLanes("t", 70)], {}],
  ["saves only a few dollars", [onLanes("t", 9)], { parcels: 1000 }],
  ["compresses well", [onLanes("t", 200)], { sentShare: 0.25 }],
  ["pays only together with others", [onLanes("one", 50), onLanes("two", 50), onLanes("three", 50)], {}],
  ["is no longer relayed", [onLanes("t", 500, { relay: "none" })], {}],
  ["has relays only for its reads, of which there are none", [onLanes("t", 500, { relay: "reads" })], {}],
  ["allows parcels already", [{ ...topic("t", 500, 0), relay: "all", onLanes: { produced: 25e12, fetched: 0 } }], {}],
] as const)("a topic is not named for parcels if it %s", (_, topics, options) => {
  const costs = withLanes(topics, options);
  expect(costs).not.toHaveProperty("parcelAdvice");
  expect(renderZoneCosts(costs)).not.toContain("PARCELS FOR");
});

test("a topic pays for its own part of the parcels that fill up early", () => {
  // A month has 25.92 million intervals. With its own 4.08 million full parcels, the topic takes 30 million of the 100.
  const costs = withLanes([onLanes("t", 1174, { parcels: { reads: 0, all: 4_080_000 } })], { parcels: 100e6 });
  expect(costs.parcelAdvice).toMatchObject([{ savedDollarsPerMonth: expect.closeTo(1000) }]);
});

test("the saving of relays for a topic without parcels is that of lanes, and has no part of another topic's parcels", () => {
  const unrelayed = { ...topic("direct", 400, 0), allowsParcels: false } as const;
  const costs = withLanes([topic("bulk", 500, 0, "all"), onLanes("orders", 200), unrelayed], { sentShare: 0.75, parcelDollars: 58 });
  expect(Object.fromEntries(costs.topics.map(({ name, savedDollarsPerMonth }) => [name, savedDollarsPerMonth.all]))).toEqual({
    bulk: expect.closeTo(442),
    orders: expect.closeTo(50),
    direct: expect.closeTo(100),
  });
});

test("a topic whose clients name no zone says so", () => {
  const costs = withTopics({ ...topic("t", 0, 0), fetched: { ...NOTHING, unknown: 5 } });
  expect(costs.topics[0]?.advice).toBe("the zone of its clients is unknown");
});

test("records for share groups are shown as fetched, and are in no saving", () => {
  const shareFetched = { ...NOTHING, crossed: 1e15 };
  const [queue] = withTopics({ ...topic("queue", 0, 0), parcels: { reads: 0, all: 0 }, shareFetched }).topics;
  expect(queue).toMatchObject({ fetched: shareFetched, savedDollarsPerMonth: { reads: 0, all: 0 } });
  expect(queue?.advice).toStartWith("only share groups cross");
});

test.each([
  [1, "none", { crossed: 66, local: 34 }, "keyed: only all keeps them in their zone"],
  [0.2, "reads", { crossed: 66, local: 34 }, "keyed: only all keeps them in their zone"],
  [1, "all", { relayed: 66, local: 34 }, "keyed: all keeps them in their zone"],
  [0, "none", { crossed: 66, local: 34 }, "no keys: use rack-aware producers"],
  [0, "all", { relayed: 66, local: 34 }, "no keys: use rack-aware producers instead of all, which defeats them"],
  [0, "reads", { crossed: 1, local: 99 }, "they stay in their zone"],
  [0, "none", { unknown: 100 }, "the zone of its producers is unknown"],
] as const)("producers with a share of %d keyed, with %s and %j: %s", (keyedShare, relay, paths, advice) => {
  const costs = withTopics({ ...topic("t", 0, 0, relay), produced: { ...NOTHING, ...paths }, keyedBytes: 100 * keyedShare });
  expect(costs.producers).toMatchObject([{ name: "t", keyedShare, advice }]);
  expect(renderZoneCosts(costs)).toEndWith(`${advice}\n`);
});

test.each([
  [10, "peer"],
  [20, "express"],
] as const)("a busy broker with %d MB/s is cheaper with %s:", (rate, cheaper) => {
  const seconds = MONTH_MS / 1000;
  const expressWal = { puts: 200 * seconds, bytes: rate * 1e6 * seconds, intervalMs: 5, prices: EXPRESS_PRICES, sentShare: 1 };
  const costs = costsOf([broker("a", { expressWal }), broker("b")]);
  const dollarsPerMonth = { express: expect.closeTo(585.79 + rate * 8.2944), peer: expect.closeTo(rate * 51.84) };
  expect(costs.wal).toMatchObject({ cheaper, dollarsPerMonth });
  expect(renderZoneCosts(costs)).toContain("from 13.5 MB/s on a busy broker");
});

test("zone buckets have their own prices, for parcels and in the total", () => {
  const prices = { writes: 0.001, reads: 0.0001, writtenGb: 0.003, readGb: 0.001, crossedGb: 0.01 };
  const zoneBuckets = { writes: 1e6, walWrites: 4e5, reads: 2e7, sentBytes: 1e12, receivedBytes: 4e12, crossedBytes: 5e11, prices };
  const sum = (hasParcels: boolean) =>
    sumCosts([
      { ...broker("a", { topics: [topic("t", 100, 0)], parcels: { reads: 0, all: BUSY } }), zoneBuckets: { ...zoneBuckets, hasParcels } },
      broker("b"),
      broker("c"),
    ]);
  const costs = sum(true);
  expect(costs.dollarsPerMonth.total).toBeCloseTo(1 + 2 + 3 + 4 + 5);
  expect(costs.zoneBuckets?.walWrites.dollarsPerMonth).toBeCloseTo(0.4);
  // Ten million parcels with two readers, and 5,000 GB.
  expect(costs.zones?.topics[0]?.parcelDollarsPerMonth.all).toBeCloseTo(12 + 70);
  expect(sum(false).zones?.topics[0]?.parcelDollarsPerMonth.all).toBeCloseTo(58);
});

test("zone buckets pay as soon as one broker is busy, although peer: is cheaper for all together", () => {
  const seconds = MONTH_MS / 1000;
  const busy = (rate: number) => ({
    expressWal: { puts: 200 * seconds, bytes: rate * 1e6 * seconds, intervalMs: 5, prices: EXPRESS_PRICES, sentShare: 1 },
  });
  const costs = costsOf([broker("a", busy(20)), broker("b", busy(1))]);
  expect(costs.wal?.cheaper).toBe("peer");
  expect(costs.wal?.autoDollarsPerMonth).toBeCloseTo(585.79 + 20 * 8.2944 + 51.84);
  expect(renderZoneCosts(costs)).toMatch(/^zone\.buckets +would save \$285\.12 a month with auto:$/m);
  expect(renderZoneCosts(costsOf([broker("a", busy(13)), broker("b", busy(1))]))).toMatch(/^zone\.buckets +would not pay at this load$/m);
});

test("relayed bytes are priced by the way that they took", () => {
  // 1,000 GB went through the bucket, for $5. Of 3,000 GB on lanes, 1,000 were repeats, and the rest shrank four times.
  const paths = {
    produced: { ...NOTHING, relayed: 1e12 },
    fetched: { ...NOTHING, crossed: 3e12 },
    onLanes: { produced: 0, fetched: 3e12 },
  };
  const costs = withRelay(
    { bytes: 2e12, sentBytes: 5e11, repeatedBytes: 1e12, parcelDollars: 5, bucketBytes: 1e12, laneBytes: 3e12 },
    { ...topic("t", 0, 0, "all"), ...paths },
  );
  expect(costs.relayed).toMatchObject({ parcels: 5, savedFees: expect.closeTo(70), sentBytes: 5e11 });
  const text = renderZoneCosts(costs);
  expect(text).toMatch(/^relayed over the network +2\.7 TiB, sent as 465\.7 GiB \(ratio 6\.0\)$/m);
  expect(text).toMatch(/^relays save per month +\$65\.00$/m);
  expect(text).toMatch(/^t +all +0 B +2\.7 TiB +931\.3 GiB +0 B +\S+ +\$65\.00 +all pays$/m);
  expect(text).not.toContain("warning");
  expect(withTopics(topic("direct", 1, 1)).relayed).toBeUndefined();
});

test("records that do not shrink on a lane are no loss", () => {
  const paths = { produced: { ...NOTHING, crossed: 1e6 }, onLanes: { produced: 1e6, fetched: 0 } };
  const costs = withRelay({ bytes: 1e6, sentBytes: 1.01e6, laneBytes: 1e6 }, { ...topic("t", 0, 0, "all"), ...paths });
  expect(costs.topics[0]?.advice).toBe("all costs and saves nothing at this load");
});

test("parcels that cannot be read save nothing, and are a warning", () => {
  const paths = { produced: { ...NOTHING, crossed: 1e12 }, onLanes: { produced: 1e12, fetched: 0 } };
  const costs = withRelay(
    { bytes: 1e12, sentBytes: 1e12, failedBytes: 1e12, parcelDollars: 5, laneBytes: 1e12 },
    { ...topic("t", 0, 0, "all"), ...paths },
  );
  expect(costs.topics).toMatchObject([{ savedDollarsPerMonth: { all: expect.closeTo(-5) }, advice: "all does not pay" }]);
  expect(renderZoneCosts(costs)).toMatch(/^warning +931\.3 GiB crossed zones because parcels failed/m);
});

test("a compressed WAL replica shows its ratio, and keeps peer: cheaper", () => {
  const seconds = MONTH_MS / 1000;
  const expressWal = { puts: 200 * seconds, bytes: 20e6 * seconds, intervalMs: 5, prices: EXPRESS_PRICES, sentShare: 0.25 };
  const costs = costsOf([broker("a", { expressWal, walStream: { bytes: 4e12, sentBytes: 1e12 } }), broker("b")]);
  expect(costs.wal).toMatchObject({ cheaper: "peer", dollarsPerMonth: { peer: expect.closeTo(259.2) }, expressFromBytesPerSecond: null });
  expect(renderZoneCosts(costs)).toMatch(
    /^WAL replicas on peers +3\.6 TiB, sent as 931\.3 GiB \(ratio 4\.0\), which saves \$60\.00 a month$/m,
  );
});
