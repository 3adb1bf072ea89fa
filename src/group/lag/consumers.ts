/**
 * Describes the members of a group as consumers, whatever the group's protocol: which topics each subscribes to, and which partitions it is
 * assigned.
 */
import type { ImageView } from "../../metadata/cluster-metadata.ts";
import { readAssignment, readSubscribedTopics } from "../../protocol/consumer-protocol.ts";
import type { GroupClientFields } from "../../protocol/lag/lag-report.ts";
import type { AnyGroup } from "../any-group.ts";
import type { ClassicGroup } from "../classic/classic-group.ts";
import { metadataOf } from "../classic/group-roster.ts";
import type { ConsumerGroup } from "../consumer/consumer-group.ts";
import { cutClientId } from "../fetcher-source.ts";
import type { StreamsGroup } from "../streams/streams-group.ts";
import { splitTaskId } from "../streams/tasks.ts";
import { listInputs } from "../streams/topology.ts";

export interface Consumer {
  readonly clientId: string;
  /** The client's address, with a leading slash as in Kafka: "/127.0.0.1". */
  readonly clientHost: string;
  /**
   * True if the member may now run on another host than `clientHost`. As in Kafka, a restarted static member of a classic group keeps the
   * host and the client id of its first process.
   */
  readonly mayHaveMoved?: boolean;
  /** The member's rebalance timeout, for which consumers send their `max.poll.interval.ms`. */
  readonly rebalanceTimeoutMs: number;
  readonly topics: readonly string[];
  /** The assigned partitions, by topic name. */
  readonly assigned: ReadonlyMap<string, readonly number[]>;
}

/** The result is empty for a group that has no consumers, such as a share group or the group of Connect's workers. */
export function listConsumers(group: AnyGroup, image: Pick<ImageView, "getTopicById">): Consumer[] {
  if (group.kind === "classic") return listClassic(group);
  if (group.kind === "consumer") return listMembers(group, image);
  return group.kind === "streams" ? listThreads(group) : [];
}

export function toClientFields({ clientId, clientHost }: Pick<Consumer, "clientId" | "clientHost">): GroupClientFields {
  return { clientId: cutClientId(clientId), host: clientHost.replace(/^\//, "") };
}

/**
 * Lists the members of a classic group. The result is empty if one member's metadata cannot be decoded, because that member could have any
 * partition.
 */
function listClassic({ usesConsumerProtocol, protocolName, roster }: ClassicGroup): Consumer[] {
  if (!usesConsumerProtocol) return [];
  const consumers: Consumer[] = [];
  for (const member of roster.all()) {
    const [topics, assignment] = [readSubscribedTopics(metadataOf(member, protocolName)), readAssignment(member.assignment)];
    if (topics === undefined || assignment === undefined) return [];
    const { clientId, clientHost, groupInstanceId, rebalanceTimeoutMs } = member;
    const mayHaveMoved = groupInstanceId !== undefined;
    consumers.push({ clientId, clientHost, mayHaveMoved, rebalanceTimeoutMs, topics, assigned: assignment.partitions });
  }
  return consumers;
}

function listMembers(group: ConsumerGroup, image: Pick<ImageView, "getTopicById">): Consumer[] {
  return Array.from(group.members(), ({ subscription: { clientId, clientHost, rebalanceTimeoutMs, topics, pattern }, progress }) => {
    const assigned = new Map<string, readonly number[]>();
    for (const [topicId, partitions] of progress.assigned) {
      const name = image.getTopicById(topicId)?.name;
      if (name !== undefined) assigned.set(name, [...partitions.keys()]);
    }
    return { clientId, clientHost, rebalanceTimeoutMs, topics: [...topics, ...(group.patterns().get(pattern)?.topics ?? [])], assigned };
  });
}

function listThreads(group: StreamsGroup): Consumer[] {
  const inputs = new Map(group.topology?.subtopologies.map((part) => [part.subtopologyId, listInputs(part)]));
  const topics = [...inputs.values()].flat();
  return Array.from(group.members(), ({ subscription: { clientId, clientHost, rebalanceTimeoutMs }, progress }) => {
    const assigned = new Map<string, number[]>();
    for (const task of progress.assigned.active.keys()) {
      const { subtopologyId, partition } = splitTaskId(task);
      for (const topic of inputs.get(subtopologyId) ?? []) assigned.getOrInsertComputed(topic, () => []).push(partition);
    }
    return { clientId, clientHost, rebalanceTimeoutMs, topics, assigned };
  });
}
