/** Defines the options and the help text of `weir bench`. The benchmark's code is loaded only when the command runs. */

import type { Command } from "commander";
import { invalidValue, usage } from "../../../base/trouble.ts";
import { parseAmount } from "../../../base/units.ts";
import type { BenchLoad } from "../../../bench/bench-options.ts";
import { LEAST_RECORD_BYTES } from "../../../bench/check/record-values.ts";
import { includesCompact } from "../../../config/topics/cleanup-policy.ts";
import { parseSettings } from "../../setting-arguments.ts";
import type { BrokerFlags } from "../broker-session.ts";
import { addRemote, collect, parseDuration, parseOneOf, type Run } from "../subcommand-options.ts";
import { PRODUCER_PROPERTIES } from "./producer-properties.ts";

const EXAMPLES = `
Examples:
  weir bench --bootstrap-server broker1:9092             1,000 records of 1 kB a second, for a minute
  weir bench --duration 10m --rate 20000 --report run.html
  weir bench --rate max --partitions 24 --compression lz4
  weir bench --rate max --command-property batch.size=16384 --command-property linger.ms=5
  weir bench --transactions --groups 3 --output json

It works with any Kafka server. It creates a topic and groups whose names begin with weir-bench-, and removes them, also after Ctrl-C.
Every group must read every acknowledged record once, in order and unchanged. After the load, the whole topic is read again.
If a record is missing that retention may not delete, the exit code is 1.
Batches have up to 512 KiB, unless the client's properties set batch.size. They may also set linger.ms.
On Weir, it also shows the cluster's events, and after 30 s or more the monthly bill at that load.`;

const MAX_RECORD_BYTES = 8 * 1024 * 1024;
const MAX_RATE = 100_000_000;
const LEAST_DURATION_MS = 1_000;
const STALL_MS = 500;
/**
 * The default of `--stall` with `--transactions`: the latency from which the benchmark reports a stall. It is higher than without
 * transactions, because a record waits for the commit of the previous transaction, for that of its own, and for the transaction markers.
 */
const TRANSACTION_STALL_MS = 1_500;

export interface BenchFlags extends BrokerFlags, Partial<Pick<BenchLoad, "rate" | "partitions" | "producers" | "groups" | "keys">> {
  readonly duration?: number;
  readonly recordSize?: number;
  readonly values?: BenchLoad["values"];
  readonly compression?: BenchLoad["compression"];
  readonly transactions?: true;
  readonly replicationFactor?: number;
  readonly topicConfig: readonly string[];
  readonly stall?: number;
  readonly report?: string;
}

/**
 * Parses `--duration`. Other Weir options read a bare number as milliseconds, and other benchmarks as seconds. Here up to three digits mean
 * seconds, and a larger number needs a unit.
 */
function parseRunDuration(text: string): number {
  if (/^\d{4,}$/.test(text.trim())) throw invalidValue("--duration", text, `add a unit, as in ${text.trim()}s or ${text.trim()}ms`);
  return parseDuration("--duration", LEAST_DURATION_MS)(/^\d+$/.test(text.trim()) ? `${text.trim()}s` : text);
}

function parseRate(text: string): BenchLoad["rate"] {
  if (text === "max" || text === "-1") return "max";
  const [, digits, thousands] = /^(\d+(?:\.\d{1,2})?)(k)?(?:\/s)?$/i.exec(text.trim()) ?? [];
  const rate = Number(digits) * (thousands === undefined ? 1 : 1000);
  if (rate > 0 && rate <= MAX_RATE) return rate;
  throw invalidValue("--rate", text, "use records a second, such as 5000, 20k or 0.5, or max");
}

function parseRecordSize(text: string): number {
  const amount = parseAmount(text, "bytes");
  if ("problem" in amount) throw invalidValue("--record-size", text, amount.problem);
  if (amount.value >= LEAST_RECORD_BYTES && amount.value <= MAX_RECORD_BYTES) return Number(amount.value);
  throw invalidValue("--record-size", text, `use ${LEAST_RECORD_BYTES} bytes to 8 MiB`);
}

function parseBetween(name: string, least: number, most: number): (text: string) => number {
  return (text) => {
    if (/^\d+$/.test(text) && Number(text) >= least && Number(text) <= most) return Number(text);
    throw invalidValue(name, text, `use an integer from ${least} to ${most}`);
  };
}

export function toLoad(flags: BenchFlags): BenchLoad {
  const { rate = 1_000, partitions = 12, producers = 1, groups = 1, keys = 0, values = "json", compression = "none" } = flags;
  const { duration: durationMs = 60_000, recordSize: recordBytes = 1_000, transactions = false, replicationFactor } = flags;
  const topicConfigs = parseSettings("--topic-config", flags.topicConfig);
  if (topicConfigs.some(([name, value]) => name === "cleanup.policy" && includesCompact(value)))
    throw usage("the bench cannot check a compacted topic, which drops records by design", "leave out cleanup.policy");
  const stallMs = flags.stall ?? (transactions ? TRANSACTION_STALL_MS : STALL_MS);
  const records = { recordBytes, values, keys, compression, transactions };
  return { durationMs, rate, ...records, partitions, replicationFactor, producers, groups, stallMs, topicConfigs };
}

export function addBenchSubcommand(program: Command, run: Run): void {
  addRemote(program, "bench", "measure a cluster under load, and check every acknowledged record")
    .option("--duration <time>", "how long to write, such as 30s, 10m or 2d (default: 1m)", parseRunDuration)
    .option("--rate <records>", "records a second, or max for the highest rate that the groups also read (default: 1000)", parseRate)
    .option("--record-size <bytes>", "the size of a value, such as 100 or 16KiB (default: 1000)", parseRecordSize)
    .option("--values <kind>", "json, or random bytes that do not compress (default: json)", parseOneOf("--values", ["json", "random"]))
    .option("--keys <count>", "the number of different keys of the records (default: no keys)", parseBetween("--keys", 0, 1_000_000_000))
    .option("--partitions <count>", "partitions of the topic (default: 12)", parseBetween("--partitions", 1, 10_000))
    .option("--producers <count>", "producers that share the rate (default: 1)", parseBetween("--producers", 1, 100))
    .option("--groups <count>", "consumer groups that each read everything (default: 1)", parseBetween("--groups", 0, 20))
    .option(
      "--compression <codec>",
      "none, gzip, snappy, lz4 or zstd (default: none)",
      parseOneOf("--compression", ["none", "gzip", "snappy", "lz4", "zstd"]),
    )
    .option("--transactions", "commit every 100 ms, and write and abort a few further records each second")
    .option(
      "--replication-factor <count>",
      "replicas of the topic (default: 3, or all brokers)",
      parseBetween("--replication-factor", 1, 100),
    )
    .option("--topic-config <key=value>", "a setting of the topic; can be repeated", collect, [])
    .option(
      "--stall <time>",
      "list each stall in which records wait at least this long (default: 500ms, or 1500ms with transactions)",
      (text) => parseDuration("--stall", 1)(text.replace(/^\d+$/, "$&ms")),
    )
    .option("--report <file>", "also write the result as one HTML file, with charts and without secrets")
    .addHelpText("after", EXAMPLES)
    .action(async (flags: BenchFlags) => {
      const load = toLoad(flags);
      return run(
        flags,
        async (session) => (await import("./bench-command.ts")).runBench(session, load, flags),
        undefined,
        PRODUCER_PROPERTIES,
      );
    });
}
