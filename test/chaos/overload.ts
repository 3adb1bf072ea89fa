/**
 * Three hosts whose networks are full. hosts/README.md describes the scenarios. Needs root and Go.
 *
 *   bun test/chaos/overload.ts SCENARIO... [--wal s3,peer,mirror-express] [--limit 2,10,50] (MB a second) [--seconds 120] [--rounds 100]
 *
 * The exit code is 1 after a finding.
 */
import { parseArgs } from "node:util";
import { hasLoadClients, noLoadClients } from "./cluster/load-clients.ts";
import { parseWalKind, whyNoHosts } from "./hosts/hosts.ts";
import { SCENARIOS } from "./overload/scenarios.ts";
import { buildOverloadClients, OverloadStage } from "./overload/stage.ts";

const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { wal: text("s3,peer,mirror-express"), limit: text("2,10,50"), seconds: text("120"), rounds: text("100") },
});

const whyNot = whyNoHosts() ?? (hasLoadClients ? undefined : noLoadClients);
if (whyNot !== undefined) throw new Error(whyNot);
if (positionals.length === 0 || !positionals.every((name) => Object.hasOwn(SCENARIOS, name)))
  throw new Error(`the scenarios are ${Object.keys(SCENARIOS).join(", ")}`);
await buildOverloadClients();
let findingCount = 0;
for (const name of positionals) {
  for (const limit of values.limit.split(",").map(Number)) {
    for (const wal of values.wal.split(",").map(parseWalKind)) {
      await using stage = await OverloadStage.create({ wal }, limit * 1e6);
      const lengths = { seconds: Number(values.seconds), rounds: Number(values.rounds) };
      const figures = await SCENARIOS[name]!(stage, lengths).finally(() => stage.hosts.keepLogs(`${name}-${wal}-${limit}`));
      console.log(`${name}, ${wal}, ${limit} MB/s: ${figures}`);
      for (const finding of stage.findings) console.log(`  FINDING: ${finding}`);
      findingCount += stage.findings.length;
    }
  }
}
process.exit(findingCount === 0 ? 0 : 1);
