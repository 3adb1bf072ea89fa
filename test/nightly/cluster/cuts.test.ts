// Watches: src/controller src/peer test/chaos/cuts.ts
/** Brokers that are cut off from each other or from the bucket, short runs; `bun test/chaos/cuts.ts` is the full one. */
import { describe, expect } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { hasLoadClients, noLoadClients } from "../../chaos/cluster/load-clients.ts";
import type { ClusterRunResult } from "../../chaos/cluster/report.ts";
import { canMakeNamespaces, noNamespaces } from "../../chaos/hosts/namespaces.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

const PARTITIONS = 20;
const canRun = hasWeir && hasLoadClients && canMakeNamespaces();
const whyNot = hasWeir ? (hasLoadClients ? noNamespaces : noLoadClients) : weirMissing;

describe("a broker that is cut off goes on with its partitions; nothing lost, duplicated, reordered or skipped", () => {
  const run = async (cut: string): Promise<void> => {
    using folder = new TemporaryFolder("cuts");
    const json = join(folder.path, "results.json");
    const options = ["--rounds", "1", "--seconds", "1", "--lasts", "12", "--partitions", `${PARTITIONS}`, "--rate", "2", "--json", json];
    // The load is uneven. On a busy machine, the run lasts longer than the balancer's patience.
    const flags = ["--transactions", "--no-balancer"];
    console.log(await mustRunTool([process.execPath, join(import.meta.dir, "../../chaos/cuts.ts"), cut, ...flags, ...options]));
    const [result] = JSON.parse(readFileSync(json, "utf8")) as ClusterRunResult[];
    expect(result?.findings).toEqual([]);
    expect(result?.rounds[0]).toMatchObject({ cutAccepting: PARTITIONS, partitions: 0, errors: 0 });
  };
  // The longest patience of a broker with a silent peer is 10 s.
  testIf(canRun, whyNot)("the controller, from the others and from the bucket", () => run("alone"), 240_000);
  testIf(canRun, whyNot)("any broker, from the bucket's answers", () => run("from-bucket"), 240_000);
});
