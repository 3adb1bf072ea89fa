// Watches: src/cluster/sides src/broker/wal src/storage/wal/sides test/chaos/auto-wal
/** Short runs of `bun test/chaos/auto-wal.ts`. */
import { expect } from "bun:test";
import { SCENARIOS } from "../../chaos/auto-wal/scenarios.ts";
import { hasLoadClients, noLoadClients } from "../../chaos/cluster/load-clients.ts";
import { whyNoHosts } from "../../chaos/hosts/hosts.ts";
import { buildOverloadClients } from "../../chaos/overload/stage.ts";
import { testIf } from "../../support/tools.ts";

const whyNot = whyNoHosts() ?? (hasLoadClients ? undefined : noLoadClients);
const hostsTest = (name: string, body: () => Promise<void>) => testIf(whyNot === undefined, whyNot ?? "")(name, body, 900_000);

async function run(name: string): Promise<readonly string[]> {
  await buildOverloadClients();
  return SCENARIOS[name]!({ changes: 8, rates: [], seconds: 0, zonePrice: 0, say() {} });
}

hostsTest("replicas follow the load, and no client has an error or loses a record", async () => {
  expect(await run("changes")).toEqual([]);
});

hostsTest("rolling restarts change express: and peer: to auto: and back, without an error at a client", async () => {
  expect(await run("restarts")).toEqual([]);
});
