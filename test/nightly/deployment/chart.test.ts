// Watches: packaging/helm packaging/docker test/chaos/chart.ts test/chaos/deployment src/security/password-files.ts
/** The Helm chart's rollouts under load, on a real control plane. */
import { expect } from "bun:test";
import { join } from "node:path";
import { whyNoChartRun } from "../../chaos/deployment/chart-needs.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";

const TIMEOUT_MS = 900_000;
const reason = whyNoChartRun();

// Deployments need the chart's own minReadySeconds. In that time, clients learn the new addresses.
for (const args of [["deployments"], ["statefulsets", "--ready-seconds", "2"]]) {
  testIf(reason === undefined, reason ?? "")(
    `${args[0]}: the last release is upgraded, and pods are killed, evicted and removed without an error at a client`,
    async () => {
      const output = await mustRunTool([process.execPath, join(import.meta.dir, "../../chaos/chart.ts"), ...args], {
        timeoutMs: TIMEOUT_MS,
      });
      expect(output).toEndWith("and no error at a client\n");
    },
    TIMEOUT_MS,
  );
}
