/** Rows that produce with the light load program, which leaves the machine to the server. Goals are ratios to a Kafka that does not flush, and to the floor. */
import { isFloor, type Load } from "../light/light-bench.ts";
import type { RawFlags } from "../raw-load.ts";
import { alternate, type Comparison, type Row, type Target } from "../row.ts";

interface Shape {
  readonly id: string;
  readonly title: string;
  readonly load: Load;
  /** The figures that are compared, each with its goal for Weir / Kafka. */
  readonly compared: Readonly<Record<string, Target | undefined>>;
}

const FLOOR_GOAL = { atMost: 2 };
const TENFOLD_GOAL = { atMost: 1.3 };
const FIGURES = [
  "megabytesPerSecond",
  "batchesPerSecond",
  "cpuMicrosecondsPerBatch",
  "cpuSecondsPerGigabyte",
  "ackP50Ms",
  "ackP99Ms",
  "storedShare",
  "loadCores",
  "otherCores",
];

function comparisonsOf({ compared }: Shape): Comparison[] {
  return Object.entries(compared).flatMap(([figure, goal]): Comparison[] => [
    { figure, kind: "ratio", to: "kafka-as-shipped", ...(goal === undefined ? {} : { target: goal }) },
    { figure, kind: "ratio", to: "kafka-3-replicas" },
    { figure, kind: "ratio", of: "weir-plain", to: "floor", ...(figure.startsWith("cpu") ? { target: FLOOR_GOAL } : {}) },
    { figure, kind: "ratio", of: "weir-plain", to: "floor-eager" },
    { figure, kind: "ratio", to: "weir-other" },
  ]);
}

function lightRow(set: string, shape: Shape): Row {
  const { id, title, load } = shape;
  const hasConsumers = load.groups !== undefined;
  return {
    id,
    title,
    set,
    needsLoadProgram: false,
    isLight: true,
    figures: hasConsumers ? [...FIGURES, "fetchesPerSecond"] : FIGURES,
    comparisons: comparisonsOf(shape),
    async measure({ light, options }, record) {
      // The floor serves no consumers.
      const names = light.chosen.filter((name) => !(hasConsumers && isFloor(name)));
      const servers = await light.servers(names, load.rate !== undefined);
      await light.rehearse(servers.map((server) => [server, load]));
      await alternate(options.pairs, servers, async (server, pair) => {
        record({ participant: server.name, pair, ...(await light.measure(server, load)) });
      });
    },
  };
}

/** Two brokers of their own, with the same past. The smaller load does not pay for the partitions of the larger one. */
function tenfoldRow(id: string, title: string, load: Load, tenfold: RawFlags): Row {
  return {
    id,
    title,
    set: "tenfold",
    needsLoadProgram: false,
    isLight: true,
    figures: FIGURES,
    comparisons: [{ figure: "cpuMicrosecondsPerBatch", kind: "ratio", of: "weir-10x", to: "weir-1x", target: TENFOLD_GOAL }],
    async measure({ light, options }, record) {
      const servers = await light.servers(["weir-1x", "weir-10x"]);
      const runs = servers.map((server) => [server, server.name === "weir-1x" ? load : { ...load, ...tenfold }] as const);
      await light.rehearse(runs);
      await alternate(options.pairs, runs, async ([server, own], pair) => {
        record({ participant: server.name, pair, ...(await light.measure(server, own)) });
      });
    },
  };
}

const MANY_PARTITIONS = { partitions: 1000, conns: 50, "per-request": 40, rate: 500 };
const STEADY = { partitions: 6, conns: 4, records: 16, rate: 3125 };

const MAIN: readonly Shape[] = [
  {
    id: "small-requests",
    title: "5,000 requests/s of 1 kB",
    load: { partitions: 6, conns: 4, rate: 5000 },
    compared: { cpuMicrosecondsPerBatch: { atMost: 0.4 } },
  },
  {
    id: "many-connections",
    title: "100 connections, records of 100 bytes, full speed",
    load: { partitions: 6, conns: 100, size: 100 },
    compared: { batchesPerSecond: { atLeast: 2 }, cpuMicrosecondsPerBatch: undefined },
  },
  { id: "steady-16k", title: "50 MB/s in batches of 16 kB", load: STEADY, compared: { cpuSecondsPerGigabyte: { atMost: 0.8 } } },
  {
    id: "full-16k",
    title: "batches of 16 kB, full speed",
    load: { partitions: 6, conns: 8, records: 16 },
    compared: { megabytesPerSecond: { atLeast: 1.5 }, cpuSecondsPerGigabyte: undefined },
  },
  {
    id: "full-1m",
    title: "batches of 1 MB, full speed",
    load: { partitions: 6, conns: 2, records: 1000 },
    compared: { megabytesPerSecond: { atLeast: 1 }, cpuSecondsPerGigabyte: { atMost: 1 } },
  },
  // The last one, so that the other rows do not pay for its idle partitions.
  {
    id: "many-partitions",
    title: "1,000 partitions, 20,000 batches/s of 1 kB",
    load: MANY_PARTITIONS,
    compared: { cpuMicrosecondsPerBatch: { atMost: 0.5 } },
  },
];

const MORE: readonly Shape[] = [
  ...["lz4", "zstd"].map((codec) => ({
    id: codec,
    title: `50 MB/s in batches of 16 kB, before the producer's ${codec}`,
    load: { ...STEADY, codec },
    compared: { cpuSecondsPerGigabyte: undefined },
  })),
  {
    id: "five-groups",
    title: "1,000 partitions, 20,000 batches/s of 1 kB, five groups of four consumers at the tail",
    load: { ...MANY_PARTITIONS, groups: 5, members: 4 },
    compared: { cpuMicrosecondsPerBatch: undefined, ackP99Ms: undefined },
  },
];

export const lightRows: readonly Row[] = [
  ...MAIN.map((shape) => lightRow("main", shape)),
  ...MORE.map((shape) => lightRow("more", shape)),
  tenfoldRow("10x-connections", "100 and 1,000 connections, 5,000 requests/s", { partitions: 6, conns: 100, rate: 5000 }, { conns: 1000 }),
  tenfoldRow("10x-partitions", "1,000 and 10,000 partitions, 20,000 batches/s", MANY_PARTITIONS, { partitions: 10_000 }),
];
