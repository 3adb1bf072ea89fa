/**
 * Tenants. The tenant `shop` has every topic, group, transactional id and user whose stored name begins with `shop.`, and each principal
 * `User:shop.NAME` is its member. An entry is JSON, so a field keeps its name and its meaning. A deleted tenant keeps a closed entry until
 * an operator releases its name. A certificate or a token may outlive its tenant, and must not become an ordinary user then.
 */
import { OwnResourceType } from "../own-resources.ts";
import { type ConfigSource, MetadataMap, type ResourceSource } from "./metadata-map.ts";

/** A missing limit means none. The rates and the request time hold for each broker, as Kafka's quotas do. */
export interface TenantLimits {
  readonly partitions?: number | undefined;
  readonly produceBytesPerSecond?: number | undefined;
  readonly fetchBytesPerSecond?: number | undefined;
  /** As Kafka's `request_percentage`. */
  readonly requestPercentage?: number | undefined;
  /** On each broker. */
  readonly connections?: number | undefined;
}

export interface Tenant {
  readonly name: string;
  /** Principals, such as `User:shop.alice` or `Group:shop-admins`. They may do everything inside the tenant. */
  readonly admins: readonly string[];
  readonly limits: TenantLimits;
  /** Its members cannot log in, and have no permissions. Its data stays. */
  readonly isClosed: boolean;
  /** Its creation was allowed to take over topics and groups that had the prefix already. */
  readonly adopts?: boolean;
  /** Patterns of the identity provider's groups and OAuth clients that belong to it (`security/tenants/assigned-names.ts`). */
  readonly groups?: readonly string[];
  readonly clients?: readonly string[];
  /** It is also closed. Only its name is left. */
  readonly isDeleted?: boolean;
}

export const TENANT_NAME = /^[a-z0-9]{1,32}$/;
const USER = "User:";

/** By name. */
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

/** The tenant that a stored name would belong to, if it existed. */
export function tryReadTenantName(storedName: string): string | undefined {
  const dot = storedName.indexOf(".");
  return dot > 0 ? storedName.slice(0, dot) : undefined;
}

/** The name of the user in `User:NAME`. Undefined for other principals. */
export function tryReadUserName(principal: string): string | undefined {
  return principal.startsWith(USER) ? principal.slice(USER.length) : undefined;
}

/** The tenant whose member a principal would be, if it existed. */
export function tryReadMemberTenant(principal: string): string | undefined {
  return tryReadTenantName(tryReadUserName(principal) ?? "");
}

/** For the stored name of a topic, group, transactional id or user. `source` is an image, or a draft in which no tenant has changed. */
export function findTenantOfName(source: ConfigSource, storedName: string): Tenant | undefined {
  const name = tryReadTenantName(storedName);
  return name === undefined ? undefined : TENANTS.get(source, name);
}

/** Empty: the name belongs to no tenant. */
export function findNamePrefix(source: ConfigSource, storedName: string): string {
  const tenant = findTenantOfName(source, storedName);
  return tenant === undefined ? "" : toTenantPrefix(tenant.name);
}

export function findTenantOfMember(source: ConfigSource, principal: string): Tenant | undefined {
  return findTenantOfName(source, tryReadUserName(principal) ?? "");
}

/** In order of name. The deleted ones are included, because their principals must stay locked out. */
export function listTenants(source: ResourceSource): Tenant[] {
  return [...TENANTS.resources(source)].sort().flatMap((name) => TENANTS.get(source, name) ?? []);
}

/** What users are shown: `listTenants` without the deleted ones. */
export function listLiveTenants(source: ResourceSource): Tenant[] {
  return listTenants(source).filter(({ isDeleted }) => isDeleted !== true);
}
