/**
 * Gives access to the records of one Kafka record batch by their index. A search mostly needs only the key, the value and the headers. So a
 * record's offset and timestamp, which each cost a bigint, are decoded only on request.
 */
import { DecodeError } from "../../../protocol/codec-error.ts";
import { type DecodedRecord, type Decompress, type OpenBatch, openBatch, type RecordBody, readBody } from "../../../protocol/records.ts";
import { MAX_RECORD_HEADERS } from "./record-schemas.ts";

const MAX_BATCH_HEADERS = 1_000_000;

/** A record batch whose records can be read by index. The constructor and the methods throw a DecodeError if the batch is damaged. */
export class IndexedBatch {
  readonly count: number;
  readonly #open: OpenBatch;
  /** The byte position at which each record begins. One more entry has the position at which the last record ends. */
  readonly #starts: Uint32Array;
  #headers = 0;

  constructor(bytes: Uint8Array, expand: Decompress) {
    this.#open = openBatch(bytes, 0, expand);
    const { reader, count } = this.#open;
    this.count = count;
    this.#starts = new Uint32Array(count + 1);
    for (let index = 1; index <= count; index++) {
      const length = reader.readVarint();
      if (length < 0 || length > reader.remaining) throw new DecodeError(`record of ${length} bytes, ${reader.remaining} left`);
      reader.pos += length;
      this.#starts[index] = reader.pos;
    }
    reader.expectEnd();
  }

  /** The index of the first record that has this offset or a later one. */
  findIndex(offset: bigint): number {
    let [low, high] = [0, this.count];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.getOffset(middle) < offset) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /**
   * Scans the records from index `from` towards index `to`, forwards or backwards. Returns the index of the first record whose key passes
   * `test`, or `to` if none does. It allocates no memory.
   */
  findKey(from: number, to: number, test: (bytes: Uint8Array, start: number, end: number) => boolean): number {
    const { reader } = this.#open;
    for (let index = from, step = Math.sign(to - from); index !== to; index += step) {
      this.#readOffsetDelta(index);
      const length = reader.readVarint();
      if (length > reader.remaining) throw new DecodeError(`key of ${length} bytes, ${reader.remaining} left`);
      if (length >= 0 && test(reader.bytes, reader.pos, reader.pos + length)) return index;
    }
    return to;
  }

  contains(text: string): boolean {
    const { bytes } = this.#open.reader;
    return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).includes(text);
  }

  getOffset(index: number): bigint {
    return this.#open.baseOffset + BigInt(this.#readOffsetDelta(index));
  }

  getBody(index: number): RecordBody {
    this.#readOffsetDelta(index);
    const body = readBody(this.#open.reader, this.#starts[index + 1]!, MAX_RECORD_HEADERS);
    this.#headers += body.headers.length;
    if (this.#headers > MAX_BATCH_HEADERS) throw new DecodeError(`more than ${MAX_BATCH_HEADERS} headers`);
    return body;
  }

  getRecord(index: number, body: RecordBody): DecodedRecord {
    const { reader, baseOffset, baseTimestamp, appendTime } = this.#open;
    this.#moveToTimestamp(index);
    const timestamp = BigInt.asIntN(64, baseTimestamp + reader.readVarlong());
    return { offset: baseOffset + BigInt(reader.readVarint()), timestamp: appendTime ?? timestamp, ...body };
  }

  #moveToTimestamp(index: number): void {
    const { reader } = this.#open;
    reader.pos = this.#starts[index]!;
    reader.readVarint();
    reader.readInt8();
  }

  #readOffsetDelta(index: number): number {
    const { reader } = this.#open;
    this.#moveToTimestamp(index);
    for (let bytes = 1; reader.readInt8() < 0; bytes++) if (bytes === 10) throw new DecodeError("a timestamp is longer than ten bytes");
    return reader.readVarint();
  }
}
