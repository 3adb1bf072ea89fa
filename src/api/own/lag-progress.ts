/**
 * Reports when each consumer group without members last committed offsets, and which groups stand still. With that, a
 * listing can sort thousands of groups without measuring their lag.
 */
import { collectInSlices, sortInSlices } from "../../base/collections/in-slices.ts";
import { LAST_COMMITS_CALL, type LastCommitFields, type LastCommits } from "../../protocol/groups/last-commits-call.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { getVisibility, type OwnService, startReport } from "./own-service.ts";

type Services = Pick<ApiServices, "authorizer" | "clock" | "groups" | "lag">;

export const LAST_COMMITS_MAX = 1_000;

export const LAST_COMMITS_SERVICE: OwnService<Services, null, LastCommits> = {
  call: LAST_COMMITS_CALL,
  permission: "per-resource",
  isBare: true,
  async answer(services, _request, context) {
    const [slices, isVisible] = [startReport(services), getVisibility(services, context)];
    const found: LastCommitFields[][] = [];
    const standing: { groupId: string; hasMembers: boolean }[] = [];
    for (const shard of [...services.groups.listShards()].filter(({ loaded }) => loaded !== undefined)) {
      const own = await collectInSlices(slices, [...shard.groups()], ({ groupId, state }) => {
        const isStanding = services.lag?.sampler.getStandingTopics(groupId).some((topic) => isVisible(topic)) === true;
        if ((state !== "Empty" && !isStanding) || !isAllowed(services, context, PERMISSIONS[60].group, groupId, true)) return undefined;
        if (isStanding) standing.push({ groupId, hasMembers: state !== "Empty" });
        if (state !== "Empty") return undefined;
        let committedAtMs = -1;
        for (const [topic, partitions] of shard.offsets.ofGroup(groupId)) {
          if (!isVisible(topic)) continue;
          for (const { commitTimestampMs } of partitions.values()) committedAtMs = Math.max(committedAtMs, commitTimestampMs);
        }
        return committedAtMs < 0 ? undefined : { group: groupId, committedAtMs };
      });
      found.push(own);
    }
    const sorted = await sortInSlices(slices, found.flat(), (left, right) => right.committedAtMs - left.committedAtMs);
    const urgent = await sortInSlices(slices, standing, (left, right) => Number(right.hasMembers) - Number(left.hasMembers));
    return { groups: sorted.slice(0, LAST_COMMITS_MAX), standing: urgent.slice(0, LAST_COMMITS_MAX).map(({ groupId }) => groupId) };
  },
};
