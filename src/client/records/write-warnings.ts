/**
 * Warnings about produced records that are valid but probably a mistake, such as timestamps in seconds. The commands, the HTTP API and the
 * console each add their own remedy for each warning code. `key-partitions.ts` has the warnings about keys.
 */
import { showAmount } from "../../base/units.ts";
import { findDescribedValue } from "../../config/topic-settings.ts";
import type { DescribedConfig } from "../admin/configs.ts";

export const WARNING_CODES = ["key-placement", "key-type", "keys-split", "timestamp-unit", "beyond-retention", "several-records"] as const;
export type WarningCode = (typeof WARNING_CODES)[number];

export interface WriteWarning {
  readonly code: WarningCode;
  readonly message: string;
}

/**
 * Produced records younger than this are not checked against the topic's retention. So producing current records causes no DescribeConfigs
 * request.
 */
const RECENT_MS = 60_000;
/**
 * The units that a producer may use for a timestamp by mistake, instead of milliseconds. In each unit, the years 2001 to 2286 lie between
 * `from` and `to`.
 */
const OTHER_UNITS = [
  { unit: "seconds", from: 10n ** 9n },
  { unit: "microseconds", from: 10n ** 15n },
  { unit: "nanoseconds", from: 10n ** 18n },
].map((each) => ({ ...each, to: 10n * each.from }));

/**
 * Returns warnings about the timestamps of records to be produced: that they seem to be in another unit than milliseconds, or that
 * retention will soon delete the records. `readSettings` returns the topic's settings, or undefined if this user may not describe them.
 */
export async function listTimeWarnings(
  topic: string,
  timestamps: readonly bigint[],
  nowMs: number,
  readSettings: () => Promise<readonly Pick<DescribedConfig, "name" | "value">[] | undefined>,
): Promise<WriteWarning[]> {
  const warnings: WriteWarning[] = [];
  for (const { unit, from, to } of OTHER_UNITS) {
    const odd = timestamps.find((timestamp) => timestamp >= from && timestamp < to);
    if (odd === undefined) continue;
    warnings.push({ code: "timestamp-unit", message: `the timestamp ${odd} looks like ${unit}, and is read as milliseconds` });
    break;
  }
  // Finds the oldest timestamp. Negative ones are skipped, because -1 means that a record has none.
  const oldestMs = Number(timestamps.reduce((oldest, each) => (each >= 0n && each < oldest ? each : oldest), BigInt(Math.floor(nowMs))));
  if (nowMs - oldestMs < RECENT_MS) return warnings;
  const settings = await readSettings();
  const retentionMs = findDescribedValue(settings, "retention.ms") ?? -1;
  const isRestamped = findDescribedValue(settings, "message.timestamp.type") === "LogAppendTime";
  const expires = findDescribedValue(settings, "cleanup.policy")?.includes("delete") && !isRestamped;
  if (!expires || retentionMs < 0 || nowMs - oldestMs <= retentionMs) return warnings;
  const [oldest, limit] = [new Date(oldestMs).toISOString().replace(/\.\d+Z$/, "Z"), showAmount(BigInt(retentionMs), "ms")];
  const message = `a record is from ${oldest}, and retention soon deletes those of topic ${topic} that are older than ${limit}`;
  return [...warnings, { code: "beyond-retention", message }];
}
