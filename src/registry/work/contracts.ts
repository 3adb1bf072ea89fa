/**
 * Merges and compares the metadata and the rules of data contracts. Weir only stores them with a schema, and the clients apply them.
 *
 * A new version's values are merged from three layers, of which a later one wins: the subject's configured defaults, the request's values,
 * and the configured overrides. If the request has no metadata or no rule set, that of the latest version is used. An empty object prevents
 * that inheritance.
 */
import { isObject, type JsonObject } from "../../base/text/json.ts";
import { RULE_DEFAULTS, RULE_LISTS, type SchemaContent } from "../state/stored-records.ts";

export type Contract = Pick<SchemaContent, "metadata" | "ruleSet">;

/**
 * The metadata property that holds a schema's version number. Adding it changes the content, so a schema that was registered before gets a
 * new id.
 */
export const VERSION_PROPERTY = "confluent:version";

export function mergeContract(config: JsonObject, given: Contract, latest: Contract | undefined): Contract {
  return {
    metadata: mergeAll([config.defaultMetadata, given.metadata ?? latest?.metadata, config.overrideMetadata]),
    ruleSet: mergeAll([config.defaultRuleSet, given.ruleSet ?? latest?.ruleSet, config.overrideRuleSet]),
  };
}

/** Returns a value of `metadata.properties`. */
export function getProperty({ metadata }: Contract, name: string): string | undefined {
  const value = isObject(metadata?.properties) && Object.hasOwn(metadata.properties, name) ? metadata.properties[name] : undefined;
  return value === undefined || value === null ? undefined : toText(value);
}

/**
 * Sets the metadata property `confluent:version` to the version number, if the schema has that property. With `isAdded`, it is added if
 * missing.
 */
export function withVersionProperty(content: SchemaContent, version: number, isAdded: boolean): SchemaContent {
  if (!isAdded && getProperty(content, VERSION_PROPERTY) === undefined) return content;
  return { ...content, metadata: mergeAll([content.metadata, { properties: { [VERSION_PROPERTY]: String(version) } }]) };
}

/**
 * Returns a canonical text of a data contract's metadata, for comparing them regardless of how a client has written them. The property
 * `confluent:version` is left out.
 */
export function describeMetadata(metadata: JsonObject | undefined): string {
  const properties = isObject(metadata?.properties) ? { ...metadata.properties, [VERSION_PROPERTY]: undefined } : undefined;
  return describe({ ...metadata, properties });
}

/**
 * Returns a canonical text of a data contract's rule set, for comparing rule sets regardless of how a client has written them. A different
 * order of the rules gives a different text.
 */
export function describeRules(ruleSet: JsonObject | undefined): string {
  const describeRule = (rule: JsonObject): string => {
    const [kind, mode] = [toText(rule.kind || RULE_DEFAULTS.kind), toText(rule.mode || RULE_DEFAULTS.mode)];
    // franz-go sends an empty text for a field that is not set.
    const fields = Object.fromEntries(Object.entries(rule).filter(([, value]) => value !== ""));
    return describe({ ...fields, kind: kind.toUpperCase(), mode: mode.toUpperCase(), disabled: rule.disabled === true || undefined });
  };
  return describe({
    ...ruleSet,
    ...Object.fromEntries(RULE_LISTS.map((name) => [name, listRules(ruleSet, name).map(describeRule).join() || undefined])),
  });
}

export function listRules(ruleSet: JsonObject | undefined, list: (typeof RULE_LISTS)[number]): JsonObject[] {
  return [ruleSet?.[list]].flat().filter(isObject);
}

const toText = (value: unknown): string => (typeof value === "string" ? value : JSON.stringify(value));

/** Returns a canonical text, which is empty for an absent value. Lists count as sets, and a number counts as its text. */
function describe(value: unknown): string {
  if (value === undefined || value === null) return "";
  if (typeof value !== "object") return JSON.stringify(toText(value));
  const parts = Object.entries(value).flatMap(([key, inner]) => {
    const text = describe(inner);
    return text === "" ? [] : Array.isArray(value) ? text : `${JSON.stringify(key)}:${text}`;
  });
  return parts.length === 0 ? "" : `{${[...new Set(parts)].sort().join()}}`;
}

export function mergeAll(layers: readonly unknown[]): JsonObject | undefined {
  const fields = new Map<string, unknown>();
  for (const layer of layers.filter(isObject)) {
    for (const [name, value] of Object.entries(layer)) if (!isEmpty(value)) fields.set(name, merge(fields.get(name), value));
  }
  return fields.size === 0 ? undefined : Object.fromEntries(fields);
}

/**
 * Returns whether a value is null, absent or an empty object or list. These are treated alike, because clients differ in whether they send
 * such fields.
 */
function isEmpty(value: unknown): boolean {
  return value === null || value === undefined || (typeof value === "object" && Object.keys(value).length === 0);
}

/** Maps are merged by key, and lists of rules by name. */
function merge(earlier: unknown, later: unknown): unknown {
  if (isObject(earlier) && isObject(later)) return { ...earlier, ...later };
  if (!Array.isArray(earlier) || !Array.isArray(later)) return later;
  const nameOf = (item: unknown): unknown => (isObject(item) ? item.name : item);
  const replaced = new Set(later.map(nameOf));
  return [...earlier.filter((item) => !replaced.has(nameOf(item))), ...later];
}
