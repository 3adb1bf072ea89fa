/**
 * Whether a reader's logical type gives stored values another meaning than the writer's. Avro's libraries convert a value by the reader's
 * logical type alone. So 12.34, written as a decimal with the scale 2, is read as 0.1234 with the scale 4.
 *
 * The specification demands equal scales and precisions of two decimals. A higher precision of the reader passes here, because it changes
 * no value. So does a logical type that only one side has, because the other side sees the stored value.
 */
import { getDigits, tryGetBytesNotation, tryGetTimeNotation } from "./logical-types.ts";
import type { Branch } from "./model.ts";

/** Debezium names its units of time only in the attribute `connect.name`. It changes the unit if a column gets more fractional digits. */
const DEBEZIUM_TIMES: ReadonlyMap<unknown, string> = new Map([
  ["io.debezium.time.Date", "date"],
  ["io.debezium.time.Time", "time-millis"],
  ["io.debezium.time.MicroTime", "time-micros"],
  ["io.debezium.time.NanoTime", "time-nanos"],
  ["io.debezium.time.Timestamp", "timestamp-millis"],
  ["io.debezium.time.MicroTimestamp", "timestamp-micros"],
  ["io.debezium.time.NanoTimestamp", "timestamp-nanos"],
]);

/** Returns the name of the type's logical type, if that is known and valid. A string counts as "text", because it can be read as bytes. */
function tryGetMeaning(type: Branch): string | undefined {
  if (type.kind === "string") return "text";
  if (tryGetTimeNotation(type) ?? tryGetBytesNotation(type)) return type.properties.get("logicalType") as string;
  return DEBEZIUM_TIMES.get(type.properties.get("connect.name"));
}

export function isMisread(reader: Branch, writer: Branch): boolean {
  const [read, written] = [tryGetMeaning(reader), tryGetMeaning(writer)];
  if (read === undefined || written === undefined) return false;
  if (read !== "decimal" || written !== "decimal") return read !== written;
  const [[readPrecision, readScale], [writtenPrecision, writtenScale]] = [getDigits(reader), getDigits(writer)];
  return readScale !== writtenScale || readPrecision < writtenPrecision;
}

export function showMeaning(type: Branch): string {
  const meaning = tryGetMeaning(type) ?? type.kind;
  return meaning === "decimal" ? `decimal(${getDigits(type).join(", ")})` : meaning;
}
