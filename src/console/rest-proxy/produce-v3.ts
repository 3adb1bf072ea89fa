/** The produce routes of the REST Proxy's API v3. Each record names its own formats, and gets its own delivery report. */
import { z } from "zod";
import { TimeSlices } from "../../base/time-slices.ts";
import { RECORD_PARTS } from "../../config/topics/record-parts.ts";
import type { RecordHeader } from "../../protocol/records.ts";
import { type ExactJson, ExactNumber, printExactJson } from "../../schema/exact-json.ts";
import { trySplitDecimal } from "../../schema/numbers.ts";
import type { RecordPart } from "../../schema/wire-format.ts";
import { waitBeforeStep } from "../access/long-steps.ts";
import { getMaxJsonBytes, tooMuchJson } from "../api/records/json-size.ts";
import { MAX_RECORD_HEADERS, MAX_RECORDS } from "../api/records/record-schemas.ts";
import { Fields, parseJson, splitBody, takePieces } from "./json-fields.ts";
import { printKey } from "./key-json.ts";
import { ObjectCutter } from "./object-cutter.ts";
import {
  chargeRecords,
  findPartitionError,
  MAX_BODY_RECORDS,
  type NewRecord,
  openTopic,
  type ProxyCall,
  type Stored,
  waitBeforeRecords,
  writeRecords,
} from "./proxy-call.ts";
import { invalid, ProxyCodes, ProxyError, toProxyError } from "./proxy-errors.ts";
import { type NamedSchema, ProxySchemas, SCHEMA_FORMATS, STRATEGIES, toFormat } from "./proxy-schemas.ts";
import type { NamedTopic } from "./topic-names.ts";

const RECORD_FIELDS = ["partition_id", "headers", "key", "value", "timestamp"];
const SCHEMA_FIELDS = ["subject", "subject_name_strategy", "schema_id", "schema_version", "schema"];
const FORMATS = ["BINARY", "JSON", "STRING", ...Object.keys(SCHEMA_FORMATS)];
const Timestamp = z.iso.datetime({ offset: true });
/** The latest timestamp that a JavaScript Date can represent. */
const MAX_TIME_MS = 8.64e15;

export interface Target extends NamedTopic {
  /** The cluster id in the request's path. It is not checked, so that producers can keep the id of their former cluster. */
  readonly clusterId: string;
}

/**
 * A record's key or value. If it must be encoded with a schema, `pending` holds its JSON text and the schema. `bytes` and `format` are then
 * filled in later, by the encoding.
 */
interface Part {
  bytes: Uint8Array | null;
  format: object;
  readonly pending?: { readonly schema: NamedSchema; readonly text: string };
}

interface Draft extends Omit<NewRecord, RecordPart> {
  readonly key: Part | undefined;
  readonly value: Part | undefined;
  outcome?: Stored | ProxyError | undefined;
}

type Report = ReturnType<typeof toReport> | ProxyError;

/**
 * Returns whether this error becomes the HTTP status of a request in which all records have failed. Confluent's REST Proxy responds with 200
 * even if a record is invalid. A missing permission or a retriable failure sets the status, because many clients look only at that.
 */
const setsStatus = ({ isDenial, isRetriable, status }: ProxyError): boolean => isDenial || isRetriable || status === 408;

export const printReports = (reports: readonly Report[]): string =>
  reports.map((report) => `${JSON.stringify(report instanceof ProxyError ? report : { error_code: 200, ...report })}\r\n`).join("");

/**
 * Produces the records of a v3 request that has a Content-Length, so that its whole body is read first. `produce-stream.ts` handles
 * streaming requests.
 */
export async function produceV3(call: ProxyCall, target: Target, body: Buffer): Promise<Response> {
  const cutter = new ObjectCutter();
  const objects = await takePieces(call.services.clock, cutter.cutInSteps(body), MAX_BODY_RECORDS + 1);
  if (objects.length > MAX_BODY_RECORDS) throw new ProxyError(ProxyCodes.TOO_LARGE, `the body has more than ${MAX_BODY_RECORDS} records`);
  cutter.expectEnd();
  chargeRecords(call, objects.length, target.clusterId.length + target.topic.length);
  const reports = await produceObjects(call, target, objects);
  await waitBeforeRecords(call, reports.length);
  const errors = reports.filter((report) => report instanceof ProxyError);
  const failure = errors.length < reports.length ? undefined : errors.find(setsStatus);
  return new Response(printReports(reports), { status: failure?.status ?? 200, headers: failure?.headers ?? {} });
}

export async function produceObjects(call: ProxyCall, target: Target, objects: readonly Buffer[]): Promise<Report[]> {
  const { clock } = call.services;
  const maxJsonBytes = getMaxJsonBytes(call, target.storedName, true);
  const slices = new TimeSlices(clock, "an import");
  const drafts: (Draft | ProxyError)[] = [];
  for (const json of objects) {
    if (slices.isOver) await slices.next();
    await waitBeforeStep(clock, json.length);
    drafts.push(
      tryRead(call, () => {
        if (json.length > maxJsonBytes) throw tooMuchJson("the record", json);
        return new Fields(parseJson(json, "the record"), "the record", RECORD_FIELDS);
      }),
    );
  }
  return produce(call, target, drafts);
}

export async function produceBatch(call: ProxyCall, target: Target, body: Buffer): Promise<Response> {
  const { clock } = call.services;
  const { items } = await splitBody(clock, body, "entries", [], MAX_RECORDS);
  const maxJsonBytes = getMaxJsonBytes(call, target.storedName, true);
  const slices = new TimeSlices(clock, "an import");
  // Each entry is turned into a draft record at once. Its parsed JSON is not kept, because that can be a hundred times as large as the
  // text.
  const entries = new Map<string, Draft | ProxyError>();
  for (const json of items) {
    if (slices.isOver) await slices.next();
    const name = `entry ${entries.size + 1}`;
    // An oversized entry fails the whole batch request. It cannot get its own error in the response, because that needs the entry's `id`,
    // and the entry is not parsed.
    if (json.length > maxJsonBytes) throw tooMuchJson(name, json);
    await waitBeforeStep(clock, json.length);
    const fields = new Fields(parseJson(json, name), name, ["id", ...RECORD_FIELDS]);
    const id = fields.getText("id");
    if (!id || entries.has(id)) throw fields.reject("id", "must be a string that no other entry has");
    entries.set(
      id,
      tryRead(call, () => fields),
    );
  }
  const reports = await produce(call, target, [...entries.values()]);
  const [successes, failures]: [object[], object[]] = [[], []];
  for (const [at, id] of [...entries.keys()].entries()) {
    const report = reports[at]!;
    if (report instanceof ProxyError) failures.push({ id, ...report.toJSON() });
    else successes.push({ id, ...report });
  }
  return Response.json({ successes, failures }, { status: 207 });
}

function tryRead(call: ProxyCall, open: () => Fields): Draft | ProxyError {
  try {
    return readRecord(open());
  } catch (error) {
    return toProxyError(error, call.services);
  }
}

async function produce(call: ProxyCall, target: Target, all: readonly (Draft | ProxyError)[]): Promise<Report[]> {
  const drafts = all.filter((draft): draft is Draft => !(draft instanceof ProxyError));
  const listOpen = (): Draft[] => drafts.filter(({ outcome }) => outcome === undefined);
  try {
    if (drafts.length > 0) {
      const topic = await openTopic(call, target.storedName);
      for (const draft of drafts) draft.outcome = findPartitionError(topic, draft.partition);
      for (const part of RECORD_PARTS) await encodeParts(call, target, part, listOpen());
      const valid = listOpen();
      const records = valid.map((draft) => ({ ...draft, key: draft.key?.bytes ?? null, value: draft.value?.bytes ?? null }));
      for (const [at, outcome] of (await writeRecords(call, topic, records)).entries()) valid[at]!.outcome = outcome;
    }
  } catch (error) {
    const failure = toProxyError(error, call.services);
    for (const draft of listOpen()) draft.outcome = failure;
  }
  await waitBeforeRecords(call, all.length);
  return all.map((draft) =>
    draft instanceof ProxyError ? draft : draft.outcome instanceof ProxyError ? draft.outcome : toReport(target, draft, draft.outcome!),
  );
}

function toReport({ clusterId, topic }: Target, { key, value }: Draft, { partition, offset, timestampMs }: Stored) {
  const describe = (part: Part | undefined) => part && { ...part.format, size: part.bytes?.length ?? 0 };
  const timestamp = new Date(timestampMs).toISOString();
  return {
    cluster_id: clusterId,
    topic_name: topic,
    partition_id: partition,
    offset,
    timestamp,
    key: describe(key),
    value: describe(value),
  };
}

async function encodeParts(call: ProxyCall, topic: NamedTopic, part: RecordPart, drafts: readonly Draft[]): Promise<void> {
  const pending = drafts.filter((draft) => draft[part]?.pending !== undefined);
  for (const group of Map.groupBy(pending, (draft) => JSON.stringify(draft[part]!.pending!.schema)).values()) {
    try {
      const schemas = new ProxySchemas(call, topic);
      const found = await schemas.find(group[0]![part]!.pending!.schema);
      const [{ subject, id, source }, version] = [found, await schemas.findVersion(found)];
      if (version === undefined) throw invalid(`${part}: the subject ${subject} does not have schema ${id}`);
      const format = { type: toFormat(source.type), subject, schema_id: id, schema_version: version };
      const inputs = group.map((draft) => ({ text: draft[part]!.pending!.text, name: `the ${part}` }));
      for (const [at, result] of (await schemas.encode(found, inputs)).entries()) {
        if (result instanceof ProxyError) group[at]!.outcome = result;
        else Object.assign(group[at]![part]!, { bytes: result, format });
      }
    } catch (error) {
      const failure = toProxyError(error, call.services);
      for (const draft of group) draft.outcome = failure;
    }
  }
}

/** Parses a time into milliseconds. A JSON number counts as seconds. Returns NaN if the value is not a time. */
function parseTimeMs(time: ExactJson): number {
  const seconds = time instanceof ExactNumber && time.text.length < 64 ? trySplitDecimal(time.text) : undefined;
  // The decimal point is shifted in the text, because 1.001 * 1000 as a double would round down to 1000 ms.
  if (seconds !== undefined) return Math.floor(Number(`${seconds.sign}0${seconds.digits}e${3 - seconds.scale}`));
  // Python's str() writes a space for the T, and Java's SimpleDateFormat writes +0200.
  const iso = typeof time === "string" ? time.replace(" ", "T").replace(/([+-]\d\d)(\d\d)$/, "$1:$2") : "";
  return Date.parse(Timestamp.safeParse(iso).data ?? "");
}

function readRecord(fields: Fields): Draft {
  const time = fields.get("timestamp");
  const timeMs = time === undefined ? undefined : parseTimeMs(time);
  if (timeMs !== undefined && !(timeMs >= 0 && timeMs <= MAX_TIME_MS))
    throw fields.reject("timestamp", "must be a time from 1970 on, in seconds or with a zone, such as 2024-05-31T12:30:00Z");
  return {
    partition: fields.getInt("partition_id"),
    headers: readHeaders(fields),
    key: readPart(fields.get("key"), "key"),
    value: readPart(fields.get("value"), "value"),
    timestamp: timeMs === undefined ? undefined : BigInt(timeMs),
  };
}

function readHeaders(record: Fields): RecordHeader[] {
  const list = record.get("headers") ?? [];
  if (!Array.isArray(list) || list.length > MAX_RECORD_HEADERS)
    throw record.reject("headers", `must be an array of at most ${MAX_RECORD_HEADERS} headers`);
  return list.map((json, at) => {
    const header = new Fields(json, `header ${at + 1}`, ["name", "value"]);
    const key = header.getText("name");
    if (key === undefined) throw header.reject("name", "is missing");
    return { key, value: header.getBase64("value") };
  });
}

function readPart(json: ExactJson | undefined, part: RecordPart): Part | undefined {
  if (json === undefined) return undefined;
  const fields = new Fields(json, part, ["type", "data", ...SCHEMA_FIELDS]);
  const [format, data] = [fields.getChoice("type", FORMATS), fields.get("data")];
  const type = format === undefined ? undefined : SCHEMA_FORMATS[format];
  const given = SCHEMA_FIELDS.filter((field) => fields.get(field) !== undefined);
  const isPlain = format !== undefined && type === undefined;
  if (isPlain && given.length > 0) throw fields.reject(given[0]!, `cannot be combined with the type ${format}`);
  if (data === undefined) return { bytes: null, format: { type: format } };
  if (format === "BINARY") return { bytes: fields.getBase64("data"), format: { type: format } };
  if (format === "JSON") return { bytes: Buffer.from(part === "key" ? printKey(data) : printExactJson(data)), format: { type: format } };
  if (isPlain) return { bytes: Buffer.from(fields.getText("data")!), format: { type: format } };

  const choices = given.filter((field) => field.startsWith("schema"));
  if (choices.length > 1) throw fields.reject(choices.join(" and "), "exclude each other");
  const schema: NamedSchema = {
    part,
    type,
    id: fields.getInt("schema_id"),
    text: fields.getText("schema"),
    version: fields.getInt("schema_version"),
    subject: fields.getText("subject"),
    strategy: fields.getChoice("subject_name_strategy", STRATEGIES),
  };
  if (schema.text !== undefined && type === undefined) throw fields.reject("schema", "needs the type AVRO, PROTOBUF or JSONSCHEMA");
  if (schema.subject !== undefined && schema.strategy !== undefined)
    throw fields.reject("subject and subject_name_strategy", "exclude each other");
  return { bytes: null, format: {}, pending: { schema, text: printExactJson(data) } };
}
