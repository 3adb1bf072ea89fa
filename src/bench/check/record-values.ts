/**
 * Writes and checks the values of a run's records. A value says who wrote it, so a reader needs no copy of it.
 *
 * | at | field    | type    | |
 * |----|----------|---------|-|
 * | 0  | hash     | uint32  | of the run, the partition, the key and the next three fields |
 * | 4  | writer   | uint32  | |
 * | 8  | sequence | float64 | among the writer's records in the partition, or -1 in a transaction that will be aborted |
 * | 16 | planned  | float64 | milliseconds since the start of the run |
 * | 24 | filler   |         | the part of the run's sample text that the hash points to |
 *
 * Numbers are little-endian.
 */
import type { BenchLoad } from "../bench-options.ts";

export const LEAST_RECORD_BYTES = 24;
export const ABORTED_SEQUENCE = -1;
export const WRITER_AT = 4;
export const SEQUENCE_AT = 8;
export const PLANNED_AT = 16;

/**
 * The size of the sample text from which each record value's filler is cut. It is larger than the window of any compression codec, so that
 * repeated filler does not make the records unrealistically compressible.
 */
const SAMPLE_BYTES = 8 * 1024 * 1024;
const FNV_PRIME = 0x01000193;
const STATUSES = ["created", "paid", "packed", "shipped", "delivered", "returned"];
const COUNTRIES = ["BR", "CN", "DE", "FR", "IN", "JP", "NG", "US"];

export class RecordValues {
  readonly sizeBytes: number;
  readonly #seed: number;
  readonly #sample: Buffer;

  /**
   * Generates the sample text that fills the record values. `seed` is a 32-bit integer, which makes the text and the records' hashes unique
   * to this run.
   */
  constructor({ recordBytes, values }: Pick<BenchLoad, "recordBytes" | "values">, seed: number) {
    this.sizeBytes = recordBytes;
    this.#seed = seed;
    this.#sample = makeSample(values, SAMPLE_BYTES + recordBytes, seed);
  }

  /**
   * Completes the value that begins at `at` with its hash and its filler. The other fields must be written already. The record's key lies
   * from `keyAt` to `keyEnd`.
   */
  write(bytes: Uint8Array, view: DataView, at: number, partition: number, keyAt: number, keyEnd: number): void {
    const hash = this.#hash(bytes, view, at, partition, keyAt, keyEnd);
    const from = hash % SAMPLE_BYTES;
    view.setUint32(at, hash, true);
    this.#sample.copy(bytes, at + LEAST_RECORD_BYTES, from, from + this.sizeBytes - LEAST_RECORD_BYTES);
  }

  /**
   * Whether the hash at the start of a record's value still matches the record's partition, key, writer, sequence number and planned time.
   * The value must be at least `LEAST_RECORD_BYTES` long.
   */
  hasIntactFields(bytes: Uint8Array, view: DataView, at: number, partition: number, keyAt: number, keyEnd: number): boolean {
    return view.getUint32(at, true) === this.#hash(bytes, view, at, partition, keyAt, keyEnd);
  }

  hasIntactFiller(bytes: Uint8Array, view: DataView, at: number, end: number): boolean {
    const from = view.getUint32(at, true) % SAMPLE_BYTES;
    return this.#sample.compare(bytes, at + LEAST_RECORD_BYTES, end, from, from + this.sizeBytes - LEAST_RECORD_BYTES) === 0;
  }

  /** Hashes a record's partition, fields and key. Each mixing step is a bijection, so a change within one word always changes the hash. */
  #hash(bytes: Uint8Array, view: DataView, at: number, partition: number, keyAt: number, keyEnd: number): number {
    let hash = mix(this.#seed, partition);
    for (let word = at + WRITER_AT; word < at + LEAST_RECORD_BYTES; word += 4) hash = mix(hash, view.getInt32(word, true));
    for (let index = keyAt; index < keyEnd; index++) hash = mix(hash, bytes[index]!);
    return hash >>> 0;
  }
}

export function mix(hash: number, word: number): number {
  const product = Math.imul(hash ^ word, FNV_PRIME);
  return product ^ (product >>> 15);
}

/** Generates the text from which the filler of record values is cut: random bytes, or JSON that zstd compresses to about a fifth. */
function makeSample(values: BenchLoad["values"], lengthBytes: number, seed: number): Buffer {
  let state = seed | 1;
  const draw = (bound: number): number => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 0) % bound;
  };
  if (values === "random") return Buffer.from(new Uint32Array(Math.ceil(lengthBytes / 4)).map(() => draw(2 ** 32)).buffer);
  const sample = Buffer.alloc(lengthBytes);
  for (let at = 0, order = 1_000_000; at < lengthBytes; order++) {
    const customer = `"customer":{"id":${draw(100_000)},"country":"${COUNTRIES[draw(COUNTRIES.length)]}"}`;
    const item = `{"article":"A-${draw(5_000)}","quantity":${1 + draw(4)},"price":${draw(200)}.99}`;
    at += sample.write(`{"order":${order},"status":"${STATUSES[draw(STATUSES.length)]}",${customer},"items":[${item}]}`, at, "latin1");
  }
  return sample;
}
