/** docs/security.md, line by line in one shell: from nothing to a broker with TLS and two users, in at most ten commands, back in after a lock-out, and with a delegation token. */
import { expect } from "bun:test";
import { readPage, readSection } from "../../support/manual.ts";
import { hasTool, testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";
import { readBlocks, typePage, whyNoTour } from "./tour.ts";

const missing = whyNoTour ?? (hasWeir ? "needs openssl" : weirMissing);

testIf(hasWeir && hasTool("openssl") && whyNoTour === undefined, missing)(
  "a broker with TLS and two users is there after ten commands",
  async () => {
    // The commands for Kerberos need a KDC, and run in long/kerberos/. Those for rotation need a cluster, and run in nightly/security/.
    const page = ["## Kerberos", "## Rotation"].reduce(
      (text, heading) => text.replace(readSection("security.md", heading), ""),
      readPage("security.md"),
    );
    expect(readBlocks(page)[0]?.lines.length).toBeLessThanOrEqual(10);
    const findings = await typePage(page, async (shell) => {
      // Neither passwords nor the secret key are in the log or in the process list.
      await shell.type("sed -n 's/^delegation.token.secret.key=//p' secure.properties >key.password && test -s key.password");
      for (const user of ["alice", "bob", "carol", "key"]) {
        const { output } = await shell.type(`{ cat weir.log; cat /proc/[0-9]*/cmdline | tr '\\0' ' '; } | grep -c -F -f ${user}.password`);
        expect(output.trim()).toBe("0");
      }
    });
    expect(findings).toEqual([]);
  },
  300_000,
);
