/**
 * Two regions of three brokers each, with a round trip of 70 ms between them. Needs Go. The exit code is 1 for a finding.
 *
 *   bun test/chaos/regions.ts lost [--rounds 20] [--rate 2000]
 *     East is killed under load, and the commands of docs/restore.md#a-second-region fail over and back. In every second round east sends no resets.
 */
import { parseArgs } from "node:util";
import { SeededRandom } from "../unit/support/seeded-random.ts";
import { Figures } from "./regions/figures.ts";
import { LostRegion } from "./regions/lost.ts";
import { buildPrograms } from "./regions/programs.ts";
import { type Region, withRegions } from "./regions/region.ts";

const text = { type: "string" } as const;
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { rounds: text, rate: text },
});
const random = new SeededRandom(1);
const figures = new Figures();

/** Each answers its findings. */
const SCENARIOS: Readonly<Record<string, (east: Region, west: Region) => Promise<readonly string[]>>> = {
  async lost(east, west) {
    const run = new LostRegion(east, west);
    await run.setUp();
    for (let round = 1; round <= Number(values.rounds ?? 20); round++) {
      const known = run.findings.length;
      const options = { rate: Number(values.rate ?? 2000), loadMs: 1000 + 3000 * random.nextFloat(), isSilent: round % 2 === 0 };
      const { lossMs, writableMs, committedMs } = await figures.add("lost", () => run.runRound(options));
      const slowerMs = Math.max(writableMs, committedMs);
      if (lossMs >= 1000) run.findings.push(`round ${round} has lost ${lossMs.toFixed(0)} ms`);
      if (slowerMs > 5000) run.findings.push(`round ${round} was writable after ${slowerMs.toFixed(0)} ms`);
      for (const finding of run.findings.slice(known)) console.log(finding);
    }
    return [...run.findings, ...run.page.untyped.map((command) => `the page's "weir ${command}" was not run`)];
  },
};

const scenario = SCENARIOS[positionals[0] ?? ""];
if (scenario === undefined) throw new Error(`name a scenario: ${Object.keys(SCENARIOS).join(", ")}`);
await buildPrograms();
const findings = await withRegions(scenario);
console.log([figures.render(), ...findings, `${findings.length} findings`].join("\n"));
process.exit(findings.length === 0 ? 0 : 1);
