/**
 * Holds the offsets of open transactions (KIP-98) until their marker arrives. A commit marker applies them to the group, and an abort
 * marker drops them. Their partitions are unstable meanwhile (KIP-447).
 *
 * Invariant: an offset is never replaced by one that is earlier in the log, whichever transaction ends first. So a replay of the log
 * arrives at the same state.
 */
import type { TopicPartition } from "../../coordinator/topic-partition.ts";
import type { CommittedOffset } from "../group-types.ts";

interface PendingOffset extends EndedOffset {
  /** A sequence number that gives the order in which the pending offsets were written to the log. */
  readonly order: number;
  /** True if a later offset has been committed for the same partition. */
  isOutdated: boolean;
}

export interface EndedOffset {
  readonly groupId: string;
  readonly at: TopicPartition;
  readonly committed: CommittedOffset;
}

type ByPlace = Map<string, PendingOffset>;

function placeOf(groupId: string, { topic, partition }: TopicPartition): string {
  // The topic name has no slash and the partition is a number, so different groups and partitions never get the same key.
  return `${topic}/${partition}/${groupId}`;
}

export class PendingOffsets {
  readonly #byProducer = new Map<number, ByPlace>();
  /** The pending offsets, by group and partition, and then by producer id. */
  readonly #byPlace = new Map<string, Map<number, PendingOffset>>();
  readonly #countByGroup = new Map<string, number>();
  #order = 0;

  get count(): number {
    return this.#byPlace.size;
  }

  has(groupId: string, at: TopicPartition): boolean {
    return this.#byPlace.size > 0 && this.#byPlace.has(placeOf(groupId, at));
  }

  hasGroup(groupId: string): boolean {
    return this.#countByGroup.has(groupId);
  }

  countOf(groupId: string): number {
    return this.#countByGroup.get(groupId) ?? 0;
  }

  /** Returns the groups for which the producer has pending offsets. */
  listGroups(producerId: number): ReadonlySet<string> {
    return new Set(
      this.#byProducer
        .get(producerId)
        ?.values()
        .map(({ groupId }) => groupId),
    );
  }

  put(producerId: number, groupId: string, at: TopicPartition, committed: CommittedOffset): void {
    const place = placeOf(groupId, at);
    this.#remove(producerId, place);
    this.#order += 1;
    const pending = { groupId, at, committed, order: this.#order, isOutdated: false };
    this.#byProducer.getOrInsertComputed(producerId, () => new Map()).set(place, pending);
    this.#byPlace.getOrInsertComputed(place, () => new Map()).set(producerId, pending);
    this.#countByGroup.set(groupId, (this.#countByGroup.get(groupId) ?? 0) + 1);
  }

  /** Marks the partition's pending offsets as outdated, because a non-transactional commit came after them. */
  outdate(groupId: string, at: TopicPartition): void {
    if (this.#byPlace.size === 0) return;
    for (const pending of this.#byPlace.get(placeOf(groupId, at))?.values() ?? []) pending.isOutdated = true;
  }

  /** Drops the partition's pending offsets, because its offset is deleted. */
  clear(groupId: string, at: TopicPartition): void {
    if (this.#byPlace.size === 0) return;
    const place = placeOf(groupId, at);
    for (const producerId of [...(this.#byPlace.get(place)?.keys() ?? [])]) this.#remove(producerId, place);
  }

  /** Ends the producer's transaction. Returns the offsets that take effect. */
  end(producerId: number, isCommit: boolean): EndedOffset[] {
    const mine = this.#byProducer.get(producerId);
    if (mine === undefined) return [];
    const counting: EndedOffset[] = [];
    for (const [place, pending] of [...mine]) {
      this.#remove(producerId, place);
      if (!isCommit || pending.isOutdated) continue;
      counting.push(pending);
      for (const other of this.#byPlace.get(place)?.values() ?? []) if (other.order < pending.order) other.isOutdated = true;
    }
    return counting;
  }

  *ofGroup(groupId: string): Generator<TopicPartition> {
    if (!this.hasGroup(groupId)) return;
    for (const producers of this.#byPlace.values()) {
      const first = producers.values().next().value;
      if (first?.groupId === groupId) yield first.at;
    }
  }

  *all(): Generator<EndedOffset> {
    for (const producers of this.#byPlace.values()) yield* producers.values();
  }

  #remove(producerId: number, place: string): void {
    const mine = this.#byProducer.get(producerId);
    const pending = mine?.get(place);
    if (mine === undefined || pending === undefined) return;
    mine.delete(place);
    if (mine.size === 0) this.#byProducer.delete(producerId);
    const here = this.#byPlace.get(place);
    here?.delete(producerId);
    if (here?.size === 0) this.#byPlace.delete(place);
    const left = (this.#countByGroup.get(pending.groupId) ?? 0) - 1;
    if (left > 0) this.#countByGroup.set(pending.groupId, left);
    else this.#countByGroup.delete(pending.groupId);
  }
}
