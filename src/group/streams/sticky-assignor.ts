/**
 * The `sticky` task assignor of Kafka Streams groups. It is a pure function. Its goals are, in the order of importance:
 *
 * 1. Each task is active on one member. A process never has two copies of a task, whether active or standby.
 * 2. The members' numbers of active tasks differ by at most one.
 * 3. A task stays where it is. If it must move, it goes to a process that has its state.
 * 4. A task goes to a member in the availability zone of its input partitions, even if it must move for that. This applies only to a task
 *    that loses no state by moving, because it is stateless or its assigned process does not have the state either.
 * 5. Standby tasks are placed so that all members have about the same total number of tasks.
 */
import type { Zones } from "../zones/group-zones.ts";
import { findHome, type Item, placeInZones, type Zone } from "../zones/zone-placement.ts";
import { type TaskId, type Tasks, toTaskId } from "./tasks.ts";

export interface AssignedMember {
  readonly memberId: string;
  readonly processId: string;
  readonly previous: Tasks;
  /**
   * For each task whose state is on the member's disk, the sum of the changelog offsets that this state has reached. It includes tasks that
   * the member does not run.
   */
  readonly offsets: ReadonlyMap<TaskId, bigint>;
}

export interface AssignedSubtopology {
  readonly subtopologyId: string;
  readonly taskCount: number;
  readonly isStateful: boolean;
  /** The ids of the topics that the subtopology reads. They are needed only to place tasks in the zone of their input. */
  readonly inputIds?: readonly string[];
}

interface Process {
  readonly threads: Thread[];
  readonly tasks: Set<TaskId>;
}

interface Thread {
  readonly member: AssignedMember;
  readonly process: Process;
  readonly zone: Zone;
  readonly active: Set<TaskId>;
  readonly standby: Set<TaskId>;
}

interface Task extends Item {
  readonly id: TaskId;
  readonly subtopologyId: string;
  readonly partition: number;
  readonly isStateful: boolean;
  /** The threads that had the task, or that report state for it. The one with the most recent state comes first. */
  readonly warm: Thread[];
}

export function assignSticky(
  members: readonly AssignedMember[],
  subtopologies: readonly AssignedSubtopology[],
  standbyReplicas: number,
  zones?: Zones,
): Map<string, Tasks> {
  if (members.length === 0) return new Map();
  const processes = new Map<string, Process>();
  const threads = members
    .toSorted((a, b) => (a.memberId < b.memberId ? -1 : 1))
    .map((member) => {
      const process = processes.getOrInsertComputed(member.processId, () => ({ threads: [], tasks: new Set() }));
      const thread: Thread = { member, process, zone: zones?.ofMember(member.memberId), active: new Set(), standby: new Set() };
      process.threads.push(thread);
      return thread;
    });
  const tasks = listTasks(subtopologies, threads, zones);
  assignActive(tasks, threads);
  if (zones !== undefined) moveIntoZones(tasks, threads);
  assignStandby(tasks, threads, Math.min(standbyReplicas, processes.size - 1));
  return new Map(threads.map(({ member, active, standby }) => [member.memberId, { active, standby }]));
}

/** Lists the tasks by subtopology, stateful ones first. If they are assigned in this order, each subtopology is spread over all members. */
function listTasks(subtopologies: readonly AssignedSubtopology[], threads: readonly Thread[], zones: Zones | undefined): Task[] {
  const tasks = new Map<TaskId, Task>();
  for (const { subtopologyId, taskCount, isStateful, inputIds = [] } of subtopologies.toSorted(
    (a, b) => Number(b.isStateful) - Number(a.isStateful),
  )) {
    for (let partition = 0; partition < taskCount; partition++) {
      const id = toTaskId(subtopologyId, partition);
      const inputZones = zones === undefined ? [] : inputIds.map((topicId) => zones.ofPartition(topicId, partition));
      tasks.set(id, { id, subtopologyId, partition, isStateful, zones: inputZones, warm: [] });
    }
  }
  for (const thread of threads) {
    const { previous, offsets } = thread.member;
    for (const id of new Set([...previous.active, ...previous.standby, ...offsets.keys()])) tasks.get(id)?.warm.push(thread);
  }
  for (const { id, warm } of tasks.values()) {
    const role = ({ member }: Thread): number => (member.previous.active.has(id) ? 2 : Number(member.previous.standby.has(id)));
    const offset = ({ member }: Thread): number => Number(member.offsets.get(id) ?? -1n);
    warm.sort((a, b) => role(b) - role(a) || offset(b) - offset(a));
  }
  return [...tasks.values()];
}

function assignActive(tasks: readonly Task[], threads: readonly Thread[]): void {
  const share = Math.floor(tasks.length / threads.length);
  let extras = tasks.length % threads.length;
  const hasRoom = ({ active }: Thread): boolean => active.size < share || (active.size === share && extras > 0);
  const placed = new Set<Task>();
  const give = (task: Task, thread: Thread | undefined): void => {
    if (thread === undefined) return;
    if (thread.active.size === share) extras -= 1;
    thread.active.add(task.id);
    thread.process.tasks.add(task.id);
    placed.add(task);
  };

  // First, members keep their previous active tasks as far as they have room. A member with too many gives up tasks in this order:
  // 1. tasks whose state is also on a process that has too few tasks;
  // 2. tasks whose input is in another zone;
  // 3. other tasks, so that it keeps a similar fraction of each subtopology.
  const needy = new Set(threads.filter(({ member }) => member.previous.active.size < share).map(({ process }) => process));
  const isWanted = ({ id, warm }: Task): number =>
    Number(warm.some(({ member, process }) => needy.has(process) && !member.previous.active.has(id)));
  const foreign = new Set(tasks.filter(isInOtherZone));
  const isForeign = (task: Task): number => Number(foreign.has(task));
  const shares = listShares(tasks);
  const byShare = (a: Task, b: Task): number => shares.get(a)! - shares.get(b)! || a.partition - b.partition;
  for (const task of tasks.toSorted((a, b) => isWanted(a) - isWanted(b) || isForeign(a) - isForeign(b) || byShare(a, b))) {
    const [owner] = task.warm;
    if (owner?.member.previous.active.has(task.id) === true && hasRoom(owner)) give(task, owner);
  }
  for (const task of tasks) if (!placed.has(task)) give(task, findWarm(task, hasRoom));
  for (const task of tasks) if (!placed.has(task)) give(task, findLeastLoaded(threads, hasRoom));
}

/**
 * Returns a sort key for each task, so that a thread with too many tasks keeps a similar fraction of each subtopology. Tasks with low keys
 * are kept first. If a subtopology has n tasks in all, a thread's tasks in it get the keys 0.5/n, 1.5/n, and so on.
 *
 * For example, a thread has 2 of one subtopology's 4 tasks (keys 1/8, 3/8), and 3 of another's 6 (1/12, 3/12, 5/12). If it may keep three
 * tasks, it gives up one of each subtopology.
 */
function listShares(tasks: readonly Task[]): ReadonlyMap<Task, number> {
  const shares = new Map<Task, number>();
  for (const ofSubtopology of Map.groupBy(tasks, (task) => task.subtopologyId).values())
    for (const ofThread of Map.groupBy(ofSubtopology, (task) => task.warm[0]).values())
      for (const [index, task] of ofThread.entries()) shares.set(task, (index + 0.5) / ofSubtopology.length);
  return shares;
}

/** Returns whether the task's input is in another zone than the thread that had the task. */
function isInOtherZone(task: Task): boolean {
  const [home, zone] = [findHome(task), task.warm[0]?.zone];
  return home !== undefined && zone !== undefined && home !== zone;
}

/**
 * Exchanges active tasks between members, so that more run in the zone of their input. Tasks are exchanged only within a subtopology, so
 * that each subtopology stays spread over the members.
 */
function moveIntoZones(all: readonly Task[], threads: readonly Thread[]): void {
  const share = Math.floor(all.length / threads.length);
  const byId = new Map(all.map((task) => [task.id, task]));
  const sortOut = (ids: Iterable<TaskId>) =>
    Map.groupBy(
      Iterator.from(ids).flatMap((id) => (byId.has(id) ? [byId.get(id)!] : [])),
      (task) => task.subtopologyId,
    );
  const placements = threads.map((thread) => ({ thread, now: sortOut(thread.active), before: sortOut(thread.member.previous.active) }));
  for (const [subtopologyId, { length }] of Map.groupBy(all, (task) => task.subtopologyId)) {
    const most = Math.ceil(length / threads.length);
    const holders = placements.map(({ thread, now, before }) => {
      const held = now.get(subtopologyId) ?? [];
      const items = held.filter(({ isStateful, warm }) => !isStateful || !warm.some(({ process }) => process === thread.process));
      const hasExtra = thread.active.size > share && items.length > 0;
      const takesExtra = hasExtra || (thread.active.size === share && held.length < most);
      return {
        thread,
        zone: thread.zone,
        items,
        before: before.get(subtopologyId) ?? [],
        least: items.length - Number(hasExtra),
        takesExtra,
      };
    });
    const placed = placeInZones(holders);
    if (placed === undefined) continue;
    for (const { thread, items } of holders)
      for (const { id } of items) for (const set of [thread.active, thread.process.tasks]) set.delete(id);
    for (const [index, { thread }] of holders.entries())
      for (const { id } of placed[index]!) for (const set of [thread.active, thread.process.tasks]) set.add(id);
  }
}

function assignStandby(all: readonly Task[], threads: readonly Thread[], replicas: number): void {
  const tasks = all.filter(({ isStateful }) => isStateful);
  const share = Math.ceil((all.length + tasks.length * replicas) / threads.length);
  const give = ({ id }: Task, thread: Thread): void => {
    thread.standby.add(id);
    thread.process.tasks.add(id);
  };
  const open: Task[] = [];
  for (let replica = 0; replica < replicas; replica++) {
    for (const task of tasks) {
      const thread = findWarm(task, (candidate) => !candidate.process.tasks.has(task.id) && countTasks(candidate) < share);
      if (thread === undefined) open.push(task);
      else give(task, thread);
    }
  }
  // The search always finds a thread. There are more processes than standby replicas, so at least one process does not have the task yet.
  for (const task of open) give(task, findLeastLoaded(threads, ({ process }) => !process.tasks.has(task.id))!);
}

/**
 * Returns a thread that has the task's state and passes `isFit`. The threads of a process share its state directory. So if the thread with
 * the state does not pass, another thread of its process is the next best.
 */
function findWarm({ warm }: Task, isFit: (thread: Thread) => boolean): Thread | undefined {
  for (const thread of warm) {
    const found = isFit(thread) ? thread : findLeastLoaded(thread.process.threads, isFit);
    if (found !== undefined) return found;
  }
  return undefined;
}

function findLeastLoaded(threads: readonly Thread[], isFit: (thread: Thread) => boolean): Thread | undefined {
  let best: Thread | undefined;
  for (const thread of threads) {
    const isLighter = best === undefined || (countTasks(thread) - countTasks(best) || getLoad(thread.process) - getLoad(best.process)) < 0;
    if (isLighter && isFit(thread)) best = thread;
  }
  return best;
}

const countTasks = ({ active, standby }: Thread): number => active.size + standby.size;
const getLoad = ({ tasks, threads }: Process): number => tasks.size / threads.length;
