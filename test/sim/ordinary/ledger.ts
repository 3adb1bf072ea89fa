/** The acknowledged batches of one partition. Consumers learn here what they have to read. */
import { createCipheriv } from "node:crypto";
import type { SeededRandom } from "../../unit/support/seeded-random.ts";
import { type BatchIdentity, HEADER_BYTES, sealBatch, writeVarint } from "../workloads/sim-batch.ts";
import type { Work } from "./meter.ts";

export const TOPIC = "orders";
const CHECKSUM_AT = 17;
/** The most that a record needs beside its value. */
const RECORD_BYTES = 16;
/** Values do not compress, so uploads are as large as what was produced. */
const NOISE = createCipheriv("aes-128-ctr", Buffer.alloc(16), Buffer.alloc(16)).update(Buffer.alloc(8 * 1024 * 1024));

export interface Entry {
  readonly baseOffset: number;
  readonly checksum: number;
  readonly records: readonly Work[];
}

export class Ledger {
  readonly topic = TOPIC;
  readonly partition: number;
  readonly entries: Entry[] = [];
  readonly listeners = new Set<(entry: Entry) => void>();

  constructor(partition: number) {
    this.partition = partition;
  }

  acknowledge(baseOffset: number, batch: Buffer, records: readonly Work[]): void {
    const entry = { baseOffset, checksum: readChecksum(batch, 0), records };
    this.entries.push(entry);
    for (const listener of this.listeners) listener(entry);
  }
}

export function readChecksum(batches: Buffer, at: number): number {
  return batches.readUInt32BE(at + CHECKSUM_AT);
}

export function encodeNoise(records: readonly Work[], identity: BatchIdentity, random: SeededRandom): Buffer {
  const batch = Buffer.allocUnsafe(records.reduce((sum, { bytes }) => sum + bytes + RECORD_BYTES, HEADER_BYTES)).fill(0, 0, HEADER_BYTES);
  const head = Buffer.alloc(RECORD_BYTES);
  let at = HEADER_BYTES;
  for (const [index, { bytes }] of records.entries()) {
    // The head has attributes and a timestamp delta of 0, the offset delta, a null key and the value's length.
    const keyAt = writeVarint(head, 2, index);
    head[keyAt] = 1;
    const headBytes = writeVarint(head, keyAt + 1, bytes);
    at = writeVarint(batch, at, headBytes + bytes + 1);
    at += head.copy(batch, at, 0, headBytes);
    const from = random.nextInt(NOISE.length - bytes);
    at += NOISE.copy(batch, at, from, from + bytes);
    batch[at++] = 0;
  }
  return sealBatch(batch.subarray(0, at), records.length, identity);
}
