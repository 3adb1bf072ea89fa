/**
 * A cluster on separate hosts under faults, as its clients see it. hosts/README.md describes the hosts, the load and the scenarios. Needs root and Go.
 *
 *   bun test/chaos/hosts.ts SCENARIO... [--wal s3,peer,mirror-s3] [--rounds 3] [--seconds 15] [--lasts 20]
 *                           [--partitions 60] [--rate 2000] (records a second) [--seed 1] [--override KEY=VALUE]... [--logs] [--json FILE]
 *                           [--terabytes 0.1] (in the bucket, for the scenario `long-past`)
 *                           [--relay none|all] (the clients are in three zones, and this is `zone.relay`)
 *
 * SCENARIO is a name, "cuts" for all cuts, or "all". Each runs with each kind of `--wal` that it applies to. `device`, `auto`, `express` and `mirror-express` are kinds too.
 * `--seconds` is the least time from one round to the next. `--lasts` is the length of a freeze, a cut, an outage or a watch for moves, in seconds.
 * The scenarios of balancing, notices and scaling have their own load and a single round.
 * The exit code is 1 if there is a finding. Times are printed, and are never a finding.
 */
import { writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { hasLoadClients, noLoadClients } from "./cluster/load-clients.ts";
import { parseWalKind, plainWalKinds, whyNoHosts } from "./hosts/hosts.ts";
import { formatTable, type RunResult, runScenario } from "./hosts/run.ts";
import { scenarios } from "./hosts/scenarios.ts";

const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    wal: text(plainWalKinds.join(",")),
    rounds: text("3"),
    seconds: text("15"),
    lasts: text("20"),
    partitions: text("60"),
    rate: text("2000"),
    seed: text("1"),
    override: { type: "string", multiple: true, default: [] },
    logs: { type: "boolean", default: false },
    json: { type: "string" },
    relay: { type: "string" },
    terabytes: text("0.1"),
  },
});

function getNumber(name: "rounds" | "seconds" | "lasts" | "partitions" | "rate" | "seed" | "terabytes"): number {
  const value = Number(values[name]);
  if (!(value >= 0)) throw new Error(`--${name} needs a number, not "${values[name]}"`);
  return value;
}

function expand(word: string): readonly string[] {
  const names = Object.keys(scenarios);
  const isInAll = (name: string): boolean => scenarios[name]?.isCombination !== true;
  const found = names.filter((name) => word === name || (word === "all" && isInAll(name)) || (word === "cuts" && name.startsWith("cut-")));
  if (found.length === 0) throw new Error(`no scenario "${word}"; there is ${names.join(", ")}, cuts and all`);
  return found;
}

async function main(): Promise<number> {
  const whyNot = whyNoHosts() ?? (hasLoadClients ? undefined : noLoadClients);
  if (whyNot !== undefined) throw new Error(whyNot);
  const names = new Set((positionals.length === 0 ? [""] : positionals).flatMap(expand));
  const wals = values.wal.split(",").map(parseWalKind);
  const relay = (["none", "all"] as const).find((mode) => mode === values.relay);
  if (relay !== values.relay) throw new Error(`--relay takes none or all, not "${values.relay}"`);
  const options = {
    relay,
    ...{
      rounds: getNumber("rounds"),
      seconds: getNumber("seconds"),
      lasts: getNumber("lasts"),
      seed: getNumber("seed"),
      terabytes: getNumber("terabytes"),
    },
    ...{ partitions: getNumber("partitions"), recordsPerSecond: getNumber("rate"), logs: values.logs },
    settings: Object.fromEntries(values.override.map((pair) => pair.split(/=(.*)/, 2))),
    say: (line: string) => console.log(line),
  };
  const results: RunResult[] = [];
  for (const [name, scenario] of Object.entries(scenarios).filter(([candidate]) => names.has(candidate))) {
    for (const wal of wals) {
      if (scenario.wals.includes(wal)) results.push(await runScenario(name, scenario, { ...options, wal }));
      else console.log(`${name} does not apply to ${wal}`);
    }
  }
  console.log(`\n${formatTable(results)}`);
  if (values.json !== undefined) writeFileSync(values.json, `${JSON.stringify(results, undefined, 2)}\n`);
  return results.length > 0 && results.every((result) => result.findings.length === 0) ? 0 : 1;
}

process.exit(await main());
