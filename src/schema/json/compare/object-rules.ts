/**
 * The JSON Schema compatibility rules for objects. An object's *content model* says how it treats a property that "properties" does not
 * declare. An open model allows any value, a closed model allows no such property, and a partially open model has a schema for it.
 */
import { acceptsValue, findPropertySchemas } from "../accepts-value.ts";
import type { Pattern } from "../pattern.ts";
import { ANYTHING, followReferences, listParts, type SchemaNode } from "../schema-node.ts";
import { extendPath, OBJECT, STRING, show } from "../values.ts";
import type { Checker } from "./checker.ts";
import { type Finding, getKeyword, report, reportKeyword } from "./finding.ts";
import { checkLimit } from "./scalar-rules.ts";
import { closeProperties, extractBranches } from "./unevaluated.ts";
import type { Writer } from "./writer.ts";

const ANY_STRING: SchemaNode = { path: "#", types: STRING };
const ANY_OBJECT: SchemaNode = { path: "#", types: OBJECT };

export function* checkObjects(checker: Checker, writer: Writer, reader: SchemaNode): Generator<Finding> {
  const declared = new Set(writer.collect("properties").flatMap((properties) => [...properties.keys()]));
  checker.budget.spend((declared.size + (reader.required?.size ?? 0)) >> 3);
  const allNames = isClosed(checker, writer) ? [...declared].filter((name) => !checker.isEmpty(writer.getProperty(name))) : undefined;
  if (writer.getLimit("maxProperties") > 0) {
    yield* checkContent(checker, writer, reader, declared);
    const closed = closeProperties(reader, "reader", checker.budget);
    if (closed && !leavesSameProperties(checker, writer, reader, closed)) yield* checkContent(checker, writer, closed, declared);
  }
  yield* checkRequired(checker, writer, reader, allNames !== undefined);
  yield* checkLimit(writer, reader, "minProperties", Math.max(writer.getLimit("minProperties"), writer.required.size));
  yield* checkLimit(writer, reader, "maxProperties", Math.min(writer.getLimit("maxProperties"), allNames?.length ?? Infinity));
  yield* checkDependencies(checker, writer, reader);
  const names = reader.propertyNames;
  if (names && !allNames?.every((name) => acceptsValue(names, name, checker.budget))) {
    const written = checker.createWriter([...writer.collect("propertyNames"), ANY_STRING]);
    if (!checker.fits(written, names)) yield reportKeyword(writer, reader, "propertyNames");
  }
}

function isClosed(checker: Checker, writer: Writer): boolean {
  return writer.nodes.some(
    (node) =>
      node.additionalProperties && !node.patternProperties?.size && checker.isEmpty(checker.createWriter([node.additionalProperties])),
  );
}

function* checkContent(checker: Checker, writer: Writer, reader: SchemaNode, declared: ReadonlySet<string>): Generator<Finding> {
  for (const name of reader.properties?.keys() ?? []) yield* checkProperty(checker, writer, reader, name, declared.has(name));
  if (!reader.additionalProperties && !reader.patternProperties) return;
  for (const name of declared) if (!reader.properties?.has(name)) yield* checkProperty(checker, writer, reader, name, true);
  for (const { pattern, schema } of reader.patternProperties?.values() ?? []) yield* checkPattern(checker, writer, pattern, schema);
  if (reader.additionalProperties) yield* checkAdditional(checker, writer, reader, reader.additionalProperties);
}

function* checkProperty(checker: Checker, writer: Writer, reader: SchemaNode, name: string, isDeclared: boolean): Generator<Finding> {
  const property = writer.getProperty(name);
  const { certain, possible } = findPropertySchemas(reader, name, checker.budget);
  // `possible` holds the reader's schemas that may or may not apply to this property, because the regex engine RE2 cannot run their
  // patterns. Such a schema is skipped here if the writer's schema has the same pattern. `checkPattern` then compares the two schemas.
  const isCovered = (schema: SchemaNode) =>
    [...(reader.patternProperties ?? [])].some(([source, own]) => own.schema === schema && collectForPattern(writer, source).length > 0);
  for (const schema of [...certain, ...possible.filter((schema) => !isCovered(schema))]) {
    const isOwn = schema === reader.properties?.get(name);
    if (isOwn && !isDeclared && checker.allowsNewProperties && !writer.required.has(name)) continue;
    const findings = checker.check(property, schema);
    if (findings.length === 0) continue;
    if (isOwn && !isDeclared) yield reportUndeclaredInWriter(writer, schema, name, property);
    else if (!reader.properties?.has(name)) yield reportUndeclaredInReader(writer, reader, name, schema);
    else yield* findings;
  }
}

function locateProperty(object: Writer | SchemaNode, name: string): { path: string } {
  const nodes = "nodes" in object ? object.nodes : [object];
  const declaration = nodes.map((node) => node.properties?.get(name)).find((schema) => schema && schema !== ANYTHING);
  return declaration ?? { path: extendPath(`${object.path}/properties`, name) };
}

function reportUndeclaredInWriter(writer: Writer, schema: SchemaNode, name: string, property: Writer): Finding {
  return report(locateProperty(writer, name), schema, (w, r) => {
    const keep = `Keep ${show(name)} as the old schema declares it`;
    if (!property.isUnrestricted) {
      return {
        rule: ["PROPERTY_ADDED_TO_PARTIALLY_OPEN_CONTENT_MODEL", "PROPERTY_REMOVED_FROM_PARTIALLY_OPEN_CONTENT_MODEL"],
        reason: `${w} does not declare ${show(name)}, so ${property.path} applies to it there, and that allows values which ${r} rejects.`,
        loosen: `Give ${show(name)} the schema that the old schema has at ${property.path}.`,
        tighten: `${keep}.`,
      };
    }
    return {
      rule: ["PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", "PROPERTY_REMOVED_FROM_OPEN_CONTENT_MODEL"],
      reason:
        `${w} does not declare ${show(name)} and lacks "additionalProperties": false, so its records may have ${show(name)} with any value, ` +
        `but ${r} accepts only some values there, even if the property is optional.`,
      loosen:
        `Give ${show(name)} the schema {}, which accepts any value, or start again from a version with "additionalProperties": false, ` +
        "to which optional properties can be added.",
      tighten: writer.collect("patternProperties").length > 0 ? `${keep}.` : `${keep}, or set "additionalProperties" to false.`,
    };
  });
}

function reportUndeclaredInReader(writer: Writer, reader: SchemaNode, name: string, schema: SchemaNode): Finding {
  return report(locateProperty(writer, name), locateProperty(reader, name), (w, r) => {
    const isPattern = schema !== reader.additionalProperties;
    if (schema.types === 0 && !isPattern) {
      return {
        rule: ["PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL", "PROPERTY_ADDED_TO_CLOSED_CONTENT_MODEL"],
        reason: `${w} declares ${show(name)}, but ${r} does not, and it rejects undeclared properties.`,
        loosen: `Keep ${show(name)} as the old schema declares it, or remove "${getKeyword(schema)}".`,
        tighten: `Remove ${show(name)}.`,
      };
    }
    return {
      rule: ["PROPERTY_REMOVED_FROM_PARTIALLY_OPEN_CONTENT_MODEL", "PROPERTY_ADDED_TO_PARTIALLY_OPEN_CONTENT_MODEL"],
      reason: `${r} does not declare ${show(name)}, so ${schema.path} applies to it there, and that rejects values which ${w} allows.`,
      loosen: isPattern ? `Remove ${schema.path}.` : `Keep ${show(name)} as the old schema declares it.`,
      tighten: `Give ${show(name)} the schema that the old schema has at ${schema.path}.`,
    };
  });
}

function collectForPattern(writer: Writer, source: string): SchemaNode[] {
  return writer.collect("patternProperties").flatMap((patterns) => patterns.get(source)?.schema ?? []);
}

/**
 * Returns whether `schema` accepts every value that the writer's schema allows for properties that it does not declare. An entry of the
 * writer's `patternProperties` is considered only if `mayOverlap` returns true for it.
 */
function restrictsUndeclared(checker: Checker, writer: Writer, schema: SchemaNode, mayOverlap: (pattern: Pattern) => boolean): boolean {
  const fits = (own: SchemaNode) => checker.fits(checker.createWriter([own]), schema);
  return (
    fits(ANYTHING) ||
    writer.nodes.some((node) => {
      if (!node.additionalProperties || !fits(node.additionalProperties)) return false;
      checker.budget.spend(node.patternProperties?.size ?? 0);
      return [...(node.patternProperties?.values() ?? [])].every((own) => !mayOverlap(own.pattern) || fits(own.schema));
    })
  );
}

function* checkPattern(checker: Checker, writer: Writer, pattern: Pattern, schema: SchemaNode): Generator<Finding> {
  const written = collectForPattern(writer, pattern.source);
  if (written.length > 0) return yield* checker.check(checker.createWriter(written), schema);
  if (restrictsUndeclared(checker, writer, schema, (own) => !own.excludes(pattern))) return;
  yield report(writer, schema, (w, r) => ({
    rule: "PATTERN_PROPERTIES_MISMATCH",
    reason: `${r} restricts the properties that match ${show(pattern.source)}, but ${w} may allow other values for them.`,
    loosen: `Remove ${show(pattern.source)} from "patternProperties".`,
    tighten: `Keep ${show(pattern.source)} in "patternProperties" as the old schema has it.`,
  }));
}

function* checkAdditional(checker: Checker, writer: Writer, reader: SchemaNode, schema: SchemaNode): Generator<Finding> {
  const isUnknown = (pattern: Pattern) => !reader.patternProperties?.has(pattern.source);
  if (restrictsUndeclared(checker, writer, schema, isUnknown)) return;
  const keyword = getKeyword(schema);
  if (restrictsUndeclared(checker, writer, schema, () => false)) {
    const patterns = writer.collect("patternProperties").flatMap((own) => [...own.values()]);
    for (const own of patterns.filter((own) => isUnknown(own.pattern) && !checker.fits(checker.createWriter([own.schema]), schema))) {
      yield report(own.schema, reader, (w, r) => ({
        rule: "PATTERN_PROPERTIES_MISMATCH",
        reason: `${w} allows properties that match ${show(own.pattern.source)}, but ${r} lacks this pattern, and its "${keyword}" rejects them.`,
        loosen: `Keep ${show(own.pattern.source)} in "patternProperties" as the old schema has it.`,
        tighten: `Remove ${show(own.pattern.source)} from "patternProperties".`,
      }));
    }
    return;
  }
  const written = checker.createWriter(writer.collect("additionalProperties").slice(0, 1));
  if (schema.types !== 0 && !written.isUnrestricted) return yield* checker.check(written, schema);
  yield report(writer, reader, (w, r) => ({
    rule: "ADDITIONAL_PROPERTIES_MISMATCH",
    reason: `${w} allows undeclared properties, but "${keyword}" ${schema.types === 0 ? "rejects" : "restricts"} them in ${r}.`,
    loosen: `Remove "${keyword}".`,
    tighten: `Set "${keyword}" to false.`,
  }));
}

function* checkRequired(checker: Checker, writer: Writer, reader: SchemaNode, isWriterClosed: boolean): Generator<Finding> {
  const usesDefaults = isWriterClosed && checker !== checker.strict;
  for (const name of reader.required ?? []) {
    if (writer.required.has(name)) continue;
    const schema = reader.properties?.get(name);
    const isDefaulted = schema !== undefined && hasDefault(schema);
    if (isDefaulted && usesDefaults) continue;
    const aside = isDefaulted ? ', and a default helps only if that schema has "additionalProperties": false' : "";
    yield report(locateProperty(writer, name), locateProperty(reader, name), (w, r) => ({
      rule: "REQUIRED_PROPERTY_MISSING",
      reason: `${r} requires ${show(name)}, but records of ${w} may lack it${aside}.`,
      loosen: `Remove ${show(name)} from "required"${usesDefaults && schema ? ', or give it a "default"' : ""}.`,
      tighten: checker.isEmpty(writer.getProperty(name))
        ? `Keep ${show(name)} as the old schema declares it, and list it in "required".`
        : `List ${show(name)} in "required".`,
    }));
  }
}

function hasDefault(schema: SchemaNode): boolean {
  return [schema, ...listParts(schema)].some((node) => node.hasDefault || followReferences(node).hasDefault);
}

function* checkDependencies(checker: Checker, writer: Writer, reader: SchemaNode): Generator<Finding> {
  const mayOccur = (name: string) => !checker.isEmpty(writer.getProperty(name));
  for (const [name, others] of reader.dependentRequired ?? []) {
    if (!mayOccur(name)) continue;
    const written = writer.collect("dependentRequired").flatMap((dependencies) => dependencies.get(name) ?? []);
    for (const other of others) {
      checker.budget.spend();
      if (other === name || writer.required.has(other) || written.some((names) => names.has(other))) continue;
      yield report(writer, reader, (w, r) => ({
        rule: "DEPENDENCIES_MISMATCH",
        reason: `${r} requires ${show(other)} wherever ${show(name)} occurs, but ${w} does not.`,
        loosen: `Remove ${show(other)} from the dependencies of ${show(name)}.`,
        tighten: `Add ${show(other)} to the dependencies of ${show(name)}.`,
      }));
    }
  }
  for (const [name, schema] of reader.dependentSchemas ?? []) {
    const written = writer.collect("dependentSchemas").flatMap((dependencies) => dependencies.get(name) ?? []);
    if (!mayOccur(name) || checker.fits(writer.narrow(ANY_OBJECT, ...written), schema)) continue;
    yield report(written[0] ?? writer, schema, (w, r) => ({
      rule: "DEPENDENCIES_MISMATCH",
      reason: `${r} applies a further schema wherever ${show(name)} occurs, and ${w} may allow objects that do not match it.`,
      loosen: `Remove the dependency of ${show(name)}.`,
      tighten: `Keep the dependency of ${show(name)} as the old schema has it.`,
    }));
  }
}

/**
 * Returns whether the writer's `unevaluatedProperties` is at least as strict as the reader's. The writer's keyword must cover every
 * property that the reader's keyword covers. It must also allow only values that the reader's keyword accepts.
 */
function leavesSameProperties(checker: Checker, writer: Writer, reader: SchemaNode, closed: SchemaNode): boolean {
  const { budget } = checker;
  return writer.nodes.some((node) => {
    const own = closeProperties(node, "reader", budget);
    if (!own) return false;
    if (!own.properties!.keys().every((name) => closed.properties!.has(name))) return false;
    if (!own.patternProperties!.keys().every((source) => closed.patternProperties!.has(source))) return false;
    const hasSameBranches = checker.isSame(extractBranches(node, budget), extractBranches(reader, budget));
    return hasSameBranches && checker.fits(checker.createWriter([own.additionalProperties!]), closed.additionalProperties!);
  });
}
