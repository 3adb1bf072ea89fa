// Watches: test/conformance/support/relayed src/zones/routes/relay-addresses.ts
/**
 * The tests of real clients and admin tools pass through relays too. `conformance/kafka/relayed.test.ts` runs a short part at each commit,
 * so this file watches only the addresses that clients get.
 */
import { expect } from "bun:test";
import { hasKafkaTools, noKafkaTools } from "../../conformance/support/clients.ts";
import { RELAYED_FILES } from "../../conformance/support/relayed/files.ts";
import { FILE_MS, runRelayed } from "../../conformance/support/relayed/run.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

for (const [brokersInZone, shape] of [
  [1, "one broker"],
  [2, "two brokers"],
] as const) {
  for (const chosen of RELAYED_FILES) {
    testIf(hasWeir && hasKafkaTools, hasWeir ? noKafkaTools : weirMissing)(
      `${chosen.file} passes through relays, with ${shape} in the clients' zone`,
      async () => expect(await runRelayed(chosen, brokersInZone)).toEqual([]),
      2 * FILE_MS,
    );
  }
}
