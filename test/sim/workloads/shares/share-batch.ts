/** Uncompressed record batches with any keys, values and headers, written and read without the server's code. */

import { varint } from "../changelogs/changelog-batch.ts";
import { type BatchIdentity, forEachBatch, HEADER_BYTES, readHead, sealBatch } from "../sim-batch.ts";

export interface TextRecord {
  readonly key: string | null;
  readonly value: string | null;
  readonly headers: Readonly<Record<string, string | null>>;
}

function encodeText(text: string | null): Buffer[] {
  return text === null ? [varint(-1)] : [varint(text.length), Buffer.from(text, "latin1")];
}

export function encodeTextBatch(records: readonly TextRecord[], identity: BatchIdentity): Buffer {
  const parts = records.flatMap(({ key, value, headers }, index) => {
    const entries = Object.entries(headers);
    const fields = [...encodeText(key), ...encodeText(value), varint(entries.length), ...entries.flat().flatMap(encodeText)];
    const body = Buffer.concat([Buffer.of(0, 0), varint(index), ...fields]);
    return [varint(body.length), body];
  });
  return sealBatch(Buffer.concat([Buffer.alloc(HEADER_BYTES), ...parts]), records.length, identity);
}

/** By offset, without markers. `end` is the offset after the last batch. Throws an Error that says what is wrong with the bytes. */
export function decodeTextBatches(bytes: unknown): { readonly records: ReadonlyMap<number, TextRecord>; readonly end: number } {
  const records = new Map<number, TextRecord>();
  let end = 0;
  if (!(bytes instanceof Uint8Array)) return { records, end };
  forEachBatch(bytes, (all, at) => {
    const { baseOffset, lastOffset, marker } = readHead(all, at);
    end = lastOffset + 1;
    if (marker === undefined) decodeRecords(all, at, baseOffset, records);
  });
  return { records, end };
}

function decodeRecords(all: Buffer, at: number, baseOffset: number, records: Map<number, TextRecord>): void {
  let position = at + HEADER_BYTES;
  const readNumber = (): number => {
    let result = 0;
    for (let factor = 1; ; factor *= 128) {
      const byte = all.readUInt8(position++);
      result += (byte & 0x7f) * factor;
      if (byte < 0x80) return result % 2 === 0 ? result / 2 : -(result + 1) / 2;
    }
  };
  const readText = (): string | null => {
    const length = readNumber();
    if (length < 0) return null;
    position += length;
    return all.toString("latin1", position - length, position);
  };
  for (let left = all.readInt32BE(at + 57); left > 0; left--) {
    const end = readNumber() + position;
    position++;
    readNumber();
    const offset = baseOffset + readNumber();
    const [key, value] = [readText(), readText()];
    const headers: Record<string, string | null> = {};
    for (let count = readNumber(); count > 0; count--) headers[readText() ?? ""] = readText();
    if (position !== end) throw new Error(`the record at offset ${offset} has a wrong length`);
    records.set(offset, { key, value, headers });
  }
}
