// Slow: `npm test` leaves this file to CI.
/** A planned move of a coordinator does not harm its groups, in the scripted world. */
import { describe, expect, test } from "bun:test";
import { MOVE_GRACE_MS } from "../../../src/group/moves/member-times.ts";
import { STALE_MEMBER_MS } from "../../../src/group/moves/stale-members.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { isOfSegment } from "../world/store-rules.ts";
import { type Member, MovingGroup, REBALANCE_MS, SESSION_MS } from "./moving-group.ts";

const { NONE, NOT_COORDINATOR, UNKNOWN_MEMBER_ID, REBALANCE_IN_PROGRESS } = ErrorCodes;
/** For the time that requests spend on the network. */
const TRANSIT_MS = 500;

/** Loads wait until the returned function is called. */
function holdLoads(cluster: MovingGroup): () => void {
  const { promise: until, resolve } = Promise.withResolvers<void>();
  const end = cluster.addStoreRule((request) =>
    isOfSegment(request) && request.bytes === undefined ? { kind: "hold-request", until } : undefined,
  );
  return () => {
    end();
    resolve();
  };
}

/** The coordinator moves every `everyMs`, and the living members find it. */
function moveUntilExpelled(cluster: MovingGroup, expelled: Member, living: readonly Member[], everyMs = 9_000): number {
  for (let moves = 0; moves < 40 && cluster.listExpiries(expelled).length === 0; moves++) {
    cluster.move();
    cluster.run(everyMs);
    for (const member of living) cluster.beat(member);
  }
  expect(cluster.history.findings).toEqual([]);
  return cluster.listExpiries(expelled)[0] ?? Number.POSITIVE_INFINITY;
}

function expectGone(cluster: MovingGroup, member: Member): void {
  cluster.run(1_000);
  expect([cluster.beat(member), cluster.listExpiries(member), cluster.history.findings]).toEqual([UNKNOWN_MEMBER_ID, [], []]);
  expect(cluster.beat(cluster.first)).toBe(cluster.type === "classic" ? REBALANCE_IN_PROGRESS : NONE);
}

describe.each(["classic", "consumer", "share", "streams"] as const)("in a %s group", (type) => {
  test("repeated moves give an absent member one grace, and expel no living one", () => {
    const cluster = new MovingGroup(type);
    const heardMs = cluster.scheduler.nowMs;
    const silentMs = moveUntilExpelled(cluster, cluster.second, [cluster.first]) - heardMs;
    expect(silentMs).toBeWithin(SESSION_MS + MOVE_GRACE_MS - 100, SESSION_MS + MOVE_GRACE_MS + TRANSIT_MS);
    expect(cluster.listExpiries(cluster.first)).toEqual([]);
  });

  test("a member that only ever reaches the former coordinator stays", () => {
    const cluster = new MovingGroup(type);
    for (let moves = 0; moves < 8; moves++) {
      const former = cluster.move();
      cluster.run(9_000);
      expect([cluster.beat(cluster.first), cluster.beat(cluster.second, former)]).toEqual([NONE, NOT_COORDINATOR]);
    }
    expect([cluster.beat(cluster.second), cluster.listExpiries(cluster.second)]).toEqual([NONE, []]);
  });

  test("a leave at the former coordinator takes effect", () => {
    const cluster = new MovingGroup(type);
    const former = cluster.move();
    cluster.run(1_000);
    expect(cluster.leave(cluster.second, former)).toBe(NOT_COORDINATOR);
    expectGone(cluster, cluster.second);
  });

  test("a leave takes effect if its client gives up while the new coordinator reads, and the partition moves on", () => {
    const cluster = new MovingGroup(type);
    const release = holdLoads(cluster);
    cluster.move();
    cluster.run(500);
    expect(() => cluster.leave(cluster.second)).toThrow("closed");
    cluster.move();
    release();
    cluster.run(5_000);
    expectGone(cluster, cluster.second);
  });

  test("a draining broker passes on the sessions, and a leave that arrives seconds after the hand-over", () => {
    const cluster = new MovingGroup(type);
    const [former, heardMs] = [cluster.coordinator, cluster.scheduler.nowMs];
    const host = cluster.hosts[former - 1]!;
    cluster.run(30_000);
    cluster.beat(cluster.second);
    cluster.brokers.drain(host);
    cluster.runUntil("the coordinator has moved", () => cluster.coordinator !== former);
    cluster.run(4_000);
    expect(cluster.leave(cluster.second, former)).toBe(NOT_COORDINATOR);
    cluster.runUntil("the broker has ended", () => host.current === undefined, STALE_MEMBER_MS - 3_000);
    cluster.run(1_000);
    expect(cluster.beat(cluster.second)).toBe(UNKNOWN_MEMBER_ID);
    cluster.runUntil("the silent member is expelled", () => cluster.listExpiries(cluster.first).length > 0);
    expect(cluster.listExpiries(cluster.first)[0]! - heardMs).toBeLessThan(SESSION_MS + MOVE_GRACE_MS + TRANSIT_MS);
  });
});

test("a draining broker ends when each member has been sent to the new coordinator", () => {
  const cluster = new MovingGroup("classic");
  const former = cluster.coordinator;
  const host = cluster.hosts[former - 1]!;
  cluster.brokers.drain(host);
  cluster.run(1_500);
  expect([cluster.beat(cluster.first, former), cluster.beat(cluster.second, former)]).toEqual([NOT_COORDINATOR, NOT_COORDINATOR]);
  cluster.runUntil("the broker has ended", () => host.current === undefined, 1_000);
});

test("a slow load expels nobody", () => {
  const cluster = new MovingGroup("consumer");
  cluster.run(SESSION_MS - 2_000);
  const release = holdLoads(cluster);
  cluster.move();
  cluster.run(8_000);
  release();
  cluster.run(MOVE_GRACE_MS);
  expect([cluster.beat(cluster.first), cluster.beat(cluster.second)]).toEqual([NONE, NONE]);
});

test("a client that stays with the former coordinator is expelled", () => {
  const cluster = new MovingGroup("consumer");
  const former = cluster.move();
  for (let beats = 0; beats < 7; beats++) {
    cluster.run(9_000);
    cluster.beat(cluster.second, former);
  }
  expect(cluster.listExpiries(cluster.second)).toHaveLength(1);
});

test("a member that has left a classic group does not come back with a move before the next generation", () => {
  const cluster = new MovingGroup("classic");
  expect(cluster.leave(cluster.second)).toBe(NONE);
  cluster.move();
  expectGone(cluster, cluster.second);
});

test("a classic member that sends heartbeats and does not join keeps its deadline, and one that had joined gets a new one", () => {
  const cluster = new MovingGroup("classic");
  const joined = cluster.startJoin(cluster.first);
  const beganMs = cluster.scheduler.nowMs;
  cluster.run(30_000);
  const waitedMs = moveUntilExpelled(cluster, cluster.second, [cluster.first, cluster.second]) - beganMs;
  expect(waitedMs).toBeWithin(REBALANCE_MS, REBALANCE_MS + MOVE_GRACE_MS + TRANSIT_MS);
  expect([joined, cluster.startJoin(cluster.first)]).toEqual([[NOT_COORDINATOR], [NONE]]);
});

test("a member that does not give its partitions up keeps its deadline", () => {
  const cluster = new MovingGroup("consumer");
  cluster.first.isStubborn = true;
  cluster.run(2_000);
  for (const member of [cluster.second, cluster.first]) cluster.beat(member);
  const toldMs = cluster.scheduler.nowMs;
  const waitedMs = moveUntilExpelled(cluster, cluster.first, [cluster.first, cluster.second]) - toldMs;
  expect(waitedMs).toBeWithin(REBALANCE_MS, REBALANCE_MS + MOVE_GRACE_MS + TRANSIT_MS);
  expect(cluster.listExpiries(cluster.second)).toEqual([]);
});

test("a leave that is delayed between brokers arrives, but does not remove a member that has joined again", () => {
  const cluster = new MovingGroup("consumer");
  const former = cluster.move();
  cluster.run(1_000);
  cluster.cutFromPeers(cluster.hosts[former - 1]!, 700);
  for (const member of [cluster.first, cluster.second]) expect(cluster.leave(member, former)).toBe(NOT_COORDINATOR);
  cluster.first.epoch = 0;
  expect(cluster.beat(cluster.first)).toBe(NONE);
  cluster.run(15_000);
  expectGone(cluster, cluster.second);
});

test("after a crash, members get whole sessions", () => {
  const cluster = new MovingGroup("classic");
  const former = cluster.coordinator;
  cluster.run(30_000);
  cluster.kill(cluster.hosts[former - 1]!);
  cluster.runUntil("the partition is taken over", () => cluster.coordinator > 0 && cluster.coordinator !== former);
  cluster.run(SESSION_MS - 5_000);
  expect([cluster.beat(cluster.first), cluster.beat(cluster.second)]).toEqual([NONE, NONE]);
});
