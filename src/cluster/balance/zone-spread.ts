/**
 * Counts the partitions that each topic has in each zone, and computes how many the zone needs. An instance serves one plan of the
 * balancer, which updates the counts with each planned move.
 *
 * A zone's **quota** of a topic is one partition, plus a part of the remaining partitions in proportion to the zone's brokers. The zone
 * needs a third of its quota, and at least one partition. For example, with 18 partitions and three equal zones, the quota is 6 and each
 * zone needs 2. The other partitions may move between zones to even out the load. If the topic's producers write only within their own
 * zones (`local-topics.ts`), each zone needs its whole quota.
 *
 * This does not apply to internal topics, topics with `weir.zone` or `weir.balance=false`, or topics with fewer partitions than zones.
 */

import { forEachInSlices } from "../../base/collections/in-slices.ts";
import type { TimeSlices } from "../../base/time-slices.ts";
import { getHomeZone, holdsZone } from "../../metadata/balance/home-zone.ts";
import { isTopicPinned } from "../../metadata/balance/pins.ts";
import { listServing } from "../../metadata/broker-status.ts";
import type { BrokerState, TopicState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";

export class ZoneSpread {
  /** The zones with a broker that can lead partitions. The list is empty if there are fewer than two. */
  readonly zones: readonly string[];
  readonly #image: ClusterImage;
  readonly #localIds: ReadonlySet<string>;
  /** Each zone's share of all brokers, in the order of `zones`. */
  readonly #weights: readonly number[];
  /** The index of each broker's zone in `zones`, by node id. */
  readonly #indexes = new Map<number, number>();
  /**
   * The number of partitions in each zone, by topic id and in the order of `zones`. The value is undefined for a topic that need not be
   * spread over the zones, such as an internal one.
   */
  readonly #counts = new Map<string, number[] | undefined>();

  constructor(image: ClusterImage, localIds: ReadonlySet<string>) {
    this.#image = image;
    this.#localIds = localIds;
    const holders = listServing<BrokerState>(image).filter((broker) => holdsZone(image, broker));
    const zones = [...new Set(holders.flatMap(({ rack }) => rack ?? []))];
    this.zones = zones.length < 2 ? [] : zones;
    this.#weights = this.zones.map((zone) => holders.filter(({ rack }) => rack === zone).length / holders.length);
    for (const { nodeId, rack } of image.brokers()) this.#indexes.set(nodeId, this.#indexOf(rack));
  }

  /**
   * Returns whether the topic's producers write only to leaders in their own zone, as rack-aware producers do. Moving a partition out of
   * `zone` would then not take its load out of that zone.
   */
  isLocal(topicId: string, zone: string | undefined): boolean {
    return this.#localIds.has(topicId) && this.#indexOf(zone) >= 0 && this.#getCounts(topicId) !== undefined;
  }

  /** Returns how many more partitions of the topic the zone has than its required minimum. The result is negative if it has too few. */
  countSpare(topicId: string, zone: string | undefined): number {
    const index = this.#indexOf(zone);
    const counts = index < 0 ? undefined : this.#getCounts(topicId);
    return counts === undefined ? Number.POSITIVE_INFINITY : counts[index]! - this.#countNeeded(this.#image.getTopicById(topicId)!, index);
  }

  /**
   * Returns whether the zone has more than its fair share (quota) of the topic's partitions. Only such a zone gives partitions to zones
   * that have too few.
   */
  isAboveQuota(topicId: string, zone: string | undefined): boolean {
    const index = this.#indexOf(zone);
    const counts = this.#getCounts(topicId);
    return counts !== undefined && (index < 0 || counts[index]! > this.#getQuota(this.#image.getTopicById(topicId)!, index));
  }

  noteMove(topicId: string, fromZone: string | undefined, toZone: string | undefined): void {
    const counts = fromZone === toZone ? undefined : this.#getCounts(topicId);
    if (counts === undefined) return;
    const [from, to] = [this.#indexOf(fromZone), this.#indexOf(toZone)];
    if (from >= 0) counts[from]!--;
    if (to >= 0) counts[to]!++;
  }

  /**
   * Returns, for each zone, the ids of the topics that have too few partitions there. It reads every partition in the cluster metadata, and
   * ignores the moves that are only planned.
   */
  listGaps(): ReadonlyMap<string, readonly string[]> {
    const gaps = new Map<string, string[]>();
    if (this.zones.length > 0) for (const topic of this.#image.topics()) this.#addGaps(topic, gaps);
    return gaps;
  }

  async listGapsInSlices(slices: TimeSlices): Promise<ReadonlyMap<string, readonly string[]>> {
    const gaps = new Map<string, string[]>();
    if (this.zones.length > 0) await forEachInSlices(slices, this.#image.topics(), (topic) => this.#addGaps(topic, gaps));
    return gaps;
  }

  #addGaps(topic: TopicState, gaps: Map<string, string[]>): void {
    if (!this.#isRuled(topic)) return;
    const counts = this.#count(topic, Array<number>(this.zones.length).fill(0));
    for (let index = 0; index < counts.length; index++) {
      if (counts[index]! >= this.#countNeeded(topic, index)) continue;
      gaps.getOrInsert(this.zones[index]!, []).push(topic.topicId);
    }
  }

  #indexOf(zone: string | undefined): number {
    return zone === undefined ? -1 : this.zones.indexOf(zone);
  }

  /**
   * Returns the fair share of a topic's partitions for the zone `zones[index]`. That is one partition, plus a part of the rest in
   * proportion to the zone's brokers. The result is rounded to three decimals, so that a floating-point error cannot turn 6 into 5.999.
   */
  #getQuota({ partitionCount }: Counted, index: number): number {
    return Math.round((1 + (partitionCount - this.zones.length) * this.#weights[index]!) * 1000) / 1000;
  }

  #countNeeded(topic: Counted, index: number): number {
    return Math.max(1, Math.floor(this.#getQuota(topic, index) / (this.#localIds.has(topic.topicId) ? 1 : 3)));
  }

  #getCounts(topicId: string): number[] | undefined {
    if (this.zones.length === 0) return undefined;
    if (!this.#counts.has(topicId)) {
      const topic = this.#image.parts.topicsById.get(topicId);
      this.#counts.set(
        topicId,
        topic !== undefined && this.#isRuled(topic) ? this.#count(topic, Array<number>(this.zones.length).fill(0)) : undefined,
      );
    }
    return this.#counts.get(topicId);
  }

  #isRuled(topic: TopicState): boolean {
    return topic.partitionCount >= this.zones.length && !topic.isInternal && getHomeZone(topic) === undefined && !isTopicPinned(topic);
  }

  /** Adds the topic's number of partitions in each zone to `counts`, which is in the order of `zones`. Returns `counts`. */
  #count(topic: TopicState, counts: number[]): number[] {
    for (const { ownerNodeId } of topic.partitions) {
      const index = this.#indexes.get(ownerNodeId) ?? -1;
      if (index >= 0) counts[index]!++;
    }
    return counts;
  }
}

type Counted = Pick<TopicState, "topicId" | "partitionCount">;
