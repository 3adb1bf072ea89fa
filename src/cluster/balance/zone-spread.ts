/**
 * How many partitions of each topic every zone has, and how many it needs. It is made for one plan, and follows that plan's moves.
 *
 * A zone's **quota** is one partition, plus a part of the others in proportion to its brokers. It needs a third of that, and at least one.
 * The rest is the room in which keyed load is balanced. A topic with local producers (`local-topics.ts`) needs its whole quota.
 *
 * No rule applies to internal topics, to those with a home zone or `weir.balance=false`, or to those with fewer partitions than zones.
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
  /** The partition counts of each topic, in the order of `zones`. They are undefined if no rule applies to the topic. */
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

  /** Returns whether the topic's producers stay in their zone, so that their load would remain in `zone` if a partition left it. */
  isLocal(topicId: string, zone: string | undefined): boolean {
    return this.#localIds.has(topicId) && this.#indexOf(zone) >= 0 && this.#getCounts(topicId) !== undefined;
  }

  /** Returns how many partitions the zone has beyond those that it needs. The result is negative if it lacks some. */
  countSpare(topicId: string, zone: string | undefined): number {
    const index = this.#indexOf(zone);
    const counts = index < 0 ? undefined : this.#getCounts(topicId);
    return counts === undefined ? Number.POSITIVE_INFINITY : counts[index]! - this.#countNeeded(this.#image.getTopicById(topicId)!, index);
  }

  /** Returns whether the zone has more than its quota. Such a zone gives partitions to zones that lack some. */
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

  /** Returns, for each zone, the topics that lack partitions there in the image. It reads every partition. */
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

  /** The quota is rounded, so that a whole number is not missed by a floating-point error. */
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
