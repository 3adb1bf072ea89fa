/**
 * Tracks the life cycle of each share-partition's delivery state, as the share group's record in __consumer_offsets lists it. The functions
 * are pure. Each returns the same object if nothing changes.
 *
 *     none --> initializing --> initialized --> deleting --> none
 */
import type { NamedPartitions, StateIndex } from "./share-group-types.ts";

type ByTopic = ReadonlyMap<string, NamedPartitions>;

export const NO_STATES: StateIndex = { initializing: new Map(), initialized: new Map(), deleting: new Map() };

/**
 * Marks the partitions in `wanted` as initializing if they have no delivery state yet. A topic whose state is being deleted is skipped
 * until the deletion has finished.
 */
export function beginInitializing(index: StateIndex, wanted: ByTopic): StateIndex {
  const fresh = without(without(wanted, index.initialized), index.initializing);
  for (const topicId of index.deleting.keys()) fresh.delete(topicId);
  return fresh.size === 0 ? index : { ...index, initializing: union(index.initializing, fresh) };
}

export function endInitializing(index: StateIndex, done: ByTopic): StateIndex {
  const initializing = without(index.initializing, done);
  const ended = without(index.initializing, initializing);
  return ended.size === 0 ? index : { ...index, initializing, initialized: union(index.initialized, ended) };
}

export function beginDeleting(index: StateIndex, topicIds: Iterable<string>): StateIndex {
  const named = new Map<string, string>();
  for (const topicId of topicIds) {
    const name = (index.initialized.get(topicId) ?? index.initializing.get(topicId))?.name;
    if (name !== undefined) named.set(topicId, name);
  }
  if (named.size === 0) return index;
  return { ...forgetTopics(index, (topicId) => named.has(topicId)), deleting: new Map([...index.deleting, ...named]) };
}

export function forgetTopics(index: StateIndex, isGone: (topicId: string) => boolean): StateIndex {
  if (!listTopicIds(index).some(isGone)) return index;
  const keep = <Value>(map: ReadonlyMap<string, Value>) => new Map([...map].filter(([topicId]) => !isGone(topicId)));
  return { initializing: keep(index.initializing), initialized: keep(index.initialized), deleting: keep(index.deleting) };
}

/** Returns the topics that are initializing, initialized or being deleted. */
export function listTopicIds({ initializing, initialized, deleting }: StateIndex): string[] {
  return [...new Set([...initializing.keys(), ...initialized.keys(), ...deleting.keys()])];
}

export function allPartitions(partitionCount: number): number[] {
  return Array.from({ length: partitionCount }, (_, partition) => partition);
}

function without(all: ByTopic, gone: ByTopic): Map<string, NamedPartitions> {
  const rest = new Map<string, NamedPartitions>();
  for (const [topicId, { name, partitions }] of all) {
    const skipped = new Set(gone.get(topicId)?.partitions);
    const left = partitions.filter((partition) => !skipped.has(partition));
    if (left.length > 0) rest.set(topicId, { name, partitions: left });
  }
  return rest;
}

function union(a: ByTopic, b: ByTopic): ByTopic {
  const both = new Map(a);
  for (const [topicId, { name, partitions }] of b) {
    both.set(topicId, { name, partitions: [...new Set([...(a.get(topicId)?.partitions ?? []), ...partitions])].sort((x, y) => x - y) });
  }
  return both;
}
