// Slow: `npm test` leaves this file to CI.
/** Whole brokers: WAL replicas leave a slow volume and a drained broker, and nothing moves if that would not help. */

import { expect, test } from "bun:test";
import { MARK_ORDER } from "../../../src/protocol/balance-report.ts";
import { BROKERS_CALL } from "../../../src/protocol/broker-report.ts";
import { toText } from "../../../src/protocol/causes/conditions.ts";
import {
  newAlterPartitionReassignmentsRequest as newRequest,
  alterPartitionReassignmentsApi as reassignApi,
} from "../../../src/protocol/messages/alter-partition-reassignments.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../../src/protocol/messages/describe-cluster.ts";
import { Loads } from "../overload/loads.ts";
import type { SimHost, WalKindName } from "../world/sim-hosts.ts";
import { TOPIC } from "./failure-scripts.ts";
import { ScriptedHosts } from "./scripted-hosts.ts";

const SLOW_MS = 300;
const QUICK_MS = 50;
const BALANCED = ["auto.leader.rebalance.enable=true"];
const SIZES = { ringBytes: 4 << 20, diskBytes: 8 << 20, uploadIntervalMs: 10_000, uploadSizeBytes: 1 << 20 };

/** A letter for each broker's zone. Each partition gets up to five small records a second. */
class Stage extends ScriptedHosts {
  readonly loads = new Loads(this);
  /** By node id. */
  readonly #latenciesMs = new Map<number, number[]>();

  constructor(kind: WalKindName, zones: string, settings: readonly string[] = []) {
    super({ hosts: [...zones].map((zone) => ({ kind, zone })), sizes: SIZES, settings: ["wal.auto.window.ms=4000", ...settings] });
    this.faults.storeLatencyMs = 10;
    for (const partition of this.createTopic(1, TOPIC, 2 * zones.length).keys()) {
      const note = (tookMs: number) => this.#latenciesMs.getOrInsert(this.listOwners(TOPIC)[partition]!, []).push(tookMs);
      this.loads.write(partition, { recordBytes: 100, depth: 1, pauseMs: 200 }, note);
    }
    // With `auto:` the first broker begins in a zone bucket, because it has no peer yet.
    this.runUntil("all replicas are on peers", () => this.listPlaces().every((place) => typeof place === "number"));
    this.run(3_000);
    this.events.length = 0;
  }

  host(nodeId: number): SimHost {
    return this.hosts[nodeId - 1]!;
  }

  setDelay(nodeId: number, delayMs: number): void {
    this.faults.deviceDelaysMs.set(this.host(nodeId).address, delayMs);
  }

  /** By owner: the holder's node id, or the kind of bucket. */
  listPlaces(): readonly (number | string)[] {
    return this.hosts.map((host) => {
      const { place } = this.getRemoteWal(host).side;
      if (place.kind === "peer") return place.nodeId;
      return this.brokers.tryFindFastBucket(host) === undefined ? "cluster bucket" : "zone bucket";
    });
  }

  /** Runs, and returns the longest acknowledgement of those brokers. */
  measure(forMs: number, nodeIds: readonly number[]): number {
    this.#latenciesMs.clear();
    this.run(forMs);
    return Math.max(...nodeIds.flatMap((nodeId) => this.#latenciesMs.get(nodeId) ?? [Number.POSITIVE_INFINITY]));
  }

  listBlamed(): readonly number[] {
    const isBlamed = (host: SimHost) =>
      host
        .current!.broker!.getWarnings()
        .map(toText)
        .some((text) => text.includes("WAL is slow"));
    return this.hosts.filter(isBlamed).map((host) => this.getNodeId(host));
  }

  count(name: string): number {
    return this.events.filter(({ event }) => event === name).length;
  }

  describe() {
    const request = newDescribeClusterRequest({ unknownTaggedFields: BROKERS_CALL.request.write(null) });
    return this.ask(1, async (connection) => BROKERS_CALL.answer.read(await connection.request(describeClusterApi, 2, request)))!;
  }

  keepEmpty(nodeId: number, isKeptEmpty: boolean): void {
    const request = newRequest({ topics: [], timeoutMs: 10_000, unknownTaggedFields: MARK_ORDER.write({ nodeId, isKeptEmpty }) });
    expect(this.ask(1, (connection) => connection.request(reassignApi, 0, request)).errorCode).toBe(0);
  }

  /** The broker that stores the most replicas, and the others. */
  findBusiestHolder(): readonly [number, readonly number[]] {
    const countHeld = (nodeId: number): number => this.listPlaces().filter((place) => place === nodeId).length;
    const [first, ...rest] = this.hosts.map((host) => this.getNodeId(host)).sort((left, right) => countHeld(right) - countHeld(left));
    return [first!, rest];
  }
}

test("a slow volume that stores both other replicas loses them within 90 s of a start, without the balancer, and alone is named", () => {
  const stage = new Stage("peer", "abc");
  // Brokers 1 and 2 leave each other for broker 3, and stay there.
  for (const nodeId of [1, 2]) stage.keepEmpty(nodeId, true);
  stage.run(2_000);
  for (const nodeId of [1, 2]) stage.keepEmpty(nodeId, false);
  expect(stage.listPlaces().slice(0, 2)).toEqual([3, 3]);
  stage.setDelay(3, SLOW_MS);
  expect(stage.measure(80_000, [1, 2])).toBeWithin(SLOW_MS, 3 * SLOW_MS);
  expect(stage.measure(10_000, [1, 2])).toBeLessThan(QUICK_MS);
  expect([stage.listPlaces().slice(0, 2), stage.listBlamed(), stage.count("wal.mirror-degraded")]).toEqual([[2, 1], [3], 0]);
  expect(stage.history.findings).toEqual([]);
});

test("only the broker with the slow volume is marked, and it gets nothing back while it is idle", () => {
  const stage = new Stage("auto", "abc", BALANCED);
  const [slow, others] = stage.findBusiestHolder();
  stage.setDelay(slow, SLOW_MS);
  stage.run(80_000);
  expect(stage.measure(10_000, others)).toBeLessThan(QUICK_MS);
  stage.loads.end();
  stage.events.length = 0;
  stage.run(120_000);
  expect(stage.describe().flatMap(({ id, marks = [] }) => marks.map((mark) => `${id} ${mark}`))).toEqual([`${slow} slow`]);
  expect([stage.listBlamed(), stage.count("wal.side-changed")]).toEqual([[slow], 0]);
  stage.setDelay(slow, 0);
  stage.run(30_000);
  expect([stage.listBlamed(), stage.describe().flatMap(({ marks }) => marks), stage.count("wal.side-changed")]).toEqual([[], [], 0]);
});

test("a good volume is not marked for its holder, whose writes are slow only now and then", () => {
  const stage = new Stage("peer", "abc", BALANCED);
  const [slow] = stage.findBusiestHolder();
  for (let round = 0; round < 40; round++) {
    stage.setDelay(slow, SLOW_MS);
    stage.run(700);
    stage.setDelay(slow, 0);
    stage.run(3_300);
  }
  expect(stage.describe().flatMap(({ id, marks = [] }) => marks.map((mark) => `${id} ${mark}`))).toEqual([`${slow} slow`]);
  expect(stage.listPlaces()).not.toContain(slow);
});

test("if all volumes are equally slow, nothing moves and nobody is named", () => {
  const stage = new Stage("auto", "abc", BALANCED);
  const before = [stage.listPlaces(), stage.listOwners(TOPIC)];
  for (const nodeId of [1, 2, 3]) stage.setDelay(nodeId, SLOW_MS);
  expect(stage.measure(240_000, [1, 2, 3])).toBeGreaterThan(SLOW_MS);
  expect([stage.listPlaces(), stage.listOwners(TOPIC)]).toEqual(before);
  expect(["wal.side-changed", "wal.volume-slow", "broker.marked"].map((name) => stage.count(name))).toEqual([0, 0, 0]);
});

test.each<[WalKindName, number, number | string]>([
  ["auto", SLOW_MS, "zone bucket"],
  ["peer", SLOW_MS, "cluster bucket"],
  ["peer", 40, 2],
])("of two brokers with %s, one takes %d ms for a write, and the other's replica is then at: %p", (kind, delayMs, place) => {
  const stage = new Stage(kind, "ab");
  stage.setDelay(2, delayMs);
  stage.run(120_000);
  expect([stage.listPlaces(), stage.listBlamed(), stage.count("wal.side-changed")]).toEqual([[place, 1], [2], place === 2 ? 0 : 1]);
  stage.setDelay(2, 0);
  stage.runUntil("the replica is back", () => stage.listPlaces()[0] === 2, 90_000);
  expect(stage.history.findings).toEqual([]);
});

test("a replica does not go back and forth if its only holder is slow whenever it stores it", () => {
  const stage = new Stage("peer", "ab");
  for (let second = 0; second < 150; second++) {
    stage.setDelay(2, stage.listPlaces()[0] === 2 ? SLOW_MS : 0);
    stage.run(1_000);
  }
  // It leaves after a minute, returns after 10 s of quick writes, and leaves again after another minute.
  expect([stage.listPlaces()[0], stage.count("wal.side-changed")]).toEqual(["cluster bucket", 3]);
});

test("a broker that is kept empty loses its replicas without a pause, gets none, and can be switched off without one", () => {
  const stage = new Stage("peer", "abc");
  const [drained, others] = stage.findBusiestHolder();
  stage.keepEmpty(drained, true);
  expect(stage.measure(3_000, others)).toBeLessThan(QUICK_MS);
  expect(stage.listPlaces()).not.toContain(drained);
  stage.brokers.lose(stage.host(drained));
  expect(stage.measure(1_900, others)).toBeLessThan(QUICK_MS);
  expect(stage.count("wal.mirror-degraded")).toBe(0);
});

test("a replica without another place stays on a broker that is kept empty, and its owner says why", () => {
  const stage = new Stage("peer", "ab");
  stage.keepEmpty(2, true);
  stage.run(5_000);
  expect([stage.listPlaces(), stage.describe()[0]!.obstacle]).toEqual([
    [2, 1],
    "broker 2 is kept empty, but no other broker or zone bucket can take the replica",
  ]);
});

test("with auto: a replica leaves such a broker for a zone bucket, and returns after undrain", () => {
  const stage = new Stage("auto", "ab");
  stage.keepEmpty(2, true);
  stage.run(10_000);
  expect([stage.listPlaces(), stage.count("wal.side-changed")]).toEqual([["zone bucket", 1], 1]);
  stage.keepEmpty(2, false);
  stage.runUntil("the replica is back", () => stage.listPlaces()[0] === 2, 5_000);
});
