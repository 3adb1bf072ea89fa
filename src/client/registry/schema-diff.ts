/**
 * Formats a schema as readable lines, and computes the diff of two schemas. The work is bounded, because the console does it in the broker.
 */
import { diffArrays } from "diff";
import { type ExactJson, parseExactJson, printExactJson } from "../../schema/exact-json.ts";
import { MAX_DEPTH } from "../../schema/limits.ts";
import { SchemaError } from "../../schema/schema.ts";
import type { Schema } from "./answers.ts";

export interface DiffLine {
  readonly kind: "same" | "removed" | "added";
  readonly text: string;
}

type SchemaText = Pick<Schema, "schemaType" | "schema">;

/**
 * The maximum length of an indented schema, beyond which it is shown unformatted. Indentation can make a deep schema hundreds of times
 * larger.
 */
const MAX_PRETTY_CHARACTERS = 4 * 1024 ** 2;
/**
 * The limits on the work of the diff algorithm: the number of added and removed lines, and the number of compared lines. Beyond them, all
 * lines between the first and the last change are shown as replaced.
 */
const MAX_EDITS = 1_500;
const MAX_STEPS = 5_000_000;

/**
 * Formats a schema for display. Avro and JSON Schema are indented, without rounding any number. Protobuf and invalid JSON keep their
 * layout. The result does not end with a line feed.
 */
export function prettySchema({ schemaType, schema }: SchemaText): string {
  try {
    if (schemaType !== "PROTOBUF") return indent(parseExactJson(schema, "The schema", 3 * MAX_DEPTH));
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error;
  }
  return schema.replaceAll("\r\n", "\n").trimEnd();
}

function indent(root: ExactJson): string {
  const lines: string[] = [];
  let characters = 0;
  const add = (line: string): void => {
    lines.push(line);
    characters += line.length;
    if (characters > MAX_PRETTY_CHARACTERS) throw new SchemaError("The schema is too large to be indented.");
  };
  const write = (value: ExactJson, margin: string, label: string, end: string): void => {
    const isList = Array.isArray(value);
    const members = isList || value instanceof Map ? [...value.entries()] : [];
    if (members.length === 0) {
      add(margin + label + printExactJson(value) + end);
      return;
    }
    add(margin + label + (isList ? "[" : "{"));
    for (const [index, [key, member]] of members.entries()) {
      write(member, `${margin}  `, isList ? "" : `${JSON.stringify(key)}: `, index < members.length - 1 ? "," : "");
    }
    add(margin + (isList ? "]" : "}") + end);
  };
  write(root, "", "", "");
  return lines.join("\n");
}

const mark = (kind: DiffLine["kind"], lines: readonly string[]): DiffLine[] => lines.map((text) => ({ kind, text }));

/** Computes the line diff of two schemas. The result has every line of both, marked as "same", "removed" or "added". */
export function diffLines(older: readonly string[], newer: readonly string[]): DiffLine[] {
  const shorter = Math.min(older.length, newer.length);
  let head = 0;
  while (head < shorter && older[head] === newer[head]) head++;
  let tail = 0;
  while (head + tail < shorter && older.at(-1 - tail) === newer.at(-1 - tail)) tail++;
  const [left, right] = [older.slice(head, older.length - tail), newer.slice(head, newer.length - tail)];
  const middle = tryFindEdits(left, right) ?? [...mark("removed", left), ...mark("added", right)];
  return [...mark("same", older.slice(0, head)), ...middle, ...mark("same", older.slice(older.length - tail))];
}

/** Finds the shortest diff from `left` to `right`. Returns undefined if it has more than `MAX_EDITS` changed lines. */
function tryFindEdits(left: string[], right: string[]): DiffLine[] | undefined {
  // The library can only limit its work by the wall clock. After `MAX_STEPS`, all lines count as different, which soon ends the search.
  let steps = 0;
  const comparator = (one: string, other: string): boolean => ++steps <= MAX_STEPS && one === other;
  const changes = diffArrays(left, right, { comparator, maxEditLength: MAX_EDITS });
  return changes?.flatMap(({ added, removed, value }) => mark(added ? "added" : removed ? "removed" : "same", value));
}
