/**
 * Finds the objects and properties of a JSON Schema that can have tags, which are labels such as PII. The registry's API addresses them by
 * a path with one step for each level: `object.NAME` for a property, `array` for the items, `definitions.NAME` or `$defs.NAME`, `allof.N`,
 * `anyof.N`, `oneof.N`, `not`, and `conditional.if`, `conditional.then` or `conditional.else`. The path of an object itself ends with
 * `object`.
 */
import type { ExactJson, ExactObject } from "../exact-json.ts";
import type { Taggable, TaggedSchema } from "../schema.ts";
import { readTagsOf, toTaggedSchema } from "../tags.ts";

const copy = (json: ExactJson): ExactJson => {
  if (Array.isArray(json)) return json.map(copy);
  return json instanceof Map ? new Map([...json].map(([key, value]) => [key, copy(value)])) : json;
};

export function openTags(parsed: ExactJson): TaggedSchema {
  const root = copy(parsed);
  const objects = new Map<Taggable, ExactObject>();
  /** Collects the parts of a subschema that can have tags. `prefix` is the subschema's path with a trailing dot, or empty for the root. */
  const visit = (json: ExactJson | undefined, prefix: string): void => {
    if (!(json instanceof Map)) return;
    const list = (keyword: string): [string | number, ExactJson][] => {
      const value = json.get(keyword);
      return value instanceof Map || Array.isArray(value) ? [...value.entries()] : [];
    };
    if (json.has("properties") || json.get("type") === "object") {
      objects.set({ type: "sr_record", paths: [`${prefix}object`], tags: readTagsOf(json) }, json);
    }
    for (const [name, property] of list("properties")) {
      if (!(property instanceof Map)) continue;
      const topLevelName = json === root ? String(name) : undefined;
      objects.set({ type: "sr_field", paths: [`${prefix}object.${name}`], tags: readTagsOf(property), topLevelName }, property);
      visit(property, `${prefix}object.${name}.`);
    }
    visit(json.get("items"), `${prefix}array.`);
    visit(json.get("not"), `${prefix}not.`);
    for (const keyword of ["if", "then", "else"]) visit(json.get(keyword), `${prefix}conditional.${keyword}.`);
    for (const keyword of ["definitions", "$defs", "allOf", "anyOf", "oneOf"]) {
      for (const [key, child] of list(keyword)) visit(child, `${prefix}${keyword.toLowerCase()}.${key}.`);
    }
  };
  visit(root, "");
  return toTaggedSchema(root, objects);
}
