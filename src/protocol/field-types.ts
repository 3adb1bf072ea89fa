/** The types of fields that the reader, the writer and the generated codecs share. */
import type { ByteSource } from "../base/byte-source.ts";

/** Record batches: a view when decoded; when answered, also a reference that the connection resolves. */
export type Records = Uint8Array | ByteSource;

export interface UnknownTaggedField {
  readonly tag: number;
  readonly data: Uint8Array;
}
