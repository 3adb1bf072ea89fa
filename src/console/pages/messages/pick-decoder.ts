/**
 * Chooses the decoder, such as text, hex or int64, with which a record's key, value or header is displayed. If the user has not chosen one,
 * it is guessed from the bytes and from the other records in the list.
 */
import {
  type DecoderChoice,
  guessDecoder,
  type PlainDecoder,
  tryDecodePlain,
  tryGuessCommonDecoder,
} from "../../../client/records/plain-decoders.ts";
import type { Bytes, DecodedPart, TopicRecord } from "../../api/records/record-schemas.ts";
import { toBytes } from "./record-text.ts";

export type PartName = "key" | "value";
/** A way to display bytes. "schema" shows the broker's result of decoding them by a schema, or its error. */
export type Decoder = PlainDecoder | "schema";

export interface Part {
  readonly bytes: Bytes;
  readonly decoded?: DecodedPart | undefined;
}

/** The decoder settings that apply to all keys, or to all values, of a list of records. */
export interface Column {
  readonly choice: DecoderChoice;
  /** The decoder that fits most keys, or most values, of the list. It is "hex" if most are binary data without a known format. */
  readonly usual?: Decoder | undefined;
}

/** The maximum size in bytes of a key or value that is guessed to be a binary number or a UUID. A UUID has 16 bytes. */
const MAX_FIXED_BYTES = 16;

export const hasFixedSize = (decoder: Decoder): boolean => !["schema", "text", "hex", "base64"].includes(decoder);
const isShort = ({ bytes, isCut }: Bytes): boolean => bytes <= MAX_FIXED_BYTES && !isCut;
const guessBySize = (bytes: Bytes): PlainDecoder => (isShort(bytes) ? guessDecoder(toBytes(bytes)) : guessByEncoding(bytes));
const guessByEncoding = ({ encoding }: Bytes): PlainDecoder => (encoding === "text" ? "text" : "hex");

export function tryGetPart(record: TopicRecord, name: PartName): Part | undefined {
  const bytes = record[name];
  return bytes === null ? undefined : { bytes, decoded: name === "key" ? record.decodedKey : record.decodedValue };
}

export function guessUsualDecoder(parts: readonly Part[]): Decoder | undefined {
  const isUsual = (test: (part: Part) => boolean) => 2 * parts.filter(test).length > parts.length;
  if (isUsual(({ decoded }) => decoded?.json !== undefined)) return "schema";
  const common = parts.every(({ bytes }) => isShort(bytes)) ? tryGuessCommonDecoder(parts.map(({ bytes }) => toBytes(bytes))) : undefined;
  // Values of 8 bytes do not count as having a schema. A schema id prefix begins with a zero byte, but so does nearly every int64. UUIDs
  // need no such exception, because few begin with zero.
  if (common !== "int64" && isUsual(({ bytes, decoded }) => decoded !== undefined && bytes.bytes !== 8)) return "schema";
  return common ?? (isUsual(({ bytes }) => guessBySize(bytes) === "hex") ? "hex" : undefined);
}

/** Returns the decoder for one key, value or header. That is the user's choice if the bytes fit it, and otherwise a guess. */
export function pickDecoder({ bytes, decoded }: Part, { choice, usual }: Column): Decoder {
  if (choice !== "auto" && (!hasFixedSize(choice) || (isShort(bytes) && tryDecodePlain(toBytes(bytes), choice) !== undefined)))
    return choice;
  if (decoded?.subject !== undefined) return "schema";
  if (usual !== undefined && hasFixedSize(usual)) return usual;
  const mayBeNumber = usual !== "schema" && decoded?.json === undefined && bytes.bytes === 8;
  if (decoded !== undefined && !mayBeNumber) return "schema";
  return usual === "hex" ? guessByEncoding(bytes) : guessBySize(bytes);
}
