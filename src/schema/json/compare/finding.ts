/** A mismatch between a writer's and a reader's JSON Schema. It becomes an `Incompatibility` once it is known which one is new. */
import type { Direction, Incompatibility } from "../../schema.ts";
import type { SchemaNode } from "../schema-node.ts";

export type Finding = (direction: Direction) => Incompatibility;

interface Located {
  readonly path: string;
}

interface Wording {
  /**
   * The name of the violated compatibility rule. A name such as ITEM_ADDED_TO_OPEN_CONTENT_MODEL depends on the direction of the check. It
   * is then a pair: the name for backward and the name for forward compatibility.
   */
  readonly rule: string | readonly [string, string];
  readonly reason: string;
  /** The advice to show if the reader's schema is the new one. */
  readonly loosen: string;
  /** The advice to show if the writer's schema is the new one. */
  readonly tighten: string;
}

/**
 * Creates a mismatch whose text is built lazily, because most mismatches come from trying a branch of a union and are dropped. `word`
 * receives the names of the writer and the reader, which are "the old schema" and "the new schema" in the right order.
 */
export function report(writer: Located, reader: Located, word: (writerName: string, readerName: string) => Wording): Finding {
  return (direction) => {
    const isBackward = direction === "backward";
    const { rule, reason, loosen, tighten } = isBackward
      ? word("the old schema", "the new schema")
      : word("the new schema", "the old schema");
    return {
      rule: typeof rule === "string" ? rule : rule[isBackward ? 0 : 1],
      path: (isBackward ? reader : writer).path,
      reason: reason[0]!.toUpperCase() + reason.slice(1),
      remedy: isBackward ? loosen : tighten,
    };
  };
}

export function prefixWriterPath(finding: Finding, prefix: string): Finding {
  return (direction) => {
    const found = finding(direction);
    return direction === "forward" ? { ...found, path: prefix + found.path } : found;
  };
}

/**
 * Reports an incompatibility for a keyword of the reader's schema, such as `not`, when it cannot be proved that all values of the writer's
 * schema satisfy it.
 */
export function reportKeyword(writer: Located, reader: Located, keyword: string): Finding {
  return report(writer, reader, (w, r) => ({
    rule: nameRule(keyword),
    reason: `${w} may allow values that "${keyword}" rejects in ${r}.`,
    loosen: `Remove "${keyword}".`,
    tighten: `Use the same "${keyword}" as the old schema.`,
  }));
}

/** Returns the name of the compatibility rule for a JSON Schema keyword. For example, "maxLength" gives MAX_LENGTH_MISMATCH. */
export function nameRule(keyword: string): string {
  return `${keyword.replace(/[A-Z]/g, "_$&").toUpperCase()}_MISMATCH`;
}

/**
 * Returns the keyword under which the subschema was written, such as `items` or `additionalItems`. The drafts use different keywords for
 * the same thing.
 */
export function getKeyword(node: SchemaNode): string {
  return node.path.slice(node.path.lastIndexOf("/") + 1);
}
