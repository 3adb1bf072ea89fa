/**
 * The tenants of the cluster. The tenant `shop` owns every topic, group, transactional id and user whose stored name begins with `shop.`.
 * Each principal `User:shop.NAME` is one of its members. A tenant is stored as JSON, so a field must never change its name or its meaning.
 *
 * A deleted tenant stays in the metadata, with logins disabled, until an operator releases its name. A certificate or a token may outlive
 * its tenant, and its holder must not then become an ordinary user outside all tenants.
 *
 * Topics, connections and schema versions each have a field `tenantName`, which is derived once from their name and never changes. But any
 * metadata log entry can create or remove the tenant with that name. So callers must not cache the result of `findTenant`.
 */

import { tryReadTenantName, tryReadUserName } from "../../config/topics/tenant-names.ts";
import { OwnResourceType } from "../own-resources.ts";
import { type ConfigSource, MetadataMap, type ResourceSource } from "./metadata-map.ts";

/** The limits of a tenant. An absent field means no limit. The byte rates and the request time apply per broker, as Kafka's quotas do. */
export interface TenantLimits {
  readonly partitions?: number | undefined;
  readonly produceBytesPerSecond?: number | undefined;
  readonly fetchBytesPerSecond?: number | undefined;
  /** The share of a broker's request handling time that the tenant may use, in percent, like Kafka's quota `request_percentage`. */
  readonly requestPercentage?: number | undefined;
  /** The maximum number of connections that the tenant may have to each broker. */
  readonly connections?: number | undefined;
}

export interface Tenant {
  readonly name: string;
  /** The tenant's administrators, such as `User:shop.alice` or `Group:shop-admins`. They may do everything inside the tenant. */
  readonly admins: readonly string[];
  readonly limits: TenantLimits;
  /** If true, the tenant's users cannot log in and have no permissions. The tenant's data is kept. */
  readonly isClosed: boolean;
  /** If true, the tenant was allowed to take over existing topics and groups with its prefix when it was created. */
  readonly adopts?: boolean;
  /** Name patterns for user groups of the single sign-on provider. A group whose name matches belongs to this tenant. */
  readonly groups?: readonly string[];
  readonly clients?: readonly string[];
  /** If true, the tenant was deleted, and stays in the metadata only to reserve its name. `isClosed` is then true as well. */
  readonly isDeleted?: boolean;
}

export const TENANT_NAME = /^[a-z0-9]{1,32}$/;

/** Maps a tenant's name to the tenant's settings, such as its limits and administrators. */
export const TENANTS = new MetadataMap<string, Tenant>({
  type: OwnResourceType.TENANT,
  resource: String,
  name: () => "entry",
  codec: { format: (tenant) => JSON.stringify(tenant), parse: (text) => JSON.parse(text) as Tenant },
  keepsParsed: true,
});

export function toTenantPrefix(tenant: string): string {
  return `${tenant}.`;
}

/**
 * Returns the tenant with this name, or undefined if there is none. The lookup uses a cache that does not notice changes to a draft of the
 * metadata. So `source` must be a finished metadata image, or a draft in which no tenant has changed.
 */
export function findTenant(source: ConfigSource, tenantName: string | undefined): Tenant | undefined {
  return tenantName === undefined ? undefined : TENANTS.get(source, tenantName);
}

/**
 * Returns the tenant that owns this name of a topic, group, transactional id or user. Nothing of that name needs to exist yet. `storedName`
 * includes the tenant's prefix, as in `shop.orders`.
 */
export function findTenantOfName(source: ConfigSource, storedName: string): Tenant | undefined {
  return findTenant(source, tryReadTenantName(storedName));
}

/** Returns the prefix of the tenant that owns this name, such as `shop.`. The result is empty if no tenant owns the name. */
export function findNamePrefix(source: ConfigSource, storedName: string): string {
  const tenant = findTenantOfName(source, storedName);
  return tenant === undefined ? "" : toTenantPrefix(tenant.name);
}

export function findTenantOfMember(source: ConfigSource, principal: string): Tenant | undefined {
  return findTenantOfName(source, tryReadUserName(principal) ?? "");
}

/** Lists all tenants in order of name. Deleted tenants are included, because their principals must stay locked out. */
export function listTenants(source: ResourceSource): Tenant[] {
  return [...TENANTS.resources(source)].sort().flatMap((name) => TENANTS.get(source, name) ?? []);
}

/** Lists the tenants that are not deleted, in order of name. This is the list to show to users. */
export function listLiveTenants(source: ResourceSource): Tenant[] {
  return listTenants(source).filter(({ isDeleted }) => isDeleted !== true);
}
