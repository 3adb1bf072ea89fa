/** Reads a few records of a partition, with bounded memory, for reports about their keys. */
import { messageOf } from "../../base/trouble.ts";
import type { Decompress } from "../../partition/batch/record-content.ts";
import { copySlice } from "../../partition/batch/stored-batches.ts";
import type { PartitionLog } from "../../partition/partition-log.ts";
import { DecodeError } from "../../protocol/codec-error.ts";
import { batchAttributes, batchEnd, CONTROL_BIT } from "../../protocol/record-batch.ts";
import { type DecodedRecord, iterateRecords } from "../../protocol/records.ts";

/** The maximum decompressed size of all batches of one sample. */
const MAX_DECOMPRESSED_BYTES = 8 * 1024 * 1024;
const MAX_HEADERS = 1_000;

export type SampledLog = Pick<PartitionLog, "highWatermark" | "logStartOffset" | "read">;

/**
 * Reads up to `size.records` of the oldest or newest records. Resolves to undefined if they are malformed or too large. Rejects with a
 * Trouble if the partition cannot be read.
 */
export async function sampleRecords(
  log: SampledLog,
  end: "oldest" | "newest",
  size: { readonly records: number; readonly bytes: number },
  decompress: Decompress,
): Promise<DecodedRecord[] | undefined> {
  const { logStartOffset, highWatermark: endOffset } = log;
  const fromOffset = end === "oldest" ? logStartOffset : Math.max(logStartOffset, endOffset - size.records);
  if (fromOffset >= endOffset) return [];
  const slice = await log.read(fromOffset, { endOffset, maxBytes: size.bytes, atLeastOneBatch: true });
  try {
    return decodeFirst(await copySlice(slice), size.records, decompress);
  } finally {
    slice.release();
  }
}

function decodeFirst(batches: Uint8Array, count: number, decompress: Decompress): DecodedRecord[] | undefined {
  let leftBytes = MAX_DECOMPRESSED_BYTES;
  const expand = (codec: number, payload: Uint8Array): Uint8Array => {
    try {
      const content = decompress(codec, payload, 0, payload.length, leftBytes);
      leftBytes -= content.length;
      return content;
    } catch (error) {
      throw new DecodeError(messageOf(error));
    }
  };
  const records: DecodedRecord[] = [];
  try {
    for (let at = 0; at < batches.length && records.length < count && leftBytes > 0; at = batchEnd(batches, at)) {
      if ((batchAttributes(batches, at) & CONTROL_BIT) !== 0) continue;
      for (const record of iterateRecords(batches, at, expand, MAX_HEADERS)) if (records.push(record) === count) break;
    }
  } catch (error) {
    if (error instanceof DecodeError) return undefined;
    throw error;
  }
  return records;
}
