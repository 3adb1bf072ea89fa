/**
 * The .proto files that clients import without registering them. Weir's copies of those outside google/protobuf/ omit their `option`
 * statements.
 */
import type { FileDescriptorProto } from "@bufbuild/protobuf/wkt";
import * as wkt from "@bufbuild/protobuf/wkt";

const DESCRIPTORS = new Map(
  [
    wkt.file_google_protobuf_any,
    wkt.file_google_protobuf_api,
    wkt.file_google_protobuf_compiler_plugin,
    wkt.file_google_protobuf_cpp_features,
    wkt.file_google_protobuf_descriptor,
    wkt.file_google_protobuf_duration,
    wkt.file_google_protobuf_empty,
    wkt.file_google_protobuf_field_mask,
    wkt.file_google_protobuf_go_features,
    wkt.file_google_protobuf_java_features,
    wkt.file_google_protobuf_source_context,
    wkt.file_google_protobuf_struct,
    wkt.file_google_protobuf_timestamp,
    wkt.file_google_protobuf_type,
    wkt.file_google_protobuf_wrappers,
  ].map(({ proto }) => [proto.name, proto]),
);

/** Builds the text of a message from comma-separated fields, which it numbers from 1. */
function message(name: string, fields: string, rest = ""): string {
  const numbered = fields.split(", ").map((field, index) => `${field} = ${index + 1};`);
  return `message ${name} { ${numbered.join(" ")} ${rest} }`;
}

/** Builds the text of an enum from space-separated values, which it numbers from 0. */
function enumeration(name: string, values: string): string {
  const numbered = values.split(" ").map((value, index) => `${value} = ${index};`);
  return `enum ${name} { ${numbered.join(" ")} }`;
}

const GOOGLE_TYPES = {
  calendar_period: enumeration("CalendarPeriod", "CALENDAR_PERIOD_UNSPECIFIED DAY WEEK FORTNIGHT MONTH QUARTER HALF YEAR"),
  color: `import "google/protobuf/wrappers.proto";
    ${message("Color", "float red, float green, float blue, google.protobuf.FloatValue alpha")}`,
  date: message("Date", "int32 year, int32 month, int32 day"),
  datetime: `import "google/protobuf/duration.proto";
    ${message(
      "DateTime",
      "int32 year, int32 month, int32 day, int32 hours, int32 minutes, int32 seconds, int32 nanos",
      "oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; }",
    )}
    ${message("TimeZone", "string id, string version")}`,
  dayofweek: enumeration("DayOfWeek", "DAY_OF_WEEK_UNSPECIFIED MONDAY TUESDAY WEDNESDAY THURSDAY FRIDAY SATURDAY SUNDAY"),
  decimal: message("Decimal", "string value"),
  expr: message("Expr", "string expression, string title, string description, string location"),
  fraction: message("Fraction", "int64 numerator, int64 denominator"),
  interval: `import "google/protobuf/timestamp.proto";
    ${message("Interval", "google.protobuf.Timestamp start_time, google.protobuf.Timestamp end_time")}`,
  latlng: message("LatLng", "double latitude, double longitude"),
  localized_text: message("LocalizedText", "string text, string language_code"),
  money: message("Money", "string currency_code, int64 units, int32 nanos"),
  month: enumeration("Month", "MONTH_UNSPECIFIED JANUARY FEBRUARY MARCH APRIL MAY JUNE JULY AUGUST SEPTEMBER OCTOBER NOVEMBER DECEMBER"),
  phone_number: `message PhoneNumber {
    ${message("ShortCode", "string region_code, string number")}
    oneof kind { string e164_number = 1; ShortCode short_code = 2; }
    string extension = 3; }`,
  postal_address: message(
    "PostalAddress",
    "int32 revision, string region_code, string language_code, string postal_code, string sorting_code, string administrative_area, " +
      "string locality, string sublocality, repeated string address_lines, repeated string recipients, string organization",
  ),
  quaternion: message("Quaternion", "double x, double y, double z, double w"),
  timeofday: message("TimeOfDay", "int32 hours, int32 minutes, int32 seconds, int32 nanos"),
};

const CONFLUENT_FILES = {
  meta: `package confluent; import "google/protobuf/descriptor.proto";
    ${message("Meta", "string doc, map<string,string> params, repeated string tags, repeated Rule rules")}
    ${message("Rule", "string name, string doc, string expr, string sql")}
    extend google.protobuf.FileOptions { Meta file_meta = 1088; }
    extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
    extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
    extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
    extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }`,
  "type/decimal": `package confluent.type; ${message("Decimal", "bytes value, uint32 precision, int32 scale")}`,
  "type/variant": `package confluent.type; ${message("Variant", "bytes metadata, bytes value")}`,
  // The JavaScript client and older Python clients import Confluent's Decimal message as "confluent/types/decimal.proto".
  "types/decimal": 'import public "confluent/type/decimal.proto";',
};

const TEXTS = new Map<string, string>([
  ...Object.entries(GOOGLE_TYPES).map(([name, text]) => [`google/type/${name}.proto`, `package google.type; ${text}`] as const),
  ...Object.entries(CONFLUENT_FILES).map(([name, text]) => [`confluent/${name}.proto`, text] as const),
]);

export const BUILT_IN_NAMES: readonly string[] = [...DESCRIPTORS.keys(), ...TEXTS.keys()];

/**
 * Returns the text or the descriptor of a built-in .proto file. A descriptor object is shared by all schemas. That is safe because it is
 * already linked, so linking it again changes nothing.
 */
export function tryGetBuiltInFile(name: string): FileDescriptorProto | string | undefined {
  return TEXTS.has(name) ? `syntax = "proto3"; ${TEXTS.get(name)}` : DESCRIPTORS.get(name);
}
