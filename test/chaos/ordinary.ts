/**
 * The ordinary cluster of `ordinary/README.md`, at the age of a minute and of an hour. Needs root, Go and the memory controller of cgroup v1.
 *
 *   bun test/chaos/ordinary.ts [STEP...] [--age young,aged] [--executable FILE] [--override KEY=VALUE]... [--speed 15]
 *     [--slow-topics 30] [--fast-partitions 12] [--fast-rate 2] (MB a second) [--wal-size 16GiB] [--patience 300] (seconds)
 *     [--faults relay-drained,rolling,...] (those of `ordinary/unsequenced.ts`)
 *   bun test/chaos/ordinary.ts --price HOURS    what the bucket costs, with the same options
 *
 * An override with an empty value leaves the setting out. The age `new` begins with the steps at once.
 *
 * The steps are those of `ordinary/run.ts`. The default is all. The exit code is 1 after a finding. Times are never a finding.
 */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { FULL_SIZE, whyNoOrdinaryCluster } from "./ordinary/cluster.ts";
import { measurePrice } from "./ordinary/price.ts";
import { AGES, type Outcome, runOrdinary, STEPS, type Step } from "./ordinary/run.ts";
import { FAULTS, type FaultName } from "./ordinary/unsequenced.ts";

const text = (fallback: string | number) => ({ type: "string", default: String(fallback) }) as const;
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    age: text("young,aged"),
    executable: { type: "string" },
    faults: { type: "string" },
    price: { type: "string" },
    override: { type: "string", multiple: true, default: [] },
    speed: text(15),
    "slow-topics": text(FULL_SIZE.slowTopics),
    "fast-partitions": text(FULL_SIZE.fastPartitions),
    "fast-rate": text(FULL_SIZE.fastBytesPerSecond / 1e6),
    "wal-size": text(FULL_SIZE.walSize),
    patience: text(FULL_SIZE.patienceSeconds),
  },
});

const whyNot = whyNoOrdinaryCluster();
if (whyNot !== undefined) throw new Error(whyNot);
const unknown = positionals.find((step) => !STEPS.includes(step as Step));
if (unknown !== undefined) throw new Error(`no step "${unknown}"; there is ${STEPS.join(", ")}`);
const faults = values.faults?.split(",") as FaultName[] | undefined;
if (faults?.some((name) => !Object.hasOwn(FAULTS, name))) throw new Error(`the faults are ${Object.keys(FAULTS).join(", ")}`);

const speed = Number(values.speed);
const options = {
  slowTopics: Number(values["slow-topics"]),
  fastPartitions: Number(values["fast-partitions"]),
  fastBytesPerSecond: 1e6 * Number(values["fast-rate"]),
  walSize: values["wal-size"],
  patienceSeconds: Number(values.patience),
  executable: values.executable && resolve(values.executable),
  settings: Object.fromEntries(values.override.map((pair) => pair.split(/=(.*)/, 2))),
  say: console.log,
};
if (values.price !== undefined) {
  await measurePrice(options, speed, Number(values.price));
  process.exit(0);
}

const outcomes = new Map<string, Outcome>();
for (const age of values.age.split(",") as (keyof typeof AGES)[]) {
  if (!Object.hasOwn(AGES, age)) throw new Error(`no age "${age}"; there is ${Object.keys(AGES).join(", ")}`);
  console.log(`--- ${age}`);
  const outcome = await runOrdinary(positionals.length > 0 ? (positionals as Step[]) : STEPS, { ...options, age, speed, faults });
  for (const finding of outcome.findings) console.log(`FINDING: ${finding}`);
  outcomes.set(age, outcome);
}
for (const [step, aged] of outcomes.get("aged")?.recoveries ?? []) {
  const young = outcomes.get("young")?.recoveries.get(step);
  if (young !== undefined) console.log(`${step}: the aged cluster takes ${((aged.readMs - young.readMs) / 1000).toFixed(1)} s longer`);
}
process.exit([...outcomes.values()].some(({ findings }) => findings.length > 0) ? 1 : 0);
