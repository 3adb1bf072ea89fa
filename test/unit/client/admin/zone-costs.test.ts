/** Each broker has run for a month. A GB that crosses costs $0.02, and 1,000 parcels cost $0.005 and $0.0004 for each other zone. */
import { expect, test } from "bun:test";
import { renderZoneCosts } from "../../../../src/cli/remote/cost/render-zone-costs.ts";
import { sumCosts } from "../../../../src/client/admin/costs.ts";
import { describeLostCompression } from "../../../../src/client/admin/tenants/first-tenant.ts";
import { sumZoneCosts } from "../../../../src/client/admin/zones/zone-costs.ts";
import { EXPRESS_PRICES } from "../../../../src/objectstore/store-usage.ts";
import {
  type CostReportFields,
  HIDDEN_TOPICS,
  MONTH_MS,
  type RelayingFields,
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

const RELAYING: RelayingFields = {
  ...{ bucketBytes: 0, laneBytes: 0, rackOnlyBytes: 0, bytes: 0, sentBytes: 0, repeatedBytes: 0, failedBytes: 0, parcelDollars: 0 },
  ...{ laneShare: 1, hasPorts: true, isTurnedOff: false },
};

const broker = (zone: string, fields: Partial<ZoneCostFields> = {}): CostReportFields => ({
  ...WITHOUT_ZONE,
  zones: {
    zone,
    price: 0.02,
    pairs: [],
    topics: [],
    parcels: BUSY,
    parcelDelay: { intervalMs: 100, requestsMs: 100 },
    relaying: RELAYING,
    ...fields,
  },
});

const crossing = (dollars: number) => ({ ...NOTHING, crossed: dollars * 50e9 });

/** A topic whose clients use no relay. The numbers are the fees of its produced and its fetched bytes, in dollars. */
function topic(name: string, produced: number, fetched: number, fields: Partial<TopicZoneFields> = {}): TopicZoneFields {
  return { name, produced: crossing(produced), fetched: crossing(fetched), keyedBytes: 0, ...fields };
}

function costsOf(reports: readonly CostReportFields[]) {
  return sumZoneCosts(reports) ?? expect.unreachable("nothing is said about zones");
}

const withRelay = (fields: Partial<RelayingFields>, ...topics: TopicZoneFields[]) =>
  costsOf([broker("a", { topics, relaying: { ...RELAYING, ...fields } }), broker("b"), broker("c")]);
const withTopics = (...topics: TopicZoneFields[]) => withRelay({}, ...topics);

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

test("what relays would save is added over the owners, and includes share groups", () => {
  const topics = [topic("small", 1, 0), topic("orders", 10, 5, { shareFetched: crossing(4) })];
  const owner = (zone: string) => broker(zone, { topics, relaying: { ...RELAYING, laneShare: 0.25 } });
  const costs = costsOf([owner("a"), owner("b"), broker("c")]);
  expect(costs.direct).toEqual({ bytes: 2e12, wouldSaveDollarsPerMonth: expect.closeTo(30) });
  expect(costs.topics).toMatchObject([{ name: "orders", fetched: crossing(18), shareFetched: crossing(8) }, { name: "small" }]);
  const text = renderZoneCosts(costs);
  expect(text).toMatch(/^crossed without a relay +1\.8 TiB\nrelays would save per month +\$30\.00$/m);
  expect(text).toMatch(/^TOPIC +LOCAL +DIRECT +LANES +BUCKET +UNKNOWN\norders +0 B +1\.7 TiB +0 B +0 B +0 B$/m);
});

test.each([
  [10, 0.25, true, 15],
  [10, 1, true, 0],
  [100, 1, true, 142],
  [100, 1, false, 0],
])(
  "fees of $%d each way, lanes that send a share of %d, and weir.zone.parcels=%j: relays would save $%d",
  (fee, laneShare, allowsParcels, saved) => {
    expect(
      withRelay({ laneShare }, topic("t", fee, fee, allowsParcels ? { allowsParcels } : {})).direct?.wouldSaveDollarsPerMonth,
    ).toBeCloseTo(saved);
  },
);

/** One broker for each state, in the zones a, a, b and c. Relays would save three quarters of the first one's fee. */
function adviseFor(states: readonly Partial<RelayingFields>[], fee = 40): readonly string[] {
  const makeBroker = (zone: string, at: number) =>
    broker(zone, { topics: at === 0 ? [topic("t", 0, fee)] : [], relaying: { ...RELAYING, laneShare: 0.25, ...states[at] } });
  return costsOf(["a", "a", "b", "c"].map(makeBroker)).relayAdvice;
}

const [NO_PORTS, OFF] = [{ hasPorts: false }, { isTurnedOff: true }];

test.each([
  ["one broker of a zone has ports", [NO_PORTS], []],
  ["two zones have no ports", [NO_PORTS, NO_PORTS, {}, NO_PORTS], ["set zone.relay.ports on the brokers in a, c,"]],
  ["a zone's only broker with ports is turned off", [NO_PORTS, OFF], ["the brokers in a have zone.relay=none"]],
  ["the format is old", [{ neededFormat: 20 }], ["weir features upgrade weir.format=20"]],
  ["clients name only their rack", [{ rackOnlyBytes: 1e12 }], ["known only by client.rack get no relay: set zone.subnets"]],
  ["few clients name only their rack", [{ rackOnlyBytes: 1e9 }], []],
  ["all is missing", Array(4).fill({ ...NO_PORTS, ...OFF, neededFormat: 20 }), ["zone.relay.ports", "weir.format=20", "zone.relay=none"]],
] as const)("the advice on relays if %s", (_, states, parts) => {
  expect(adviseFor(states)).toEqual(parts.map((part) => expect.stringContaining(part)));
});

test("relays are not recommended if they would save next to nothing", () => {
  expect(adviseFor([{ ...NO_PORTS, neededFormat: 20, rackOnlyBytes: 5e10 }, NO_PORTS], 1)).toEqual([]);
});

test("records that do not compress need relays and parcels", () => {
  const costs = withRelay(NO_PORTS, topic("t", 158, 0));
  expect(costs).toMatchObject({ direct: { wouldSaveDollarsPerMonth: 0 }, parcelAdvice: [{ savedDollarsPerMonth: expect.closeTo(100) }] });
  expect(renderZoneCosts(costs)).toMatch(
    /^advice +set zone\.relay\.ports on the brokers in a,.*with relays, set weir\.zone\.parcels=true/ms,
  );
});

test("a broker without figures on relays is named, its fees and bytes count, and its zone gets no advice", () => {
  const pairs = [{ from: "b", to: "a", kind: "clients", bytes: 100e9 }] as const;
  const { relaying: _, ...zones } = broker("b", { pairs, topics: [topic("t", 500, 0)] }).zones!;
  const relaying = { ...RELAYING, laneShare: 0.5, hasPorts: false };
  const costs = costsOf([broker("a", { topics: [topic("t", 10, 0)], relaying }), { ...WITHOUT_ZONE, zones }]);
  expect(costs).toMatchObject({
    dollarsPerMonth: 2,
    topics: [{ produced: crossing(510) }],
    direct: { wouldSaveDollarsPerMonth: 5 },
    relayAdvice: [expect.stringContaining("the brokers in a, and")],
  });
  expect(costs).not.toHaveProperty("parcelAdvice");
  expect(renderZoneCosts(costs)).toMatch(/^brokers without relay figures +1 \(another release/m);
});

/** A topic without parcels, whose writes would cost this fee on lanes that do not compress. */
const onLanes = (name: string, fee: number, fields: Partial<TopicZoneFields> = {}): TopicZoneFields =>
  topic(name, fee, 0, { onLanes: { produced: crossing(fee).crossed, fetched: 0 }, ...fields });

/** Each of the first `leaders` brokers has all these topics. */
function withLanes(topics: readonly TopicZoneFields[], { leaders = 1, sentShare = 1, parcels = BUSY } = {}) {
  const bytes = topics.reduce((sum, each) => sum + (each.onLanes?.produced ?? 0) + (each.onLanes?.shareFetched ?? 0), 0);
  const relaying = { ...RELAYING, laneBytes: bytes, bytes, sentBytes: bytes * sentShare, laneShare: sentShare };
  return costsOf(["a", "b", "c"].map((zone, index) => broker(zone, index < leaders ? { topics, parcels, relaying } : {})));
}

const QUEUE = topic("queue", 0, 0, { shareFetched: crossing(500), onLanes: { produced: 0, fetched: 0, shareFetched: 25e12 } });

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
  ["has clients that bypass the relays", [topic("t", 500, 0), onLanes("other", 1)], {}],
  ["is hidden by ACLs", [onLanes(HIDDEN_TOPICS, 500)], {}],
  ["is read only by share groups", [QUEUE], {}],
  ["allows parcels already", [onLanes("t", 500, { allowsParcels: true })], {}],
] as const)("a topic is not named for parcels if it %s", (_, topics, options) => {
  const costs = withLanes(topics, options);
  expect(costs).not.toHaveProperty("parcelAdvice");
  expect(renderZoneCosts(costs)).not.toContain("PARCELS FOR");
});

test("a topic pays for its own part of the parcels that fill up early", () => {
  // A month has 25.92 million intervals. With its own 4.08 million full parcels, the topic takes 30 million of the 100.
  const others = onLanes("others", 1174 * (100 / 4.08 - 1), { allowsParcels: true });
  const costs = withLanes([onLanes("t", 1174), others], { parcels: 100e6 });
  expect(costs.parcelAdvice).toMatchObject([{ savedDollarsPerMonth: expect.closeTo(1000) }]);
});

test("clients that name no zone get advice, unless they are few, or their fee is small", () => {
  const advise = (local: number, unknown: number) => withTopics(topic("t", 0, 0, { fetched: { ...NOTHING, local, unknown } })).relayAdvice;
  expect([advise(100e12, 1e12), advise(1e9, 1e9)]).toEqual([[], []]);
  expect(advise(100e12, 50e12)).toEqual([expect.stringContaining("clients whose zone is unknown")]);
});

test("records for share groups are shown as fetched, and their lanes save fees", () => {
  const costs = withLanes([QUEUE], { sentShare: 0.25 });
  expect(costs).toMatchObject({ topics: [{ fetched: crossing(500), laneBytes: 25e12 }], relayed: { savedFees: expect.closeTo(375) } });
  expect(costs).not.toHaveProperty("direct");
});

test.each([
  [1, { crossed: 66, local: 34 }, 0, "keyed: only relays can lower the fee"],
  [0.2, { crossed: 66, local: 34 }, 30, "keyed: only relays can lower the fee"],
  [1, { crossed: 36, relayed: 30, local: 34 }, 36, "keyed: they use relays"],
  [0, { crossed: 66, local: 34 }, 0, "no keys: use rack-aware producers"],
  [0, { crossed: 66, local: 34 }, 66, "no keys: use rack-aware producers"],
  [0, { crossed: 1, local: 99 }, 0, "they stay in their zone"],
  [0, { unknown: 100 }, 0, "the zone of its producers is unknown"],
] as const)("producers with a share of %d keyed, %j and %d on lanes: %s", (keyedShare, paths, laneBytes, advice) => {
  const produced = { ...NOTHING, ...Object.fromEntries(Object.entries(paths).map(([way, terabytes]) => [way, terabytes * 1e12])) };
  const fields = { produced, keyedBytes: 100e12 * keyedShare, onLanes: { produced: laneBytes * 1e12, fetched: 0 } };
  const costs = withTopics(topic("t", 0, 0, fields), topic(HIDDEN_TOPICS, 1, 0));
  expect(costs.producers).toMatchObject([{ name: "t", keyedShare, advice }]);
  expect(renderZoneCosts(costs).includes(`${advice}\n`)).toBe(!("unknown" in paths));
});

test("a load that costs cents gets no advice", () => {
  const expressWal = { puts: 1000, bytes: 1e9, intervalMs: 5, prices: EXPRESS_PRICES, sentShare: 1 };
  const costs = costsOf([broker("a", { expressWal, topics: [topic("t", 0, 0, { produced: { ...NOTHING, crossed: 1e9 } })] }), broker("b")]);
  expect(costs).toMatchObject({ wal: expect.anything(), producers: [{ advice: "none: the fee is too small" }], relayAdvice: [] });
  expect(renderZoneCosts(costs)).not.toMatch(/advice|cheaper|zone\.buckets/i);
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
    sumCosts([{ ...broker("a", { topics: [topic("t", 200, 0)] }), zoneBuckets: { ...zoneBuckets, hasParcels } }, broker("b"), broker("c")]);
  const costs = sum(true);
  expect(costs.dollarsPerMonth.total).toBeCloseTo(1 + 2 + 3 + 4 + 5);
  expect(costs.zoneBuckets?.walWrites.dollarsPerMonth).toBeCloseTo(0.4);
  // Ten million parcels with two readers, and 10,000 GB.
  expect(costs.zones?.parcelAdvice?.[0]?.savedDollarsPerMonth).toBeCloseTo(200 - 12 - 140);
  expect(sum(false).zones?.parcelAdvice?.[0]?.savedDollarsPerMonth).toBeCloseTo(200 - 58);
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
    topic("t", 0, 0, paths),
  );
  expect(costs.relayed).toMatchObject({ parcels: 5, savedFees: expect.closeTo(70), sentBytes: 5e11 });
  const text = renderZoneCosts(costs);
  expect(text).toMatch(/^relayed over the network +2\.7 TiB, sent as 465\.7 GiB \(ratio 6\.0\)$/m);
  expect(text).toMatch(/^relays save per month +\$65\.00$/m);
  expect(text).toMatch(/^t +0 B +0 B +2\.7 TiB +931\.3 GiB +0 B$/m);
  expect(text).not.toContain("warning");
  expect(withTopics(topic("direct", 1, 1)).relayed).toBeUndefined();
});

test("records that do not shrink on a lane are no loss", () => {
  const paths = { produced: { ...NOTHING, crossed: 1e6 }, onLanes: { produced: 1e6, fetched: 0 } };
  const costs = withRelay({ bytes: 1e6, sentBytes: 1.01e6, laneBytes: 1e6 }, topic("t", 0, 0, paths));
  expect(costs.relayed).toMatchObject({ savedFees: 0, sentBytes: 1e6 });
});

test("parcels that cannot be read save nothing, and are a warning", () => {
  const paths = { produced: { ...NOTHING, crossed: 1e12 }, onLanes: { produced: 1e12, fetched: 0 } };
  const costs = withRelay({ bytes: 1e12, sentBytes: 1e12, failedBytes: 1e12, parcelDollars: 5, laneBytes: 1e12 }, topic("t", 0, 0, paths));
  expect(renderZoneCosts(costs)).toMatch(/^relays save per month +-\$5\.00$/m);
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

/** Its replica has had 4,000 GB. */
const withReplica = (zone: string, fields: Partial<ZoneCostFields["walStream"]> = {}) =>
  broker(zone, { walStream: { bytes: 4e12, sentBytes: 1e12, ...fields } });

test("a WAL replica that is not compressed has its reason", () => {
  const ended = { sentBytes: 4e12, compression: "ended-by-tenants", compressedShare: 0.25 } as const;
  const off = { bytes: 0, sentBytes: 0, compression: "off" } as const;
  const withoutReplica = withReplica("c", { ...ended, bytes: 0, sentBytes: 0 });
  const text = renderZoneCosts(costsOf([withReplica("a", ended), withReplica("b", ended), withoutReplica, withReplica("c", off)]));
  expect(text).toMatch(/^WAL replicas not compressed +at 2 brokers, .*tenants; zone\.compression=on would save about \$120\.00 a month/m);
  expect(text).toMatch(/^WAL replicas not compressed +at 1 broker, because of zone\.compression=off$/m);
  expect(renderZoneCosts(costsOf([withReplica("a", { ...ended, sentBytes: 2e12 }), broker("b")]))).toMatch(/\(ratio 2\.0\)$/m);
  expect(costsOf([withReplica("a"), withReplica("b", { compression: "on" })])).not.toHaveProperty("plainWals");
});

test.each([
  [
    "the brokers have measured it",
    [withReplica("a"), withReplica("b"), withReplica("c", { compression: "on" })],
    "about $120.00 more a month",
  ],
  ["the replicas have had no load", [withReplica("a", { bytes: 50, sentBytes: 60 })], "`weir cluster cost` shows"],
  ["a broker does not respond", undefined, "`weir cluster cost` shows"],
] as const)("the first tenant's warning has the cost only if it is known: %s", (_, reports, cost) => {
  expect(describeLostCompression(reports)).toEqual([
    { code: "wal-compression-ends", message: expect.stringContaining(cost), remedy: expect.stringContaining("zone.compression=on") },
  ]);
});

test("the first tenant gets no warning if no replica loses its compression", () => {
  const withoutReplica = withReplica("b", { bytes: 0, sentBytes: 0 });
  expect(describeLostCompression([withReplica("a", { compression: "on" }), withoutReplica, WITHOUT_ZONE])).toEqual([]);
});
