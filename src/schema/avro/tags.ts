/**
 * Gives access to the tags of an Avro schema, which are labels such as PII on records and fields. A record is addressed by its full name,
 * and a field by `RECORD.FIELD`. Types from referenced schemas are left out, because they are tagged in their own subjects.
 */
import type { ExactJson, ExactObject } from "../exact-json.ts";
import type { Taggable, TaggedSchema } from "../schema.ts";
import { readTagsOf, toTaggedSchema } from "../tags.ts";
import type { AvroSchema } from "./model.ts";
import { toCanonicalJson } from "./print.ts";

export function openTags(schema: AvroSchema): TaggedSchema {
  const root = toCanonicalJson(schema);
  const objects = new Map<Taggable, ExactObject>();
  const visit = (json: ExactJson | undefined, outerNamespace: string): void => {
    if (Array.isArray(json)) for (const branch of json) visit(branch, outerNamespace);
    if (!(json instanceof Map)) return;
    visit(json.get("items") ?? json.get("values"), outerNamespace);
    if (!json.has("fields")) return;
    const namespace = (json.get("namespace") as string | undefined) ?? outerNamespace;
    const fullName = `${namespace}${namespace === "" ? "" : "."}${json.get("name")}`;
    objects.set({ type: "sr_record", paths: [fullName], tags: readTagsOf(json) }, json);
    for (const field of json.get("fields") as ExactObject[]) {
      const name = field.get("name") as string;
      const topLevelName = json === root ? name : undefined;
      objects.set({ type: "sr_field", paths: [`${fullName}.${name}`], tags: readTagsOf(field), topLevelName }, field);
      visit(field.get("type"), namespace);
    }
  };
  visit(root, "");
  return toTaggedSchema(root, objects);
}
