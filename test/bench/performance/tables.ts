/** The tables of docs/performance.md, in the page's order. Most are made from the output of a program of its own. */
import { join } from "node:path";
import { mustRunTool, repositoryRoot } from "../../support/tools.ts";
import { summarize } from "../statistics.ts";
import { FAILOVER } from "./failover.ts";
import { formatFigure, readLastTable, type Table } from "./page.ts";
import { REPLICA_COST } from "./replica-cost.ts";
import { SEVERAL_BROKERS } from "./several-brokers.ts";
import { THREE_BROKERS } from "./three-brokers.ts";

const PROGRAM_TIMEOUT_MS = 1_200_000;

/** `command` is a program below test/ and its options. */
function run(command: string): Promise<string> {
  const [program = "", ...words] = command.split(" ");
  return mustRunTool([process.execPath, join(repositoryRoot, "test", program), ...words], { timeoutMs: PROGRAM_TIMEOUT_MS });
}

type PrintedRow = Readonly<Record<string, string | undefined>>;
const pick = (row: PrintedRow | undefined, ...columns: readonly string[]): string[] => columns.map((name) => formatFigure(row?.[name]));
const findRow = (rows: readonly PrintedRow[], name: string): PrintedRow | undefined => rows.find((row) => row.Row === name);

const OTHER_WORK = {
  first: "in a broker's first seconds",
  alone: "alone",
  json: "beside a producer of 50 MB/s of JSON",
  reader: "beside a cold reader of 100 MB/s",
  compaction: "beside log compaction",
  search: "beside a search of old records",
  merging: "beside merging and a producer of 20 MB/s",
  "100000-partitions": "with 100,000 partitions",
  snapshot: "the same beside metadata snapshots",
};

const STEADY: Table = {
  header: ["A steady producer", "p50, ms", "p99, ms", "Machine busy, %"],
  async measure() {
    // The console's code is loaded before the search, as on a broker that has been used.
    const names = Object.keys(OTHER_WORK).join().replace("search", "console,search");
    // A shorter window may have no metadata snapshot, so --quick does not shorten it.
    const rows = readLastTable(await run(`bench/steady.ts --runs 1 --windows 1 --seconds 12 --rows ${names}`));
    return Object.entries(OTHER_WORK).map(([name, title]) => [title, ...pick(findRow(rows, name), ...STEADY.header.slice(1))]);
  },
};

const CROWD: Table = {
  header: ["A producer beside", "Weir's p99, ms", "Kafka's p99, ms", "Weir's event loop, %", "Weir's memory, MiB"],
  async measure(shorten) {
    const weir = readLastTable(await run(`bench/crowd.ts --seconds ${shorten(8)}`));
    const kafka = readLastTable(await run(`bench/crowd.ts --seconds ${shorten(8)} --server kafka`));
    return weir.map((row) => [
      row.Row!,
      ...pick(row, "p99, ms"),
      ...pick(findRow(kafka, row.Row!), "p99, ms"),
      ...pick(row, "First thread, %", "Memory, MiB"),
    ]);
  },
};

const TRANSACTION_WALS = { device: "a device alone", express: "mirror with `express:`", s3: "`s3:`" };

const TRANSACTIONS: Table = {
  header: ["A transaction with", "Java, p50, ms", "Java, p99, ms", "librdkafka, p50, ms", "librdkafka, p99, ms"],
  async measure(shorten) {
    const rows = readLastTable(await run(`bench/transactions.ts --brokers 3 --seconds ${shorten(6)}`));
    const pickTimes = (wal: string, client: string): string[] =>
      pick(
        rows.find((row) => row.WAL === wal && row.Client === client),
        "p50, ms",
        "p99, ms",
      );
    return Object.entries(TRANSACTION_WALS).map(([wal, title]) => [title, ...pickTimes(wal, "java"), ...pickTimes(wal, "librdkafka")]);
  },
};

const LOADS = {
  "lz4-1m": "batches of 1 MB in lz4",
  "json-1m": "batches of 1 MB",
  "json-16k": "batches of 16 kB",
  "50-mb": "batches of 16 kB, limited to 50 MB/s",
  keyed: "one keyed record of 1 kB in a batch, ten batches in a request, 1,000 partitions",
  "100-bytes": "100 connections, one record of 100 bytes in a request",
  "cold-read": "a cold read of 100 partitions",
};

const THROUGHPUT: Table = {
  header: ["Load", "MB/s", "Batches a second", "Event loop, s/GB", "All threads, s/GB"],
  async measure(shorten) {
    // The cold read is first, because it needs the empty cache.
    const names = Object.keys(LOADS).reverse().join();
    const rows = readLastTable(await run(`bench/throughput.ts --runs ${shorten(3)} --seconds ${shorten(2)} --rows ${names}`));
    const columns = ["MB/s", "Batches/s", "First thread, s/GB", "All threads, s/GB"];
    return Object.entries(LOADS).map(([name, title]) => [title, ...pick(findRow(rows, name), ...columns)]);
  },
};

const FAN_OUT_BATCHES: Readonly<Record<string, string>> = { "16k": "16 kB", "lz4-256k": "256 kB in lz4" };

const FAN_OUT: Table = {
  header: ["Batches", "Rate that it holds, MB/s", "Event loop, s/GB", "Work for a whole event loop, MB/s"],
  async measure(shorten) {
    const rows = readLastTable(await run(`bench/fan-out.ts --seconds ${shorten(2)}`));
    return rows.map((row) => [FAN_OUT_BATCHES[row.Batches!]!, ...pick(row, "Held, MB/s", "First thread, s/GB", "Capacity, MB/s")]);
  },
};

const OVERLOAD: Table = {
  header: ["Three times too much for", "Acknowledged, % of the best rate", "A small producer's p99, ms", "Peak memory of a broker, MiB"],
  async measure(shorten) {
    const output = await run(`chaos/overload.ts overload --wal auto --limit 2 --seconds ${Math.max(10, shorten(40))}`);
    const read = (pattern: RegExp): string => formatFigure(pattern.exec(output)?.[1]);
    return [["`auto:`", read(/(\d+) % of the best/), read(/small producer's p99 (\d+) ms/), read(/peak (\d+) MiB/)]];
  },
};

const STARTS: Table = {
  header: ["A bucket with", "Objects", "Ready after, ms", "Peak memory, MiB"],
  async measure(shorten) {
    const rows: string[][] = [];
    for (const terabytes of [0, shorten(600)]) {
      const output = await run(`bench/long-history.ts --terabytes ${terabytes} --latency --starts ${shorten(3)}`);
      const starts = Bun.JSONL.parse(output) as Record<string, number>[];
      const findMedian = (name: string): string => summarize(starts.map((start) => start[name]!))!.median.toLocaleString("en-US");
      rows.push([terabytes === 0 ? "no records" : `${terabytes} TB`, ...["objects", "readyMs", "peakMiB"].map(findMedian)]);
    }
    return rows;
  },
};

export const TABLES: Readonly<Record<string, Table>> = {
  "three-brokers": THREE_BROKERS,
  failover: FAILOVER,
  steady: STEADY,
  crowd: CROWD,
  transactions: TRANSACTIONS,
  throughput: THROUGHPUT,
  "fan-out": FAN_OUT,
  "replica-cost": REPLICA_COST,
  "several-brokers": SEVERAL_BROKERS,
  overload: OVERLOAD,
  starts: STARTS,
};
