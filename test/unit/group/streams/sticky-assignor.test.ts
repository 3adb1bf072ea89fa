/** The assignor `sticky`: its promises over random groups, and where tasks go when members come and go. */
import { expect, test } from "bun:test";
import { type AssignedMember, assignSticky } from "../../../../src/group/streams/sticky-assignor.ts";
import { NO_TASKS, type Tasks } from "../../../../src/group/streams/tasks.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

/** The first letter of the id is the process. */
function member(memberId: string, active: string[] = [], standby: string[] = [], offsets: Record<string, bigint> = {}): AssignedMember {
  const previous = { active: new Set(active), standby: new Set(standby) };
  return { memberId, processId: memberId.charAt(0), previous, offsets: new Map(Object.entries(offsets)) };
}

const stateful = (taskCount: number, subtopologyId = "0") => ({ subtopologyId, taskCount, isStateful: true });
const activeOf = (targets: Map<string, Tasks>) => Object.fromEntries([...targets].map(([id, { active }]) => [id, [...active].sort()]));

test("over random histories each task is active once, a process has it once, and no more tasks move than must", () => {
  for (let seed = 1; seed <= 150; seed++) {
    const random = new SeededRandom(seed);
    const parts = Array.from({ length: 1 + random.nextInt(4) }, (_, id) => ({
      ...stateful(1 + random.nextInt(9), `${id}`),
      isStateful: random.chance(60),
    }));
    const tasks = parts.flatMap((part) =>
      Array.from({ length: part.taskCount }, (_, at) => ({ ...part, id: `${part.subtopologyId}_${at}` })),
    );
    let targets = new Map<string, Tasks>();
    for (let round = 0; round < 5; round++) {
      const ids = ["a1", "a2", "a3", "b1", "b2", "c1", "d1", "d2"].filter(
        (id, index) => index === round || random.chance(targets.has(id) ? 80 : 30),
      );
      const members = ids.map((id) => ({ ...member(id), previous: targets.get(id) ?? NO_TASKS }));
      const replicas = random.nextInt(3);
      targets = assignSticky(members, parts, replicas);
      const standbys = Math.min(replicas, new Set(members.map(({ processId }) => processId)).size - 1);
      for (const { id, isStateful } of tasks) {
        const holders = (role: keyof Tasks) => members.filter(({ memberId }) => targets.get(memberId)![role].has(id));
        const processes = new Set([...holders("active"), ...holders("standby")].map(({ processId }) => processId));
        const wanted = isStateful ? standbys : 0;
        expect({ seed, actives: holders("active").length, standbys: holders("standby").length, processes: processes.size }).toEqual({
          seed,
          actives: 1,
          standbys: wanted,
          processes: 1 + wanted,
        });
      }
      const counts = [...targets.values()].map(({ active }) => active.size);
      expect(Math.max(...counts) - Math.min(...counts)).toBeLessThanOrEqual(1);
      const share = Math.floor(tasks.length / members.length);
      const above = members.filter(({ previous }) => previous.active.size > share).length;
      const keepable = members.reduce(
        (sum, { previous }) => sum + Math.min(share, previous.active.size),
        Math.min(above, tasks.length % members.length),
      );
      const kept = members.reduce(
        (sum, { memberId, previous }) => sum + previous.active.intersection(targets.get(memberId)!.active).size,
        0,
      );
      expect({ seed, kept }).toEqual({ seed, kept: keepable });
    }
  }
});

test("the tasks of a member that is gone go to their standbys", () => {
  const targets = assignSticky([member("a", ["0_0"], ["0_3"]), member("b", ["0_1"], ["0_2"])], [stateful(4)], 1);
  expect(activeOf(targets)).toEqual({ a: ["0_0", "0_3"], b: ["0_1", "0_2"] });
});

test("a task whose standby is on a full thread goes to another thread of that process", () => {
  const targets = assignSticky([member("a1"), member("b1", ["0_1"], ["0_0"]), member("b2")], [stateful(3)], 0);
  expect(activeOf(targets)).toEqual({ a1: ["0_2"], b1: ["0_1"], b2: ["0_0"] });
});

test("after a restart of all instances, each task goes to the one that reports its most recent state", () => {
  const members = [member("a", [], [], { "0_0": 5n, "0_1": 90n }), member("b", [], [], { "0_0": 70n, "0_1": 8n })];
  expect(activeOf(assignSticky(members, [stateful(2)], 0))).toEqual({ a: ["0_1"], b: ["0_0"] });
});

test("an instance that returns receives the tasks whose state it has", () => {
  const members = [member("a", ["0_0", "0_1", "0_2", "0_3"]), member("b", [], [], { "0_0": 1n, "0_2": 1n })];
  expect(activeOf(assignSticky(members, [stateful(4)], 0))).toEqual({ a: ["0_1", "0_3"], b: ["0_0", "0_2"] });
});

test("each subtopology is spread over the members, also when a second member comes", () => {
  const parts = [stateful(2), { ...stateful(2, "1"), isStateful: false }];
  const spread = { a: ["0_0", "1_0"], b: ["0_1", "1_1"] };
  expect(activeOf(assignSticky([member("a"), member("b")], parts, 0))).toEqual(spread);
  expect(activeOf(assignSticky([member("a", ["0_0", "0_1", "1_0", "1_1"]), member("b")], parts, 0))).toEqual(spread);
});

test("a second instance receives half of the tasks with state, if each instance has two threads", () => {
  const parts = [{ ...stateful(6), isStateful: false }, stateful(4, "1")];
  const first = assignSticky([member("a1"), member("a2")], parts, 1);
  const members = ["a1", "a2", "b1", "b2"].map((id) => ({ ...member(id), previous: first.get(id) ?? NO_TASKS }));
  const counts = [...assignSticky(members, parts, 1)].map(([id, { active }]) => [
    id,
    [...active].filter((task) => task.startsWith("1_")).length,
  ]);
  expect(Object.fromEntries(counts)).toEqual({ a1: 1, a2: 1, b1: 1, b2: 1 });
});

test("with fewer tasks than threads, each process receives one", () => {
  const targets = assignSticky(
    ["a1", "a2", "b1", "b2"].map((id) => member(id)),
    [stateful(2)],
    0,
  );
  expect(activeOf(targets)).toEqual({ a1: ["0_0"], a2: [], b1: ["0_1"], b2: [] });
});

test("standbys even out the totals, and an even assignment stays while the members stay", () => {
  for (let processes = 2; processes <= 5; processes++) {
    for (let taskCount = 1; taskCount <= 13; taskCount++) {
      const members = [..."abcde".slice(0, processes)].flatMap((process) => [member(`${process}1`), member(`${process}2`)]);
      const first = assignSticky(members, [stateful(taskCount)], 2);
      const again = members.map((each) => ({ ...each, previous: first.get(each.memberId)! }));
      const second = assignSticky(again, [stateful(taskCount)], 2);
      const share = Math.ceil((taskCount * Math.min(3, processes)) / members.length);
      const excess = [...first.values()].reduce((sum, { active, standby }) => sum + Math.max(0, active.size + standby.size - share), 0);
      expect(excess).toBeLessThanOrEqual(2);
      if (excess === 0) expect(second).toEqual(first);
    }
  }
});
