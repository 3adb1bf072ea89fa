/**
 * Reads and writes the CSV that `kafka-consumer-groups.sh --reset-offsets --export` prints. For one group, Kafka writes `topic,partition,offset`. For
 * several groups, it writes `group,topic,partition,offset`. It writes no header, and it quotes long names and names with special characters.
 *
 * People edit such a file in a spreadsheet. So a header, empty rows, separators at the end of a line, and semicolons or tabs as separators
 * are accepted too. Every other line is a row or an error.
 */
import { readFileSync } from "node:fs";
import { spellName } from "../../../base/text/name-doubt.ts";
import { decodeTextFile } from "../../../base/text/text-file.ts";
import { codeOf, messageOf, mistake, type Trouble, usage } from "../../../base/trouble.ts";

export interface OffsetRow {
  /** The row's line number in the CSV file, counted from 1. */
  readonly line: number;
  readonly group: string;
  readonly topic: string;
  readonly partition: number;
  readonly offset: bigint;
}

export interface OffsetsFile {
  readonly path: string;
  /** The rows to apply. There is at least one, and at most one for each group and partition. */
  readonly rows: readonly OffsetRow[];
  /** The rows that are ignored because they belong to another consumer group than the one that the command names. */
  readonly skipped: readonly OffsetRow[];
}

const COLUMNS = ["group", "topic", "partition", "offset"];
const SEPARATORS = [",", ";", "\t"];
const SHAPES = "write each line as TOPIC,PARTITION,OFFSET, or each as GROUP,TOPIC,PARTITION,OFFSET, without separators in numbers";
const MAX_SHOWN_CHARACTERS = 80;

export const badLine = (path: string, line: number, problem: string, remedy: string): Trouble =>
  mistake("invalid-offsets-file", `line ${line} of ${path}: ${problem}`, remedy);

/**
 * Reads a CSV file of offsets, or stdin for "-". `group` is the group that the command names, if any. Throws a Trouble with exit code 2 if
 * the file is invalid.
 */
export function readOffsetsFile(path: string, group: string | undefined): OffsetsFile {
  let bytes: Uint8Array;
  try {
    bytes = readFileSync(path === "-" ? 0 : path);
  } catch (error) {
    throw usage(`cannot read --from-file ${path}: ${codeOf(error) ?? messageOf(error)}`, "name a CSV file that this user may read");
  }
  return parseOffsetsFile(path === "-" ? "stdin" : path, decodeTextFile(bytes), group);
}

export function parseOffsetsFile(path: string, text: string, group: string | undefined): OffsetsFile {
  const lines = text
    .split(/\r\n|\r|\n/)
    .map((content, index) => ({ content, line: index + 1 }))
    .filter(({ content }) => !/^[\s,;]*$/.test(content));
  const first = lines[0]?.content ?? "";
  const separator = SEPARATORS.find((each) => [3, 4].includes(trySplitCells(first, each, 3)?.length ?? 0)) ?? ",";
  const firstCells = trySplitCells(first, separator, 3)?.map((cell) => cell.toLowerCase()) ?? [];
  const usual = COLUMNS.slice(firstCells.length === 4 ? 0 : 1);
  const hasHeader = usual.every((name) => firstCells.includes(name)) && firstCells.length === usual.length;
  const columns = hasHeader ? firstCells : usual;
  const rows = new Map<string, OffsetRow>();
  for (const { content, line } of lines.slice(hasHeader ? 1 : 0)) {
    const reject = (problem: string, remedy: string) => badLine(path, line, problem, remedy);
    const row = { line, ...parseRow(content, separator, columns, group, reject) };
    const earlier = rows.getOrInsert(JSON.stringify([row.group, row.topic, row.partition]), row);
    if (earlier.offset !== row.offset)
      throw reject(
        `${row.topic}:${row.partition} has offset ${row.offset} here, and ${earlier.offset} in line ${earlier.line}`,
        "delete one of them",
      );
  }
  const all = [...rows.values()];
  if (all.length === 0) throw mistake("invalid-offsets-file", `${path} has no offsets`, SHAPES);
  const isChosen = (row: OffsetRow): boolean => group === undefined || row.group === group;
  if (!all.some(isChosen))
    throw badLine(
      path,
      all[0]!.line,
      `its 4 fields begin with group ${show(all[0]!.group)}, and no line has group ${show(group ?? "")}`,
      "name a group of the file, or none. To use the offsets for another group, remove the first column",
    );
  return { path, rows: all.filter(isChosen), skipped: all.filter((row) => !isChosen(row)) };
}

/**
 * Formats offsets in Kafka's CSV form for one group. The form has no group column, so the file can be used for any group. Topic names never
 * need quotes.
 */
export function renderOffsetsFile(rows: readonly Pick<OffsetRow, "topic" | "partition" | "offset">[]): string {
  return rows.map(({ topic, partition, offset }) => `${topic},${partition},${offset}\n`).join("");
}

function parseRow(
  content: string,
  separator: string,
  columns: readonly string[],
  namedGroup: string | undefined,
  reject: (problem: string, remedy: string) => Trouble,
): Omit<OffsetRow, "line"> {
  // A line that begins with # is rejected. Otherwise a row that someone has commented out, such as `#billing,orders,0,5`, would be read as
  // one of the group "#billing". A real name that begins with # is quoted in Kafka's export.
  if (content.trimStart().startsWith("#")) throw reject("the file cannot have comments", "delete the line, or put a name with # in quotes");
  const cells = trySplitCells(content, separator, columns.length);
  if (cells === undefined)
    throw reject("a quote is misplaced or not closed", 'put the whole field in quotes, and write a quote in it as ""');
  if (cells.length !== columns.length) throw reject(`${show(content)} does not have the fields ${columns.join(separator)}`, SHAPES);
  const getCell = (column: string): string => {
    const cell = cells[columns.indexOf(column)]!;
    if (cell === "") throw reject(`the ${column} is empty`, SHAPES);
    return cell;
  };
  const getDigits = (column: string, pattern: RegExp): string => {
    if (pattern.test(getCell(column))) return getCell(column);
    throw reject(`${show(getCell(column))} is not a valid ${column}`, "write a whole number of at least 0 with digits only, such as 1234");
  };
  const [partition, offset] = [Number(getDigits("partition", /^\d{1,9}$/)), BigInt(getDigits("offset", /^\d{1,19}$/))];
  const group = columns.includes("group") ? getCell("group") : namedGroup;
  if (group === undefined) throw reject("it names no group", "name the group, as in `weir group reset GROUP --from-file FILE`");
  return { group, topic: getCell("topic"), partition, offset };
}

/**
 * Splits a line as RFC 4180 says, and drops the spaces outside quotes. Empty cells at the end are dropped, as long as `leastCells` remain.
 * The result is undefined if a quote is misplaced.
 */
function trySplitCells(content: string, separator: string, leastCells: number): readonly string[] | undefined {
  const pattern = new RegExp(`(?: *"((?:[^"]|"")*)" *|([^"${separator}]*))(${separator}|$)`, "y");
  const cells: string[] = [];
  for (;;) {
    const [, quoted, plain = "", end] = pattern.exec(content) ?? [];
    if (end === undefined) return undefined;
    cells.push(quoted?.replaceAll('""', '"') ?? plain.trim());
    if (end === "") return cells.slice(0, Math.max(leastCells, cells.findLastIndex((cell) => cell !== "") + 1));
  }
}

const show = (text: string): string => spellName(text.length > MAX_SHOWN_CHARACTERS ? `${text.slice(0, MAX_SHOWN_CHARACTERS)}...` : text);
