/**
 * Plans the schema registry's part when a new tenant adopts existing resources. It finds the subjects that the tenant gets, and the configs
 * and aliases that would then refer to other schemas.
 */

import { readSchemaChoice, readTableMode, toSchemaSetting } from "../../../config/tables/topic-table.ts";
import { getTopicValue } from "../../../config/topic-settings.ts";
import { RECORD_PARTS } from "../../../config/topics/record-parts.ts";
import type { ImageView, TopicView } from "../../../metadata/cluster-metadata.ts";
import { TENANTS, type Tenant, toTenantPrefix } from "../../../metadata/maps/tenants.ts";
import { OwnResourceType } from "../../../metadata/own-resources.ts";
import { type AdoptionFinding, type AdoptionPlan, listSorted } from "../../../protocol/tenants/adoption.ts";
import { TenantSubjects, toTenantContext } from "../../../registry/tenant-subjects.ts";
import { qualify, trySplitVersion } from "../../../schema/subject-names.ts";
import { type Acl, PatternType } from "../../../security/acl.ts";
import { AclResource } from "../../../security/authorizer.ts";
import type { ShareSource } from "../../../security/tenants/shared-topics.ts";
import type { ApiServices } from "../../services.ts";
import { readSubjectLists } from "../taken-names.ts";

type Services = Pick<ApiServices, "config" | "metadata" | "registry">;

/** One schema version, as the schema registry's `GET /schemas` lists it. */
interface Listed {
  readonly subject: string;
  readonly id: number;
  readonly guid: string;
  readonly aliases?: readonly string[];
}

const UNAVAILABLE: AdoptionFinding = {
  code: "subjects-unknown",
  message: "The schema registry cannot list the subjects with the prefix, so they are not checked.",
  remedy: "Try again.",
};

export async function planSubjects(services: Services, tenant: Tenant, acls: readonly Acl[]): Promise<Partial<AdoptionPlan>> {
  const { image } = services.metadata;
  const [prefix, scope] = [toTenantPrefix(tenant.name), qualify("", toTenantContext(tenant.name))];
  const [before, after] = [new TenantSubjects(image, "broker"), new TenantSubjects(withTenant(image, tenant), "broker")];
  const ofSettings = [...image.topics()].flatMap((topic) => [
    ...checkChoices(topic, before, after),
    ...(topic.name.startsWith(prefix) ? checkStrategies(topic, scope) : []),
  ]);
  const listed = await tryListVersions(services, tenant.name);
  if (listed === undefined) return { conflicts: [...ofSettings, UNAVAILABLE] };
  const isOwn = (subject: string): boolean => after.findTenant(subject) === tenant.name;
  const own = listed.filter(({ subject }) => isOwn(subject));
  const subjects = new Set(own.map(({ subject }) => subject));
  const outside = listed.map(({ subject }) => subject).filter((subject) => subject.startsWith(prefix) && !isOwn(subject));
  const warning = {
    code: "subjects-stay-outside",
    message: `These subjects stay outside the tenant, so members can neither read nor write their schemas: ${listSorted(outside)}.`,
    remedy: `Before applications become members, register these schemas in the context ${toTenantContext(tenant.name)} with their ids.`,
  };
  return {
    adopted: [...subjects].map((name) => ({ kind: "subject", name })),
    conflicts: [...ofSettings, ...checkVersions(own, isOwn, prefix, scope), ...checkAcls(acls, subjects, before, after)],
    warnings: outside.length === 0 ? [] : [warning],
  };
}

/** Returns a view of the metadata as it would be after the tenant is created. */
function withTenant(image: ImageView, tenant: Tenant): ShareSource {
  const entry = new Map([[TENANTS.layout.name(tenant.name), TENANTS.layout.codec.format(tenant)]]);
  return {
    getConfigs: (type, name) => (type === OwnResourceType.TENANT && name === tenant.name ? entry : image.getConfigs(type, name)),
    configuredResources: (type) => [...image.configuredResources(type), ...(type === OwnResourceType.TENANT ? [tenant.name] : [])],
    formatLevel: image.formatLevel,
    getConfigsToken: (type) => (type === OwnResourceType.TENANT ? entry : image.getConfigsToken(type)),
  };
}

async function tryListVersions(services: Services, tenant: string): Promise<Listed[] | undefined> {
  const lists: (readonly Listed[])[] = [];
  for await (const list of readSubjectLists<Listed>(services, tenant, "/schemas?aliases=true&")) {
    if ("failure" in list) return undefined;
    lists.push(list.entries);
  }
  return lists.flat();
}

function checkChoices({ name, configs }: TopicView, before: TenantSubjects, after: TenantSubjects): AdoptionFinding[] {
  return RECORD_PARTS.flatMap((part) => {
    const written = trySplitVersion(readSchemaChoice(configs, part)?.schema ?? "")?.subject;
    if (!written) return [];
    const [was, would] = [before.readForTopic(name, written), after.readForTopic(name, written)];
    if (was === would) return [];
    const outcome = would === undefined ? "which the topic could no longer use" : `which would mean ${would}`;
    const message = `The topic ${name} has ${toSchemaSetting(part)}=${written}, ${outcome}. Its table would stop, or get another schema.`;
    const remedy = `Register the schema as ${name}-${part}, and choose that subject.`;
    return [{ code: "table-schema-changes", message, remedy }];
  });
}

/**
 * Reports a conflict for a topic that uses RecordNameStrategy. In a tenant, such a topic looks for its subjects in the tenant's registry
 * context. The broker cannot know which subjects the producers use, so it cannot check whether they exist there.
 */
function checkStrategies({ name, configs }: TopicView, scope: string): AdoptionFinding[] {
  return RECORD_PARTS.flatMap((part) => {
    if (getTopicValue(configs, `confluent.${part}.subject.name.strategy`) !== "RecordNameStrategy") return [];
    const check = part === "value" ? getTopicValue(configs, "weir.schema.check") : "off";
    const effects = [
      ...(getTopicValue(configs, `confluent.${part}.schema.validation`) || check === "refuse" ? ["its producers are rejected"] : []),
      ...(check === "warn" ? ["its values are reported as invalid"] : []),
      ...(readTableMode(configs) === undefined ? [] : ["its table cannot decode them"]),
    ];
    if (effects.length === 0) return [];
    const message = `The topic ${name} has RecordNameStrategy for its ${part}s, and would look for their subjects under ${scope}NAME. Without those, ${effects.join(", and ")}.`;
    const remedy = `For each record type NAME, send {"alias": ":.:NAME"} to the registry's PUT /config/${scope}NAME. Then accept the conflict.`;
    return [{ code: "record-subjects-move", message, remedy }];
  });
}

function checkVersions(own: readonly Listed[], isOwn: (subject: string) => boolean, prefix: string, scope: string): AdoptionFinding[] {
  const bySubject = Map.groupBy(own, ({ subject }) => subject);
  const ofSubjects = [...bySubject].flatMap(([subject, versions]) => {
    const twin = scope + subject.slice(prefix.length);
    const aliases = versions[0]!.aliases?.filter((alias) => !isOwn(alias)) ?? [];
    const ofTwin = {
      code: "subjects-collide",
      message: `The subjects ${subject} and ${twin} would both be those of one topic. Members, tables and checks would prefer ${twin}.`,
      remedy: "Delete one of them permanently, or choose another name for the tenant.",
    };
    const ofAliases = {
      code: "alias-into-tenant",
      message: `Topics outside the tenant could no longer validate or decode with ${subject}, which has the aliases ${listSorted(aliases)}.`,
      remedy: "Replace each alias by a subject that has the schemas.",
    };
    return [...(subject.startsWith(prefix) && bySubject.has(twin) ? [ofTwin] : []), ...(aliases.length > 0 ? [ofAliases] : [])];
  });
  const ofIds = [...Map.groupBy(own, ({ id }) => id)]
    .filter(([, versions]) => versions.some(({ guid }) => guid !== versions[0]!.guid))
    .map(([id, versions]) => ({
      code: "schema-ids-collide",
      message: `The id ${id} would stand for different schemas in the tenant: ${listSorted(versions.map(({ subject }) => subject))}.`,
      remedy: "Delete one of them permanently, or choose another name for the tenant.",
    }));
  return [...ofSubjects, ...ofIds];
}

/**
 * Finds the ACLs that would no longer apply to a schema subject once a new tenant owns it. For example, a subject in the registry context
 * `.shop` is now governed by the ACLs on `subject::.shop:NAME`. Once the tenant "shop" exists, it is governed by the ACLs on a name with
 * that tenant's prefix.
 */
function checkAcls(
  allAcls: readonly Acl[],
  subjects: ReadonlySet<string>,
  before: TenantSubjects,
  after: TenantSubjects,
): AdoptionFinding[] {
  const acls = allAcls.filter(({ resourceType }) => resourceType === AclResource.TOPIC);
  return [...subjects].flatMap((subject) => {
    const [was, would] = [before.toResourceName(subject), after.toResourceName(subject)];
    if (was === would) return [];
    const lost = acls.filter(({ patternType, resourceName: name }) =>
      patternType === PatternType.PREFIXED ? was.startsWith(name) && !would.startsWith(name) : was === name,
    );
    if (lost.length === 0) return [];
    const message = `The subject ${subject} would follow the ACLs of ${would}, and no longer those of ${listSorted(lost.map(({ principal }) => principal))} on ${was}.`;
    return [
      { code: "subject-acls-change", message, remedy: `Add the same ACLs for the topic resource ${would}, and remove the former ones.` },
    ];
  });
}
