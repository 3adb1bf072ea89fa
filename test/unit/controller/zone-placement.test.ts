/** Placement in several zones. A broker's node id is its position in the list of racks, from 1. */
import { expect, test } from "bun:test";
import { PartitionPlacer } from "../../../src/controller/placement/placement.ts";
import { type Mark, markNote } from "../../../src/metadata/balance/marks.ts";
import type { WalState } from "../../../src/metadata/entities.ts";
import { ClusterImage } from "../../../src/metadata/image.ts";
import { ImageDraft } from "../../../src/metadata/image-draft.ts";
import type { RecordBodies } from "../../../src/metadata/records.ts";
import { makeImage } from "../support/make-image.ts";
import { SeededRandom } from "../support/seeded-random.ts";

const MB = 1_000_000;
const SEEDS = Array.from({ length: 200 }, (_, seed) => seed + 1);

interface Scene {
  /** One letter for each broker. A dash is a broker without a rack. */
  readonly racks: string;
  readonly topics?: Record<string, number[]>;
  /** In percent of 100 MB/s. */
  readonly uses?: readonly number[];
  readonly marks?: Record<number, Mark>;
}

function open({ racks, topics = {}, uses, marks = {} }: Scene) {
  const brokers = [...racks].map((rack, index) => ({ nodeId: index + 1, rack: rack === "-" ? undefined : rack }));
  const notes = Object.entries(marks).map(([nodeId, mark]) => markNote({ nodeId: Number(nodeId), brokerEpoch: 1 }, mark, undefined));
  const configs = notes as unknown as RecordBodies["config"][];
  const image = makeImage({ brokers, topics, configs });
  const wals = new Map(image.brokers().map(({ nodeId, walId }) => [walId, { nodeId, walId } as WalState]));
  const draft = new ImageDraft(new ClusterImage({ ...image.parts, wals }));
  const loads = uses && new Map(uses.map((use, index) => [index + 1, { work: use * MB, capacity: 100 * MB }]));
  return { placer: new PartitionPlacer(draft, true, () => false, loads), first: draft.getBroker(1)!, draft };
}

function place(scene: Scene, count: number, grownTopic?: string): number[] {
  const { placer, first } = open(scene);
  return placer.place(count, first, undefined, undefined, grownTopic).flatMap((run) => Array<number>(run.count).fill(run.nodeId));
}

/** Broker 1 gives all its partitions away, which have equal parts of its work. Answers their new owners. */
function drain(scene: Scene): number[] {
  const { placer, first } = open(scene);
  const own = Object.entries(scene.topics!).flatMap(([topicId, owners]) =>
    owners.flatMap((owner, partition) => (owner === 1 ? [{ topicId, partition, leaderEpoch: 0, endOffset: 0 }] : [])),
  );
  const work = scene.uses && (scene.uses[0]! * MB) / own.length;
  return own.map((handed) => placer.pickOther({ ...handed, work }, first, undefined)!.nodeId);
}

const count = (owners: readonly number[], brokers: number): number[] =>
  Array.from({ length: brokers }, (_, index) => owners.filter((owner) => owner === index + 1).length);
const zonesOf = (racks: string, owners: readonly number[]): string =>
  owners
    .map((owner) => racks[owner - 1])
    .sort()
    .join("");
const round = (partitions: number, brokers: number): number[] => Array.from({ length: partitions }, (_, at) => 1 + (at % brokers));

test("a small topic gets a partition in every zone, unless that zone is full", () => {
  expect(place({ racks: "aaaabbc" }, 3)).toEqual([1, 5, 7]);
  expect(zonesOf("aaabbbccc", place({ racks: "aaabbbccc" }, 6))).toBe("aabbcc");
  expect(place({ racks: "aaaabbc", uses: [10, 10, 10, 10, 10, 10, 85] }, 3)).not.toContain(7);
});

test("topics of one partition go to the broker with the fewest, whatever its zone", () => {
  const { placer, first } = open({ racks: "aaab" });
  expect(Array.from({ length: 8 }, () => placer.place(1, first, undefined)[0]!.nodeId)).toEqual([1, 2, 3, 4, 1, 2, 3, 4]);
});

test("added partitions go first to the zones that the topic lacks", () => {
  const racks = "aabbcc";
  expect(zonesOf(racks, place({ racks, topics: { t: [1, 2, 3], other: [5, 5, 6, 6] } }, 3, "t"))).toBe("bcc");
});

test("a new topic is in as many zones as it can be, and a whole number of rounds gives all brokers the same", () => {
  for (const seed of SEEDS) {
    const random = new SeededRandom(seed);
    const racks = Array.from({ length: 2 + random.nextInt(10) }, () => "aaabbc"[random.nextInt(6)]).join("");
    const scene = { racks, topics: { old: Array.from({ length: 20 }, () => 1 + random.nextInt(racks.length)) } };
    const partitions = 1 + random.nextInt(20);
    expect(new Set(zonesOf(racks, place(scene, partitions))).size, `seed ${seed}`).toBe(Math.min(partitions, new Set(racks).size));
    expect(new Set(count(place(scene, partitions * racks.length), racks.length)), `seed ${seed}`).toEqual(new Set([partitions]));
  }
});

test("one zone places and drains as no zone does", () => {
  for (const seed of SEEDS) {
    const random = new SeededRandom(seed);
    const topics = { t: [1, ...Array.from({ length: 20 }, () => 1 + random.nextInt(4))] };
    const scene = { topics, ...(seed % 2 === 0 && { uses: Array.from({ length: 4 }, () => random.nextInt(100)) }) };
    for (const racks of ["aaaa", "aa--"]) {
      expect(place({ ...scene, racks }, 7), `seed ${seed}`).toEqual(place({ ...scene, racks: "----" }, 7));
      expect(drain({ ...scene, racks }), `seed ${seed}`).toEqual(drain({ ...scene, racks: "----" }));
    }
  }
});

test.each([
  ["stays in the zone, although others have more room", [30, 40, 0, 0], [0, 10, 0, 0]],
  ["stays in the zone with little work", [0.1, 0.1, 0, 0], [0, 10, 0, 0]],
  ["fills the zone to 80 %, and gives the rest to the others", [50, 60, 20, 30], [0, 4, 4, 2]],
  ["passes a zone that is full", [50, 85, 20, 20], [0, 0, 5, 5]],
  ["ends with an equal use if all would be full", [60, 70, 70, 70], [0, 4, 3, 3]],
])("a drain %s", (_how, uses, counts) => {
  expect(count(drain({ racks: "aabc", topics: { t: round(40, 4) }, uses }), 4)).toEqual(counts);
});

test("a drain takes no broker above 80 % by more than a partition, and leaves the zone only when that is full", () => {
  for (const seed of SEEDS) {
    const random = new SeededRandom(seed);
    const uses = [10 + random.nextInt(70), random.nextInt(80), random.nextInt(80), random.nextInt(40), random.nextInt(40)];
    const gained = count(drain({ racks: "aaabc", topics: { t: round(100, 5) }, uses }), 5);
    const each = uses[0]! / 20;
    const after = uses.map((use, index) => use + gained[index]! * each);
    expect(Math.max(...after.slice(1)), `seed ${seed}`).toBeLessThanOrEqual(80 + each);
    if (gained[3]! + gained[4]! > 0) expect(Math.min(after[1]!, after[2]!), `seed ${seed}`).toBeGreaterThanOrEqual(80 - each);
  }
});

test("a topic's last partition in the zone stays there, and others leave in its place", () => {
  const topics = { small: [1, 3, 4], large: round(36, 4) };
  const [ofSmall, ...ofLarge] = drain({ racks: "aabc", topics, uses: [50, 75, 0, 0] });
  expect([ofSmall, ofLarge.includes(2)]).toEqual([2, false]);
});

test("without loads, the zone's other broker is filled to a third above the mean number", () => {
  const gained = count(drain({ racks: "aabbcc", topics: { t: round(72, 6) } }), 6);
  expect(gained).toEqual([0, 4, 2, 2, 2, 2]);
});

test("marks come before the zone, and the partitions of coordinators go by number", () => {
  const uses = [10, 10, 10, 10];
  expect(drain({ racks: "aabc", topics: { t: round(8, 4) }, uses, marks: { 2: "slow" } })).toEqual([3, 4]);
  expect(drain({ racks: "aabc", topics: { __t: round(12, 4) }, uses })).toEqual([2, 3, 4]);
});

test("the partitions of a stopped broker are adopted in its zone", () => {
  const { placer, first, draft } = open({ racks: "aabcc", topics: { t: [1, 3, 4], other: [5, 5] }, marks: { 4: "leaving" } });
  expect(placer.pickAny("t", draft.getBroker(4)!, first).nodeId).toBe(5);
});
