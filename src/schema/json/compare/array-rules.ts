/** The compatibility rules of JSON Schema for lists and tuples. */
import type { SchemaNode } from "../schema-node.ts";
import type { Checker } from "./checker.ts";
import { type Finding, getKeyword, report, reportKeyword } from "./finding.ts";
import { checkLimit } from "./scalar-rules.ts";
import { closeTuple, extractBranches } from "./unevaluated.ts";
import type { Writer } from "./writer.ts";

export function* checkArrays(checker: Checker, writer: Writer, reader: SchemaNode): Generator<Finding> {
  const maxItems = findMaxItems(checker, writer);
  yield* checkLimit(writer, reader, "minItems");
  yield* checkLimit(writer, reader, "maxItems", maxItems);
  yield* checkItems(checker, writer, reader, maxItems);
  const closed = closeTuple(reader, "reader", checker.budget);
  if (closed && !leavesSameItems(checker, writer, reader, closed)) yield* checkItems(checker, writer, closed, maxItems);
  if (reader.uniqueItems && maxItems > 1 && writer.collect("uniqueItems").length === 0) {
    yield report(writer, reader, (w, r) => ({
      rule: "UNIQUE_ITEMS_MISMATCH",
      reason: `${r} demands unique items, but ${w} allows duplicates.`,
      loosen: 'Remove "uniqueItems".',
      tighten: 'Set "uniqueItems" to true.',
    }));
  }
  if (!meetsContains(checker, writer, reader, maxItems)) yield reportKeyword(writer, reader, "contains");
}

function getTupleLength(writer: Writer): number {
  return writer.collect("prefixItems").reduce((length, items) => Math.max(length, items.length), 0);
}

function findMaxItems(checker: Checker, writer: Writer): number {
  const declared = writer.getLimit("maxItems");
  const last = Math.min(getTupleLength(writer), declared);
  for (let index = 0; index <= last; index++) if (checker.isEmpty(writer.getItem(index))) return index;
  return declared;
}

function* checkItems(checker: Checker, writer: Writer, reader: SchemaNode, maxItems: number): Generator<Finding> {
  const [writerLength, readerLength] = [getTupleLength(writer), reader.prefixItems?.length ?? 0];
  // The last index checked is the first one beyond the `prefixItems` of both schemas. All later items have the same schemas as that item.
  for (let index = 0; index <= Math.max(writerLength, readerLength) && index < maxItems; index++) {
    const schema = reader.prefixItems?.[index] ?? reader.items;
    if (!schema) return;
    const item = writer.getItem(index);
    const findings = checker.check(item, schema);
    if (findings.length === 0) continue;
    if (index < readerLength && index >= writerLength && item.isUnrestricted) yield reportOpenTuple(writer, schema, index);
    else if (index < readerLength || schema.types !== 0) yield* findings;
    else if (index < writerLength) yield reportClosedTuple(item, reader, index);
    else yield reportFurtherItems(writer, reader, getKeyword(schema));
  }
}

function reportOpenTuple(writer: Writer, item: SchemaNode, index: number): Finding {
  return report(writer, item, (w, r) => ({
    rule: ["ITEM_ADDED_TO_OPEN_CONTENT_MODEL", "ITEM_REMOVED_FROM_OPEN_CONTENT_MODEL"],
    reason: `${w} allows any value as item ${index} of the array, but ${r} restricts that item.`,
    loosen: `Give item ${index} the schema {}, which accepts any value.`,
    tighten: `Keep item ${index} as the old schema declares it, or set "maxItems" to ${index}.`,
  }));
}

function reportClosedTuple(item: Writer, reader: SchemaNode, index: number): Finding {
  return report(item, reader, (w, r) => ({
    rule: ["ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL", "ITEM_ADDED_TO_CLOSED_CONTENT_MODEL"],
    reason: `${w} declares item ${index} of the tuple, but ${r} does not, and it accepts no further items.`,
    loosen: `Keep item ${index} as the old schema declares it.`,
    tighten: `Remove item ${index}.`,
  }));
}

function reportFurtherItems(writer: Writer, reader: SchemaNode, keyword: string): Finding {
  return report(writer, reader, (w, r) => ({
    rule: "ADDITIONAL_ITEMS_MISMATCH",
    reason: `${w} allows further items after those that it declares, but ${r} does not.`,
    loosen: `Remove "${keyword}".`,
    tighten: `Set "${keyword}" to false.`,
  }));
}

function meetsContains(checker: Checker, writer: Writer, reader: SchemaNode, maxItems: number): boolean {
  if (!reader.contains) return true;
  const { schema, min, max } = reader.contains;
  const written = writer.collect("contains");
  const hasEnough =
    min === 0 ||
    written.some((own) => own.min >= min && checker.fits(checker.createWriter([own.schema]), schema)) ||
    (writer.getLimit("minItems") >= min && checker.fits(writer.getItem(0), schema) && (min === 1 || getTupleLength(writer) === 0));
  const hasFewEnough =
    maxItems <= max || written.some((own) => own.max <= max && checker.strict.fits(checker.createWriter([schema]), own.schema));
  return hasEnough && hasFewEnough;
}

/**
 * Whether `unevaluatedItems` is at least as strict in the writer's schema as in the reader's. For that, the writer's keyword must cover
 * every array item that the reader's keyword covers. It must also allow only values that the reader's keyword allows.
 */
function leavesSameItems(checker: Checker, writer: Writer, reader: SchemaNode, closed: SchemaNode): boolean {
  const { budget } = checker;
  return writer.nodes.some((node) => {
    const own = closeTuple(node, "reader", budget);
    if (!own || own.prefixItems!.length > closed.prefixItems!.length) return false;
    const hasSameBranches = checker.isSame(extractBranches(node, budget), extractBranches(reader, budget));
    return hasSameBranches && checker.fits(checker.createWriter([own.items!]), closed.items!);
  });
}
