/**
 * The rules for tenants, such as the partition limit. A broker checks them first, to give the client a helpful error message. The
 * controller checks them again, and its result decides.
 */
import type { ConfigChange, ImageView } from "../cluster-metadata.ts";
import { OwnResourceType } from "../own-resources.ts";
import type { ResourceSource } from "./metadata-map.ts";
import { findTenantOfName, listTenants, TENANTS, type Tenant, toTenantPrefix } from "./tenants.ts";

/**
 * The read access to the cluster's metadata that is needed to check tenants' names and limits. It works on both committed metadata and
 * metadata with pending changes.
 */
type RuleSource = ResourceSource & Pick<ImageView, "topics" | "hiddenTopics" | "countTenantPartitions">;

/** The value of Kafka's ConfigResource.Type for the configs of consumer groups and other client groups. */
const GROUP_SETTINGS = 32;

/** An existing topic, group or principal that blocks the creation of a tenant, because its name already has the tenant's prefix. */
export interface Obstacle {
  /** Names the existing topic, group or principal that blocks a new tenant, for an error message. Example: `the topic "shop.orders"`. */
  readonly what: string;
  /**
   * Whether the new tenant can adopt the blocking name on request. That is true for a topic or group, and false for a principal. An
   * existing principal cannot join a tenant, because it would lose its permissions and see topics and groups under other names.
   */
  readonly isAdoptable: boolean;
}

/** Returns an error message if `addedCount` more partitions would exceed the limit of the topic's tenant. */
export function findPartitionExcess(source: RuleSource, topic: string, addedCount: number): string | undefined {
  const tenant = findTenantOfName(source, topic);
  const limit = tenant?.limits.partitions;
  if (tenant === undefined || limit === undefined) return undefined;
  const count = source.countTenantPartitions(tenant.name);
  if (count + addedCount <= limit) return undefined;
  const remedy = `Delete topics, or ask an operator for: weir tenant set ${tenant.name} --partitions ${count + addedCount}`;
  return `The tenant ${tenant.name} has ${count} of at most ${limit} partitions, so ${addedCount} more cannot be created. ${remedy}`;
}

/**
 * Returns whether a config change would create a tenant whose prefix is already in use, such as `shop.` for the tenant `shop`. A principal
 * with that prefix always blocks the creation. A topic or group with that prefix blocks it unless the tenant is set to adopt existing ones.
 */
export function isTenantObstructed(source: RuleSource, { resource, sets }: ConfigChange): boolean {
  if (resource.kind === "topic" || resource.type !== OwnResourceType.TENANT) return false;
  const created = sets.flatMap(({ expected, value }) => (expected === undefined && value ? (TENANTS.layout.codec.parse(value) ?? []) : []));
  return created.some((tenant) => findObstacle(source, tenant) !== undefined);
}

export function findObstacle(source: RuleSource, { name, adopts }: Tenant): Obstacle | undefined {
  const prefix = toTenantPrefix(name);
  for (const [what, principal] of listPrincipals(source, name))
    if (principal.startsWith(`User:${prefix}`)) return { what: `${what} ${JSON.stringify(principal)}`, isAdoptable: false };
  if (adopts === true) return undefined;
  for (const [what, each] of listNames(source))
    if (each.startsWith(prefix)) return { what: `${what} ${JSON.stringify(each)}`, isAdoptable: true };
  return undefined;
}

/**
 * Yields every principal that has a stored password, ACL or delegation token, or that administers a tenant other than `tenant`. Each
 * principal is paired with a phrase for error messages that says where it was found, such as "an ACL of".
 */
function* listPrincipals(source: RuleSource, tenant: string): Generator<readonly [what: string, principal: string]> {
  const { USER, ACL, DELEGATION_TOKEN } = OwnResourceType;
  for (const user of source.configuredResources(USER)) yield ["a password of", `User:${user}`];
  for (const resource of source.configuredResources(ACL))
    for (const entry of source.getConfigs(ACL, resource)?.keys() ?? []) yield ["an ACL of", entry.split(":").slice(3).join(":")];
  for (const tokenId of source.configuredResources(DELEGATION_TOKEN)) {
    const { owner = "" } = JSON.parse(source.getConfigs(DELEGATION_TOKEN, tokenId)?.get("token") ?? "{}") as { owner?: string };
    yield ["a delegation token of", owner];
  }
  for (const { name, admins } of listTenants(source))
    if (name !== tenant) for (const admin of admins) yield [`an administrator of the tenant ${name},`, admin];
}

function* listNames(source: RuleSource): Generator<readonly [what: string, name: string]> {
  for (const { name } of source.topics()) yield ["the topic", name];
  // A deleted topic can still be restored for a while (`weir topic undelete`). If its name has a new tenant's prefix, it blocks the
  // creation of that tenant, because the tenant's users could restore it.
  for (const { name } of source.hiddenTopics()) yield ["the deleted topic", name];
  for (const groupId of source.configuredResources(GROUP_SETTINGS)) yield ["the group", groupId];
}
