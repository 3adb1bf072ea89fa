/**
 * Which tenants a cluster link may change. A link with a tenant changes nothing else. A link without one changes what belongs to no tenant,
 * and the tenants that are its own: those in `Link.tenants`, and those whose prefix begins one of its patterns.
 */
import type { ConfigSource, ResourceSource } from "../maps/metadata-map.ts";
import { findTenantOfName, TENANTS, toTenantPrefix } from "../maps/tenants.ts";
import type { Link } from "./link-maps.ts";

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

export function listOtherTenants(source: ResourceSource, link: LinkScope): string[] {
  return [...TENANTS.resources(source)].filter((tenant) => !isOwnTenant(link, tenant)).sort();
}
