/**
 * Parses an HTTP request body with many JSON records into the records' bytes, and enforces the limits on their number and size. The JSON
 * format of a record is defined in `client/records/record-lines.ts`.
 */
import type { Clock } from "../../../base/clock.ts";
import { tryParseJson } from "../../../base/text/json.ts";
import { looksLikeArray, measureStructure, splitInSteps } from "../../../base/text/json-pieces.ts";
import { TimeSlices } from "../../../base/time-slices.ts";
import { keepTrouble } from "../../../base/trouble.ts";
import { type GivenRecord, looksExported, parseRecordLine, trimLine } from "../../../client/records/record-lines.ts";
import type { RecordPart } from "../../../schema/wire-format.ts";
import { waitBeforeStep } from "../../access/long-steps.ts";
import { ApiProblem } from "../problems.ts";
import { tooMuchJson } from "./json-size.ts";
import { MAX_RECORD_HEADERS, MAX_RECORDS } from "./record-schemas.ts";

export const LINES_TYPE = "application/x-ndjson";
/**
 * The content type for a JSON array of records. A body of type `application/json` is the value of one record, so that a webhook needs only
 * a URL.
 */
export const ARRAY_TYPE = "application/vnd.weir.records+json";

const NEWLINE = 0x0a;
/**
 * The maximum bytes of a record's JSON that are not inside strings, such as brackets, commas and numbers. Parsing one record cannot be
 * interrupted, so it blocks the event loop. The parsed objects also take many times these bytes in memory.
 */
export const MAX_STRUCTURE_BYTES = 4 * 1024 * 1024;

const invalid = (message: string): ApiProblem => new ApiProblem(400, "invalid-record", message);

/** The other names that clients use for lines of JSON. */
const OTHER_LINES_TYPE = /\/(?:x-)?(?:ndjson|jsonl|json-?lines)$/;
/** Only this much of a raw body is searched for several records. */
const HEAD_BYTES = 64 * 1024;

/** Returns the format of a body with many records, or undefined if the body is the value of one record. `type` is in lower case. */
export function findRecordsType(type = ""): Parsing["type"] | undefined {
  if (type.startsWith("application/vnd.kafka."))
    throw new ApiProblem(415, "unsupported-content-type", "this route does not take the bodies of Confluent's REST Proxy", {
      remedy: `post it to /topics/TOPIC without /api/v1, or send the array in "records" as ${ARRAY_TYPE}, with keyBase64 and valueBase64 for binary data`,
    });
  return type === ARRAY_TYPE ? type : OTHER_LINES_TYPE.test(type) ? LINES_TYPE : undefined;
}

/** Throws if a body that would be the value of one record is an export, a request for the REST Proxy, or lines of JSON objects. */
export function expectOneValue(body: Buffer): void {
  const head = body.toString("latin1", 0, HEAD_BYTES);
  const isEnvelope = /^\s*\{\s*"records"\s*:\s*\[\s*\{\s*"(?:key|value)"/.test(head);
  const firstLine = /^(\{.*\})\r?\n\{/.exec(head)?.[1];
  if (!isEnvelope && !looksExported(body) && (firstLine === undefined || tryParseJson(firstLine) === undefined)) return;
  throw new ApiProblem(400, "several-records", "the body holds records, and would be stored as the value of one", {
    remedy: `send lines such as {"value": ...} as ${LINES_TYPE}, or an array of them as ${ARRAY_TYPE}, or add allow=several-records`,
  });
}

export interface NamedRecord extends GivenRecord {
  /** The record's name in errors, such as "record 3" or "line 17". */
  readonly name?: string;
}

export interface Parsing {
  readonly type: typeof LINES_TYPE | typeof ARRAY_TYPE;
  readonly clock: Clock;
  /** The maximum JSON size of one record. */
  readonly maxJsonBytes: number;
  /** Which of key and value will be encoded with a schema that the request names, and which with the topic's. */
  readonly encoded: readonly RecordPart[];
  readonly byDefault: readonly RecordPart[];
  /**
   * If the request body is one piece of an imported file, the line number in that file at which the body begins. Error messages then name
   * line numbers.
   */
  readonly firstLine: number | undefined;
}

export async function parseRecords(body: Buffer, parsing: Parsing): Promise<NamedRecord[]> {
  const { type, clock, maxJsonBytes, firstLine } = parsing;
  const array = type === LINES_TYPE ? undefined : trimLine(body);
  if (array !== undefined && !looksLikeArray(array)) throw invalid("the body is not a JSON array");
  const pieces = array === undefined ? splitLines(body) : splitInSteps(array, false);
  const slices = new TimeSlices(clock, "an import");
  const records: NamedRecord[] = [];
  let line = (firstLine ?? 1) - 1;
  for (const json of pieces) {
    if (slices.isOver) await slices.next();
    if (json === undefined) continue;
    line++;
    if (json.length === 0 && type === LINES_TYPE) continue;
    if (records.length === MAX_RECORDS) throw new ApiProblem(413, "too-many-records", `the body has more than ${MAX_RECORDS} records`);
    const name = firstLine === undefined ? `record ${records.length + 1}` : `line ${line}`;
    if (json.length > maxJsonBytes) throw tooMuchJson(name, json);
    await waitBeforeStep(clock, json.length);
    records.push(parseRecord(json, name, parsing));
  }
  if (records.length === 0) throw invalid("the body has no records");
  return records;
}

function* splitLines(body: Buffer): Generator<Buffer> {
  for (let start = 0; start < body.length;) {
    const found = body.indexOf(NEWLINE, start);
    const end = found < 0 ? body.length : found;
    yield trimLine(body.subarray(start, end));
    start = end + 1;
  }
}

function parseRecord(json: Buffer, name: string, { encoded, byDefault }: Parsing): NamedRecord {
  if (json.length > MAX_STRUCTURE_BYTES && measureStructure(json, MAX_STRUCTURE_BYTES) > MAX_STRUCTURE_BYTES)
    throw new ApiProblem(413, "record-too-large", `${name} has more than 4 MiB of JSON`, { remedy: "send its value as a raw body" });
  let record: GivenRecord;
  try {
    record = parseRecordLine(json, encoded, byDefault);
  } catch (error) {
    throw invalid(`${name}: ${keepTrouble(error).message}`);
  }
  if ((record.headers?.length ?? 0) > MAX_RECORD_HEADERS) throw invalid(`${name} has more than ${MAX_RECORD_HEADERS} headers`);
  return { ...record, name };
}
