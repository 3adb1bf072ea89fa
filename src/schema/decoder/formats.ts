/** The three schema formats: Avro, Protobuf and JSON Schema. Only child processes import this file. */
import { avroFormat } from "../avro/avro-format.ts";
import { makeAvroCheck } from "../avro/check.ts";
import { makeJsonCheck } from "../json/check-value.ts";
import { jsonFormat } from "../json/json-format.ts";
import { protobufFormat } from "../protobuf/protobuf-format.ts";
import { makeProtobufCheck } from "../protobuf/records/check-value.ts";
import type { SchemaSource } from "../schema.ts";
import type { ValueCheck } from "../value-check.ts";
import type { Formats } from "./format-runner.ts";

export const FORMATS: Formats = { AVRO: avroFormat, PROTOBUF: protobufFormat, JSON: jsonFormat };

/** Parses a schema, and returns the function that validates a record's value against it. Throws a SchemaError if the schema is invalid. */
export function makeValueCheck({ type, text, references, isLenient }: SchemaSource): ValueCheck {
  if (type === "AVRO") return makeAvroCheck(avroFormat.parse(text, references, isLenient));
  if (type === "JSON") return makeJsonCheck(jsonFormat.parse(text, references, isLenient).graph);
  return makeProtobufCheck(protobufFormat.parse(text, references, isLenient));
}
