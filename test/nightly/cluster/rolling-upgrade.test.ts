// Watches: test/chaos/cluster/upgrade.ts
/** A short run of `bun test/chaos/cluster.ts upgrade`. */
import { expect } from "bun:test";
import { hasLoadClients, noLoadClients } from "../../chaos/cluster/load-clients.ts";
import { Upgrade } from "../../chaos/cluster/upgrade.ts";
import { runCluster } from "../../chaos/cluster.ts";
import { canOwnMachines } from "../../support/own-machine.ts";
import { findReleaseExecutable, RELEASE_BUILD_MS } from "../../support/release-source.ts";
import { RELEASES } from "../../support/releases.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

/** Up, back, and up again. The last round raises the format. */
const ROUNDS = 3;

const whyNot = hasWeir ? (hasLoadClients ? (canOwnMachines ? undefined : "needs root and unshare") : noLoadClients) : weirMissing;

testIf(whyNot === undefined, whyNot ?? "")(
  "a rolling upgrade from the previous release, back, and on to relays loses and doubles no record of producers, groups and transactions",
  async () => {
    const upgrade = new Upgrade(await findReleaseExecutable(RELEASES.at(-1)!), ROUNDS);
    // The two releases also store each other's WAL replicas.
    const cluster = { server: "weir", store: "file", wal: "mirror:file:wal?size=256MiB,peer:", brokers: 3 } as const;
    const load = { seconds: 1, seed: 1, transactions: true, partitions: 12, rate: 0.2 };
    const result = await runCluster({ ...cluster, ...load, scenario: "upgrade", rounds: ROUNDS, log: console.log }, upgrade);
    console.log(`${result.acknowledged} records acknowledged, ${result.copied} copied in transactions`);
    expect(result.findings).toEqual([]);
    expect(Math.min(result.acknowledged, result.copied)).toBeGreaterThan(0);
  },
  RELEASE_BUILD_MS,
);
