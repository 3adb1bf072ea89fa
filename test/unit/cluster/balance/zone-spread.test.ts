// Slow: `npm test` leaves this file to CI.
/** The balancer keeps each topic in every zone, and leaves the load of local producers in their zone. */
import { expect, test } from "bun:test";
import { PINS } from "../../../../src/metadata/balance/pins.ts";
import { MB, ModelCluster, type ModelOptions, spread } from "./model-cluster.ts";

/** `racks` has one letter for each broker. */
async function start(racks: string, topics: ModelOptions["topics"], more: Partial<ModelOptions> = {}): Promise<ModelCluster> {
  const cluster = new ModelCluster({ brokers: 0, topics, settings: { "broker.capacity": 100 * MB }, ...more });
  for (const rack of racks) cluster.join(1, { rack });
  await cluster.pass(70);
  return cluster;
}

const zoneOf = (cluster: ModelCluster, nodeId: number): string => cluster.get(nodeId).options.rack!;
const listZones = (cluster: ModelCluster, topic: string): string =>
  cluster.owners[topic]!.map((owner) => zoneOf(cluster, owner))
    .sort()
    .join("");
const listCrossed = (cluster: ModelCluster) => cluster.moved.filter(({ from, to }) => zoneOf(cluster, from) !== zoneOf(cluster, to));
const findHold = async (cluster: ModelCluster, rule: string) => (await cluster.explain()).holds!.find((hold) => hold.rule === rule);

/** The producers of each zone write so many MB/s to the partitions of topic t in their zone. */
function produceByRack(cluster: ModelCluster, rates: Record<string, number>): void {
  cluster.getWork = (_topic, partition) => {
    const zone = zoneOf(cluster, cluster.owners.t![partition]!);
    return (rates[zone]! * MB) / cluster.owners.t!.filter((owner) => zoneOf(cluster, owner) === zone).length;
  };
}

/** The partitions that broker 1 had at first take 80 % of the load. */
const shifted = (_topic: string, partition: number): number => (partition % 3 === 0 ? 2.4 : 0.3) * MB;

test("a zone that joins gets a partition of every topic that has enough, for a reason of its own", async () => {
  const topics = { x: [1, 2, 1], y: [2, 1, 2], pair: [1, 2], fixed: [1, 2, 1], home: [1, 1, 1] };
  const cluster = await start("ab", topics, { topicConfigs: { fixed: { "weir.balance": "false" }, home: { "weir.zone": "a" } } });
  cluster.join(1, { rack: "c" });
  await cluster.pass(20);
  expect(["x", "y", "fixed", "home"].map((topic) => listZones(cluster, topic))).toEqual(["abc", "abc", "aab", "aaa"]);
  expect(await cluster.get(2).read('weir_balance_moves_total{reason="spread"}')).toBe(2);
  expect(cluster.get(2).logger.events.find(({ fields }) => fields.reason === "spread")?.message).toEndWith(
    'too few partitions in zone "c"',
  );
});

test("a gap without a newcomer is filled after 30 s, and not with a pinned partition", async () => {
  const cluster = await start("abc", { t: spread(6, 3) });
  for (const partition of [2, 5]) await cluster.get(3).moves.start({ topicId: "t", partition, toNodeId: 1 }, true);
  await cluster.pass(25);
  expect(listZones(cluster, "t")).toBe("aaaabb");
  expect((await findHold(cluster, "zone-gap"))?.message).toStartWith(
    '1 topic has too few partitions in zone "c": partitions move there in',
  );
  cluster.note(...[0, 2, 3, 5].map((partition) => PINS.record(["t", partition], cluster.clock.wallMs() + 60_000)));
  await cluster.pass(55);
  expect(listZones(cluster, "t")).toBe("aaaabb");
  expect((await findHold(cluster, "zone-gap"))?.message).toContain("pinned");
  await cluster.passUntil(() => listZones(cluster, "t") === "aaabbc", 50);
  expect(await findHold(cluster, "zone-gap")).toBeUndefined();
});

test("the only broker of a new zone is filled in steps, and stays below 70 %", async () => {
  const topics = Object.fromEntries(
    Array.from({ length: 40 }, (_, at) => [`t${at}`, [1 + (at % 3), 4 + (at % 3), at % 2 ? 1 + (at % 3) : 4 + (at % 3)]]),
  );
  const cluster = await start("aaabbb", topics, { getWork: () => 2.5 * MB });
  cluster.join(1, { rack: "c" });
  const counts = new Set<number>();
  await cluster.passUntil(() => counts.add(cluster.count(7)).has(27), 60);
  expect([...counts][1]).toBeLessThanOrEqual(6);
  await cluster.pass(80);
  expect(cluster.count(7)).toBe(27);
  expect((await findHold(cluster, "zone-gap"))?.message).toStartWith("13 topics have");
});

test("busy rack-aware producers are not chased into other zones, and their zone asks for brokers and uses them", async () => {
  const cluster = await start("abc", { t: spread(24, 3) });
  cluster.getLocalShare = () => 1;
  produceByRack(cluster, { a: 130, b: 10, c: 20 });
  await cluster.pass(200);
  expect(cluster.moved).toEqual([]);
  const readWanted = (zone: string) => cluster.get(2).read(`weir_zone_brokers_wanted{zone="${zone}"}`);
  expect(await Promise.all([..."abc"].map(readWanted))).toEqual([3, 1, 1]);
  expect((await findHold(cluster, "local"))?.message).toContain("that zone needs more brokers");
  cluster.join(2, { rack: "a" });
  await cluster.pass(200);
  const [first, , , ...joined] = cluster.listWork();
  expect(Math.max(first!, ...joined)).toBeLessThan(52 * MB);
  expect(listCrossed(cluster).filter(({ to }) => zoneOf(cluster, to) !== "a")).toEqual([]);
});

test("rack-aware producers whose zones are unknown are chased only until their zone has a third of its partitions", async () => {
  const cluster = await start("abc", { t: spread(24, 3) });
  produceByRack(cluster, { a: 70, b: 10, c: 10 });
  await cluster.pass(400);
  expect(cluster.count(1)).toBe(2);
});

test("keyed load is balanced between three zones as fast as in one, wherever its producers are", async () => {
  const measure = async (racks: string, getLocalShare: ModelCluster["getLocalShare"]): Promise<number> => {
    const cluster = await start(racks, { t: spread(60, 3) }, { getWork: () => MB });
    cluster.getLocalShare = getLocalShare;
    cluster.getWork = shifted;
    return await cluster.passUntil(() => cluster.getDeviation() < 0.1, 180);
  };
  const inOneZone = await measure("aaa", () => 1);
  for (const getLocalShare of [() => undefined, () => 1 / 3, (_topic: string, zone: string | undefined) => Number(zone === "a")])
    expect(await measure("abc", getLocalShare)).toBeLessThanOrEqual(inOneZone);
});

test("a topic's last partition in a zone leaves only a broker above 80 %", async () => {
  const topics = Object.fromEntries(Array.from({ length: 10 }, (_, at) => [`t${at}`, [1, 2, 3]]));
  const cluster = await start("abc", topics);
  cluster.getWork = (_topic, partition) => (partition === 0 ? 7 : 1) * MB;
  await cluster.pass(150);
  expect(cluster.moved).toEqual([]);
  expect(await cluster.listRules()).toContain("spread");
  cluster.getWork = (_topic, partition) => (partition === 0 ? 9.5 : 1) * MB;
  await cluster.pass(200);
  expect(cluster.listWork()[0]).toBeWithin(70 * MB, 80 * MB);
});

test("a broker that is kept empty gives to its own zone", async () => {
  const cluster = await start("aabc", { t: spread(16, 4) });
  cluster.mark(1, "operator");
  await cluster.pass(20);
  expect(cluster.listCounts()).toEqual([0, 8, 4, 4]);
});
