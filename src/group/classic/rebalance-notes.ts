/** The log messages and counters for the rebalances of classic groups. */
import type { Logger } from "../../telemetry/telemetry.ts";
import type { GroupMetrics } from "../group-metrics.ts";
import type { GroupView } from "./group-host.ts";

interface Notes {
  readonly logger: Logger;
  readonly metrics: GroupMetrics;
}

export function noteRebalanceStarted({ logger, metrics }: Notes, group: GroupView, reason: string): void {
  metrics.rebalances.add(1);
  const message = `the group is rebalancing: ${reason}`;
  logger.debug("group.rebalancing", message, { group: group.groupId, generation: group.generation, members: group.roster.size });
}

export function noteRebalanceJoined({ logger }: Notes, { groupId, generation, protocolName, roster }: GroupView): void {
  const message = "all group members have joined; waiting for the leader's assignment";
  logger.debug("group.joined", message, { group: groupId, generation, protocolName, members: roster.size });
}

export function noteRebalanceCompleted({ logger, metrics }: Notes, { groupId, generation, protocolName, roster }: GroupView): void {
  metrics.completedRebalances.add(1);
  const message = "the group has rebalanced, and all members have their assignments";
  logger.info("group.rebalanced", message, { group: groupId, generation, protocolName, members: roster.size });
}

export function noteMembersExpired({ logger, metrics }: Notes, group: GroupView, memberIds: readonly string[], why: string): void {
  metrics.expiredMembers.add(memberIds.length);
  for (const memberId of memberIds) {
    const message = `a group member was removed: it ${why}`;
    logger.info("group.member-expired", message, { group: group.groupId, member: memberId, generation: group.generation });
  }
}
