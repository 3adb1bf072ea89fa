/**
 * Tracks the availability zones of a group's members, and decides when a rebalance for zone locality alone is worthwhile.
 *
 * Nothing here is stored. The zone of a member's connection is learned from its heartbeats, so a new coordinator ignores zones until it has
 * heard from every member.
 */
import { SmallMap } from "../../base/collections/small-map.ts";
import type { ImageView } from "../../metadata/cluster-metadata.ts";
import type { Zone } from "./zone-placement.ts";

/** A target assignment must be at least this old before the group rebalances only to give members partitions in their own zone. */
export const ZONE_REBALANCE_INTERVAL_MS = 300_000;
/**
 * The interval between two checks of whether a group's members read from their own zones. A check looks up the leader of every assigned
 * partition.
 */
export const ZONE_REVIEW_INTERVAL_MS = 30_000;

export type FindOwnerZone = (topicId: string, partition: number) => Zone;

/** Tells an assignor the availability zone of each member, and of each partition's leader. */
export interface Zones {
  ofMember(memberId: string): Zone;
  readonly ofPartition: FindOwnerZone;
}

export interface ZonedMember {
  readonly memberId: string;
  readonly subscription: { readonly rackId: string | undefined };
}

/** The member whose heartbeat or JoinGroup is being processed, and the availability zone of its connection. */
export interface Speaker {
  readonly memberId: string;
  readonly zone?: Zone;
}

/** The partitions that each member reads, by member id. */
export type Readings = Iterable<readonly [memberId: string, partitions: Iterable<readonly [topicId: string, partition: number]>]>;

export interface ReviewedGroup {
  readonly members: readonly ZonedMember[];
  readonly targetEpoch: number;
  /** True if the group's target assignment is older than ZONE_REBALANCE_INTERVAL_MS. */
  readonly isTargetOld: boolean;
  listTargets(): Readings;
  /** Runs the assignor with these zones, and returns the partitions that each member would get. It does not change the group. */
  propose(zones: Zones): Readings;
}

/**
 * What a rebalance would gain in zone locality. A partition is local if its leader is in the same availability zone as the member that
 * reads it. Of the `assigned` partitions, `local` are local now, and `possible` would be after a rebalance.
 */
export interface ZoneGain {
  readonly local: number;
  readonly possible: number;
  readonly assigned: number;
}

/**
 * Returns a function that finds the zone of a partition's leader. An offline partition counts for the zone of its last leader, so that an
 * outage alone causes no rebalance.
 */
export function readOwnerZones(image: Pick<ImageView, "brokers" | "getPartition">): FindOwnerZone {
  let racks: ReadonlyMap<number, Zone> | undefined;
  return (topicId, partition) => {
    racks ??= new Map(image.brokers().map(({ nodeId, rack }) => [nodeId, rack || undefined]));
    const view = image.getPartition(topicId, partition);
    return view === undefined ? undefined : racks.get(view.offlineOwnerNodeId ?? view.ownerNodeId);
  };
}

export class GroupZones {
  /**
   * How many assigned partitions have their leader in a different availability zone from the member that reads them, as of the last call of
   * `review`.
   */
  crossing = 0;
  /** The zone of the connection of each member that this coordinator has heard from. */
  readonly #heard = new SmallMap<string, Zone>();
  #reviewedMs = Number.NEGATIVE_INFINITY;
  #reviewedEpoch: number | undefined;
  /**
   * A hash of the target epoch and of the zones of all members and partitions. It is taken when the assignor fails to improve zone
   * locality. While the hash stays the same, the assignor is not run again.
   */
  #settledHash: number | bigint | undefined;

  hear({ memberId, zone }: Speaker): void {
    this.#heard.set(memberId, zone);
  }

  forget(memberId: string): void {
    this.#heard.delete(memberId);
    if (this.#heard.size === 0) this.crossing = 0;
  }

  /**
   * Returns the zones of the members and partitions, for an assignor. A member's `client.rack` counts if its connection has no zone.
   * Returns undefined if a member has not sent a request to this coordinator yet, or if no member has a zone.
   */
  find(members: Iterable<ZonedMember>, ofPartition: FindOwnerZone, speaker?: Speaker): Zones | undefined {
    const zones = new Map<string, string>();
    for (const { memberId, subscription } of members) {
      const isSpeaker = memberId === speaker?.memberId;
      if (!isSpeaker && !this.#heard.has(memberId)) return undefined;
      const zone = (isSpeaker ? speaker.zone : this.#heard.get(memberId)) ?? subscription.rackId;
      if (zone !== undefined && zone !== "") zones.set(memberId, zone);
    }
    return zones.size === 0 ? undefined : { ofMember: (memberId) => zones.get(memberId), ofPartition };
  }

  /**
   * Returns whether it is time to check the group's zone locality with `review`. A new target assignment is checked at once, so that the
   * count of cross-zone partitions is current. `nowMs` is from the wall clock, which may be set back.
   */
  isReviewDue(nowMs: number, targetEpoch: number): boolean {
    return targetEpoch !== this.#reviewedEpoch || Math.abs(nowMs - this.#reviewedMs) >= ZONE_REVIEW_INTERVAL_MS;
  }

  /**
   * Returns how many more partitions a rebalance would place in their member's zone, or undefined if the group should keep its target
   * assignment.
   */
  review(group: ReviewedGroup, ofPartition: FindOwnerZone, nowMs: number): ZoneGain | undefined {
    this.#reviewedMs = nowMs;
    this.#reviewedEpoch = group.targetEpoch;
    const zones = this.find(group.members, ofPartition);
    const present = zones === undefined ? undefined : survey(group.listTargets(), zones);
    this.crossing = present?.crossing ?? 0;
    if (zones === undefined || present === undefined || present.local === present.assigned) return undefined;
    if (!group.isTargetOld) return undefined;
    const hash = Bun.hash(JSON.stringify([group.targetEpoch, present.layout]));
    if (hash === this.#settledHash) return undefined;
    const possible = survey(group.propose(zones), zones).local;
    if (possible > present.local) return { local: present.local, possible, assigned: present.assigned };
    this.#settledHash = hash;
    return undefined;
  }
}

/**
 * Counts the assigned partitions whose leader is in their member's zone, or in another one. `layout` lists the zone of each member,
 * followed by the zones of its partitions.
 */
function survey(readings: Readings, zones: Zones) {
  const found = { assigned: 0, local: 0, crossing: 0, layout: [] as Zone[] };
  for (const [memberId, partitions] of readings) {
    const own = zones.ofMember(memberId);
    found.layout.push(own);
    for (const [topicId, partition] of partitions) {
      const zone = zones.ofPartition(topicId, partition);
      found.layout.push(zone);
      found.assigned += 1;
      if (own !== undefined && zone !== undefined) found[zone === own ? "local" : "crossing"] += 1;
    }
  }
  return found;
}
