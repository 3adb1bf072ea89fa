/** The dry run of `weir link create` and `update`: what they would do, and what prevents it. It changes nothing in either cluster. */

import { nonRetryable } from "../../base/trouble.ts";
import { readListings } from "../../client/admin/groups/group-listing.ts";
import { readBounds } from "../../client/admin/groups/partition-bounds.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import { SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import { LINKS } from "../../metadata/links/link-maps.ts";
import { isInScope, listOtherTenants, toLinkPrefix } from "../../metadata/links/link-scope.ts";
import { LINKED_TOPICS } from "../../metadata/topics/copied-topics.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { LinkPlan, LinkProblem } from "../../protocol/links/link-reports.ts";
import { isChosen, matchesPattern } from "../../protocol/links/topic-patterns.ts";
import { toProblem } from "../link-problems.ts";
import type { PlannedLink } from "../link-services.ts";
import { listEscaped } from "../permissions/source-permissions.ts";
import { findRegistryRefusal } from "../schemas/whole-registry.ts";
import type { LinkSources } from "../source/link-sources.ts";
import { findOwnTenants } from "../tenants/own-tenants.ts";
import { checkAccess, checkGroupAccess, checkTransactions, type Translate } from "./check-source.ts";
import type { Findings } from "./findings.ts";
import { type BackfillLimit, countTopics, estimateSeconds, measureRead, readSizes } from "./measure-source.ts";
import { type PermissionsPlanOptions, planPermissions } from "./plan-permissions.ts";
import { checkRoom, planTenants, warnOfOtherTenants } from "./plan-tenants.ts";

export interface PlanOptions extends PermissionsPlanOptions {
  readonly metadata: Pick<ClusterMetadata, "image">;
  readonly sources: Pick<LinkSources, "open" | "refuseFromBesideFile">;
  readonly translate: Translate;
  /** Checks that every broker of this cluster can connect to the link's source cluster. */
  checkReach(link: PlannedLink): Promise<Findings>;
  getBackfillLimit(): BackfillLimit;
}

/**
 * Computes what creating or updating a cluster link would do, and what prevents it. The slow checks, such as measuring the read speed, run
 * only with `isDryRun`. Rejects with a Trouble if the source cluster cannot be queried.
 */
export async function planLink(options: PlanOptions, link: PlannedLink, isDryRun: boolean): Promise<LinkPlan> {
  const { sources, metadata } = options;
  if (link.from !== null && link.from !== LINKS.get(metadata.image, link.name)?.from) sources.refuseFromBesideFile(link.name);
  const source = sources.open(link);
  try {
    return await makePlan(options, link, source, isDryRun);
  } finally {
    source.close();
  }
}

async function makePlan(options: PlanOptions, link: PlannedLink, source: KafkaClient, isDryRun: boolean): Promise<LinkPlan> {
  const [warnings, obstacles]: [LinkProblem[], LinkProblem[]] = [[], []];
  const take = (found: Findings | undefined): void => {
    warnings.push(...(found?.warnings ?? []));
    obstacles.push(...(found?.obstacles ?? []));
  };
  const noteMissing = (error: unknown): undefined => {
    const { message, ...problem } = toProblem(error);
    if (!warnings.some(({ code }) => code === problem.code)) warnings.push({ ...problem, message: `the plan is incomplete: ${message}` });
  };
  const { clusterId, topics: listed } = await source.metadata(null);
  if (!clusterId) throw nonRetryable("source-without-cluster-id", "the source names no cluster id");
  const chosen = listed
    .flatMap(({ name, errorCode }) => (name && errorCode === ErrorCodes.NONE && isChosen(link, name) ? [name] : []))
    .sort();
  const { image } = options.metadata;
  const found = await findOwnTenants(image, link, source, listOtherTenants(image, link));
  const scope = { ...link, tenants: [...(link.tenants ?? []), ...found] };
  const { own = [], foreign = [] } = Object.groupBy(chosen, (name) => (isInScope(image, scope, name) ? "own" : "foreign"));
  const conflicts = new Set(own.filter((name) => isTaken(options, link, name)));
  take({ warnings: [...warnOfChoice(link, chosen, [...conflicts]), ...warnOfOtherTenants(foreign)] });
  const ofRegistry = own.includes(SCHEMAS_TOPIC) ? await findRegistryRefusal(source, image) : undefined;
  take(ofRegistry && { warnings: [ofRegistry] });
  if (own.length > 0) take({ warnings: warnOfLeftSchemas(link, listed, chosen) });
  const wanted = own
    .filter((name) => !conflicts.has(name) && (ofRegistry === undefined || name !== SCHEMAS_TOPIC))
    .map((topic) => ({ topic, partition: 0 }));
  const bounds = await readBounds(source, wanted, noteMissing);
  const topics = [...bounds.topics.values()];
  const permissions = await planPermissions(options, link, source, isDryRun, listOtherTenants(image, scope));
  take(permissions);
  take(link.tenant === undefined ? await planTenants(image, source, permissions.acls, own) : checkRoom(image, topics));
  const listings = await readListings(source, noteMissing);
  const groups = listings.map(({ groupId }) => groupId).sort();
  const sizes = await readSizes(source, topics).catch(noteMissing);
  const records = await countTopics(source, bounds);
  const planned = topics.map(({ name: topic, partitions }) => {
    return { topic, partitions: partitions.length, records: records.get(topic)!, sizeBytes: sizes?.get(topic) ?? null };
  });
  let estimatedSeconds: number | null = null;
  if (isDryRun) {
    take(await options.checkReach({ ...link, sourceClusterId: clusterId }));
    take(await checkAccess(source, link, topics, options.translate).catch(noteMissing));
    take(await checkGroupAccess(source, listings).catch(noteMissing));
    take(await checkTransactions(source).catch(noteMissing));
    const sample = await measureRead(source, bounds).catch(noteMissing);
    estimatedSeconds = estimateSeconds(planned, sample, options.getBackfillLimit());
  }
  const { aclCount, quotaCount } = permissions;
  return { sourceClusterId: clusterId, topics: planned, groups, aclCount, quotaCount, estimatedSeconds, warnings, obstacles };
}

function isTaken({ metadata: { image } }: PlanOptions, link: PlannedLink, name: string): boolean {
  const topic = image.getTopic(name);
  return topic !== undefined && LINKED_TOPICS.get(image, topic.topicId)?.link !== link.name;
}

function warnOfLeftSchemas(
  link: PlannedLink,
  listed: readonly { readonly name: string | null }[],
  chosen: readonly string[],
): LinkProblem[] {
  const topic = toLinkPrefix(link) + SCHEMAS_TOPIC;
  if (chosen.includes(topic) || !listed.some(({ name }) => name === topic)) return [];
  const message = `the source's ${SCHEMAS_TOPIC} is not copied, so this cluster's registry may lack the schemas of the copied records, or have others with their ids`;
  return [{ code: "schemas-not-copied", message, remedy: `link ${SCHEMAS_TOPIC} too, or use weir schema import` }];
}

function warnOfChoice(link: PlannedLink, chosen: readonly string[], conflicts: readonly string[]): LinkProblem[] {
  const warnings: LinkProblem[] = [];
  const idle = (link.topics.length === 0 ? ["*"] : link.topics).filter(
    (pattern) => !chosen.some((name) => matchesPattern(toLinkPrefix(link) + pattern, name)),
  );
  if (idle.length > 0) {
    const remedy = "check the patterns, and that the link has DESCRIBE on the source's topics";
    warnings.push({ code: "no-topic-matches", message: `no topic of the source matches ${listEscaped(idle)} yet`, remedy });
  }
  if (conflicts.length > 0) {
    const message = `this cluster has other topics with these names, so they are not copied: ${listEscaped(conflicts)}`;
    warnings.push({ code: "name-conflict", message, remedy: "delete them here, exclude them, or use weir link resync" });
  }
  return warnings;
}
