/**
 * Reconciles a Kafka Streams member with its target assignment. The member first revokes the tasks that it must give up. It then receives
 * those target tasks that no other member holds, and waits for the rest.
 *
 * Invariants: an active task has one owner until that owner reports it gone. No two members of a process hold the same task in any role,
 * because they would open the same state store.
 */
import type { StreamsProgress } from "./streams-group-types.ts";
import { type HeldTasks, NONE_HELD, type TaskId, type Tasks } from "./tasks.ts";

/** The tasks that the other members hold, including those that they are revoking. */
export interface OtherMembers {
  runsActive(task: TaskId): boolean;
  holdsInSameProcess(task: TaskId): boolean;
}

export interface Goal {
  readonly epoch: number;
  readonly target: Tasks;
}

export function isReconciled({ state, epoch }: StreamsProgress, targetEpoch: number): boolean {
  return state === "stable" && epoch === targetEpoch;
}

/**
 * Moves a Kafka Streams member one step towards its target assignment. `owned` has the tasks that the member says it runs, or is undefined
 * if it has not reported them. Returns `progress` itself if nothing changes.
 */
export function reconcile(progress: StreamsProgress, goal: Goal, owned: Tasks | undefined, others: OtherMembers): StreamsProgress {
  if (isReconciled(progress, goal.epoch)) return progress;
  const wasRevoking = progress.state === "unrevoked-tasks";
  if (wasRevoking && mayRunAny(owned, progress.pendingRevocation)) return progress;

  const { kept, revoked } = split(progress.assigned, goal.target);
  if (revoked.active.size + revoked.standby.size > 0 && mayRunAny(owned, revoked)) {
    const epoch = wasRevoking ? progress.epoch + 1 : progress.epoch;
    return { epoch, previousEpoch: progress.epoch, state: "unrevoked-tasks", assigned: kept, pendingRevocation: revoked };
  }
  let isWaiting = false;
  let hasReceived = false;
  for (const task of goal.target.active) {
    if (kept.active.has(task)) continue;
    if (others.runsActive(task) || others.holdsInSameProcess(task)) isWaiting = true;
    else {
      kept.active.set(task, goal.epoch);
      kept.standby.delete(task);
      hasReceived = true;
    }
  }
  for (const task of goal.target.standby) {
    if (kept.standby.has(task)) continue;
    if (others.holdsInSameProcess(task)) isWaiting = true;
    else {
      kept.standby.add(task);
      hasReceived = true;
    }
  }
  if (isWaiting && !hasReceived && progress.state === "unreleased-tasks" && progress.epoch === goal.epoch) return progress;
  const state = isWaiting ? "unreleased-tasks" : "stable";
  return { epoch: goal.epoch, previousEpoch: progress.epoch, state, assigned: kept, pendingRevocation: NONE_HELD };
}

/**
 * Splits a member's tasks into those that it keeps and those that it must revoke. A task that only changes between active and standby stays
 * with the member as a standby, so that its state store stays open.
 */
function split(assigned: HeldTasks, target: Tasks) {
  const kept = { active: new Map<TaskId, number>(), standby: new Set<TaskId>() };
  const revoked = { active: new Map<TaskId, number>(), standby: new Set<TaskId>() };
  for (const [task, epoch] of assigned.active) {
    (target.active.has(task) ? kept : revoked).active.set(task, epoch);
    if (target.standby.has(task)) kept.standby.add(task);
  }
  for (const task of assigned.standby) (target.standby.has(task) || target.active.has(task) ? kept : revoked).standby.add(task);
  return { kept, revoked };
}

function mayRunAny(owned: Tasks | undefined, { active, standby }: HeldTasks): boolean {
  return owned === undefined || [...active.keys()].some((task) => owned.active.has(task)) || !owned.standby.isDisjointFrom(standby);
}

/**
 * A member may rejoin from a different Kafka Streams process. Other members in that process may already hold tasks that are in its stored
 * assignment. This removes those tasks from the assignment. A joining member runs no task yet, so nothing needs to be revoked.
 */
export function withoutNeighboursTasks(progress: StreamsProgress, others: OtherMembers): StreamsProgress {
  const { active, standby } = progress.assigned;
  const assigned = {
    active: new Map([...active].filter(([task]) => !others.holdsInSameProcess(task))),
    standby: new Set([...standby].filter((task) => !others.holdsInSameProcess(task))),
  };
  if (assigned.active.size === active.size && assigned.standby.size === standby.size) return progress;
  return { ...progress, state: "unreleased-tasks", assigned, pendingRevocation: NONE_HELD };
}
