/**
 * Record batches of a compacted topic, written and read without the server's code: records with a key, with or without a value, and a header that says which record it is,
 * so that also a tombstone is known again.
 */
import { gunzipSync, gzipSync } from "node:zlib";
import { type BatchHead, type BatchIdentity, forEachBatch, HEADER_BYTES, readHead, sealBatch } from "../sim-batch.ts";

const GZIP = 1;
const CODEC_MASK = 7;
const ID_HEADER = "i";

export interface ChangelogRecord {
  /** Of all records of the run. */
  readonly id: number;
  readonly key: number;
  readonly timestampMs: number;
  /** -1: there is none, which deletes the key. */
  readonly valueBytes: number;
}

export function isTombstone({ valueBytes }: Pick<ChangelogRecord, "valueBytes">): boolean {
  return valueBytes < 0;
}

export interface ReadChangelogRecord extends ChangelogRecord {
  readonly offset: number;
}

export interface ChangelogBatch extends BatchHead {
  readonly records: readonly ReadChangelogRecord[];
}

export function encodeChangelogBatch(records: readonly ChangelogRecord[], identity: BatchIdentity, isCompressed: boolean): Buffer {
  const parts = records.map(({ id, key, timestampMs, valueBytes }, index) => {
    const name = Buffer.from(String(key));
    const idBytes = Buffer.alloc(4);
    idBytes.writeUInt32BE(id);
    const value = [varint(valueBytes), Buffer.alloc(Math.max(valueBytes, 0), id & 0xff)];
    const times = [varint(timestampMs - identity.timestampMs), varint(index)];
    const header = [varint(1), varint(ID_HEADER.length), Buffer.from(ID_HEADER), varint(idBytes.length), idBytes];
    const body = Buffer.concat([Buffer.of(0), ...times, varint(name.length), name, ...value, ...header]);
    return Buffer.concat([varint(body.length), body]);
  });
  const plain = Buffer.concat(parts);
  const content = isCompressed ? gzipSync(plain) : plain;
  const newestMs = Math.max(...records.map(({ timestampMs }) => timestampMs));
  return sealBatch(Buffer.concat([Buffer.alloc(HEADER_BYTES), content]), records.length, identity, isCompressed ? GZIP : 0, newestMs);
}

/** Throws an Error that says what is wrong with the bytes. */
export function decodeChangelogBatches(bytes: Uint8Array): ChangelogBatch[] {
  const batches: ChangelogBatch[] = [];
  forEachBatch(bytes, (all, at) => {
    const head = readHead(all, at);
    batches.push({ ...head, records: head.marker === undefined ? decodeRecords(all, at, head.baseOffset) : [] });
  });
  return batches;
}

function decodeRecords(all: Buffer, at: number, baseOffset: number): ReadChangelogRecord[] {
  const count = all.readInt32BE(at + 57);
  const stored = all.subarray(at + HEADER_BYTES, at + 12 + all.readInt32BE(at + 8));
  const content = count > 0 && (all.readInt16BE(at + 21) & CODEC_MASK) === GZIP ? gunzipSync(stored) : stored;
  const baseTimestampMs = Number(all.readBigInt64BE(at + 27));
  let position = 0;
  const next = (): number => {
    let result = 0;
    for (let factor = 1; ; factor *= 128) {
      const byte = content[position++]!;
      result += (byte & 0x7f) * factor;
      if (byte < 0x80) return result % 2 === 0 ? result / 2 : -(result + 1) / 2;
    }
  };
  const take = (length: number): Buffer => {
    const start = position;
    position += Math.max(length, 0);
    return content.subarray(start, position);
  };
  const records = Array.from({ length: count }, (): ReadChangelogRecord => {
    const end = next() + position;
    position++;
    const timestampMs = baseTimestampMs + next();
    const offset = baseOffset + next();
    const key = Number(take(next()).toString());
    const valueBytes = next();
    const value = take(valueBytes);
    if (next() !== 1 || take(next()).toString() !== ID_HEADER) throw new Error(`offset ${offset} has a header that no client wrote`);
    const id = take(next()).readUInt32BE();
    if (!value.equals(Buffer.alloc(value.length, id & 0xff))) throw new Error(`offset ${offset} has a value that no client wrote`);
    if (position !== end) throw new Error(`the record at offset ${offset} has a wrong length`);
    return { id, key, timestampMs, valueBytes, offset };
  });
  if (position !== content.length && count > 0) throw new Error(`the batch at offset ${baseOffset} has bytes behind its records`);
  return records;
}

/** Zigzag, as Kafka's records have it. */
export function varint(value: number): Buffer {
  const bytes: number[] = [];
  let rest = value < 0 ? -value * 2 - 1 : value * 2;
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) bytes.push((rest % 0x80) | 0x80);
  return Buffer.of(...bytes, rest);
}
