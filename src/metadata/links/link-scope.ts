/**
 * Which tenants a cluster link may change. A link with a tenant changes nothing else. A link without one changes what belongs to no tenant,
 * and the tenants that are its own: those in `Link.tenants`, and those whose prefix begins one of its patterns.
 */
import type { ImageView } from "../cluster-metadata.ts";
import type { ConfigSource, ResourceSource } from "../maps/metadata-map.ts";
import { findTenantOfName, listLiveTenants, toTenantPrefix, tryReadTenantName } from "../maps/tenants.ts";
import { LINKED_TOPICS, type Link, listLinkedTopics } from "./link-maps.ts";

export type LinkScope = Pick<Link, "tenant" | "tenants" | "topics">;

/** What the link puts before the names of its source. */
export function toLinkPrefix({ tenant }: Pick<Link, "tenant">): string {
  return tenant === undefined ? "" : toTenantPrefix(tenant);
}

export function isOwnTenant(link: LinkScope, tenant: string): boolean {
  if (link.tenant !== undefined) return link.tenant === tenant;
  return link.tenants?.includes(tenant) === true || link.topics.some((pattern) => pattern.startsWith(toTenantPrefix(tenant)));
}

/** For the stored name of a topic, group or user. */
export function isInScope(source: ConfigSource, link: LinkScope, name: string): boolean {
  const tenant = findTenantOfName(source, name)?.name;
  return tenant === undefined ? link.tenant === undefined : isOwnTenant(link, tenant);
}

/** A deleted tenant has nothing that an ACL or a quota could reach. */
export function listOtherTenants(source: ResourceSource, link: LinkScope): string[] {
  return listLiveTenants(source).flatMap(({ name }) => (isOwnTenant(link, name) ? [] : name));
}

/** By the token of the linked topics, and then by link. */
const TOPIC_PREFIXES = new WeakMap<object, Map<string, ReadonlySet<string | undefined>>>();

/** What the names of the link's topics have before their first dot. A tenant of such a name has topics of the link. */
export function listTopicPrefixes(image: ImageView, link: string): ReadonlySet<string | undefined> {
  const readPrefix = (topicId: string) => tryReadTenantName(image.getTopicById(topicId)?.name ?? "");
  const byLink = TOPIC_PREFIXES.getOrInsertComputed(LINKED_TOPICS.getToken(image), () => new Map());
  return byLink.getOrInsertComputed(link, () => new Set(listLinkedTopics(image, link).keys().map(readPrefix)));
}
