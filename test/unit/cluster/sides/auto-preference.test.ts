// Slow: `npm test` leaves this file to CI.
/** `auto:` with AWS's prices and the default window, under hours of commits. Both kinds of place are fakes. */
import { expect, test } from "bun:test";
import { AutoPreference } from "../../../../src/cluster/sides/auto-preference.ts";
import { ReplicaChoice } from "../../../../src/cluster/sides/replica-choice.ts";
import type { SidePreference } from "../../../../src/cluster/sides/side-preference.ts";
import { ZONE_BUCKET_TIMING } from "../../../../src/config/zones/zone-buckets.ts";
import { EXPRESS_PRICES } from "../../../../src/objectstore/store-usage.ts";
import type { SidePlace } from "../../../../src/storage/wal/sides/wal-side.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

const PEER: SidePlace = { kind: "peer", nodeId: 2 };
const BUCKET: SidePlace = { kind: "bucket", store: "s3://b/weir" };
const MINUTE_MS = 60_000;
const WINDOW_MS = 10 * MINUTE_MS;

function fake(place: SidePlace) {
  const own = { obstacle: undefined as string | undefined };
  const ignore = (): undefined => {};
  const preference: SidePreference = {
    ...{ isPreferred: (other) => other === place, choose: () => own.obstacle ?? place },
    ...{ findFault: ignore, noteLost: ignore, noteDeclined: ignore, close: ignore },
  };
  return Object.assign(own, preference);
}

class Broker {
  nowMs = 0;
  place = PEER;
  isFull = false;
  sentShare = 1;
  hasSlowWrites = false;
  /** The minutes at which the replica has moved. */
  readonly moves: number[] = [];
  readonly preferences = { peer: fake(PEER), express: fake(BUCKET) };
  readonly auto: AutoPreference;
  readonly #choice: ReplicaChoice;

  constructor(zonePrice = 0.02) {
    const common = { windowMs: WINDOW_MS, hasZoneBuckets: true, clock: { monotonicMs: () => this.nowMs } };
    this.#choice = new ReplicaChoice({
      ...common,
      timing: ZONE_BUCKET_TIMING,
      prices: EXPRESS_PRICES,
      zonePrice,
      getSentShare: () => this.sentShare,
      volumeBytesPerSecond: 125e6,
    });
    this.auto = new AutoPreference({
      ...common,
      preferences: this.preferences,
      choice: this.#choice,
      isNetworkFull: () => this.isFull,
      hasSlowWrites: () => this.hasSlowWrites,
    });
  }

  run(minutes: number, mbPerSecond: number, commitEveryMs = 5): this {
    for (const endMs = this.nowMs + minutes * MINUTE_MS; this.nowMs < endMs; this.nowMs += 5) {
      if (this.nowMs % commitEveryMs === 0) this.#choice.noteCommit(mbPerSecond * 1_000 * commitEveryMs);
      const better = this.nowMs % 50 === 0 ? this.auto.takeBetter(this.place, true) : undefined;
      if (better === undefined) continue;
      this.place = better.place;
      this.moves.push(this.nowMs / MINUTE_MS);
    }
    return this;
  }

  get mostMovesInAnHour(): number {
    return Math.max(0, ...this.moves.map((first) => this.moves.filter((other) => other >= first && other <= first + 60).length));
  }
}

test("a peer is priced by the compressed bytes, and its volume still by all bytes", () => {
  const broker = Object.assign(new Broker(), { sentShare: 0.25 });
  expect(broker.run(15, 60).moves).toEqual([]);
  // The producers begin to compress.
  broker.sentShare = 1;
  expect(broker.run(1, 60).place).toBe(BUCKET);
  expect(Object.assign(new Broker(), { sentShare: 0.25, hasSlowWrites: true }).run(1, 60).place).toBe(BUCKET);
});

test("a small load stays on a peer, and a large one goes to a zone bucket after three minutes", () => {
  expect(new Broker().run(30, 10).moves).toEqual([]);
  const large = new Broker().run(30, 20);
  expect(large.moves).toEqual([3]);
  expect(large.auto.explain(BUCKET)).toBe("at 20.0 MB/s, a peer costs $1037 a month and a zone bucket $752");
  expect(large.run(30, 10).place).toBe(PEER);
});

test("a load far above the break-even reaches a zone bucket within seconds, and stays", () => {
  expect(new Broker().run(120, 78).moves).toEqual([0.1]);
  expect(new Broker().run(0.05, 300).run(2, 1).moves).toEqual([]);
});

test("clients that catch up after a start keep the replica in a zone bucket for minutes, and a second surge that overloads a holder for an hour", () => {
  const broker = new Broker().run(0.5, 100).run(5, 1);
  expect(broker.moves).toEqual([0.1, 3.5]);
  broker.hasSlowWrites = true;
  expect(broker.run(0.5, 100).run(70, 1).moves.slice(2).map(Math.round)).toEqual([6, 66]);
});

test.each([2, 10])("a burst every %d minutes that is cheaper on a peer on average does not keep the replica in a zone bucket", (every) => {
  const broker = new Broker();
  let bucketMinutes = 0;
  for (let minute = 0; minute < 240; minute++) {
    broker.run(0.2, minute % every === 0 ? 30 : 1).run(0.8, 1);
    if (broker.place === BUCKET) bucketMinutes++;
  }
  expect(bucketMinutes).toBeLessThan(10);
});

test("a load that overloads the holder's volume leaves it although a peer is free of charge, and returns only when it has fallen", () => {
  const broker = new Broker(0);
  broker.hasSlowWrites = true;
  expect(broker.run(1, 10).moves).toEqual([]);
  expect(broker.run(60, 60).moves).toEqual([1.1]);
  expect(broker.auto.explain(BUCKET)).toBe("60.0 MB/s are too much for the volume of a peer");
  expect(broker.run(4, 10).place).toBe(PEER);
});

test("a peer with a drawback is only the last resort, and no replica moves to it", () => {
  const broker = new Broker();
  broker.preferences.peer.findDrawback = () => ({ rank: 1, reason: "broker 2 is kept empty" });
  broker.place = broker.auto.choose() as SidePlace;
  expect([broker.place, broker.run(5, 1).moves]).toEqual([BUCKET, []]);
  expect(broker.auto.explain(BUCKET)).toEndWith("a peer is not used, because broker 2 is kept empty");
  broker.preferences.express.obstacle = "the bucket fails";
  expect(broker.auto.choose()).toBe(PEER);
});

test("a few large commits need few PUTs, so a zone bucket pays at a lower rate", () => {
  expect(new Broker().run(10, 2, 100).place).toBe(BUCKET);
});

test("where traffic between zones is free, the replica stays on a peer", () => {
  expect(new Broker(0).run(10, 500).moves).toEqual([]);
});

test("a load near the break-even changes nothing", () => {
  const broker = new Broker();
  for (let round = 0; round < 4; round++) broker.run(15, 13).run(15, 14);
  expect(broker.moves).toEqual([]);
});

test.each<[string, (random: SeededRandom, minute: number) => number]>([
  ["hovers widely around the break-even", (_, minute) => (minute % 22 < 11 ? 11 : 16)],
  ["has bursts of a minute", (random) => (random.chance(8) ? 300 : 1)],
])("a load that %s moves the replica at most four times in an hour", (_, drawRate) => {
  const [broker, random] = [new Broker(), new SeededRandom(1)];
  for (let minute = 0; minute < 360; minute++) broker.run(1, drawRate(random, minute));
  expect(broker.moves.length).toBeGreaterThan(4);
  expect(broker.mostMovesInAnHour).toBeLessThanOrEqual(4);
});

test("a network that is full for a minute ends a peer for an hour, and one that is full for half a minute does not", () => {
  const broker = new Broker();
  const fill = (minutes: number): void => {
    broker.isFull = true;
    broker.run(minutes, 1);
    broker.isFull = false;
  };
  fill(0.5);
  expect(broker.run(4.5, 1).moves).toEqual([]);
  fill(1);
  expect(broker.run(1, 1).auto.explain(BUCKET)).toStartWith("the network was full");
  expect(broker.run(70, 1).moves).toEqual([6, 66]);
});

test("if one kind is unavailable the other is taken, and with neither both reasons are named", () => {
  const broker = new Broker();
  const { auto, preferences } = broker;
  preferences.peer.obstacle = "no broker serves";
  expect(auto.choose()).toBe(BUCKET);
  broker.run(4, 1);
  expect(auto.explain(BUCKET)).toEndWith("; a peer is not used, because no broker serves");
  preferences.express.obstacle = "the bucket fails";
  expect(auto.choose()).toBe("no broker serves; the bucket fails");
  preferences.peer.obstacle = undefined;
  expect([broker.run(10, 50).moves, auto.choose()]).toEqual([[], PEER]);
});

test("a replica does not return within a minute to a kind that has failed", () => {
  const broker = new Broker().run(5, 1);
  broker.auto.noteLost(PEER);
  broker.place = BUCKET;
  expect(broker.run(5, 1).moves).toEqual([6]);
});

test("a broker that has found no peer at its start stays in its bucket until it knows its load", () => {
  const broker = new Broker();
  broker.place = BUCKET;
  expect(broker.run(10, 50).moves).toEqual([]);
});

test("a move that is declined has three attempts, and the next ones 20 minutes later", () => {
  const broker = new Broker().run(2.9, 20);
  const attempts: number[] = [];
  for (; broker.nowMs < 30 * MINUTE_MS; broker.nowMs += 1_000) {
    const better = broker.auto.takeBetter(PEER, true);
    if (better === undefined) continue;
    attempts.push(Math.floor(broker.nowMs / MINUTE_MS));
    broker.auto.noteDeclined(better.place);
    // Without commits the window would forget the load.
    if (attempts.length === 3) broker.run(19.9, 20);
  }
  expect(attempts.slice(0, 6)).toEqual([3, 3, 3, 23, 23, 23]);
});

test("a replica that cannot move for half an hour is stuck", () => {
  const broker = new Broker();
  broker.preferences.express.obstacle = "the bucket denies access";
  expect([broker.run(32, 20).auto.isStuck, broker.run(2, 20).auto.isStuck, broker.run(20, 1).auto.isStuck]).toEqual([false, true, false]);
});
