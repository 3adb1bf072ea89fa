/** Output formats of all subcommands: tables for people, and JSON for programs. */
import { escapeControls, invalidValue, mistake, type Trouble } from "../base/trouble.ts";

export type OutputForm = "table" | "json";

/** Returns the error for a command that needs --accept-data-loss. `condition` says when the operator should accept the loss. */
export function lossNotAccepted(condition: string): Trouble {
  return mistake("data-loss-not-accepted", "nothing was changed", `if ${condition}, repeat the command with --accept-data-loss`);
}

export function noSuchPartition(partition: number, topic: string, count: number): Trouble {
  return invalidValue("--partition", String(partition), `topic ${topic} has partitions 0 to ${count - 1}`);
}

/** Parses the value of `--output`. Throws the Trouble "usage" if it is invalid. */
export function parseOutput(text: string): OutputForm {
  if (text === "table" || text === "json") return text;
  throw invalidValue("--output", text, "use table or json");
}

export type Cell = string | number | bigint | boolean | null | undefined;

/**
 * Formats a table cell. Control characters are escaped, because clients choose names such as group ids, which must not forge a row or
 * control the terminal.
 */
function show(cell: Cell): string {
  if (cell === null || cell === undefined || cell === "") return "-";
  return escapeControls(String(cell));
}

/**
 * Pads each column to its widest cell, and right-aligns numbers. A table without rows still has its header. Widths are those on a
 * terminal, where a Chinese character or an emoji takes two columns.
 */
export function renderTable(header: readonly string[], rows: readonly (readonly Cell[])[]): string {
  const lines = [header.map((name) => name.toUpperCase()), ...rows.map((row) => row.map(show))];
  const widths = header.map((_, column) => Math.max(...lines.map((cells) => Bun.stringWidth(cells[column] ?? ""))));
  const isNumeric = header.map((_, column) => rows.length > 0 && rows.every((row) => /^(?:-|-?\d+)$/.test(show(row[column]))));
  const pad = (cell: string, column: number): string => {
    const spaces = " ".repeat(Math.max(0, (widths[column] ?? 0) - Bun.stringWidth(cell)));
    return isNumeric[column] === true ? spaces + cell : cell + spaces;
  };
  return lines.map((cells) => `${cells.map(pad).join("  ").trimEnd()}\n`).join("");
}

/** Prints one "name value" line for each field. */
export function renderFields(fields: readonly (readonly [string, Cell])[]): string {
  const width = Math.max(...fields.map(([name]) => name.length));
  return fields.map(([name, value]) => `${name.padEnd(width)}  ${show(value)}\n`).join("");
}

/** Puts an empty line between the parts that are not empty. Each part ends with a line feed. */
export function joinParts(parts: readonly string[]): string {
  return parts.filter((part) => part !== "").join("\n");
}

/** Returns for example "1 topic" or "2 topics". */
export function counted(count: number | bigint, noun: string): string {
  return `${count} ${noun}${Number(count) === 1 ? "" : "s"}`;
}

/** Returns for example "$12.50", "$0.0031" or "-$4.00", and "-" for null. */
export function renderDollars(dollars: number | null): string {
  if (dollars === null) return "-";
  const amount = Math.abs(dollars);
  return `${dollars < 0 ? "-" : ""}$${amount.toFixed(amount < 1 ? 4 : 2)}`;
}

/** Returns one line of JSON. Offsets that are safe integers become numbers, and others become strings. */
export function renderJson(value: unknown): string {
  return `${JSON.stringify(value, (_, each: unknown) => (typeof each === "bigint" ? (Number.isSafeInteger(Number(each)) ? Number(each) : String(each)) : each))}\n`;
}

/**
 * Escapes the control characters in a command's output, except tabs and line feeds. If the output is JSON, it still parses to the same
 * value.
 */
export function escapeOutput(text: string): string {
  return escapeHighControls(text).replace(/[^\P{Cc}\t\n]/gu, escapeControls);
}

/** Puts each string on its own line. Control characters are escaped, so that a name within a string cannot start another line. */
export function renderLines(lines: readonly string[]): string {
  return lines.map((line) => `${escapeControls(line)}\n`).join("");
}

/**
 * Replaces the control characters U+007F to U+009F by `\u` escapes. `JSON.stringify` does not escape them, and some terminals interpret
 * them. The JSON still parses to the same value.
 */
export function escapeHighControls(json: string): string {
  return json.replace(/[\u007f-\u009f]/g, (control) => `\\u00${control.charCodeAt(0).toString(16)}`);
}
