// Watches: src/metadata/pages src/maintenance/paging test/chaos/raise-pages.ts
/** A short run of `bun test/chaos/raise-pages.ts`. */
import { expect } from "bun:test";
import { join } from "node:path";
import { RELEASE_BUILD_MS } from "../../support/release-source.ts";
import { hasTool, mustRunTool, testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

testIf(hasWeir && hasTool("kcat"), hasWeir ? "needs kcat" : weirMissing)(
  "a cluster that is migrated and gets pages under load and a kill keeps all records, also through repairs and an undeletion",
  async () => {
    const output = await mustRunTool(
      [process.execPath, join(import.meta.dir, "../../chaos/raise-pages.ts"), "--ranges", "1400", "--kills", "1", "--no-collector"],
      { timeoutMs: RELEASE_BUILD_MS },
    );
    console.log(output);
    expect(output).toEndWith("no finding\n");
  },
  RELEASE_BUILD_MS,
);
