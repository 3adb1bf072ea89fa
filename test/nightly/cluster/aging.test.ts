// Watches: test/chaos/aging test/chaos/aging.ts src/controller/gc src/maintenance/paging
/** A short run of `bun test/chaos/aging.ts`. Memory and the buckets level off later, so only the long run judges them. */
import { expect } from "bun:test";
import { age } from "../../chaos/aging/run.ts";
import { canOwnMachines } from "../../support/own-machine.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirExecutable, weirMissing } from "../../support/weir-process.ts";

testIf(hasWeir && canOwnMachines, hasWeir ? "root and unshare are needed" : weirMissing)(
  "while names come and go, every background job runs, no record is lost, and descriptors, threads and metric series stay flat",
  async () => {
    const lines: string[] = [];
    const findings = await age({
      executable: weirExecutable,
      minutes: 4,
      signal: new AbortController().signal,
      say: (text) => lines.push(text),
    });
    expect(findings, lines.join("\n")).toEqual([]);
  },
  // The four minutes do not include the start of the cluster, or the last check of all records.
  600_000,
);
