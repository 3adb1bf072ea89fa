/**
 * An outage of the bucket leaves four rings of small batches in the WAL of a limited volume. hosts/README.md describes the scenarios.
 * Needs root and Go.
 *
 *   bun test/chaos/backlog.ts SCENARIO... [--set-up alone,device,peer,s3,mirror-s3] [--executable FILE] [--override KEY=VALUE]...
 *     [--batches 10000] (a second) [--batch-bytes 1000] [--partitions 1000] [--ring 128] (MiB) [--rings 4] [--iops 3000] [--throughput 125] (MiB a second)
 *     [--client franz-go,kcat,java] [--members 1,4]
 *
 * The exit code is 1 after a finding, and if a time has missed its goal.
 */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { weirExecutable } from "../support/weir-process.ts";
import { BACKLOG_SCENARIOS, type BacklogRun, GROUP_CLIENTS } from "./overload/backlog-scenarios.ts";
import { MIB, readMachineLoad, SET_UPS, whyNoBacklogs } from "./overload/backlog-stage.ts";
import { buildOverloadClients } from "./overload/stage.ts";

const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    ...{ "set-up": { type: "string" }, executable: text(weirExecutable), override: { type: "string", multiple: true } },
    ...{ batches: text("10000"), "batch-bytes": text("1000"), partitions: text("1000"), ring: text("128"), rings: text("4") },
    ...{ iops: text("3000"), throughput: text("125"), client: text(GROUP_CLIENTS.join()), members: text("1,4") },
  } as const,
});

function choose<Name extends string>(list: string, names: readonly Name[]): Name[] {
  return list.split(",").map((word) => {
    const name = names.find((each) => each === word);
    if (name === undefined) throw new Error(`"${word}" is none of ${names.join(", ")}`);
    return name;
  });
}

const whyNot = whyNoBacklogs();
if (whyNot !== undefined) throw new Error(whyNot);
const [batchBytes, ringBytes] = [Number(values["batch-bytes"]), Number(values.ring) * MIB];
const shared = {
  executable: resolve(values.executable),
  partitions: Number(values.partitions),
  bytesPerSecond: Number(values.batches) * batchBytes,
  batchBytes,
  ringBytes,
  backlogBytes: Number(values.rings) * ringBytes,
  spareSeconds: 30,
  volume: { iops: Number(values.iops), bytesPerSecond: Number(values.throughput) * MIB },
  settings: Object.fromEntries((values.override ?? []).map((pair) => pair.split(/=(.*)/, 2))),
};
const groups: BacklogRun["group"][] = choose(values.client, GROUP_CLIENTS).flatMap((client) =>
  values.members.split(",").map((members) => ({ client, members: Number(members) })),
);
const names = choose(positionals.join(), Object.keys(BACKLOG_SCENARIOS));
await buildOverloadClients();
let isGood = true;
for (const name of names) {
  const scenario = BACKLOG_SCENARIOS[name]!;
  for (const setUp of values["set-up"] === undefined ? scenario.setUps : choose(values["set-up"], SET_UPS)) {
    for (const group of name === "behind" ? groups : groups.slice(0, 1)) {
      const { figures, findings, slow } = await scenario.run({ ...shared, setUp, group });
      console.log(`${name}, ${setUp} (the machine's load is ${readMachineLoad()}):`);
      for (const line of [...figures, ...findings.map((each) => `FINDING: ${each}`), ...slow.map((each) => `SLOW: ${each}`)])
        console.log(`  ${line}`);
      isGood &&= findings.length + slow.length === 0;
    }
  }
}
process.exit(isGood ? 0 : 1);
