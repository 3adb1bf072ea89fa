/**
 * Validates a produced record value against its JSON Schema. The value is first parsed with the fast `JSON.parse`. It is parsed again with
 * the slow exact parser only if it fails validation, or if rounding a number to a double could change the result.
 */
import { isUtf8 } from "node:buffer";
import { parseExactJson } from "../exact-json.ts";
import { SchemaError } from "../schema.ts";
import type { ValueCheck } from "../value-check.ts";
import type { SchemaGraph } from "./build-graph.ts";
import { RecordValidator } from "./record-validator.ts";

const MAX_NESTING = 1_000;
/** Matches a number that a double may round. A double keeps 15 digits. A false match inside a string only costs time. */
const MAY_ROUND = /(?:^|[:,[])\s*-?\d(?:[\d.]{15}|[\d.]*[eE])/;

export function makeJsonCheck(graph: SchemaGraph): ValueCheck {
  const validator = new RecordValidator(graph);
  return (bytes, start, end) => {
    const text = bytes.toString("utf8", start, end);
    if (text.includes("\ufffd") && !isUtf8(bytes.subarray(start, end))) throw new SchemaError("The value is not valid UTF-8.");
    const plain = parse(text);
    let fault: string | undefined;
    try {
      if (!(validator.comparesNumbers && MAY_ROUND.test(text)) && validator.acceptsPlain(plain, text.length)) return;
      fault = validator.findFaultWithoutContent(parseExactJson(text, "The value", MAX_NESTING), text.length);
    } catch (error) {
      // Throws a generic error instead, because the original message may quote the record's value.
      if (error instanceof SchemaError) throw new SchemaError("The value is too complex to check, or has a number with too many digits.");
      throw error;
    }
    if (fault !== undefined) throw new SchemaError(`${fault}.`);
  };
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw error instanceof SyntaxError ? new SchemaError("The value is not valid JSON.") : error;
  }
}
