/** The compatibility rules of JSON Schema for types, enums, strings and numbers. */

import { listSome } from "../../../base/text/list-some.ts";
import type { ExactJson } from "../../exact-json.ts";
import { findNextInteger, isMultiple, parseDecimal } from "../decimal.ts";
import { type Bound, type CountKeyword, isWithin, pickTighter, type SchemaNode } from "../schema-node.ts";
import { ALL_TYPES, clip, FRACTION, INTEGER, NUMBER, nameTypes, STRING, show, toValueKey } from "../values.ts";
import { type Finding, nameRule, report } from "./finding.ts";
import type { Writer } from "./writer.ts";

const ONE = parseDecimal("1");
const MAX_SHOWN_VALUES = 5;

export function* checkScalars(writer: Writer, reader: SchemaNode): Generator<Finding> {
  if (writer.types & ~reader.types) yield reportTypes(writer, reader);
  const types = writer.types & reader.types;
  if (types && reader.values && !writer.values?.every((value) => reader.values!.has(toValueKey(value)))) yield reportEnum(writer, reader);
  if (types & STRING) {
    yield* checkLimit(writer, reader, "minLength");
    yield* checkLimit(writer, reader, "maxLength");
    yield* checkPattern(writer, reader);
  }
  if (types & NUMBER) {
    yield* checkBound(writer, reader, "minimum");
    yield* checkBound(writer, reader, "maximum");
    yield* checkMultiple(writer, reader);
  }
}

export function reportTypes(writer: Writer, reader: SchemaNode): Finding {
  const write = (types: number) => JSON.stringify(nameTypes(types).length === 1 ? nameTypes(types)[0] : nameTypes(types));
  const say = (types: number) => (types === ALL_TYPES ? "every type" : nameTypes(types).join(" or "));
  const [both, either] = [writer.types & reader.types, writer.types | reader.types];
  return report(writer, reader, (w, r) => ({
    rule: "TYPE_MISMATCH",
    reason: `${w} allows ${say(writer.types)}, but ${r} accepts ${reader.types ? `only ${say(reader.types)}` : "no value"}.`,
    loosen: !reader.types ? "Replace false with true." : either === ALL_TYPES ? 'Remove "type".' : `Set "type" to ${write(either)}.`,
    tighten: both ? `Set "type" to ${write(both)}.` : "Keep this part as it is in the old schema.",
  }));
}

function reportEnum(writer: Writer, reader: SchemaNode): Finding {
  return report(writer, reader, (w, r) => ({
    rule: "ENUM_MISMATCH",
    reason: `${r} accepts only ${showValues([...reader.values!.values()])}, but ${w} allows other values too.`,
    loosen: 'Remove "enum" or "const".',
    tighten: 'Use the same "enum" or "const" as the old schema.',
  }));
}

/** Reports the `enum` or `const` values of the writer's schema that the reader's schema rejects. */
export function reportValues(writer: Writer, reader: SchemaNode, refused: readonly ExactJson[]): Finding {
  return report(writer, reader, (w, r) => {
    const values = showValues(refused);
    const isOnlyUnlisted = reader.values && refused.every((value) => !reader.values!.has(toValueKey(value)));
    return {
      rule: "ENUM_VALUE_MISSING",
      reason: `${w} allows ${values}, which ${r} does not accept.`,
      loosen: isOnlyUnlisted ? `List ${values} in "enum" too.` : `Remove the keywords that reject ${values}.`,
      tighten: refused.length < writer.values!.length ? `Remove ${values} from "enum".` : "Keep the values of the old schema.",
    };
  });
}

function showValues(values: readonly ExactJson[]): string {
  return listSome(values, MAX_SHOWN_VALUES, { show });
}

/**
 * Checks that the writer's schema stays within a count limit of the reader's schema, such as `maxLength`. Pass `actual` if the writer's
 * other keywords imply a tighter limit than the one it declares.
 */
export function* checkLimit(writer: Writer, reader: SchemaNode, keyword: CountKeyword, actual?: number): Generator<Finding> {
  const limit = reader[keyword];
  if (limit === undefined) return;
  const written = actual ?? writer.getLimit(keyword);
  const isMin = keyword.startsWith("min");
  if (isMin ? written >= limit : written <= limit) return;
  const hasLimit = written !== (isMin ? 0 : Infinity);
  yield report(writer, reader, (w, r) => ({
    rule: nameRule(keyword),
    reason: `${r} has "${keyword}": ${limit}, but ${w} ${hasLimit ? `allows ${written}` : "has no such limit"}.`,
    loosen: hasLimit ? `Set "${keyword}" to ${written} or ${isMin ? "less" : "more"}.` : `Remove "${keyword}".`,
    tighten: `Set "${keyword}" to ${limit} or ${isMin ? "more" : "less"}.`,
  }));
}

function* checkPattern(writer: Writer, reader: SchemaNode): Generator<Finding> {
  const source = reader.pattern?.source;
  const written = writer.collect("pattern");
  if (!source || written.some((pattern) => pattern.source === source)) return;
  const other = written[0] ? `has ${show(written[0].source)}, and different patterns are never compared` : "has none";
  yield report(writer, reader, (w, r) => ({
    rule: "PATTERN_MISMATCH",
    reason: `${r} has the pattern ${show(source)}, but ${w} ${other}.`,
    loosen: written[0] ? `Set "pattern" to ${show(written[0].source)}, or remove it.` : 'Remove "pattern".',
    tighten: `Set "pattern" to ${show(source)}.`,
  }));
}

/** Returns the writer's tightest minimum or maximum. If the writer allows only integers, "more than 0" becomes "at least 1". */
export function findBound(writer: Writer, keyword: "minimum" | "maximum"): Bound | undefined {
  const side = keyword === "minimum" ? 1 : -1;
  const bound = writer.collect(keyword).reduce<Bound | undefined>((a, b) => pickTighter(a, b, side), undefined);
  const integer = bound && !(writer.types & FRACTION) ? findNextInteger(bound.value, side, bound.isExclusive) : undefined;
  return integer ? { value: integer, isExclusive: false } : bound;
}

function* checkBound(writer: Writer, reader: SchemaNode, keyword: "minimum" | "maximum"): Generator<Finding> {
  const limit = reader[keyword];
  if (!limit) return;
  const isMin = keyword === "minimum";
  const written = findBound(writer, keyword);
  if (written && isWithin(written, limit, isMin ? 1 : -1)) return;
  // The drafts write an exclusive bound in different ways, so the messages use words.
  const say = ({ value, isExclusive }: Bound) => `${isExclusive ? "an exclusive" : "a"} ${keyword} of ${clip(value.text)}`;
  yield report(writer, reader, (w, r) => ({
    rule: nameRule(keyword),
    reason: `${r} has ${say(limit)}, but ${w} has ${written ? say(written) : `no ${keyword}`}.`,
    loosen: written ? `Use ${say(written)} or ${isMin ? "less" : "more"} instead.` : `Remove the ${keyword}.`,
    tighten: `Use ${say(limit)} or ${isMin ? "more" : "less"}.`,
  }));
}

function* checkMultiple(writer: Writer, reader: SchemaNode): Generator<Finding> {
  const divisor = reader.multipleOf;
  if (!divisor) return;
  const written = writer.collect("multipleOf");
  const steps = (writer.types & NUMBER) === INTEGER ? [...written, ONE] : written;
  if (steps.some((step) => isMultiple(step, divisor))) return;
  const other = written[0] && clip(written[0].text);
  yield report(writer, reader, (w, r) => ({
    rule: "MULTIPLE_OF_MISMATCH",
    reason: `${r} accepts only multiples of ${clip(divisor.text)}, but ${w} allows ${other ? `every multiple of ${other}` : "other numbers"}.`,
    loosen: other ? `Set "multipleOf" to ${other} or to a divisor of it.` : 'Remove "multipleOf".',
    tighten: `Set "multipleOf" to ${clip(divisor.text)} or to a multiple of it.`,
  }));
}
