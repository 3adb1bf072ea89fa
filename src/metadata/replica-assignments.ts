/**
 * The replica lists that clients have assigned to partitions. Nothing is copied to a replica. A list is kept so that a tool reads back what it was granted
 * (`api/topics/replicas.ts`), and so that its first broker keeps the partition (`cluster/balance/holdings.ts`). Most partitions have none.
 *
 * A list is stored as node ids, such as `2,3,1`, and -1 stands for any broker. A reassignment that changes the owner stores `LIST;TERM;LIST_BEFORE`, such as `2,3;7;1,2`.
 *
 * LIST_BEFORE, which is empty if there was none, is in force as long as the partition has that leader epoch. So the slot that moves the
 * partition also puts the new list in force, whichever release writes it.
 */
import type { ConfigChange } from "./cluster-metadata.ts";
import { type ConfigSource, MetadataMap } from "./maps/metadata-map.ts";
import { BY_PARTITION, type PartitionKey } from "./maps/partition-key.ts";
import { OwnResourceType } from "./own-resources.ts";
import type { MetadataRecord } from "./records.ts";

/** In a list: a replica for which no broker was named. */
export const ANY_BROKER = -1;

export interface Assignment {
  /** Undefined: the partition has the replication factor of its topic, on any brokers. */
  readonly replicas: readonly number[] | undefined;
  /** The list that comes into force when the partition gets its next owner. */
  readonly target?: readonly number[];
}

export interface AssignmentEdit extends Assignment {
  readonly topicId: string;
  readonly partition: number;
  /** The partition's present leader epoch. */
  readonly leaderEpoch: number;
}

/** With a `target`, it is in force as it is while the partition has this leader epoch. After that, the target is the list. */
type StoredAssignment = Assignment & { readonly leaderEpoch?: number };

const UNASSIGNED: StoredAssignment = { replicas: undefined };

export const ASSIGNMENTS = new MetadataMap<PartitionKey, StoredAssignment>({
  type: OwnResourceType.REPLICA_ASSIGNMENT,
  ...BY_PARTITION,
  codec: {
    format: ({ replicas = [], target, leaderEpoch }) =>
      target === undefined ? replicas.join(",") : `${target.join(",")};${leaderEpoch};${replicas.join(",")}`,
    parse(text) {
      const [list = "", leaderEpoch, before = ""] = text.split(";");
      if (leaderEpoch === undefined) return { replicas: parseList(list) };
      return { replicas: before === "" ? undefined : parseList(before), target: parseList(list), leaderEpoch: Number(leaderEpoch) };
    },
  },
  // Metadata reads every list for each answer.
  keepsParsed: true,
});

/** `leaderEpoch`: the partition's present one. */
export function getAssignment(source: ConfigSource, topicId: string, partition: number, leaderEpoch: number): Assignment {
  const stored = ASSIGNMENTS.get(source, [topicId, partition]) ?? UNASSIGNED;
  return stored.target === undefined || stored.leaderEpoch === leaderEpoch ? stored : { replicas: stored.target };
}

/** The changes that store these assignments, without those that are stored already. Of two edits of one partition the last counts. */
export function planAssignments(source: ConfigSource, edits: readonly AssignmentEdit[]): ConfigChange[] {
  return ASSIGNMENTS.planChanges(
    source,
    edits.map((edit) => [[edit.topicId, edit.partition], (edit.target ?? edit.replicas) && edit]),
  );
}

/** For new partitions, from `firstPartition` on. */
export function assignmentRecords(topicId: string, firstPartition: number, lists: readonly (readonly number[])[]): MetadataRecord[] {
  return lists.map((replicas, index) => ASSIGNMENTS.record([topicId, firstPartition + index], { replicas }));
}

function parseList(text: string): readonly number[] {
  return text.split(",").map(Number);
}
