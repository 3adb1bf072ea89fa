/** The limits of schemas and of decoded records. docs/schema-registry.md lists them. */

/** The text of one schema. */
export const MAX_SCHEMA_BYTES = 1_000_000;
/** Direct and indirect references of one schema. */
export const MAX_REFERENCES = 500;
export const MAX_REFERENCED_BYTES = 8 * 1024 ** 2;
/** The limit for types within types in a schema, and of values within values in a record. */
export const MAX_DEPTH = 100;
/** The JSON text of one record. */
export const MAX_DECODED_BYTES = 16 * 1024 ** 2;
/** The limit for one comparison. */
export const MAX_INCOMPATIBILITIES = 20;
/** The limit for an example of a record. Types that use each other can make a complete one far larger than its schema. */
export const MAX_EXAMPLE_VALUES = 2000;
