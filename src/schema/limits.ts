/** The limits of schemas and of decoded records. docs/schema-registry.md lists them. */

/** The maximum size of the text of one schema. */
export const MAX_SCHEMA_BYTES = 1_000_000;
/** The maximum number of direct and indirect references of one schema. */
export const MAX_REFERENCES = 500;
export const MAX_REFERENCED_BYTES = 8 * 1024 ** 2;
/** The maximum nesting depth of types in a schema, and of values in a record. */
export const MAX_DEPTH = 100;
/** The maximum size of the JSON text of one record. */
export const MAX_DECODED_BYTES = 16 * 1024 ** 2;
/** The maximum number of incompatibilities that one comparison reports. */
export const MAX_INCOMPATIBILITIES = 20;
/** The maximum number of values in an example record. Types that use each other can make a complete one far larger than its schema. */
export const MAX_EXAMPLE_VALUES = 2000;
