/**
 * Chooses the broker that leads a new or moved partition.
 *
 * The partitions of a new topic go round-robin to all running brokers, so that each shares the topic's load. When a broker stops or fails,
 * its partitions are spread so that the other brokers end up equally utilized. If loads are unknown or small, the number of partitions
 * decides.
 *
 * Cordons, which keep partitions off a broker, take precedence over all this (`metadata/balance/marks.ts`). A broker that is leaving
 * receives nothing. Any other cordoned broker receives only partitions that no other broker can take, and a faulty broker is the last
 * choice.
 *
 * A topic that is bound to a zone gets the brokers of that zone, if there are any (`metadata/balance/home-zone.ts`). A client's explicit
 * replica assignment overrides the zone. Other topics are spread over the zones, so that clients find partitions in their own zone. New
 * partitions go round-robin to the zones (`zone-rotation.ts`). Moved partitions stay in their zone until its brokers are full.
 *
 * Only brokers with the status "serving" receive partitions (`metadata/broker-status.ts`). The metadata log learns late that a broker has
 * died, so the controller also leaves out every broker that has not just responded to it (`../absence.ts`).
 */

import { getHomeZone, holdsZone } from "../../metadata/balance/home-zone.ts";
import { isAvoided, isFaulty, isLeaving, isProvenFaulty } from "../../metadata/balance/marks.ts";
import { isServing } from "../../metadata/broker-status.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { ImageDraft } from "../../metadata/image-draft.ts";
import type { Placement } from "../../metadata/record-parts.ts";
import type { HandedPartition } from "../changes.ts";
import { findRoom, findRoomInZone, type Load, sumHeadroom } from "./room.ts";
import { hasSeveralZones, rotateZones } from "./zone-rotation.ts";

export type IsAbsent = (broker: BrokerState) => boolean;
/** The last reported load of each broker, by node id. It may include brokers that have failed since. */
export type Loads = ReadonlyMap<number, Load>;

/**
 * Maps the node id of each remaining broker to how much of a leaving broker's load it should take over, in bytes a second. It is undefined
 * if the load to be moved is unknown, or too small to matter.
 */
type Room = ReadonlyMap<number, number> | undefined;

/**
 * New partitions are assigned to the brokers round-robin, in at most about this many rounds. A large topic is assigned in runs of
 * consecutive partitions, which keeps its metadata record small. For example, 1,280 partitions on 2 brokers are assigned in runs of 10.
 */
const RUNS_PER_BROKER = 64;
/**
 * If the brokers' loads are unknown, a broker counts as full when it leads 4/3 of the average number of partitions. The ratio is 80 % to 60
 * %: a broker is full at a utilization of 80 % (FULL_USE), and autoscalers aim for an average of 60 %.
 */
const FULL_COUNT = 4 / 3;

/**
 * Chooses the leaders for all partitions that one metadata log entry creates or moves. It counts each broker's partitions once, and updates
 * the counts with every choice.
 */
export class PartitionPlacer {
  readonly #draft: ImageDraft;
  readonly #allowSeveralBrokers: boolean;
  readonly #absent: ReadonlySet<number>;
  /** How many partitions of each topic each broker leads, by topic id and then by node id. */
  readonly #topicCounts = new Map<string, Map<number, number>>();
  readonly #loads: Loads | undefined;
  /**
   * By node id, the load of the partitions that each broker has been assigned so far. It covers only the metadata log entry that is being
   * built.
   */
  readonly #placedWork = new Map<number, number>();
  /**
   * Caches how much of a leaving broker's load each other broker should take over. A topic can be pinned to a zone, which limits the
   * brokers that may take it. So the cache key consists of the leaving broker's node id and the topic's zone, if it has one.
   */
  readonly #rooms = new Map<string, Room>();
  /**
   * Caches how a leaving broker's load is split among the other brokers, when those in its own availability zone are preferred. The key is
   * the leaving broker's node id. `isFull` is true if the other brokers of that zone are all at 80 % utilization (FULL_USE) or more.
   */
  readonly #zoneRooms = new Map<number, { readonly room: Room; readonly isFull: boolean }>();
  #counts: Map<number, number> | undefined;

  /**
   * If `allowSeveralBrokers` is false, the cluster runs as a single broker, and every partition is assigned to the broker that makes the
   * request. Any other brokers that the metadata lists are ignored, because they may have stopped long ago.
   */
  constructor(draft: ImageDraft, allowSeveralBrokers: boolean, isAbsent: IsAbsent, loads?: Loads) {
    this.#draft = draft;
    this.#loads = loads;
    this.#allowSeveralBrokers = allowSeveralBrokers;
    const brokers = allowSeveralBrokers ? [...draft.brokers()].filter(isServing) : [];
    this.#absent = new Set(brokers.filter(isAbsent).map(({ nodeId }) => nodeId));
  }

  /**
   * Chooses the leaders of `count` new partitions. `asker` is the broker that requests them, which always counts as alive. `zone` is the
   * availability zone that the topic is bound to, if any. `owners` has the broker of each partition, if a client has chosen them. `topicId`
   * is set if the partitions are added to an existing topic.
   */
  place(count: number, asker: BrokerState, zone: string | undefined, owners?: readonly number[], topicId?: string): Placement[] {
    const living = this.#living(asker);
    if (living.length === 1) return [{ nodeId: asker.nodeId, walId: asker.walId, count }];
    const brokers = this.#preferAny(living, zone);
    if (owners?.length === count) return this.#placeOn(owners, living, brokers[0]!);
    const runLength = Math.ceil(count / (brokers.length * RUNS_PER_BROKER));
    const placements: Placement[] = [];
    const takeTurn = hasSeveralZones(brokers) ? this.#rotateZones(brokers, topicId) : () => brokers[placements.length % brokers.length]!;
    for (let placed = 0; placed < count; placed += runLength) {
      const length = Math.min(runLength, count - placed);
      const { nodeId, walId } = takeTurn(length);
      placements.push({ nodeId, walId, count: length });
      this.#add(nodeId, length);
    }
    return placements;
  }

  #rotateZones(brokers: readonly BrokerState[], topicId: string | undefined): (count: number) => BrokerState {
    const existing = topicId === undefined ? [] : (this.#draft.getTopic(topicId)?.partitions ?? []);
    const byZone = Map.groupBy(existing, ({ ownerNodeId }) => this.#draft.getBroker(ownerNodeId)?.rack);
    const isFull = (members: readonly BrokerState[]): boolean =>
      this.#loads !== undefined && sumHeadroom(this.#loads, idsOf(members)) === 0;
    return rotateZones(brokers, (zone) => byZone.get(zone)?.length ?? 0, isFull);
  }

  /**
   * Places partitions on the brokers that a client has chosen. If such a broker is gone, leaving or faulty, `fallback` gets the partition.
   */
  #placeOn(owners: readonly number[], brokers: readonly BrokerState[], fallback: BrokerState): Placement[] {
    const mayOwn = (broker: BrokerState): boolean => !isLeaving(this.#draft, broker) && !isFaulty(this.#draft, broker);
    const living = new Map(brokers.filter(mayOwn).map((broker) => [broker.nodeId, broker]));
    const placements: Placement[] = [];
    for (const owner of owners) {
      const { nodeId, walId } = living.get(owner) ?? fallback;
      const last = placements.at(-1);
      if (last?.nodeId === nodeId) placements[placements.length - 1] = { ...last, count: last.count + 1 };
      else placements.push({ nodeId, walId, count: 1 });
      this.#add(nodeId, 1);
    }
    return placements;
  }

  /**
   * Chooses the broker that takes over a partition from its current leader, `asker`. If `toNodeId` is given, only that broker is
   * considered. Returns undefined if no broker can take the partition.
   */
  pickOther({ topicId, work }: HandedPartition, asker: BrokerState, toNodeId: number | undefined): BrokerState | undefined {
    const wanted = this.#living(asker).filter(({ nodeId }) => nodeId !== asker.nodeId && (toNodeId ?? nodeId) === nodeId);
    const others = this.#prefer(wanted, this.#getZone(topicId));
    if (others.length === 0) return undefined;
    this.#add(asker.nodeId, -1);
    if (toNodeId !== undefined) return this.#pick(topicId, others);
    return this.#pick(topicId, this.#narrowToZone(others, asker, topicId, work) ?? this.#narrowByUse(others, asker, topicId, work));
  }

  /** Chooses a new leader for a partition of a broker that has stopped. The requesting broker `asker` may be chosen. */
  pickAny(topicId: string, stopped: BrokerState, asker: BrokerState): BrokerState {
    const brokers = this.#preferAny(this.#living(asker), this.#getZone(topicId));
    this.#add(stopped.nodeId, -1);
    return this.#pick(topicId, this.#narrowToZone(brokers, stopped, topicId, undefined) ?? brokers);
  }

  #getZone(topicId: string): string | undefined {
    const topic = this.#draft.getTopic(topicId);
    return topic && getHomeZone(topic);
  }

  /**
   * Returns the brokers that are best suited to lead a partition. It prefers those in the availability zone that the topic is bound to, and
   * those that are not cordoned, for example as slow or faulty. The result is empty if all brokers are leaving the cluster.
   */
  #prefer(brokers: readonly BrokerState[], zone: string | undefined): readonly BrokerState[] {
    const home = zone === undefined ? [] : brokers.filter((broker) => broker.rack === zone && holdsZone(this.#draft, broker));
    const staying = home.length > 0 ? home : brokers.filter((broker) => !isLeaving(this.#draft, broker));
    const unmarked = staying.filter((broker) => !isAvoided(this.#draft, broker));
    if (unmarked.length > 0) return unmarked;
    const fit = staying.filter((broker) => !isFaulty(this.#draft, broker));
    if (fit.length > 0) return fit;
    // All brokers that could lead the partition are cordoned as faulty. For some, the only fault may be that their advertised address is
    // not reachable yet. Among those, the broker that registered first is chosen, because its address is the most likely to work by now.
    const unproven = staying.filter((broker) => !isProvenFaulty(this.#draft, broker));
    return unproven.length > 0 ? unproven.sort((left, right) => left.brokerEpoch - right.brokerEpoch).slice(0, 1) : staying;
  }

  /**
   * Returns the brokers that are best suited to lead a partition, or all given brokers if none is suited. It is for partitions that must
   * get a leader.
   */
  #preferAny(brokers: readonly BrokerState[], zone: string | undefined): readonly BrokerState[] {
    const preferred = this.#prefer(brokers, zone);
    return preferred.length > 0 ? preferred : brokers;
  }

  /**
   * Narrows the candidates for a partition's new leader, preferring the availability zone of its current leader `giver`. The other brokers
   * of that zone are filled first, up to 80 % utilization (FULL_USE). Only the remaining load goes to other zones. A topic's last partition
   * in the zone stays there, unless all those brokers are at 80 % already. Returns undefined if zones do not matter for the topic, or if
   * the zone has no other candidate.
   */
  #narrowToZone(
    brokers: readonly BrokerState[],
    giver: BrokerState,
    topicId: string,
    work: number | undefined,
  ): readonly BrokerState[] | undefined {
    const topic = this.#draft.getTopic(topicId);
    if (giver.rack === undefined || topic === undefined || topic.isInternal || getHomeZone(topic) !== undefined) return undefined;
    if (!hasSeveralZones(brokers)) return undefined;
    const near = brokers.filter(({ rack }) => rack === giver.rack);
    if (near.length === 0) return undefined;
    const counts = this.#getTopicCounts(topicId);
    const isLast = !near.some(({ nodeId }) => counts.has(nodeId));
    const loads = this.#loads;
    if (loads?.has(giver.nodeId) !== true) return isLast ? near : this.#narrowByNumber(near, brokers);
    if (!this.#zoneRooms.has(giver.nodeId)) {
      const leaving = this.#listLeaving(giver).filter(({ rack }) => rack === giver.rack);
      const far = brokers.filter(({ rack }) => rack !== giver.rack);
      const room = findRoomInZone(loads, idsOf(leaving), idsOf(near), idsOf(far));
      this.#zoneRooms.set(giver.nodeId, { room, isFull: sumHeadroom(loads, idsOf(near)) === 0 });
    }
    const { room, isFull } = this.#zoneRooms.get(giver.nodeId)!;
    if (room === undefined) return isFull ? brokers : near;
    return [this.#fill(isLast && !isFull ? near : brokers, room, work)];
  }

  /**
   * Narrows the candidates for a partition's new leader when the brokers' loads are unknown. `brokers` has all candidates, and `near` those
   * in the partition's current zone. Returns the brokers in `near` that lead fewer than 4/3 of the average number of partitions. If there
   * are none, it returns `brokers`.
   */
  #narrowByNumber(near: readonly BrokerState[], brokers: readonly BrokerState[]): readonly BrokerState[] {
    const counts = this.#count();
    const mean = [...counts.values()].reduce((sum, count) => sum + count, 1) / (brokers.length + 1);
    const open = near.filter(({ nodeId }) => (counts.get(nodeId) ?? 0) < FULL_COUNT * mean);
    return open.length > 0 ? open : brokers;
  }

  /**
   * Narrows the candidates for a partition's new leader to the one broker that best evens out the brokers' loads. Returns all candidates if
   * the load is unknown or too small to matter. It also returns all for internal topics, such as `__consumer_offsets`, which are balanced
   * by partition count instead.
   */
  #narrowByUse(brokers: readonly BrokerState[], giver: BrokerState, topicId: string, work: number | undefined): readonly BrokerState[] {
    if (this.#loads === undefined || this.#draft.getTopic(topicId)?.isInternal === true) return brokers;
    const key = `${giver.nodeId} ${this.#getZone(topicId) ?? ""}`;
    if (!this.#rooms.has(key)) this.#rooms.set(key, findRoom(this.#loads, idsOf(this.#listLeaving(giver)), idsOf(brokers)));
    const room = this.#rooms.get(key);
    return room === undefined ? brokers : [this.#fill(brokers, room, work)];
  }

  #listLeaving(giver: BrokerState): readonly BrokerState[] {
    return [...this.#draft.brokers()].filter((other) => other.nodeId === giver.nodeId || isLeaving(this.#draft, other));
  }

  /**
   * Chooses the new leader for one partition of a leaving broker. `room` gives each remaining broker a target for the load that it should
   * take over. The broker that has received the smallest fraction of its target is chosen. For example, with targets of 20 and 10 MB/s, the
   * first broker gets two of every three equal partitions.
   * Only load that is assigned in the current metadata log entry counts as received. That is enough, because every log entry splits its
   * partitions in the same ratio.
   */
  #fill(brokers: readonly BrokerState[], room: NonNullable<Room>, work: number | undefined): BrokerState {
    const weight = work ?? 1;
    const fillOf = ({ nodeId }: BrokerState): number => ((this.#placedWork.get(nodeId) ?? 0) + weight / 2) / (room.get(nodeId) ?? 0);
    const broker = brokers.reduce((best, other) => (fillOf(other) < fillOf(best) ? other : best));
    this.#placedWork.set(broker.nodeId, (this.#placedWork.get(broker.nodeId) ?? 0) + weight);
    return broker;
  }

  /**
   * Chooses the broker that leads the fewest partitions of this topic. A tie goes to the earlier one in `brokers`. Counting per topic
   * spreads every topic over the brokers. If all topics were counted together, a new, empty broker could be filled with partitions of a
   * single idle topic.
   */
  #pick(topicId: string, brokers: readonly BrokerState[]): BrokerState {
    const counts = this.#getTopicCounts(topicId);
    const countOf = ({ nodeId }: BrokerState): number => counts.get(nodeId) ?? 0;
    const broker = brokers.reduce((best, other) => (countOf(other) < countOf(best) ? other : best));
    counts.set(broker.nodeId, countOf(broker) + 1);
    this.#add(broker.nodeId, 1);
    return broker;
  }

  #getTopicCounts(topicId: string): Map<number, number> {
    return this.#topicCounts.getOrInsertComputed(topicId, () => this.#countTopic(topicId));
  }

  #countTopic(topicId: string): Map<number, number> {
    const counts = new Map<number, number>();
    for (const { ownerNodeId } of this.#draft.getTopic(topicId)?.partitions ?? [])
      counts.set(ownerNodeId, (counts.get(ownerNodeId) ?? 0) + 1);
    return counts;
  }

  /** Lists the brokers that are alive and may take partitions, sorted by their number of partitions and then by node id. */
  #living(asker: BrokerState): readonly BrokerState[] {
    if (!this.#allowSeveralBrokers) return [asker];
    const living = [...this.#draft.brokers()].filter(
      (broker) => broker.nodeId === asker.nodeId || (isServing(broker) && !this.#absent.has(broker.nodeId)),
    );
    if (living.length === 1) return living;
    const counts = this.#count();
    const countOf = ({ nodeId }: BrokerState): number => counts.get(nodeId) ?? 0;
    return living.sort((left, right) => countOf(left) - countOf(right) || left.nodeId - right.nodeId);
  }

  #add(nodeId: number, change: number): void {
    const counts = this.#count();
    counts.set(nodeId, (counts.get(nodeId) ?? 0) + change);
  }

  #count(): Map<number, number> {
    this.#counts ??= new Map(Array.from(this.#draft.brokers(), ({ nodeId }) => [nodeId, this.#draft.countPartitionsOf(nodeId)]));
    return this.#counts;
  }
}

function idsOf(brokers: readonly BrokerState[]): number[] {
  return brokers.map(({ nodeId }) => nodeId);
}
