/** Converts the assignments of a consumer group to and from the bytes that classic members use (`protocol/consumer-protocol.ts`). */
import { encodeAssignment } from "../../protocol/consumer-protocol.ts";
import type { Assignment } from "./consumer-group-types.ts";
import type { HashedTopic } from "./topic-hash.ts";

/** Encodes an assignment in the version of the member's subscription. Deleted topics are left out. */
export function writeAssignment(assignment: Assignment, version: number, nameOf: (topicId: string) => string | undefined): Uint8Array {
  const named = [...assignment].flatMap(([topicId, partitions]) => {
    const name = nameOf(topicId);
    return name === undefined ? [] : [[name, partitions] as const];
  });
  return encodeAssignment(named, version);
}

/** Converts partitions by topic name to partitions by topic id. Unknown topics are left out. */
export function toTopicIds(
  partitions: ReadonlyMap<string, readonly number[]>,
  getTopic: (name: string) => HashedTopic | undefined,
): Assignment {
  const assignment = new Map<string, readonly number[]>();
  for (const [name, of] of partitions) {
    const topic = getTopic(name);
    if (topic !== undefined && of.length > 0)
      assignment.set(
        topic.topicId,
        [...of].sort((a, b) => a - b),
      );
  }
  return assignment;
}
