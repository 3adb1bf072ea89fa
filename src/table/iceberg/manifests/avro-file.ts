/**
 * Avro's object container files. They are read in the broker, in short time slices, with limits on every size and count.
 *
 * | Part | Content |
 * |---|---|
 * | header | "Obj" and 1, a map from strings to bytes, a marker of 16 bytes |
 * | each block | the number of records, their size in bytes, the compressed records, the marker |
 *
 * Neither Avro nor deflate has a checksum, and Weir deletes the files that no manifest names. So Weir's headers have `weir.crc32`, which
 * covers the schema and all blocks.
 */
import { crc32, deflateRawSync, inflateRawSync, zstdDecompressSync } from "node:zlib";
import type { Clock } from "../../../base/clock.ts";
import type { Random } from "../../../base/random.ts";
import { tryParseJson } from "../../../base/text/json.ts";
import { TimeSlices } from "../../../base/time-slices.ts";
import { BadValue, BinaryReader, BinaryWriter } from "../../../schema/avro/binary.ts";
import { type RecordShape, ShapeReader, toAvroSchema, writeValue } from "./avro-shapes.ts";

export const MAX_FILE_BYTES = 64 * 1024 ** 2;
/**
 * The limits for the uncompressed size of an Avro file, of a block and of a record. Iceberg's Java library ends a block after 64 kB, but
 * PyIceberg writes a whole file as one block.
 */
const MAX_CONTENT_BYTES = 512 * 1024 ** 2;
const MAX_BLOCK_BYTES = 32 * 1024 ** 2;
const MAX_RECORD_BYTES = 4 * 1024 ** 2;
const MAX_RECORDS = 1_000_000;
const MAX_HEADER_ENTRIES = 100;
const MAX_SCHEMA_BYTES = 128 * 1024;

const BLOCK_BYTES = 48 * 1024;
const MAGIC = Buffer.from("Obj\x01");
const MARKER_BYTES = 16;
const CHECKSUM_KEY = "weir.crc32";

export class AvroFileWriter<Item> {
  readonly #shape: RecordShape;
  readonly #marker: Uint8Array;
  readonly #blocks: Uint8Array[] = [];
  readonly #block = new BinaryWriter();
  #blockItems = 0;
  #endedBytes = 0;

  constructor(shape: RecordShape, random: Random) {
    this.#shape = shape;
    this.#marker = random.fillBytes(new Uint8Array(MARKER_BYTES));
  }

  /** The total size of the Avro records that were added, before compression. */
  get contentBytes(): number {
    return this.#endedBytes + this.#block.length;
  }

  add(item: Item): void {
    writeValue(this.#block, this.#shape, item);
    this.#blockItems++;
    if (this.#block.length >= BLOCK_BYTES) this.#endBlock();
  }

  finish(properties: Readonly<Record<string, string>>): Uint8Array {
    if (this.#blockItems > 0) this.#endBlock();
    const schema = JSON.stringify(toAvroSchema(this.#shape));
    const checksum = this.#blocks.reduce((sum, block) => crc32(block, sum), crc32(schema));
    const entries = Object.entries({ ...properties, "avro.schema": schema, "avro.codec": "deflate", [CHECKSUM_KEY]: String(checksum) });
    const header = new BinaryWriter();
    header.writeFixed(MAGIC);
    header.writeLong(entries.length);
    for (const text of entries.flat()) header.writeBytes(Buffer.from(text));
    header.writeLong(0);
    header.writeFixed(this.#marker);
    return Buffer.concat([header.copy(), ...this.#blocks]);
  }

  #endBlock(): void {
    const block = this.#block;
    const compressed = deflateRawSync(block.copy(), { level: 3 });
    this.#endedBytes += block.length;
    block.length = 0;
    block.writeLong(this.#blockItems);
    block.writeBytes(compressed);
    block.writeFixed(this.#marker);
    this.#blocks.push(block.copy());
    block.length = 0;
    this.#blockItems = 0;
  }
}

function readHeader(reader: BinaryReader): Map<string, Buffer> {
  if (!reader.readFixed(MAGIC.length).equals(MAGIC)) throw new BadValue("It is not an Avro file.");
  const header = new Map<string, Buffer>();
  let entries = 0;
  for (let count = reader.readInt(); count !== 0; count = reader.readInt()) {
    if (count < 0) reader.readLong();
    entries += Math.abs(count);
    if (entries > MAX_HEADER_ENTRIES) throw new BadValue("The header has too many entries.");
    for (let left = Math.abs(count); left > 0; left--) header.set(reader.readBytes().toString(), reader.readBytes());
  }
  return header;
}

function decompress(codec: string, bytes: Buffer): Buffer {
  if (codec === "null") return bytes;
  if (codec !== "deflate" && codec !== "zstandard") throw new BadValue("Its codec is neither deflate nor zstandard.");
  try {
    return (codec === "deflate" ? inflateRawSync : zstdDecompressSync)(bytes, { maxOutputLength: MAX_BLOCK_BYTES });
  } catch {
    throw new BadValue(`A block is damaged, or has more than ${MAX_BLOCK_BYTES} bytes.`);
  }
}

/**
 * Calls `visit` for each record of an Avro file. Rejects with a `BadValue` if the file is invalid. The records that `visit` has received
 * until then must not be used.
 */
export async function readAvroFile<Item>(bytes: Uint8Array, shape: RecordShape, clock: Clock, visit: (item: Item) => void): Promise<void> {
  if (bytes.length > MAX_FILE_BYTES) throw new BadValue(`It has more than ${MAX_FILE_BYTES} bytes.`);
  const file = new BinaryReader(bytes);
  const header = readHeader(file);
  const marker = file.readFixed(MARKER_BYTES);
  const schema = header.get("avro.schema");
  if (schema === undefined || schema.length > MAX_SCHEMA_BYTES) throw new BadValue("Its schema is missing or too large.");
  const checksum = header.get(CHECKSUM_KEY)?.toString();
  if (checksum !== undefined && checksum !== String(crc32(bytes.subarray(bytes.length - file.bytesLeft), crc32(schema))))
    throw new BadValue("Its checksum is wrong.");
  const records = new ShapeReader(tryParseJson(schema.toString()), shape);
  const codec = header.get("avro.codec")?.toString() ?? "null";

  const slices = new TimeSlices(clock, "a table");
  let [recordCount, contentBytes] = [0, 0];
  while (file.bytesLeft > 0) {
    const count = file.readInt();
    const block = new BinaryReader(decompress(codec, file.readBytes()));
    if (count < 0 || !file.readFixed(MARKER_BYTES).equals(marker)) throw new BadValue("A block is damaged.");
    recordCount += Math.max(count, 1);
    contentBytes += block.bytesLeft;
    if (recordCount > MAX_RECORDS || contentBytes > MAX_CONTENT_BYTES) throw new BadValue("It has too many records, or too large ones.");
    for (let left = count; left > 0; left--) {
      const before = block.bytesLeft;
      const item = records.read(block) as Item;
      if (before - block.bytesLeft > MAX_RECORD_BYTES) throw new BadValue("A record is too large.");
      visit(item);
      if (slices.isOver) await slices.next();
    }
    if (block.bytesLeft > 0) throw new BadValue("A block has bytes after its records.");
    if (slices.isOver) await slices.next();
  }
}
