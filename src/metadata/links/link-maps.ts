/**
 * What the metadata log stores about cluster links, which copy topics and group offsets from another cluster.
 * `controller/links/link-rules.ts` writes these entries, and those of `../topics/copied-topics.ts`.
 *
 * The entries are not topic settings, so clients cannot change them and clones do not inherit them. Each value is stored as JSON, so a
 * field must never change its name or its meaning.
 */

import type { BucketIdentity } from "../log/bucket-identity.ts";
import { jsonCodec, jsonMap } from "../maps/json-map.ts";
import { MetadataMap, NUMBER, PRESENT, type ResourceSource } from "../maps/metadata-map.ts";
import { OwnResourceType } from "../own-resources.ts";
import { LINKED_TOPICS, type LinkedTopic } from "../topics/copied-topics.ts";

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
  /** The cluster's bucket. The link pauses in a copy of it (`link/source/home-bucket.ts`). Releases before 0.8.0 do not store it. */
  readonly bucket?: BucketIdentity;
  /** True once the cluster link has copied the ACLs and quotas of the source cluster. The link copies no topic before that. */
  readonly hasCopiedRights: boolean;
  /**
   * Becomes true once any topic of the cluster link was made writable in this cluster, by promotion or failover. From then on, the link
   * follows only the ACLs of its remaining copies.
   */
  readonly hasSwitched: boolean;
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
   * Maps each topic id to whether the cluster link still copies this consumer group's offsets for that topic. Entries that release 0.1.3
   * has stored lack this field.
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

/** Maps a name to the cluster link with that name. */
export const LINKS = jsonMap<Link>(OwnResourceType.LINK);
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
