/** Resolves a Kafka Streams topology against the existing topics: its tasks, its missing internal topics, and any mismatch. Pure. */
import { type HashedTopic, hashTopics } from "../consumer/topic-hash.ts";
import { sortedUnique } from "../members/member-plans.ts";
import { type Status, StatusCode } from "./streams-group-types.ts";
import {
  deriveRepartitionCounts,
  findTaskCountError,
  listInputs,
  listRequiredTopics,
  type Subtopology,
  type TopicInfo,
  type Topology,
} from "./topology.ts";

/** A subtopology whose internal topics have their partition counts filled in. */
export interface ConfiguredSubtopology extends Subtopology {
  readonly taskCount: number;
}

export interface ConfiguredTopology {
  readonly metadataHash: bigint;
  /** Why no task can be assigned, or undefined if the topology is ready. */
  readonly problem: Status | undefined;
  /** The subtopologies with their task and partition counts. The list is empty if there is a `problem`. */
  readonly subtopologies: readonly ConfiguredSubtopology[];
  /** The internal topics that must be created. The list is empty if the topology has a problem other than missing internal topics. */
  readonly missingTopics: readonly TopicInfo[];
}

export type GetTopic = (name: string) => HashedTopic | undefined;

/** The most topics that a status message names. */
const MAX_NAMED = 3;

/** Resolves a topology against the existing topics. `topology` must have passed `findTopologyError`. */
export function configureTopology(topology: Topology, getTopic: GetTopic): ConfiguredTopology {
  const metadataHash = hashTopics(listRequiredTopics(topology).flatMap((name) => getTopic(name) ?? []));
  const notReady = (statusCode: number, statusDetail: string, missingTopics: readonly TopicInfo[] = []): ConfiguredTopology => {
    return { metadataHash, problem: { statusCode, statusDetail }, subtopologies: [], missingTopics };
  };
  const absent = sortedUnique(topology.subtopologies.flatMap((part) => part.sourceTopics)).filter((name) => getTopic(name) === undefined);
  if (absent.length > 0) return notReady(StatusCode.MISSING_SOURCE_TOPICS, `Source topics ${summarize(absent)} are missing.`);

  const subtopologies = sizeSubtopologies(topology, (name) => getTopic(name)?.partitionCount);
  if (typeof subtopologies === "string") return notReady(StatusCode.INCORRECTLY_PARTITIONED_TOPICS, subtopologies);

  const missing = new Map<string, TopicInfo>();
  for (const topic of subtopologies.flatMap((part) => [...part.repartitionSourceTopics, ...part.stateChangelogTopics])) {
    const found = getTopic(topic.name)?.partitionCount;
    if (found === undefined) missing.set(topic.name, topic);
    else if (found !== topic.partitions) {
      const detail = `Existing topic ${topic.name} has different number of partitions: expected ${topic.partitions}, found ${found}`;
      return notReady(StatusCode.INCORRECTLY_PARTITIONED_TOPICS, detail);
    }
  }
  if (missing.size === 0) return { metadataHash, problem: undefined, subtopologies, missingTopics: [] };
  const detail = `Internal topics are missing: ${summarize([...missing.keys()].sort())}`;
  return notReady(StatusCode.MISSING_INTERNAL_TOPICS, detail, [...missing.values()]);
}

/**
 * Derives each subtopology's task count, and the partition counts of its internal topics. If counts contradict each other, the result is a
 * message that says which.
 */
function sizeSubtopologies(topology: Topology, countExisting: (topic: string) => number | undefined): ConfiguredSubtopology[] | string {
  const planned = deriveRepartitionCounts(topology, (name) => countExisting(name) ?? 0);
  const countOf = (name: string): number => countExisting(name) ?? planned.get(name) ?? 0;
  for (const part of topology.subtopologies) {
    for (const group of part.copartitionGroups) {
      const sources = group.sourceTopics.map((index) => part.sourceTopics[index]!);
      const repartitioned = group.repartitionSourceTopics.map((index) => part.repartitionSourceTopics[index]!);
      const count = findCommonCount(sources, repartitioned, countOf);
      if (typeof count === "string") return count;
      for (const { name } of repartitioned) planned.set(name, count);
    }
  }
  const taskCounts = topology.subtopologies.map((part) => Math.max(...listInputs(part).map(countOf)));
  // Subtopologies may share a changelog, which then needs a partition for each task of the largest.
  const changelogs = new Map<string, number>();
  topology.subtopologies.forEach((part, index) => {
    for (const { name } of part.stateChangelogTopics) changelogs.set(name, Math.max(changelogs.get(name) ?? 0, taskCounts[index]!));
  });
  return (
    findTaskCountError(taskCounts) ??
    topology.subtopologies.map((part, index) => ({
      ...part,
      taskCount: taskCounts[index]!,
      repartitionSourceTopics: part.repartitionSourceTopics.map((topic) => ({
        ...topic,
        partitions: topic.partitions || planned.get(topic.name)!,
      })),
      stateChangelogTopics: part.stateChangelogTopics.map((topic) => ({ ...topic, partitions: changelogs.get(topic.name)! })),
    }))
  );
}

/**
 * Returns the partition count that co-partitioned topics must share, or an error message. Source topics determine it. Without any,
 * repartition topics with an explicit count do. Otherwise the largest derived count is used.
 */
function findCommonCount(
  sources: readonly string[],
  repartitioned: readonly TopicInfo[],
  countOf: (topic: string) => number,
): number | string {
  const fixed = repartitioned.filter(({ partitions }) => partitions > 0).map(({ name }) => name);
  const names = repartitioned.map(({ name }) => name);
  const [first, ...others] = sources.length > 0 ? sources : fixed;
  if (first === undefined) return names.reduce((largest, name) => Math.max(largest, countOf(name)), 0);
  const count = countOf(first);
  if (others.some((name) => countOf(name) !== count)) {
    const listed = sortedUnique(sources.length > 0 ? sources : names).map((name) => `${name}=${countOf(name)}`);
    return `Following topics do not have the same number of partitions: [{${listed.join(", ")}}]`;
  }
  const odd = fixed.find((name) => countOf(name) !== count);
  if (odd === undefined) return count;
  return `Number of partitions [${countOf(odd)}] of repartition topic [${odd}] doesn't match number of partitions [${count}] of the source topic.`;
}

function summarize(names: readonly string[]): string {
  const rest = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} additional topics` : "";
  return names.slice(0, MAX_NAMED).join(", ") + rest;
}
