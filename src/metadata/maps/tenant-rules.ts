/** Rules for tenants, such as the partition limit. A broker checks them for the message, and the controller again to decide. */
import type { ConfigChange, ImageView } from "../cluster-metadata.ts";
import { OwnResourceType } from "../own-resources.ts";
import type { ResourceSource } from "./metadata-map.ts";
import { findTenantOfName, listTenants, TENANTS, type Tenant, toTenantPrefix } from "./tenants.ts";

/** An image or a draft. */
type RuleSource = ResourceSource & Pick<ImageView, "topics" | "hiddenTopics" | "countTenantPartitions">;

/** Kafka's ConfigResource.Type. */
const GROUP_SETTINGS = 32;

/** Something with the prefix of a tenant that does not exist yet. */
export interface Obstacle {
  /** "the topic shop.orders" */
  readonly what: string;
  /** False: it belongs to a principal, which would lose its permissions and see other names. */
  readonly isAdoptable: boolean;
}

/** Why the topic's tenant may not have `addedCount` more partitions. */
export function findPartitionExcess(source: RuleSource, topic: string, addedCount: number): string | undefined {
  const tenant = findTenantOfName(source, topic);
  const limit = tenant?.limits.partitions;
  if (tenant === undefined || limit === undefined) return undefined;
  const count = source.countTenantPartitions(tenant.name);
  if (count + addedCount <= limit) return undefined;
  const remedy = `Delete topics, or ask an operator for: weir tenant set ${tenant.name} --partitions ${count + addedCount}`;
  return `The tenant ${tenant.name} has ${count} of at most ${limit} partitions, so ${addedCount} more cannot be created. ${remedy}`;
}

/** Whether the change would create a tenant that has an obstacle. */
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

/** The layouts are those of `security/credential-store.ts`, `security/acl-store.ts` and `security/token-store.ts`. */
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
  // A member could undelete it.
  for (const { name } of source.hiddenTopics()) yield ["the deleted topic", name];
  for (const groupId of source.configuredResources(GROUP_SETTINGS)) yield ["the group", groupId];
}
