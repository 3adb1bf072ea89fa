/**
 * Reads and writes the CSV that `kafka-consumer-groups.sh --reset-offsets --export` prints. For one group, Kafka writes `topic,partition,offset`. For
 * several groups, it writes `group,topic,partition,offset`. It writes no header, and it quotes long names and names with special characters.
 *
 * Empty rows and commas at the end of a line are accepted too, because spreadsheets write them. Every other line is a row or an error.
 */
import { readFileSync } from "node:fs";
import { CsvError, type Info, parse } from "csv-parse/sync";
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
  const name = path === "-" ? "stdin" : path;
  const text = decodeTextFile(bytes, (problem, remedy) => mistake("invalid-offsets-file", `${name} ${problem}`, remedy));
  return parseOffsetsFile(name, text, group);
}

export function parseOffsetsFile(path: string, text: string, group: string | undefined): OffsetsFile {
  const lines = splitLines(path, text);
  const columns = lines[0]?.cells.length === 4 ? ["group", "topic", "partition", "offset"] : ["topic", "partition", "offset"];
  const rows = new Map<string, OffsetRow>();
  for (const { line, content, cells } of lines) {
    const reject = (problem: string, remedy: string) => badLine(path, line, problem, remedy);
    const row = { line, ...parseRow(content, cells, columns, group, reject) };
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
  cells: readonly string[],
  columns: readonly string[],
  namedGroup: string | undefined,
  reject: (problem: string, remedy: string) => Trouble,
): Omit<OffsetRow, "line"> {
  // A line that begins with # is rejected. Otherwise a row that someone has commented out, such as `#billing,orders,0,5`, would be read as
  // one of the group "#billing". A real name that begins with # is quoted in Kafka's export.
  if (content.startsWith("#")) throw reject("the file cannot have comments", "delete the line, or put a name with # in quotes");
  if (cells.length < 3 && /[;\t]/.test(content)) throw reject("its fields are separated by semicolons or tabs", "separate them by commas");
  if (cells.some((cell) => /^partition$/i.test(cell)) && !cells.some((cell) => /^\d+$/.test(cell)))
    throw reject("the file cannot have a header", `delete it, and ${SHAPES}`);
  if (cells.length !== columns.length) throw reject(`${show(content)} does not have the fields ${columns.join(",")}`, SHAPES);
  const getCell = (column: string): string => {
    const cell = cells[columns.indexOf(column)]!;
    if (cell === "") throw reject(`the ${column} is empty in ${show(content)}`, SHAPES);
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

/** Splits the text into rows that are not empty. It drops the spaces outside quotes, and the empty cells after the third. */
function splitLines(path: string, text: string) {
  const options = { record_delimiter: ["\r\n", "\n", "\r"], trim: true, relax_column_count: true, skip_records_with_empty_values: true };
  try {
    const rows = parse(text, { ...options, info: true, raw: true }) as unknown as { record: string[]; raw: string; info: Info }[];
    return rows.map(({ record, raw, info }) => {
      const cells = record.slice(0, Math.max(3, record.findLastIndex((cell) => cell !== "") + 1));
      return { line: info.lines, content: raw.trim(), cells };
    });
  } catch (error) {
    if (!(error instanceof CsvError)) throw error;
    const remedy = 'separate the fields by commas, put a whole field in quotes, and write a quote in it as ""';
    // An open quote is noticed only at the end of the text. `raw` has the text from the start of its row.
    const line = text.slice(0, text.lastIndexOf(String(error.raw).trim())).split(/\r\n?|\n/).length;
    throw badLine(path, line, "a quote is misplaced or not closed", remedy);
  }
}

const show = (text: string): string => spellName(text.length > MAX_SHOWN_CHARACTERS ? `${text.slice(0, MAX_SHOWN_CHARACTERS)}...` : text);
