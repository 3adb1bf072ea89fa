/**
 * What the bucket holds during a month with one busy topic and 100 quiet ones (`storage-cost/month.ts`). Exit code 1 when a goal is missed.
 *
 *   bun test/bench/storage-month.ts [--days 30] [--uploads-per-hour 12]
 *
 * Each row shows the last sample of its days, and the worst overhead and the most ranges of all their samples.
 */
import { parseArgs } from "node:util";
import { renderBytes } from "../../src/base/text/render-bytes.ts";
import { type Cell, renderTable } from "../../src/cli/output.ts";
import { findOverhead, type MonthSample, simulateMonth } from "./storage-cost/month.ts";

const { values: flags } = parseArgs({
  options: { days: { type: "string", default: "30" }, "uploads-per-hour": { type: "string", default: "12" } },
});
const MAX_OVERHEAD = 1.3;
const MAX_RANGES = 1_000;
const ROWS = 10;
const days = Number(flags.days);
const daysPerRow = Math.ceil(days / ROWS);

const samples: MonthSample[] = [];
await simulateMonth({ hours: days * 24, uploadsPerHour: Number(flags["uploads-per-hour"]), onSample: (sample) => samples.push(sample) });

const lastDayOf = ({ hour }: MonthSample): number => Math.min(days, Math.ceil(hour / 24 / daysPerRow) * daysPerRow);
const rows = [...Map.groupBy(samples, lastDayOf)].map(([day, own]): readonly Cell[] => {
  const { liveBytes, bucketBytes, replacedBytes, metadataBytes, objectCount, sentBytes, producedBytes } = own.at(-1)!;
  const overhead = Math.max(...own.map(findOverhead)).toFixed(2);
  const rangeCount = Math.max(...own.map((sample) => sample.rangeCount));
  const sizes = [liveBytes, bucketBytes, replacedBytes, metadataBytes].map(renderBytes);
  return [day, ...sizes, overhead, rangeCount, objectCount, (sentBytes / producedBytes).toFixed(2)];
});
console.log(
  renderTable(["day", "live", "bucket", "replaced", "metadata", "(bucket-replaced)/live", "ranges", "objects", "sent/produced"], rows),
);
const { user, system } = process.cpuUsage();
console.log(`${samples.length} samples, ${Math.round((user + system) / 1e6)} s of CPU`);
process.exitCode = samples.every((sample) => findOverhead(sample) <= MAX_OVERHEAD && sample.rangeCount <= MAX_RANGES) ? 0 : 1;
