import { describe, expect, test } from "bun:test";
import { REPLICA_FAILURES } from "../../../../src/cluster/replicas/replicas.ts";
import { BucketPreference } from "../../../../src/cluster/sides/bucket-preference.ts";
import { PeerPreference } from "../../../../src/cluster/sides/peer-preference.ts";
import { SideManager } from "../../../../src/cluster/sides/side-manager.ts";
import type { SidePreference } from "../../../../src/cluster/sides/side-preference.ts";
import type { Condition } from "../../../../src/protocol/causes/conditions.ts";
import type { SidePlace } from "../../../../src/storage/wal/sides/wal-side.ts";
import { PrometheusMetrics } from "../../../../src/telemetry/prometheus-metrics.ts";
import { BUCKET, FakeSide, MirrorStage, peer, troubleOf } from "../../storage/wal/sides/mirror-stage.ts";
import { onBug } from "../../support/on-bug.ts";
import { Zones } from "./zones.ts";

const OTHER: SidePlace = { kind: "bucket", store: "s3://other" };

/** Broker 1 with its keeper. */
async function keep(makePreference: (stage: MirrorStage) => SidePreference) {
  const metrics = new PrometheusMetrics();
  const stage = await MirrorStage.open(BUCKET, { metrics });
  const made: FakeSide[] = [];
  const world = { isLogUp: true, isRetired: false, checkCount: 0, prepare: (_side: FakeSide): void => {} };
  const manager = new SideManager({
    sides: stage.sides,
    preference: makePreference(stage),
    makeSide(listing) {
      made.push(new FakeSide(listing));
      world.prepare(made.at(-1)!);
      return made.at(-1)!;
    },
    setSide() {
      const answer = stage.propose(made.at(-1)!);
      if (world.isLogUp) void stage.accept();
      return answer;
    },
    isRetired() {
      world.checkCount += 1;
      return world.isRetired;
    },
    isYielding: () => false,
    getUsedShare: () => 0,
    isLogAvailable: () => true,
    clock: stage.clock,
    logger: stage.logger,
    metrics,
    onBug,
  });
  /** Answers where the log lists the side then. */
  const pass = async (ms: number): Promise<SidePlace> => {
    for (let passedMs = 0; passedMs < ms; passedMs += 50) {
      await stage.clock.advance(50);
      await stage.clock.settle();
      stage.expectNothingLost();
    }
    await stage.settle();
    return stage.listed.listing.place;
  };
  await stage.settle();
  return { stage, manager, made, world, metrics, pass };
}

async function keepWithPeers(racks: string) {
  const zones = new Zones(racks);
  return { zones, ...(await keep(({ clock }) => new PeerPreference({ metadata: zones, peers: zones, nodeId: 1, clock }))) };
}

describe("a mirror with peer:", () => {
  test("it goes to its holder at once, and stays there without a warning", async () => {
    const { stage, metrics, pass, made } = await keepWithPeers("abc");
    expect(stage.listed.listing.place).toEqual(peer(2));
    await pass(5_000);
    expect([made.length, stage.logger.names()]).toEqual([1, ["wal.recovered", "wal.side-changed"]]);
    const text = await metrics.render();
    for (const line of ['weir_wal_side{kind="peer"} 1', "weir_wal_mirror_degraded 0", 'weir_wal_side_changes_total{result="succeeded"} 1'])
      expect(text).toContain(line);
  });

  test("a replica that works is checked twice a second, and one that fails is replaced at once", async () => {
    const { stage, world, pass } = await keepWithPeers("abc");
    await pass(1_000);
    world.checkCount = 0;
    await pass(5_000);
    expect(world.checkCount).toBe(10);
    stage.listed.isPrompt = false;
    await stage.append();
    stage.listed.fail();
    await stage.settle();
    await stage.clock.advance(0);
    expect(world.checkCount).toBeGreaterThan(10);
    expect(await pass(50)).toEqual(peer(3));
  });

  test.each([
    [REPLICA_FAILURES.tooLarge, "side-too-large"],
    [REPLICA_FAILURES.noFreeRegion, "side-fallback"],
  ])("the warning quotes a holder's refusal %s, and has the cause %s", async (code, cause) => {
    const zones = new Zones("ab");
    zones.silentMs.set(2, 750);
    const { manager, world, pass } = await keep(({ clock }) => new PeerPreference({ metadata: zones, peers: zones, nodeId: 1, clock }));
    world.prepare = (side) => side.fail(troubleOf(code));
    zones.silentMs.clear();
    expect(await pass(3_000)).toEqual(BUCKET);
    expect(manager.warning).toEqual({ text: expect.stringContaining(troubleOf(code).message), cause } as Condition);
  });

  test("a holder that is silent for 1 s is replaced, by the bucket if there is no other, until it works again", async () => {
    const { stage, manager, metrics, world, pass } = await keepWithPeers("ab");
    world.prepare = (side) => (side.listing.place.kind === "peer" ? side.fail() : undefined);
    stage.listed.isPrompt = false;
    await stage.append();
    expect(await pass(950)).toEqual(peer(2));
    expect([await pass(100), stage.isAllReleased]).toEqual([BUCKET, true]);
    expect(await pass(59_000)).toEqual(BUCKET);
    expect(manager.warning).toEqual({ text: expect.stringContaining("the cluster's bucket"), cause: "side-fallback" });
    expect(await metrics.render()).toContain("weir_wal_mirror_degraded 1");
    world.prepare = () => {};
    expect([await pass(3_100), manager.warning]).toEqual([peer(2), undefined]);
    expect(stage.logger.names().filter((name) => name.includes("mirror"))).toEqual(["wal.mirror-degraded", "wal.mirror-restored"]);
  });

  test("a holder that responds again is kept while the bucket that should stand in is still being filled", async () => {
    const { stage, world, made, pass } = await keepWithPeers("ab");
    world.prepare = (side) => Object.assign(side, { isPrompt: false });
    stage.listed.isPrompt = false;
    await stage.append();
    await pass(1_100);
    stage.listed.resume();
    await pass(100);
    made.at(-1)!.resume();
    expect({ place: await pass(100), isDiscarded: made.at(-1)!.isDiscarded }).toEqual({ place: peer(2), isDiscarded: true });
  });

  test("an idle owner leaves a holder that does not answer pings", async () => {
    const { zones, pass } = await keepWithPeers("abc");
    zones.silentMs.set(2, 1_000);
    expect(await pass(50)).toEqual(peer(3));
  });

  test("a holder that answers writes is kept although its pings are lost", async () => {
    const { stage, zones, pass } = await keepWithPeers("abc");
    await stage.append();
    zones.silentMs.set(2, 1_000);
    expect(await pass(900)).toEqual(peer(2));
    expect(await pass(200)).toEqual(peer(3));
  });

  test("an owner that was frozen does not blame its holder", async () => {
    const { stage, pass } = await keepWithPeers("abc");
    stage.listed.isPrompt = false;
    await stage.append();
    stage.clock.standStill(20_000);
    await pass(100);
    stage.listed.resume();
    expect(await pass(2_000)).toEqual(peer(2));
  });

  test("the owner of a holder that drains moves, and releases go on while the new side is filled", async () => {
    const { stage, world, made, pass } = await keepWithPeers("abc");
    world.prepare = (side) => Object.assign(side, { isPrompt: false });
    stage.listed.askToMove();
    await pass(2_000);
    await stage.append();
    expect(stage.isAllReleased).toBe(true);
    made.at(-1)!.resume();
    expect(await pass(50)).toEqual(peer(3));
  });

  test("candidates that refuse or stall are discarded in turn, until the bucket stands in", async () => {
    const { stage, world, made, pass } = await keepWithPeers("abcd");
    world.prepare = (side) => {
      if (side.listing.place.kind === "peer" && side.listing.place.nodeId === 3) side.fail();
      else side.isPrompt = side.listing.place.kind === "bucket";
    };
    stage.listed.fail();
    await stage.append();
    expect([await pass(1_200), stage.isAllReleased]).toEqual([BUCKET, true]);
    expect(made.filter(({ isDiscarded }) => isDiscarded).map(({ listing }) => listing.place)).toContainEqual(peer(4));
  });

  test("a holder that fails after set-side was sent is replaced in turn", async () => {
    const { stage, world, made, pass } = await keepWithPeers("abcd");
    world.isLogUp = false;
    stage.listed.askToMove();
    await pass(50);
    made.at(-1)!.fail();
    await stage.append();
    await pass(3_000);
    expect([stage.releasedLsn, made.length]).toEqual([0, 2]);
    world.isLogUp = true;
    await stage.accept();
    expect([await pass(50), stage.isAllReleased, made.some(({ isDiscarded }) => isDiscarded)]).toEqual([peer(4), true, false]);
  });

  test("while the bucket is down, a holder that comes back ends the pause, and the WAL is trimmed again", async () => {
    const { stage, world, pass } = await keepWithPeers("ab");
    world.prepare = (side) => Object.assign(side, { isPrompt: false });
    stage.listed.isPrompt = false;
    await stage.append();
    await pass(8_000);
    expect(stage.releasedLsn).toBe(0);
    stage.listed.resume();
    await pass(100);
    stage.commit(await stage.wal.cut().durable);
    expect([stage.isAllReleased, stage.wal.usedBlocks, stage.sides.change]).toEqual([true, 0, undefined]);
  });

  test.each([
    [false, "failed"],
    [true, "serving"],
  ])("when set-side finds the epoch ended, and it is %p that the WAL is retired, the WAL is %s", async (isRetired, state) => {
    const { stage, world, pass } = await keepWithPeers("abc");
    world.isLogUp = false;
    stage.listed.askToMove();
    await pass(50);
    world.isRetired = isRetired;
    stage.proposal!.fence();
    await pass(50);
    expect<string>(stage.wal.state.kind).toBe(state);
  });
});

describe("a mirror with another bucket", () => {
  async function keepWithBucket(bucket: { isUp: boolean; probeCount: number; probeMs?: number }) {
    const probe = async (clock: MirrorStage["clock"], signal: AbortSignal): Promise<void> => {
      bucket.probeCount += 1;
      if (bucket.probeMs !== undefined) await clock.sleep(bucket.probeMs, signal);
      if (!bucket.isUp) throw troubleOf("store-unavailable");
    };
    const buckets = [{ store: "s3://other", name: "the configured bucket" }];
    return keep(({ clock }) => new BucketPreference({ buckets, probe: (_store, signal) => probe(clock, signal), clock, onBug }));
  }

  test("the cluster's bucket stands in after 1 s, until the other one is quick again", async () => {
    const bucket = { isUp: true, probeCount: 0, probeMs: 40 };
    const { stage, pass } = await keepWithBucket(bucket);
    expect([await pass(5_000), bucket.probeCount]).toEqual([OTHER, 1]);
    stage.listed.isPrompt = false;
    await stage.append();
    expect([await pass(1_050), stage.isAllReleased]).toEqual([BUCKET, true]);
    bucket.isUp = false;
    expect(await pass(20_000)).toEqual(BUCKET);
    Object.assign(bucket, { isUp: true, probeMs: 1_200 });
    expect(await pass(40_000)).toEqual(BUCKET);
    bucket.probeMs = 40;
    expect(await pass(2_200)).toEqual(OTHER);
  });

  test("a broker that starts while that bucket is down acknowledges, and says why it is degraded", async () => {
    const { stage, manager, made, pass } = await keepWithBucket({ isUp: false, probeCount: 0 });
    await stage.append();
    await pass(2_100);
    expect([stage.isAllReleased, made.length]).toEqual([true, 0]);
    expect(manager.warning?.text).toContain("store-unavailable");
  });
});

describe("a WAL with express:", () => {
  const [B, C] = ["b", "c"].map((zone): SidePlace => ({ kind: "bucket", store: `s3://${zone}` })) as [SidePlace, SidePlace];
  const buckets = ["b", "c"].map((zone) => ({ store: `s3://${zone}`, name: `the bucket of zone ${zone}` }));

  test("it takes the best bucket, although another one answers sooner", async () => {
    const { made, pass } = await keep(({ clock }) => {
      const probe = (store: string) => clock.sleep(store === "s3://b" ? 300 : 10);
      return new BucketPreference({ buckets, probe, clock, onBug });
    });
    expect([await pass(1_000), made.length]).toEqual([B, 1]);
  });

  test("a bucket that fails is replaced by the next one, that by the cluster's, and a side that works stays", async () => {
    const down = new Set<string>();
    const probe = async (store: string): Promise<void> => {
      if (down.has(store)) throw troubleOf("store-unavailable");
    };
    const { stage, manager, pass } = await keep(({ clock }) => new BucketPreference({ buckets, probe, clock, onBug }));
    const lose = async (store: string): Promise<SidePlace> => {
      down.add(store);
      stage.listed.isPrompt = false;
      await stage.append();
      return pass(1_050);
    };
    expect(await pass(100)).toEqual(B);
    expect([await lose("s3://b"), stage.isAllReleased, manager.warning]).toEqual([C, true, undefined]);
    expect([await lose("s3://c"), stage.isAllReleased]).toEqual([BUCKET, true]);
    await pass(4_000);
    expect(manager.warning?.text).toMatch(/zone b fails.*zone c fails/);
    down.delete("s3://c");
    expect(await pass(2_000)).toEqual(C);
    down.clear();
    expect([await pass(35_000), manager.warning]).toEqual([C, undefined]);
  });

  test("without a bucket in another zone it stays in the cluster's, and says why", async () => {
    const options = { buckets: [], whyNone: "no rack", probe: async () => {}, onBug };
    const { manager, made, pass } = await keep(({ clock }) => new BucketPreference({ ...options, clock }));
    expect([await pass(2_100), made.length, manager.warning?.text]).toEqual([BUCKET, 0, expect.stringContaining("no rack")]);
  });
});

test("a mirror in the cluster's bucket waits for that bucket, and never runs on its device alone", async () => {
  const probe = () => Promise.reject(new Error("the cluster's bucket is probed"));
  const { stage, manager, made, pass } = await keep(
    ({ clock }) => new BucketPreference({ buckets: [{ store: "", name: "the configured bucket" }], probe, clock, onBug }),
  );
  stage.listed.isPrompt = false;
  await stage.append();
  await pass(10_000);
  expect([stage.releasedLsn, made.length]).toEqual([0, 0]);
  expect(manager.warning).toEqual({ text: expect.stringContaining("acknowledgements wait"), cause: "side-stalled" });
});
