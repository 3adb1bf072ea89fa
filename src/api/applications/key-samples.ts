/**
 * Counts the keys among a partition's latest records. This helps to explain a hot partition, one that receives nearly all records of its
 * topic. Only counts are kept, never the keys.
 */
import type { Clock } from "../../base/clock.ts";
import { ignoreTrouble, messageOf } from "../../base/trouble.ts";
import type { Decompress } from "../../partition/batch/record-content.ts";
import { copySlice } from "../../partition/batch/stored-batches.ts";
import type { PartitionLog } from "../../partition/partition-log.ts";
import type { KeySample } from "../../protocol/clients/client-findings-report.ts";
import { DecodeError } from "../../protocol/codec-error.ts";
import { batchAttributes, batchEnd, CONTROL_BIT } from "../../protocol/record-batch.ts";
import { iterateRecords } from "../../protocol/records.ts";

const SAMPLE_RECORDS = 500;
const SAMPLE_BYTES = 256 * 1024;
/** The maximum decompressed size of all batches of one sample. */
const MAX_DECOMPRESSED_BYTES = 8 * 1024 * 1024;
const MAX_HEADERS = 1_000;
const KEPT_MS = 60_000;

type Log = Pick<PartitionLog, "highWatermark" | "logStartOffset" | "read">;

const kept = new WeakMap<Log, { readonly atMs: number; readonly sample: Promise<KeySample | undefined> }>();

/** Samples a partition's keys at most once a minute, and caches the result. Resolves to undefined if the partition cannot be read now. */
export function sampleKeys(log: Log, decompress: Decompress, clock: Pick<Clock, "monotonicMs">): Promise<KeySample | undefined> {
  const [known, nowMs] = [kept.get(log), clock.monotonicMs()];
  if (known !== undefined && nowMs - known.atMs < KEPT_MS) return known.sample;
  const sample = readLatest(log)
    .then((bytes) => countKeys(bytes, decompress))
    .catch(ignoreTrouble);
  kept.set(log, { atMs: nowMs, sample });
  return sample;
}

async function readLatest(log: Log): Promise<Uint8Array> {
  const endOffset = log.highWatermark;
  const fromOffset = Math.max(log.logStartOffset, endOffset - SAMPLE_RECORDS);
  if (fromOffset >= endOffset) return new Uint8Array();
  const slice = await log.read(fromOffset, { endOffset, maxBytes: SAMPLE_BYTES, atLeastOneBatch: true });
  try {
    return await copySlice(slice);
  } finally {
    slice.release();
  }
}

/** Counts the keys in the batches. Returns undefined if there are no records, or if they are malformed or too large. */
function countKeys(batches: Uint8Array, decompress: Decompress): KeySample | undefined {
  const counts = new Map<string, number>();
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
  let [records, withoutKey] = [0, 0];
  try {
    for (let at = 0; at < batches.length && records < SAMPLE_RECORDS && leftBytes > 0; at = batchEnd(batches, at)) {
      if ((batchAttributes(batches, at) & CONTROL_BIT) !== 0) continue;
      for (const { key } of iterateRecords(batches, at, expand, MAX_HEADERS)) {
        const text = key === null ? undefined : Buffer.from(key).toString("latin1");
        if (text === undefined) withoutKey++;
        else counts.set(text, (counts.get(text) ?? 0) + 1);
        if (++records === SAMPLE_RECORDS) break;
      }
    }
  } catch (error) {
    if (error instanceof DecodeError) return undefined;
    throw error;
  }
  return records === 0 ? undefined : { records, withoutKey, distinctKeys: counts.size, withCommonestKey: Math.max(0, ...counts.values()) };
}
