/** The events that real controllers write into one store, as a broker reports them. */
import { expect, test } from "bun:test";
import { reportEvents } from "../../../../src/api/own/events/report-events.ts";
import { judgeFailures } from "../../../../src/client/admin/attention.ts";
import { hasFailed, listRemoved } from "../../../../src/client/admin/cluster-events.ts";
import type { BrokerMetadata } from "../../../../src/controller/broker-metadata.ts";
import { Evaluation } from "../../../../src/controller/evaluate.ts";
import { BROKER_EVENTS_MAX, EventWriter, ORPHANED_FAILURES_MAX, SHELF_EVENTS_MAX } from "../../../../src/controller/events/event-writer.ts";
import type { RegisterOptions } from "../../../../src/controller/open-cluster-metadata.ts";
import { ImageDraft } from "../../../../src/metadata/image-draft.ts";
import {
  checkFailure,
  EVENT_AGE_MAX_MS,
  EVENTS,
  FAILURES,
  listEventKeys,
  listFailures,
  RECENT_MS,
} from "../../../../src/metadata/maps/event-maps.ts";
import { MemoryStore } from "../../../../src/objectstore/memory-store.ts";
import { CLUSTER_STORE } from "../../../../src/storage/wal/sides/wal-side.ts";
import { lowerFormat } from "../../support/lower-format.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { createTopic, DEADLINE_MS, drive, LISTENERS, openCluster } from "../cluster-harness.ts";

const inBucket = (number: number) => ({ number, place: { kind: "bucket", store: CLUSTER_STORE } }) as const;
const onPeer = (number: number, nodeId: number) => ({ number, place: { kind: "peer", nodeId } }) as const;
const FAILURE = { atMs: 0, count: 1, firstAtMs: 0, brokerEpoch: 1, status: "lost" } as const;

class Cluster {
  readonly clock = new ManualClock();
  readonly store = new MemoryStore(this.clock);
  #seed = 0;

  run<T>(work: Promise<T>): Promise<T> {
    return drive(this.clock, work);
  }

  open(nodeId = 99) {
    const { store, clock } = this;
    return this.run(openCluster({ store, clock, nodeId, seed: ++this.#seed, snapshotEverySlots: 5 }));
  }

  async register(nodeId: number, options: Partial<RegisterOptions>): Promise<BrokerMetadata> {
    return this.run((await this.open(nodeId)).register({ walId: `wal-${nodeId}`, rack: undefined, listeners: LISTENERS, ...options }));
  }

  async start(nodeId: number, options: Partial<RegisterOptions> = {}): Promise<BrokerMetadata> {
    const broker = await this.register(nodeId, options);
    await this.run(broker.recordWalOpened(broker.wal.walEpoch + 1, 0));
    return broker;
  }

  async actAs(nodeId: number, options: Partial<RegisterOptions> = {}): Promise<BrokerMetadata> {
    const { brokerEpoch: expectedEpoch, rack } = (await this.open()).image.getBroker(nodeId)!;
    return this.register(nodeId, { listeners: [], rack, expectedEpoch, witness: { nodeId: 1, silentMs: 2_000 }, ...options });
  }

  async lose(nodeId: number): Promise<void> {
    await this.run((await this.actAs(nodeId)).leave("evacuated"));
  }

  /** As a broker that has just read the log. */
  async report(laterMs = 0, broker?: number) {
    const report = reportEvents((await this.open()).image, this.clock.wallMs() + laterMs, { limit: 1_000, broker });
    const story = report.events.map(({ kind, broker }) => `${broker} ${kind}`).reverse();
    return { ...report, story, attention: judgeFailures(report.failures, []).map(({ severity, broker }) => `${broker} ${severity}`) };
  }
}

test("a clean stop is no failure", async () => {
  const cluster = new Cluster();
  const [first, second] = [await cluster.start(1), await cluster.start(2)];
  await cluster.run(second.leave("drained"));
  await cluster.run(first.close({ signOff: true, isWalEmpty: true }));
  await cluster.start(1);
  expect(await cluster.report()).toMatchObject({ story: ["1 joined", "2 joined", "2 left", "1 stopped", "1 started"], failures: [] });
});

test("a takeover is one failure, whatever the number of its attempts, and names who ended it", async () => {
  const cluster = new Cluster();
  const topicId = await cluster.run(createTopic(await cluster.start(3), "orders", 2));
  await cluster.start(1);
  await cluster.run((await cluster.actAs(3)).close({ signOff: true }));
  expect((await cluster.report()).failures).toMatchObject([{ broker: 3, status: "lost", takeover: null }]);
  const actor = await cluster.actAs(3, { witness: { nodeId: 2, silentMs: 0 } });
  await cluster.run(actor.handOver([0, 1].map((partition) => ({ topicId, partition, leaderEpoch: 0, endOffset: 0 }))));
  await cluster.run(actor.leave("evacuated"));
  const { story, failures, attention } = await cluster.report(0, 3);
  expect(story).toEqual(["3 joined", "3 failed", "3 takeover-failed", "3 taken-over"]);
  expect(failures).toMatchObject([{ count: 1, takeover: { by: 2, partitions: 2 } }]);
  expect(failures[0]!.message).toMatch(/^Broker 3 failed\. Broker 2 took it over\. After 2\.\d s, its 2 partitions had new leaders\.$/);
  expect(attention).toEqual(["3 warning"]);
});

test("the warning of a lost broker ends when it is back, replaced or forgotten, and after a day", async () => {
  const cluster = new Cluster();
  const first = await cluster.start(1);
  for (const nodeId of [2, 3, 4, 5]) await cluster.start(nodeId, { rack: `zone-${nodeId}` });
  for (const nodeId of [2, 3, 4, 5]) await cluster.lose(nodeId);
  await cluster.start(2);
  await cluster.start(6, { rack: "zone-4" });
  expect(await cluster.run(first.removeBroker(5, DEADLINE_MS))).toBeUndefined();
  const { story, failures, attention } = await cluster.report();
  expect(story.slice(-3)).toEqual(["2 returned", "6 joined", "5 forgotten"]);
  expect(failures.map(({ status, replacedBy }) => `${status} ${replacedBy}`)).toEqual(["back null", "lost null", "replaced 6"]);
  expect(attention.toSorted()).toEqual(["2 info", "3 warning", "4 info"]);
  const later = await cluster.report(RECENT_MS);
  expect(later.attention).toEqual([]);
  expect(later.failures.map((failure) => [failure.broker, hasFailed({ failure })])).toEqual([
    [3, true],
    [4, true],
  ]);
  expect((await cluster.report(EVENT_AGE_MAX_MS + 60_000)).events).toEqual([]);
});

test("a lost broker with a remote side is listed and can be forgotten after its registration has gone", async () => {
  const cluster = new Cluster();
  const first = await cluster.start(1);
  await cluster.start(2, { side: inBucket(1) });
  const takeover = { source: { kind: "side", number: 1 }, suspicionSlot: undefined, recoveringBroker: undefined } as const;
  await cluster.run((await cluster.actAs(2, { takeover })).leave("evacuated"));
  // Like the sweeps, this leaves the failure.
  const failure = FAILURES.get((await cluster.open()).image, 2)!;
  await cluster.run(first.removeBroker(2, DEADLINE_MS));
  await cluster.run(first.alterConfigs(FAILURES.planChanges(first.image, [[2, failure]]), DEADLINE_MS));
  expect(listRemoved([], (await cluster.report()).failures)).toMatchObject([{ id: 2, state: "left", failure: { status: "lost" } }]);
  expect(await cluster.run(first.removeBroker(2, DEADLINE_MS))).toBeUndefined();
  expect((await cluster.report()).failures).toEqual([]);
  expect(await cluster.run(first.removeBroker(2, DEADLINE_MS))).toContain("not registered");
});

test("a failure whose end is not noted in the stored metadata is no warning", () => {
  const broker = { nodeId: 1, brokerEpoch: 9, rack: undefined, listeners: LISTENERS, isFenced: false, lastSequence: 1 };
  expect(checkFailure(FAILURE, broker)?.status).toBe("back");
  expect(checkFailure(FAILURE, { ...broker, isFenced: true })).toBeUndefined();
});

test("sides, suspicions, marks and lost WALs are events once", async () => {
  const cluster = new Cluster();
  const owner = await cluster.start(1, { side: inBucket(1) });
  const other = await cluster.start(2);
  for (const side of [onPeer(2, 2), inBucket(3), inBucket(3), onPeer(4, 2)]) await cluster.run(owner.setSide(side));
  const registration = { nodeId: 1, brokerEpoch: owner.brokerEpoch };
  const twice = (ask: () => Promise<unknown>) => cluster.run(Promise.all([ask(), ask(), ask()]));
  await twice(() => other.suspect({ ...registration, reachedCount: 1 }));
  await twice(() => owner.answerSuspicion());
  await twice(() => other.mark(registration, "slow", DEADLINE_MS));
  await twice(() => other.mark(registration, "unproven", DEADLINE_MS));
  await cluster.run(createTopic(other, "orders", 4));
  await cluster.run((await cluster.actAs(2, { walId: "memory" })).abandonWal("wal-2"));
  const { story, events } = await cluster.report();
  const ofFirst = ["wal-degraded", "wal-restored", "suspected", "answered", "marked"].map((kind) => `1 ${kind}`);
  expect(story.slice(2)).toEqual([...ofFirst, "2 failed", "2 wal-abandoned"]);
  expect(events[0]).toMatchObject({ severity: "error", details: { walId: "wal-2" } });
});

test("a migration is an event once", async () => {
  const cluster = new Cluster();
  const broker = await cluster.start(1);
  await cluster.run(broker.close());
  await cluster.run(lowerFormat(cluster.store, broker.image.clusterId, cluster.clock));
  const request = { kind: "migrate", mayMigrate: () => true } as const;
  for (const opened of [await cluster.open(), await cluster.open()]) await cluster.run(opened.submit(request));
  expect((await cluster.report()).story).toEqual(["1 joined", "null format-raised"]);
});

test("a crash loop pushes out only its own events, and is counted in full", async () => {
  const cluster = new Cluster();
  for (const nodeId of [1, 2]) await cluster.start(nodeId);
  await cluster.lose(2);
  for (let crashes = 0; crashes < BROKER_EVENTS_MAX + 2; crashes++) await cluster.register(1, {});
  const { story, failures } = await cluster.report();
  expect(story).toEqual(["1 joined", "2 joined", "2 failed", "2 taken-over", ...Array(BROKER_EVENTS_MAX).fill("1 restarted")]);
  expect(failures[0]!.message).toContain(`restarted after a crash. It has failed ${BROKER_EVENTS_MAX + 2} times`);
});

test("slots without an event leave the tables alone", async () => {
  const cluster = new Cluster();
  const broker = await cluster.start(1);
  const token = EVENTS.getToken(broker.image);
  await cluster.run(createTopic(broker, "orders"));
  expect(EVENTS.getToken(broker.image)).toBe(token);
});

async function openWriter(clock = { earliestWallMs: () => 0, latestWallMs: () => 0 }) {
  const evaluation = new Evaluation(new ImageDraft((await new Cluster().open()).image), true, () => false);
  return { evaluation, draft: evaluation.draft, writer: new EventWriter(evaluation, clock) };
}

test("the starts of 1,000 brokers push out no incident, and their failures are bounded", async () => {
  const { evaluation, draft, writer } = await openWriter();
  writer.add(0, { kind: "failed" });
  for (let nodeId = 1; nodeId <= 1_000; nodeId++) {
    writer.add(nodeId, { kind: "started" });
    evaluation.add(FAILURES.record(nodeId, { ...FAILURE, brokerEpoch: nodeId }));
  }
  writer.trim();
  const nodeIds = listEventKeys(draft).map(({ nodeId }) => nodeId);
  expect([nodeIds.length, nodeIds[0], nodeIds.at(-1)]).toEqual([SHELF_EVENTS_MAX + 1, 1_000, 0]);
  expect([listFailures(draft).length, listFailures(draft).at(-1)![0]]).toEqual([ORPHANED_FAILURES_MAX, 1_000]);
});

test("old events go, but not because one clock is ahead, and the order is that of the log", async () => {
  const nowMs = 100 * EVENT_AGE_MAX_MS;
  const { draft, writer } = await openWriter({ earliestWallMs: () => nowMs, latestWallMs: () => 2 * nowMs });
  writer.add(1, { kind: "started" }, nowMs - EVENT_AGE_MAX_MS - 1);
  writer.add(2, { kind: "started" });
  writer.add(3, { kind: "started" }, nowMs - 1);
  writer.trim();
  expect(listEventKeys(draft).map(({ nodeId }) => nodeId)).toEqual([3, 2]);
});

async function startThree(): Promise<{ cluster: Cluster; brokers: BrokerMetadata[] }> {
  const [cluster, brokers] = [new Cluster(), [] as BrokerMetadata[]];
  for (const nodeId of [1, 2, 3]) brokers.push(await cluster.start(nodeId));
  return { cluster, brokers };
}

const listFates = async (cluster: Cluster) =>
  (await cluster.report()).failures.map((each) => `${each.broker} ${each.replacedBy ?? each.status}`);

async function loseHeard(cluster: Cluster, nodeId: number, heardSlot: number | null, by = 1): Promise<void> {
  await cluster.run((await cluster.actAs(nodeId, { witness: { nodeId: by, silentMs: 2_000, heardSlot } })).leave("evacuated"));
}

test("a broker that joins between a loss and its takeover replaces one lost broker", async () => {
  const { cluster } = await startThree();
  const { slot } = (await cluster.open()).image;
  await cluster.start(4);
  for (const nodeId of [2, 3]) await loseHeard(cluster, nodeId, slot);
  expect(await listFates(cluster)).toEqual(["2 4", "3 lost"]);
  expect((await cluster.report(0, 4)).events[0]?.message).toBe("Broker 4 joined the cluster, in place of broker 2.");
});

test("a new broker that takes over one that it has never heard replaces it", async () => {
  const { cluster } = await startThree();
  await cluster.start(4);
  await loseHeard(cluster, 3, null, 4);
  expect(await listFates(cluster)).toEqual(["3 4"]);
});

test.each([false, true])("a broker that joined before a loss replaces the lost one only if that was announced: %p", async (isAnnounced) => {
  const { cluster, brokers } = await startThree();
  if (isAnnounced) await cluster.run(brokers[2]!.mark((await cluster.open()).image.getBroker(3)!, "notice", DEADLINE_MS));
  await cluster.start(4);
  await loseHeard(cluster, 3, (await cluster.open()).image.slot);
  expect(await listFates(cluster)).toEqual([isAnnounced ? "3 4" : "3 lost"]);
});

test("a replaced broker that returns replaces another lost one", async () => {
  const { cluster } = await startThree();
  await cluster.lose(3);
  await cluster.start(4);
  await cluster.lose(4);
  await cluster.start(3);
  expect(await listFates(cluster)).toEqual(["3 back", "4 3"]);
});

test.each([
  [60_000, "3 lost"],
  [660_000, "3 2"],
])("a broker that left %i ms before a loss starts again: %s", async (awayMs, fate) => {
  const { cluster, brokers } = await startThree();
  await cluster.run(brokers[1]!.leave("drained"));
  await cluster.clock.advance(awayMs);
  await loseHeard(cluster, 3, (await cluster.open()).image.slot);
  await cluster.start(2);
  expect(await listFates(cluster)).toEqual([fate]);
});

test("a replacement is free for another loss when the broker that it replaced is back", async () => {
  const { cluster } = await startThree();
  const { slot } = (await cluster.open()).image;
  await cluster.start(4);
  await loseHeard(cluster, 2, slot);
  await cluster.start(2);
  await loseHeard(cluster, 3, slot);
  expect(await listFates(cluster)).toEqual(["2 back", "3 4"]);
});
