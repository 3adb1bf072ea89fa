// Slow: `npm test` leaves this file to CI.
/** Who is suspected, who answers, and how long a suspect has. All times are virtual. */
import { expect, test } from "bun:test";
import { isOfLog } from "../world/store-rules.ts";
import {
  awaitTakeover,
  describeCluster,
  expectNoTakeover,
  expectRecords,
  listCoordinators,
  listEvents,
  onBuckets,
  startCluster,
  TOPIC,
} from "./failure-scripts.ts";

test("a healthy idle cluster writes nothing, and a broker that is busy for 1 s keeps its partitions", () => {
  const cluster = startCluster(onBuckets(3));
  const { slot } = cluster.image;
  cluster.run(10_000);
  expect(cluster.image.slot).toBe(slot);
  for (const host of cluster.hosts) {
    cluster.brokers.freeze(host);
    cluster.run(1_300);
    cluster.brokers.thaw(host);
    cluster.run(3_000);
  }
  expect(listEvents(cluster, "suspicion.answered").length).toBeGreaterThan(0);
  expectNoTakeover(cluster);
});

test("a new broker without partitions may be busy for 3 s, and is suspected if it stays silent", () => {
  const cluster = startCluster(onBuckets(2));
  const joining = cluster.add({ kind: "s3" });
  cluster.runUntilServing(joining);
  cluster.brokers.freeze(joining);
  cluster.run(3_000);
  expect(listEvents(cluster, "suspicion.opened")).toHaveLength(0);
  cluster.runUntil("it is suspected", () => listEvents(cluster, "suspicion.opened").length > 0, 3_000);
});

test("a broker in the minority is taken over, and its next process receives no partitions while the cut lasts", () => {
  const cluster = startCluster(onBuckets(3), ["auto.leader.rebalance.enable=true"]);
  const victim = cluster.hosts[1]!;
  cluster.cutFromPeers(victim, 60_000);
  expect(awaitTakeover(cluster, 2)).toBeLessThan(4_500);
  expect(listEvents(cluster, "suspicion.accepted")).toHaveLength(1);
  cluster.runUntil("it has ended", () => victim.current === undefined);
  cluster.brokers.startBroker(victim);
  cluster.run(25_000);
  cluster.createTopic(1, "later", 6);
  expect(new Set([...cluster.listOwners(TOPIC), ...cluster.listOwners("later")])).toEqual(new Set([1, 3]));
  // The second recovering broker joins a takeover that takes long. The next process has another node id.
  expect(new Set(listEvents(cluster, "takeover.started").map(({ fields }) => fields.peer))).toEqual(new Set([2]));
  expect(cluster.getNodeId(victim)).not.toBe(2);
  expectRecords(cluster);
});

test("a broker in the minority answers after all when the majority has died", () => {
  const cluster = startCluster(onBuckets(3));
  const [first, survivor, third] = cluster.hosts;
  cluster.cutFromPeers(survivor!, 600_000);
  cluster.runUntil("it yields", () => listEvents(cluster, "suspicion.accepted").length > 0);
  for (const host of [first!, third!]) cluster.brokers.lose(host);
  awaitTakeover(cluster, 1, 3);
  expectRecords(cluster);
});

test("without a majority all answer, ever less often, and stay the leaders", () => {
  const cluster = startCluster(onBuckets(3));
  for (const host of cluster.hosts) cluster.cutFromPeers(host, 60_000);
  cluster.run(35_000);
  const { slot } = cluster.image;
  cluster.run(20_000);
  expect(cluster.image.slot - slot).toBeLessThanOrEqual(12);
  expect(describeCluster(cluster, 1).leaders).toEqual([1, 2, 3]);
  expectNoTakeover(cluster);
});

test("in a split network an answer that loses its slots for 3 s is in time", () => {
  const cluster = startCluster(onBuckets(3));
  const slow = cluster.hosts[1]!;
  const end = cluster.addStoreRule(({ process, operation }) =>
    process.host === slow.address && operation === "createOnce" ? { kind: "refuse" } : undefined,
  );
  for (const host of cluster.hosts) cluster.cutFromPeers(host, 60_000);
  cluster.run(4_000);
  end();
  cluster.run(5_000);
  expectNoTakeover(cluster);
});

test("a broker that is cut off from the bucket says so after 5 s, and has 10 s more", () => {
  const cluster = startCluster(onBuckets(3));
  cluster.cutFromBuckets(cluster.hosts[0]!);
  expect(awaitTakeover(cluster, 1)).toBeWithin(14_500, 17_500);
  expect(listEvents(cluster, "suspicion.opened")[0]?.message).toContain("cannot reach the object store");
  expectRecords(cluster);
});

test("a lone broker with a remote side answers a stranger in time, so two that cannot reach each other both stay", () => {
  const cluster = startCluster(onBuckets(1));
  let requests = 0;
  cluster.addStoreRule(() => void requests++);
  cluster.run(40_000);
  // A poll reads the next entry and the floor.
  expect(requests / 2).toBeWithin(9, 13);
  const before = requests;
  cluster.runUntil("the next poll is furthest away", () => requests > before);
  cluster.cutFromPeers(cluster.add({ kind: "s3" }), 600_000);
  cluster.run(20_000);
  expect(listEvents(cluster, "suspicion.answered").length).toBeGreaterThan(1);
  expectNoTakeover(cluster);
});

test.each([false, true])("the first broker that reaches the bucket after an outage fences nobody; peers cut too: %p", (arePeersCut) => {
  const cluster = startCluster(onBuckets(3));
  const [endFirst, ...endOthers] = cluster.hosts.map((host) => cluster.cutFromBuckets(host));
  if (arePeersCut) for (const host of cluster.hosts) cluster.cutFromPeers(host, 36_000);
  cluster.run(30_000);
  endFirst!();
  cluster.run(6_000);
  for (const end of endOthers) end();
  cluster.run(12_000);
  expect(listEvents(cluster, "suspicion.opened").length).toBeGreaterThan(0);
  expectNoTakeover(cluster);
});

test("a suspect's time does not run while the recovering broker cannot read the log", () => {
  const cluster = startCluster(onBuckets(2), ["takeover.wait.ms=3000"]);
  const [recoveringBroker, suspect] = cluster.hosts;
  cluster.brokers.freeze(suspect!);
  cluster.runUntil("it is suspected", () => listEvents(cluster, "suspicion.opened").length > 0);
  const end = cluster.cutFromBuckets(recoveringBroker!);
  cluster.run(3_500);
  end();
  cluster.run(1_200);
  cluster.brokers.thaw(suspect!);
  cluster.run(5_000);
  expectNoTakeover(cluster);
});

test("after a third of the brokers were taken over, a suspect in another zone has 10 s, until they are replaced", () => {
  const cluster = startCluster(onBuckets(3));
  const [first, second] = cluster.hosts;
  cluster.brokers.lose(first!);
  awaitTakeover(cluster, 1);
  cluster.brokers.freeze(second!);
  cluster.run(8_000);
  cluster.brokers.thaw(second!);
  cluster.runUntilServing(cluster.add({ kind: "s3" }));
  cluster.run(1_500);
  expect(listEvents(cluster, "takeover.started")).toHaveLength(1);
  cluster.brokers.lose(second!);
  expect(awaitTakeover(cluster, 2)).toBeLessThan(4_500);
  expectRecords(cluster);
});

test("polls and slots whose connections lead into a dead zone are repeated, and the takeover is hardly later", () => {
  const cluster = startCluster(onBuckets(2));
  const hung = new Set<string>();
  cluster.addStoreRule((request) => {
    const { process, operation } = request;
    if (!isOfLog(request) || cluster.evacuators.includes(process) || hung.has(operation)) return undefined;
    hung.add(operation);
    return { kind: operation === "createOnce" ? "hold-reply" : "hold-request" };
  });
  cluster.brokers.lose(cluster.hosts[0]!);
  expect(awaitTakeover(cluster, 1)).toBeLessThan(5_000);
  expect([...hung].sort()).toEqual(["createOnce", "get", "head"]);
  expectRecords(cluster);
});

test("the partitions of a lost host with a device-only WAL have no leader until it returns, and the log says why", () => {
  const cluster = startCluster([{ kind: "device" }, { kind: "device" }, { kind: "device" }]);
  expect(listCoordinators(cluster, 1)).toEqual([1, 2]);
  const victim = cluster.hosts[1]!;
  cluster.brokers.crash(victim);
  cluster.run(3_500);
  for (const through of [1, 3]) {
    const { brokers, leaders, partitions } = describeCluster(cluster, through);
    expect({ brokers, leaders }).toEqual({ brokers: [1, 3], leaders: [1, -1, 3] });
    expect(partitions[1]).toMatchObject({ errorCode: 5, isrNodes: [], offlineReplicas: [2] });
    expect(listCoordinators(cluster, through)).toEqual([-1, 1]);
  }
  const { slot } = cluster.image;
  cluster.run(15_000);
  expect(cluster.image.slot).toBe(slot);
  const lines = listEvents(cluster, "partitions.offline").map(({ message, fields }) => `${message} ${fields.remedy}`);
  expect(lines).toEqual(Array(2).fill(expect.stringMatching(/of broker 2 have no leader.*only its device.*weir wal evacuate --device/)));
  cluster.brokers.boot(victim);
  cluster.runUntilServing(victim);
  cluster.run(1_000);
  expect(describeCluster(cluster, 1).leaders).toEqual([1, 2, 3]);
  expectRecords(cluster);
});

test("a broker with a device-only WAL answers in the minority too, and stays the leader", () => {
  const cluster = startCluster([{ kind: "device" }, { kind: "device" }, { kind: "device" }]);
  cluster.cutFromPeers(cluster.hosts[1]!, 60_000);
  for (let round = 0; round < 20; round++) {
    cluster.run(500);
    expect(describeCluster(cluster, 1).leaders).toEqual([1, 2, 3]);
  }
  expect(listEvents(cluster, "suspicion.answered").length).toBeGreaterThan(0);
});

test("a broker in the minority is taken over by its holder, although that one still hears it", () => {
  const cluster = startCluster([..."abcde"].map((zone) => ({ kind: "peer", zone })));
  const victim = cluster.hosts[1]!;
  const holder = cluster.brokers.tryFindHolder(victim);
  for (const { address } of cluster.hosts.filter((host) => host !== victim && host !== holder))
    cluster.network.cutBetween(victim.address, address, cluster.scheduler.nowMs + 60_000);
  expect(awaitTakeover(cluster, 2)).toBeLessThan(15_000);
  expectRecords(cluster);
});
