/**
 * The format of one entry (slot) of the metadata log. Each entry is one object in the bucket, which is created once and never changed.
 *
 * | offset | bytes | field                                                                                     |
 * |--------|-------|-------------------------------------------------------------------------------------------|
 * | 0      | 8     | magic "WEIRMLOG"                                                                          |
 * | 8      | 4     | format version, 1                                                                         |
 * | 12     | 4     | CRC32C of everything from offset 16                                                       |
 * | 16     | 16    | cluster id                                                                                |
 * | 32     | 8     | slot                                                                                      |
 * | 40     | 16    | nonce, random per batch: by it a writer knows its own batch when a reply was lost          |
 * | 56     | 4     | node id of the writer                                                                     |
 * | 60     | 8     | controller epoch under which it was written                                               |
 * | 68     | 8     | hash of the image after this batch (image.ts)                                             |
 * | 76     | 4     | number of records                                                                         |
 * | 80     |       | records (records.ts)                                                                      |
 *
 * All integers are little-endian.
 */
import type { Crc32c } from "../../base/crc32c.ts";
import { Trouble } from "../../base/trouble.ts";
import { ByteReader, ByteWriter, DamagedBytes } from "../byte-codec.ts";
import { refuseNewerFormat } from "../cluster-format.ts";
import { type MetadataRecord, readRecord, UnknownRecord, writeRecord } from "../records.ts";

export interface LogBatch {
  readonly clusterId: string;
  readonly slot: number;
  /**
   * A random UUID, as 22 characters of base64url, that identifies this metadata log entry. If the response to the entry's PUT is lost, the
   * writer uses the UUID to tell whether the entry in the bucket is its own.
   */
  readonly nonce: string;
  readonly writerNodeId: number;
  readonly controllerEpoch: number;
  readonly imageHashAfter: bigint;
  readonly records: readonly MetadataRecord[];
}

const MAGIC = "WEIRMLOG";
const VERSION = 1;
const CRC_OFFSET = 12;
const CRC_START = 16;

export function encodeLogBatch(batch: LogBatch, crc32c: Crc32c): Uint8Array {
  const writer = beginChecked(MAGIC, VERSION);
  writer.uuid(batch.clusterId);
  writer.i64(batch.slot);
  writer.uuid(batch.nonce);
  writer.u32(batch.writerNodeId);
  writer.i64(batch.controllerEpoch);
  writer.u64(batch.imageHashAfter);
  writer.u32(batch.records.length);
  for (const record of batch.records) writeRecord(writer, record);
  return sealChecked(writer, crc32c);
}

/** Decodes one metadata log entry. Throws the error "metadata-damaged" or "metadata-format-unknown", whose message names `key`. */
export function decodeLogBatch(bytes: Uint8Array, key: string, crc32c: Crc32c): LogBatch {
  try {
    const reader = openChecked(bytes, MAGIC, VERSION, crc32c);
    const clusterId = reader.uuid();
    const slot = reader.i64();
    const nonce = reader.uuid();
    const writerNodeId = reader.u32();
    const controllerEpoch = reader.i64();
    const imageHashAfter = reader.u64();
    const count = reader.u32();
    if (count * 3 > reader.remaining) throw new DamagedBytes(`${count} records do not fit`);
    const records: MetadataRecord[] = [];
    for (let index = 0; index < count; index++) {
      const record = readRecord(reader);
      if (record.type === "cluster-format") refuseNewerFormat(record.level);
      records.push(record);
    }
    reader.expectEnd();
    return { clusterId, slot, nonce, writerNodeId, controllerEpoch, imageHashAfter, records };
  } catch (error) {
    throw troubleOf(error, key);
  }
}

/** Checks the magic, version and checksum with which every metadata object begins. Returns a reader that is positioned after them. */
export function openChecked(bytes: Uint8Array, magic: string, version: number, crc32c: Crc32c): ByteReader {
  const reader = new ByteReader(bytes);
  const found = Buffer.from(reader.raw(magic.length)).toString("latin1");
  if (found !== magic) throw new DamagedBytes(`does not begin with ${magic}`);
  const foundVersion = reader.u32();
  if (foundVersion !== version) throw new UnknownRecord(`format version ${foundVersion}; known is ${version}`);
  const crc = reader.u32();
  if (crc !== crc32c(bytes, reader.position, bytes.length)) throw new DamagedBytes("CRC32C does not match");
  return reader;
}

/**
 * Begins to encode a metadata object for the bucket. Returns a byte writer that already holds the magic, the version and a placeholder for
 * the checksum. `sealChecked` fills in the checksum once the body is written.
 */
export function beginChecked(magic: string, version: number): ByteWriter {
  const writer = new ByteWriter(4_096);
  writer.raw(Buffer.from(magic, "latin1"));
  writer.u32(version);
  writer.u32(0);
  return writer;
}

export function sealChecked(writer: ByteWriter, crc32c: Crc32c): Uint8Array {
  const bytes = writer.view();
  writer.setU32(CRC_OFFSET, crc32c(bytes, CRC_START, bytes.length));
  return writer.finish();
}

export function troubleOf(error: unknown, key: string): unknown {
  if (error instanceof DamagedBytes) {
    return new Trouble({
      code: "metadata-damaged",
      message: `metadata object ${key} is damaged: ${error.message}`,
      remedy: "Do not delete it. Restore the object from a version or a copy of the bucket.",
      retryable: false,
      cause: error,
    });
  }
  if (error instanceof UnknownRecord) {
    return new Trouble({
      code: "metadata-format-unknown",
      message: `metadata object ${key} was written by a newer release: ${error.message}`,
      remedy: "Start this broker with a release that knows the format.",
      retryable: false,
      exitCode: 2,
      cause: error,
    });
  }
  return error;
}

/**
 * Returns whether a metadata object that looks damaged should be read again. Real damage stops the broker. But the bytes may have been
 * corrupted in transit, or may be a proxy's error page, so a read gets three attempts.
 */
export function mayReadAgain(error: unknown, failures: number): boolean {
  return error instanceof Trouble && error.code === "metadata-damaged" && failures < 3;
}

export async function rereadIfDamaged<Value>(read: () => Promise<Value>): Promise<Value> {
  for (let failures = 1; ; failures++) {
    try {
      return await read();
    } catch (error) {
      if (!mayReadAgain(error, failures)) throw error;
    }
  }
}
