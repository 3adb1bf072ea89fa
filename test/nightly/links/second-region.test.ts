// Watches: src/link/resync test/chaos/regions
/** Two rounds of `bun test/chaos/regions.ts lost`, without its limits of time. */
import { expect } from "bun:test";
import { hasLoadClients, noLoadClients } from "../../chaos/cluster/load-clients.ts";
import { LostRegion } from "../../chaos/regions/lost.ts";
import { buildPrograms } from "../../chaos/regions/programs.ts";
import { withRegions } from "../../chaos/regions/region.ts";
import { testIf } from "../../support/tools.ts";

testIf(hasLoadClients, noLoadClients)(
  "the commands of restore.md fail over from a killed region and from a silent one, and back",
  async () => {
    await buildPrograms();
    await withRegions(async (east, west) => {
      const run = new LostRegion(east, west);
      await run.setUp();
      for (const isSilent of [false, true]) await run.runRound({ rate: 500, loadMs: 1000, isSilent });
      expect(run.findings).toEqual([]);
      expect(run.page.untyped).toEqual([]);
    });
  },
  600_000,
);
