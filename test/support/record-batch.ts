/**
 * Record batches of magic 2 for tests: a writer and a reader of their own, independent of the server's, so that the server is not checked against
 * itself. No headers; read are uncompressed batches and those in zstd. Layout (Kafka's documentation, "Record Batch"; big-endian):
 *
 *   0 baseOffset i64 | 8 batchLength i32 | 12 partitionLeaderEpoch i32 | 16 magic i8 | 17 crc u32 (CRC32C from 21 on) | 21 attributes i16 |
 *   23 lastOffsetDelta i32 | 27 baseTimestamp i64 | 35 maxTimestamp i64 | 43 producerId i64 | 51 producerEpoch i16 | 53 baseSequence i32 |
 *   57 count i32 | 61 records
 */
const crcTable = Uint32Array.from({ length: 256 }, (_, index) => {
  let value = index;
  for (let bit = 0; bit < 8; bit++) value = value & 1 ? (value >>> 1) ^ 0x82f63b78 : value >>> 1;
  return value >>> 0;
});

/** CRC-32C (Castagnoli), bit by table. */
export function crc32c(bytes: Uint8Array): number {
  let crc = 0xffffffff;
  for (let at = 0; at < bytes.length; at++) crc = (crcTable[(crc ^ bytes[at]!) & 0xff] ?? 0) ^ (crc >>> 8);
  return (crc ^ 0xffffffff) >>> 0;
}

export interface BatchOptions {
  /** Null: a tombstone. */
  readonly values: readonly (string | Uint8Array | null)[];
  /** One for each value. Default: no keys. */
  readonly keys?: readonly string[];
  readonly timestampMs?: number;
  readonly producerId?: number;
  readonly producerEpoch?: number;
  readonly baseSequence?: number;
  readonly attributes?: number;
  /** Compresses the records; `attributes` must name the codec. */
  readonly compress?: (records: Buffer) => Uint8Array;
}

function zigzag(value: number): number[] {
  const bytes: number[] = [];
  let rest = value < 0 ? -value * 2 - 1 : value * 2;
  while (rest >= 0x80) {
    bytes.push((rest % 0x80) | 0x80);
    rest = Math.floor(rest / 0x80);
  }
  bytes.push(rest);
  return bytes;
}

function encodeField(field: string | Uint8Array | null): Buffer {
  if (field === null) return Buffer.from(zigzag(-1));
  const bytes = typeof field === "string" ? Buffer.from(field) : field;
  return Buffer.concat([Buffer.from(zigzag(bytes.length)), bytes]);
}

export function encodeBatch(options: BatchOptions): Buffer {
  const records = options.values.map((value, index) => {
    const key = encodeField(options.keys?.[index] ?? null);
    // attributes, timestampDelta 0, offsetDelta, key, value, no headers
    const body = Buffer.concat([Buffer.from([0, 0, ...zigzag(index)]), key, encodeField(value), Buffer.from([0])]);
    return Buffer.concat([Buffer.from(zigzag(body.length)), body]);
  });
  const plain = Buffer.concat(records);
  const payload = options.compress === undefined ? plain : Buffer.from(options.compress(plain));
  const batch = Buffer.alloc(61 + payload.length);
  const timestamp = BigInt(options.timestampMs ?? 1_700_000_000_000);
  batch.writeInt32BE(batch.length - 12, 8);
  batch.writeInt32BE(-1, 12);
  batch.writeInt8(2, 16);
  batch.writeInt16BE(options.attributes ?? 0, 21);
  batch.writeInt32BE(options.values.length - 1, 23);
  batch.writeBigInt64BE(timestamp, 27);
  batch.writeBigInt64BE(timestamp, 35);
  batch.writeBigInt64BE(BigInt(options.producerId ?? -1), 43);
  batch.writeInt16BE(options.producerEpoch ?? -1, 51);
  batch.writeInt32BE(options.baseSequence ?? -1, 53);
  batch.writeInt32BE(options.values.length, 57);
  payload.copy(batch, 61);
  return sealBatch(batch);
}

/** Writes the checksum that the batch's bytes have now. */
export function sealBatch(batch: Buffer): Buffer {
  batch.writeUInt32BE(crc32c(batch.subarray(21)), 17);
  return batch;
}

export interface DecodedRecord {
  readonly offset: number;
  readonly value: Buffer;
}

export interface KeyedRecord {
  readonly offset: number;
  readonly key: Buffer | null;
  readonly value: Buffer | null;
}

function readContent(batch: Buffer): Buffer {
  const codec = batch.readInt16BE(21) & 7;
  if (codec === 0) return batch.subarray(61);
  if (codec !== 4) throw new Error(`batches of codec ${codec} are not read here`);
  return Bun.zstdDecompressSync(batch.subarray(61));
}

/** Records of whole batches, uncompressed or in zstd; an incomplete batch at the end is left out, as a fetch may cut it. Throws on a wrong checksum. */
export function decodeBatches(bytes: Uint8Array): DecodedRecord[] {
  return decodeKeyedBatches(bytes).map(({ offset, value }) => ({ offset, value: value ?? Buffer.alloc(0) }));
}

/** As `decodeBatches`, with keys and tombstones. */
export function decodeKeyedBatches(bytes: Uint8Array): KeyedRecord[] {
  const all = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const records: KeyedRecord[] = [];
  for (let at = 0; at + 61 <= all.length;) {
    const end = at + 12 + all.readInt32BE(at + 8);
    if (end > all.length) break;
    if (crc32c(all.subarray(at + 21, end)) !== all.readUInt32BE(at + 17)) throw new Error(`the batch at byte ${at} has a wrong checksum`);
    const content = readContent(all.subarray(at, end));
    const baseOffset = Number(all.readBigInt64BE(at));
    const count = all.readInt32BE(at + 57);
    let position = 0;
    const varint = (): number => {
      let result = 0;
      for (let factor = 1; ; factor *= 128) {
        const byte = content[position++] ?? 0;
        result += (byte & 0x7f) * factor;
        if (byte < 0x80) break;
      }
      return result % 2 === 0 ? result / 2 : -(result + 1) / 2;
    };
    const field = (): Buffer | null => {
      const length = varint();
      if (length < 0) return null;
      position += length;
      return content.subarray(position - length, position);
    };
    for (let index = 0; index < count; index++) {
      const recordEnd = varint() + position;
      position++;
      varint();
      const offsetDelta = varint();
      records.push({ offset: baseOffset + offsetDelta, key: field(), value: field() });
      position = recordEnd;
    }
    at = end;
  }
  return records;
}
