/** Formats the settings and the result of a `weir bench` run as sentences, for the terminal and for the report. */

import { showElapsed } from "../base/text/elapsed.ts";
import { renderDecimalBytes } from "../base/text/render-bytes.ts";
import type { BenchLoad } from "./bench-options.ts";
import type { BenchResult, RetentionSettings, Stall } from "./bench-result.ts";

export const showNumber = (value: number): string => value.toLocaleString("en", { maximumFractionDigits: value < 10 ? 2 : 0 });
export const countOf = (count: number, noun: string): string => `${showNumber(count)} ${noun}${count === 1 ? "" : "s"}`;

/** Returns for example "0.84 ms", "12 ms" or "2.04 s". */
export function showLatency(ms: number): string {
  if (ms >= 1_000) return `${(ms / 1_000).toFixed(ms < 10_000 ? 2 : 1)} s`;
  return `${ms.toFixed(ms < 1 ? 2 : ms < 10 ? 1 : 0)} ms`;
}

/** Returns for example "0:05", "12:30" or "26:00:00". */
export function showRunTime(ms: number): string {
  const seconds = Math.round(ms / 1_000);
  const [hours, minutes] = [Math.floor(seconds / 3_600), Math.floor(seconds / 60) % 60];
  const pad = (value: number): string => String(value).padStart(2, "0");
  return `${hours === 0 ? minutes : `${hours}:${pad(minutes)}`}:${pad(seconds % 60)}`;
}

export const showRate = (recordsPerSecond: number, { recordBytes }: BenchLoad): string =>
  `${showNumber(recordsPerSecond)} records/s, ${renderDecimalBytes(Math.round(recordsPerSecond * recordBytes))}/s`;

export function describeLoad({
  rate,
  recordBytes,
  durationMs,
  partitions,
  producers,
  groups,
  transactions,
  compression,
}: BenchLoad): string {
  const records = `records of ${renderDecimalBytes(recordBytes)}`;
  const how = [...(transactions ? ["in transactions"] : []), ...(compression === "none" ? [] : [`with ${compression}`])];
  const amount = rate === "max" ? `${records} at the highest rate` : `${showNumber(rate)} ${records} a second`;
  const parts = [countOf(partitions, "partition"), countOf(producers, "producer"), countOf(groups, "group")];
  return `${[amount, ...how].join(" ")} for ${showElapsed(durationMs)}: ${parts.join(", ")}`;
}

/** Returns a text such as "batch.size=16384, linger.ms=5, 12.5 records a batch on average". */
export function describeBatches({ batches: { maxBytes, lingerMs, meanRecords }, load }: BenchResult): string {
  const lowered = load.batchBytes !== undefined && maxBytes < load.batchBytes ? " (lowered for max.message.bytes)" : "";
  return `batch.size=${maxBytes}${lowered}, linger.ms=${lingerMs}, ${countOf(meanRecords, "record")} a batch on average`;
}

/**
 * Describes the topic's retention settings during the run, in the order in which they applied. Deleted records were checked against them.
 */
export function describeRetention({ retention: { settings } }: BenchResult): string {
  const show = ({ retentionMs, retentionBytes, isDeleted, isCompacted }: RetentionSettings): string => {
    const policies = [...(isCompacted ? ["compact"] : []), ...(isDeleted ? ["delete"] : [])];
    return `retention.ms=${retentionMs}, retention.bytes=${retentionBytes}, cleanup.policy=${policies}`;
  };
  return settings.map(show).join("; then ") || "unknown";
}

export function describeVerdict(result: BenchResult): string {
  const { verdict, failure, records, violationCount, secondReading } = result;
  if (verdict === "violated")
    return `FAILED: ${countOf(violationCount, "violation")}.${failure === null ? "" : ` The check did not end: ${failure}.`}`;
  if (verdict === "incomplete") {
    const extent = `${showNumber(secondReading.read)} of ${countOf(records.acknowledged, "acknowledged record")} were read again`;
    return `INCOMPLETE: ${failure}. No violation was found until then. ${extent}.`;
  }
  if (secondReading.read + secondReading.readFarBehind + Math.max(0, ...records.read) === 0)
    return `Nothing was checked, because none of the ${countOf(records.acknowledged, "acknowledged record")} was read.`;
  const aborted = records.aborted === 0 ? [] : [`None of ${countOf(records.aborted, "aborted record")} was read.`];
  return ["No violation.", ...describeGroups(result), ...aborted, describeSecondReading(result)].join(" ");
}

function describeGroups({ records: { read, deletedUnread, acknowledged } }: BenchResult): string[] {
  if (read.length === 0) return [];
  const who = read.length === 1 ? "The group" : `Each of ${read.length} groups`;
  const isAll = deletedUnread.every((count) => count === 0);
  const share = isAll ? "all" : `${read.length === 1 ? "" : "at least "}${showNumber(Math.min(...read))} of`;
  const rest = isAll ? [] : ["Retention had deleted the others."];
  return [`${who} has read ${share} ${countOf(acknowledged, "acknowledged record")} once, in order and unchanged.`, ...rest];
}

function describeSecondReading({ secondReading: { read, deleted, atOffsets } }: BenchResult): string {
  if (read === 0) return "None was read after the load, because retention had deleted all.";
  const amount = `${deleted === 0 ? "all " : ""}${showNumber(read)}`;
  const where = atOffsets === read ? " at their offsets" : "";
  const rest = deleted === 0 ? "" : ` Retention had deleted ${showNumber(deleted)}.`;
  return `A reading after the load found ${amount}${where}, possibly in a cache.${rest}`;
}

/** Returns the notes for the report that say what the bench has not verified, such as whether the records have reached the bucket. */
export function listUnchecked({ verdict, secondReading, retention }: BenchResult, isWeir: boolean): string[] {
  const { read, atOffsets, deleted, unfinishedPartitions, readFarBehind } = secondReading;
  const ofCache = isWeir
    ? "Not checked: whether the bucket has the records. Brokers serve recent ones from memory until they restart. `weir audit --scrub` reads the bucket."
    : "Not checked: whether the disks and all replicas have the records. A leader can serve them from memory.";
  const notes = [
    read > 0 && ofCache,
    unfinishedPartitions > 0 && `Not checked: ${countOf(unfinishedPartitions, "partition")} that the second reading did not finish.`,
    deleted > 0 && `Not checked after the load: ${countOf(deleted, "deleted record")}.`,
    verdict === "passed" &&
      atOffsets < read &&
      `Not checked: the offsets of ${countOf(read - atOffsets, "record")}. Their order and content are checked.`,
    retention.unknownReason !== null && `Not checked: the topic's settings on the server. Reason: ${retention.unknownReason}.`,
    readFarBehind > 0 && `During the load, a reader far behind has read ${countOf(readFarBehind, "record")} again.`,
  ];
  return notes.filter((note) => note !== false);
}

/**
 * Returns the warnings for the report about what may have distorted the measured rates and latencies, such as the bench's own CPU being the
 * limit.
 */
export function listCaveats({ cpu, records, load, isInterrupted, elapsedMs }: BenchResult): string[] {
  const { ignoredProperties = [] } = load;
  const caveats = [
    ignoredProperties.length > 0 && `These properties of the client had no effect on the load: ${ignoredProperties.join(", ")}.`,
    isInterrupted && `The run was interrupted after ${showElapsed(elapsedMs)}.`,
    cpu.isLimit &&
      "The bench's own CPU was the limit, so the cluster may be faster than these figures. One bench uses one core. Give it a machine of its own, or run several.",
    records.unsent > 0 &&
      `The rate was not reached. ${countOf(records.unsent, "planned record")} still waited at the end, and their latency is not counted.`,
    records.unacknowledged > 0 && `${countOf(records.unacknowledged, "record")} got no acknowledgement. The errors say why.`,
    load.rate === "max" &&
      load.batchBytes === undefined &&
      "Java's producer has batch.size=16384 by default, and can be much slower. Set yours with --command-property batch.size=BYTES.",
    load.rate === "max" && "At the highest rate, records mostly wait in queues. To measure latency, run again with a lower --rate.",
  ];
  return caveats.filter((caveat) => caveat !== false);
}

/** Returns a text such as "12 partitions of broker 2". */
export function describeStall({ partitions, brokers, isOwnPause, acknowledgementMs }: Stall): string {
  if (isOwnPause) return "the bench itself was paused";
  const leaders = brokers.length === 0 ? "" : ` of ${brokers.length === 1 ? "broker" : "brokers"} ${brokers.join(", ")}`;
  return `${acknowledgementMs === 0 ? "only delivery, " : ""}${countOf(partitions, "partition")}${leaders}`;
}
