/**
 * Validates the member, epoch, topology and tasks of a StreamsGroupHeartbeat, with Kafka's error messages. The functions have no side
 * effects.
 */
import { refuseEpoch, refuseFenced, refuseUnknown } from "../members/member-plans.ts";
import { LEFT_STATIC_EPOCH, type Refusal, refuse } from "../members/member-types.ts";
import type { ConfiguredTopology } from "./configured-topology.ts";
import { BLANKS, type StreamsGroup } from "./streams-group.ts";
import type { StreamsHeartbeat, StreamsMember, TaskOffset } from "./streams-group-types.ts";
import { type Tasks, toTaskId } from "./tasks.ts";
import { isSameTopology, MAX_SUBTOPOLOGY_ID_LENGTH, MAX_TASKS, type Topology } from "./topology.ts";

/**
 * Returns an error message if a heartbeat reports too many tasks, or too long a subtopology id. This check must run first, because each
 * task in the request costs memory.
 */
export function findSizeError({ owned, taskOffsets = [], taskEndOffsets = [] }: StreamsHeartbeat): string | undefined {
  const lists = owned === undefined ? [] : [...owned.active, ...owned.standby, ...owned.warmup];
  const ownedCount = lists.reduce((sum, { partitions }) => sum + partitions.length, 0);
  // The number of owned tasks is halved, because a task that is changing its role may be listed twice, for example as active and as
  // standby.
  if (Math.max(ownedCount / 2, taskOffsets.length, taskEndOffsets.length) > MAX_TASKS)
    return `A member can report at most ${MAX_TASKS} tasks.`;
  const isLong = [...lists, ...taskOffsets, ...taskEndOffsets].some(
    ({ subtopologyId }) => subtopologyId.length > MAX_SUBTOPOLOGY_ID_LENGTH,
  );
  return isLong ? `A subtopology id can have at most ${MAX_SUBTOPOLOGY_ID_LENGTH} characters.` : undefined;
}

/**
 * Finds the member that has sent the heartbeat. If a static member rejoins under a new member id, the result is the old member that it
 * replaces.
 */
export function findMember(group: StreamsGroup, request: StreamsHeartbeat, owned: Tasks | undefined): StreamsMember | Refusal {
  const { memberId, memberEpoch, instanceId } = request;
  const ofInstance = group.getStaticMember(instanceId);
  if (memberEpoch === 0) {
    if (ofInstance === undefined)
      return group.getMember(memberId) ?? { memberId, subscription: BLANKS.subscription, progress: BLANKS.progress };
    // A static member may join again with its own member id. That happens if the response to its join was lost, or if it was fenced.
    if (ofInstance.progress.epoch === LEFT_STATIC_EPOCH || ofInstance.memberId === memberId) return ofInstance;
    const who = `Static member ${memberId} with instance id ${instanceId}`;
    return refuse("unreleased-instance", `${who} cannot join the group because the instance id is owned by ${ofInstance.memberId} member.`);
  }
  if (instanceId !== undefined) {
    if (ofInstance === undefined) return refuse("unknown-member", `Instance id ${instanceId} is unknown.`);
    if (ofInstance.memberId !== memberId) return refuseFenced(memberId, instanceId, ofInstance.memberId);
  }
  const member = group.getMember(memberId);
  if (member === undefined) return refuseUnknown(group, memberId);
  const { epoch, previousEpoch, assigned, state } = member.progress;
  if (state === "unknown")
    return refuse(
      "fenced-member-epoch",
      "The streams group member is in a unknown state. The member must abandon all its tasks and rejoin.",
    );
  if (memberEpoch === epoch) return member;
  // The previous member epoch is accepted too, because the response with the new one may have been lost. But only if all tasks that the
  // member runs are still assigned to it.
  const isHarmless = owned?.active.isSubsetOf(assigned.active) === true && owned.standby.isSubsetOf(assigned.standby);
  return memberEpoch < epoch && memberEpoch === previousEpoch && isHarmless ? member : refuseEpoch("streams", memberEpoch, epoch);
}

/**
 * Returns the topology that the group uses after this heartbeat, or an error. A group keeps its first topology, because updates are not
 * supported. A member with a lower topology epoch may join, and gets the status STALE_TOPOLOGY.
 */
export function findTopology({ topology: known }: StreamsGroup, sent: Topology | undefined): Topology | Refusal {
  if (known === undefined) return sent ?? refuse("fenced-member-epoch", "The group has no topology. The member must rejoin.");
  if (sent === undefined || sent.epoch < known.epoch || isSameTopology(known, sent)) return known;
  return refuse("invalid-request", "Topology updates are not supported yet.");
}

export function findTaskError(
  { owned, taskOffsets, taskEndOffsets }: StreamsHeartbeat,
  configured: ConfiguredTopology,
): string | undefined {
  if (owned !== undefined && configured.problem === undefined) {
    const counts = new Map(configured.subtopologies.map(({ subtopologyId, taskCount }) => [subtopologyId, taskCount]));
    for (const { subtopologyId, partitions } of [...owned.active, ...owned.standby, ...owned.warmup]) {
      const count = counts.get(subtopologyId);
      if (count === undefined) return `Subtopology ${subtopologyId} does not exist in the topology.`;
      const wrong = partitions.find((partition) => partition < 0 || partition >= count);
      if (wrong !== undefined)
        return `Task ${wrong} for subtopology ${subtopologyId} is invalid. Number of tasks for this subtopology: ${count}`;
    }
  }
  return findOffsetsError(taskOffsets ?? []) ?? findOffsetsError(taskEndOffsets ?? []);
}

function findOffsetsError(offsets: readonly TaskOffset[]): string | undefined {
  const seen = new Set<string>();
  for (const { subtopologyId, partition } of offsets) {
    const task = toTaskId(subtopologyId, partition);
    if (seen.has(task)) return `Task offsets contain a duplicate entry for subtopology ${subtopologyId} and partition ${partition}.`;
    seen.add(task);
  }
  return undefined;
}
