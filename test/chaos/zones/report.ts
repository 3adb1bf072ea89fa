/** The figures of a measurement, the goals that they must meet, and their table. */
import { S3_PRICES } from "../../../src/objectstore/store-usage.ts";
import { addCounts, countRequests } from "../hosts/bucket.ts";
import type { WalKind } from "../hosts/hosts.ts";
import type { Measurement } from "./measure.ts";

const DOLLARS_PER_CROSSING_GB = 0.02;
const MOST_COUNTER_ERROR = 0.05;
const MOST_CPU_LOAD = 0.6;
/** A group that reads less of what was acknowledged in the measured time gives figures that mean nothing. */
const LEAST_READ = 0.8;

export interface Goals {
  /** The share of the bytes that may cross. The copy of `peer:` is exempt. */
  readonly crossing?: number;
  readonly ackP50Ms?: number;
  readonly ackP99Ms?: number;
  /** From produce to consume. */
  readonly readP99Ms?: number;
}

export interface Row {
  readonly choice: string;
  readonly wal: WalKind;
  readonly goals: Goals;
  readonly measurement: Measurement;
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
const percent = (share: number, digits: number): string => `${(share * 100).toFixed(digits)} %`;

/** Shares and amounts for each GB refer to the bytes of keys and values that were acknowledged. */
function derive({ latencies, crossings, requests: usual, fastRequests, brokerCpuSeconds, seconds }: Measurement) {
  const requests = addCounts(usual, fastRequests ?? {});
  const [produced, consumed] = [latencies.acknowledged.bytes, latencies.read.bytes];
  const crossed = sum(crossings.map(({ atInterface }) => atInterface));
  const gigabytes = produced / 1e9;
  const writesPerGb = countRequests(requests, "PUT", "LIST") / gigabytes;
  const readsPerGb = countRequests(requests, "GET", "HEAD") / gigabytes;
  const requestDollars = (writesPerGb * S3_PRICES.writes + readsPerGb * S3_PRICES.reads) / 1000;
  return {
    ...{ writesPerGb, readsPerGb, ...latencies },
    megabytesPerSecond: produced / seconds / 1e6,
    ofProduced: crossed / produced,
    ofConsumed: crossed / consumed,
    counterError: sum(crossings.map(({ byWeir }) => byWeir)) / crossed - 1,
    dollarsPerTb: 1000 * (requestDollars + (crossed / produced) * DOLLARS_PER_CROSSING_GB),
    cpuSecondsPerGb: brokerCpuSeconds / gigabytes,
  };
}

/** Goals about bytes, which hold on any machine. */
export function listFindings({ measurement, wal, goals }: Row): string[] {
  const { ofProduced, ofConsumed, counterError } = derive(measurement);
  const findings = [...measurement.findings];
  const { acknowledged, read } = measurement.latencies;
  if (read.bytes === 0 || read.bytes < LEAST_READ * acknowledged.bytes)
    findings.push(`the figures are void: the group read ${read.bytes} bytes while ${acknowledged.bytes} were acknowledged`);
  if (goals.crossing !== undefined && wal !== "peer" && !(Math.max(ofProduced, ofConsumed) <= goals.crossing)) {
    findings.push(`${percent(ofProduced, 2)} of the produced and ${percent(ofConsumed, 2)} of the consumed bytes crossed`);
  }
  if (!(Math.abs(counterError) <= MOST_COUNTER_ERROR)) {
    findings.push(`Weir's counters differ from the interfaces by ${percent(counterError, 1)}`);
  }
  return findings;
}

/** Goals about time, which depend on the machine. */
export function listWarnings({ measurement, goals }: Row): string[] {
  const { acknowledged, read } = derive(measurement);
  const times = [
    ["the p50 of acknowledgements", acknowledged.p50Ms, goals.ackP50Ms ?? 250],
    ["the p99 of acknowledgements", acknowledged.p99Ms, goals.ackP99Ms ?? 500],
    ["the p99 from produce to consume", read.p99Ms, goals.readP99Ms ?? Number.POSITIVE_INFINITY],
  ] as const;
  return [
    ...times.flatMap(([what, ms, mostMs]) => (ms > mostMs ? [`${what} is above ${mostMs} ms`] : [])),
    ...(measurement.cpuLoad > MOST_CPU_LOAD ? [`the machine was more than ${percent(MOST_CPU_LOAD, 0)} busy; lower --rate`] : []),
  ];
}

const COLUMNS = [
  ...[
    "Choice",
    "WAL",
    "MB/s",
    "Batch, KiB",
    "Crossing, of produced",
    "of consumed",
    "Weir's counters",
    "Request p50 / p99, ms",
    "Ack p50 / p99, ms",
  ],
  ...["End to end p50 / p99, ms", "PUT / GET a GB", "$ a TB", "Brokers' CPU, s a GB", "Machine's CPU"],
];

export const TABLE_HEAD = `| ${COLUMNS.join(" | ")} |\n|${"---|".repeat(COLUMNS.length)}`;

export function formatRow({ choice, wal, measurement }: Row): string {
  const figures = derive(measurement);
  const { counterError } = figures;
  const times = [figures.requests, figures.acknowledged, figures.read].map(({ p50Ms, p99Ms }) =>
    [p50Ms, p99Ms].map((ms) => ms.toFixed(ms < 20 ? 1 : 0)).join(" / "),
  );
  const cells = [
    ...[choice, wal, figures.megabytesPerSecond.toFixed(1), (figures.meanBatchBytes / 1024).toFixed(0)],
    ...[figures.ofProduced, figures.ofConsumed].map((share) => percent(share, share < 0.1 ? 2 : 0)),
    `${counterError < 0 ? "" : "+"}${percent(counterError, 1)}`,
    ...times,
    `${figures.writesPerGb.toFixed(0)} / ${figures.readsPerGb.toFixed(0)}`,
    // Fast buckets also bill their bytes, which are not counted here.
    measurement.fastRequests === undefined ? figures.dollarsPerTb.toFixed(2) : "-",
    ...[figures.cpuSecondsPerGb.toFixed(1), percent(measurement.cpuLoad, 0)],
  ];
  return `| ${cells.join(" | ")} |`;
}
