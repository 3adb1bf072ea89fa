/**
 * The logical types of Kafka Connect and Debezium, by name. The Avro, Protobuf and JSON converters each write the name and the parameters
 * of such a type in a different place of the schema.
 */
import type { ExactJson } from "../exact-json.ts";
import type { BytesColumn, FixedColumn } from "./buffers/leaves.ts";
import { createDecimalMeaning, createWidestDecimalMeaning, type DecimalMeaning, putDecimalText } from "./decimals.ts";
import { deriveShape, hasFields, type Shape } from "./shape.ts";
import { DATE, type IntegerMeaning, LOCAL_MICROS, LOCAL_MILLIS, LOCAL_NANOS, TIME_MILLIS, TIME_NANOS, TIMESTAMP_MILLIS } from "./times.ts";

/** The name of Debezium's logical type for a timestamp with a time zone. Its values are RFC 3339 strings. */
export const ZONED_TIMESTAMP = "io.debezium.time.ZonedTimestamp";
export const CONNECT_DECIMAL = "org.apache.kafka.connect.data.Decimal";
export const VARIABLE_DECIMAL = "io.debezium.data.VariableScaleDecimal";

/**
 * Maps the name of an integer's logical type to its column type and conversion. `io.debezium.time.MicroTime` is absent, and stays a plain
 * long.
 */
export const CONNECT_INTEGERS: ReadonlyMap<unknown, IntegerMeaning> = new Map([
  ["org.apache.kafka.connect.data.Date", DATE],
  ["org.apache.kafka.connect.data.Time", TIME_MILLIS],
  ["org.apache.kafka.connect.data.Timestamp", TIMESTAMP_MILLIS],
  ["io.debezium.time.Date", DATE],
  ["io.debezium.time.Time", TIME_MILLIS],
  ["io.debezium.time.NanoTime", TIME_NANOS],
  ["io.debezium.time.Timestamp", LOCAL_MILLIS],
  ["io.debezium.time.MicroTimestamp", LOCAL_MICROS],
  ["io.debezium.time.NanoTimestamp", LOCAL_NANOS],
]);

/**
 * Returns the Iceberg column type and the conversions for Kafka Connect's Decimal, from the parameters of its schema. Returns undefined if
 * the parameters have no valid scale.
 */
export function tryGetConnectDecimal(parameters: ExactJson | ReadonlyMap<string, string> | undefined): DecimalMeaning | undefined {
  if (!(parameters instanceof Map)) return undefined;
  const readInteger = (text: unknown) => (typeof text === "string" && /^-?\d{1,9}$/.test(text) ? Number(text) : Number.NaN);
  const scale = readInteger(parameters.get("scale"));
  if (Number.isNaN(scale)) return undefined;
  return hasPrecision(parameters) ? createDecimalMeaning(readInteger(getPrecision(parameters)), scale) : createWidestDecimalMeaning(scale);
}

export function hasPrecision(parameters: ExactJson | ReadonlyMap<string, string> | undefined): boolean {
  return parameters instanceof Map && getPrecision(parameters) !== undefined;
}

function getPrecision(parameters: ReadonlyMap<string, unknown>): unknown {
  return parameters.get("connect.decimal.precision") ?? parameters.get("precision");
}

/**
 * Maps Debezium's VariableScaleDecimal to a string column, because each value has its own scale. A struct that has this name but other
 * fields is returned unchanged.
 */
export function toVariableDecimal(struct: Shape): Shape {
  if (!hasFields(struct, "scale:int", "value:binary") && !hasFields(struct, "scale:long", "value:binary")) return struct;
  return deriveShape("string", struct, (column: BytesColumn, position, [scale, value]) =>
    putDecimalText(column, position, (value as BytesColumn).values, (scale as FixedColumn).getFirstInteger()),
  );
}
