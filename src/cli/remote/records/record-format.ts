/**
 * Parses the option `--format` of `weir consume`, which is a format name or a format string. It also determines which parts of a record a
 * format prints.
 */
import { invalidValue } from "../../../base/trouble.ts";
import { parseTemplate, type RecordTemplate } from "./record-template.ts";

const NAMES = ["value", "key-value", "json", "csv"] as const;
export const PART_TOKENS = { key: "%k", value: "%s", headers: "%h" } as const;

export type Format = (typeof NAMES)[number] | RecordTemplate;
export type Part = keyof typeof PART_TOKENS;

/** Parses `--format`. Only text with a percent sign is a format string, so that a misspelled name is an error. Throws the error "usage". */
export function parseFormat(text: string): Format {
  if (text.includes("%")) return parseTemplate(text);
  const name = NAMES.find((each) => each === text);
  if (name === undefined) throw invalidValue("--format", text, `use ${NAMES.join(", ")}, or a format string such as '%k %s\\n'`);
  return name;
}

export function printsPart(format: Format, part: Part): boolean {
  if (typeof format !== "string") return format.includes(PART_TOKENS[part]) || (part === "value" && format.includes("%R"));
  return part === "value" || format === "json" || format === "csv" || (part === "key" && format === "key-value");
}
