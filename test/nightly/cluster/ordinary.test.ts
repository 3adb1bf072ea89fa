// Watches: src/config/limits.ts src/storage/cache src/storage/merge src/storage/compaction src/partition/opening src/partition/checkpoint-schedule.ts test/chaos/ordinary test/chaos/cluster/load/ordinary
/** `bun test/chaos/ordinary.ts --age aged`, with a tenth of the fast topic and smaller WALs. */
import { expect } from "bun:test";
import { join } from "node:path";
import { FULL_SIZE, whyNoOrdinaryCluster } from "../../chaos/ordinary/cluster.ts";
import { runOrdinary } from "../../chaos/ordinary/run.ts";
import { mustRunTool, repositoryRoot, testIf } from "../../support/tools.ts";

const whyNot = whyNoOrdinaryCluster();

testIf(whyNot === undefined, whyNot ?? "")(
  "the ledger of the ordinary cluster finds doubled records",
  async () => {
    const cwd = join(repositoryRoot, "test", "chaos", "cluster", "load");
    await mustRunTool(["go", "test", "-vet=off", "./ordinary"], { cwd, timeoutMs: 600_000 });
  },
  600_000,
);

testIf(whyNot === undefined, whyNot ?? "")(
  "the aged ordinary cluster replays, recovers and compacts with few reads, and loses nothing",
  async () => {
    const options = { ...FULL_SIZE, fastBytesPerSecond: 200_000, walSize: "2GiB", age: "aged", speed: 20, say: console.log } as const;
    const { findings } = await runOrdinary(["replay", "lost", "kill", "move", "rolling", "compaction", "outage"], options);
    expect(findings).toEqual([]);
  },
  1_800_000,
);
