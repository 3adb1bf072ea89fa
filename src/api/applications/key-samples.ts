/**
 * Counts the keys among a partition's latest records. This helps to explain a hot partition, one that receives nearly all records of its
 * topic. Only counts are kept, never the keys.
 */
import type { Clock } from "../../base/clock.ts";
import { ignoreTrouble } from "../../base/trouble.ts";
import type { Decompress } from "../../partition/batch/record-content.ts";
import type { KeySample } from "../../protocol/clients/client-findings-report.ts";
import type { DecodedRecord } from "../../protocol/records.ts";
import { type SampledLog, sampleRecords } from "./sample-records.ts";

const SIZE = { records: 500, bytes: 256 * 1024 };
const KEPT_MS = 60_000;

const kept = new WeakMap<SampledLog, { readonly atMs: number; readonly sample: Promise<KeySample | undefined> }>();

/** Samples a partition's keys at most once a minute, and caches the result. Resolves to undefined if the partition cannot be read now. */
export function sampleKeys(log: SampledLog, decompress: Decompress, clock: Pick<Clock, "monotonicMs">): Promise<KeySample | undefined> {
  const [known, nowMs] = [kept.get(log), clock.monotonicMs()];
  if (known !== undefined && nowMs - known.atMs < KEPT_MS) return known.sample;
  const sample = sampleRecords(log, "newest", SIZE, decompress).then(countKeys).catch(ignoreTrouble);
  kept.set(log, { atMs: nowMs, sample });
  return sample;
}

function countKeys(records: readonly DecodedRecord[] = []): KeySample | undefined {
  if (records.length === 0) return undefined;
  const keys = records.flatMap(({ key }) => (key === null ? [] : [Buffer.from(key).toString("latin1")]));
  const counts = [...Map.groupBy(keys, (key) => key).values()].map(({ length }) => length);
  const withoutKey = records.length - keys.length;
  return { records: records.length, withoutKey, distinctKeys: counts.length, withCommonestKey: Math.max(0, ...counts) };
}
