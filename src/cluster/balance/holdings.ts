/**
 * An index of which broker leads which partitions, and which of them the balancer may move. It reflects one version of the metadata, and is
 * built anew for each plan.
 */

import { forEachInSlices } from "../../base/collections/in-slices.ts";
import type { TimeSlices } from "../../base/time-slices.ts";
import { getHomeZone, listHeldZones } from "../../metadata/balance/home-zone.ts";
import { hasMark } from "../../metadata/balance/marks.ts";
import { isPinned, isTopicPinned, PINS } from "../../metadata/balance/pins.ts";
import { isServing } from "../../metadata/broker-status.ts";
import type { TopicState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { ASSIGNMENTS, getAssignment } from "../../metadata/replica-assignments.ts";
import type { StreamId } from "../../storage/types.ts";

export interface Held extends StreamId {
  readonly leaderEpoch: number;
}

/**
 * The partitions that one broker leads, either of ordinary topics or of internal ones. Entry `i` is partition `partitions[i]` of
 * `topics[i]`, and the entries of a topic are adjacent. Two flat lists are used because a cluster may have 100,000 partitions.
 */
interface Shelf {
  readonly topics: TopicState[];
  readonly partitions: number[];
  counts?: Map<string, number>;
}

export class Holdings {
  readonly #image: ClusterImage;
  readonly #wallMs: number;
  /**
   * The partitions that each broker leads, by node id. The metadata assigns a partition to a node id and a WAL id. A partition is left out
   * if that WAL is not the one that the broker is registered with now.
   */
  readonly #shelves = new Map<number, { readonly walId: string; readonly ordinary: Shelf; readonly internal: Shelf }>();
  /** Maps a topic id to the zone that the topic's `weir.zone` names. A topic is left out if no broker of that zone can lead partitions. */
  readonly #homeZones = new Map<string, string>();
  readonly #heldZones: ReadonlySet<string>;
  readonly #hasPins: boolean;
  readonly #hasAssignments: boolean;

  constructor(image: ClusterImage, wallMs: number, topics = image.topics()) {
    this.#image = image;
    this.#wallMs = wallMs;
    this.#hasPins = PINS.resources(image).some(() => true);
    this.#hasAssignments = ASSIGNMENTS.resources(image).some(() => true);
    const makeShelf = (): Shelf => ({ topics: [], partitions: [] });
    for (const { nodeId, walId } of image.brokers()) this.#shelves.set(nodeId, { walId, ordinary: makeShelf(), internal: makeShelf() });
    this.#heldZones = listHeldZones(image);
    for (const topic of topics) this.#shelve(topic);
  }

  static async makeInSlices(image: ClusterImage, wallMs: number, slices: TimeSlices): Promise<Holdings> {
    const holdings = new Holdings(image, wallMs, []);
    await forEachInSlices(slices, image.topics(), (topic) => holdings.#shelve(topic));
    return holdings;
  }

  /** Lists the zones that topics name in `weir.zone`, except those without a broker that can lead partitions. */
  listHomeZones(): ReadonlySet<string> {
    return new Set(this.#homeZones.values());
  }

  getHomeZone(topicId: string): string | undefined {
    return this.#homeZones.get(topicId);
  }

  /** Returns false if a move from `fromZone` to `toZone` would take a partition out of the zone that its topic's `weir.zone` names. */
  mayCross(topicId: string, fromZone: string | undefined, toZone: string | undefined): boolean {
    return fromZone === undefined || fromZone === toZone || this.#homeZones.get(topicId) !== fromZone;
  }

  count(nodeId: number, isInternal: boolean): number {
    return this.#getShelf(nodeId, isInternal).partitions.length;
  }

  /** Returns how many partitions of the topic the broker leads. The topic must not be an internal one. */
  countOfTopic(nodeId: number, topicId: string): number {
    const shelf = this.#getShelf(nodeId, false);
    shelf.counts ??= shelf.topics.reduce((counts, { topicId: id }) => counts.set(id, (counts.get(id) ?? 0) + 1), new Map<string, number>());
    return shelf.counts.get(topicId) ?? 0;
  }

  /**
   * Lists the partitions of this broker that the balancer may move. It leaves out pinned partitions, and those that a client has explicitly
   * assigned to a serving broker. The partitions of one topic are adjacent.
   */
  listMovable(nodeId: number, isInternal: boolean): Held[] {
    return this.#canGive(nodeId) ? this.#listUnpinned(this.#getShelf(nodeId, isInternal), (assignee) => assignee === undefined) : [];
  }

  /**
   * Lists the partitions that `nodeId` leads although a client has explicitly assigned them to another serving broker. The key is the node
   * id of that other broker.
   */
  listStrayed(nodeId: number): ReadonlyMap<number | undefined, readonly Held[]> {
    const shelves =
      this.#hasAssignments && this.#canGive(nodeId) ? [false, true].map((isInternal) => this.#getShelf(nodeId, isInternal)) : [];
    const strayed = shelves.flatMap((shelf) => this.#listUnpinned(shelf, (assignee) => assignee !== undefined && assignee !== nodeId));
    return Map.groupBy(strayed, (held) => this.#findAssignee(held));
  }

  /** Returns false for a broker that cannot write to the bucket. A move needs an upload, and each attempt pauses its partitions. */
  #canGive(nodeId: number): boolean {
    const broker = this.#image.getBroker(nodeId);
    return broker === undefined || !hasMark(this.#image, broker, "unwritable");
  }

  #shelve(topic: TopicState): void {
    const zone = getHomeZone(topic);
    if (zone !== undefined && this.#heldZones.has(zone)) this.#homeZones.set(topic.topicId, zone);
    for (let partition = 0; partition < topic.partitions.length; partition++) {
      const { ownerNodeId, ownerWalId } = topic.partitions[partition]!;
      const shelves = this.#shelves.get(ownerNodeId);
      if (shelves?.walId !== ownerWalId) continue;
      const shelf = topic.isInternal ? shelves.internal : shelves.ordinary;
      shelf.topics.push(topic);
      shelf.partitions.push(partition);
    }
  }

  #getShelf(nodeId: number, isInternal: boolean): Shelf {
    return this.#shelves.get(nodeId)?.[isInternal ? "internal" : "ordinary"] ?? { topics: [], partitions: [] };
  }

  #listUnpinned({ topics, partitions }: Shelf, accepts: (assignee: number | undefined) => boolean): Held[] {
    const listed: Held[] = [];
    for (let at = 0; at < partitions.length; at++) {
      const topic = topics[at]!;
      const partition = partitions[at]!;
      const held = { topicId: topic.topicId, partition, leaderEpoch: topic.partitions[partition]!.leaderEpoch };
      const isFixed = isTopicPinned(topic) || (this.#hasPins && isPinned(this.#image, topic.topicId, partition, this.#wallMs));
      if (!isFixed && accepts(this.#findAssignee(held))) listed.push(held);
    }
    return listed;
  }

  #findAssignee({ topicId, partition, leaderEpoch }: Held): number | undefined {
    if (!this.#hasAssignments) return undefined;
    const nodeId = getAssignment(this.#image, topicId, partition, leaderEpoch).replicas?.[0];
    const broker = nodeId === undefined ? undefined : this.#image.getBroker(nodeId);
    return broker !== undefined && isServing(broker) ? nodeId : undefined;
  }
}
