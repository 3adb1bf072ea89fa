/**
 * Decides which tenants a cluster link may change. A link that copies into one tenant (`Link.tenant`) changes only that tenant.
 *
 * Any other link may change what belongs to no tenant. It may also change the tenants in `Link.tenants`, and those that its topic patterns
 * name by their prefix. For example, a pattern that begins with `shop.` includes the tenant `shop`.
 */
import type { ImageView } from "../cluster-metadata.ts";
import type { ConfigSource, ResourceSource } from "../maps/metadata-map.ts";
import { findTenantOfName, listLiveTenants, toTenantPrefix } from "../maps/tenants.ts";
import { LINKED_TOPICS } from "../topics/copied-topics.ts";
import type { Link } from "./link-maps.ts";

export type LinkScope = Pick<Link, "tenant" | "tenants" | "topics">;

/** Returns the prefix that the link adds to the names that it copies, such as `shop.`. It is empty for a link without a tenant. */
export function toLinkPrefix({ tenant }: Pick<Link, "tenant">): string {
  return tenant === undefined ? "" : toTenantPrefix(tenant);
}

export function isOwnTenant(link: LinkScope, tenant: string): boolean {
  if (link.tenant !== undefined) return link.tenant === tenant;
  return link.tenants?.includes(tenant) === true || link.topics.some((pattern) => pattern.startsWith(toTenantPrefix(tenant)));
}

/**
 * Returns whether a cluster link may change the topic, group or user with this name, which depends on the tenant that owns the name. `name`
 * includes any tenant prefix, as in `shop.orders`.
 */
export function isInScope(source: ConfigSource, link: LinkScope, name: string): boolean {
  const tenant = findTenantOfName(source, name)?.name;
  return tenant === undefined ? link.tenant === undefined : isOwnTenant(link, tenant);
}

/**
 * Lists the tenants whose ACLs and quotas a cluster link must not change. Deleted tenants are left out, because no ACL or quota can affect
 * them.
 */
export function listOtherTenants(source: ResourceSource, link: LinkScope): string[] {
  return listLiveTenants(source).flatMap(({ name }) => (isOwnTenant(link, name) ? [] : name));
}

type Prefixes = ReadonlySet<string | undefined>;

/**
 * Caches each cluster link's possible tenant names, such as `shop` for the topic `shop.orders`. The outer key is an object that is replaced
 * whenever the state of any linked topic changes, so such a change empties the cache. That may never happen. So only links with topics have
 * an entry, and a link that was only planned leaves nothing behind.
 */
const TOPIC_PREFIXES = new WeakMap<object, ReadonlyMap<string, Prefixes>>();
const NO_PREFIXES: Prefixes = new Set();

function collectTopicPrefixes(image: ImageView): ReadonlyMap<string, Prefixes> {
  const byLink = new Map<string, Set<string | undefined>>();
  for (const topicId of LINKED_TOPICS.resources(image)) {
    const link = LINKED_TOPICS.get(image, topicId)?.link;
    if (link !== undefined) byLink.getOrInsertComputed(link, () => new Set()).add(image.getTopicById(topicId)?.tenantName);
  }
  return byLink;
}

/** Returns the possible tenant names among the topics of a cluster link, such as `shop` for the topic `shop.orders`. */
export function listTopicPrefixes(image: ImageView, link: string): Prefixes {
  return TOPIC_PREFIXES.getOrInsertComputed(LINKED_TOPICS.getToken(image), () => collectTopicPrefixes(image)).get(link) ?? NO_PREFIXES;
}
