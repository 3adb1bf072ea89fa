/**
 * The replica lists that clients have assigned to partitions. Weir copies no data to these replicas. It keeps a list so that a tool reads
 * back what it has assigned (`api/topics/replicas.ts`), and so that the list's first broker stays the leader
 * (`cluster/balance/holdings.ts`). Most partitions have no list.
 *
 * A list is stored as node ids, such as `2,3,1`, where -1 stands for any broker. A reassignment that changes the leader is stored as
 * `NEW_LIST;LEADER_EPOCH;OLD_LIST`. OLD_LIST is empty if the partition had no list.
 *
 * For example, `2,3;7;1,2` means that the replicas are 1,2 while the leader epoch is 7, and 2,3 afterwards. So the log entry that moves the
 * partition also activates the new list, whichever release writes that entry.
 */
import type { ConfigChange } from "./cluster-metadata.ts";
import { type ConfigSource, MetadataMap } from "./maps/metadata-map.ts";
import { BY_PARTITION, type PartitionKey } from "./maps/partition-key.ts";
import { OwnResourceType } from "./own-resources.ts";
import type { MetadataRecord } from "./records.ts";

/** A placeholder for a broker id in a partition's replica assignment. It means that the client has not chosen a broker for that replica. */
export const ANY_BROKER = -1;

export interface Assignment {
  /** The assigned replica list. If it is undefined, the partition has its topic's replication factor, on any brokers. */
  readonly replicas: readonly number[] | undefined;
  /** The replica list that takes effect when the partition gets its next leader. */
  readonly target?: readonly number[];
}

export interface AssignmentEdit extends Assignment {
  readonly topicId: string;
  readonly partition: number;
  /** The partition's present leader epoch. */
  readonly leaderEpoch: number;
}

/**
 * The stored form of a partition's replica assignment. A reassignment takes effect at the next change of leader, so the current leader
 * epoch is stored with it. For example, if `leaderEpoch` is 7, the old list `replicas` applies in epoch 7, and the new list `target` from
 * epoch 8 on.
 */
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
  // The partitions' replica lists are cached in parsed form, because every Kafka Metadata response reads them all.
  keepsParsed: true,
});

/** Returns the replica assignment that applies to a partition now. `leaderEpoch` is the partition's current leader epoch. */
export function getAssignment(source: ConfigSource, topicId: string, partition: number, leaderEpoch: number): Assignment {
  const stored = ASSIGNMENTS.get(source, [topicId, partition]) ?? UNASSIGNED;
  return stored.target === undefined || stored.leaderEpoch === leaderEpoch ? stored : { replicas: stored.target };
}

/**
 * Returns the metadata changes that store new replica assignments of partitions. An assignment that is already stored needs no change. If
 * `edits` has two assignments for one partition, the last one wins.
 */
export function planAssignments(source: ConfigSource, edits: readonly AssignmentEdit[]): ConfigChange[] {
  return ASSIGNMENTS.planChanges(
    source,
    edits.map((edit) => [[edit.topicId, edit.partition], (edit.target ?? edit.replicas) && edit]),
  );
}

/** Returns the records that store the replica lists of new partitions, which are numbered from `firstPartition` on. */
export function assignmentRecords(topicId: string, firstPartition: number, lists: readonly (readonly number[])[]): MetadataRecord[] {
  return lists.map((replicas, index) => ASSIGNMENTS.record([topicId, firstPartition + index], { replicas }));
}

function parseList(text: string): readonly number[] {
  return text.split(",").map(Number);
}
