/** The tables of docs/performance.md, and those that the other programs print. The first cell of a table's header identifies it on the page. */
import { availableParallelism, cpus, totalmem } from "node:os";
import { mustRunTool } from "../../support/tools.ts";
import { weirExecutable } from "../../support/weir-process.ts";

export type Rows = readonly (readonly string[])[];
/** Takes the usual length of a window, and returns the length for this run. */
export type Shorten = (seconds: number) => number;

export interface Table {
  readonly header: readonly string[];
  measure(shorten: Shorten): Promise<Rows>;
}

export const RUN_SENTENCE = "The figures come from `bun test/bench/performance.ts`. It measured ";
/** This heading begins the last section of the page. Its tables come from other programs, and it says so. */
const SEPARATE_HEADING = "\n## Separate measurements\n";
const TABLE = /(?:^\|.*\|$\n?)+/gm;

export async function readBuiltCommit(): Promise<string> {
  const [, commit = ""] = /commit ([\w-]+)/.exec(await mustRunTool([weirExecutable, "version"])) ?? [];
  if (/^[0-9a-f]+$/.test(commit)) return commit;
  throw new Error(`the executable is built from "${commit}". The page names a commit, so commit your changes and build again`);
}

export function describeRun(commit: string): string {
  const machine = `${availableParallelism()} cores (${cpus()[0]!.model}) and ${Math.round(totalmem() / 2 ** 30)} GiB`;
  const day = new Date().toISOString().slice(0, 10);
  return `commit ${commit} on ${day}, on a machine with ${machine}.`;
}

const splitRow = (line: string): string[] =>
  line
    .slice(1, -1)
    .split("|")
    .map((cell) => cell.trim());

/** Two digits that matter, and all before the decimal point. */
export function formatFigure(value: number | string | undefined): string {
  const number = Number(value);
  if (value === "" || !Number.isFinite(number)) throw new Error(`"${value}" is no figure`);
  if (number >= 9.95) return Math.round(number).toLocaleString("en-US");
  return number >= 0.995 || number === 0 ? number.toFixed(1) : number.toPrecision(2);
}

export function renderTable(header: readonly string[], rows: Rows): string {
  const odd = rows.find((row) => row.length !== header.length);
  if (odd !== undefined) throw new Error(`the row "${odd.join(" | ")}" does not fit the header "${header.join(" | ")}"`);
  return [`| ${header.join(" | ")} |`, `|${"---|".repeat(header.length)}`, ...rows.map((row) => `| ${row.join(" | ")} |`)].join("\n");
}

export const listTables = (text: string): string[] => text.match(TABLE) ?? [];

/** The rows of the last table in a text. Each has its cells under the names in the header. */
export function readLastTable(text: string): Record<string, string | undefined>[] {
  const [header, _rule, ...rows] = (listTables(text).at(-1) ?? "").trim().split("\n").map(splitRow);
  if (header === undefined || rows.length === 0) throw new Error(`there is no table in:\n${text}`);
  return rows.map((cells) => Object.fromEntries(header.map((name, at) => [name, cells[at]])));
}

const getHeader = (table: string): string[] => splitRow(table.split("\n")[0]!);

/** From the sentence about the run to the separate measurements. */
function getMeasuredPart(page: string): string {
  const at = page.indexOf(RUN_SENTENCE);
  if (at < 0) throw new Error(`no line of the page begins with "${RUN_SENTENCE}"`);
  return page.slice(at).split(SEPARATE_HEADING)[0]!;
}

export const listHeaders = (page: string): string[][] => listTables(getMeasuredPart(page)).map(getHeader);

/** Throws if a table of that part was not measured, so none of them can be older than the run that the page names. */
export function fillPage(
  page: string,
  run: string,
  tables: readonly { readonly header: readonly string[]; readonly rows: Rows }[],
): string {
  const left = new Map(tables.map((table) => [table.header[0], table]));
  const measured = getMeasuredPart(page);
  const replaceTable = (old: string): string => {
    const [title] = getHeader(old);
    const table = left.get(title);
    if (table === undefined) throw new Error(`the page's table "${title}" was not measured`);
    left.delete(title);
    return `${renderTable(table.header, table.rows)}\n`;
  };
  const filled = measured
    .split("\n")
    .with(0, RUN_SENTENCE + run)
    .join("\n")
    .replace(TABLE, replaceTable);
  if (left.size > 0) throw new Error(`the page has no table "${[...left.keys()].join('" and none "')}"`);
  return page.replace(measured, () => filled);
}
