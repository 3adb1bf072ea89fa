/**
 * Reads and changes tags, which are labels such as PII on the records and fields of a schema. The rules of Confluent's data contracts use
 * tags to select the fields that they apply to.
 */
import { type ExactJson, type ExactObject, printExactJson } from "./exact-json.ts";
import { type EntityTags, SchemaError, type SchemaFormat, type TagChange, type Taggable, type TaggedSchema } from "./schema.ts";

const TAGS_KEY = "confluent:tags";
const MAX_NAMED_PATHS = 5;

/** Lists the records and fields that have any tags. */
export function listTags<Parsed>(format: SchemaFormat<Parsed>, schema: Parsed): EntityTags[] {
  return format
    .openTags(schema)
    .entities.flatMap(({ type, paths, tags }) => (tags.length === 0 ? [] : { entityType: type, entityPath: paths[0]!, tags }));
}

/**
 * Applies the tag changes to a schema in their order, and returns the text of the new schema. Throws a SchemaError if a change adds or
 * removes tags at a path that the schema lacks.
 */
export function changeTags<Parsed>(format: SchemaFormat<Parsed>, schema: Parsed, changes: readonly TagChange[]): string {
  const { entities, print } = format.openTags(schema);
  const byPath = new Map<string, Taggable>();
  for (const entity of entities) for (const path of entity.paths) byPath.getOrInsert(`${entity.type} ${path}`, entity);
  const changed = new Map<Taggable, readonly string[]>();
  for (const { action, entityType, entityPath, tags } of changes) {
    const entity = byPath.get(`${entityType} ${entityPath.replace(/^\./, "")}`);
    if (entity === undefined && action === "inherit") continue;
    if (entity === undefined) {
      const known = entities.filter(({ type }) => type === entityType).map(({ paths }) => paths[0]!.slice(0, 100));
      const examples = known.length === 0 ? "" : ` Its paths look like ${known.slice(0, MAX_NAMED_PATHS).join(", ")}.`;
      throw new SchemaError(`The schema has no ${entityType} at ${JSON.stringify(entityPath.slice(0, 200))} for the tags.${examples}`);
    }
    const before = changed.get(entity) ?? entity.tags;
    changed.set(entity, action === "remove" ? before.filter((tag) => !tags.includes(tag)) : [...new Set([...before, ...tags])]);
  }
  return print(changed);
}

/** Reads the tags of a record or field in an Avro schema or a JSON Schema. They are in its attribute "confluent:tags". */
export function readTagsOf(object: ExactObject): string[] {
  const tags: ExactJson | undefined = object.get(TAGS_KEY);
  return Array.isArray(tags) ? tags.filter((tag) => typeof tag === "string") : [];
}

function writeTagsOf(object: ExactObject, tags: readonly string[]): void {
  if (tags.length === 0) object.delete(TAGS_KEY);
  else object.set(TAGS_KEY, [...tags]);
}

/**
 * Builds a `TaggedSchema` for an Avro schema or a JSON Schema. `root` is the schema's JSON. `objects` maps each record or field that can
 * have tags to its object within `root`. The result's `print` changes those objects in place.
 */
export function toTaggedSchema(root: ExactJson, objects: ReadonlyMap<Taggable, ExactObject>): TaggedSchema {
  return {
    entities: [...objects.keys()],
    print(changed) {
      for (const [entity, tags] of changed) writeTagsOf(objects.get(entity)!, tags);
      return printExactJson(root);
    },
  };
}
