/**
 * The replicas that clients see. Weir copies no partition, but any running broker can take one over. So a partition lists its owner first, then other running
 * brokers up to its replication factor, all in sync. Brokers that a client has assigned come first (`metadata/replica-assignments.ts`).
 *
 * A partition has no leader while its owner has signed off or is down. Brokers notice the latter at almost the same time. Everything else
 * depends only on the image, so all brokers give the same response.
 */

import type { ClusterAdmin } from "../../cluster/cluster-admin.ts";
import { isRunning } from "../../metadata/broker-status.ts";
import type { BrokerView, ImageView, PartitionView, TopicView } from "../../metadata/cluster-metadata.ts";
import { getAssignment } from "../../metadata/replica-assignments.ts";

/** What Metadata and DescribeTopicPartitions say of a partition. Partitions share the lists, which must not be changed. */
export interface PartitionReplicas {
  readonly leaderId: number;
  readonly leaderEpoch: number;
  readonly replicaNodes: number[];
  readonly isrNodes: number[];
  readonly offlineReplicas: number[];
}

const NONE: number[] = [];

/** For one answer, from one image. */
export class Replicas {
  readonly #image: ImageView;
  /** The running brokers that are not down. Neighbours are in different racks where that is possible. */
  readonly #ring: readonly number[];
  readonly #leaders: ReadonlySet<number>;
  /** Lists of partitions without an assignment, by owner and then by length. */
  readonly #usual = new Map<number, number[][]>();

  constructor(image: ImageView, admin: Pick<ClusterAdmin, "isDown">) {
    this.#image = image;
    this.#ring = alternateRacks(image.brokers().filter((broker) => isRunning(broker) && !admin.isDown(broker.nodeId)));
    this.#leaders = new Set(this.#ring);
  }

  describe({ topicId, replicationFactor }: TopicView, partition: number): PartitionReplicas {
    const view = this.#image.getPartition(topicId, partition);
    if (view === undefined) return { leaderId: -1, leaderEpoch: -1, replicaNodes: NONE, isrNodes: NONE, offlineReplicas: NONE };
    const { ownerNodeId, leaderEpoch } = view;
    const leaderId = this.#leaders.has(ownerNodeId) ? ownerNodeId : -1;
    const { replicas } = getAssignment(this.#image, topicId, partition, leaderEpoch);
    const first = firstReplicaOf(view);
    const replicaNodes = replicas === undefined ? this.#listUsual(first, replicationFactor) : this.list(first, replicas.length, replicas);
    if (leaderId >= 0) return { leaderId, leaderEpoch, replicaNodes, isrNodes: replicaNodes, offlineReplicas: NONE };
    // The partition's tail is out of reach, so no broker can take it over.
    return { leaderId, leaderEpoch, replicaNodes, isrNodes: NONE, offlineReplicas: replicaNodes.slice(0, 1) };
  }

  /** `owner`, then the running brokers of `preferred`, then those that follow the owner in the ring. Empty without an owner. */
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
    return replicas;
  }

  #listUsual(owner: number, factor: number): number[] {
    const byLength = this.#usual.getOrInsert(owner, []);
    const length = Math.min(factor, this.#ring.length + 1);
    byLength[length] ??= this.list(owner, length, NONE);
    return byLength[length];
  }
}

/** What a partition was granted. It lists fewer replicas while fewer brokers run. As in Kafka, that of partition 0 stands for the topic. */
export function getReplicationFactor(image: ImageView, { topicId, replicationFactor }: TopicView, partition = 0): number {
  const leaderEpoch = image.getPartition(topicId, partition)?.leaderEpoch ?? 0;
  return getAssignment(image, topicId, partition, leaderEpoch).replicas?.length ?? replicationFactor;
}

function firstReplicaOf({ ownerNodeId, offlineOwnerNodeId }: PartitionView): number {
  return offlineOwnerNodeId ?? ownerNodeId;
}

/** The first broker of each rack, then the second of each, and so on. */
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
