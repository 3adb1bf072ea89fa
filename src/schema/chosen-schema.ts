/**
 * The rules for decoding records that have no schema id, with a schema that the user chooses. Weir's client and its Iceberg tables both
 * follow them.
 *
 * - Bytes fit a chosen Avro schema only if decoding consumes all of them. Left-over bytes show a wrong choice.
 * - Protobuf may have unknown fields, within the limits of `checkChosenMessage` in `protobuf/records/records.ts`.
 * - A schema id in a record header takes precedence over the chosen schema.
 * - Plain Avro data can begin with the same bytes as a schema id. So such a prefix counts as an id only if the bytes do not fit the chosen
 *   schema.
 * - If the bytes fit the chosen schema and also begin with the id of a registered schema, they are ambiguous, and are not decoded.
 */
import type { SchemaId } from "./wire-format.ts";

const clip = (text: string, length: number): string => (text.length > length ? `${text.slice(0, length)}…` : text);

/**
 * Whether an id that was read from a record's first bytes is plausible as a schema id. A number outside 1 to 2^24 - 1 more likely means
 * that the record is other binary data, without an id.
 */
export const isLikelyId = (id: SchemaId | undefined): boolean => typeof id === "number" && id > 0 && id < 2 ** 24;

/**
 * Picks the Protobuf message type with which to decode records. `names` are the full names of all message types in the schema. `given` is
 * the name that the user chose, with or without its package. It may be omitted if the schema has only one top-level message.
 */
export function pickMessage(names: readonly string[], given: string | undefined): { readonly name: string } | { readonly problem: string } {
  const all = new Set(names);
  const outermost = names.filter((name) => !all.has(name.replace(/\.?[^.]+$/, "")));
  const found = given === undefined ? outermost : all.has(given) ? [given] : names.filter((name) => name.endsWith(`.${given}`));
  if (found.length === 1) return { name: found[0]! };
  if (names.length === 0) return { problem: "has no message" };
  const fault = found.length === 0 ? `no message ${JSON.stringify(clip(given!, 100))}` : "several messages";
  return { problem: `has ${fault}. Choose one of ${clip((found.length === 0 ? outermost : found).join(", "), 300)}` };
}

export const describeAmbiguity = (id: SchemaId): string => `The bytes fit it, but they also begin with the id of schema ${id}.`;
