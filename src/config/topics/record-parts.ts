/** The two parts of a record that can have a schema. The subjects `TOPIC-key` and `TOPIC-value` are named after them. */

export const RECORD_PARTS = ["key", "value"] as const;
