/**
 * What the metadata log stores of cluster links: the links, their topics and their groups. These are no topic settings, so forks and
 * clients cannot touch them. Each value is stored as JSON, so a field keeps its name and its meaning. `controller/links/link-rules.ts`
 * writes them.
 */

import { type Codec, type ConfigSource, MetadataMap, NUMBER, PRESENT, type ResourceSource } from "../maps/metadata-map.ts";
import { OwnResourceType } from "../own-resources.ts";

export type AclMode = "once" | "follow" | "none";

export interface Link {
  readonly name: string;
  /** Bootstrap servers without a login. null: the file `NAME.properties` in each broker's `link.dir` has the address and the login. */
  readonly from: string | null;
  /** Every connection to the source must find this id. */
  readonly sourceClusterId: string;
  /** Patterns of topic names. Empty: all topics that are not internal. */
  readonly topics: readonly string[];
  readonly excludes: readonly string[];
  /** Produce requests for its topics go to the source. Otherwise they are refused. */
  readonly forwards: boolean;
  readonly acls: AclMode;
  /** All names of the source get this tenant's prefix. The patterns still match the source's names. */
  readonly tenant?: string;
  /** Without `tenant`: the tenants that the source has too, or that have adopted topics of the link (`link-scope.ts`). */
  readonly tenants?: readonly string[];
  readonly createdAtMs: number;
  /** ACLs and quotas were copied once. No topic is linked before. */
  readonly hasCopiedRights: boolean;
  /** A topic was promoted or failed over, which ends `acls: "follow"`. */
  readonly hasSwitched: boolean;
}

/**
 * A topic is an ordinary one in the states "promoted" and "failed-over". A promoted topic's entry stays until the link is deleted. That of a
 * failed-over one stays longer, with "" as its link, so a link can be deleted right after a failover (`partition/copies/copy-upkeep.ts`).
 * So does a promoted one's whose log starts have not reached `startOffsets`.
 */
export type LinkedState = "copying" | "promoting" | "stopped" | "promoted" | "failed-over";

export interface LinkStop {
  /** Stable, kebab-case. */
  readonly code: string;
  readonly message: string;
  readonly remedy: string;
}

export interface LinkedTopic {
  readonly link: string;
  readonly state: LinkedState;
  /** Rises with each change of `state`, so that a late change cannot end a later promotion. */
  readonly revision: number;
  /** The wall time of the last change of `state`. */
  readonly changedAtMs: number;
  /** null: the source has no topic ids. */
  readonly sourceTopicId: string | null;
  /**
   * The leader epoch with which each partition began. It is `LEADER_EPOCH_DISTANCE` above the source's highest leader epoch at that time.
   */
  readonly firstTerm: number; // The first leader epoch. The name is stored.
  /** A wall time at which all partitions were following. It is renewed seldom, so it may be older than the truth. A lost WAL removes it. */
  readonly followingAtMs?: number;
  /**
   * The source's end of each partition, rounded down to `SOURCE_END_STEP`. It is missing while all are 0. A failover continues beyond it,
   * however little was copied.
   */
  readonly sourceEnds?: readonly number[];
  /** A WAL was abandoned while the topic had records of this cluster. Without it, a jump of offsets is the source's or the failover's. */
  readonly hasLostWal?: true;
  /** In the state "stopped". */
  readonly stop?: LinkStop;
  /** In the state "promoted": the source's end of each partition at the switch. */
  readonly endOffsets?: readonly number[];
  /** After a switch: the source's log start of each partition at that time. It is missing if the topic's starts had reached them. */
  readonly startOffsets?: readonly number[];
  /** In the state "stopped", while a resync holds the topic's producers. `before` returns if the resync does not finish. */
  readonly resync?: { readonly attemptId: string; readonly before: LinkedTopic | null };
}

/** "resynced" is "copying" in a topic that a resync has replaced. Members from before it may still commit offsets of the former topic. */
export type GroupTopicState = "copying" | "resynced" | "moved";

/** `group-states.ts` reads and changes the states. */
export interface LinkedGroup {
  readonly link: string;
  /** "moved": in at least one topic. A group without topics, such as that of Kafka Connect's workers, has only this state. */
  readonly state: "copying" | "moved";
  /** By topic id. Release 0.1.3 neither reads nor keeps it. */
  readonly topics?: Readonly<Record<string, GroupTopicState>>;
  /** Rises with each resync and each return, so that offsets which were read before it are refused. Absent: 0. */
  readonly revision?: number;
  /** A topic is "resynced". */
  readonly mayRewind?: true;
  /** The wall time since which the source does not list it. */
  readonly goneAtMs?: number;
}

/** Copied batches keep the source's leader epochs, which must stay below the leader epochs of this cluster. */
export const LEADER_EPOCH_DISTANCE = 2 ** 20;

/** A quarter of a failover's gap. */
export const SOURCE_END_STEP = 2 ** 30;

function jsonCodec<Value>(): Codec<Value> {
  return { format: (value) => JSON.stringify(value), parse: (text) => JSON.parse(text) as Value };
}

function jsonMap<Value>(type: number): MetadataMap<string, Value> {
  return new MetadataMap({ type, resource: String, name: () => "entry", codec: jsonCodec<Value>(), keepsParsed: true });
}

/** By name. */
export const LINKS = jsonMap<Link>(OwnResourceType.LINK);
/** By topic id. */
export const LINKED_TOPICS = jsonMap<LinkedTopic>(OwnResourceType.LINKED_TOPIC);
/** By group id. */
export const LINKED_GROUPS = jsonMap<LinkedGroup>(OwnResourceType.LINKED_GROUP);

/**
 * Where the counter of producer ids has jumped to when the cluster's first link was created. A lower id may also have been assigned by a
 * source. No link has the empty name.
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

/** The topics that a user has deleted after their switch. The link does not copy them again. No link has a slash in its name. */
export const DELETED_AFTER_SWITCH = new MetadataMap<{ readonly link: string; readonly topic: string }, true>({
  type: OwnResourceType.LINK,
  resource: ({ link }) => toDeletedResource(link),
  name: ({ topic }) => `topic/${topic}`,
  codec: PRESENT,
});

/** The entries that those topics had, for `weir topic undelete`. They go with the link. */
export const DELETED_ENTRIES = new MetadataMap<
  { readonly link: string; readonly topic: string },
  { readonly topicId: string; readonly entry: LinkedTopic }
>({
  type: OwnResourceType.LINK,
  resource: ({ link }) => toDeletedResource(link),
  name: ({ topic }) => `entry/${topic}`,
  codec: jsonCodec(),
});

/** How many producer ids the cluster had assigned before that jump. See `early-producer-ids.ts`. */
export const EARLY_PRODUCER_IDS = new MetadataMap<null, number>({
  type: OwnResourceType.LINK,
  resource: () => "",
  name: () => "early-producer-ids",
  codec: NUMBER,
});

/** Only the link writes to such a topic. */
export function isCopy(entry: LinkedTopic | undefined): entry is LinkedTopic {
  return entry !== undefined && entry.state !== "promoted" && entry.state !== "failed-over";
}

/** Undefined: the topic is an ordinary one. */
export function findCopy(source: ConfigSource, topicId: string): LinkedTopic | undefined {
  const entry = LINKED_TOPICS.get(source, topicId);
  return isCopy(entry) ? entry : undefined;
}

/** All its records are the source's. An ordinary topic that a resync has stopped has records of its own. */
export function hasOnlyCopies(entry: LinkedTopic | undefined): boolean {
  return isCopy(entry?.resync === undefined ? entry : (entry.resync.before ?? undefined));
}

export function listLinks(source: ResourceSource): Link[] {
  return [...LINKS.resources(source)].flatMap((name) => LINKS.get(source, name) ?? []);
}

/** By topic id, in all states. */
export function listLinkedTopics(source: ResourceSource, link: string): Map<string, LinkedTopic> {
  return listOfLink(LINKED_TOPICS, source, link);
}

/** By group id, in all states. */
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
