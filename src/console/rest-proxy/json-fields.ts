/** Parses the JSON of REST Proxy requests without rounding numbers. A null field counts as absent. An unknown field is rejected. */
import { isUtf8 } from "node:buffer";
import type { Clock } from "../../base/clock.ts";
import { looksLikeArray, measureStructure, splitInSteps } from "../../base/text/json-pieces.ts";
import { TimeSlices } from "../../base/time-slices.ts";
import { trimLine } from "../../client/records/record-lines.ts";
import { type ExactJson, ExactNumber, parseExactJson } from "../../schema/exact-json.ts";
import { SchemaError } from "../../schema/schema.ts";
import { waitBeforeStep } from "../access/long-steps.ts";
import { MAX_STRUCTURE_BYTES } from "../api/records/parse-records.ts";
import { invalid, ProxyCodes, ProxyError } from "./proxy-errors.ts";

const MAX_INT = 2 ** 31 - 1;
/**
 * The maximum number of top-level field names and field values that are examined in the JSON body of a REST Proxy request. No valid body
 * has that many.
 */
const MAX_BODY_PIECES = 32;
/** The maximum size of a body apart from its records. It has at most two schemas, and the registry accepts 2 MiB for each. */
const MAX_OTHER_BYTES = 5 * 1024 ** 2;

/**
 * Parses JSON without rounding its numbers, or throws a ProxyError. `name` is what the error messages call this JSON, such as "record 3".
 */
export function parseJson(json: Buffer, name: string): ExactJson {
  if (json.length > MAX_STRUCTURE_BYTES && measureStructure(json, MAX_STRUCTURE_BYTES) > MAX_STRUCTURE_BYTES)
    throw new ProxyError(ProxyCodes.TOO_LARGE, `${name} has more than 4 MiB of JSON outside its strings`);
  if (!isUtf8(json)) throw new ProxyError(ProxyCodes.MALFORMED, `${name} is not UTF-8`);
  try {
    return parseExactJson(json.toString(), name);
  } catch (error) {
    throw error instanceof SchemaError ? new ProxyError(ProxyCodes.MALFORMED, error.message) : error;
  }
}

function isBase64(text: string): boolean {
  const padding = text.indexOf("=");
  return text.length % 4 !== 1 && /^[A-Za-z0-9+/=]*$/.test(text) && (padding < 0 || ["=", "=="].includes(text.slice(padding)));
}

export class Fields {
  readonly name: string;
  readonly #members: ReadonlyMap<string, ExactJson>;

  constructor(json: ExactJson, name: string, known: readonly string[]) {
    if (!(json instanceof Map)) throw invalid(`${name} must be an object with the fields ${known.join(", ")}`);
    const unknown = json.keys().find((field) => !known.includes(field));
    if (unknown !== undefined)
      throw invalid(`${name} has the unknown field ${JSON.stringify(unknown.slice(0, 100))}; its fields are ${known.join(", ")}`);
    this.name = name;
    this.#members = json;
  }

  get(field: string): Exclude<ExactJson, null> | undefined {
    return this.#members.get(field) ?? undefined;
  }

  reject(field: string, reason: string): ProxyError {
    return invalid(`${this.name}: ${field} ${reason}`);
  }

  getText(field: string): string | undefined {
    const json = this.get(field);
    if (json !== undefined && typeof json !== "string") throw this.reject(field, "must be a string");
    if (json?.isWellFormed() === false) throw this.reject(field, "has half of a surrogate pair");
    return json;
  }

  getInt(field: string): number | undefined {
    const json = this.get(field);
    if (json === undefined) return undefined;
    const text = json instanceof ExactNumber ? json.text : json;
    if (typeof text === "string" && /^\d{1,10}$/.test(text) && Number(text) <= MAX_INT) return Number(text);
    throw this.reject(field, "must be a whole number from 0");
  }

  /**
   * Returns the schema id in `field`, or undefined if it is not set. Values below 1 count as not set. No schema has such an id, and clients
   * in statically typed languages send 0 or -1 for an unset field.
   */
  getSchemaId(field: string): number | undefined {
    const json = this.get(field);
    return json instanceof ExactNumber && Number(json.text) <= 0 ? undefined : this.getInt(field);
  }

  /** Returns which of `choices` the text in `field` is, ignoring case, or undefined if the field is absent. Throws for any other text. */
  getChoice<Choice extends string>(field: string, choices: readonly Choice[]): Choice | undefined {
    const text = this.getText(field)?.toUpperCase();
    const choice = choices.find((each) => each === text);
    if (text !== undefined && choice === undefined) throw this.reject(field, `must be one of ${choices.join(", ")}`);
    return choice;
  }

  /** Decodes the base64 text in `field`, or returns null if the field is absent. The padding ("=") is optional. */
  getBase64(field: string): Uint8Array | null {
    const json = this.get(field);
    if (json === undefined) return null;
    if (typeof json === "string" && isBase64(json)) return Buffer.from(json, "base64");
    throw this.reject(field, "must be a string in base64, because it is binary");
  }
}

/**
 * Collects up to `most` JSON fragments from `steps`, a generator that splits a large body. It lets the event loop run now and then. The
 * generator may also yield undefined, only to allow such a pause.
 */
export async function takePieces(clock: Clock, steps: Iterable<Buffer | undefined>, most: number): Promise<Buffer[]> {
  const slices = new TimeSlices(clock, "an import");
  const pieces: Buffer[] = [];
  for (const piece of steps) {
    if (piece !== undefined && pieces.push(piece) === most) break;
    if (slices.isOver) await slices.next();
  }
  return pieces;
}

/**
 * Parses a request body, except for the items of its array field `list`. Those are returned unparsed, so that the event loop can run
 * between them. `others` names the other allowed fields.
 */
export async function splitBody(
  clock: Clock,
  whole: Buffer,
  list: string,
  others: readonly string[],
  maxItems: number,
): Promise<{ readonly body: Fields; readonly items: Buffer[] }> {
  const json = trimLine(whole);
  const pieces = await takePieces(clock, splitInSteps(json, true), MAX_BODY_PIECES);
  const quoted = Buffer.from(`"${list}"`);
  const array = pieces.find((piece, at) => at % 2 === 1 && quoted.equals(pieces[at - 1]!) && looksLikeArray(piece));
  const start = array === undefined ? 0 : array.byteOffset - json.byteOffset;
  const otherBytes = json.length - (array?.length ?? 0);
  if (otherBytes > MAX_OTHER_BYTES) throw new ProxyError(ProxyCodes.TOO_LARGE, `the body has more than 5 MiB outside of an array ${list}`);
  await waitBeforeStep(clock, otherBytes);
  const rest = array === undefined ? json : Buffer.concat([json.subarray(0, start + 1), json.subarray(start + array.length - 1)]);
  const body = new Fields(parseJson(rest, "the body"), "the body", [list, ...others]);
  const emptied = body.get(list);
  if (array === undefined || !Array.isArray(emptied) || emptied.length > 0) throw body.reject(list, "must be an array, and occur once");
  const items = await takePieces(clock, splitInSteps(array, false), maxItems + 1);
  if (items.length === 0) throw body.reject(list, "must not be empty");
  if (items.length > maxItems) throw new ProxyError(ProxyCodes.TOO_LARGE, `the body has more than ${maxItems} records`);
  return { body, items };
}
