/** A mismatch between a writer's and a reader's JSON Schema. It becomes an `Incompatibility` once it is known which one is new. */
import type { Direction, Incompatibility } from "../../schema.ts";
import type { SchemaNode } from "../schema-node.ts";

export type Finding = (direction: Direction) => Incompatibility;

interface Located {
  readonly path: string;
}

interface Wording {
  /** The rule's name. If the name says what was added or removed, this is a pair for backward and forward. */
  readonly rule: string | readonly [string, string];
  readonly reason: string;
  /** The remedy if the reader is the new schema. */
  readonly loosen: string;
  /** The remedy if the writer is the new schema. */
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

/** Reports a keyword of the reader that the writer is not known to meet. */
export function reportKeyword(writer: Located, reader: Located, keyword: string): Finding {
  return report(writer, reader, (w, r) => ({
    rule: nameRule(keyword),
    reason: `${w} may allow values that "${keyword}" rejects in ${r}.`,
    loosen: `Remove "${keyword}".`,
    tighten: `Use the same "${keyword}" as the old schema.`,
  }));
}

/** "maxLength" gives MAX_LENGTH_MISMATCH. */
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
