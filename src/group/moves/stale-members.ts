/**
 * Tracks group members that may not know yet that their coordinator has moved away from this broker. A broker that is shutting down keeps
 * running while there are any. A client learns of the move only from its next request. If the broker had already stopped, a request to
 * leave the group would be lost.
 */
import type { Clock } from "../../base/clock.ts";
import type { MemberName, ShardTimes } from "./move-call.ts";

/**
 * After a group's coordinator has moved, a member is assumed to be unaware of the move for this long. The time exceeds the default
 * heartbeat interval of every group protocol.
 */
export const STALE_MEMBER_MS = 6_000;

export class StaleMembers {
  readonly #clock: Pick<Clock, "schedule">;
  /** The member ids, by partition and then by group. */
  readonly #members = new Map<number, Map<string, Set<string>>>();

  constructor(clock: Pick<Clock, "schedule">) {
    this.#clock = clock;
  }

  get isEmpty(): boolean {
    return this.#members.size === 0;
  }

  /**
   * Starts to track the group members of a partition of __consumer_offsets that has moved away. Members that were waiting for a response
   * are left out, because that response has told them of the move.
   */
  add(partition: number, { groups }: ShardTimes): void {
    const byGroup = new Map<string, Set<string>>();
    for (const { groupId, members } of groups) {
      const memberIds = members.filter(({ session }) => session !== undefined).map(({ memberId }) => memberId);
      if (memberIds.length > 0) byGroup.set(groupId, new Set(memberIds));
    }
    if (byGroup.size === 0) return;
    this.#members.set(partition, byGroup);
    this.#clock.schedule(STALE_MEMBER_MS, () => {
      if (this.#members.get(partition) === byGroup) this.#members.delete(partition);
    });
  }

  /**
   * Stops tracking a member. Call it when this broker has rejected one of the member's requests, because the member then knows that its
   * coordinator has moved.
   */
  remove(partition: number, { groupId, memberId }: MemberName): void {
    const byGroup = this.#members.get(partition);
    const memberIds = byGroup?.get(groupId);
    memberIds?.delete(memberId);
    if (memberIds?.size === 0) byGroup?.delete(groupId);
    if (byGroup?.size === 0) this.#members.delete(partition);
  }
}
