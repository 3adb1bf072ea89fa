import { expect, test } from "bun:test";
import { PeerPreference } from "../../../../src/cluster/sides/peer-preference.ts";
import { peer } from "../../storage/wal/sides/mirror-stage.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { Zones } from "./zones.ts";

function prefer(zones: Zones, nodeId = 1, clock = new ManualClock()): PeerPreference {
  return new PeerPreference({ metadata: zones, peers: zones, nodeId, clock });
}

function holderOf(preference: PeerPreference): number | undefined {
  const choice = preference.choose();
  return typeof choice !== "string" && choice.kind === "peer" ? choice.nodeId : undefined;
}

test.each([
  ["aab", "xyz", 3],
  ["abc", "xxy", 3],
  ["aaa", "xyz", undefined],
  ["----", "xxyy", 3],
  ["---", "xxx", undefined],
  ["a-b", "xyz", 3],
  ["a-", "xy", 2],
  ["--", "--", undefined],
  ["ab", "--", 2],
])("with racks %s on machines %s, the holder of broker 1 is %p", (racks, machines, holder) => {
  expect(holderOf(prefer(new Zones(racks, machines)))).toBe(holder);
});

test.each<[string, (zones: Zones) => unknown]>([
  ["is a suspect", (zones) => zones.suspects.add(2)],
  ["is falling silent", (zones) => zones.silentMs.set(2, 750)],
  ["has only a device", (zones) => zones.deviceOnly.add(2)],
  ["is starting", (zones) => zones.brokers.set(2, { nodeId: 2, rack: "b", lastSequence: 0 })],
  ["has three copies", (zones) => [3, 4, 5].map((owner) => zones.holders.set(owner, 2))],
])("a broker that %s is not chosen", (_, spoil) => {
  const zones = new Zones("abaaa");
  expect(holderOf(prefer(zones))).toBe(2);
  spoil(zones);
  expect(holderOf(prefer(zones))).toBeUndefined();
});

test("six brokers in three zones hold one copy each, and the loss of a zone leaves a holder for each survivor", () => {
  const zones = new Zones("aabbcc");
  for (const owner of zones.brokers.keys()) zones.holders.set(owner, holderOf(prefer(zones, owner))!);
  expect([...zones.holders.values()].sort()).toEqual([1, 2, 3, 4, 5, 6]);
  for (const lost of [3, 4]) zones.silentMs.set(lost, 1_000);
  for (const owner of [1, 2]) zones.holders.set(owner, holderOf(prefer(zones, owner))!);
  expect([zones.holders.get(1), zones.holders.get(2)]).toEqual([5, 6]);
});

test("a replica that leaves a holder does not go to that holder's neighbour, unless nobody else can take it", () => {
  const zones = new Zones("abbc", "xyyz");
  const preference = prefer(zones);
  expect(holderOf(preference)).toBe(2);
  preference.noteLost(peer(2));
  expect(holderOf(preference)).toBe(4);
  zones.suspects.add(4);
  expect(holderOf(preference)).toBe(3);
});

test("of two empty holders, the one on the machine with fewer replicas is chosen", () => {
  const zones = new Zones("aabbcc", "xxyyzz");
  zones.holders.set(2, 3);
  expect(holderOf(prefer(zones))).toBe(5);
});

test("the brokers of one machine that choose at the same moment choose different holders", () => {
  const zones = new Zones("aaabbbccc", "xxxyyyzzz");
  expect([...zones.brokers.keys()].map((owner) => holderOf(prefer(zones, owner)))).toEqual([4, 5, 6, 7, 8, 9, 1, 2, 3]);
});

test("replicas of one machine leave a common holder one at a time, until no broker stores two fewer", () => {
  const zones = new Zones("aaabbb", "xxxyyy");
  for (const owner of [1, 2, 3]) zones.holders.set(owner, 4);
  const listMoving = (): number[] =>
    [1, 2, 3].filter((owner) => prefer(zones, owner).takeBetter(peer(zones.holders.get(owner)!), true) !== undefined);
  expect(listMoving()).toEqual([3]);
  zones.holders.set(3, 5);
  expect(listMoving()).toEqual([2]);
  zones.suspects.add(6);
  expect(listMoving()).toEqual([]);
});

test("owners that choose at the same moment choose different holders", () => {
  const zones = new Zones("abcabc");
  expect([...zones.brokers.keys()].map((owner) => holderOf(prefer(zones, owner)))).toEqual([2, 3, 4, 5, 6, 1]);
});

test("a holder that has restarted is not avoided for what its former process did", () => {
  const zones = new Zones("ab");
  const preference = prefer(zones);
  preference.noteLost(peer(2));
  expect(holderOf(preference)).toBeUndefined();
  zones.brokers.set(2, { ...zones.brokers.get(2)!, brokerEpoch: 9 });
  expect(holderOf(preference)).toBe(2);
});

test("a broker that keeps failing is asked every 3 s for a minute, then less and less often, and that is forgotten when it has worked", async () => {
  const clock = new ManualClock();
  const preference = prefer(new Zones("ab"), 1, clock);
  const measurePause = async (): Promise<number> => {
    const declinedMs = clock.monotonicMs();
    preference.noteDeclined(peer(2));
    while (holderOf(preference) === undefined) await clock.advance(500);
    return clock.monotonicMs() - declinedMs;
  };
  const pausesMs: number[] = [];
  while (pausesMs.length < 90) pausesMs.push(await measurePause());
  expect(pausesMs.slice(0, 21)).toEqual([500, 1_000, 2_000, ...Array(18).fill(3_000)]);
  expect(pausesMs.at(-1)).toBe(60_000);
  await clock.advance(10_000);
  expect(await measurePause()).toBe(500);
});

test.each([
  ["its own", 1, undefined],
  ["the holder's", 2, undefined],
  ["that of another owner whose copy the holder has", 3, undefined],
  ["that of an unrelated broker", 4, "the broker that stores the WAL replica does not respond"],
])("a late ping, while the full network is %s", (_, busyId, fault) => {
  const zones = new Zones("abcc");
  zones.holders.set(1, 2).set(3, 2).set(4, 1);
  zones.silentMs.set(2, 1_500);
  zones.busy.add(busyId);
  expect(prefer(zones).findFault(peer(2), 5_000)).toBe(fault);
});
