/**
 * Three hosts with `auto:` under franz-go clients. Needs root and Go.
 *
 *   bun test/chaos/auto-wal.ts SCENARIO... [--changes 50] [--rates 3,12] (MB a second) [--zone-price 0.1] [--seconds 30]
 *
 * changes    A bulk load comes and goes, and the replicas follow it. The same load then runs with `express:`, for its p99.
 * restarts   Rolling restarts from `express:` and from `peer:` to `auto:`, and back.
 * model      What the buckets and the links between the zones count, beside `scripts/cost-model.ts`. The default price
 *            between zones is five times AWS's, so that two cores can carry a load above the break-even.
 *
 * The exit code is 1 after an error at a client, or a lost record. Times and counts are printed, and are never a finding.
 */
import { parseArgs } from "node:util";
import { SCENARIOS } from "./auto-wal/scenarios.ts";
import { hasLoadClients, noLoadClients } from "./cluster/load-clients.ts";
import { whyNoHosts } from "./hosts/hosts.ts";
import { buildOverloadClients } from "./overload/stage.ts";

const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { changes: text("50"), rates: text("3,12"), "zone-price": text("0.1"), seconds: text("30") },
});

const whyNot = whyNoHosts() ?? (hasLoadClients ? undefined : noLoadClients);
if (whyNot !== undefined) throw new Error(whyNot);
if (positionals.length === 0 || !positionals.every((name) => Object.hasOwn(SCENARIOS, name)))
  throw new Error(`the scenarios are ${Object.keys(SCENARIOS).join(", ")}`);
await buildOverloadClients();
const options = {
  changes: Number(values.changes),
  rates: values.rates.split(",").map(Number),
  seconds: Number(values.seconds),
  zonePrice: Number(values["zone-price"]),
};
const findings: string[] = [];
for (const name of positionals) findings.push(...(await SCENARIOS[name]!({ ...options, say: (line) => console.log(`${name}: ${line}`) })));
for (const finding of findings) console.log(`FINDING: ${finding}`);
process.exit(findings.length === 0 ? 0 : 1);
