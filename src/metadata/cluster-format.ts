/**
 * The cluster format is a level that says which of Weir's features the cluster may store. It plays the role of Kafka's `metadata.version`.
 *
 * The metadata log stores the level as the feature `weir.format`, which counts as 1 when it is absent. The record `cluster-format` sets the
 * level. A release refuses to read the log if it does not know that record or that level. For example, a release that reads up to level 16
 * cannot start in a cluster at level 17.
 *
 * A new cluster begins at the newest level. In an older cluster, the level rises when a second node id registers, when the first ACL is
 * created, or when an operator raises it. Until then, a cluster with one broker can go back to an earlier release.
 */

import { isPlainS3 } from "../objectstore/kinds/plain-s3.ts";
import { UnknownRecord } from "./records.ts";

export const FORMAT_FEATURE = "weir.format";
export const FIRST_FORMAT = 1;
/** The lowest level at which this release serves or changes a cluster. A cluster below it is migrated first. */
export const SERVED_FORMAT = 19;

/**
 * Maps each feature to the lowest version of the metadata format (the cluster format) that allows it. Features that are new in the same
 * release share one version.
 */
export const FORMAT_LEVELS = {
  /**
   * Cluster format 2 allows several brokers. It adds the types 18 to 21 to the records of the metadata log, and the details of each
   * broker's process (`member`) to metadata snapshots.
   */
  members: 2,
  /** Cluster format 3 allows ACLs, which an older release would not check. */
  acls: 3,
  /**
   * Cluster format 4 allows the merging of data objects, log compaction, and forks (clones of topics). It adds the metadata record types 22
   * to 25.
   */
  merging: 4,
  /**
   * Cluster format 5 allows log compaction to be undone, and adds the metadata record types 26 to 28. From this format on, compaction may
   * also remove the markers of aborted transactions. An older release would still list those transactions in Fetch responses.
   */
  uncleaned: 5,
  /** Cluster format 6 allows remote WAL replicas and failover between machines. It adds the metadata record types 29 to 34. */
  sides: 6,
  /**
   * Cluster format 7 allows a broker to be cordoned (kept free of partitions) and a partition to be pinned to a broker. An older release
   * would ignore both. Balancing by load needs both.
   */
  balance: 7,
  /**
   * Cluster format 8 allows the topic settings for availability zones. It also lets brokers pass records to other zones through temporary
   * objects under `parcels/` in the bucket.
   */
  zones: 8,
  /**
   * Cluster format 9 allows `__share_group_state` and the records of share groups and streams groups, which an older release would drop.
   */
  queues: 9,
  /** Cluster format 10 allows Weir's own `_schemas` topic and topics that require schemas. An older release would protect neither. */
  registry: 10,
  /**
   * Cluster format 11 allows deleted topics to be kept for undeletion. It also allows metadata pages, which are S3 objects that list old
   * data objects so that brokers need not keep those lists in memory. An older release would think that the listed objects are unused, and
   * delete them. The format adds the metadata record types from 35 on.
   */
  pages: 11,
  /**
   * Cluster format 12 lets the buckets of the setting `zone.buckets` hold the temporary objects that carry records between zones. An older
   * release could not read references to those objects, and would not clean up those buckets.
   */
  zoneParcels: 12,
  /**
   * Cluster format 13 allows cluster links, which mirror topics from another cluster. An older release would let producers write to
   * mirrored topics. It would also not expect offsets to be skipped between two stored record batches, as they can be in a mirrored topic.
   */
  links: 13,
  /**
   * Cluster format 14 allows Iceberg tables. An older release would not maintain them, and would delete records that a table still lacks.
   */
  tables: 14,
  /**
   * Cluster format 15 allows buckets other than plain S3 to hold WAL replicas and the temporary objects that carry records between zones.
   * An older release cannot open such a bucket, so it could neither recover those WALs nor read those objects.
   */
  clouds: 15,
  /** Cluster format 16 allows tenants. An older release would not confine users to their tenant. */
  tenants: 16,
  /** Cluster format 16 allows ACLs for groups of users. An older release would ignore a DENY rule for a group. */
  groupAcls: 16,
  /**
   * From cluster format 16 on, every broker runs a release that keeps the Iceberg table of a deleted topic. A controller that runs an older
   * release would drop that table.
   */
  keptTables: 16,
  /**
   * Cluster format 16 lets a topic's Iceberg table name a schema registry subject, for decoding records that carry no schema id. An older
   * release would write the rows of such records without the schema's columns.
   */
  tableSchemas: 16,
  /** Cluster format 16 allows topics that validate values against their schemas. An older release would store any value. */
  schemaCheck: 16,
  /**
   * Cluster format 17 lets a tenant share topics with another tenant. An older release would reject the other tenant's consumers, and would
   * map the shared topics' names wrongly between the two tenants.
   */
  sharedTopics: 17,
  /**
   * Cluster format 17 lets a tenant have groups from an identity provider, OAuth clients and a connection limit, and lets a tenant be
   * deleted. An older release would ignore all of these.
   */
  tenantLogins: 17,
  /**
   * Cluster format 17 allows a single topic to be restored from a backup. An older release would let clients use the topic before it is
   * complete.
   */
  topicRestores: 17,
  /** Cluster format 17 allows a cluster link into a tenant. An older release would copy the source's topics without the tenant's prefix. */
  tenantLinks: 17,
  /**
   * Cluster format 18 lets brokers compress their streams between zones, and choose such a stream instead of parcels. A record then enters
   * a zone once. An older release could not read those streams. Nothing new is stored.
   */
  cheapStreams: 18,
  /** Cluster format 19 allows `weir.zone.parcels`. An older release would ignore it, and refuse further changes of the topic's settings. */
  topicParcels: 19,
  /** Cluster format 19 allows `remote.storage.enable=true`. An older release would refuse further changes of the topic's settings. */
  tieredTopics: 19,
} as const;
export type FormatFeature = keyof typeof FORMAT_LEVELS;
export const NEWEST_FORMAT = Math.max(...Object.values(FORMAT_LEVELS));

/**
 * An object with a version of the metadata format (the cluster format). For the cluster's metadata, that is the version in use. For a
 * broker, it is the newest version that its release can read.
 */
export interface FormatSource {
  readonly formatLevel: number;
}

/** Whether a cluster must be migrated before this release may write to it. A new cluster, whose log is empty, has no level yet. */
export function needsMigration({ formatLevel, slot }: FormatSource & { readonly slot: number }): boolean {
  return slot > 0 && formatLevel < SERVED_FORMAT;
}

export function allows({ formatLevel }: FormatSource, feature: FormatFeature): boolean {
  return formatLevel >= FORMAT_LEVELS[feature];
}

/**
 * Returns whether the cluster's metadata format is new enough for this kind of bucket. Anything but plain S3 needs a newer format. `store`
 * has the syntax of `object.store`, and "" means the cluster's own bucket.
 */
export function allowsBucket(source: FormatSource, store: string): boolean {
  return store === "" || isPlainS3(store) || allows(source, "clouds");
}

export function formatUpgradeCommand(level: number): string {
  return `weir features upgrade ${FORMAT_FEATURE}=${level}`;
}

/**
 * Returns the error message for a feature that the cluster format does not allow yet. `subject` is a singular noun phrase that begins the
 * message, such as "A share group".
 */
export function describeFormatNeed(feature: FormatFeature, subject: string): string {
  const level = FORMAT_LEVELS[feature];
  return `${subject} needs cluster format ${level}. Run \`${formatUpgradeCommand(level)}\`.`;
}

export function formatLevelOf(features: ReadonlyMap<string, number>): number {
  return features.get(FORMAT_FEATURE) ?? FIRST_FORMAT;
}

/** Throws UnknownRecord if the cluster format is newer than this release can read. */
export function refuseNewerFormat(level: number): void {
  if (level > NEWEST_FORMAT) throw new UnknownRecord(`cluster format ${level}; this release reads up to ${NEWEST_FORMAT}`);
}

/** Returns whether a feature is Weir's own, such as `weir.format`, and not one of Kafka's. */
export function isOwnFeature(name: string): boolean {
  return name.startsWith("weir.");
}
