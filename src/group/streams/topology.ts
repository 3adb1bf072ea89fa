/**
 * The topology of a Kafka Streams application, as its members send it. This file also has those checks of a topology that do not depend on
 * which topics exist.
 */
import type { StreamsGroupTopologyValue, Subtopology, TopicInfo } from "../../protocol/messages/records/streams-group-topology.ts";
import { sortedUnique } from "../members/member-plans.ts";

export type Topology = StreamsGroupTopologyValue;
export type { Subtopology, TopicInfo };

/**
 * The maximum number of tasks in a group. One member may get all tasks, and its records must still fit into one batch of
 * __consumer_offsets.
 */
export const MAX_TASKS = 50_000;
/** The number of subtopologies is limited, because deriving partition counts takes quadratic time in it. */
const MAX_SUBTOPOLOGIES = 1_000;
/** The most topics that a topology may name. */
const MAX_NAMED_TOPICS = 20_000;
/**
 * The maximum number of characters in a subtopology id. Every task id contains its subtopology id, so a long one would be repeated for each
 * task. The ids that Kafka Streams sends are short numbers, such as "0".
 */
export const MAX_SUBTOPOLOGY_ID_LENGTH = 255;

/** Returns the topics that the subtopology's tasks read. */
export function listInputs({ sourceTopics, repartitionSourceTopics }: Subtopology): string[] {
  return [...new Set([...sourceTopics, ...repartitionSourceTopics.map(({ name }) => name)])];
}

/** The topics that must exist before a task is assigned. */
export function listRequiredTopics({ subtopologies }: Topology): string[] {
  return sortedUnique(subtopologies.flatMap((part) => [...listInputs(part), ...part.stateChangelogTopics.map(({ name }) => name)]));
}

/** Returns the topics in the order of the topology, including duplicates. */
export function listNamedTopics({
  subtopologies,
}: {
  readonly subtopologies: readonly Omit<Subtopology, "copartitionGroups" | "sourceTopicRegex">[];
}): string[] {
  return subtopologies.flatMap((part) => [
    ...part.sourceTopics,
    ...part.repartitionSinkTopics,
    ...[...part.repartitionSourceTopics, ...part.stateChangelogTopics].map(({ name }) => name),
  ]);
}

/** Compares two topologies, and ignores the order of their subtopologies. */
export function isSameTopology(a: Topology, b: Topology): boolean {
  const byId = ({ subtopologies }: Topology) => new Map(subtopologies.map((part) => [part.subtopologyId, part]));
  return a.epoch === b.epoch && Bun.deepEquals(byId(a), byId(b));
}

/**
 * Returns the partition count of each repartition topic. If the topology gives no count, the topic gets as many partitions as the largest
 * input of the subtopology that writes to it. A topic is left out if its count cannot be derived. Subtopologies may form a cycle, as in a
 * foreign-key join, if one of them also has an input from outside the cycle.
 */
export function deriveRepartitionCounts({ subtopologies }: Topology, countSource: (topic: string) => number): Map<string, number> {
  const counts = new Map<string, number>();
  for (const { name, partitions } of subtopologies.flatMap((part) => part.repartitionSourceTopics)) {
    if (partitions > 0) counts.set(name, partitions);
  }
  const readers = Map.groupBy(
    subtopologies.flatMap((part) => part.repartitionSourceTopics.map(({ name }) => ({ name, part }))),
    ({ name }) => name,
  );
  // In a chain of subtopologies, the loop may need one iteration for each of them. To keep that cheap, a subtopology is checked again only
  // when one of its inputs has got its partition count.
  const due = new Set(subtopologies);
  let waiting = subtopologies;
  for (let before = Number.POSITIVE_INFINITY; waiting.length < before;) {
    before = waiting.length;
    waiting = waiting.filter((part) => {
      if (!due.delete(part)) return true;
      const { sourceTopics, repartitionSourceTopics, repartitionSinkTopics } = part;
      const largest = Math.max(0, ...sourceTopics.map(countSource), ...repartitionSourceTopics.map(({ name }) => counts.get(name) ?? 0));
      if (largest === 0) return true;
      for (const sink of repartitionSinkTopics) {
        if (counts.has(sink)) continue;
        counts.set(sink, largest);
        for (const reader of readers.get(sink) ?? []) due.add(reader.part);
      }
      return false;
    });
  }
  return counts;
}

/** Returns why no set of topics could ever fit this topology. The message is Kafka's if Kafka has one. */
export function findTopologyError(topology: Topology): string | undefined {
  const { epoch, subtopologies } = topology;
  if (epoch < 0) return "Topology epoch must be non-negative.";
  if (subtopologies.length > MAX_SUBTOPOLOGIES) return `A topology can have at most ${MAX_SUBTOPOLOGIES} subtopologies.`;
  if (listNamedTopics(topology).length > MAX_NAMED_TOPICS) return `A topology can name at most ${MAX_NAMED_TOPICS} topics.`;
  const ids = new Set<string>();
  for (const part of subtopologies) {
    if (ids.has(part.subtopologyId)) return `Subtopology ${part.subtopologyId} is defined twice.`;
    ids.add(part.subtopologyId);
    const error = findSubtopologyError(part);
    if (error !== undefined) return error;
  }
  const counts = deriveRepartitionCounts(topology, () => 1);
  const failure = "Failed to compute number of partitions for all repartition topics";
  if (subtopologies.some((part) => part.repartitionSinkTopics.some((name) => !counts.has(name))))
    return `${failure}. There may be loops in the topology that cannot be resolved.`;
  if (subtopologies.some((part) => part.repartitionSourceTopics.some(({ name }) => !counts.has(name))))
    return `${failure}, because a repartition source topic is never used as a sink topic.`;
  const sourceless = subtopologies.find((part) => listInputs(part).length === 0);
  if (sourceless !== undefined) return `No source topics found for subtopology ${sourceless.subtopologyId}`;
  return findTaskCountError(subtopologies.map((part) => Math.max(...listInputs(part).map((name) => counts.get(name) ?? 1))));
}

export function findTaskCountError(taskCounts: readonly number[]): string | undefined {
  const total = taskCounts.reduce((sum, count) => sum + count, 0);
  return total > MAX_TASKS ? `The topology has ${total} tasks. A streams group can have at most ${MAX_TASKS}.` : undefined;
}

function findSubtopologyError(part: Subtopology): string | undefined {
  if (part.subtopologyId.length > MAX_SUBTOPOLOGY_ID_LENGTH)
    return `A subtopology id can have at most ${MAX_SUBTOPOLOGY_ID_LENGTH} characters.`;
  const sized = part.stateChangelogTopics.find(({ partitions }) => partitions !== 0);
  if (sized !== undefined)
    return `Changelog topic ${sized.name} must have an undefined partition count, but it is set to ${sized.partitions}.`;
  const negative = part.repartitionSourceTopics.find(({ partitions }) => partitions < 0);
  if (negative !== undefined) return `Repartition topic ${negative.name} has a negative partition count.`;
  const isInside = (indexes: readonly number[], { length }: readonly unknown[]) => indexes.every((index) => index >= 0 && index < length);
  const isComplete = part.copartitionGroups.every(
    (group) => isInside(group.sourceTopics, part.sourceTopics) && isInside(group.repartitionSourceTopics, part.repartitionSourceTopics),
  );
  return isComplete ? undefined : `A copartition group of subtopology ${part.subtopologyId} refers to a topic that it does not read.`;
}
