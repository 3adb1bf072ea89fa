/** Tasks of a streams group. A task is one partition of one subtopology. */

/** A task id in the form `SUBTOPOLOGY_PARTITION`, such as "0_3", as Kafka Streams prints it. */
export type TaskId = string;

/** A member's tasks by role. There is no role for warm-up tasks, because Kafka 4.4 assigns none. */
export interface Tasks {
  readonly active: ReadonlySet<TaskId>;
  readonly standby: ReadonlySet<TaskId>;
}

export interface HeldTasks {
  /** Maps each active task to the epoch in which the member received it. */
  readonly active: ReadonlyMap<TaskId, number>;
  readonly standby: ReadonlySet<TaskId>;
}

/** The form in which requests, responses and records list tasks. */
export interface TaskList {
  readonly subtopologyId: string;
  readonly partitions: number[];
}

export const NO_TASKS: Tasks = { active: new Set(), standby: new Set() };
export const NONE_HELD: HeldTasks = { active: new Map(), standby: new Set() };

export function toTaskId(subtopologyId: string, partition: number): TaskId {
  return `${subtopologyId}_${partition}`;
}

export function splitTaskId(task: TaskId): { readonly subtopologyId: string; readonly partition: number } {
  const at = task.lastIndexOf("_");
  return { subtopologyId: task.slice(0, at), partition: Number(task.slice(at + 1)) };
}

export function fromTaskLists(lists: readonly TaskList[]): Set<TaskId> {
  return new Set(lists.flatMap(({ subtopologyId, partitions }) => partitions.map((partition) => toTaskId(subtopologyId, partition))));
}

/** The result is sorted by subtopology and partition. */
export function toTaskLists(tasks: Iterable<TaskId>): TaskList[] {
  const bySubtopology = Map.groupBy(Array.from(tasks, splitTaskId), ({ subtopologyId }) => subtopologyId);
  return [...bySubtopology]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([subtopologyId, parts]) => ({ subtopologyId, partitions: parts.map(({ partition }) => partition).sort((a, b) => a - b) }));
}

export function isSameTasks(a: Tasks | HeldTasks, b: Tasks | HeldTasks): boolean {
  if (a === b) return true;
  return (["active", "standby"] as const).every(
    (role) => a[role].size === b[role].size && [...a[role].keys()].every((task) => b[role].has(task)),
  );
}
