/** Parses the request bodies that carry a schema, or changes to the tags and rules of a stored one. */
import { z } from "zod";
import { MAX_REFERENCES } from "../../schema/limits.ts";
import { ENTITY_TYPES, SCHEMA_TYPES, type TagChange } from "../../schema/schema.ts";
import type { Version } from "../state/registry-state.ts";
import { MAX_INT32, RULE_LISTS, type SchemaContent } from "../state/stored-records.ts";
import { isLive } from "../work/asked.ts";
import { Candidate } from "../work/candidate.ts";
import { listRules, mergeAll } from "../work/contracts.ts";
import type { Registration } from "../work/registration.ts";
import { askDecoder, invalidSchema, toSource } from "../work/sources.ts";
import { getFlag, parseBody, type RouteRequest, translatesReferences } from "./route.ts";

/** An id or a version number in a request body. A string of digits is accepted too, because some tools send numbers that way. */
const Int32 = z.preprocess(
  (value) => (typeof value === "string" && /^-?\d+$/.test(value) ? Number(value) : value),
  z.int().min(-1).max(MAX_INT32),
);
const Name = z.string().min(1).max(1000);
/**
 * The `metadata` or `ruleSet` of a request's data contract. Any JSON object is accepted here, because a look-up must also match values that
 * an earlier release has stored without validating them. A new value is validated by `../work/contract-shapes.ts` before it is stored.
 */
const ContractPart = z.looseObject({}).nullish();
const EntityType = z.preprocess((type) => (typeof type === "string" ? type.toLowerCase() : type), z.enum(ENTITY_TYPES));
const Tags = z
  .array(z.object({ schemaEntity: z.object({ entityPath: z.string().min(1), entityType: EntityType }), tags: z.array(Name) }))
  .nullish();

const SchemaBody = z.object({
  schema: z.string("it must be the text of the schema as one JSON string, with its quotes escaped").nullish(),
  schemaType: z.preprocess((type) => (typeof type === "string" ? type.toUpperCase() || null : type), z.enum(SCHEMA_TYPES).nullish()),
  references: z
    .array(z.object({ name: Name, subject: Name, version: Int32 }))
    .max(MAX_REFERENCES)
    .refine((references) => new Set(references.map(({ name }) => name)).size === references.length, "two references have the same name")
    .nullish(),
  metadata: ContractPart,
  ruleSet: ContractPart,
  id: Int32.nullish(),
  version: Int32.nullish(),
  guid: z.union([z.guid(), z.literal("")]).nullish(),
  schemaTagsToAdd: Tags,
  schemaTagsToRemove: Tags,
  propagateSchemaTags: z.boolean().nullish(),
});

const TagsBody = z.object({
  newVersion: Int32.nullish(),
  tagsToAdd: Tags,
  tagsToRemove: Tags,
  metadata: ContractPart,
  ruleSet: ContractPart,
  rulesToMerge: ContractPart,
  rulesToRemove: z.array(z.string()).nullish(),
});

function toChanges(action: TagChange["action"], tags: z.output<typeof Tags>): TagChange[] {
  return (tags ?? []).map(({ schemaEntity, tags }) => ({ action, ...schemaEntity, tags }));
}

/**
 * Applies tag changes to a schema's text. The caller must be allowed to read the schema's references, because an error message may quote
 * them.
 */
async function changeTags(request: RouteRequest, subject: string, content: SchemaContent, changes: readonly TagChange[]) {
  if (changes.length === 0) return content;
  const { given } = await Candidate.open(request, subject, content, false);
  return { ...content, text: await askDecoder(request.getDecoder().changeTags(toSource(request.state, subject, given), changes)) };
}

/**
 * Parses the body of a request that registers or looks up a schema. A request without a schema changes the metadata, rules or tags of the
 * latest version. Rejects with a RegistryError.
 */
export async function readRegistration(request: RouteRequest, subject: string): Promise<Registration> {
  const { state, getDecoder, names } = request;
  if (!request.permissions.may("read", subject)) request.permissions.demandInside(subject);
  const body = parseBody(request, SchemaBody, "INVALID_SCHEMA");
  const contract = { metadata: body.metadata ?? undefined, ruleSet: body.ruleSet ?? undefined };
  const changes = [...toChanges("add", body.schemaTagsToAdd), ...toChanges("remove", body.schemaTagsToRemove)];
  const latest = state.getVersions(subject).findLast(isLive)?.content;
  const changesLatest = (contract.metadata ?? contract.ruleSet) !== undefined || changes.length > 0 || body.version === -1;
  const references = (body.references ?? []).map((each) =>
    translatesReferences(request, subject) ? { ...each, subject: names.readReference(subject, each.subject, state) } : each,
  );
  const own = body.schema ? { type: body.schemaType ?? "AVRO", text: body.schema, references } : undefined;
  const schema = own ?? (changesLatest ? latest : undefined);
  if (schema === undefined) throw invalidSchema('the request has no field "schema", or it is empty');
  if (body.propagateSchemaTags && latest?.type === schema.type) {
    request.permissions.demand("read", subject);
    const inherited = await askDecoder(getDecoder().listTags(toSource(state, subject, latest)));
    changes.unshift(...inherited.map((tags) => ({ action: "inherit" as const, ...tags })));
  }
  return {
    subject,
    content: await changeTags(request, subject, { ...schema, ...contract }, changes),
    normalize: getFlag(request, "normalize"),
    id: (body.id ?? -1) < 0 ? undefined : (body.id ?? undefined),
    version: body.version === -1 ? "next" : body.version || undefined,
    guid: body.guid?.toLowerCase() || undefined,
  };
}

/** Parses a request to register a copy of an existing schema version, with changed tags and rules. Rejects with a RegistryError. */
export async function readRetagging(request: RouteRequest, { subject, content }: Version): Promise<Registration> {
  const body = parseBody(request, TagsBody, "INVALID_SCHEMA");
  const merged = mergeAll([body.ruleSet ?? content.ruleSet, body.rulesToMerge]);
  const removed = new Set<unknown>(body.rulesToRemove);
  const lists = RULE_LISTS.map((list) => [list, listRules(merged, list).filter(({ name }) => !removed.has(name))]);
  const contract = { metadata: body.metadata ?? content.metadata ?? {}, ruleSet: { ...merged, ...Object.fromEntries(lists) } };
  const changes = [...toChanges("add", body.tagsToAdd), ...toChanges("remove", body.tagsToRemove)];
  return {
    subject,
    content: await changeTags(request, subject, { ...content, ...contract }, changes),
    normalize: false,
    id: undefined,
    version: (body.newVersion ?? 0) > 0 ? (body.newVersion as number) : "next",
    guid: undefined,
  };
}
