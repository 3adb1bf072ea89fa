/**
 * What the metadata log stores about cluster links, which copy topics and group offsets from another cluster.
 * `controller/links/link-rules.ts` writes these entries.
 *
 * The entries are not topic settings, so clients cannot change them and clones do not inherit them. Each value is stored as JSON, so a
 * field must never change its name or its meaning.
 */

import { type Codec, type ConfigSource, MetadataMap, NUMBER, PRESENT, type ResourceSource } from "../maps/metadata-map.ts";
import { OwnResourceType } from "../own-resources.ts";

export type AclMode = "once" | "follow" | "none";

export interface Link {
  readonly name: string;
  /**
   * The source cluster's bootstrap servers, if it needs no login. If this is null, the address and the login are in the file
   * `NAME.properties` in each broker's `link.dir`.
   */
  readonly from: string | null;
  /** The id of the Kafka cluster that the cluster link copies from. Every connection to that cluster must report this id. */
  readonly sourceClusterId: string;
  /** The name patterns of the topics to copy. An empty list selects all topics that are not internal. */
  readonly topics: readonly string[];
  readonly excludes: readonly string[];
  /** If true, Produce requests for the link's topics are forwarded to the source cluster. Otherwise they are rejected. */
  readonly forwards: boolean;
  readonly acls: AclMode;
  /**
   * If this is set, the cluster link adds this tenant's prefix to the name of each topic, group and user that it copies. The link's topic
   * patterns still match the names in the source cluster.
   */
  readonly tenant?: string;
  /**
   * The tenants whose topics, consumer groups and users this cluster link may change. It applies only to a link that is not confined to one
   * tenant. A tenant is listed if it also exists in the source cluster, or if it has taken over topics that the link was already copying.
   */
  readonly tenants?: readonly string[];
  readonly createdAtMs: number;
  /** True once the cluster link has copied the ACLs and quotas of the source cluster. The link copies no topic before that. */
  readonly hasCopiedRights: boolean;
  /**
   * Becomes true once any topic of the cluster link was made writable in this cluster, by promotion or failover. From then on, the link no
   * longer copies changes of the source cluster's ACLs, even if `acls` is "follow".
   */
  readonly hasSwitched: boolean;
}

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
 * Says where a consumer group's committed offsets for one topic come from.
 * - "copying": a cluster link copies them from the source cluster.
 * - "moved": the group now consumes in this cluster, and commits them here.
 * - "resynced": like "copying", but the local topic had diverged and was replaced by a new copy of the source topic. Consumers that joined
 *   before the replacement may still commit offsets that refer to the old topic.
 */
export type GroupTopicState = "copying" | "resynced" | "moved";

/** The metadata of a consumer group whose offsets a cluster link copies or has copied. `group-states.ts` reads and changes it. */
export interface LinkedGroup {
  readonly link: string;
  /**
   * Says whether a cluster link still copies the consumer group's offsets ("copying"), or the group consumes at least one topic in this
   * cluster now ("moved"). Each topic of the group also has its own state. A group without topics, such as that of Kafka Connect's workers,
   * has only this field.
   */
  readonly state: "copying" | "moved";
  /**
   * Maps each topic id to whether the cluster link still copies this consumer group's offsets for that topic. Release 0.1.3 does not know
   * this field, and drops it when it rewrites the group's entry.
   */
  readonly topics?: Readonly<Record<string, GroupTopicState>>;
  /**
   * A version number for rejecting stale offsets that a cluster link has read from the source cluster. Offsets are rejected if they were
   * read under an older version. The number rises when one of the group's topics is replaced by a new copy of its source, and when the
   * group goes back to the source cluster. If it is absent, it counts as 0.
   */
  readonly revision?: number;
  /**
   * This flag is set if a topic of the consumer group was replaced by a new copy of its source (a resync). The group's committed offsets
   * may then move backwards.
   */
  readonly mayRewind?: true;
  /** The wall-clock time at which the cluster link found that this consumer group no longer exists in the source cluster. */
  readonly goneAtMs?: number;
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

function jsonCodec<Value>(): Codec<Value> {
  return { format: (value) => JSON.stringify(value), parse: (text) => JSON.parse(text) as Value };
}

function jsonMap<Value>(type: number): MetadataMap<string, Value> {
  return new MetadataMap({ type, resource: String, name: () => "entry", codec: jsonCodec<Value>(), keepsParsed: true });
}

/** Maps a name to the cluster link with that name. */
export const LINKS = jsonMap<Link>(OwnResourceType.LINK);
/** Maps a topic id to the state of a topic that a cluster link copies or has copied. */
export const LINKED_TOPICS = jsonMap<LinkedTopic>(OwnResourceType.LINKED_TOPIC);
/** Maps a group id to the state of a consumer group whose offsets a cluster link copies or has copied. */
export const LINKED_GROUPS = jsonMap<LinkedGroup>(OwnResourceType.LINKED_GROUP);

export function toDeletedResource(link: string): string {
  return `${link}/deleted`;
}

/**
 * Lists the topics that a user has deleted after a promotion or failover, so that the cluster link does not copy them again. The list is
 * stored under the link's name plus `/deleted`. That cannot clash with another link, because link names have no slash.
 */
export const DELETED_AFTER_SWITCH = new MetadataMap<{ readonly link: string; readonly topic: string }, true>({
  type: OwnResourceType.LINK,
  resource: ({ link }) => toDeletedResource(link),
  name: ({ topic }) => `topic/${topic}`,
  codec: PRESENT,
});

/**
 * Keeps the cluster link's metadata of deleted topics, so that `weir topic undelete` can restore it with the topic. It applies to topics
 * that were deleted after a promotion or failover had made them writable. The entries are removed when the link is deleted.
 */
export const DELETED_ENTRIES = new MetadataMap<
  { readonly link: string; readonly topic: string },
  { readonly topicId: string; readonly entry: LinkedTopic }
>({
  type: OwnResourceType.LINK,
  resource: ({ link }) => toDeletedResource(link),
  name: ({ topic }) => `entry/${topic}`,
  codec: jsonCodec(),
});

/** Stores how many producer ids this cluster had assigned before its first cluster link was created (`early-producer-ids.ts`). */
export const EARLY_PRODUCER_IDS = new MetadataMap<null, number>({
  type: OwnResourceType.LINK,
  resource: () => "",
  name: () => "early-producer-ids",
  codec: NUMBER,
});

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

export function listLinks(source: ResourceSource): Link[] {
  return [...LINKS.resources(source)].flatMap((name) => LINKS.get(source, name) ?? []);
}

/** Returns the topics of a cluster link by topic id, whatever their state. */
export function listLinkedTopics(source: ResourceSource, link: string): Map<string, LinkedTopic> {
  return listOfLink(LINKED_TOPICS, source, link);
}

/** Returns the consumer groups of a cluster link by group id, whatever their state. */
export function listLinkedGroups(source: ResourceSource, link: string): Map<string, LinkedGroup> {
  return listOfLink(LINKED_GROUPS, source, link);
}

function listOfLink<Entry extends { readonly link: string }>(table: MetadataMap<string, Entry>, source: ResourceSource, link: string) {
  const entries = new Map<string, Entry>();
  for (const key of table.resources(source)) {
    const entry = table.get(source, key);
    if (entry?.link === link) entries.set(key, entry);
  }
  return entries;
}
