// Slow: `npm test` leaves this file to CI.
/** The assignors with zones, over seeded groups. Each result is held against the same assignor without zones, and against a search of all. */
import { describe, expect, test } from "bun:test";
import { type AssignorMember, assignRange, assignUniform } from "../../../../src/group/consumer/assignors.ts";
import type { Assignment } from "../../../../src/group/consumer/consumer-group-types.ts";
import { eachAssigned } from "../../../../src/group/consumer/topic-partitions.ts";
import { assignSimple } from "../../../../src/group/share/simple-assignor.ts";
import { type AssignedMember, assignSticky } from "../../../../src/group/streams/sticky-assignor.ts";
import { NO_TASKS, splitTaskId, type Tasks } from "../../../../src/group/streams/tasks.ts";
import type { Zones } from "../../../../src/group/zones/group-zones.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

type Result = Map<string, Assignment>;
type Assign = (members: readonly AssignorMember[], counts: ReadonlyMap<string, number>, zones?: Zones) => Result;

const ZONES = ["a", "b", "c"];
const upTo = (length: number): number[] => Array.from({ length }, (_, index) => index);
const assignShared: Assign = (members, counts, zones) => {
  const named = [...counts].filter(([topicId]) => members.some(({ topicIds }) => topicIds.has(topicId)));
  return assignSimple(members, new Map(named.map(([topicId, count]) => [topicId, upTo(count)])), zones);
};
const ASSIGNORS: [string, Assign][] = [
  ["uniform", assignUniform],
  ["range", assignRange],
  ["simple", assignShared],
];

interface Case {
  readonly members: readonly AssignorMember[];
  readonly counts: ReadonlyMap<string, number>;
  readonly zones: Zones;
}

/** Members have a target from before, which was made without some of them and without zones. */
function makeCase(seed: number, assign: Assign, isMixed: boolean, most = { members: 9, topics: 3, partitions: 12 }): Case {
  const random = new SeededRandom(seed);
  const pickZone = () => (random.chance(8) ? undefined : random.pick(ZONES));
  const sizes = [1 + random.nextInt(most.partitions), 1 + random.nextInt(most.partitions)];
  const counts = new Map(upTo(1 + random.nextInt(most.topics)).map((index) => [`t${index}`, random.pick(sizes)]));
  const owners = new Map(Array.from(counts, ([topicId, count]) => [topicId, upTo(count).map(pickZone)]));
  const fresh = upTo(1 + random.nextInt(most.members)).map((index) => {
    const topicIds = new Set([...counts.keys()].filter(() => !isMixed || random.chance(70)));
    return { memberId: `m${index}`, instanceId: undefined, topicIds, before: new Map() };
  });
  const homes = new Map(fresh.map(({ memberId }) => [memberId, pickZone()]));
  const zones: Zones = { ofMember: (memberId) => homes.get(memberId), ofPartition: (topicId, at) => owners.get(topicId)?.[at] };
  const earlier = fresh.filter(() => random.chance(70));
  return { members: after(fresh, assign(earlier, counts)), counts, zones };
}

function after(members: readonly AssignorMember[], result: Result): AssignorMember[] {
  return members.map((member) => ({ ...member, before: result.get(member.memberId) ?? new Map() }));
}

const listPairs = (result: Result) =>
  [...result].flatMap(([memberId, assignment]) => Array.from(eachAssigned(assignment), ([topicId, at]) => ({ memberId, topicId, at })));
const listLoads = (result: Result): number[] => Array.from(result.values(), (each) => [...eachAssigned(each)].length).sort((a, b) => a - b);
const listHeld = (result: Result): string[] =>
  listPairs(result)
    .map(({ topicId, at }) => `${topicId}:${at}`)
    .sort();

function countLocal(result: Result, { ofMember, ofPartition }: Zones): number {
  return listPairs(result).filter(({ memberId, topicId, at }) => (ofMember(memberId) ?? 0) === ofPartition(topicId, at)).length;
}

function countKept(result: Result, members: readonly AssignorMember[]): number {
  const before = new Map(members.map((member) => [member.memberId, member.before]));
  return listPairs(result).filter(({ memberId, topicId, at }) => before.get(memberId)?.get(topicId)?.includes(at)).length;
}

/** Tries every assignment with the loads and numbers of holders of `model`. The best has the most local partitions, and then keeps the most. */
function searchBest({ members, zones }: Case, model: Result): { local: number; kept: number } {
  const wanted = listLoads(model);
  const pairs = listPairs(model).sort((a, b) => a.topicId.localeCompare(b.topicId) || a.at - b.at);
  const loads = members.map(() => 0);
  let best = { local: -1, kept: -1 };
  const visit = (index: number, previous: number, local: number, kept: number): void => {
    const pair = pairs[index];
    if (pair === undefined) {
      const isBetter = local > best.local || (local === best.local && kept > best.kept);
      if (isBetter && `${loads.toSorted((a, b) => a - b)}` === `${wanted}`) best = { local, kept };
      return;
    }
    const { topicId, at } = pair;
    const isRepeat = pairs[index - 1]?.topicId === topicId && pairs[index - 1]?.at === at;
    for (let next = isRepeat ? previous + 1 : 0; next < members.length; next++) {
      const { memberId, topicIds, before } = members[next]!;
      if (!topicIds.has(topicId) || loads[next] === wanted.at(-1)) continue;
      loads[next]! += 1;
      const isLocal = (zones.ofMember(memberId) ?? 0) === zones.ofPartition(topicId, at);
      visit(index + 1, next, local + Number(isLocal), kept + Number(before.get(topicId)?.includes(at) === true));
      loads[next]! -= 1;
    }
  };
  visit(0, 0, 0, 0);
  return best;
}

describe.each(ASSIGNORS)("%s with zones", (name, assign) => {
  test("is as balanced as without zones, gives every partition as many subscribed members, and is never less local", () => {
    let gains = 0;
    for (let seed = 0; seed < 400; seed++) {
      const isMixed = seed % 2 === 1;
      const { members, counts, zones } = makeCase(seed, assign, isMixed);
      const [plain, zoned] = [assign(members, counts), assign(members, counts, zones)];
      expect([seed, listHeld(zoned)]).toEqual([seed, listHeld(plain)]);
      const isAlike = members.every(({ topicIds }) => Bun.deepEquals(topicIds, members[0]!.topicIds));
      // `range`, and `simple` with different subscriptions, balance each topic on its own.
      const scopes = name === "uniform" || (name === "simple" && isAlike) ? [[...counts.keys()]] : Array.from(counts.keys(), (id) => [id]);
      for (const scope of scopes) {
        const within = (all: Result): Result =>
          new Map([...all].map(([id, of]) => [id, new Map([...of].filter(([t]) => scope.includes(t)))]));
        expect([seed, listLoads(within(zoned))]).toEqual([seed, listLoads(within(plain))]);
      }
      for (const { memberId, topicIds } of members) {
        for (const [topicId, partitions] of zoned.get(memberId)!) {
          expect(topicIds.has(topicId) && partitions.length > 0).toBe(true);
          expect(partitions).toEqual([...new Set(partitions)].sort((a, b) => a - b));
        }
      }
      const gain = countLocal(zoned, zones) - countLocal(plain, zones);
      expect(gain).toBeGreaterThanOrEqual(0);
      if (gain === 0) expect(zoned).toEqual(plain);
      else gains += 1;
    }
    expect(gains).toBeGreaterThan(200);
  });

  test("changes nothing if the zones of the members or of the owners are unknown, or if there is one zone", () => {
    for (let seed = 0; seed < 60; seed++) {
      const { members, counts, zones } = makeCase(seed, assign, seed % 2 === 1);
      const [none, one] = [() => undefined, () => "a"];
      const plain = assign(members, counts);
      expect(assign(members, counts, { ...zones, ofMember: none })).toEqual(plain);
      expect(assign(members, counts, { ...zones, ofPartition: none })).toEqual(plain);
      expect(assign(members, counts, { ofMember: none, ofPartition: none })).toEqual(plain);
      expect(assign(members, counts, { ofMember: one, ofPartition: one })).toEqual(plain);
    }
  });

  test("its own result is changed only for a gain", () => {
    for (let seed = 0; seed < 200; seed++) {
      const { members, counts, zones } = makeCase(seed, assign, false);
      const first = assign(members, counts, zones);
      const second = assign(after(members, first), counts, zones);
      // Shared partitions, and equal numbers whose owners are in different zones, may leave a little for the second time.
      if (name === "uniform" || countLocal(second, zones) <= countLocal(first, zones)) expect([seed, second]).toEqual([seed, first]);
    }
  });

  test("1,000 members read 10,000 partitions in their own zones", () => {
    const counts = new Map(upTo(10).map((index) => [`t${index}`, 1_000]));
    const topicIds = new Set(counts.keys());
    const members = upTo(1_000).map((index) => ({ memberId: `${index}`, instanceId: undefined, topicIds, before: new Map() }));
    const zones: Zones = { ofMember: (memberId) => ZONES[Number(memberId) % 3], ofPartition: (_, at) => ZONES[(999 - at) % 3] };
    expect(countLocal(assign(members, counts, zones), zones)).toBe(10_000);
  });
});

describe("against a search of all assignments", () => {
  const SMALL = { members: 5, topics: 2, partitions: 3 };

  /** Sums over many groups. */
  function compare(assign: Assign, isMixed: boolean, most = SMALL) {
    const sums = { local: 0, bestLocal: 0, kept: 0, bestKept: 0 };
    for (let seed = 0; seed < 250; seed++) {
      const made = makeCase(seed, assign, isMixed, most);
      const zoned = assign(made.members, made.counts, made.zones);
      const best = searchBest(made, assign(made.members, made.counts));
      sums.local += countLocal(zoned, made.zones);
      sums.bestLocal += best.local;
      sums.kept += Math.min(best.kept, countKept(zoned, made.members));
      sums.bestKept += best.kept;
    }
    return { local: sums.local / sums.bestLocal, kept: sums.kept / sums.bestKept };
  }

  test("uniform is as local as possible, and moves little more than it must", () => {
    const { local, kept } = compare(assignUniform, false);
    expect(local).toBe(1);
    expect(kept).toBeGreaterThan(0.97);
  });

  test("uniform with different subscriptions comes near", () => {
    expect(compare(assignUniform, true).local).toBeGreaterThan(0.85);
  });

  test("range is as local as possible for one topic", () => {
    expect(compare(assignRange, false, { members: 4, topics: 1, partitions: 7 }).local).toBe(1);
  });

  test("simple comes near, also where members share partitions", () => {
    const { local, kept } = compare(assignShared, false);
    expect(local).toBeGreaterThan(0.98);
    expect(kept).toBeGreaterThan(0.9);
  });
});

test("range keeps equal partition numbers together, also if their owners are in different zones", () => {
  let pairs = 0;
  for (let seed = 0; seed < 200; seed++) {
    const { members, counts, zones } = makeCase(seed, assignRange, false);
    for (const assignment of assignRange(members, counts, zones).values()) {
      for (const topicId of ["t1", "t2"].filter((other) => counts.get(other) === counts.get("t0"))) {
        expect(assignment.get(topicId)).toEqual(assignment.get("t0"));
        pairs += 1;
      }
    }
  }
  expect(pairs).toBeGreaterThan(300);
});

describe("sticky with zones", () => {
  const newMember = (index: number): AssignedMember => ({
    memberId: `${index}`,
    processId: `p${index}`,
    previous: NO_TASKS,
    offsets: new Map(),
  });
  const follow = (members: readonly AssignedMember[], targets: Map<string, Tasks>) =>
    members.map((member) => ({ ...member, previous: targets.get(member.memberId) ?? NO_TASKS }));
  const shifted = (shift: number): Zones => ({ ofMember: (id) => ZONES[Number(id) % 3], ofPartition: (_, at) => ZONES[(at + shift) % 3] });
  const part = (subtopologyId: string, taskCount: number, isStateful: boolean) => ({
    subtopologyId,
    taskCount,
    isStateful,
    inputIds: ["t"],
  });
  const listForeign = (targets: Map<string, Tasks>, { ofMember, ofPartition }: Zones) =>
    [...targets].flatMap(([id, { active }]) =>
      [...active].filter((task) => ofPartition("t", splitTaskId(task).partition) !== ofMember(id)),
    );

  test("new tasks start in their zone; when owners move, only tasks without state follow", () => {
    const parts = [part("state", 6, true), part("plain", 6, false)];
    const members = upTo(3).map(newMember);
    const first = assignSticky(members, parts, 1, shifted(1));
    expect(listForeign(first, shifted(1))).toEqual([]);
    const second = assignSticky(follow(members, first), parts, 1, shifted(2));
    expect(listForeign(second, shifted(2)).sort()).toEqual(upTo(6).map((at) => `state_${at}`));
  });

  test("a member with too many tasks gives up those of other zones", () => {
    const parts = [part("state", 9, true)];
    const members = upTo(3).map(newMember);
    const alone = assignSticky(members.slice(0, 1), parts, 0, shifted(0));
    expect(listForeign(assignSticky(follow(members, alone), parts, 0, shifted(0)), shifted(0))).toEqual([]);
  });

  test("with more members than tasks, the members in the tasks' zone get them", () => {
    const zones: Zones = { ...shifted(0), ofPartition: () => "c" };
    expect(listForeign(assignSticky(upTo(6).map(newMember), [part("plain", 2, false)], 0, zones), zones)).toEqual([]);
  });

  test("seeded groups: balance and standbys are as without zones, and a settled task with state never moves", () => {
    for (let seed = 0; seed < 300; seed++) {
      const random = new SeededRandom(seed);
      const parts = upTo(1 + random.nextInt(3)).map((index) => part(`${index}`, 1 + random.nextInt(9), random.chance(50)));
      const fresh = upTo(1 + random.nextInt(8)).map((index) => ({ ...newMember(index), processId: `p${index % 6}` }));
      const replicas = random.nextInt(3);
      const earlier = fresh.filter(() => random.chance(60));
      const members = follow(fresh, assignSticky(earlier, parts, replicas));
      const [plain, zoned] = [assignSticky(members, parts, replicas), assignSticky(members, parts, replicas, shifted(1))];
      const summarize = (targets: Map<string, Tasks>) => ({
        loads: Array.from(targets.values(), ({ active }) => active.size).sort((a, b) => a - b),
        active: [...targets.values()].flatMap(({ active }) => [...active]).sort(),
        standby: [...targets.values()].flatMap(({ standby }) => [...standby]).sort(),
      });
      expect([seed, summarize(zoned)]).toEqual([seed, summarize(plain)]);
      const inProcesses = members.flatMap(({ memberId, processId }) => {
        const { active, standby } = zoned.get(memberId)!;
        return [...active, ...standby].map((task) => `${processId} ${task}`);
      });
      expect(new Set(inProcesses).size).toBe(inProcesses.length);
      expect(assignSticky(members, parts, replicas, { ...shifted(1), ofPartition: () => undefined })).toEqual(plain);
      const moved = assignSticky(follow(members, zoned), parts, replicas, shifted(2));
      const withState = ({ active }: Tasks) =>
        [...active].filter((task) => parts[Number(splitTaskId(task).subtopologyId)]!.isStateful).sort();
      for (const [memberId, tasks] of zoned) expect([seed, withState(moved.get(memberId)!)]).toEqual([seed, withState(tasks)]);
    }
  });
});

// A heartbeat lists its own member last. A review that promises more than that heartbeat gives would raise the epoch every five minutes.
test.each(ASSIGNORS)("%s: the order of the members cannot make a group rebalance for ever", (_name, assign) => {
  for (let seed = 0; seed < 500; seed++) {
    const { members, counts, zones } = makeCase(seed, assign, seed % 2 === 0, { members: 8, topics: 2, partitions: 5 });
    const settled = after(members, assign(members, counts));
    const promised = countLocal(assign(settled, counts, zones), zones);
    for (const speaker of settled) {
      const given = countLocal(assign([...settled.filter((member) => member !== speaker), speaker], counts, zones), zones);
      expect([seed, given]).toEqual([seed, promised]);
    }
  }
});
