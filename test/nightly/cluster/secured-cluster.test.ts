// Watches: src/security src/client/admin/roles.ts src/peer test/chaos/secure
/** A cluster is secured under load; `bun test/chaos/secure.ts` is the long run, with a restart of all brokers for each step. */
import { expect } from "bun:test";
import { hasLoadClients, noLoadClients } from "../../chaos/cluster/load-clients.ts";
import { hasLedger, noLedger } from "../../chaos/secure/ledger.ts";
import { FEW_RESTARTS } from "../../chaos/secure/scenario.ts";
import { runSecure } from "../../chaos/secure.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

const whyNot = hasWeir ? (hasLoadClients ? noLedger : noLoadClients) : weirMissing;

testIf(hasWeir && hasLoadClients && hasLedger, whyNot)(
  "three brokers move from PLAINTEXT to SASL_SSL without an error at any client",
  async () => {
    const load = { seconds: 0, seed: 1, partitions: 12, rate: 0.5, store: "file" };
    const result = await runSecure({ ...load, log: (line) => console.log(line) }, FEW_RESTARTS);
    expect(result.findings).toEqual([]);
    expect(result.acknowledged).toBeGreaterThan(0);
  },
);
