/** Short runs of `chaos/registry.ts` and `bench/registry-scale.ts`. */
import { expect } from "bun:test";
import { measureRegistry } from "../../bench/registry-scale.ts";
import { runRegistryFaults } from "../../chaos/registry.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

const withWeir = testIf(hasWeir, weirMissing);

for (const [wal, faults] of Object.entries({ file: 2, s3: 5 })) {
  withWeir(`racing registrations keep their ids and stay compatible over ${faults} faults of the owner, with wal=${wal}`, async () => {
    const { findings, counts } = await runRegistryFaults({ faults, ids: 20, seed: 1, wal }, console.log);
    expect(findings.slice(0, 5)).toEqual([]);
    expect(counts["refused as incompatible"]).toBeGreaterThan(0);
    expect(counts["permanent deletions"]).toBeGreaterThan(0);
  });
}

withWeir("the registry's benchmark loads all its schemas from the bucket", async () => {
  const { state } = await measureRegistry({ schemas: 2000, lookUps: 50, registrations: 20 });
  expect(state["versions at the end"]).toBe(2040);
});
