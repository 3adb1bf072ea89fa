/** What the three formats share to check produced values (`weir.schema.check`). */
import { isUtf8 } from "node:buffer";

/**
 * Throws a SchemaError unless the payload from `start` to `end` matches the schema. The message is logged, so it names the field and never
 * holds content. The key of a map is content.
 */
export type ValueCheck = (bytes: Buffer, start: number, end: number) => void;

/** The maximum length that is scanned for ASCII in a loop. For longer strings, `subarray` and the native `isUtf8` are faster. */
const MAX_LOOPED_BYTES = 128;

export function isUtf8Between(bytes: Uint8Array, start: number, end: number): boolean {
  let at = start;
  if (end - start <= MAX_LOOPED_BYTES) while (at < end && bytes[at]! < 0x80) at++;
  return at === end || isUtf8(bytes.subarray(at, end));
}
