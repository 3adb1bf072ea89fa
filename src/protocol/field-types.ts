/** The types of fields that the reader, the writer and the generated codecs share. */
import type { ByteSource } from "../base/byte-source.ts";

/**
 * The record batches of a message. In a decoded message they are a view of the frame. A response may instead have a `ByteSource`, which the
 * connection reads when it sends the response.
 */
export type Records = Uint8Array | ByteSource;

export interface UnknownTaggedField {
  readonly tag: number;
  readonly data: Uint8Array;
}
