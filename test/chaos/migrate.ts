/**
 * Applications move from Apache Kafka to Weir under load. Prints their pauses, and whether a record was lost, repeated or reordered.
 *
 *   bun test/chaos/migrate.ts rolling [--partitions 60] [--burst 4] [--members 3] [--seed 1]
 *   bun test/chaos/migrate.ts streams [--protocol classic|streams]
 *   bun test/chaos/migrate.ts tenant      one broker on each side and a light load; it takes no options
 *
 * Each named scenario gets new clusters. All take [--brokers 3] (on each side) [--rate 2000] (records/s) [--seconds 20] (of each measurement)
 * [--logs]. See migrate/README.md.
 */
import { parseArgs } from "node:util";
import { moveIntoTenant } from "./migrate/into-tenant.ts";
import { moveByLink } from "./migrate/rolling.ts";
import { runOnSides, type Sides } from "./migrate/sides.ts";
import { moveStreams } from "./migrate/streams.ts";

const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    brokers: text("3"),
    partitions: text("60"),
    members: text("3"),
    rate: text("2000"),
    burst: text("4"),
    seconds: text("20"),
    seed: text("1"),
    protocol: text("classic"),
    logs: { type: "boolean", default: false },
  },
});
const options = {
  partitions: Number(values.partitions),
  members: Number(values.members),
  rate: Number(values.rate),
  burst: Number(values.burst),
  seconds: Number(values.seconds),
  seed: Number(values.seed),
};
const scenarios: Readonly<Record<string, (sides: Sides) => Promise<void>>> = {
  rolling: (sides) => moveByLink(sides, options),
  streams: (sides) => moveStreams(sides, { ...options, protocol: values.protocol }),
};
if (positionals.length === 0 || !positionals.every((name) => name in scenarios || name === "tenant"))
  throw new Error(`name some of these scenarios: ${Object.keys(scenarios).join(", ")}, tenant`);
let isClean = true;
for (const name of positionals) {
  console.log(`== ${name}`);
  const sides = { name, brokers: Number(values.brokers), keepsLogs: values.logs, say: console.log };
  const findings = await (name === "tenant" ? moveIntoTenant(console.log) : runOnSides(sides, scenarios[name]!));
  console.log(findings.length === 0 ? "no finding" : `${findings.length} findings:\n${findings.slice(0, 30).join("\n")}`);
  isClean &&= findings.length === 0;
}
process.exit(isClean ? 0 : 1);
