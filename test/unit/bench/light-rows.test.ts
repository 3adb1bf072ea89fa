/** The rows with the light load: their figures, goals and table, and the options that choose them. */
import { expect, test } from "bun:test";
import { lightFigures } from "../../bench/light/figures.ts";
import { chooseRows, parseOptions } from "../../bench/options.ts";
import { readCpuSeconds } from "../../bench/process-usage.ts";
import { renderSets, summarizeRow } from "../../bench/report.ts";
import type { Run } from "../../bench/row.ts";
import { lightRows } from "../../bench/rows/light.ts";

test("figures are per batch and per byte of the load, and only a server with a bucket has a stored share", () => {
  const answer = { bytes: 2e8, batches: 12_500, seconds: 4, fetches: 0, loadCpuSeconds: 1, p50: 1, p99: 7 };
  const usage = { serverCpuSeconds: 2.5, diskReadBytes: 0, otherCores: 0 };
  expect(lightFigures(answer, usage, { uploaded: 5e7, received: 0 })).toMatchObject({
    megabytesPerSecond: 50,
    batchesPerSecond: 3125,
    cpuMicrosecondsPerBatch: 200,
    cpuSecondsPerGigabyte: 12.5,
    loadCores: 0.25,
    storedShare: 0.25,
    ackP99Ms: 7,
  });
  expect(lightFigures(answer, usage, undefined)).not.toHaveProperty("storedShare");
});

function tableOf(id: string, figures: Partial<Record<Run["participant"], readonly Run["figures"][]>>): string[] {
  const runs = Object.entries(figures).flatMap(([participant, pairs]) =>
    pairs.map((each, pair) => ({ row: id, participant: participant as Run["participant"], pair, figures: each, raw: {} })),
  );
  return renderSets(chooseRows(lightRows, [id]).map((row) => [row, summarizeRow(row, runs)]))
    .trimEnd()
    .split("\n");
}

test("Kafka is compared with Weir, and the floor with Weir without compression", () => {
  const run = (megabytesPerSecond: number, cpuSecondsPerGigabyte: number) => ({ megabytesPerSecond, cpuSecondsPerGigabyte });
  const table = tableOf("full-1m", {
    weir: [
      { ...run(300, 2), storedShare: 0.2 },
      { ...run(400, 2), storedShare: 0.2 },
    ],
    "kafka-as-shipped": [run(500, 4), run(500, 2)],
    "weir-plain": [run(600, 1.5)],
    floor: [run(800, 0.5)],
  });
  expect(table.slice(2)).toEqual([
    "| Load | Figure | weir | kafka-as-shipped | weir-plain | floor | weir / kafka-as-shipped | weir-plain / floor | weir: bucket bytes per byte |",
    "| --- | --- | --- | --- | --- | --- | --- | --- | --- |",
    "| batches of 1 MB, full speed | MB/s | 350 | 500 | 600 | 800 | 0.70 (0.60 to 0.80); goal at least 1.00: missed | 0.75 | 0.20 |",
    "|  | server CPU s/GB | 2.00 | 3.00 | 1.50 | 0.50 | 0.75 (0.50 to 1.00); goal at most 1.00: met | 3.00; goal at most 2.00: missed |  |",
  ]);
});

test("the tenfold load is divided by the smaller one", () => {
  const table = tableOf("10x-partitions", { "weir-1x": [{ cpuMicrosecondsPerBatch: 20 }], "weir-10x": [{ cpuMicrosecondsPerBatch: 28 }] });
  expect(table.at(-1)).toEndWith("| 20.0 | 28.0 | 1.40; goal at most 1.30: missed |");
});

test("--rows takes rows and sets, and measures no row twice", () => {
  const ids = chooseRows(lightRows, ["lz4", "tenfold", "10x-partitions"]).map(({ id }) => id);
  expect(ids).toEqual(["lz4", "10x-connections", "10x-partitions"]);
  expect(() => chooseRows(lightRows, ["snappy"])).toThrow('--rows: there is no "snappy"');
});

test("an unknown server and a missing executable are named", () => {
  expect(parseOptions(["--servers", "weir,kafka-3-replicas,weir"])?.servers).toEqual(["weir", "kafka-3-replicas"]);
  expect(() => parseOptions(["--servers", "weir,tape"])).toThrow(/^--servers must be weir, .*not "tape"$/);
  expect(() => parseOptions(["--against", "no/such/weir"])).toThrow('--against: there is no file "no/such/weir"');
});

test("the CPU clock of a process counts what the process counts itself", () => {
  const own = () => (process.cpuUsage().user + process.cpuUsage().system) / 1e6;
  const [before, read, after] = [own(), readCpuSeconds(process.pid), own()];
  const roundingSeconds = 0.02;
  expect(read).toBeWithin(before - roundingSeconds, after + roundingSeconds);
  expect(() => readCpuSeconds(2 ** 22 + 1)).toThrow("no CPU time for process 4194305");
});
