/**
 * The columns of an Iceberg table that come from Kafka's record and not from a schema. The broker process imports this file too, so it must
 * import none of the worker's code.
 */
import type { ColumnType, Field, TableSchema } from "../../schema/columns/table-schema.ts";

export const KAFKA_PREFIX = "_kafka_";
export const KAFKA_PARTITION = "_kafka_partition";
export const KAFKA_OFFSET = "_kafka_offset";
export const KAFKA_TIMESTAMP = "_kafka_timestamp";
export const KAFKA_KEY = "_kafka_key";
/** The column for the decoded fields of a record's key. It is added to the table with the first key that has a schema. */
export const KAFKA_TYPED_KEY = "_kafka_typed_key";
export const KAFKA_HEADERS = "_kafka_headers";
export const KAFKA_VALUE = "_kafka_value";
export const KAFKA_ERROR = "_kafka_error";
/**
 * The column for the name of a value's Avro record or Protobuf message type. It is added to the table with the first value whose type has a
 * name.
 */
export const KAFKA_VALUE_TYPE = "_kafka_value_type";
/** The columns for Debezium's `op` and `source.ts_ms`. They are added to the table for the first change event that has those fields. */
export const KAFKA_OPERATION = "_kafka_operation";
export const KAFKA_SOURCE_TIMESTAMP = "_kafka_source_timestamp";

function optional(id: number, name: string, type: ColumnType): Field {
  return { id, name, required: false, type };
}

/** The schema of a new table. Its field ids are those that Iceberg's libraries would assign. */
export const FIRST_SCHEMA: TableSchema = {
  type: "struct",
  "schema-id": 0,
  fields: [
    optional(1, KAFKA_PARTITION, "int"),
    optional(2, KAFKA_OFFSET, "long"),
    optional(3, KAFKA_TIMESTAMP, "timestamptz"),
    optional(4, KAFKA_KEY, "binary"),
    optional(5, KAFKA_HEADERS, {
      type: "list",
      "element-id": 8,
      "element-required": false,
      element: { type: "struct", fields: [optional(9, "key", "string"), optional(10, "value", "binary")] },
    }),
    optional(6, KAFKA_VALUE, "binary"),
    optional(7, KAFKA_ERROR, "string"),
  ],
};
