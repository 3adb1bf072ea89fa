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
  /** The source's cluster id. Every connection to the source must report this id. */
  readonly sourceClusterId: string;
  /** The name patterns of the topics to copy. An empty list selects all topics that are not internal. */
  readonly topics: readonly string[];
  readonly excludes: readonly string[];
  /** If true, Produce requests for the link's topics are forwarded to the source cluster. Otherwise they are rejected. */
  readonly forwards: boolean;
  readonly acls: AclMode;
  /** If set, all names that the link copies get this tenant's prefix. The topic patterns still match the names at the source. */
  readonly tenant?: string;
  /**
   * The tenants whose topics, groups and users a cluster-wide link may change. The field is not used for a link that belongs to one tenant.
   * Each listed tenant also exists in the source cluster, or has taken over topics that the link copies.
   */
  readonly tenants?: readonly string[];
  readonly createdAtMs: number;
  /** This becomes true once the source's ACLs and quotas have been copied. The link copies no topic before that. */
  readonly hasCopiedRights: boolean;
  /**
   * This becomes true once any topic of the cluster link was promoted or failed over. From then on, the link no longer copies changes of
   * the source's ACLs, even in the mode "follow".
   */
  readonly hasSwitched: boolean;
}

/**
 * The state of a topic that a cluster link copies or has copied. A "promoted" or "failed-over" topic is an ordinary, writable topic.
 *
 * A promoted topic's entry normally stays until the link is deleted. Two kinds of entries outlive their link, and then have "" as its name
 * (`partition/copies/copy-upkeep.ts`):
 * - The entry of a failed-over topic stays, so that the link can be deleted right after a failover.
 * - The entry of a promoted topic stays if its log start offsets have not reached `startOffsets` yet.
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
   * The leader epoch with which each partition of the copied topic began. It is far (`LEADER_EPOCH_DISTANCE`) above the source topic's
   * highest leader epoch at that time. The field cannot be renamed, because its name is stored in JSON.
   */
  readonly firstTerm: number; // The first leader epoch. The name is stored.
  /**
   * A wall time at which the cluster link was known to be copying all partitions of the topic. The field is updated only now and then, so
   * copying may have continued after this time. It is removed when a WAL is declared lost.
   */
  readonly followingAtMs?: number;
  /**
   * The source's end offset of each partition, rounded down to a multiple of `SOURCE_END_STEP`. The field is absent while all are 0. After
   * a failover, new records get offsets above these, even if the link had copied far less.
   */
  readonly sourceEnds?: readonly number[];
  /**
   * This flag is set on a topic that a cluster link has copied, if clients have also produced to it here and a WAL was then declared lost.
   * A gap in the topic's offsets may then mean lost records. Without the flag, every gap was copied from the source cluster or made by the
   * link's failover.
   */
  readonly hasLostWal?: true;
  /** In the state "stopped", this field says why the link has stopped copying the topic. */
  readonly stop?: LinkStop;
  /** In the state "promoted", this field has the source's end offset of each partition at the time of the promotion. */
  readonly endOffsets?: readonly number[];
  /**
   * The source's log start offset of each partition at the time of the promotion or failover. The field is absent if the topic's own log
   * start offsets had already reached them.
   */
  readonly startOffsets?: readonly number[];
  /**
   * This field is set, in the state "stopped", while producers are blocked because the topic is being made a copy of its source again (a
   * resync). `before` is the topic's earlier link state, which is restored if the resync is cancelled.
   */
  readonly resync?: { readonly attemptId: string; readonly before: LinkedTopic | null };
}

/**
 * Says whether a cluster link copies a group's offsets for one topic ("copying"), or the group has moved to this cluster ("moved").
 * "resynced" is like "copying", for a diverged topic that was replaced by a new copy of its source. Consumers that joined the group before
 * that may still commit offsets of the former topic.
 */
export type GroupTopicState = "copying" | "resynced" | "moved";

/** A consumer group whose offsets a cluster link copies or has copied. `group-states.ts` reads and changes its states. */
export interface LinkedGroup {
  readonly link: string;
  /**
   * The state of the consumer group as a whole. It is "moved" if the group has moved to this cluster in at least one topic. A group without
   * topics, such as that of Kafka Connect's workers, has only this state.
   */
  readonly state: "copying" | "moved";
  /**
   * Whether the consumer group's offsets are still copied, for each topic id. Release 0.1.3 does not read this field, and drops it when it
   * rewrites the group's state.
   */
  readonly topics?: Readonly<Record<string, GroupTopicState>>;
  /**
   * Increases each time that a topic of the group is replaced by a new copy of its source, and each time that the group returns to the
   * source cluster. Offsets that were read from the source under an older revision are rejected. An absent revision counts as 0.
   */
  readonly revision?: number;
  /**
   * This flag is set if a topic of the consumer group was replaced by a new copy of its source (a resync). The group's committed offsets
   * may then move backwards.
   */
  readonly mayRewind?: true;
  /** The wall time since which the source cluster no longer lists the group. */
  readonly goneAtMs?: number;
}

/**
 * A linked topic's leader epochs begin this far above the source's highest one. Copied batches keep the source's leader epochs, which must
 * stay below those of this cluster.
 */
export const LEADER_EPOCH_DISTANCE = 2 ** 20;

/**
 * A cluster link stores the end offset of each source partition rounded down to a multiple of this number, so that the stored value rarely
 * changes. The rounding is safe, because a failover from the source to this cluster skips about four times as many offsets.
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

/**
 * When the first cluster link is created, this cluster's producer id counter jumps to a high value, which is stored here. That keeps new
 * ids apart from the lower ids in batches copied from a source cluster. The entry is stored under the empty link name, which no real link
 * can have.
 */
export const PRODUCER_ID_FLOOR = new MetadataMap<null, number>({
  type: OwnResourceType.LINK,
  resource: () => "",
  name: () => "producer-id-floor",
  codec: NUMBER,
});

export function toDeletedResource(link: string): string {
  return `${link}/deleted`;
}

/**
 * The topics that a user has deleted after their promotion or failover, so that their cluster link does not copy them again. They are
 * stored under the resource name `LINK/deleted`. No link can have that name, because link names have no slash.
 */
export const DELETED_AFTER_SWITCH = new MetadataMap<{ readonly link: string; readonly topic: string }, true>({
  type: OwnResourceType.LINK,
  resource: ({ link }) => toDeletedResource(link),
  name: ({ topic }) => `topic/${topic}`,
  codec: PRESENT,
});

/**
 * Keeps the link state of promoted or failed-over topics that a user has deleted, so that `weir topic undelete` can restore it. The entries
 * are removed with the link.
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

/** The number of producer ids that the cluster had assigned before its first link was created (`early-producer-ids.ts`). */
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

/** Returns the link state of a topic that is still a copy of its source, or undefined for an ordinary topic. */
export function findCopy(source: ConfigSource, topicId: string): LinkedTopic | undefined {
  const entry = LINKED_TOPICS.get(source, topicId);
  return isCopy(entry) ? entry : undefined;
}

/**
 * Returns whether all records of the topic were copied by its cluster link, and none was produced here. While a topic is stopped to become
 * a copy again (a resync), it may still have its own records, so its state before the resync decides.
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
