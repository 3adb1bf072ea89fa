// Slow: `npm test` leaves this file to CI.
/** Brokers whose networks carry 1 MB/s. All times are virtual. */

import { expect, test } from "bun:test";
import { toText } from "../../../src/protocol/causes/conditions.ts";
import type { FetchOptions } from "../../support/raw-client.ts";
import { listEvents, TOPIC } from "../machines/failure-scripts.ts";
import { SCRIPTED_SEED } from "../scripted-world.ts";
import { LimitedCluster } from "./limited-cluster.ts";
import { runOverloadSimulation } from "./overload-simulation.ts";

const LIMIT = { bytesPerSecond: 1_000_000, queueMs: 50 };
const NO_BALANCER = ["auto.leader.rebalance.enable=false"];
/** Each byte leaves twice. */
const BEST_BYTES_PER_MS = 500;

/** Floods the first partition, and answers a function that measures the acknowledged bytes in a millisecond. */
function flood(cluster: LimitedCluster) {
  let bytes = 0;
  cluster.limit(LIMIT);
  const producers = cluster.flood(0, 6, 60_000, (more) => {
    bytes += more;
  });
  const measure = (forMs: number): number => {
    const before = bytes;
    cluster.run(forMs);
    return (bytes - before) / forMs;
  };
  return { producers, measure };
}

// In the seeds 1, 10 and 14 the small producer waited 2.1 to 2.5 s, because time in the queue counted as the bucket's usual latency.
// Do not change a seed to get rid of a failure. The soak `overload` measures this wait with further seeds.
test.each([
  ["s3", SCRIPTED_SEED],
  ["peer", SCRIPTED_SEED],
  ["mirror-express", SCRIPTED_SEED],
  ["mirror-express", 1],
  ["mirror-express", 10],
  ["mirror-express", 14],
] as const)(
  "with %s and seed %d a full network stays useful, a small producer gets through, nobody is harmed, and it is empty soon after",
  (kind, seed) => {
    const cluster = new LimitedCluster(kind, seed);
    const { producers, measure } = flood(cluster);
    const timesMs: number[] = [];
    cluster.trickle(0, (tookMs) => timesMs.push(tookMs));
    cluster.run(10_000);
    expect(measure(30_000)).toBeGreaterThan(0.8 * BEST_BYTES_PER_MS);
    expect(Math.max(...timesMs.splice(0).slice(5))).toBeLessThan(2_000);
    expect(listEvents(cluster, "broker.saturated").map(({ fields }) => fields.cause)).toEqual(["network"]);
    expect(cluster.hosts.flatMap((host) => host.current!.broker!.getWarnings().map(toText)).join()).toContain(
      "the network of this broker is full",
    );
    for (const producer of producers) producer.kill("the load ends");
    cluster.run(10_000);
    timesMs.length = 0;
    cluster.run(5_000);
    expect(timesMs.length).toBeGreaterThan(4);
    expect(Math.max(...timesMs)).toBeLessThan(500);
    expect([cluster.takeHarm(), cluster.listLost()]).toEqual([[], []]);
  },
);

/** Floods for 40 s. Then consumers begin to read the partition from its start, each for a group of its own. */
function catchUpBesideFlood(cluster: LimitedCluster, groupCount: number, options: FetchOptions = {}) {
  const { measure } = flood(cluster);
  cluster.run(20_000);
  const alone = measure(20_000);
  const readBytes = Array.from({ length: groupCount }, () => 0);
  for (const group of readBytes.keys()) {
    const count = (bytes: number): void => {
      readBytes[group]! += bytes;
    };
    cluster.loads.catchUp(0, count, options);
  }
  const beside = measure(80_000);
  return { keptShare: beside / alone, gain: Math.min(...readBytes) / 80_000 / beside };
}

test.each(["s3", "peer"] as const)(
  "with %s a group that is behind gains on producers that fill the network, and they keep half of their rate",
  (kind) => {
    const cluster = new LimitedCluster(kind, 1, NO_BALANCER);
    const { keptShare, gain } = catchUpBesideFlood(cluster, 1);
    expect(keptShare).toBeGreaterThan(0.5);
    expect(gain).toBeGreaterThan(1.1);
    cluster.loads.end();
    cluster.run(25_000);
    const logged = cluster.events.map(({ event }) => event).filter((event) => /^(overload|catch-up)\./.test(event));
    expect(logged).toEqual(["overload.started", "catch-up.started", "catch-up.ended", "overload.ended"]);
  },
);

test("two groups that are behind both gain, also if they ask for more bytes than their share has at once", () => {
  // The broker aims at a gain of 1.45. If it limited only the consumers, they would gain about 1.2.
  const seeds = [1, 2, 3, 4, 5, 6, 7, 8];
  const gains = seeds.map((seed) => catchUpBesideFlood(new LimitedCluster("s3", seed, NO_BALANCER), 2, { minBytes: 500_000 }).gain);
  expect(gains.reduce((sum, gain) => sum + gain) / seeds.length).toBeGreaterThan(1.33);
});

test("a fast bucket that falls silent while the network is full is still left", () => {
  const cluster = new LimitedCluster("mirror-express");
  const { measure } = flood(cluster);
  cluster.run(10_000);
  cluster.failFastBucket(cluster.brokers.tryFindFastBucket(cluster.brokers.tryFindOwner({ topic: TOPIC, partition: 0 })!)!.zone);
  cluster.runUntil("the side has changed", () => listEvents(cluster, "wal.side-changed").length > 0, 20_000);
  expect(measure(15_000)).toBeGreaterThan(0.6 * BEST_BYTES_PER_MS);
  expect(cluster.listLost()).toEqual([]);
});

test("a partition can leave a broker whose network is full", () => {
  const cluster = new LimitedCluster("s3");
  flood(cluster);
  cluster.run(15_000);
  const toId = (cluster.listOwners(TOPIC)[0]! % 3) + 1;
  cluster.reassign(1, TOPIC, 0, toId);
  cluster.runUntil("it has moved", () => cluster.listOwners(TOPIC)[0] === toId, 10_000);
  expect([listEvents(cluster, "partition.move-waits"), cluster.listLost()]).toEqual([[], []]);
});

test.each([1, 2])("seed %d has no finding", (seed) => {
  expect(runOverloadSimulation({ seed, minutes: 0.7 }).findings).toEqual([]);
});
