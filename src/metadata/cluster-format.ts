/**
 * The level of Weir's own stored formats, and what it takes to raise it.
 *
 * The level is the feature `weir.format` of the metadata log, 1 when it is absent. The record `cluster-format` sets it, and a release that does not know the record
 * refuses the log, as one does that does not know the level. A new cluster begins with the newest level. In an older one the registration of a second node id raises it,
 * and so do the first ACL and an operator. Until then a cluster of one can go back to an earlier release.
 */
import { isPlainS3 } from "../objectstore/kinds/plain-s3.ts";
import { UnknownRecord } from "./records.ts";

export const FORMAT_FEATURE = "weir.format";
export const FIRST_FORMAT = 1;

/** The first level at which the cluster may store what a feature needs. New features share one level (`cluster/releases.ts`). */
export const FORMAT_LEVELS = {
  /** Several brokers: records 18 to 21 and the entity `member`. */
  members: 2,
  /** ACLs, which an older release would not check. */
  acls: 3,
  /** Merged objects, log compaction and forks: records 22 to 25. */
  merging: 4,
  /** Undoing log compaction: records 26 to 28. An older release would also tell readers of aborted transactions whose markers are gone. */
  uncleaned: 5,
  /** Remote sides, suspicions, takeovers and retired WALs: records 29 to 34. */
  sides: 6,
  /** Marks of brokers and pins of partitions, which an older release would not obey. Balancing by load needs them. */
  balance: 7,
  /** Relaying, `parcels/` objects and the zone settings of topics. */
  zones: 8,
  /** `__share_group_state`, and the records of share groups and streams groups, which an older release would drop. */
  queues: 9,
  /** Weir's own `_schemas`, and topics that demand schemas, which an older release would not protect. */
  registry: 10,
  /** Pages, settled counts and hidden forks: records from 35 on. An older release would delete the members of pages as orphans. */
  pages: 11,
  /** Parcels in the buckets of `zone.buckets`. An older release could not read their references, and would not sweep those buckets. */
  zoneParcels: 12,
  /** Links. An older release would append to their topics, and would not expect storage entries that cover the gap before their batch. */
  links: 13,
  /** Iceberg tables. An older release would run no jobs for them, and would delete records that a table lacks. */
  tables: 14,
  /** Sides and parcels in a bucket that an older release cannot open, so that it could neither take over those WALs nor read those parcels. */
  clouds: 15,
  /** Tenants and ACLs for groups. An older release would not keep members inside, and would not obey the DENY of a group. */
  tenants: 16,
  /** The subject of a table's records without a schema id. An older release would write rows without their columns. */
  tableSchemas: 16,
  /** Topics that check values against their schemas. An older release would store any value. */
  schemaCheck: 16,
  /** Topics that a tenant shares with another one. An older release would reject their readers, and would rename them wrongly. */
  sharedTopics: 17,
  /** A tenant's groups, OAuth clients and connection limit, and its deletion. An older release would ignore them all. */
  tenantLogins: 17,
  /** A topic that is being restored from a backup. An older release would let clients read and write it. */
  topicRestores: 17,
  /** A link with a tenant. An older release would copy its source without the prefix. */
  tenantLinks: 17,
} as const;
export type FormatFeature = keyof typeof FORMAT_LEVELS;
export const NEWEST_FORMAT = Math.max(...Object.values(FORMAT_LEVELS));

/** An image or a draft, or a member, which has the newest level that its release reads. */
export interface FormatSource {
  readonly formatLevel: number;
}

export function allows({ formatLevel }: FormatSource, feature: FormatFeature): boolean {
  return formatLevel >= FORMAT_LEVELS[feature];
}

/** Whether the metadata log may name a bucket. `store` is in the syntax of `object.store`, or "" for the cluster's. */
export function allowsBucket(source: FormatSource, store: string): boolean {
  return store === "" || isPlainS3(store) || allows(source, "clouds");
}

export function formatUpgradeCommand(level: number): string {
  return `weir features upgrade ${FORMAT_FEATURE}=${level}`;
}

/** The refusal of a feature that the format does not allow yet. `subject` begins the sentence, and is singular. */
export function describeFormatNeed(feature: FormatFeature, subject: string): string {
  const level = FORMAT_LEVELS[feature];
  return `${subject} needs cluster format ${level}. Run \`${formatUpgradeCommand(level)}\`.`;
}

export function formatLevelOf(features: ReadonlyMap<string, number>): number {
  return features.get(FORMAT_FEATURE) ?? FIRST_FORMAT;
}

/** Throws UnknownRecord for a level that only newer releases obey. */
export function refuseNewerFormat(level: number): void {
  if (level > NEWEST_FORMAT) throw new UnknownRecord(`cluster format ${level}; this release reads up to ${NEWEST_FORMAT}`);
}

const TOPIC_SETTING_FEATURES: Readonly<Record<string, FormatFeature>> = {
  "weir.zone": "zones",
  "weir.zone.relay": "zones",
  "weir.balance": "balance",
  "weir.schema.registry": "registry",
  "weir.schema.check": "schemaCheck",
  ...Object.fromEntries(["", ".name", ".interval.ms", ".history.ms", ".retention.ms"].map((end) => [`weir.table${end}`, "tables"])),
  ...Object.fromEntries(["key.schema", "key.message", "value.schema", "value.message"].map((end) => [`weir.table.${end}`, "tableSchemas"])),
  "confluent.key.schema.validation": "registry",
  "confluent.key.subject.name.strategy": "registry",
  "confluent.value.schema.validation": "registry",
  "confluent.value.subject.name.strategy": "registry",
};

/** A broker of an earlier release would not obey such a setting, and would refuse every further change of the topic's settings. */
export function findTopicFormatError(source: FormatSource, configs: ReadonlyMap<string, string>): string | undefined {
  const found = Object.entries(TOPIC_SETTING_FEATURES).find(([name, feature]) => configs.has(name) && !allows(source, feature));
  return found && describeFormatNeed(found[1], found[0]);
}

/** Kafka has no such features. */
export function isOwnFeature(name: string): boolean {
  return name.startsWith("weir.");
}
