/** Explains why some members of a consumer group have no partitions, where the numbers of members and partitions are enough to tell. */
import { type GroupView, keyOf } from "./group-view.ts";

/**
 * Returns one sentence, or null if every member has partitions or the cause is not certain. It is always null for a share group, whose
 * members can read the same partition.
 */
export function explainIdleMembers({ type, state, assignor, members }: GroupView): string | null {
  const assigned = [...new Map(members.flatMap((member) => member.assigned).map((each) => [keyOf(each), each])).values()];
  const idleCount = members.filter((member) => member.assigned.length === 0).length;
  if (type === "share" || state !== "Stable" || idleCount === 0 || assigned.length === 0) return null;
  const seen = `${idleCount} of ${members.length} members ${idleCount === 1 ? "has" : "have"} no partitions, because`;
  if (members.length > assigned.length) return `${seen} the group has more members than partitions (${assigned.length}).`;
  const most = Math.max(...Array.from(Map.groupBy(assigned, ({ topic }) => topic).values(), ({ length }) => length));
  if (assignor !== "range" || members.length <= most) return null;
  return `${seen} the assignor range divides each topic by itself, and no topic has more partitions than ${most}.`;
}
