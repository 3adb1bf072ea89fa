/**
 * Plans how a new tenant takes over (adopts) the existing resources whose names have its prefix. It finds those resources in the metadata
 * log and the schema registry. It also finds the stored names whose meaning would change. Consumer groups, transactions and connections are
 * spread over the brokers, so `client/admin/tenants/tenant-adoption.ts` adds those.
 */
import { readTableMode, readTableName, TABLE_NAME_SETTING } from "../../../config/tables/topic-table.ts";
import type { ImageView, TopicView } from "../../../metadata/cluster-metadata.ts";
import { TABLE_BINDINGS } from "../../../metadata/maps/table-bindings.ts";
import { findNamePrefix, findTenantOfMember, type Tenant, toTenantPrefix } from "../../../metadata/maps/tenants.ts";
import { findCopy } from "../../../metadata/topics/copied-topics.ts";
import { ConfigResourceType } from "../../../protocol/config-resource.ts";
import { type AdoptionFinding, type AdoptionPlan, joinPlans, listSorted } from "../../../protocol/tenants/adoption.ts";
import { type Acl, EVERY_USER, PatternType, Permission, WILDCARD } from "../../../security/acl.ts";
import { readAcls } from "../../../security/acl-store.ts";
import { AclResource } from "../../../security/authorizer.ts";
import { readQuotas } from "../../../security/quota-entity.ts";
import { findSharing, isSharedOperation } from "../../../security/tenants/shared-topics.ts";
import { NAME_SETTING } from "../../../share/dead-letters/letter-targets.ts";
import type { ApiServices } from "../../services.ts";
import { isPlacementSetting } from "../placement.ts";
import { planSubjects } from "./plan-subjects.ts";

type Part = Partial<AdoptionPlan>;

const NAMED_RESOURCES: readonly number[] = [AclResource.TOPIC, AclResource.GROUP, AclResource.TRANSACTIONAL_ID];

export async function planAdoption(services: Pick<ApiServices, "config" | "metadata" | "registry">, tenant: Tenant): Promise<AdoptionPlan> {
  const { image } = services.metadata;
  const prefix = toTenantPrefix(tenant.name);
  const topics = [...image.topics()].filter(({ name }) => name.startsWith(prefix));
  const acls = [...readAcls(image)];
  return joinPlans([
    planTopics(image, tenant, topics),
    ...topics.map((topic) => planTable(image, tenant.name, topic)),
    await planSubjects(services, tenant, acls),
    planGroupSettings(image, prefix),
    planPermissions(image, acls, prefix),
  ]);
}

/** Builds one warning that lists all of `names`, such as the affected topics. The result is empty if there are no names. */
function findingOf(code: string, names: readonly string[], what: string, remedy: string): AdoptionFinding[] {
  return names.length === 0 ? [] : [{ code, message: `${what}: ${listSorted(names)}.`, remedy }];
}

function planTopics(image: ImageView, { name: tenant, limits }: Tenant, topics: readonly TopicView[]): Part {
  const prefix = toTenantPrefix(tenant);
  const deleted = new Set([...image.hiddenTopics()].map(({ name }) => name).filter((name) => name.startsWith(prefix)));
  const count = image.countTenantPartitions(tenant);
  const message = `The topics have ${count} partitions, and the limit is ${limits.partitions}. Nobody could add a topic, not even Kafka Streams or a link.`;
  const namesOf = (isFound: (topic: TopicView) => boolean) => topics.filter(isFound).map(({ name }) => name);
  return {
    adopted: [
      ...topics.map(({ name }) => ({ kind: "topic" as const, name })),
      ...[...deleted].flatMap((name) => (image.getTopic(name) === undefined ? { kind: "deleted topic" as const, name } : [])),
    ],
    conflicts: count > (limits.partitions ?? count) ? [{ code: "partitions-over-limit", message, remedy: "Choose a higher limit." }] : [],
    warnings: [
      ...findingOf(
        "topics-without-short-name",
        namesOf(({ name }) => /^\.{0,2}$/.test(name.slice(prefix.length))),
        "Members cannot name these topics, because the rest after the prefix is no valid name",
        "Fork each under another name.",
      ),
      ...findingOf(
        "topics-linked",
        namesOf(({ topicId }) => findCopy(image, topicId) !== undefined),
        `Links keep matching stored names, so the tenant also gets each new topic ${prefix}* that they copy, within its limit. They copy`,
        "Exclude the topics that are not the tenant's from those links.",
      ),
      ...findingOf(
        "topics-placed",
        namesOf(({ configs }) => [...configs.keys()].some(isPlacementSetting)),
        "Setting weir.zone* or weir.balance will need ALTER_CONFIGS on the cluster, also for users who are no members. These topics have one",
        "Let an operator change these settings.",
      ),
    ],
  };
}

function planTable(image: ImageView, tenant: string, topic: TopicView): Part {
  const bound = TABLE_BINDINGS.get(image, topic.topicId)?.name;
  const name = readTableMode(topic.configs) === undefined ? bound : readTableName(topic);
  if (name === undefined) return {};
  const adopted = [{ kind: "table" as const, name }];
  if (name.startsWith(`${tenant}_`)) return { adopted };
  const lacks = `The table ${name} of the topic ${topic.name} does not begin with ${tenant}_`;
  const finding = { code: "table-name-outside", remedy: `Set ${TABLE_NAME_SETTING} to a name that begins with ${tenant}_.` };
  return name === bound
    ? { adopted, warnings: [{ ...finding, message: `${lacks}. It continues, but cannot be rebuilt under that name after a drop.` }] }
    : { adopted, conflicts: [{ ...finding, message: `${lacks}, so it would not be created.` }] };
}

/**
 * Finds the share groups whose dead letters would go to another topic, or be dropped, once a new tenant owns all names with `prefix`. It
 * follows the rules of `share/dead-letters/letter-targets.ts`.
 */
function planGroupSettings(image: ImageView, prefix: string): Part {
  const groups = [...image.configuredResources(ConfigResourceType.GROUP)];
  const conflicts = groups.flatMap((group): AdoptionFinding[] => {
    const topic = image.getConfigs(ConfigResourceType.GROUP, group).get(NAME_SETTING) ?? "";
    const [code, letters] = ["dead-letters-move", `The dead letters of the group ${group}`];
    if (topic !== "" && group.startsWith(prefix)) {
      const message = `${letters} would go to ${prefix}${topic} instead of ${topic}, with short names in their headers. They are dropped if that topic is missing, or if their source is outside the tenant.`;
      const remedy = `Create ${prefix}${topic} with errors.deadletterqueue.group.enable=true, move its readers there, and accept the conflict.`;
      return [{ code, message, remedy }];
    }
    // A group of another tenant is not affected. The name of its dead-letter topic gets that other tenant's prefix.
    if (!topic.startsWith(prefix) || findNamePrefix(image, group) !== "") return [];
    const message = `${letters} would be dropped, because ${topic} would belong to the tenant and the group would not.`;
    return [{ code: "dead-letters-dropped", message, remedy: `Set the group's ${NAME_SETTING} to a topic outside the tenant.` }];
  });
  return { adopted: groups.filter((name) => name.startsWith(prefix)).map((name) => ({ kind: "group", name })), conflicts };
}

function planPermissions(image: ImageView, allAcls: readonly Acl[], prefix: string): Part {
  const reaches = ({ resourceType, patternType, resourceName: name }: Acl): boolean =>
    NAMED_RESOURCES.includes(resourceType) &&
    (name.startsWith(prefix) || (patternType === PatternType.PREFIXED ? prefix.startsWith(name) : name === WILDCARD));
  const acls = allAcls.filter(reaches);
  const grants = acls.filter(({ permission }) => permission === Permission.ALLOW);
  const allowed = grants.map(({ principal }) => principal);
  const shares = grants.filter((acl) => isSharedOperation(acl.operation) && findSharing(image, acl) !== undefined);
  const denied = acls.filter(({ permission }) => permission === Permission.DENY).map(({ resourceName }) => resourceName);
  const users = [...readQuotas(image)].flatMap(({ entity }) => entity.get("user") ?? []).filter((user) => user.startsWith(prefix));
  const review = "Review them with `weir acl list`.";
  return {
    warnings: [
      ...findingOf(
        "acls-reach-in",
        // Members of other tenants are not listed, because they get nothing but shares.
        allowed.filter((principal) => findTenantOfMember(image, principal) === undefined),
        `These principals keep their ACLs inside the tenant, without its rates${allowed.includes(EVERY_USER) ? `, and ${EVERY_USER} includes all members` : ""}`,
        review,
      ),
      ...findingOf(
        "shares-adopted",
        shares.map(({ resourceName }) => resourceName),
        `These names are shared with other tenants. The tenant's administrators can revoke a share that begins with ${prefix}, and a shorter prefix no longer shares the adopted topics`,
        review,
      ),
      ...findingOf("acls-deny", denied, "The DENY rules for these names will not apply to the tenant's administrators", review),
      ...findingOf(
        "quota-users",
        users,
        "These users have quotas. If they exist, they become members, and their clients' names get the prefix",
        "Check that no certificate, token or JAAS file has such a user.",
      ),
    ],
  };
}
