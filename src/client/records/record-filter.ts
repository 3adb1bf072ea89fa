/**
 * Compiles a record search into a filter, for the console and `weir consume`. A filter examines a long record in pieces, so that a broker
 * can yield to the event loop between them.
 */
import { compilePattern } from "../../base/linear-pattern.ts";
import { RECORD_PARTS } from "../../config/topics/record-parts.ts";
import type { DecodedRecord } from "../../protocol/records.ts";
import { makeFieldFinder } from "./field-filter.ts";
import { isOneOf, type KeyForm, listKeyForms, makeDecodedKeyTest } from "./key-filter.ts";
import { type DecoderChoice, guessDecoder } from "./plain-decoders.ts";
import { makeTextFinder, toText } from "./text-filter.ts";

/**
 * Limits the work of matching a regular expression against one key or value: the number of instructions of the compiled pattern, times the
 * bytes searched. A match cannot be interrupted, so this bounds how long it blocks the event loop.
 */
const MAX_PATTERN_STEPS = 1_000_000;
const MAX_PROGRAM_SIZE = 500;

export const FILTER_TYPES = ["text", "regex", "key", "field", "header"] as const;
export const FILTER_PLACES = ["all", "key", "value", "headers"] as const;
type Place = (typeof FILTER_PLACES)[number];

export interface RecordSearch {
  readonly type: (typeof FILTER_TYPES)[number];
  /**
   * The text, pattern or key to search for, or the value of a field or header. If that value is empty, the field or header only has to
   * exist.
   */
  readonly text: string;
  /** The path of a field, or the name of a header. */
  readonly name?: string | undefined;
  /** Where a text, a pattern or a field is searched. The default is everywhere. */
  readonly place?: Place | undefined;
  /** How the searched key or header value is encoded in the records, such as "int64". The default tries every encoding that fits `text`. */
  readonly decoder?: DecoderChoice | undefined;
}

export type SearchedRecord = Pick<DecodedRecord, "key" | "value" | "headers">;

/** A record's key and value as JSON, if they were decoded with their schemas. */
export interface DecodedJson {
  readonly key?: string | undefined;
  readonly value?: string | undefined;
}

/** "partly" means that only a part of the record was searched, and that part has no match. */
export type Verdict = "match" | "none" | "partly";

export interface RecordFilter {
  /** The record parts whose JSON the filter examines. Other parts need not be decoded. */
  readonly parts: readonly ("key" | "value")[];
  /** For a search by key: the encodings that the key may have. */
  readonly keyForms?: readonly KeyForm[];
  /** Tests one record. It is a generator that yields after each piece of a long record, so that the caller can let the event loop run. */
  check(record: SearchedRecord, decoded?: DecodedJson): Generator<void, Verdict>;
}

export interface InvalidSearch {
  readonly problem: string;
}

export function compileFilter(search: RecordSearch): RecordFilter | InvalidSearch {
  const { type, text, name = "", place = "all", decoder = "auto" } = search;
  if (type === "text") return filterByText(text, place);
  if (type === "regex") return filterByPattern(text, place);
  if (type === "key") return filterByKey(text, decoder);
  if (name === "") return { problem: `a search by ${type} needs the name of the ${type}` };
  if (type === "header") return filterByHeader(name, text, decoder);
  if (place === "headers") return { problem: "a field is in the key or in the value" };
  return filterEachPart(place, makeFieldFinder(name, text), false);
}

/** Runs the filter on the whole record without yielding. */
export function judgeRecord(filter: RecordFilter, record: SearchedRecord, decoded?: DecodedJson): Verdict {
  const check = filter.check(record, decoded);
  for (;;) {
    const step = check.next();
    if (step.done) return step.value;
  }
}

function filterEachPart(place: Place, find: (bytes: Uint8Array) => Generator<void, Verdict>, mayBeHeader = true): RecordFilter {
  const parts = RECORD_PARTS.filter((part) => place === "all" || place === part);
  const hasHeaders = mayBeHeader && (place === "all" || place === "headers");
  return {
    parts,
    *check(record, decoded) {
      let isPartly = false;
      for (const part of parts) {
        const json = decoded?.[part];
        const bytes = json === undefined ? record[part] : Buffer.from(json);
        const verdict = bytes === null ? "none" : yield* find(bytes);
        if (verdict === "match") return verdict;
        isPartly ||= verdict === "partly";
      }
      if (hasHeaders)
        for (const { key, value } of record.headers) {
          const verdicts = [yield* find(Buffer.from(key)), value === null ? "none" : yield* find(value)];
          if (verdicts.includes("match")) return "match";
          isPartly ||= verdicts.includes("partly");
          yield;
        }
      return isPartly ? "partly" : "none";
    },
  };
}

/** Builds the filter for a text search. It also matches a binary number or UUID that is displayed as this text. */
function filterByText(text: string, place: Place): RecordFilter {
  const find = makeTextFinder(text);
  const forms = (listKeyForms(text, "auto") as KeyForm[]).filter(
    ({ decoder, bytes }) => decoder !== "text" && decoder !== "hex" && guessDecoder(bytes) === decoder,
  );
  if (forms.length === 0) return filterEachPart(place, find);
  return filterEachPart(place, function* (bytes) {
    return isOneOf(forms, bytes) ? "match" : yield* find(bytes);
  });
}

function filterByPattern(text: string, place: Place): RecordFilter | InvalidSearch {
  const pattern = compilePattern(text);
  if (pattern.kind === "invalid-pattern" || pattern.programSize > MAX_PROGRAM_SIZE) {
    const reason = pattern.kind === "invalid-pattern" ? pattern.reason : "expression is too large";
    return { problem: `the filter is not a valid RE2 pattern: ${reason}` };
  }
  const seenBytes = Math.floor(MAX_PATTERN_STEPS / pattern.programSize);
  return filterEachPart(place, function* (bytes) {
    if (pattern.isFoundIn(toText(bytes.subarray(0, seenBytes)))) return "match";
    yield;
    return bytes.length > seenBytes ? "partly" : "none";
  });
}

function filterByKey(text: string, decoder: DecoderChoice): RecordFilter | InvalidSearch {
  const keyForms = listKeyForms(text, decoder);
  if ("problem" in keyForms) return { problem: `the key ${keyForms.problem}` };
  const isDecodedKey = makeDecodedKeyTest(text);
  return {
    parts: decoder === "auto" ? ["key"] : [],
    keyForms,
    // biome-ignore lint/correctness/useYield: a key is one piece
    *check({ key }, decoded) {
      if (key !== null && isOneOf(keyForms, key)) return "match";
      return decoder === "auto" && decoded?.key !== undefined && isDecodedKey(decoded.key) ? "match" : "none";
    },
  };
}

function filterByHeader(name: string, text: string, decoder: DecoderChoice): RecordFilter | InvalidSearch {
  const forms = text === "" ? [] : listKeyForms(text, decoder);
  if ("problem" in forms) return { problem: `the header's value ${forms.problem}` };
  return {
    parts: [],
    *check({ headers }) {
      return headers.some(({ key, value }) => key === name && (text === "" || (value !== null && isOneOf(forms, value))))
        ? "match"
        : "none";
    },
  };
}
