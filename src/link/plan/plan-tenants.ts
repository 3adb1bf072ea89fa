/**
 * The tenant checks in the dry run of a cluster link. They find tenants that the source cluster lacks, and check that the source's topics
 * fit the limits of the link's tenant.
 */

import type { KafkaClient, TopicInfo } from "../../client/kafka-client.ts";
import { tryReadTenantName } from "../../config/topics/tenant-names.ts";
import { MAX_TOPIC_NAME_LENGTH } from "../../config/topics/topic-names.ts";
import type { ImageView } from "../../metadata/cluster-metadata.ts";
import type { ConfigSource } from "../../metadata/maps/metadata-map.ts";
import { findPartitionExcess } from "../../metadata/maps/tenant-rules.ts";
import { TENANTS } from "../../metadata/maps/tenants.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import type { Acl } from "../../security/acl.ts";
import { describeMissingTenants, readSourceTenants, tryReadMembership } from "../permissions/missing-tenants.ts";
import { listEscaped } from "../permissions/source-permissions.ts";
import { describeOtherTenantsTopic } from "../tenants/own-tenants.ts";
import type { Findings } from "./findings.ts";

export function warnOfOtherTenants(topics: readonly string[]): LinkProblem[] {
  if (topics.length === 0) return [];
  const message = `these topics are not copied, because they would belong to tenants that the source lacks: ${listEscaped(topics)}`;
  return [{ ...describeOtherTenantsTopic(topics[0]!), message }];
}

/**
 * Checks that the topics fit the name length and the partition limit of the link's tenant. If not, the link is not created at all, because
 * an application cannot move with only some of its topics.
 */
export function checkRoom(image: ImageView, topics: readonly TopicInfo[]): Findings {
  const obstacles: LinkProblem[] = [];
  const long = topics.map(({ name }) => name).filter((name) => name.length > MAX_TOPIC_NAME_LENGTH);
  if (long.length > 0) {
    const message = `these names have more than ${MAX_TOPIC_NAME_LENGTH} characters with the tenant's prefix: ${listEscaped(long)}`;
    obstacles.push({
      code: "topic-name-too-long",
      message,
      remedy: "choose a tenant with a shorter name, or leave them out with --exclude",
    });
  }
  const added = topics.reduce(
    (sum, { name, partitions }) => sum + Math.max(0, partitions.length - (image.getTopic(name)?.partitionCount ?? 0)),
    0,
  );
  const excess = added === 0 ? undefined : findPartitionExcess(image, topics[0]!.name, added);
  if (excess !== undefined) obstacles.push({ code: "tenant-partitions-exceeded", message: excess });
  return { obstacles };
}

/**
 * Finds the tenants that the source's topics and ACLs belong to, and reports those that exist in only one of the two clusters. Rejects with
 * a Trouble.
 */
export async function planTenants(
  image: ConfigSource,
  source: KafkaClient,
  acls: readonly Acl[],
  topics: readonly string[],
): Promise<Findings> {
  const ofMembers = new Set(acls.map(tryReadMembership));
  const prefixes = [...new Set([...ofMembers, ...topics.map(tryReadTenantName)])].filter((name) => name !== undefined).sort();
  const there = await readSourceTenants(source, prefixes);
  const isHere = (name: string): boolean => TENANTS.get(image, name) !== undefined;
  const missing = new Set(prefixes.filter((name) => there.has(name) && !isHere(name)));
  const [withoutAcls, onlyHere] = [[...missing.difference(ofMembers)], prefixes.filter((name) => isHere(name) && !there.has(name))];
  const warnings: LinkProblem[] = [];
  if (withoutAcls.length > 0) {
    const message = `this cluster lacks these tenants of the source, so their topics and members would be ordinary ones here: ${listEscaped(withoutAcls)}`;
    warnings.push({ code: "topics-without-tenant", message, remedy: "create each with `weir tenant create`, or exclude its topics" });
  }
  if (onlyHere.length > 0) {
    const message = `the source shows no such tenants, and these tenants here get its topics and principals with their prefix: ${listEscaped(onlyHere)}`;
    warnings.push({ code: "tenants-adopt-copies", message, remedy: "exclude the topics that are not theirs" });
  }
  return { warnings, obstacles: describeMissingTenants(missing.intersection(ofMembers) as Set<string>) };
}
