/**
 * Says which topics are or were copies of another cluster's topics. Cluster links write these entries, but they belong to the core: whoever
 * opens or abandons such a log must obey them, also an evacuation, in which no link runs. `restoring-topics.ts` does the same for backups.
 *
 * The entries are not topic settings, so clients cannot change them and clones do not inherit them.
 */
import { jsonMap } from "../maps/json-map.ts";
import type { ConfigSource } from "../maps/metadata-map.ts";
import { OwnResourceType } from "../own-resources.ts";

/**
 * The state of a topic that a cluster link copies or has copied. A "promoted" or "failed-over" topic is an ordinary, writable topic.
 *
 * The metadata normally keeps this state until the link is deleted. In two cases the state is kept longer, with "" as the link's name
 * (`partition/copies/copy-upkeep.ts`):
 * - The topic is failed over. This allows deleting the link right after a failover.
 * - The topic is promoted, but its log start offsets are still below those that the source topic had at the promotion (`startOffsets`).
 */
export type LinkedState = "copying" | "promoting" | "stopped" | "promoted" | "failed-over";

export interface LinkStop {
  /** A stable code in kebab-case that says why the link has stopped copying the topic. */
  readonly code: string;
  readonly message: string;
  readonly remedy: string;
}

export interface LinkedTopic {
  readonly link: string;
  readonly state: LinkedState;
  /**
   * A version number that rises whenever the linked topic changes its state. A request to change the state carries the version that its
   * sender has read, and is rejected if that is outdated. So a delayed request about an earlier promotion of the topic cannot affect a
   * later one.
   */
  readonly revision: number;
  /** The wall time at which the linked topic last changed its state, for example to "promoted". */
  readonly changedAtMs: number;
  /** The topic's id in the source cluster, or null if that cluster has no topic ids. */
  readonly sourceTopicId: string | null;
  /**
   * The first leader epoch of each partition of a topic that a cluster link copies. It is far (`LEADER_EPOCH_DISTANCE`) above the highest
   * leader epoch that the source topic had when copying began. The field cannot be renamed, because its name is stored in JSON.
   */
  readonly firstTerm: number; // The first leader epoch. The name is stored.
  /**
   * A wall-clock time at which the cluster link was known to be copying all partitions of the topic. The field is updated only now and
   * then, so copying may have continued after this time. The field is removed when a broker's WAL is declared lost.
   */
  readonly followingAtMs?: number;
  /**
   * The end offset of each partition of the topic that a cluster link copies from, rounded down to a multiple of `SOURCE_END_STEP`. The
   * field is absent while all are 0. After a failover to this cluster, new records get higher offsets than these, even if the link had
   * copied far fewer records.
   */
  readonly sourceEnds?: readonly number[];
  /**
   * If true, a gap in the offsets of this topic, which a cluster link copies or has copied, may mean lost records. The flag is set when a
   * broker's WAL is declared lost after clients have produced to the topic in this cluster. Without the flag, every gap is harmless: either
   * the source topic has it too, or a failover to this cluster skipped those offsets.
   */
  readonly hasLostWal?: true;
  /** Says why the cluster link has stopped copying the topic. It applies only while the topic's link state is "stopped". */
  readonly stop?: LinkStop;
  /** The end offset of each source partition when this topic was promoted from a cluster link's copy to a writable topic. */
  readonly endOffsets?: readonly number[];
  /**
   * The log start offset of each source partition when this topic stopped being a cluster link's copy, by promotion or failover. The field
   * is absent if this topic's own log start offsets were already at least as high.
   */
  readonly startOffsets?: readonly number[];
  /**
   * Set during a resync, which turns a writable topic back into a copy of a topic in another cluster. Meanwhile the topic's `state` is
   * "stopped", and producers are blocked. `before` is this entry as it was before the resync, and is restored if the resync is cancelled.
   */
  readonly resync?: { readonly attemptId: string; readonly before: LinkedTopic | null };
}

/**
 * When a cluster link copies a topic, the copy's first leader epoch is the source topic's highest leader epoch plus this distance. Copied
 * batches keep their original leader epochs, which must stay below the epochs that this cluster assigns.
 */
export const LEADER_EPOCH_DISTANCE = 2 ** 20;

/**
 * A cluster link stores each source partition's end offset rounded down to a multiple of this number, so that the stored value rarely
 * changes. After a failover to this cluster, new records must get offsets above the source's true end offset. They still do, because a
 * failover skips about four times this many offsets.
 */
export const SOURCE_END_STEP = 2 ** 30;

/** Maps a topic id to the state of a topic that a cluster link copies or has copied. */
export const LINKED_TOPICS = jsonMap<LinkedTopic>(OwnResourceType.LINKED_TOPIC);

/** Returns whether the topic is still a copy of its source, which only the cluster link may write to. */
export function isCopy(entry: LinkedTopic | undefined): entry is LinkedTopic {
  return entry !== undefined && entry.state !== "promoted" && entry.state !== "failed-over";
}

/**
 * Returns the cluster link's metadata for a topic that is still a read-only copy of a topic in another cluster. Returns undefined for any
 * other topic.
 */
export function findCopy(source: ConfigSource, topicId: string): LinkedTopic | undefined {
  const entry = LINKED_TOPICS.get(source, topicId);
  return isCopy(entry) ? entry : undefined;
}

/**
 * Returns whether all records of the topic were copied by its cluster link, and none was produced in this cluster. During a resync, which
 * turns a writable topic back into a copy, the topic may still have locally produced records. So its state from before the resync is used.
 */
export function hasOnlyCopies(entry: LinkedTopic | undefined): boolean {
  return isCopy(entry?.resync === undefined ? entry : (entry.resync.before ?? undefined));
}
