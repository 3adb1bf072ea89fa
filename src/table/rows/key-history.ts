/**
 * What an Iceberg upsert table remembers of the schemas of its keys. A row belongs to a key's bytes in one partition, and both change with
 * the key's schema. This is the table property `weir.keys`, as JSON. Brokers import this file.
 */
import { z } from "zod";

export const MAX_KEY_FORMS = 16;
/** The maximum size of `before` and `after` together. */
export const MAX_WRAPPER_BYTES = 2_048;
export const MAX_KEY_NAME_LENGTH = 200;

/** How one schema writes keys. */
export interface KeyForm {
  /** The name of its record. It may be empty. */
  readonly name: string;
  /** A hash of the layout. Two forms with the same hash write a key's fields with the same bytes. */
  readonly layout: string;
  /** The bytes around those fields, in base64: the schema's id, or the schema itself. */
  readonly before: string;
  readonly after: string;
}

export interface KeyHistory {
  /** The oldest first. */
  readonly forms: readonly KeyForm[];
  /** The partition count after the last growth of the topic that does not stop the table. */
  readonly partitionCount?: number | undefined;
  /** An operator has let the table go on where keys may have changed their bytes or their partition. A key may then have two rows. */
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

/** Records with different names are different keys, as in a topic with several types. */
export function mayShareKeys(left: KeyForm, right: KeyForm): boolean {
  return left.name === right.name || left.name === "" || right.name === "";
}
