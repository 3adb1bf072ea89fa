/**
 * What an Iceberg upsert table remembers of the schemas of its keys. A row is identified by the bytes of its key and by its partition. Both
 * can change when the key's schema changes. The history is stored as JSON in the table property `weir.keys`. The broker process imports
 * this file too, not only the worker.
 */
import { z } from "zod";

export const MAX_KEY_FORMS = 16;
/**
 * A serialized key has bytes around its fields, such as the schema id. This limits how many of them a `KeyForm` stores, in `before` and
 * `after` together.
 */
export const MAX_WRAPPER_BYTES = 2_048;
export const MAX_KEY_NAME_LENGTH = 200;

/**
 * Describes how record keys are serialized with one schema. An upsert table stores it, to recognize the same key after the schema has
 * changed.
 */
export interface KeyForm {
  /** The name of the schema's record or message. It may be empty. */
  readonly name: string;
  /** A hash of those parts of the schema that decide how a key's fields are encoded. With the same hash, the fields have the same bytes. */
  readonly layout: string;
  /** The bytes before and after the fields of a key, in base64. They hold the schema's id, or the schema itself. */
  readonly before: string;
  readonly after: string;
}

export interface KeyHistory {
  /** The ways in which the topic's keys have been serialized so far, oldest first. */
  readonly forms: readonly KeyForm[];
  /**
   * Adding partitions to the topic can stop an upsert table, because keys move. This is the partition count after the last increase that
   * the table has accepted, so only a later increase stops it.
   */
  readonly partitionCount?: number | undefined;
  /**
   * True if an operator has resumed the table (`weir table resume`) after the keys' schema or the topic's partition count changed. A key
   * may then have two rows.
   */
  readonly mayRepeat?: boolean | undefined;
}

const wrapper = z.base64().max(2 * MAX_WRAPPER_BYTES);
export const KEY_FORM = z.object({
  name: z.string().max(MAX_KEY_NAME_LENGTH),
  layout: z.string().max(16),
  before: wrapper,
  after: wrapper,
});
export const KEY_HISTORY: z.ZodType<KeyHistory> = z.object({
  forms: z.array(KEY_FORM).max(MAX_KEY_FORMS),
  partitionCount: z.int().optional(),
  mayRepeat: z.boolean().optional(),
});

/**
 * Whether two serializations may encode the same logical keys. Schemas with different record names describe different keys, as in a topic
 * with several record types.
 */
export function mayShareKeys(left: KeyForm, right: KeyForm): boolean {
  return left.name === right.name || left.name === "" || right.name === "";
}
