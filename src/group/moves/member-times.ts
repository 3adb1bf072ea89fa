/**
 * Saves the remaining session time of group members when their coordinator moves, and restores it at the new coordinator.
 *
 * Invariants
 * - Between the old coordinator's unload and the new one's load, members cannot send heartbeats. At most COUNTED_PAUSE_MS of that pause is
 *   deducted from their remaining time.
 * - A timer is extended by MOVE_GRACE_MS only once, however many moves follow.
 * - A timer that a member has restarted at the new coordinator is not changed.
 */
import type { Timer } from "../../coordinator/timer-queue.ts";
import type { AnyGroup } from "../any-group.ts";
import type { ClassicGroup } from "../classic/classic-group.ts";
import type { CoordinatorShard } from "../coordinator-shard.ts";
import { isRefusal, LEAVE_EPOCH, LEFT_STATIC_EPOCH } from "../members/member-types.ts";
import { getSession, listMemberTimers } from "./member-timers.ts";
import type { GroupTimes, Leave, MemberName, MemberTimes, ShardTimes, TimeLeft } from "./move-call.ts";

/**
 * The extra time that a group member gets when its coordinator moves, so that it can find the new one. Clients look for it after a backoff
 * of 0.1 to 1 s.
 * A short time is enough. A live member has used up at most one heartbeat interval of its session timeout. Also, a heartbeat to the
 * previous coordinator still restarts its session.
 */
export const MOVE_GRACE_MS = 3_000;

/**
 * While a coordinator moves, no member can reach it. At most this much of that pause counts against a member's session. If none of it
 * counted, many moves in a row would keep extending the session of an absent member.
 */
const COUNTED_PAUSE_MS = 1_000;

export function readTimes(shard: CoordinatorShard, nowMs: number): ShardTimes {
  const read = (timer: Timer | undefined): TimeLeft | undefined => {
    if (timer?.isStarted !== true) return undefined;
    return { leftMs: Math.max(0, Math.ceil(timer.dueMs - nowMs)), hasGrace: timer.origin === "move" || undefined };
  };
  const groups: GroupTimes[] = [];
  for (const group of shard.groups()) {
    const members = Array.from(
      listMemberTimers(group),
      ({ memberId, session, rebalance }): MemberTimes => ({ memberId, session: read(session), rebalance: read(rebalance) }),
    );
    if (members.length > 0) groups.push({ groupId: group.groupId, endedGeneration: findEndedGeneration(group), members });
  }
  return { endOffset: shard.endOffset, ageMs: 0, groups };
}

function findEndedGeneration(group: AnyGroup): number | undefined {
  if (group.kind !== "classic") return undefined;
  if (group.state === "PreparingRebalance") return group.generation;
  return group.state === "CompletingRebalance" ? group.generation - 1 : undefined;
}

/**
 * Sets the members' timers at the new coordinator to the remaining times that the previous coordinator has reported. It writes no records.
 * Returns the members that the previous coordinator had removed, but that the log still has. The caller must remove them. A removal can be
 * missing from the log for two reasons. A classic group stores it only when its rebalance ends, and no group can write while its partition
 * is being moved.
 */
export function resumeTimes(shard: CoordinatorShard, times: ShardTimes, nowMs: number): Leave[] {
  const { loaded } = shard;
  if (loaded?.endOffset !== times.endOffset) return [];
  const servedMs = nowMs - loaded.atMs;
  const spentMs = servedMs + Math.min(Math.max(0, times.ageMs - servedMs), COUNTED_PAUSE_MS);
  const resume = (timer: Timer, { leftMs, hasGrace }: TimeLeft): void => {
    timer.start(leftMs + (hasGrace ? 0 : MOVE_GRACE_MS) - spentMs);
    timer.origin = "move";
  };
  const toldGroups = new Map(times.groups.map((told) => [told.groupId, told]));
  const gone: Leave[] = [];
  for (const group of shard.groups()) {
    const { groupId, kind } = group;
    const toldGroup = toldGroups.get(groupId);
    const toldMembers = new Map(toldGroup?.members.map((told) => [told.memberId, told]));
    for (const { memberId, session, rebalance } of listMemberTimers(group)) {
      const told = toldMembers.get(memberId);
      if (session?.origin === "load") {
        if (told === undefined) gone.push({ type: kind, groupId, memberId });
        else if (told.session !== undefined) resume(session, told.session);
      }
      if (rebalance?.isStarted && rebalance.origin === "load" && told?.rebalance !== undefined) resume(rebalance, told.rebalance);
    }
    if (kind === "classic" && toldGroup !== undefined) resumeRebalance(shard, group, toldGroup, resume);
  }
  return gone;
}

/**
 * Continues a classic group's rebalance that began at the previous coordinator. Members that had already rejoined must join again, and have
 * a whole rebalance timeout for it. The others keep their deadline.
 */
function resumeRebalance(
  shard: CoordinatorShard,
  group: ClassicGroup,
  { endedGeneration, members }: GroupTimes,
  resume: (timer: Timer, time: TimeLeft) => void,
): void {
  if (endedGeneration === undefined || group.generation > endedGeneration) return;
  group.rebalance("it was rebalancing when its coordinator moved");
  if (group.state !== "PreparingRebalance") return;
  for (const { memberId, rebalance } of members) {
    const member = group.roster.get(memberId);
    if (rebalance === undefined || member === undefined || member.answerJoin !== undefined || member.rejoin !== undefined) continue;
    member.rejoin = shard.timers.create(() => {
      shard.onMembersExpired(group, [memberId], "did not rejoin in time");
      group.leave([{ memberId, groupInstanceId: undefined }], "rebalance-timeout");
    });
    resume(member.rejoin, rebalance);
  }
}

/**
 * Restarts a member's session timeout, because the member has sent a request to a broker that was not the active coordinator. This works
 * only once for each member after the group was loaded. Otherwise a client that keeps talking to the wrong broker would keep its
 * partitions.
 */
export function keepAlive(shard: CoordinatorShard, { groupId, memberId }: MemberName): void {
  const group = shard.getGroup(groupId);
  const session = group && getSession(group, memberId);
  if (group === undefined || (session?.origin !== "load" && session?.origin !== "move")) return;
  if (group.kind === "classic") group.keepAlive(memberId);
  else shard.kinds[group.kind].keepAlive(groupId, memberId);
  session.origin = "hearsay";
}

/**
 * Applies a member's request to leave that was forwarded after a coordinator move. Returns false if this broker has unloaded the group
 * meanwhile. The request must then be forwarded to the next coordinator.
 */
export async function applyLeave(shard: CoordinatorShard, leave: Leave): Promise<boolean> {
  const { type, groupId, memberId, instanceId, isTemporary, asksForShutdown = false } = leave;
  if (shard.state !== "active") return false;
  if (type === "classic") return (await shard.leave(groupId, [{ memberId, groupInstanceId: instanceId }])) !== "not-coordinator";
  // Ignore the forwarded request to leave if the member has since joined at this coordinator. Except in classic groups, a member may rejoin
  // with the same member id.
  if (shard.kinds[type].getGroup(groupId)?.timers.get(memberId)?.hasJoinedHere) return true;
  const memberEpoch = isTemporary ? LEFT_STATIC_EPOCH : LEAVE_EPOCH;
  const answer = await shard.kinds[type].leave({ groupId, memberId, memberEpoch, instanceId, asksForShutdown });
  return !isRefusal(answer) || answer.error !== "not-coordinator";
}
