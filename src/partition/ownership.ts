/**
 * Tracks which partitions this broker leads and under which leader epoch, and emits an event when that changes. A broker loses a partition
 * when its topic is deleted, or when it is handed over. It also does not lead a partition whose latest records are in another WAL than this
 * broker's.
 *
 * Invariant: the event is emitted in the event-loop iteration in which the metadata changed, before metadata listeners that were added
 * later.
 */
import type { ClusterMetadata, ImageView } from "../metadata/cluster-metadata.ts";
import type { StreamId } from "../storage/types.ts";

export interface OwnershipChange {
  readonly gained: readonly StreamId[];
  readonly lost: readonly StreamId[];
  /**
   * The partitions that this broker still leads, but under a new leader epoch. Either the broker has handed them over to itself, or another
   * broker led them in between without this one seeing it.
   */
  readonly newLeaderEpoch: readonly StreamId[];
}

export interface OwnershipOptions {
  readonly metadata: Pick<ClusterMetadata, "image" | "onChange">;
  readonly nodeId: number;
}

const NOT_OWN = -1;

export class Ownership {
  readonly #options: OwnershipOptions;
  readonly #listeners: ((change: OwnershipChange) => void)[] = [];
  /**
   * The leader epoch of each partition by topic id, as last reported to the listeners. It is NOT_OWN for a partition that another broker
   * leads.
   */
  readonly #leaderEpochs = new Map<string, number[]>();
  /** The snapshot of the cluster metadata from which `#leaderEpochs` was computed. */
  #image: ImageView;

  constructor(options: OwnershipOptions) {
    this.#options = options;
    this.#image = options.metadata.image;
    this.#follow(new Set("*"));
    options.metadata.onChange((topicIds) => this.#follow(topicIds));
  }

  /** Returns the leader epoch under which this broker leads the partition, or undefined if it does not lead it. */
  leaderEpochOf(topicId: string, partition: number): number | undefined {
    const view = this.#options.metadata.image.getPartition(topicId, partition);
    return view?.ownerNodeId === this.#options.nodeId ? view.leaderEpoch : undefined;
  }

  /** All partitions that this broker owns. */
  *list(): Generator<StreamId> {
    for (const { topicId } of this.#options.metadata.image.topics()) {
      const leaderEpochs = this.#leaderEpochs.get(topicId) ?? [];
      for (let partition = 0; partition < leaderEpochs.length; partition++) {
        if (leaderEpochs[partition] !== NOT_OWN) yield { topicId, partition };
      }
    }
  }

  onChange(listener: (change: OwnershipChange) => void): void {
    this.#listeners.push(listener);
  }

  #follow(topicIds: ReadonlySet<string>): void {
    const { image } = this.#options.metadata;
    const changed = topicIds.has("*")
      ? new Set([...this.#leaderEpochs.keys(), ...[...image.topics()].map(({ topicId }) => topicId)])
      : topicIds;
    const change = { gained: [] as StreamId[], lost: [] as StreamId[], newLeaderEpoch: [] as StreamId[] };
    const before = this.#image;
    this.#image = image;
    // The metadata changes with every upload of any broker, so it would be too slow to check the leader of every partition each time.
    // Usually only the partitions that have changed are checked. All are checked if this broker's epoch has changed, or if it was fenced or
    // unfenced. That can change which partitions it leads, although no metadata record names them.
    const isAll = topicIds.has("*") || this.#describeSelf(before) !== this.#describeSelf(image);
    for (const topicId of changed) this.#compare(topicId, isAll ? undefined : image.listChangedPartitions(before, topicId), change);
    if (change.gained.length + change.lost.length + change.newLeaderEpoch.length === 0) return;
    for (const listener of this.#listeners) listener(change);
  }

  #describeSelf(image: ImageView): string {
    const self = image.brokers().find(({ nodeId }) => nodeId === this.#options.nodeId);
    return `${self?.brokerEpoch}/${self?.isFenced}`;
  }

  /**
   * Compares the leadership of a topic's partitions with what was last reported, and adds the differences to `change`. `partitions` must
   * include added and deleted ones. If it is undefined, all are compared.
   */
  #compare(topicId: string, partitions: readonly number[] | undefined, change: { [Kind in keyof OwnershipChange]: StreamId[] }): void {
    const leaderEpochs = this.#leaderEpochs.get(topicId) ?? [];
    const partitionCount = this.#image.getTopicById(topicId)?.partitionCount ?? 0;
    while (leaderEpochs.length < partitionCount) leaderEpochs.push(NOT_OWN);
    if (partitionCount === 0) this.#leaderEpochs.delete(topicId);
    else this.#leaderEpochs.set(topicId, leaderEpochs);
    for (const partition of partitions ?? leaderEpochs.keys()) {
      const oldLeaderEpoch = leaderEpochs[partition] ?? NOT_OWN;
      const leaderEpoch = this.leaderEpochOf(topicId, partition) ?? NOT_OWN;
      if (oldLeaderEpoch === leaderEpoch) continue;
      leaderEpochs[partition] = leaderEpoch;
      if (oldLeaderEpoch === NOT_OWN) change.gained.push({ topicId, partition });
      else if (leaderEpoch === NOT_OWN) change.lost.push({ topicId, partition });
      else change.newLeaderEpoch.push({ topicId, partition });
    }
  }
}
