/**
 * Computes the replica lists that clients see. Weir does not replicate partitions between brokers, but any running broker can take a
 * partition over. So a partition lists its leader first, and then other running brokers up to its replication factor, all as in sync.
 * Brokers that a client has assigned come before the others (`metadata/replica-assignments.ts`). If too few brokers run, absent ones fill
 * the list as offline replicas (`absent-brokers.ts`), because clients derive the replication factor from the list's length.
 *
 * A partition has no leader while its broker is stopped or down. All brokers give nearly the same response. They notice at almost the same
 * time that a broker is down, and everything else depends only on the cluster's metadata and the time.
 */

import type { Clock } from "../../base/clock.ts";
import type { ClusterAdmin } from "../../cluster/cluster-admin.ts";
import { isRunning } from "../../metadata/broker-status.ts";
import type { BrokerView, ImageView, PartitionView, TopicView } from "../../metadata/cluster-metadata.ts";
import { getAssignment } from "../../metadata/replica-assignments.ts";
import { listAbsentBrokers } from "./absent-brokers.ts";

/**
 * The leader and replicas of a partition, as Metadata and DescribeTopicPartitions report them. The arrays are shared between partitions,
 * and must not be mutated.
 */
export interface PartitionReplicas {
  readonly leaderId: number;
  readonly leaderEpoch: number;
  readonly replicaNodes: number[];
  readonly isrNodes: number[];
  readonly offlineReplicas: number[];
}

type Lists = Pick<PartitionReplicas, "replicaNodes" | "isrNodes" | "offlineReplicas">;

export interface ReplicaSources {
  readonly admin: Pick<ClusterAdmin, "isDown">;
  readonly clock: Pick<Clock, "wallMs">;
}

const NONE: number[] = [];

/** Computes the replica lists for one response, all from the same snapshot of the cluster metadata. */
export class Replicas {
  readonly #image: ImageView;
  readonly #clock: ReplicaSources["clock"];
  /**
   * The running brokers that are not down, in the cyclic order in which replicas are chosen. Consecutive brokers are in different racks
   * where that is possible.
   */
  readonly #ring: readonly number[];
  readonly #leaders: ReadonlySet<number>;
  /** Caches the replica lists of partitions without a manual assignment, by the leader's node id and then by the list's length. */
  readonly #usual = new Map<number, Lists[]>();
  #absent: readonly number[] | undefined;

  constructor(image: ImageView, { admin, clock }: ReplicaSources) {
    this.#image = image;
    this.#clock = clock;
    this.#ring = alternateRacks(image.brokers().filter((broker) => isRunning(broker) && !admin.isDown(broker.nodeId)));
    this.#leaders = new Set(this.#ring);
  }

  /** The brokers that are down but expected back. They fill a replica list, as offline replicas, if too few brokers are running. */
  get absent(): readonly number[] {
    this.#absent ??= listAbsentBrokers(this.#image, this.#leaders, this.#clock.wallMs());
    return this.#absent;
  }

  describe(topic: TopicView, partition: number): PartitionReplicas {
    const { topicId } = topic;
    const view = this.#image.getPartition(topicId, partition);
    if (view === undefined) return { leaderId: -1, leaderEpoch: -1, replicaNodes: NONE, isrNodes: NONE, offlineReplicas: NONE };
    const { ownerNodeId, leaderEpoch } = view;
    const leaderId = this.#leaders.has(ownerNodeId) ? ownerNodeId : -1;
    const { replicas } = getAssignment(this.#image, topicId, partition, leaderEpoch);
    const first = firstReplicaOf(view);
    const { replicaNodes, isrNodes, offlineReplicas } =
      replicas === undefined ? this.#listUsual(first, topic) : this.#split(this.list(first, replicas.length, replicas));
    if (leaderId >= 0) return { leaderId, leaderEpoch, replicaNodes, isrNodes, offlineReplicas };
    // The partition has no leader, and no replica is reported as in sync. No broker can take over yet, because some records exist only in
    // the former leader's WAL, which cannot be reached.
    const offline = replicaNodes.filter((nodeId) => nodeId === first || !this.#leaders.has(nodeId));
    return { leaderId, leaderEpoch, replicaNodes, isrNodes: NONE, offlineReplicas: offline };
  }

  countLeaderless(topic: TopicView): number {
    let count = 0;
    for (let partition = 0; partition < topic.partitionCount; partition++) if (this.describe(topic, partition).leaderId < 0) count++;
    return count;
  }

  /**
   * Returns the node ids of up to `factor` replicas of a partition, or none if it has no leader. They are in this order: the leader
   * `owner`, the running brokers in `preferred`, the other running brokers round-robin from the leader, and then brokers that are not
   * running.
   */
  list(owner: number, factor: number, preferred: readonly number[]): number[] {
    if (owner < 0) return NONE;
    const ring = this.#ring;
    const replicas = [owner];
    for (const nodeId of preferred) {
      if (replicas.length < factor && nodeId !== owner && ring.includes(nodeId)) replicas.push(nodeId);
    }
    const next = ring.indexOf(owner) + 1;
    for (let step = 0; step < ring.length && replicas.length < factor; step++) {
      const nodeId = ring[(next + step) % ring.length]!;
      if (!replicas.includes(nodeId)) replicas.push(nodeId);
    }
    if (replicas.length < factor) this.#addAbsent(replicas, factor, preferred);
    return replicas;
  }

  #addAbsent(replicas: number[], factor: number, preferred: readonly number[]): void {
    const { absent } = this;
    for (const candidates of [preferred, absent]) {
      for (const nodeId of candidates) {
        if (replicas.length < factor && absent.includes(nodeId) && !replicas.includes(nodeId)) replicas.push(nodeId);
      }
    }
  }

  /** Splits a replica list into in-sync and offline replicas. Absent brokers are always at the end of the list. */
  #split(replicaNodes: number[]): Lists {
    const end = replicaNodes.findLastIndex(this.#isInSync) + 1;
    if (end === replicaNodes.length) return { replicaNodes, isrNodes: replicaNodes, offlineReplicas: NONE };
    return { replicaNodes, isrNodes: replicaNodes.slice(0, end), offlineReplicas: replicaNodes.slice(end) };
  }

  readonly #isInSync = (nodeId: number): boolean => this.#leaders.has(nodeId);

  #listUsual(owner: number, topic: TopicView): Lists {
    const factor = topic.replicationFactor;
    const byLength = this.#usual.getOrInsert(owner, []);
    const length = factor <= this.#ring.length ? factor : Math.min(factor, this.#ring.length + this.absent.length + 1);
    byLength[length] ??= this.#split(this.list(owner, length, NONE));
    return byLength[length];
  }
}

/**
 * Returns a partition's replication factor. Metadata lists fewer replicas than that if the cluster has too few brokers. As in Kafka, the
 * factor of partition 0 stands for the topic.
 */
export function getReplicationFactor(image: ImageView, { topicId, replicationFactor }: TopicView, partition = 0): number {
  const leaderEpoch = image.getPartition(topicId, partition)?.leaderEpoch ?? 0;
  return getAssignment(image, topicId, partition, leaderEpoch).replicas?.length ?? replicationFactor;
}

function firstReplicaOf({ ownerNodeId, offlineOwnerNodeId }: PartitionView): number {
  return offlineOwnerNodeId ?? ownerNodeId;
}

/** Orders the node ids so that racks alternate. The first broker of each rack comes first, then the second of each, and so on. */
function alternateRacks(brokers: readonly BrokerView[]): number[] {
  const racks = Map.groupBy(
    brokers.toSorted((left, right) => left.nodeId - right.nodeId),
    ({ rack }) => rack,
  );
  return [...racks.values()]
    .flatMap((ofRack) => ofRack.map(({ nodeId }, turn) => ({ nodeId, turn })))
    .sort((left, right) => left.turn - right.turn)
    .map(({ nodeId }) => nodeId);
}
